"""Durable groups with --keep-last on real daemons."""
import json
import shutil
import unittest

from durable_case import Follower, Peers, numbers, publish
from support.cluster_case import ClusterCase, PostgresCase
from support.waiting import DEADLINE_S


def table_of(follower):
    """Applies the events as the manual says. Returns None unless the reader is current."""
    values, unconfirmed, is_current = {}, set(), False
    for event in follower.events():
        if event["event"] == "message":
            unconfirmed.discard(event["group"])
            values[event["group"]] = None if event.get("removed") else event["payload"]
        elif event["event"] not in ("joined", "lost"):
            is_current = event["event"] == "caught_up"
            if event["event"] == "reset":
                unconfirmed = set(values)
            while is_current and unconfirmed:
                del values[unconfirmed.pop()]
    return {name: data for name, data in values.items() if data is not None} if is_current else None


class Tables(Peers):
    def create(self, *more):
        self.plain.cli("create", "g", "--mode", "durable", "--subjects", "f.>", *more)

    def read(self, *more):
        lines = self.plain.cli("join", "g", "--last", "--until-end", "--json", *more).splitlines()
        events = [json.loads(line) for line in lines]
        self.assertEqual(events[-1]["event"], "caught_up")
        return {each["group"]: each["payload"] for each in events if each["event"] == "message"}

    def test_values_outlast_the_retention_a_purge_and_a_crash(self):
        self.create("--keep-last", "--max-size", "1")
        for name in "f.a", "f.b.x", "f.gone", "g":
            publish(self.plain, numbers(1, 3000), group=name)
        self.plain.cli("publish", "f.gone", "--remove")
        self.plain.cli("publish", "f.empty", "")
        self.plain.cli("purge", "g")
        self.restart(self.store)
        self.assertEqual(self.read(), {"f.a": "3000", "f.b.x": "3000", "f.empty": "", "g": "3000"})
        self.assertEqual(self.read("--filter", "f.*.x"), {"f.b.x": "3000"})
        self.assertEqual(self.plain.cli("join", "f.a", "--last", "--count", 1), "3000\n")


class Embedded(Tables, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store, self.plain = self.peer("store", gateway=True, data=True), self.peer("plain")

    def test_an_existing_log_gets_the_table(self):
        self.create()
        self.plain.cli("publish", "f.a", "old")
        self.assertIn("--keep-last",
                      self.plain.cli("join", "g", "--last", "--filter", "f.a", status=1))
        self.assertIn("no table", self.plain.cli("create", "g", "--mode", "durable", "--keep-last",
                                                 status=1))
        self.assertTrue(self.plain.query("retention", "g", "--keep-last")["keep_last"])
        self.create("--keep-last")
        self.assertTrue(self.store.query("history", "g")["keep_last"])
        self.assertEqual(self.read(), {"f.a": "old"})

    def test_a_reader_that_joined_before_the_create_ends(self):
        reader = Follower(self, self.plain, "reader", "g", "--last")
        self.create("--keep-last")
        self.plain.cli("publish", "f.a", "1")
        self.assertEqual(reader.process.wait(DEADLINE_S), 1)
        self.assertIn("subscribe again", json.dumps(reader.events()[-1]))

    def test_a_reader_gets_nothing_that_the_log_has_not_stored(self):
        self.create("--keep-last")
        reader = Follower(self, self.plain, "reader", "g", "--last")
        self.plain.cli("publish", "f.a", "1", "--if-position", 0)
        self.assertIn("is at #1", self.store.cli("publish", "f.a", "2", "--if-position", 0,
                                                 status=1))
        self.plain.cli("publish", "g", "job", "--to-one", "--timeout", "1s", status=1)
        self.store.cli("publish", "f.a", "3", "--if-position", 1)
        self.wait(lambda: table_of(reader) == {"f.a": "3"})
        self.assertEqual(reader.payloads(), ["1", "3"])

    def test_the_line_of_a_removal_differs_from_that_of_an_empty_message(self):
        self.create("--keep-last")
        self.plain.cli("publish", "f.a", "")
        self.plain.cli("publish", "f.a", "--remove")
        self.assertEqual(self.plain.cli("join", "g", "--from", 1, "--until-end"), "f.a\t\nf.a\n")

    def test_the_options_of_publish_need_a_log_and_a_single_message(self):
        Follower(self, self.plain, "live", "plain-name")
        for words in ["--remove"], ["x", "--if-position", 0]:
            self.assertIn("not stored", self.plain.cli("publish", "plain-name", *words, status=1))
        for words in ["x", "--remove"], ["--lines", "--if-position", 0], ["--remove", "--to-one"]:
            self.plain.cli("publish", "plain-name", *words, status=2)

    def test_a_reader_follows_outages_an_expiry_and_a_restore(self):
        self.create("--keep-last")
        away = self.peer("away")
        reader = Follower(self, away, "reader", "g", "--last")
        for name in "f.a", "f.b":
            self.plain.cli("publish", name, "1")
        self.store.cli("backup", self.folder / "copy")
        self.wait(lambda: table_of(reader) == {"f.a": "1", "f.b": "1"})

        away.stop()
        self.wait(lambda: reader.has_had("daemon_unreachable"))
        self.plain.cli("publish", "f.a", "--remove")
        self.plain.cli("publish", "f.c", "2")
        self.plain.cli("purge", "g")
        self.restart(away)
        self.wait(lambda: table_of(reader) == {"f.b": "1", "f.c": "2"})
        self.assertNotIn("gap", reader.payloads())

        self.store.stop()
        self.wait(lambda: reader.has_had("log_unreachable"))
        shutil.rmtree(self.store.data)
        shutil.copytree(self.folder / "copy", self.store.data)
        self.restart(self.store)
        self.wait(lambda: table_of(reader) == {"f.a": "1", "f.b": "1"})


class OnPostgres(Tables, PostgresCase):
    def setUp(self):
        super().setUp()
        self.store = self.peer("store", *self.arguments, gateway=True)
        self.plain = self.peer("plain")


if __name__ == "__main__":
    unittest.main()
