"""A data directory that the release wrote opens whole, including its unflushed log."""

import unittest

from compat_support import CURRENT, TIMEOUT_S, differences, load_fixture, run, temporary_ring
from stored_state import PEER, open_directory, read_state, receive_all, unpack


class DataDirectoryTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.ring = self.enterContext(temporary_ring())
        unpack(self.ring)

    def assert_opens_whole(self):
        state = read_state(open_directory(self.ring, CURRENT))
        self.assertEqual(differences(load_fixture("stored-state.json"), state), [])

    def test_has_what_the_release_finds_in_it(self):
        self.assert_opens_whole()

    def test_passes_the_check_and_survives_a_restart(self):
        run(CURRENT / "canopyd", "--check-store", self.ring.folder / PEER)
        open_directory(self.ring, CURRENT)
        self.assertEqual(self.ring.stop(), [])
        self.ring.daemons.clear()
        self.assert_opens_whole()

    def test_receipt_handles_stay_valid(self):
        client = open_directory(self.ring, CURRENT)
        for queue, handle in load_fixture("receipt-handles.json").items():
            client.sqs("DeleteMessage", queue, ReceiptHandle=handle)
            self.assertEqual([message["Body"] for message in receive_all(client, queue)],
                             ["visible"])

    def test_fifo_queue_keeps_its_order_and_deduplication(self):
        client = open_directory(self.ring, CURRENT)
        for body in ("flushed 1", "logged 1", "new"):
            client.sqs("SendMessage", "orders.fifo", MessageBody=body, MessageGroupId="customer")
        self.assertEqual([message["Body"] for message in receive_all(client, "orders.fifo")],
                         ["flushed 1", "flushed 2", "logged 1", "logged 2", "new"])

    def test_bridge_resumes(self):
        client = open_directory(self.ring, CURRENT)
        self.ring.wait_for(lambda: client.json("bridge", "list")["bridges"][0]["joined"],
                           TIMEOUT_S, "the bridge to join")
        client.run("publish", "prices", "upgraded")
        self.ring.wait_for(lambda: "upgraded" in client.run("queue", "peek", "feed"),
                           TIMEOUT_S, "the bridge to deliver")
        self.assertEqual([message["Body"] for message in receive_all(client, "feed")],
                         ["flushed", "logged", "upgraded"])


if __name__ == "__main__":
    unittest.main()
