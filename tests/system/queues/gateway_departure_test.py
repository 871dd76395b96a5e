"""Gateways with --queue-scope ring are drained, leave and are forgotten."""
import json
import subprocess
import time
import unittest

from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S


def pools_of(gateway):
    return [pool["name"] for pool in gateway.query("storage", "ls")["pools"]]


def storage_errors(gateway):
    result = subprocess.run(gateway.client("--json", "doctor"), capture_output=True,
                            timeout=DEADLINE_S, check=False)
    return [finding["message"] for finding in json.loads(result.stdout)["findings"]
            if (finding["check"], finding["severity"]) == ("storage", "error")]


class Departures(ClusterCase):
    def test_an_empty_gateway_is_forgotten_and_can_return(self):
        a, b = self.start("a", data=True), self.start("b", data=True)
        # The others cannot infer that this store is empty: only its last notice tells them.
        b.create("brief")
        b.call("DeleteQueue", "brief")
        b.stop()
        self.wait(lambda: pools_of(a) == ["peer:a"])
        a.cli("storage", "rm", "peer:b")
        b = self.start("b", data=True)
        self.assertEqual(pools_of(a), ["peer:a", "peer:b"])
        b.kill()
        self.wait(lambda: a.errors().count("forgot the pool peer:b") == 2)
        time.sleep(0.5)  # the list of pools is saved four times a second
        a.restart()
        self.wait(a.is_ready)
        self.assertEqual(storage_errors(a), [])

    def test_a_gateway_that_has_just_got_a_queue_is_not_forgotten(self):
        a, b, c, d = (self.start(name, data=True) for name in "abcd")
        a.create("moved")
        a.cli("queue", "migrate", "moved", "--to", "peer:b")
        c.create("created")
        b.kill()
        c.kill()
        time.sleep(1)  # so that the others would be forgotten first
        d.kill()
        self.assertTrue(a.says("forgot the pool peer:d"))
        subprocess.run(a.client("ring", "--forget", "b"), capture_output=True, check=False)
        self.assertEqual(pools_of(a), ["peer:a", "peer:b", "peer:c"])
        self.assertEqual(a.names(), ["created", "moved"])

    def test_a_departure_that_nobody_saw_needs_ring_forget(self):
        a, b = self.start("a", data=True), self.start("b", "--transient", data=True)
        a.stop()
        b.kill()
        a = self.start("a", data=True)
        self.assertRegex(str(storage_errors(a)), "peer:b")
        a.cli("ring", "--forget", "b")
        self.assertEqual(storage_errors(a), [])

    def test_a_returning_gateway_learns_of_departures(self):
        a, b, c = (self.start(name, data=True) for name in "abc")
        a.stop()
        c.stop()
        self.wait(lambda: pools_of(b) == ["peer:b"])
        a = self.start("a", data=True)
        self.wait(lambda: pools_of(a) == ["peer:a", "peer:b"])


class Draining(ClusterCase):
    def test_queues_topics_and_logs_move_to_a_lasting_gateway(self):
        old, memory = self.start("old", data=True), self.start("memory")
        names = [f"q{number}" for number in range(8)]
        for name in names:
            old.create(name)
            old.send(name, name)
        old.cli("topic", "create", "t")
        old.cli("topic", "subscribe", "t", "sqs", "q0", "--raw")
        old.cli("create", "log", "--mode", "durable")
        memory.cli("publish", "log", "one")
        self.assertIn("No other gateway", old.cli("storage", "drain", "peer:old", status=1))
        new, _ = self.start("new", data=True), self.start("drained", data=True)
        self.start("transient", "--transient", data=True)
        memory.cli("storage", "drain", "peer:drained")
        memory.cli("storage", "drain", "peer:old")
        old.kill()
        self.assertTrue(new.says("forgot the pool peer:old"))
        for name in names:
            self.assertEqual((memory.where(name)["owner"], memory.take_all(name)), ("new", [name]))
        new.cli("topic", "publish", "t", "news")
        self.wait(lambda: new.depth("q0") == 1)
        memory.cli("publish", "log", "two")
        self.assertEqual(new.cli("join", "log", "--from", "earliest", "--until-end"), "one\ntwo\n")
        self.assertEqual(storage_errors(new), [])

    def test_a_duplicate_stays_unless_it_may_be_deleted(self):
        a = self.start("a", "--queue", "q", data=True)
        a.send("q", "of a")
        self.start("b", "--queue", "q", "--queue", "other", data=True,
                   arguments=["--queue-scope", "local"]).stop()
        b = self.start("b", data=True)
        self.assertIn("Moved 1 of 2", b.cli("storage", "drain", "peer:b", status=1))
        b.cli("storage", "drain", "peer:b", "--delete-duplicates")
        self.assertEqual(b.take_all("q"), ["of a"])


if __name__ == "__main__":
    unittest.main()
