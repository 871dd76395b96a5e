"""Lost messages and reached limits, as the log, doctor, alerts and console report them."""

import re
import signal
import subprocess
import unittest

from diagnosis_case import DiagnosisCase, scrape, slow
from harness.cluster.daemon import SECRET_FILE
from harness.process import suspend
from harness.reference import metrics
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, group_path

LOST = "CanopyMessagesLost"


def publish_lines(peer, group, count, size):
    subprocess.run(peer.client("publish", group, "--lines"), input=(b"x" * size + b"\n") * count,
                   check=True, capture_output=True, timeout=DEADLINE_S)


class Losses(DiagnosisCase):
    def test_the_reference_has_every_metric_and_watched_ones_exist(self):
        declared = list(metrics.declared())
        names = {each.name for each in declared}
        self.assertEqual(len(names), len(declared))
        watched = [each for each in declared if each.check]
        self.assertEqual({each.check for each in watched},
                         {"loss", "limit", "disk", "clock", "certificate"})
        a = self.daemon("all", *GATEWAY, "--queue-scope", "ring", "--nats", "127.0.0.1:0",
                        "--secret-file", SECRET_FILE)
        exported = {re.sub(r"(_bucket|_sum|_count)?(\{.*)?$", "", name) for name in a.metrics()}
        self.assertEqual(exported - names, set())
        self.assertEqual({each.name for each in watched} - exported, set())
        self.assertEqual({each.counter for each in watched} - set(a.counters()), set())

    def test_messages_that_expire_before_a_consumer_reads_them(self):
        a = self.daemon("expiry", *GATEWAY)
        a.cli("create", "orders", "--mode", "durable", "--max-size", "64KiB")
        a.cli("join", "orders", "--consumer", "billing", "--until-end")
        publish_lines(a, "orders", 1000, 1000)
        self.assert_diagnosis(a, ["loss warning"], r"'billing' of 'orders' has missed \d+")
        self.assertFalse(a.succeeds("doctor", "--strict"))
        self.assertIn("'billing' of 'orders' has missed", a.output())
        self.assert_alerts([scrape([a])], [LOST, "CanopyConsumerMissedMessages"])
        a.cli("access", "orders", "--allow-join", "peer:expiry")
        self.assert_diagnosis(a, ["loss warning"], "not named here.* has missed")
        self.assertNotIn("billing", a.cli("doctor"))
        a.cli("join", "orders", "--consumer", "billing", "--until-end", status=1)
        self.assert_healthy(a)

    def test_a_running_reader_that_the_retention_overtakes(self):
        a = self.daemon("slow", *GATEWAY)
        a.cli("create", "g", "--mode", "durable", "--max-size", "1MiB")
        reader = self.enterContext(subprocess.Popen(
            a.client("join", "g", "--raw"), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
            text=True))
        self.addCleanup(reader.kill)
        self.assertIn("joined", reader.stderr.readline())
        suspend(reader)
        publish_lines(a, "g", 400, 60_000)
        reader.send_signal(signal.SIGCONT)
        self.assert_diagnosis(a, ["loss warning"], "node.messages_lost rose.*retention")
        self.assertIn("expired", reader.stderr.readline())

    def test_rises_are_logged_although_nobody_asks(self):
        a = self.daemon("rises", *GATEWAY, "--limit-http-streams", "1")
        self.events(a, "other")
        self.assertNotEqual(a.call(group_path("other", "events"))[0], 200)
        until(lambda: "(http.connections_refused rose by 1)" in a.output(), a.log_tail)
        self.assert_diagnosis(a, ["limit warning"], "--limit-http-streams")
        self.assert_alerts([scrape([a])], ["CanopyLimitReached"])
        a.call(group_path("other", "events"))
        self.assertIn("http.connections_refused rose by 2", a.cli("status"))

    def test_dead_letters(self):
        a = self.daemon("dead", *GATEWAY)
        a.make_dead_letter("work", "x")
        self.assert_diagnosis(a, ["dead-letter warning"], ":work-dead holds 1 dead letter")
        a.sqs("PurgeQueue", QueueUrl=a.sqs("GetQueueUrl", QueueName="work-dead")["QueueUrl"])
        self.assert_diagnosis(a, [])

    def test_checks_say_what_they_leave_out(self):
        a = self.daemon("many", *GATEWAY)
        for number in range(64):
            a.ok(group_path(f"g{number}", "create?mode=durable"), "")
        self.assertNotIn("in turn", a.cli("doctor", "--strict"))
        a.ok(group_path("last", "create?mode=durable"), "")
        self.assertIn("durable groups are checked in turn, and 1 ", a.cli("doctor", "--strict"))

    @slow
    def test_subscriptions_beyond_one_check_are_mentioned(self):
        a = self.daemon("subscribed", *GATEWAY, "--topic", "t")
        place = "us-east-1:000000000000"
        for number in range(257):
            if number == 256:
                self.assertNotIn("only 256", a.cli("doctor"))
            a.ok("/v1/gateway/SNS.Subscribe",
                 {"TopicArn": f"arn:aws:sns:{place}:t", "Protocol": "sqs",
                  "Endpoint": f"arn:aws:sqs:{place}:q{number}"})
        self.assertIn("only 256", a.cli("doctor"))

    @slow
    def test_neighbours_beyond_one_check_take_turns(self):
        a = self.daemon("first", "--leaf-set", "64", "--limit-payload", "64KiB")
        self.wait_for_ring(a, *(self.daemon(f"n{number}", "--leaf-set", "64", "--join", a.address)
                                for number in range(33)))
        self.assert_diagnosis(a, ["settings warning"], "and 29 more differ")
        self.assertIn("peers are checked in turn, and 1 ", a.cli("doctor"))


if __name__ == "__main__":
    unittest.main()
