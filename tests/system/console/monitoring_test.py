"""Metrics, probes and the example alert rules, with promtool and a real Prometheus."""

import json
import shutil
import socket
import subprocess
import time
import unittest
import urllib.request

from harness.full_run import full_only
from harness.paths import SOURCE
from harness.process import free_port
from support.waiting import until
from support.web_case import GATEWAY, WebCase

RULES = SOURCE / "docs/examples/prometheus/alerts.yml"
needs_prometheus = unittest.skipUnless(shutil.which("promtool"), "prometheus is not installed")


def series(name, queue, region="us-east-1"):
    return f'canopy_queue_{name}{{account="000000000000",region="{region}",queue="{queue}"}}'


class Monitoring(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start('b"\\', "--join", cls.a.address, tokens=False)
        cls.c = cls.start("c", "--join", cls.a.address)
        cls.a.make_dead_letter("work", "failed")

    def test_a_peer_that_cannot_join_is_alive_but_not_ready(self):
        seed = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        peer = self.start("alone", "--join", f"127.0.0.1:{seed.getsockname()[1]}", *GATEWAY,
                          tokens=False, ready=False)
        self.assertEqual(peer.call("/healthz"), (200, {"status": "ok"}))
        status, body = peer.call("/readyz")
        self.assertEqual(status, 503)
        self.assertIn("joining", body["reason"])
        self.assertEqual(peer.metrics()["canopy_ready"], 0)

    def test_a_failing_store_is_not_ready(self):
        peer = self.start("full", *GATEWAY)
        url = peer.sqs("CreateQueue", QueueName="q")["QueueUrl"]
        subprocess.run(["prlimit", f"--pid={peer.process.pid}", "--fsize=1:"], check=True)
        peer.call("/v1/gateway/SendMessage", {"QueueUrl": url, "MessageBody": "x"})
        until(lambda: peer.call("/readyz")[0] == 503)
        until(lambda: peer.metrics()["canopy_store_healthy"] == 0)
        self.assertEqual(peer.call("/healthz")[0], 200)
        subprocess.run(["prlimit", f"--pid={peer.process.pid}", "--fsize=unlimited:"], check=True)
        until(lambda: peer.call("/readyz")[0] == 200)

    def test_depth_and_latency(self):
        sends = 'canopy_gateway_request_duration_seconds_count{action="SendMessage"}'
        before = self.a.metrics()[sends]
        url = self.a.sqs("CreateQueue", QueueName="depth")["QueueUrl"]
        for delay in (0, 0, 0, 0, 900, 900):
            self.a.sqs("SendMessage", QueueUrl=url, MessageBody="x", DelaySeconds=delay)
        self.a.sqs("ReceiveMessage", QueueUrl=url, VisibilityTimeout=900)
        self.a.cli("queue", "create", "far", "--region", "eu-west-1")
        metrics = self.a.metrics()
        self.assertEqual([metrics[series(f"messages_{state}", "depth")]
                          for state in ("visible", "in_flight", "delayed")], [3, 1, 2])
        self.assertEqual(metrics[series("oldest_message_age_seconds", "far", "eu-west-1")], 0)
        self.assertEqual(metrics[series("dead_letters", "work-dead")], 1)
        self.assertEqual(metrics[sends] - before, 6)

    def test_age_is_that_of_the_oldest_message_group(self):
        fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        for name, attributes in (("age", {}), ("age.fifo", fifo)):
            url = self.a.sqs("CreateQueue", QueueName=name, Attributes=attributes)["QueueUrl"]
            age = series("oldest_message_age_seconds", name)
            began = time.time()
            self.a.sqs("SendMessage", QueueUrl=url, MessageBody="old", MessageGroupId="m")
            until(lambda: self.a.metrics()[age] > 0.3)
            for group in "az":
                self.a.sqs("SendMessage", QueueUrl=url, MessageBody=group, MessageGroupId=group)
            self.assertTrue(0.3 < self.a.metrics()[age] < time.time() - began + 0.1)

    def test_clients_cannot_create_labels(self):
        self.c.call("/unusual")
        self.c.call("/v1/groups/unusual/messages", "x")
        self.assertNotIn("unusual", self.c.ok("/metrics"))
        self.assertEqual(
            self.c.metrics()['canopy_http_requests_total{route="other",code="404"}'], 1)

    def test_every_metric_has_the_prefix(self):
        self.assertEqual([name for name in self.a.metrics() if not name.startswith("canopy_")], [])

    @needs_prometheus
    def test_promtool_accepts_the_metrics_and_the_rules(self):
        subprocess.run(["promtool", "check", "rules", RULES], check=True)
        for peer in (self.a, self.b):
            subprocess.run(["promtool", "check", "metrics"], input=peer.ok("/metrics"), text=True,
                           check=True)

    @needs_prometheus
    @full_only
    def test_prometheus_scrapes_the_ring_and_alerts(self):
        targets = [f"127.0.0.1:{peer.port}" for peer in (self.a, self.b, self.c)]
        (self.folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "canopy", "static_configs": [{"targets": targets}]}]}))
        address = f"127.0.0.1:{free_port()}"
        server = self.enterContext(subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
             f"--web.listen-address={address}", "--log.level=error"], cwd=self.folder))
        self.addCleanup(server.kill)

        def values(query):
            try:
                with urllib.request.urlopen(f"http://{address}/api/v1/query?query={query}") as got:
                    return [item["value"][1] for item in json.load(got)["data"]["result"]]
            except OSError:
                return []

        until(lambda: values("canopy_ring_leaves") == ["2"] * 3)
        until(lambda: values("ALERTS{alertname='CanopyDeadLetters',queue='work-dead'}") == ["1"])
        with urllib.request.urlopen(f"http://{address}/api/v1/rules") as rules:
            self.assertNotIn(b'"health":"err"', rules.read())


if __name__ == "__main__":
    unittest.main()
