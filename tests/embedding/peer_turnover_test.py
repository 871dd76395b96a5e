"""Peers that come and go quickly lose no message."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from python_case import WAIT, PythonCase, canopy

VISITORS = 3000 if FULL else 60


class Turnover(PythonCase):
    def test_every_visitors_message_arrives(self):
        first = self.start_daemon("a")
        second = self.start_daemon("b", "--join", first.peer_address())
        reader, seed = self.client(second), first.peer_address()
        reader.create("g", mode="ordered")
        subscription = reader.subscribe("g")

        def visit(number):
            with canopy.Node(join=seed) as node:
                node.publish_confirmed("g", str(number), timeout=WAIT)

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(visit, range(VISITORS)))
        self.assertCountEqual([int(subscription.receive(WAIT).data) for _ in range(VISITORS)],
                              range(VISITORS))
        self.assertGreater(first.counters()["node.peers_known"], VISITORS)


if __name__ == "__main__":
    unittest.main()
