"""Gateways on PostgreSQL: start-up errors, forwarding, takeovers and database failures."""
import os
import signal
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.cluster.postgres import program
from harness.paths import BIN
from support.cluster_case import PostgresCase, arn_of, redrive_to
from support.gateway_daemon import Gateway


class Serving(PostgresCase):
    def refusal(self, url, *more):
        gateway = Gateway(self.folder, "--storage", url, *more, data=False,
                          name=f"n{next(self.numbers)}")
        self.addCleanup(gateway.kill)
        self.assertNotEqual(gateway.run(), 0)
        self.assertNotIn("hunter", gateway.errors() + gateway.output())
        return gateway.errors()

    def test_errors_name_the_cause_and_hide_the_password(self):
        url, lax = self.cluster.url, "--storage-allow-unreplicated"
        self.sql("create role guest login password 'hunter2'")
        self.assertIn(lax, self.refusal(url(self.database)))
        for wrong, cause in [
                (url(self.database, "guest:hunter3"), "password authentication failed"),
                (url(self.database, "guest") + "?password=hunter3", "password authentication"),
                (url(self.database, "guest:hunter2"), "CREATE privilege"),
                (url("absent"), 'database "absent" does not exist'),
                (url(self.database, "guest:x@hunter"), "%40"),
                (url(self.database, "guest:hunter/2"), "%2F"),
                (url(self.database, "guest:hunter%zz"), "percent-encoding"),
                ("postgresql://guest:hunter", "port"),
                ("mysql://guest:hunter@127.0.0.1/x", "postgresql://"),
                ("host=127.0.0.1 password=hunter", "postgresql://")]:
            self.assertIn(cause, self.refusal(wrong, lax))
        self.start("a").stop()
        self.assertIn("permission denied", self.refusal(url(self.database, "guest:hunter2"), lax))
        self.sql("update canopy.meta set format = 3")
        self.assertIn("schema version 3, but this gateway uses version 2: upgrade this gateway",
                      self.refusal(url(self.database), lax))
        printed = subprocess.check_output(
            [BIN / "canopyd", "--gateway", "127.0.0.1:0", "--allow-anonymous", "--storage",
             url(user="guest:hunter2"), "--check-config"], text=True)
        self.assertIn("guest:***@", printed)

    def test_queues_of_different_owners_work_together(self):
        a, b = self.start_pair()
        dead = self.queue_of("b")
        jobs = self.queue_of("a", RedrivePolicy=redrive_to(dead))
        self.assertEqual(a.names(), sorted([dead, jobs]))
        page = a.call("ListQueues", MaxResults=1)
        rest = b.call("ListQueues", MaxResults=1, NextToken=page["NextToken"])
        self.assertEqual((rest["QueueUrls"][0].split("/")[-1], rest.get("NextToken")),
                         (max(dead, jobs), None))
        (source,) = a.call("ListDeadLetterSourceQueues", dead)["queueUrls"]
        self.assertTrue(source.endswith(jobs))

        b.send(jobs, "poison")
        self.assertEqual(len(b.receive(jobs, VisibilityTimeout=0)), 1)
        self.assertEqual(b.receive(jobs), [])
        self.wait(lambda: a.depth(dead) == 1)
        a.call("StartMessageMoveTask", SourceArn=arn_of(dead))
        (message,) = b.receive(jobs, WaitTimeSeconds=20)
        self.assertEqual((message["Body"], b.depth(dead)), ("poison", 0))
        a.call("DeleteMessage", jobs, ReceiptHandle=message["ReceiptHandle"])

        large = [os.urandom(500_000).hex() for _ in range(10)]
        for body in large:
            b.send(jobs, body)
        self.assertTrue(b.take_all(jobs) == large)

    def test_a_killed_owners_queues_and_bridges_continue(self):
        a, b = self.start_pair()
        queue, copies = self.queue_of("b", ".fifo"), self.queue_of("b")
        a.cli("bridge", "add", "news", copies)
        a.cli("publish", "news", "before")
        self.wait(lambda: a.depth(copies) == 1)
        # More than is replayed, so that some of it comes from the store's files.
        bodies = [os.urandom(100_000).hex() for _ in range(60)]
        for body in bodies:
            a.send(queue, body)
        self.wait(lambda: self.sql("select sum(length(data)) < 6e6 from canopy.log") == "t")
        (first,) = a.receive(queue, VisibilityTimeout=600)
        b.kill()
        self.wait_for_owners(a, "aaaa")
        a.call("DeleteMessage", queue, ReceiptHandle=first["ReceiptHandle"])
        a.send(queue, bodies[0])
        self.assertTrue(a.take_all(queue) == bodies[1:])
        self.wait(lambda: a.query("bridge", "list")["bridges"][0]["joined"])
        a.cli("publish", "news", "after")
        self.wait(lambda: a.depth(copies) == 2)

    def test_bridges_lose_nothing_when_a_gateway_is_added(self):
        a = self.start("a")
        queues = [f"copy{number}" for number in range(6)]
        for queue in queues:
            a.create(queue)
            a.cli("bridge", "add", "news", queue)
        self.wait(lambda: all(each["joined"] for each in a.query("bridge", "list")["bridges"]))
        sent = []
        with subprocess.Popen(a.client("publish", "news", "-", "--lines"), stdin=subprocess.PIPE,
                              bufsize=0) as publisher, ThreadPoolExecutor() as threads:
            added = threads.submit(lambda: (self.wait_for_owners(a, "aabb"), time.sleep(2)))
            b = Gateway(self.folder, *self.arguments, "--join", a.peer_address(), name="b",
                        data=False)
            self.addCleanup(b.kill)
            b.launch()
            while not added.done():
                sent.append(str(len(sent)))
                publisher.stdin.write(f"{sent[-1]}\n".encode())
                time.sleep(0.02)
            added.result()
        self.assertEqual(publisher.returncode, 0)
        self.assertIn("b", [a.where(queue)["owner"] for queue in queues])
        for queue in queues:
            self.wait(lambda queue=queue: a.depth(queue) >= len(sent))
            self.assertCountEqual(a.take_all(queue), sent)
        self.assertEqual({each["lost"] for each in a.query("bridge", "list")["bridges"]}, {0})

    def test_shutdown_hands_over_without_waiting_for_the_lease(self):
        self.arguments += ["--storage-lease", "1min"]
        a, b = self.start_pair()
        queue = self.queue_of("b")
        with ThreadPoolExecutor() as threads:
            poll = threads.submit(a.receive, queue, WaitTimeSeconds=20)
            self.assertEqual(a.depth(queue), 0)
            self.assertEqual(b.stop(), 0)
            self.wait_for_owners(a, "aaaa")
            a.send(queue, "x")
            self.assertEqual(poll.result()[0]["Body"], "x")

    def test_an_owner_that_wakes_up_serves_nothing_stale(self):
        a, b = self.start_pair()
        queue = self.queue_of("b")
        b.send(queue, "old")
        b.signal(signal.SIGSTOP)
        with ThreadPoolExecutor() as threads:
            try:
                stale = threads.submit(b.receive, queue)
                self.wait_for_owners(a, "aaaa")
                self.assertEqual(a.take_all(queue), ["old"])
            finally:
                b.signal(signal.SIGCONT)
            self.assertEqual(stale.result(), [])
        self.wait_for_owners(a, "aabb")

    def test_a_dump_of_a_running_cluster_can_be_restored(self):
        a = self.start("a", "--queue", "q")
        a.send("q", "saved")
        dump = subprocess.check_output(
            [program("pg_dump"), "--schema=canopy", self.cluster.url(self.database)], text=True)
        a.send("q", "later")
        a.kill()
        copy = self.new_database()
        self.cluster.sql(dump, copy)
        restored = self.start("b", arguments=self.cluster.storage_arguments(copy))
        self.assertEqual(restored.take_all("q"), ["saved"])

    def test_a_damaged_log_is_reported(self):
        self.start("a").kill()
        self.sql("update canopy.log set data = set_byte(data, 3, get_byte(data, 3) # 1)")
        with Gateway(self.folder, *self.arguments, data=False) as again:
            self.assertTrue(again.says("wrong checksum"))
            self.assertFalse(again.is_ready())


