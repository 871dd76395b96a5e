"""One daemon with default options serves a thousand applications."""

import resource
import socket
import unittest

from harness.command import raise_file_limit
from harness.full_run import FULL, full_only
from harness.waiting import poll
from ring_case import DEADLINE_S, RingCase, canopy, take

CLIENTS = 1000
IDLE_KIB_MAX = 100
SMALL_MESSAGES = 50 if FULL else 5


@unittest.skipIf(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 16 * CLIENTS, "too few files")
class ManyClients(RingCase):
    def serve(self, connection):
        raise_file_limit()
        daemon = self.daemon(before=["prlimit", "--nofile=1024:"])
        before = daemon.memory_mib("RssAnon")

        def kib_each():
            return (daemon.memory_mib("RssAnon") - before) * 1024 / CLIENTS

        nodes = [self.node(**connection(daemon)) for _ in range(CLIENTS)]
        shared = [node.subscribe("all") for node in nodes]
        fresh = kib_each()
        burst = [b"small"] * SMALL_MESSAGES + [bytes(300_000)]
        for number, node in enumerate(nodes):
            with node.subscribe(f"own{number % 10}") as own:
                for data in burst:
                    node.publish(own.group, data)
                self.assertEqual(take(own, len(burst)), burst)
        nodes[0].publish("all", bytes(100_000))
        for subscription in shared:
            self.assertEqual(take(subscription), [bytes(100_000)])
        # This includes the 64 MiB of messages that the daemon keeps for recovery.
        poll(lambda: kib_each() < IDLE_KIB_MAX, DEADLINE_S)
        print(f"KiB for each client: {fresh:.0f} at first, {kib_each():.0f} after traffic")
        self.assertLess(max(fresh, kib_each()), IDLE_KIB_MAX)

    def test_on_the_control_socket(self):
        self.serve(lambda daemon: {"control": daemon.control})

    @full_only
    def test_over_http(self):
        self.serve(lambda daemon: {"server": daemon.console_url()})

    def test_clients_leave_descriptors_for_peers(self):
        daemon = self.daemon(before=["prlimit", "--nofile=200"])
        for _ in range(100):
            self.enterContext(socket.socket(socket.AF_UNIX)).connect(str(daemon.control))
        with self.assertRaisesRegex(canopy.Error, "100 clients.*--limit-clients.*open files"):
            self.node(control=daemon.control)
        self.daemon("--join", daemon.peer_address(), name="b")


if __name__ == "__main__":
    unittest.main()
