"""Several pools: placement, migration, the catalogue and shards."""
import contextlib
import random
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.clients.sqs import ACCOUNT
from harness.full_run import FULL
from support.cluster_case import PostgresCase, arn_of, redrive_to
from support.hanging_up import check_hanging_up


class Pools(PostgresCase):
    def add_pool(self, gateway, name, *more):
        gateway.cli("storage", "add", name, self.cluster.url(self.new_database()),
                    "--partitions", 2, *more)

    def test_a_pool_is_added_pinned_drained_and_removed(self):
        a, b = self.start("a"), self.start("b", "--zone", "east")
        for words, cause in [
                (["add", "x", self.cluster.url(self.database)], "the pool default"),
                (["add", "x", self.cluster.url(user="u:hunter")], "must not contain a password"),
                (["add", "x'; --", self.cluster.url()], "letters"),
                (["weight", "x", 1], "no pool 'x'"), (["weight", "default", 10**7], "1000000"),
                (["pin", "7", "default"], "twelve digits"), (["rm", "default"], "catalogue"),
                (["drain", "default"], "No other pool")]:
            self.assertIn(cause, a.cli("storage", *words, status=1))
        self.add_pool(a, "second", "--weight", 0, "--zone", "east")
        self.wait_for_owners(a, "bb", "second")
        for name in ("recreated", "deleted"):
            a.create(name)
        a.call("DeleteQueue", "recreated")
        a.cli("queue", "migrate", "deleted", "--to", "second")
        a.call("DeleteQueue", "deleted")

        a.cli("storage", "pin", ACCOUNT, "second")
        for name in ("new", "recreated"):
            b.create(name)
            b.send(name, name)
            self.assertEqual(a.where(name)["pool"], "second")
        self.assertIn("still holds data", a.cli("storage", "rm", "second", status=1))
        self.assertIn("pinned", a.cli("storage", "drain", "second", status=1))
        a.cli("storage", "unpin", ACCOUNT)
        self.assertEqual(a.query("storage", "drain", "second")["moved"], 2)
        a.cli("storage", "rm", "second")
        self.assertEqual([b.take_all(name) for name in b.names()], [["new"], ["recreated"]])
        self.assertEqual(b.error_of("ReceiveMessage", "deleted"), "QueueDoesNotExist")
        b.create("deleted")

        # A creation that overlaps with the removal can leave such an entry.
        self.sql("insert into canopy.entry select account, region, 'stale', 'second', 0, 0"
                 " from canopy.entry where name = 'new'")
        a.create("stale")
        self.assertEqual(self.sql("select pool from canopy.entry where name = 'stale'"), "default")
        a.send("stale", "x")
        self.assertEqual(b.take_all("stale"), ["x"])

    def test_an_embedded_queue_migrates_while_it_is_in_use(self):
        a = self.start("a", data=True, arguments=[])
        a.create("q.fifo")
        a.create("copies")
        a.cli("bridge", "add", "news", "copies")
        a.send("q.fifo", "first")
        (first,) = a.receive("q.fifo", VisibilityTimeout=600)
        a.stop()
        a, b = self.start("a", data=True), self.start("b")
        self.wait_for_owners(a, "aabb")
        self.assertEqual(b.where("q.fifo")["pool"], "peer:a")
        sent = []
        with ThreadPoolExecutor() as threads:
            for words in (["queue", "migrate", "q.fifo", "--to", "default"],
                          ["queue", "migrate", "q.fifo", "--to", "peer:a"],
                          ["storage", "drain", "peer:a"]):
                moving = threads.submit(a.cli, *words)
                while not moving.done():
                    sent.append(str(len(sent)))
                    b.send("q.fifo", sent[-1])
                moving.result()
        b.cli("storage", "rm", "peer:a")
        a.stop()
        self.wait_for_owners(b, "bbbb")
        b.send("q.fifo", "first")
        b.call("DeleteMessage", "q.fifo", ReceiptHandle=first["ReceiptHandle"])
        self.assertEqual(b.take_all("q.fifo"), sent)
        self.wait(lambda: b.query("bridge", "list")["bridges"][0]["joined"])
        b.cli("publish", "news", "x")
        self.wait(lambda: b.depth("copies") == 1)

    def test_killing_either_side_of_a_migration_leaves_one_home(self):
        starts = {"a": lambda: self.start("a", "--storage-forward-only", data=True),
                  "b": lambda: self.start("b")}
        starts["b"]().create("q.fifo")
        starts["a"]()
        sent, choices = [], random.Random(1)

        def migrate_until(stop, gateway, pool, moves):
            while not stop.is_set():
                with contextlib.suppress(AssertionError):
                    moves.append(gateway.query("queue", "migrate", "q.fifo", "--to", pool)["moved"])

        def homes():
            partitions = self.gateways["b"].query("storage", "ls")["partitions"]
            counts = [row["queues"] for row in partitions]
            return 0 if None in counts else sum(counts)

        # The victim also drives the migrations, so the two partitions must settle them alone.
        for name in "ab" * (12 if FULL else 1):
            victim, stop, moves = self.gateways[name], threading.Event(), []
            sent.append(str(len(sent)))
            victim.send("q.fifo", sent[-1])
            with ThreadPoolExecutor(6) as threads:
                for pool in ["default", "peer:a"] * 3:
                    threads.submit(migrate_until, stop, victim, pool, moves)
                try:
                    self.wait(lambda: sum(moves) >= 3)
                    time.sleep(choices.random() / 20)  # selects the step
                finally:
                    stop.set()
                    victim.kill()
            starts[name]()
            self.wait(homes)
            self.assertEqual(homes(), 1)
        self.assertEqual(self.gateways["a"].take_all("q.fifo"), sent)

    def test_other_pools_work_without_the_catalogue_and_restore_it(self):
        a, b = self.start_pair()
        self.add_pool(a, "second")
        for name in map(str, range(20)):
            a.create(name)
        a.cli("queue", "migrate", "0", "--to", "default")
        a.cli("queue", "migrate", "0", "--to", "second")
        entries = "select * from canopy.entry order by name"
        self.wait(lambda: "|0|second|" in self.sql(entries))
        original = self.sql(entries)
        self.sql("truncate canopy.entry")
        self.assertEqual(b.query("storage", "rebuild"), {"entries": 20, "conflicts": []})
        self.assertEqual(self.sql(entries), original)

        self.cluster.sql(f"alter database {self.database} allow_connections false;"
                         "select pg_terminate_backend(pid) from pg_stat_activity "
                         f"where datname = '{self.database}'")
        self.assertTrue(b.says("pool default is unavailable"))
        b.send("0", "x")  # b has never looked this name up
        self.assertEqual(a.take_all("0"), ["x"])
        self.assertTrue(b.is_ready())
        self.assertEqual(b.error_of("ReceiveMessage", "absent"), "ServiceUnavailable")


