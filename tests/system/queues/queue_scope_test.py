"""Embedded queues that every gateway serves."""
import shutil
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from support.cluster_case import ClusterCase, arn_of, redrive_to
from support.hanging_up import check_hanging_up

LOCAL = ["--queue-scope", "local"]


class QueueScope(ClusterCase):
    def test_local_queues_are_not_shared(self):
        a, b = self.start("a", arguments=LOCAL), self.start("b", arguments=LOCAL)
        a.create("q")
        self.assertEqual(b.error_of("ReceiveMessage", "q"), "QueueDoesNotExist")
        self.assertEqual(a.where("q")["pool"], "peer:a")
        self.assertIn("peer:a", a.cli("storage", "ls"))
        self.assertIn("--queue-scope", a.cli("queue", "migrate", "q", "--to", "peer:b", status=1))

    def test_every_gateway_serves_every_queue(self):
        a, b = self.start("a", "--queue", "dead"), self.start("b", "--queue", "dead")
        b.create("jobs", RedrivePolicy=redrive_to("dead"))
        self.assertEqual([b.where(name)["owner"] for name in a.names()], ["a", "b"])
        a.send("jobs", "poison")
        self.assertEqual([len(a.receive("jobs", VisibilityTimeout=0)) for _ in range(2)], [1, 0])
        self.wait(lambda: b.depth("dead") == 1)
        a.cli("queue", "migrate", "dead", "--to", "peer:b")
        self.assertEqual((a.where("dead")["owner"], a.take_all("dead")), ("b", ["poison"]))
        b.call("DeleteQueue", "jobs")
        self.assertEqual(a.error_of("ReceiveMessage", "jobs"), "QueueDoesNotExist")

        with ThreadPoolExecutor() as threads:
            for name in map(str, range(10 if FULL else 4)):
                list(threads.map(lambda gateway: gateway.create(name), (a, b)))
                self.assertEqual(a.where(name)["owner"], b.where(name)["owner"])

    def test_hanging_up_during_an_answer_undoes_a_local_receive(self):
        a = self.start("a", arguments=LOCAL)
        for queue in ("q", "q.fifo"):
            a.create(queue)
            check_hanging_up(self, a, queue)

    def test_hanging_up_during_an_answer_undoes_a_shared_receive(self):
        a, b = self.start("a"), self.start("b")
        a.create("own")
        check_hanging_up(self, a, "own")
        a.create("forwarded.fifo")
        check_hanging_up(self, b, "forwarded.fifo")

    def test_a_move_task_prevents_migration_until_any_gateway_cancels_it(self):
        a, b = self.start("a", "--queue", "dead"), self.start("b")
        a.create("jobs", RedrivePolicy=redrive_to("dead"))
        a.cli("queue", "send", "dead", "--lines", input="x\n" * 200)
        task = b.call("StartMessageMoveTask", SourceArn=arn_of("dead"),
                      DestinationArn=arn_of("jobs"), MaxNumberOfMessagesPerSecond=1)
        migrate = ("queue", "migrate", "dead", "--to", "peer:b")
        self.assertIn("move task is reading", a.cli(*migrate, status=1))
        b.call("CancelMessageMoveTask", TaskHandle=task["TaskHandle"])
        self.wait(lambda: b.call("ListMessageMoveTasks", SourceArn=arn_of("dead"))[
            "Results"][0]["Status"] == "CANCELLED")
        a.cli(*migrate)
        self.wait(lambda: b.depth("dead") + b.depth("jobs") == 200)

    def test_a_list_of_several_pages_has_every_count_in_line(self):
        names = [f"q{number:04}" for number in range(1001)] + ["the-last-and-longest"]
        a = self.start("a", *(f"--queue={name}" for name in names[:-1]))
        b = self.start("b", "--queue", names[-1])
        for delay in (0, 0, 0, 900, 900, 900):
            b.send(names[-1], "x", DelaySeconds=delay)
        b.receive(names[-1], VisibilityTimeout=900)
        self.wait(lambda: a.error_of("GetQueueUrl", QueueName=names[-1]) is None)
        calls = a.query("status", "--counters")["counters"]["gateway.calls"]
        rows = [(name, 0, 0, 0) for name in names[:-1]] + [(names[-1], 2, 1, 3)]
        self.assertEqual([(one["name"], one["available"], one["in_flight"], one["delayed"])
                          for one in a.query("queue", "ls")["queues"]], rows)
        self.assertEqual(a.query("status", "--counters")["counters"]["gateway.calls"], calls + 2)
        self.assertEqual(a.cli("queue", "ls").splitlines(), [
            "{:<22}{:<11}{:<11}{}".format(*row)
            for row in [("NAME", "AVAILABLE", "IN FLIGHT", "DELAYED"), *rows]])

    @unittest.skipUnless(FULL, "moves 200 MiB")
    def test_large_receives_pass_through_another_gateway(self):
        a = self.start("a", "--sqs-batch-entries", 100, "--queue", "q")
        b = self.start("b", "--sqs-batch-entries", 100)
        for _ in range(100):
            b.send("q", "x" * (1 << 20))
        with ThreadPoolExecutor(10) as threads:
            batches = list(threads.map(lambda _: b.receive(
                "q", MaxNumberOfMessages=100, VisibilityTimeout=900), range(10)))
        self.assertTrue(all(batches))
        self.assertEqual(sum(map(len, batches)) + a.depth("q"), 100)

    def test_an_absent_home_gives_503_until_it_is_removed(self):
        a, b = self.start("a", data=True), self.start("b")
        b.create("remote")
        b.kill()
        homes = a.data / "queue-homes"
        self.wait(lambda: homes.exists() and b"remote" in homes.read_bytes())
        a.restart()
        self.wait(a.is_ready)
        self.assertEqual(a.names(), ["remote"])
        with ThreadPoolExecutor() as threads:
            queues, topics = (threads.submit(subprocess.run, a.client(kind, "ls"), text=True,
                                             capture_output=True) for kind in ("queue", "topic"))
            codes = threads.map(lambda action: a.error_of(action, QueueName="remote"),
                                ["GetQueueUrl", "CreateQueue"])
            self.assertEqual(set(codes), {"ServiceUnavailable"})
        self.assertEqual((queues.result().returncode, topics.result().returncode), (1, 1))
        self.assertRegex(queues.result().stdout, "remote +- +- +-")
        self.assertIn("topics in peer:b may be missing", topics.result().stderr)
        a.cli("storage", "rm", "peer:b")
        a.create("remote")
        self.assertEqual(a.where("remote")["owner"], "a")

    def test_topics_keep_their_deliveries_for_the_queues_of_a_lost_disk(self):
        a, b = self.start("a", data=True), self.start("b", data=True)
        a.cli("topic", "create", "t")
        for name in ("recreated", "restored"):
            b.create(name)
            a.cli("topic", "subscribe", "t", "sqs", name, "--raw")
        b.stop()
        a.cli("topic", "publish", "t", "1")
        backup = b.data.rename(self.folder / "backup")
        b = self.start("b", data=True)
        self.wait(lambda: a.says("peer:b has another data directory"))
        self.assertEqual(a.error_of("ReceiveMessage", "restored"), "QueueDoesNotExist")
        a.cli("topic", "publish", "t", "2")
        self.wait(lambda: "earlier data directory of peer:b" in a.cli("topic", "stats", "t"))
        a.create("recreated")
        self.wait(lambda: a.depth("recreated") == 2)
        b.stop()
        shutil.rmtree(b.data)
        backup.rename(b.data)
        b = self.start("b", data=True)
        self.wait(lambda: b.depth("restored") == 2)
        self.assertCountEqual(b.take_all("restored"), ["1", "2"])

    def test_twins_stay_with_their_gateways(self):
        a = self.start("a", "--queue", "q")
        b = self.start("b", "--queue", "q", data=True, arguments=LOCAL)
        b.send("q", "of b")
        b.stop()
        b = self.start("b", data=True)
        self.wait(lambda: b.query("storage", "ls")["twins"] == [arn_of("q")])
        self.assertEqual((a.depth("q"), b.depth("q")), (0, 1))
        c = self.start("c", data=True)
        self.wait(lambda: not any(row["problem"] for row in a.query("storage", "ls")["partitions"]))
        a.cli("queue", "migrate", "q", "--to", "peer:c")
        self.assertEqual((c.take_all("q"), b.take_all("q")), ([], ["of b"]))
        self.wait(lambda: b.query("storage", "ls")["twins"] == [arn_of("q")])
        b.call("DeleteQueue", "q")
        self.assertEqual(b.where("q")["owner"], "c")


if __name__ == "__main__":
    unittest.main()
