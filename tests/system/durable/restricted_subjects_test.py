"""A log never shows a message to a reader whom the message's own group refuses."""

import json
import unittest

from harness.process import Process
from support.waiting import until
from support.web_case import GATEWAY, WebCase

EVERYTHING = ["before", "salary", "after"]
PUBLIC = ["before", "after"]


class RestrictedSubjects(WebCase):
    """Each test has an open log, which captures the subjects `ceo` and `open` below its name."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.store = cls.start("store", *GATEWAY)
        cls.plain = cls.start("plain", "--join", cls.store.address)
        until(lambda: cls.store.sees([cls.store, cls.plain]), "one ring")

    def setUp(self):
        self.log = self.id().rpartition(".test_")[2]
        self.ceo, self.open = f"{self.log}.ceo", f"{self.log}.open"
        self.token, self.entry = self.group_token("secret")
        self.other_entry = self.group_token("other")[1]
        self.as_holder, self.as_other = (["--token-file", entry.removeprefix("token:")]
                                         for entry in (self.entry, self.other_entry))

    def create_log(self, *entries):
        """If there are entries, it first restricts `ceo` to them."""
        if entries:
            self.store.cli("create", self.ceo, "--allow-join", ",".join(entries))
        self.store.cli("create", self.log, "--mode", "durable", "--subjects", f"{self.log}.>",
                       *self.as_holder)

    def publish(self):
        for group, payload in zip([self.open, self.ceo, self.open], EVERYTHING):
            self.assertTrue(self.plain.query("publish", group, payload)["stored"])

    def assert_reads(self, expected, *options):
        for peer in self.store, self.plain:
            read = peer.cli("join", self.log, "--from", "earliest", "--until-end", "--raw",
                            *options)
            self.assertEqual(read.split(), expected, peer.name)

    def follow(self, *options):
        """Returns a function that waits for the message `after`, and returns all payloads."""
        log = self.folder / f"{self.log}-{len(options)}.events"
        reader = self.enterContext(Process(
            log, self.plain.client("join", self.log, "--json", *options), log.with_suffix(".err")))
        reader.wait_for_log("joined")

        def payloads(times=1):
            reader.wait_for_log(r'(?s)("after".*){%d}\n' % times)
            events = map(json.loads, reader.output().splitlines())
            return [event.get("payload", event) for event in events if event["event"] != "joined"]

        return payloads

    def test_a_replay_needs_the_subjects_token(self):
        self.create_log(self.entry)
        self.publish()
        self.assertIn("denied", self.plain.cli("join", self.ceo, status=1))
        self.assert_reads(EVERYTHING, *self.as_holder)
        self.assert_reads(PUBLIC)
        self.assert_reads(PUBLIC, *self.as_other)
        self.assert_reads([], "--filter", self.ceo)
        read = self.plain.cli("join", self.log, "--consumer", "c", "--from", 1, "--until-end",
                              "--raw")
        self.assertEqual(read.split(), PUBLIC)

    def test_live_readers_and_http_clients_need_it_too(self):
        self.create_log(self.entry)
        stranger, holder = self.follow(), self.follow(*self.as_holder)
        self.publish()
        self.assertEqual((stranger(), holder()), (PUBLIC, EVERYTHING))
        for headers, expected in ({}, PUBLIC), ({"Canopy-Group-Token": self.token}, EVERYTHING):
            stream = self.events(self.plain, self.log, "?from=earliest", headers=headers)
            self.assertEqual([stream.next().get("payload") for _ in expected], expected)

    def test_the_last_message_is_not_revealed(self):
        self.create_log(self.entry)
        self.plain.cli("publish", self.ceo, "salary")
        reader = self.follow("--last")
        self.plain.cli("publish", self.open, "after")
        self.assertNotIn("salary", reader())

    def test_a_later_restriction_hides_stored_messages(self):
        self.create_log()
        self.publish()
        self.assert_reads(EVERYTHING)
        self.store.cli("create", self.ceo, "--allow-join", self.entry)
        self.assert_reads(PUBLIC)
        self.assert_reads(EVERYTHING, *self.as_holder)
        self.store.cli("access", self.ceo, "--allow-join", "anyone")
        self.assert_reads(EVERYTHING)

    def test_a_revoked_token_reads_no_more(self):
        self.create_log(self.entry, self.other_entry)
        reader = self.follow(*self.as_other)
        self.publish()
        self.assertEqual(reader(), EVERYTHING)
        self.store.cli("access", self.ceo, "--deny-join", self.other_entry)
        self.publish()
        self.assertEqual(reader(2), EVERYTHING + PUBLIC)
        self.assert_reads(PUBLIC * 2, *self.as_other)
        self.assert_reads(EVERYTHING * 2, *self.as_holder)

    def test_deleting_the_group_reveals_nothing(self):
        self.create_log(self.entry)
        self.publish()
        self.store.cli("delete", self.ceo)
        self.assert_reads(PUBLIC)
        self.assert_reads(PUBLIC, *self.as_holder)

    def test_a_peers_right_does_not_pass_to_its_clients(self):
        self.create_log(self.entry, "peer:plain", "peer:store")
        self.publish()
        self.assert_reads(PUBLIC)

    def test_a_queue_group_needs_the_token(self):
        self.create_log(self.entry)
        stranger = self.follow("--queue-group", "strangers")
        holder = self.follow("--queue-group", "holders", *self.as_holder)
        self.publish()
        self.assertEqual((stranger(), holder()), (PUBLIC, EVERYTHING))

    def test_a_bridge_copies_no_restricted_message(self):
        self.create_log(self.entry)
        self.store.cli("queue", "create", "copies.fifo")
        self.store.cli("bridge", "add", self.log, "copies.fifo")
        self.publish()
        copied = self.store.cli("queue", "work", "copies.fifo", "--count", 2, "--exec", "cat; echo")
        self.assertEqual(copied.split(), PUBLIC)


if __name__ == "__main__":
    unittest.main()
