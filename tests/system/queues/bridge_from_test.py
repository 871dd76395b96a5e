"""A bridge starts at a place in the log of a durable group."""
import datetime
import unittest

from bridge_case import BridgeCase, column, message_at
from support.cluster_case import redrive_to


class From(BridgeCase):
    def setUp(self):
        super().setUp()
        self.a = self.start("a", data=True)
        self.a.cli("create", "g", "--mode", "durable")
        self.a.cli("publish", "g", "one")
        self.a.cli("publish", "g", "two")

    def take_until_end(self, queue):
        bodies = []
        self.wait(lambda: bodies.extend(self.a.take_all(queue)) or "end" in bodies)
        return bodies

    def test_each_kind_of_place_survives_a_kill(self):
        a = self.a
        second = message_at(a, "g", 2)["stored_at_ms"]
        after = datetime.datetime.fromtimestamp((second + 1) / 1000, datetime.timezone.utc)
        starts = {"earliest": ["one", "two"], "2": ["two"], "3": [], "1h": ["one", "two"],
                  after.isoformat(timespec="milliseconds"): []}
        for number, start in enumerate(starts):
            a.create(f"q{number}.fifo")
            a.cli("bridge", "add", "g", f"q{number}.fifo", "--from", start)
        a.restart()
        self.wait(lambda: a.succeeds("publish", "g", "end", "--id", "end"))
        for number, (start, bodies) in enumerate(starts.items()):
            self.assertEqual(self.take_until_end(f"q{number}.fifo"), [*bodies, "end"], start)
        self.assertEqual(set(column(a, "lost")), {0})

    def test_an_existing_bridge_keeps_its_position(self):
        a = self.a
        a.create("q.fifo")
        self.assertEqual(a.try_cli("bridge", "add", "g", "q.fifo", "--from", 2).stderr, "")
        again = a.try_cli("bridge", "add", "g", "q.fifo", "--from", "earliest")
        self.assertEqual(again.returncode, 0)
        self.assertIn("keeps its position", again.stderr)
        a.cli("publish", "g", "end")
        self.assertEqual(self.take_until_end("q.fifo"), ["two", "end"])

    def test_a_dead_letter_has_its_position_in_the_log(self):
        a = self.a
        a.create("dead")
        a.create("q", RedrivePolicy=redrive_to("dead"))
        a.cli("bridge", "add", "g", "q", "--from", 2)
        letters = []

        def has_dead_letter():
            a.call("ReceiveMessage", "q", VisibilityTimeout=0)
            letters.extend(a.call("ReceiveMessage", "dead", MessageAttributeNames=["All"])
                           .get("Messages", []))
            return letters

        self.wait(has_dead_letter)
        position = letters[0]["MessageAttributes"]["canopy.position"]["StringValue"]
        self.assertEqual(a.cli("join", "g", "--from", position, "--count", 1), "two\n")

    def test_a_place_that_does_not_exist_adds_no_bridge(self):
        a = self.a
        a.create("q")
        a.cli("create", "live")
        for group, start, status, text in (("live", "earliest", 1, "durable"),
                                           ("missing", "earliest", 1, "no such group"),
                                           ("g", 9, 1, "beyond"),
                                           ("g", "2099-01-01T00:00Z", 1, "future"),
                                           ("g", "soon", 2, "a position from 1")):
            self.assertIn(text, a.cli("bridge", "add", group, "q", "--from", start, status=status))
        self.assertEqual(column(a, "queue"), [])


if __name__ == "__main__":
    unittest.main()
