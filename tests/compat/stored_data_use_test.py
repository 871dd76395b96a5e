"""The queues, topics, logs and files that a release stored go on working."""

import datetime
import json
import unittest

from compat_support import (CURRENT, FIFTH_RELEASE, FIRST_RELEASE, FOURTH_RELEASE, SECOND_RELEASE,
                            SEVENTH_RELEASE, SIXTH_RELEASE, THIRD_RELEASE, TIMEOUT_S,
                            skip_between_releases)
from harness.full_run import full_only
from received_files import KEEPING, hotfix_sends, receiver, snapshot
from stored_state import (HOSTS, MANY_NAMES, MESSAGE_GROUPS, PHASES, TOPICS, WORKING_QUEUE,
                          StoredData, receive_all, token_file, wait_for_message)


class QueueCases:
    """The cases of a class share one daemon, so each uses its own queues and groups."""

    oldest = FIRST_RELEASE

    @classmethod
    def setUpClass(cls):
        cls.data = cls.enterClassContext(StoredData.unpacked(cls.release, cls.store))
        cls.client = cls.data.start(CURRENT, "--bridge-token-file", token_file(cls.data.ring))

    def setUp(self):
        skip_between_releases(self)

    def bodies(self, queue, awaited=None):
        if awaited:
            wait_for_message(self.data.ring, self.client, queue, awaited)
        return [message["Body"] for message in receive_all(self.client, queue)]

    def wait_for_bridges(self):
        self.data.ring.wait_for(
            lambda: all(row["joined"] for row in self.client.json("bridge", "list")["bridges"]),
            TIMEOUT_S, "the bridges to join")

    def test_receipt_handles_stay_valid(self):
        handles = self.data.load("receipt-handles.json")
        handles.pop(WORKING_QUEUE, None)  # see InFlightCases
        for queue, handle in handles.items():
            self.client.sqs("DeleteMessage", queue, ReceiptHandle=handle)
            self.assertEqual(self.bodies(queue), ["visible"], queue)

    def test_fifo_queue_keeps_its_order_and_deduplication(self):
        for body in ("flushed 1", "logged 1", "new"):
            self.client.sqs("SendMessage", "orders.fifo", MessageBody=body,
                            MessageGroupId="customer")
        self.assertEqual(self.bodies("orders.fifo"),
                         ["flushed 1", "flushed 2", "logged 1", "logged 2", "new"])

    def test_bridge_resumes(self):
        self.wait_for_bridges()
        self.client.run("publish", "prices", "upgraded")
        self.assertEqual(self.bodies("feed", "upgraded"), ["flushed", "logged", "upgraded"])


class TopicAndDurableCases(QueueCases):
    oldest = SECOND_RELEASE

    def test_bridge_continues_at_its_stored_position(self):
        self.assertEqual(self.bodies("vault.fifo", "not bridged yet"),
                         ["bridged", "not bridged yet"])

    def test_bridge_into_a_topic_resumes(self):
        self.wait_for_bridges()
        self.client.run("publish", "alerts", "upgraded")
        self.assertEqual(self.bodies("relayed", "upgraded"), ["flushed", "logged", "upgraded"])

    def test_consumers_and_positions_continue(self):
        self.assertEqual(self.client.json("publish", "ledger", "upgraded")["position"], 5)
        for consumer, unread in (("billing", ["logged 1", "logged 2", "upgraded"]),
                                 ("flushed", ["flushed 2", "logged 1", "logged 2", "upgraded"])):
            self.assertEqual(self.client.run("join", "ledger", "--consumer", consumer, "--count",
                                             str(len(unread))).splitlines(), unread)

    def test_replayed_messages_have_their_times_and_can_be_purged(self):
        def replay(group, start, count):
            lines = self.client.run("--json", "join", group, "--from", start, "--count", str(count))
            return [json.loads(line) for line in lines.splitlines()[1:]]

        times = [message["stored_at_ms"] for message in replay("ledger", "earliest", 4)]
        self.assertEqual(times, sorted(times))
        self.assertLess(times[0], times[3])
        for position, time_ms in enumerate(times, 1):
            self.assertEqual(replay("ledger", str(position), 1)[0]["stored_at_ms"], time_ms)
            # The time index, which the release wrote, must lead back to the message.
            start = datetime.datetime.fromtimestamp(time_ms / 1000, datetime.timezone.utc)
            self.assertEqual(replay("ledger", start.isoformat(), 1)[0]["position"],
                             times.index(time_ms) + 1)
        second = replay("ledger-logged", "2", 1)
        self.assertEqual(self.client.json("purge", "ledger-logged", "--before", "2")["removed"], 1)
        self.assertEqual(replay("ledger-logged", "earliest", 1), second)

    def test_undelivered_job_is_delivered(self):
        self.assertEqual(self.bodies("late", "undelivered"), ["undelivered"])

    def test_subscriptions_keep_their_filters_and_signing_key(self):
        for kind in ("open", "paid"):
            self.client.run("topic", "publish", "news-logged", f"{kind} upgraded",
                            "--attribute", f"kind={kind}")
        self.assertEqual(self.bodies("paid-logged", "paid upgraded"),
                         ["paid logged", "paid upgraded"])
        envelopes = [json.loads(body) for body in self.bodies("envelopes-logged", "paid upgraded")]
        self.assertCountEqual([envelope["Message"] for envelope in envelopes],
                              ["open logged", "paid logged", "open upgraded", "paid upgraded"])
        certificates = {envelope["SigningCertURL"].rsplit("/", 1)[1] for envelope in envelopes}
        self.assertEqual(len(certificates), 1, certificates)

    def test_fifo_topic_continues_its_sequence_without_duplicates(self):
        for text in ("flushed", "logged", "new"):
            result = self.client.sns("Publish", TopicArn=f"{TOPICS}:payments.fifo", Message=text,
                                     MessageGroupId="customer", MessageDeduplicationId=text)
        self.assertGreater(int(result["SequenceNumber"]), 10**19 + 3)
        self.assertEqual(self.bodies("payments.fifo", "new"), ["flushed", "logged", "new"])

    def test_message_groups_stay_in_their_shards(self):
        for number in range(4):
            for body in ("logged", "new"):
                self.client.sqs("SendMessage", "sharded.fifo", MessageBody=body,
                                MessageGroupId=f"g{number}")
        self.assertEqual(self.bodies("sharded.fifo"), 4 * ["flushed", "logged", "new"])