class Shards(PostgresCase):
    def test_a_standard_queue_is_spread_and_resized(self):
        a, b = self.start_pair()
        a.create("dead")
        a.create("q", NumberOfShards="2")
        self.assertEqual({shard["owner"] for shard in b.where("q")["shards"]}, {"a", "b"})
        a.call("SetQueueAttributes", "q", Attributes={"NumberOfShards": "4"})
        self.assertEqual(len({shard["partition"] for shard in b.where("q")["shards"]}), 4)
        self.assertEqual(b.names(), ["dead", "q"])
        self.assertEqual(b.error_of("GetQueueUrl", QueueName="1#q"), "QueueDoesNotExist")
        with ThreadPoolExecutor() as threads:
            received = []
            for body in "abcd":
                poll = threads.submit(b.receive, "q", WaitTimeSeconds=20)
                self.assertEqual(b.depth("q"), 0)
                a.send("q", body)
                received += poll.result()
        self.assertEqual([message["Body"] for message in received], list("abcd"))
        changed = a.call("ChangeMessageVisibilityBatch", "q", Entries=[
            {"Id": message["Body"], "ReceiptHandle": message["ReceiptHandle"],
             "VisibilityTimeout": 0} for message in received])
        self.assertEqual(len(changed["Successful"]), 4)
        # The last long poll may still wait at another shard, which takes a message and returns it.
        self.wait(lambda: b.depth("q") == 4)

        b.call("SetQueueAttributes", "q",
               Attributes={"NumberOfShards": "1", "RedrivePolicy": redrive_to("dead")})
        self.assertEqual(a.receive("q"), [])
        self.wait(lambda: a.depth("dead") == 4)
        (dead,) = a.receive("dead", AttributeNames=["All"])
        self.assertEqual(dead["Attributes"]["DeadLetterQueueSourceArn"], arn_of("q"))

        b.call("DeleteQueue", "q")
        self.assertEqual(a.error_of("SendMessage", "q", MessageBody="x"), "QueueDoesNotExist")
        self.assertEqual(sum(row["queues"] for row in a.query("storage", "ls")["partitions"]), 1)

    def test_peeking_and_changing_visibility_reach_every_shard(self):
        a = self.start("a")
        a.create("q", NumberOfShards="3")
        for body in "abc":
            a.send("q", body)
        self.assertCountEqual(a.cli("queue", "peek", "q").split(), "abc")
        self.assertEqual(len(a.cli("queue", "peek", "q", "--max", 2).split()), 2)
        held = [a.receive("q", VisibilityTimeout=900)[0] for _ in range(3)]
        for message in held:
            a.call("ChangeMessageVisibility", "q", ReceiptHandle=message["ReceiptHandle"],
                   VisibilityTimeout=0)
        self.assertCountEqual(a.take_all("q"), "abc")

    def test_hanging_up_during_an_answer_undoes_the_receive_in_its_shard(self):
        a = self.start("a")
        a.create("q.fifo", NumberOfShards="3")
        check_hanging_up(self, a, "q.fifo")

    def test_a_listing_counts_messages_in_any_shard(self):
        a = self.start("a")
        for name in ("empty", "q1", "q2", "r"):
            a.create(name, NumberOfShards="3")
        for name in ("q1", "q2", "r"):
            for body in "abc":  # sends rotate, starting at another shard for each queue
                a.cli("queue", "send", name, body)
            for _ in range(2):
                (message,) = a.receive(name)
                a.call("DeleteMessage", name, ReceiptHandle=message["ReceiptHandle"])

        def listed(**members):
            page = a.call("ListQueues", ContainingMessagesOnly=True, **members)
            return [url.split("/")[-1] for url in page["QueueUrls"]], page.get("NextToken")

        self.assertEqual(listed(), (["q1", "q2", "r"], None))
        self.assertEqual(listed(QueueNamePrefix="q"), (["q1", "q2"], None))
        first, token = listed(MaxResults=2)
        self.assertEqual((first, listed(MaxResults=2, NextToken=token)),
                         (["q1", "q2"], (["r"], None)))

    def test_a_fifo_queue_is_spread_by_group(self):
        a = self.start("a")
        a.create("whole.fifo", NumberOfShards="3")
        a.create("q.fifo", NumberOfShards="3", DeduplicationScope="messageGroup")
        self.assertEqual([len(a.where(name)["shards"]) for name in a.names()], [3, 1])
        for number in "0120":
            a.call("SendMessageBatch", "q.fifo", Entries=[
                {"Id": group, "MessageGroupId": group, "MessageBody": group + number}
                for group in "abcdefgh"])
        self.assertEqual(sorted(a.take_all("q.fifo"), key=lambda body: body[0]),
                         [group + number for group in "abcdefgh" for number in "012"])
        for group in "abcdefgh":
            a.send("q.fifo", "x", MessageGroupId=group)
        a.call("PurgeQueue", "q.fifo")
        self.assertEqual(a.depth("q.fifo"), 0)
        self.assertEqual(a.error_of("SetQueueAttributes", "q.fifo",
                                    Attributes={"NumberOfShards": "2"}), "InvalidAttributeValue")


if __name__ == "__main__":
    unittest.main()
