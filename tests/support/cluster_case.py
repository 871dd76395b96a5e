"""Test cases in which each test starts its own cluster, with or without PostgreSQL."""

import itertools
import json
import random
import unittest

from harness.clients.sqs import ACCOUNT
from harness.cluster.postgres import Cluster
from harness.paths import BIN, temporary_folder
from support.daemon import Daemon, run
from support.gateway_daemon import Gateway
from support.waiting import eventually


def arn_of(queue):
    return f"arn:aws:sqs:us-east-1:{ACCOUNT}:{queue}"


def redrive_to(queue):
    return json.dumps({"deadLetterTargetArn": arn_of(queue), "maxReceiveCount": 1})


def joins(peers):
    return [word for peer in peers for word in ("--join", peer.address)]


def tls_arguments(folder, name):
    return ["--tls-ca", folder / "ca.pem", "--tls-certificate", folder / f"{name}.pem",
            "--tls-key", folder / f"{name}.key"]


class ClusterCase(unittest.TestCase):
    arguments = ["--queue-scope", "ring"]

    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.gateways = {}
        self.pki = self.folder / "pki"
        # A loopback address of its own keeps this test's ports free of other tests' daemons.
        self.host = "127." + ".".join(str(random.randint(2, 254)) for _ in range(3))
        self.all_peers = []

    def peers(self, names):
        """Daemons that have yet to be launched, and keep their addresses when they restart."""
        for name in names:
            peer = Daemon(name, self.folder, listen=f"{self.host}:{17400 + len(self.all_peers)}")
            peer.address = peer.listen
            peer.log.write_text("")
            self.addCleanup(peer.kill)
            self.all_peers.append(peer)
        return self.all_peers[-len(names):]

    def wait(self, condition, what="a condition"):
        if not eventually(condition):
            daemons = [*self.all_peers[-9:], *self.gateways.values()]
            logs = "\n".join(daemon.errors()[-3000:] for daemon in daemons)
            # A long report is cut at its start, so the cause comes last.
            self.fail(f"\n{logs}\ntimed out waiting for {what}")

    def wait_for_log(self, peer, text):
        self.wait(lambda: text in peer.output(), f"'{text}' in the log of {peer.name}")

    def wait_for_ring(self, *peers):
        for peer in peers:
            self.wait_for_log(peer, "active in the ring")
        self.wait(lambda: all(peer.sees(peers) for peer in peers), "one ring")

    def ca(self, *arguments, status=0):
        result = run(BIN / "canopy", "ca", *arguments)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stdout + result.stderr

    def certify(self, name, folder=None):
        """Issues a certificate, and returns the daemon's arguments for it."""
        folder = folder or self.pki
        if not folder.exists():
            self.ca("init", folder)
        self.ca("issue", folder, name)
        return [*tls_arguments(folder, name), "--tls-crl", folder / "crl.pem"]

    def start(self, name, *more, data=False, arguments=None):
        """Adds a gateway to the ring of the other gateways."""
        seeds = [other.peer_address() for other in self.gateways.values() if other.is_running()]
        gateway = Gateway(self.folder, *(self.arguments if arguments is None else arguments), *more,
                          *(["--join", seeds[0]] if seeds else []), name=name, data=data)
        self.gateways[name] = self.enterContext(gateway)
        # A gateway with local queues serves them before its peer is in the ring.
        self.wait(lambda: gateway.is_ready() and gateway.query("status")["state"] == "active")
        return gateway


class PostgresCase(ClusterCase):
    """Each test has a database of its own on a shared server."""
    standbys = 0
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.standbys))

    def setUp(self):
        super().setUp()
        self.database = self.new_database()
        self.arguments = [*self.cluster.storage_arguments(self.database), "--storage-partitions", 4]

    def new_database(self):
        name = f"test{next(self.numbers)}"
        self.cluster.create_database(name)
        return name

    def sql(self, statements):
        return self.cluster.sql(statements, self.database).strip()

    def start_pair(self):
        """Two gateways with two partitions each."""
        a, b = self.start("a"), self.start("b")
        self.wait_for_owners(a, "aabb")
        return a, b

    def wait_for_owners(self, gateway, owners, pool="default"):
        self.wait(lambda: sorted(row["owner"] for row in gateway.query("storage", "ls")[
            "partitions"] if row["pool"] == pool and not row["problem"]) == list(owners))

    def queue_of(self, owner, suffix="", **attributes):
        """Creates a queue that the named gateway owns."""
        gateway = self.gateways[owner]
        for name in (f"q{number}{suffix}" for number in self.numbers):
            gateway.create(name, **attributes)
            if gateway.where(name)["owner"] == owner:
                return name
            gateway.call("DeleteQueue", name)