class SubjectAndEpochCases(TopicAndDurableCases):
    oldest = THIRD_RELEASE

    def test_subjects_publish_ids_and_filtered_bridges_continue(self):
        self.wait_for_bridges()
        for position, region, phase in ((1, "us", "flushed"), (6, "eu", "logged")):
            receipt = self.client.json("publish", f"sales.{region}", f"{region} {phase}",
                                       "--id", f"{region}-{phase}")
            self.assertEqual((receipt["position"], receipt["duplicate"]), (position, True))
        for phase in ("flushed", "logged"):
            self.client.run("publish", "sales", "--lines", "--id", phase,
                            stdin=f"{phase} 1\n{phase} 2\n")
        for position, region in ((9, "us"), (10, "eu")):
            receipt = self.client.json("publish", f"sales.{region}", f"{region} upgraded")
            self.assertEqual(receipt["position"], position)
        self.assertEqual(self.bodies("sales-eu", "eu upgraded"),
                         ["eu flushed", "eu logged", "eu upgraded"])

    def test_positions_of_each_epoch_can_be_committed(self):
        stored = self.data.load("stored-state.json")["durable_groups"][0]["messages"]
        self.assertEqual(len({message["epoch"] for message in stored}), 2)
        for message, following in zip(stored, stored[1:]):
            self.client.run("call", "commit", "ledger", "--set=consumer=reader",
                            f"--set=position={message['epoch']}-{message['position']}")
            self.assertEqual(self.client.run("join", "ledger", "--consumer", "reader", "--count",
                                             "1", "--fail-on-loss"), following["payload"] + "\n")

    def test_hundreds_of_message_groups_keep_their_messages(self):
        sent = [f"{group} {phase}" for group in MESSAGE_GROUPS for phase in ("flushed", "logged")]
        for queue in ("customers", "customers.fifo"):
            self.assertEqual(self.bodies(queue), sent, queue)


class InFlightCases(SubjectAndEpochCases):
    oldest = FOURTH_RELEASE

    def test_stored_receives_keep_messages_hidden_and_keep_their_counts(self):
        def receive():
            return [(message["Body"], message["Attributes"]["ApproximateReceiveCount"])
                    for message in receive_all(self.client, WORKING_QUEUE)]

        self.assertEqual(receive(), [("returned", "2")])
        self.client.sqs("ChangeMessageVisibility", WORKING_QUEUE, VisibilityTimeout=0,
                        ReceiptHandle=self.data.load("receipt-handles.json")[WORKING_QUEUE])
        self.assertEqual(receive(), [("held", "3")])


