"""Messages pass through groups, bridges and topics whole, in order, and without false successes."""
import base64
import unittest

from bridge_case import BridgeCase, bridge, column, publish, publish_numbers


def payload_of(message):
    is_encoded = "canopy.encoding" in message["MessageAttributes"]
    return base64.b64decode(message["Body"]) if is_encoded else message["Body"].encode()


def next_message(gateway, queue):
    (message,) = gateway.receive(queue, WaitTimeSeconds=20, MessageAttributeNames=["All"],
                                 AttributeNames=["All"])
    gateway.call("DeleteMessage", queue, ReceiptHandle=message["ReceiptHandle"])
    return message


class Contents(BridgeCase):
    def setUp(self):
        super().setUp()
        self.a = self.start("a", data=True)
        self.a.cli("create", "g", "--mode", "durable")

    def feed_topic(self, *subscription):
        self.a.cli("topic", "create", "t", "--attribute", "MaximumMessageSize=1048576")
        self.a.cli("topic", "subscribe", "t", *subscription, "--raw")
        self.a.cli("bridge", "add", "g", "topic:t")

    def test_any_payload_passes_a_topic_and_a_second_group(self):
        bridge(self.a, "second", "durable")
        self.feed_topic("canopy", "second")
        for payload in (b"\x08\x96\x01", b"", b"\n", b"x" * 2**20, b"\xff" * 2**20):
            publish(self.a, "g", payload)
            self.assertTrue(payload_of(next_message(self.a, "second")) == payload, payload[:9])
        self.assertEqual(column(self.a, "headers_left_out"), [0, 0])

    def test_a_worker_decodes_an_empty_payload(self):
        bridge(self.a, "g")
        publish(self.a, "g", b"")
        self.assertEqual(
            self.a.cli("queue", "work", "g", "--decode", "--count", 1, "--exec", "wc -c"), "0\n")

    def test_the_additions_of_a_bridge_count_against_no_limit(self):
        self.a.create("q", MaximumMessageSize="1024")
        self.feed_topic("sqs", "q", "--filter", '{"h9": ["v"]}')
        publish(self.a, "g", bytes(900), "--key", "k", *(f"--header=h{n}=v" for n in range(10)))
        message = next_message(self.a, "q")
        self.assertEqual(payload_of(message), bytes(900))
        self.assertLess({f"h{n}" for n in range(10)}, set(message["MessageAttributes"]))

    def test_the_size_limit_of_the_queue_does_not_apply(self):
        self.a.create("q", MaximumMessageSize="1024")
        self.a.cli("bridge", "add", "g", "q")
        publish(self.a, "g", b"\n".join([b"x" * 1024, b"x" * 1025, b"x"]), "--lines")
        self.wait(lambda: column(self.a, "sent") == [3])

    def test_the_backlog_includes_what_waits_for_a_topic(self):
        self.a.create("q")
        self.feed_topic("sqs", "q")
        publish_numbers(self.a, "g", 3000)
        (backlog,) = column(self.a, "backlog")
        self.assertGreaterEqual(backlog + self.a.counters()["topic.published"], 3000)
        self.wait(lambda: column(self.a, "backlog") == [0])

    def test_keys_become_message_groups(self):
        a, b = self.a, self.start("b")
        bridge(a, "g", queue="plain.fifo")
        self.assertIn("exists", a.cli("bridge", "add", "g", "plain.fifo", "--by-key", status=1))
        a.create("q.fifo")
        a.create("copy.fifo")
        a.cli("topic", "create", "t.fifo")
        a.cli("topic", "subscribe", "t.fifo", "sqs", "copy.fifo", "--raw")
        for target in ("q.fifo", "topic:t.fifo"):
            a.cli("bridge", "add", "g", target, "--by-key")
        for number, daemon in enumerate((a, a, b, a, b)):
            daemon.cli("publish", "g", number, "--key", "order-7")
        for queue in ("q.fifo", "copy.fifo"):
            self.wait(lambda: a.depth(queue) == 5)
            messages = [next_message(a, queue) for _ in range(5)]
            self.assertEqual([(one["Body"], one["Attributes"]["MessageGroupId"])
                              for one in messages], [(text, "order-7") for text in "01234"])
        self.assertEqual(next_message(a, "plain.fifo")["Attributes"]["MessageGroupId"],
                         a.query("status")["id"])
        for key in (["--key", "k"], ["--key", "two words"], ["--key", "k" * 200], []):
            a.cli("publish", "g", "x", *key)
            self.assertEqual(len(a.receive("q.fifo", WaitTimeSeconds=20)), 1)
        a.cli("bridge", "remove", "g", "q.fifo")


class TopicIntoDurableGroups(BridgeCase):
    def test_copies_wait_for_a_gateway_that_starts_later(self):
        groups = [f"g{number}" for number in range(8)]
        b = self.start("b", data=True)
        for group in groups[:4]:
            b.cli("create", group, "--mode", "durable")
        a = [self.start(name, data=True) for name in "cdefa"][-1]
        a.cli("topic", "create", "t")
        for group in groups:
            a.cli("topic", "subscribe", "t", "canopy", group, "--raw")
        for group in groups[4:]:  # the topic has never seen these
            b.cli("create", group, "--mode", "durable")
        for gateway in self.gateways.values():
            gateway.process.terminate()
        for gateway in self.gateways.values():
            gateway.wait()
        a = self.start("a", data=True)
        for number in range(10):
            a.cli("topic", "publish", "t", number)
        self.wait(lambda: a.counters()["topic.retried"] > 0)
        self.assertEqual(a.counters()["topic.delivered"], 0)
        for name in "bcdef":
            self.start(name, data=True)
        self.wait(lambda: a.counters()["topic.delivered"] == 80)
        self.assertEqual([a.query("history", group)["last"] for group in groups], [10] * 8)

    def test_copies_wait_for_a_deleted_group(self):
        a = self.start("a", data=True)
        a.cli("create", "g", "--mode", "durable")
        a.cli("topic", "create", "t")
        a.cli("topic", "subscribe", "t", "canopy", "g")
        for delivered, mode in enumerate(("durable", "best-effort")):
            a.cli("delete", "g")
            retried = a.counters()["topic.retried"]
            a.cli("topic", "publish", "t", "x")
            self.wait(lambda: a.counters()["topic.retried"] > retried)
            self.assertEqual(a.counters()["topic.delivered"], delivered)
            a.cli("create", "g", "--mode", mode)
            self.wait(lambda: a.counters()["topic.delivered"] == delivered + 1)


if __name__ == "__main__":
    unittest.main()