class Replicated(PostgresCase):
    standbys = 1

    def test_unknown_outcomes_outages_and_failover(self):
        a = self.start("a")
        a.create("q")
        a.send("q", "1")
        (standby,) = self.cluster.standbys

        # A commit whose wait is cancelled is visible, but must not be acknowledged yet.
        cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
        standby.pause()
        with ThreadPoolExecutor() as threads:
            sending = threads.submit(a.send, "q", "2")
            try:
                for _ in range(2):
                    self.wait(lambda: "t" in self.sql(cancel))
                self.assertFalse(sending.done())
            finally:
                standby.resume()
            sending.result()

        self.cluster.primary.kill()
        self.wait(lambda: not a.is_ready())
        self.wait(lambda: all(row["problem"] for row in a.query("storage", "ls")["partitions"]))
        with ThreadPoolExecutor() as threads:
            codes = threads.map(lambda name: a.error_of("ReceiveMessage", name), ["q", "absent"])
            self.assertEqual(set(codes), {"ServiceUnavailable"})
        old = self.cluster.primary
        self.cluster.promote()
        self.cluster.rejoin(old)
        self.wait(a.is_ready)
        self.assertEqual(a.take_all("q"), ["1", "2"])

    def test_a_log_that_went_back_halts_its_partition(self):
        a = self.start("a")
        a.create("q")
        a.send("q", "kept")
        partition = a.where("q")["partition"]
        last = self.sql(f"select last from canopy.part where id = {partition}")
        a.send("q", "lost")
        self.sql(f"delete from canopy.log where part = {partition} and last > {last};"
                 f"update canopy.part set last = {last} where id = {partition}")
        self.assertTrue(a.says("has lost data"))
        self.wait(lambda: "halted" in a.cli("storage", "ls"))
        self.sql("update canopy.part set halted = null")
        self.wait_for_owners(a, "aaaa")
        self.assertEqual(a.take_all("q"), ["kept"])


if __name__ == "__main__":
    unittest.main()
