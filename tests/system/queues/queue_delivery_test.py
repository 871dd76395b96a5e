"""Standard queues on real daemons: many message groups, orderly stops, limits and expiry.

With CANOPY_TEST_FULL=1 the queue has 100,000 groups.
"""
import os
import unittest

from harness.full_run import FULL, full_only
from support.cluster_case import ClusterCase, PostgresCase, redrive_to
from support.gateway_daemon import url_of

GROUPS = 100_000 if FULL else 1_500


class DeliveryCases:
    """Runs on both kinds of storage."""

    def hold_messages(self, gateway, queue):
        for body in ("deleted", "held", "visible"):
            gateway.send(queue, body)
        held = gateway.receive(queue, MaxNumberOfMessages=2, VisibilityTimeout=43_200)
        gateway.receive(queue, VisibilityTimeout=0)
        return [message["ReceiptHandle"] for message in held]

    def check_held_messages(self, gateway, queue, handles):
        def receive():
            return [(message["Body"], message["Attributes"]["ApproximateReceiveCount"]) for message
                    in gateway.receive(queue, MaxNumberOfMessages=10, AttributeNames=["All"])]

        self.assertEqual(receive(), [("visible", "2")])
        gateway.call("DeleteMessage", queue, ReceiptHandle=handles[0])
        self.assertIn("InvalidParameterValue", gateway.error_of(
            "ChangeMessageVisibility", queue, VisibilityTimeout=0, ReceiptHandle=handles[0]))
        gateway.call("ChangeMessageVisibility", queue, VisibilityTimeout=0,
                     ReceiptHandle=handles[1])
        self.assertEqual(receive(), [("held", "2")])

    def restart(self, gateway):
        self.assertEqual(gateway.stop(), 0)
        self.assertNotIn("could be saved", gateway.errors())
        gateway.start()
        self.wait(gateway.is_ready)

    def receives_until_quiet(self, gateway, received):
        with gateway.connect() as connection:
            for count in range(1, 1_001):
                (message,) = connection.call("ReceiveMessage", QueueUrl=url_of("q"))["Messages"]
                connection.delete("q", message)
                if message["Body"] == "quiet":
                    return count
                received.append(message["Body"])
        self.fail("the quiet group was not served")

    def test_every_group_is_served_and_a_quiet_one_soon(self):
        gateway = self.start("a", "--sqs-batch-entries", 100, data=True)
        gateway.create("q")
        before = gateway.memory_mib()
        with gateway.connect() as connection:
            for first in range(0, 2 * GROUPS, 100):
                connection.call("SendMessageBatch", QueueUrl=url_of("q"), Entries=[
                    {"Id": str(i), "MessageBody": str(i), "MessageGroupId": f"g{i % GROUPS}"}
                    for i in range(first, first + 100)])
        received = []
        gateway.send("q", "quiet", MessageGroupId="quiet")
        receives = self.receives_until_quiet(gateway, received)
        filled = gateway.memory_mib("VmHWM") - before
        gateway.send("q", "quiet", MessageGroupId="quiet")
        self.restart(gateway)
        receives_after_restart = self.receives_until_quiet(gateway, received)
        received += gateway.take_all("q")
        drained = gateway.memory_mib() - before  # the peak is that of any start with stored data
        print(f"{GROUPS} groups: the quiet one after {receives} receives, {receives_after_restart} "
              f"after a restart; {filled:.0f} MiB to fill the queue, {drained:.0f} to drain it")
        self.assertEqual(sorted(map(int, received)), list(range(2 * GROUPS)))
        if FULL and not os.environ.get("CANOPY_SANITIZE"):
            self.assertLess(max(filled, drained), 64)


class Embedded(DeliveryCases, ClusterCase):
    arguments = []

    def test_a_restart_keeps_receives(self):
        gateway = self.start("a", data=True)
        gateway.create("q")
        handles = self.hold_messages(gateway, "q")
        self.restart(gateway)
        self.check_held_messages(gateway, "q", handles)

    def test_only_a_new_delay_holds_back_a_fifo_queues_dead_letters(self):
        gateway = self.start("a", data=True)
        gateway.create("dead.fifo", DelaySeconds="600")
        gateway.create("q.fifo", RedrivePolicy=redrive_to("dead.fifo"))
        gateway.send("q.fifo", "m")
        self.wait(lambda: not gateway.receive("q.fifo", VisibilityTimeout=0)
                  and gateway.depth("dead.fifo") == 1)
        for seconds in ("31", "32"):
            gateway.call("SetQueueAttributes", "dead.fifo",
                         Attributes={"VisibilityTimeout": seconds})
            self.restart(gateway)
        self.assertEqual(gateway.depth("dead.fifo"), 1)
        self.assertEqual(gateway.take_all("dead.fifo"), ["m"])

    def test_expired_messages_are_counted_and_logged(self):
        gateway = self.start("a", "--sqs-retention-min", "1s")
        gateway.create("brief", MessageRetentionPeriod="1")
        gateway.send("brief", "m")
        self.assertTrue(gateway.says(":brief: older than MessageRetentionPeriod"))
        self.wait(lambda: gateway.query("status", "--counters")["counters"]["queue.expired"] == 1)


class Postgres(DeliveryCases, PostgresCase):
    @full_only
    def test_every_group_is_served_and_a_quiet_one_soon(self):
        super().test_every_group_is_served_and_a_quiet_one_soon()

    def test_handovers_keep_receives(self):
        a, b = self.start_pair()
        held = {queue: self.hold_messages(a, queue) for queue in map(self.queue_of, "ab")}
        self.assertEqual(b.stop(), 0)
        self.wait_for_owners(a, "aaaa")
        for queue, handles in held.items():
            self.check_held_messages(a, queue, handles)
        by_partition = {}
        while len(by_partition) < 4:
            queue = self.queue_of("a")
            by_partition[a.where(queue)["partition"]] = queue
        held = {queue: self.hold_messages(a, queue) for queue in by_partition.values()}
        c = self.start("c")
        self.wait_for_owners(a, "aacc")
        for queue, handles in held.items():
            self.check_held_messages(c, queue, handles)

    def test_a_long_poll_of_a_sharded_queue_waits_at_the_in_flight_limit(self):
        gateway = self.start("a", "--sqs-in-flight", 1)
        gateway.create("q", NumberOfShards="2")
        gateway.send("q", "m")
        self.assertEqual(len(gateway.receive("q")), 1)
        self.assertEqual(gateway.error_of("ReceiveMessage", "q", WaitTimeSeconds=0), "OverLimit")
        self.assertEqual(gateway.receive("q", WaitTimeSeconds=1), [])


if __name__ == "__main__":
    unittest.main()
