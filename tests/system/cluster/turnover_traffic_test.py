"""Groups carry messages while other peers come and go. tests/sim/cluster tries many timings."""

import contextlib
import os
import signal
import subprocess
import sys
import threading
import unittest

from harness.full_run import FULL
from harness.paths import BIN, SOURCE
from single_failure_test import RingCase
from support.cluster_case import joins
from support.waiting import DEADLINE_S

GROUPS = [f"g{number}" for number in range(30 if FULL else 6)]
SCRIPT = """
import sys, canopy_p2p
with canopy_p2p.Node(join=sys.argv[1]) as node:
    node.publish("cron", "done")
"""


class Turnover(RingCase):
    def subscribe(self, peer):
        for group in GROUPS[::3]:
            peer.query("create", group, "--mode", "ordered")
        return [self.join(peer, group) for group in GROUPS]

    @contextlib.contextmanager
    def traffic(self, peer):
        """Publishes five lines a second to each group, which must all succeed. Yields the lines."""
        clients = [self.client(peer, "publish", group, "-", "--lines", stdin=subprocess.PIPE,
                               bufsize=0) for group in GROUPS]
        lines, done = [], threading.Event()

        def feed():
            while not done.wait(0.2):
                lines.append(str(len(lines)))
                for client in clients:
                    client.process.stdin.write(f"{lines[-1]}\n".encode())

        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            self.wait(lambda: lines, "the first line")
            yield lines
        finally:
            done.set()
            feeder.join()
        for client in clients:
            client.process.stdin.close()
            self.assertEqual(client.process.wait(DEADLINE_S), 0, client.output())

    def test_publishes_succeed_while_daemons_with_tls_are_replaced(self):
        peers = self.peers([f"p{number}" for number in range(55 if FULL else 9)])
        tls = {peer: self.certify(peer.name) for peer in peers}

        def start(peer, seeds):
            peer.launch(*peer.data_flag, *tls[peer], *joins(seeds))
            self.wait_for_log(peer, "active in the ring")

        for number in range(5):
            start(peers[number], peers[:number][:1])
        self.subscribe(peers[1])
        with self.traffic(peers[0]):
            for number, (old, new) in enumerate(zip(peers[2:], peers[5:])):
                old.stop(signal.SIGTERM if number % 4 == 3 else signal.SIGKILL)
                start(new, peers[:2])

    @unittest.skipIf(os.environ.get("CANOPY_SANITIZE"), "Python cannot load such a library")
    def test_overlapping_scripts_cost_other_subscribers_nothing(self):
        a, b, c, _, _ = self.ring("abcde")
        self.join(c, "cron")
        subscribers = self.subscribe(b)
        variables = {"CANOPY_LIBRARY": str(BIN.parent / "lib/libcanopy.so.1"),
                     "PYTHONPATH": str(SOURCE / "src/python")}
        with self.traffic(a) as lines:
            for _ in range(10 if FULL else 2):
                scripts = [subprocess.Popen([sys.executable, "-B", "-c", SCRIPT, c.address],
                                            env=variables) for _ in range(6)]
                self.assertEqual([script.wait(DEADLINE_S) for script in scripts], [0] * 6)
            enough = len(lines) + 12  # a loss is reported after two seconds
            self.wait(lambda: len(lines) >= enough, "further lines")
        self.wait(lambda: all(lines[-1] in each.payloads() for each in subscribers), "the end")
        self.assertEqual([report for each in subscribers for report in each.reports()], [])
        for subscriber in subscribers:
            self.assertEqual(subscriber.payloads(), lines)


if __name__ == "__main__":
    unittest.main()
