"""A cluster of the latest release is stopped, upgraded and started, and loses nothing.

The steps are those of "Upgrade with a full stop" in docs/maintenance.md.
"""

import json
import unittest
import urllib.request

from compat_support import CURRENT, GATEWAY, RELEASES, TIMEOUT_S, Client, main, run, temporary_ring
from databases import Databases
from harness.process import free_port
from received_files import KEEPING, make_version, receiver, snapshot
from released_build import programs_or_skip
from stored_contents import add_bridge, send_and_receive
from stored_state import receive_all, token_file, wait_for_message

HOSTS = ("a", "b", "c")
LINES = [f"line {number:02}" for number in range(50)]
CONSUMED = 20


def as_input(lines):
    return "".join(f"{line}\n" for line in lines)


def is_ready(daemon):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        direct.open(f"{daemon.console_url()}/readyz?seeds=majority", timeout=TIMEOUT_S).close()
    except (OSError, ValueError):  # the URL is empty until the daemon has announced it
        return False
    return True


class UpgradeCases:
    """Each host creates one of everything. After the upgrade, the next host checks it."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        released = programs_or_skip(RELEASES[-1])
        cls.storage = cls.storage_arguments()
        cls.ring = cls.enterClassContext(temporary_ring())
        cls.addresses = {host: f"127.0.0.1:{free_port()}" for host in HOSTS}
        cls.start_all(released)
        cls.handles = {}
        for host, client in cls.clients.items():
            cls.fill_queues(host, client)
            cls.fill_groups(host, client)
        cls.versions = [make_version(cls.ring.folder, number) for number in range(2)]
        cls.send_files()
        cls.before = cls.describe()
        for host, client in cls.clients.items():
            client.run("backup", cls.ring.folder / f"{host}-backup")

        for host in HOSTS:
            run(CURRENT / "canopyd", "--check-config", "--name", host,
                "--data", cls.ring.folder / host, *cls.arguments())
        for daemon in cls.ring.daemons:
            daemon.process.terminate()
            assert daemon.process.wait(TIMEOUT_S) == 0, daemon.log_tail()
            daemon.log.rename(daemon.log.with_suffix(".released-log"))
        cls.ring.daemons.clear()
        cls.start_all(CURRENT)
        for client in cls.clients.values():
            client.run("doctor")
        cls.after = cls.describe()

    @classmethod
    def arguments(cls):
        seeds = [word for address in cls.addresses.values() for word in ("--join", address)]
        return [*GATEWAY, *cls.storage, *seeds, "--http", "127.0.0.1:0", "--http-allow-anonymous"]

    @classmethod
    def start_all(cls, programs):
        cls.ring.programs = programs
        cls.clients = {host: Client(programs, cls.ring.launch(host, cls.arguments(), address))
                       for host, address in cls.addresses.items()}
        cls.ring.wait_for(lambda: all(map(is_ready, cls.ring.daemons)), TIMEOUT_S, "readiness")
        cls.ring.wait_for(cls.ring.is_complete, TIMEOUT_S, "the whole ring")

    @classmethod
    def fill_queues(cls, host, client):
        client.run("queue", "create", f"jobs-{host}")
        cls.handles[host] = send_and_receive(client, f"jobs-{host}", "in flight")
        client.run("queue", "send", f"jobs-{host}", "-", "--lines", stdin=as_input(LINES))
        client.sqs("CreateQueue", QueueName=f"steps-{host}.fifo",
                   Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})
        client.run("queue", "send", f"steps-{host}.fifo", "-", "--lines", "--group", "g",
                   stdin=as_input(LINES))
        client.run("queue", "create", f"copies-{host}")
        client.run("topic", "create", f"news-{host}")
        client.run("topic", "subscribe", f"news-{host}", "sqs", f"copies-{host}", "--raw")
        client.run("topic", "publish", f"news-{host}", "before")

    @classmethod
    def fill_groups(cls, host, client):
        client.run("create", f"log-{host}", "--mode", "durable", "--max-age", "30d")
        client.run("queue", "create", f"log-{host}.fifo", "--fifo")
        add_bridge(cls.ring, client, f"log-{host}", f"log-{host}.fifo")
        client.run("publish", f"log-{host}", "--lines", "--id", "lines", stdin=as_input(LINES))
        client.run("join", f"log-{host}", "--consumer", "reader", "--from", "earliest",
                   "--count", str(CONSUMED))
        client.run("queue", "create", f"feed-{host}")
        add_bridge(cls.ring, client, f"prices-{host}", f"feed-{host}")
        client.run("publish", f"prices-{host}", "before")
        wait_for_message(cls.ring, client, f"feed-{host}", "before")
        client.run("create", f"vault-{host}", "--mode", "ordered",
                   "--allow-publish", f"token:{token_file(cls.ring)}")
        client.run("create", f"deleted-{host}", "--allow-publish", f"peer:{host}")
        client.run("delete", f"deleted-{host}")

    @classmethod
    def send_files(cls):
        with receiver(cls.clients["b"], "releases", cls.ring.folder / "received", *KEEPING):
            for version in cls.versions:
                cls.clients["a"].run("file", "send", "releases", version, "--replace",
                                     "--require", "1")

    @classmethod
    def describe(cls):
        """What an upgrade must leave exactly as it is."""
        client = cls.clients["a"]
        return {
            "clusters": [each.json("status")["cluster_uuid"] for each in cls.clients.values()],
            "queues": sorted(url.rsplit("/", 1)[1]
                             for url in client.sqs("ListQueues")["QueueUrls"]),
            "topics": sorted(topic["TopicArn"] for topic in client.sns("ListTopics")["Topics"]),
            "access": [client.run("access", f"{kind}-{host}")
                       for kind in ("log", "vault") for host in HOSTS],
            "transfers": [each["id"] for each in
                          client.json("file", "status", "releases")["transfers"]]}

    def each_host(self):
        """Yields the name of each host with the client of the next one."""
        return zip(HOSTS, (self.clients[host] for host in HOSTS[1:] + HOSTS[:1]))

    def receive(self, client, queue, count):
        received = []

        def is_complete():
            received.extend(message["Body"] for message in receive_all(client, queue))
            return len(received) >= count

        self.ring.wait_for(is_complete, TIMEOUT_S, f"{count} messages in {queue}")
        return received

    def test_the_cluster_and_its_definitions_are_the_same(self):
        self.assertEqual(len(self.before["queues"]), 5 * len(HOSTS))
        self.assertEqual(len(self.before["transfers"]), 1)
        self.assertEqual(self.after, self.before)

    def test_queues_keep_their_messages_order_and_receipt_handles(self):
        for host, client in self.each_host():
            self.assertEqual(self.receive(client, f"jobs-{host}", len(LINES)), LINES)
            client.sqs("ChangeMessageVisibility", f"jobs-{host}", VisibilityTimeout=0,
                       ReceiptHandle=self.handles[host])
            self.assertEqual(self.receive(client, f"jobs-{host}", 1), ["in flight"])
            client.run("queue", "send", f"steps-{host}.fifo", "-", "--lines", "--group", "g",
                       stdin=as_input([LINES[0], "after"]))
            self.assertEqual(self.receive(client, f"steps-{host}.fifo", len(LINES) + 1),
                             [*LINES, "after"])

    def test_topics_keep_their_subscriptions(self):
        for host, client in self.each_host():
            client.run("topic", "publish", f"news-{host}", "after")
            self.assertCountEqual(self.receive(client, f"copies-{host}", 2), ["before", "after"])

    def test_logs_keep_their_messages_publish_ids_consumers_and_bridges(self):
        lines = [*LINES, "after"]
        for host, client in self.each_host():
            log = f"log-{host}"
            client.run("publish", log, "--lines", "--id", "lines", stdin=as_input(lines))
            self.assertEqual(client.run("join", log, "--from", "earliest", "--until-end"),
                             as_input(lines))
            self.assertEqual(client.run("join", log, "--consumer", "reader", "--until-end"),
                             as_input(lines[CONSUMED:]))
            self.assertCountEqual(self.receive(client, f"{log}.fifo", len(lines)), lines)

    def test_bridges_from_best_effort_groups_continue(self):
        def have_joined():
            rows = [row for client in self.clients.values()
                    for row in client.json("bridge", "list")["bridges"]]
            return len({row["group"] for row in rows if row["joined"]}) == 2 * len(HOSTS)

        self.ring.wait_for(have_joined, TIMEOUT_S, "the bridges to join")
        for host, client in self.each_host():
            client.run("publish", f"prices-{host}", "after")
            self.assertCountEqual(self.receive(client, f"feed-{host}", 2), ["before", "after"])

    def test_access_lists_and_deletions_hold(self):
        for host, client in self.each_host():
            refusal = client.json("publish", f"vault-{host}", "x", status=1)
            self.assertIn("denied", json.dumps(refusal))
            client.run("publish", f"vault-{host}", "x", "--token-file", token_file(self.ring))
            self.assertEqual(client.json("access", f"deleted-{host}", status=1)["error"]["cause"],
                             "deleted")

    def test_received_files_are_served_and_can_be_rolled_back(self):
        into, late = self.ring.folder / "received", self.ring.folder / "late"
        with receiver(self.clients["b"], "releases", into, *KEEPING):
            self.clients["c"].run("file", "receive", "releases", "--into", late, "--until-current",
                                  *KEEPING)
            self.assertEqual(snapshot(late / "tree"), snapshot(self.versions[1]))
            self.clients["a"].run("file", "activate", "releases", "--require", "1")
        self.assertEqual(snapshot(into / "tree"), snapshot(self.versions[0]))

    def test_the_backups_from_before_the_upgrade_pass_the_check(self):
        for host in HOSTS:
            self.assertIn(": well", run(CURRENT / "canopyd", "--check-store",
                                        self.ring.folder / f"{host}-backup"))


class EmbeddedStoresTest(UpgradeCases, unittest.TestCase):
    @classmethod
    def storage_arguments(cls):
        return ["--queue-scope", "ring"]


class PostgresTest(UpgradeCases, unittest.TestCase):
    @classmethod
    def storage_arguments(cls):
        databases = cls.enterClassContext(Databases())
        return [*databases.storage_arguments(), "--storage-partitions", "6"]


if __name__ == "__main__":
    main()
