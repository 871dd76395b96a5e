"""A test case with daemons that keep their addresses when they restart."""

import json
import os
import random
import signal
import subprocess
import unittest

from harness.cluster.daemon import Daemon
from harness.paths import BIN, temporary_folder
from harness.waiting import poll_gently


FULL = os.environ.get("CANOPY_TEST_FULL") == "1"
DEADLINE_S = 60


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S, **options)


def joins(peers):
    return [word for peer in peers for word in ("--join", peer.address)]


def tls_arguments(folder, name):
    return ["--tls-ca", folder / "ca.pem", "--tls-certificate", folder / f"{name}.pem",
            "--tls-key", folder / f"{name}.key"]


class Peer(Daemon):
    """Each start has its own arguments and a new log. The client is always the current one."""

    def __init__(self, folder, name, address):
        super().__init__(name, folder, BIN, listen=address)
        self.address = address
        self.data = ["--data", folder / f"{name}.data"]
        self.arguments = ()
        self.log.write_text("")

    def start(self, *arguments):
        self.arguments = arguments
        self.command = self.command_with(*arguments)
        self.log.write_text("")
        super().start()

    def stop(self, number=signal.SIGTERM):
        if self.started:
            self.signal(number)
            self.process.wait(DEADLINE_S)

    def restart(self, number=signal.SIGTERM):
        self.stop(number)
        self.start(*self.arguments)

    def canopy(self, *arguments, **options):
        return run(BIN / "canopy", "--control", self.control, *arguments, **options)

    def status(self):
        return json.loads(self.canopy("status", "--json").stdout)

    def counter(self, name):
        return self.status()["counters"][name]

    def sees(self, peers):
        status = self.status()
        return status.get("state") == "active" and (
            {leaf["name"] for leaf in status["leaves"]} | {self.name}
            == {peer.name for peer in peers})

    def problems(self):
        """The warnings and errors of `canopy doctor`, as {(check, severity): message}."""
        findings = json.loads(self.canopy("doctor", "--json").stdout)["findings"]
        return {(each["check"], each["severity"]): each["message"] for each in findings
                if each["severity"] != "ok"}


class PeerCase(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.pki = self.folder / "pki"
        # A loopback address of its own keeps this test's ports free of other tests' daemons.
        self.host = "127." + ".".join(str(random.randint(2, 254)) for _ in range(3))
        self.all_peers = []

    def peers(self, names):
        for name in names:
            peer = Peer(self.folder, name, f"{self.host}:{17400 + len(self.all_peers)}")
            self.addCleanup(peer.stop, signal.SIGKILL)
            self.all_peers.append(peer)
        return self.all_peers[-len(names):]

    def wait_for(self, condition, what):
        if not poll_gently(condition, DEADLINE_S, 0.1):
            logs = "\n".join(peer.output()[-2000:] for peer in self.all_peers[-9:])
            self.fail(f"timed out waiting for {what}\n{logs}")

    def wait_for_log(self, peer, text):
        self.wait_for(lambda: text in peer.output(), f"'{text}' in the log of {peer.name}")

    def wait_for_ring(self, *peers):
        for peer in peers:
            self.wait_for_log(peer, "active in the ring")
        self.wait_for(lambda: all(peer.sees(peers) for peer in peers), "one ring")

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
