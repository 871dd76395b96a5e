"""A peer calls the gateway that stores a log, even if its own gateway could forward the calls."""
import unittest

from durable_case import Peers, numbers, publish, take
from support.cluster_case import ClusterCase


class SharedStores(Peers, ClusterCase):
    def test_messages_do_not_pass_through_a_second_gateway(self):
        store, other = (self.peer(name, "--queue-scope", "ring", gateway=True, data=True)
                        for name in ("store", "other"))
        store.cli("create", "g", "--mode", "durable")
        publish(other, ["0"])
        before = other.counter("storage.forwarded")
        for line in numbers(1, 20):
            other.cli("publish", "g", line)
        self.assertEqual(take(other, 21, "--from", "earliest"), numbers(0, 20))
        # The gateways also exchange a few calls of their own.
        self.assertLess(other.counter("storage.forwarded") - before, 10)


if __name__ == "__main__":
    unittest.main()
