"""Daemons forget peers that have gone, and keep those that their groups still need."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from python_case import WAIT, PythonCase, canopy

# A daemon first lists the peers that it needs at 512, and forgets the others at its next sweep.
VISITORS = 3000 if FULL else 540


class Turnover(PythonCase):
    def test_every_visitors_message_arrives_while_the_table_of_peers_is_swept(self):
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
        known = first.counters()["node.peers_known"]
        self.assertLess(known, VISITORS) if FULL else self.assertGreater(known, 512)


if __name__ == "__main__":
    unittest.main()
