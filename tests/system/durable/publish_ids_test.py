"""Publish ids on real daemons: a durable group stores a message once, whatever crashes."""
import json
import subprocess
import unittest

from durable_case import Follower, Peers, numbers, publish, take
from harness.full_run import FULL
from support.cluster_case import ClusterCase, PostgresCase
from support.waiting import DEADLINE_S


def place(peer, key):
    result = peer.query("publish", "g", key, "--id", key)
    return result["position"], result.get("duplicate", False)


class Embedded(Peers, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store, self.plain = self.peer("store", gateway=True, data=True), self.peer("plain")

    def test_a_repeat_gets_the_first_position_through_any_peer_and_after_restarts(self):
        self.plain.cli("create", "g", "--mode", "durable")
        worker = Follower(self, self.store, "worker", "g", "--queue-group", "q")
        self.assertIn("stored at #1", self.plain.cli("publish", "g", "a", "--id", "a"))
        self.assertEqual([place(self.store, "b"), place(self.store, "a")],
                         [(2, False), (1, True)])
        self.assertEqual(place(self.plain, "c"), (3, False))
        self.wait(lambda: "c" in worker.payloads())
        self.assertEqual(worker.payloads(), [*"abc"])
        self.restart(self.store)
        self.restart(self.plain)
        self.assertEqual(self.plain.cli("publish", "g", "b", "--id", "b"),
                         "g already has a message with this id, at #2\n")
        self.assertEqual(take(self.plain, 3, "--from", 1), [*"abc"])
        self.plain.cli("delete", "g")
        self.store.cli("create", "g", "--mode", "durable")
        self.assertEqual(place(self.plain, "b"), (1, False))

    def test_the_id_of_an_input_stores_only_the_missing_lines(self):
        self.plain.cli("create", "g", "--mode", "durable")
        publish(self.plain, numbers(1, 3000), "--id", "import")
        again = subprocess.run(self.store.client("publish", "g", "--lines", "--id", "import"),
                               input="\n".join(numbers(1, 5000)), text=True, capture_output=True)
        self.assertEqual(again.stdout, "published 5000 messages to g; stored at #1 to #5000, "
                                       "3000 of them earlier\n")
        self.assertEqual(take(self.plain, 5000, "--from", 1), numbers(1, 5000))
        self.assertEqual(self.plain.query("history", "g")["last"], 5000)

    def test_a_failed_input_is_completed_with_the_id_that_it_printed(self):
        self.plain.cli("create", "g", "--mode", "durable")
        failed = subprocess.run(self.plain.client("publish", "g", "--lines"), text=True,
                                input="1\n2\n" + "x" * (2**20 + 1), capture_output=True)
        self.assertEqual(failed.returncode, 1)
        publish(self.plain, numbers(1, 3), "--id", failed.stderr.split("--id ")[1].split()[0])
        self.assertEqual(self.plain.cli("join", "g", "--from", 1, "--until-end"), "1\n2\n3\n")

    def test_the_last_message_of_a_subject_is_no_repeat_and_is_not_purged(self):
        self.plain.cli("create", "g", "--mode", "durable", "--subjects", "g.>")
        for text, last in "11", "22", "12":
            self.plain.cli("publish", "g.a", text, "--id", text)
            self.assertEqual(self.plain.cli("join", "g.a", "--last", "--count", 1), last + "\n")
        self.plain.cli("purge", "g")
        reader = self.spawn(self.plain.client("join", "g.a", "--last", "--json"),
                            stdout=subprocess.PIPE)
        with reader.stdout as events:
            self.assertEqual([json.loads(events.readline())["event"] for _ in range(2)],
                             ["joined", "no_last"])

    def test_an_import_fails_at_a_line_that_differs_from_the_stored_one(self):
        def run(name, key, text):
            result = subprocess.run(self.plain.client("publish", name, "--lines", "--id", key),
                                    input=text, text=True, capture_output=True)
            return f"{result.returncode} {result.stderr}"

        self.plain.cli("create", "g", "--mode", "durable", "--subjects", "g.>")
        for name in "g", "g.a":
            for text in "one\nsix", "one\nsix", "one\nsix\nthr":
                self.assertEqual(run(name, name, text), "0 ")
            for _ in range(2):
                self.assertRegex(run(name, name, "one\nsix\nthree\nfour\n"),
                                 "^1 .*line 3: not stored")
            self.assertRegex(run(name, name, "one\nsi"), "^1 .*line 2: not stored")
            self.assertRegex(run("g.b", name, "one\n"), "^1 .*line 1: not stored")
        self.assertEqual(self.plain.query("history", "g")["last"], 6)
        whole = "".join(f"{number:0999}\n" for number in range(20_000))
        for _ in range(2):
            self.assertEqual(run("g", "long", whole[:19_000_500]), "0 ")
        for _ in range(2):
            self.assertRegex(run("g", "long", whole), "^1 .*line 19001: not stored")
        self.assertEqual(self.plain.query("history", "g")["last"], 6 + 19_001)

    def kill_while_publishing(self, name, *settings):
        count, kills = (600_000, 10) if FULL else (20_000, 2)
        lines = numbers(1, count, 60)
        self.plain.cli("create", "g", "--mode", "durable", *settings)
        publisher = self.spawn(
            self.plain.client("--reconnect", "forever", "publish", name, "--lines"),
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        share = count // kills
        for kill in range(kills):
            # The pipe is small, so the command has just sent most of these lines.
            print("\n".join(lines[kill * share:(kill + 1) * share]), file=publisher.stdin,
                  flush=True)
            self.restart((self.plain, self.store)[kill % 2])
            self.wait(lambda: self.store.query("history", "g")["last"] >= (kill + 1) * share)
        publisher.stdin.close()
        self.assertEqual(publisher.wait(DEADLINE_S), 0)
        self.assertEqual(self.store.query("history", "g")["last"], count)
        self.assertTrue(take(self.store, count, "--from", 1, "--raw") == lines)

    def test_the_log_equals_the_input_although_both_daemons_are_killed(self):
        self.kill_while_publishing("g")

    def test_a_log_with_subjects_equals_the_input_too(self):
        self.kill_while_publishing("g.eu", "--subjects", "g.>")


class OnPostgres(Peers, PostgresCase):
    def test_ids_and_subjects_survive_a_takeover(self):
        a, b = self.start_pair()
        a.cli("create", "g", "--mode", "durable", "--subjects", "g.*")
        self.assertEqual([place(a, "a"), place(b, "b")], [(1, False), (2, False)])
        a.kill()
        b.kill()
        fresh = self.start("fresh")
        self.assertEqual(place(fresh, "b"), (2, True))
        self.assertEqual(fresh.query("publish", "g.x", "x")["position"], 3)


if __name__ == "__main__":
    unittest.main()
