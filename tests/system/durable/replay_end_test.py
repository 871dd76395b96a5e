"""`canopy join --until` ends a replay at a position or a time."""
import datetime
import json
import subprocess
import time
import unittest

from durable_case import Follower, Peers, numbers, publish
from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S

EARLIEST = ("--from", "earliest")


def iso(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime(
        "%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"


class Until(Peers, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store = self.peer("store", gateway=True, data=True)
        self.store.cli("create", "g", "--mode", "durable", "--subjects", "s.>")
        publish(self.store, numbers(1, 5))
        time.sleep(0.01)
        self.middle = iso(time.time())
        publish(self.store, numbers(6, 9))

    def replay(self, *words, status=0):
        result = subprocess.run(self.store.client("join", "g", *words), capture_output=True,
                                text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(result.returncode, status, result)
        self.complaint = result.stderr
        return [line.split("\t")[-1] for line in result.stdout.splitlines()]

    def test_an_end_in_the_past(self):
        self.assertEqual(self.replay("--from", 2, "--until", 3), ["2", "3"])
        self.assertEqual(self.replay("--from", 9, "--until", 9), ["9"])
        self.assertEqual(self.replay(*EARLIEST, "--until", self.middle), numbers(1, 5))
        self.assertEqual(self.replay("--from", self.middle, "--until", "1ms"), numbers(6, 9))
        self.assertEqual(self.replay(*EARLIEST, "--until", 5, "--count", 2), ["1", "2"])
        self.assertEqual(self.replay(*EARLIEST, "--until", 99, "--until-end"), numbers(1, 9))

    def test_a_consumer_continues_after_the_end(self):
        for name, flags in ("lines", ()), ("exec", ("--exec", "cat; echo")):
            words = ("--consumer", name, *EARLIEST, *flags, "--until")
            self.assertEqual(self.replay(*words, 2), ["1", "2"])
            self.assertEqual(self.replay(*words, self.middle), numbers(3, 5))
            self.assertEqual(self.replay(*words, 4), [])
            self.assertEqual(self.store.query("history", "g")["consumers"][name], 5)
            self.assertEqual(self.replay(*words, 9), numbers(6, 9))

    def test_a_filter_that_skips_the_end(self):
        for name in "s.a", "s.b", "s.b":
            self.store.cli("publish", name, name)
        for end in 11, 12, "1ms":
            self.assertEqual(self.replay(*EARLIEST, "--filter", "s.a", "--until", end), ["s.a"])

    def test_an_end_before_the_start(self):
        for words in (("--until", 3), ("--until", "1h"), (*EARLIEST, "--until", "1h"),
                      ("--from", 7, "--until", self.middle)):
            self.assertEqual(self.replay(*words), [])
            self.assertIn("nothing to read", self.complaint)
        for start, end in (5, 4), ("1h", "2h"):
            self.assertIn("before --from",
                          self.store.cli("join", "g", "--from", start, "--until", end, status=2))

    def test_an_end_that_has_expired(self):
        self.store.cli("purge", "g", "--before", 8)
        self.assertEqual(self.replay(*EARLIEST, "--until", 3), [])
        self.assertEqual(self.replay(*EARLIEST, "--until", self.middle), [])
        events = list(map(json.loads, self.replay("--from", 2, "--until", 4, "--json", status=1)))
        self.assertEqual([(each["event"], each["first"], each["last"]) for each in events[1:]],
                         [("gap", 2, 4)])
        self.store.cli("join", "g", "--from", 2, "--until", 4, "--fail-on-loss", status=1)

    def test_a_future_position_is_awaited_across_a_restart(self):
        self.assertIn("--timeout",
                      self.store.cli("join", "g", "--until", 11, "--timeout", 0.3, status=1))
        follower = Follower(self, self.store, "out", "g", "--until", 11)
        self.restart(self.store)
        publish(self.store, numbers(10, 12))
        self.assertEqual(follower.process.wait(DEADLINE_S), 0)
        self.assertEqual(follower.payloads(), ["10", "11"])

    def test_a_future_time_divides_live_messages_as_from_does(self):
        self.store.cli("create", "quiet", "--mode", "durable")
        end = iso(time.time() + 2.5)
        quiet = Follower(self, self.store, "quiet", "quiet", "--until", end)
        follower = Follower(self, self.store, "out", "g", "--from", 10, "--until", end)
        sent = []
        while follower.process.poll() is None:
            sent.append(str(len(sent)))
            self.store.cli("publish", "g", sent[-1])
            time.sleep(0.03)
        rest = self.replay("--from", end, "--until-end")
        self.assertTrue(rest and follower.payloads())
        self.assertEqual(follower.payloads() + rest, sent)
        self.assertEqual((follower.process.returncode, quiet.process.wait(DEADLINE_S)), (0, 0))

    def test_a_time_that_passes_while_the_daemon_is_away(self):
        end = time.time() + 2
        follower = Follower(self, self.store, "out", "g", "--from", 8, "--until", iso(end))
        time.sleep(max(0, end - 0.5 - time.time()))
        self.store.kill()
        time.sleep(1.2)
        self.restart(self.store)
        publish(self.store, ["late"])
        self.assertEqual(follower.process.wait(DEADLINE_S), 0)
        self.assertEqual(follower.payloads(), ["8", "9"])

    def test_mistakes(self):
        for words in (["earliest"], [0], ["soon"], [3, "--pattern"], [3, "--queue-group", "w"],
                      [3, "--last"]):
            self.assertIn("--until", self.store.cli("join", "g", "--until", *words, status=2))
        self.store.cli("create", "plain", "--mode", "ordered")
        self.assertIn("durable", self.store.cli("join", "plain", "--until", 3, status=1))


if __name__ == "__main__":
    unittest.main()