class KeyAndFileCases(InFlightCases):
    oldest = SIXTH_RELEASE

    def test_bridge_keeps_its_keys_and_consumers_keep_their_filters(self):
        self.wait_for_bridges()
        self.client.run("publish", "trades.eu", "upgraded", "--key", "key-upgraded")
        wait_for_message(self.data.ring, self.client, "trades.fifo", "upgraded")
        self.assertEqual([message["Attributes"]["MessageGroupId"]
                          for message in receive_all(self.client, "trades.fifo")],
                         ["key-flushed", "key-logged", "key-upgraded"])
        for phase in PHASES:
            join = ("join", "trades", "--consumer", f"eu-{phase}", "--count", "1", "--filter")
            refusal = self.client.json(*join, "trades.us", status=1)
            self.assertEqual(refusal["cause"], "option_conflict")
            self.assertIn("eu logged", self.client.run(*join, "trades.eu"))

    def go_back(self, group):
        """Activates the previous version on the group's recorded host, and returns its tree."""
        into = self.data.ring.folder / HOSTS / group
        with receiver(self.client, group, into, *KEEPING):
            self.client.run("file", "activate", group, "--require", "1")
        return into / "tree"

    def test_the_file_history_leads_back_to_a_hotfix_with_its_release(self):
        _, (_, whole), _ = hotfix_sends(self.data.ring.folder)
        self.assertEqual(snapshot(self.go_back("releases")), whole)


class SavedOriginalCases(KeyAndFileCases):
    oldest = SIXTH_RELEASE

    def test_the_saved_original_directory_of_a_host_stays_readable(self):
        into = self.data.ring.folder / HOSTS / "replacing"
        with receiver(self.client, "replacing", into, *KEEPING):
            refusal = self.client.json("file", "activate", "replacing", "--require", "1", status=1)
        self.assertIn(".canopy-files-old-", refusal["receivers"][0]["problem"])
        self.assertEqual([path.read_text() for path in into.glob(".canopy-files-old-*/**/own")],
                         ["original"])


class OriginalAndLongCatalogCases(KeyAndFileCases):
    oldest = SEVENTH_RELEASE

    def test_going_back_from_the_first_replacement_gives_the_directory_of_the_host(self):
        self.assertEqual({path.name: path.read_text()
                          for path in self.go_back("replacing").iterdir()}, {"own": "original"})

    def test_a_new_host_gets_every_name_of_a_long_list_of_transfers(self):
        late = self.data.ring.folder / "late"
        with receiver(self.client, "many", self.data.ring.folder / HOSTS / "many"):
            self.client.run("file", "receive", "many", "--into", late, "--until-current")
        self.assertEqual({path.name: path.read_text() for path in late.glob("name-*")},
                         {name: name for name in MANY_NAMES})


class FirstDirectoryTest(QueueCases, unittest.TestCase):
    release, store = FIRST_RELEASE, "embedded"


class SecondDirectoryTest(TopicAndDurableCases, unittest.TestCase):
    release, store = SECOND_RELEASE, "embedded"


@full_only
class SecondDatabaseTest(TopicAndDurableCases, unittest.TestCase):
    release, store = SECOND_RELEASE, "postgres"


class ThirdDirectoryTest(SubjectAndEpochCases, unittest.TestCase):
    release, store = THIRD_RELEASE, "embedded"


@full_only
class ThirdDatabaseTest(SubjectAndEpochCases, unittest.TestCase):
    release, store = THIRD_RELEASE, "postgres"


class FourthDirectoryTest(InFlightCases, unittest.TestCase):
    release, store = FOURTH_RELEASE, "embedded"


@full_only
class FourthDatabaseTest(InFlightCases, unittest.TestCase):
    release, store = FOURTH_RELEASE, "postgres"


@full_only
class FifthDirectoryTest(InFlightCases, unittest.TestCase):
    release, store = FIFTH_RELEASE, "embedded"


@full_only
class FifthDatabaseTest(InFlightCases, unittest.TestCase):
    release, store = FIFTH_RELEASE, "postgres"


class SixthDirectoryTest(SavedOriginalCases, unittest.TestCase):
    release, store = SIXTH_RELEASE, "embedded"


@full_only
class SixthDatabaseTest(SavedOriginalCases, unittest.TestCase):
    release, store = SIXTH_RELEASE, "postgres"


class SeventhDirectoryTest(OriginalAndLongCatalogCases, unittest.TestCase):
    release, store = SEVENTH_RELEASE, "embedded"


class SeventhDatabaseTest(OriginalAndLongCatalogCases, unittest.TestCase):
    release, store = SEVENTH_RELEASE, "postgres"


@full_only
class SeventhBackupTest(OriginalAndLongCatalogCases, unittest.TestCase):
    release, store = SEVENTH_RELEASE, "backup"


if __name__ == "__main__":
    unittest.main()
