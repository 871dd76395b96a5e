"""Metrics for each queue, topic, durable group and consumer, their bounds, and the verb `rates`."""

import concurrent.futures
import json
import shutil
import subprocess
import unittest

from harness.paths import SOURCE
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, WebCase, group_path

PLACE = {"account": "000000000000", "region": "us-east-1"}
BOUND = 1000


def labels(kind, name):
    return f'{{account="{PLACE["account"]}",region="{PLACE["region"]}",{kind}="{name}"}}'


def for_each(work, items):
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        return list(pool.map(work, items))


def count_of(metrics, name):
    return sum(sample.startswith(name + "{") for sample in metrics)


class Rates(WebCase):
    def gateway(self, *flags):
        peer = self.start(self._testMethodName[5:30], *GATEWAY, *flags)
        self.addCleanup(peer.kill)
        return peer

    def test_queues_count_messages(self):
        peer = self.gateway()
        for name, attributes, more in (
                ("plain", {}, {}),
                ("strict.fifo", {"FifoQueue": "true", "ContentBasedDeduplication": "true"},
                 {"MessageGroupId": "g"})):
            url = peer.sqs("CreateQueue", QueueName=name, Attributes=attributes)["QueueUrl"]
            peer.sqs("SendMessageBatch", QueueUrl=url, Entries=[
                {"Id": str(number), "MessageBody": str(number), **more} for number in range(5)])
            peer.sqs("PeekMessage", QueueUrl=url)
            got = peer.sqs("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=3)["Messages"]
            for message in (got[0], got[0], got[1]):
                peer.sqs("DeleteMessage", QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
            counts = {"sent": 5, "received": 3, "deleted": 2}
            self.assertIn({"name": name, **PLACE, **counts},
                          peer.ok("/v1/rates", token="inspect")["queues"])
            metrics = peer.metrics()
            for what, count in counts.items():
                self.assertEqual(
                    metrics[f"canopy_queue_messages_{what}_total" + labels("queue", name)], count)

    def test_topics_count_deliveries(self):
        peer = self.gateway()
        peer.cli("topic", "create", "news")
        for queue, more in (("all", ()), ("none", ("--filter", '{"k": ["v"]}'))):
            peer.cli("queue", "create", queue)
            peer.cli("topic", "subscribe", "news", "sqs", queue, *more)
        for _ in range(3):
            peer.cli("topic", "publish", "news", "x")
        counts = {"published": 3, "delivered": 3, "filtered": 3, "retried": 0, "dropped": 0}
        until(lambda: counts.items() <= peer.ok("/v1/rates")["topics"][0].items())
        metrics = peer.metrics()
        for what, count in counts.items():
            self.assertEqual(
                metrics[f"canopy_topic_messages_{what}_total" + labels("topic", "news")], count)

    def test_a_daemon_without_a_gateway_has_no_rates(self):
        self.assertEqual(self.start("bare").ok("/v1/rates"),
                         {"queues": [], "topics": [], "complete": True})

    def test_busy_queues_and_topics_are_shown_beyond_the_bound(self):
        names = [f"n{number:04}" for number in range(BOUND + 10)]
        peer = self.gateway(*(f"--{kind}={name}" for kind in ("queue", "topic") for name in names))
        peer.cli("queue", "send", names[-1], "x")
        peer.cli("topic", "publish", names[-1], "x")
        metrics = peer.metrics()
        for kind, event in (("queue", "sent"), ("topic", "published")):
            name = f"canopy_{kind}_messages_{event}_total"
            self.assertEqual((metrics[name + labels(kind, names[-1])], count_of(metrics, name),
                              metrics[f"canopy_{kind}s_truncated"]), (1, BOUND, 1))
        self.assertFalse(peer.ok("/v1/rates")["complete"])

    def test_idle_dead_letters_are_shown_beyond_the_bound_after_a_restart(self):
        queues = [f"--queue=n{number}" for number in range(BOUND + 10)]
        peer = self.gateway(*queues)
        peer.make_dead_letter("z", "x")
        peer.process.terminate()
        peer.process.wait(DEADLINE_S)
        peer.log.write_text("")
        del peer.command[-len(queues):]
        peer.start()
        peer.wait_until_listening()
        self.assertEqual(peer.metrics()["canopy_queue_dead_letters" + labels("queue", "z-dead")], 1)
        self.assertIn("not checked, because there are more than 1,000", peer.cli("doctor"))

    def test_the_consumers_that_are_furthest_behind_are_shown(self):
        peer = self.gateway()
        groups = ("g1", "g2", 'g"3')
        for group in groups:
            peer.cli("create", group, "--mode", "durable")
            subprocess.run(peer.client("publish", group, "--lines"), input="x\n" * 10, text=True,
                           check=True, stdout=subprocess.DEVNULL, timeout=DEADLINE_S)

        epochs = {group: peer.ok(group_path(group, "history"))["epoch"] for group in groups}

        def commit(group, consumer, position):
            query = f"?consumer={consumer}&position={epochs[group]}-{position}"
            peer.ok(group_path(group, "commit") + query, "")

        for_each(lambda number: commit(groups[number % 3], f"c{number}", 9), range(BOUND + 10))
        commit("g2", "slow", 1)
        peer.cli("purge", "g2", "--before", "4")
        metrics = peer.metrics()
        named = f'{{group="g2",pool="peer:{peer.name}"'
        self.assertEqual(metrics[f"canopy_durable_group_messages{named}}}"], 7)
        self.assertEqual(metrics[f"canopy_durable_group_bytes{named}}}"],
                         peer.ok(group_path("g2", "history"))["bytes"])
        self.assertEqual(metrics[f'canopy_consumer_lag_messages{named},consumer="slow"}}'], 7)
        self.assertEqual(metrics[f'canopy_consumer_expired_messages{named},consumer="slow"}}'], 2)
        self.assertEqual(count_of(metrics, "canopy_consumer_lag_messages"), BOUND + 1)
        unnamed = 'canopy_consumer_lag_messages{group="",pool="",consumer=""}'
        self.assertEqual(metrics[unnamed], 1)

        peer.cli("access", "g2", "--allow-join", "peer:nobody")
        metrics = peer.metrics()
        self.assertEqual([sample for sample in metrics if '"g2"' in sample], [])
        self.assertEqual(metrics[unnamed], 7)
        self.assertEqual(metrics['canopy_durable_group_messages{group="",pool=""}'], 7)

    @unittest.skipUnless(shutil.which("promtool"), "needs promtool")
    def test_the_alert_fires_for_a_consumer_that_stays_behind(self):
        def series(consumer, values):
            return {"series": f'canopy_consumer_lag_messages{{group="g",consumer="{consumer}"}}',
                    "values": values}

        rules = self.folder / "rules_test.json"
        rules.write_text(json.dumps({
            "rule_files": [str(SOURCE / "docs/examples/prometheus/alerts.yml")],
            "tests": [{
                "interval": "1m",
                "input_series": [series("stuck", "20000x20"), series("fast", "20000x5 0x15")],
                "promql_expr_test": [{
                    "expr": 'count by (consumer) (ALERTS{alertname="CanopyConsumerBehind",'
                            'alertstate="firing"})',
                    "eval_time": "20m",
                    "exp_samples": [{"labels": '{consumer="stuck"}', "value": 1}]}]}]}))
        result = subprocess.run(["promtool", "test", "rules", rules], capture_output=True,
                                text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(result.returncode, 0, result)


if __name__ == "__main__":
    unittest.main()
