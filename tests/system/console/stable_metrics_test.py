"""The alerts, the dashboard and the guides use only stable metrics, and daemons serve them all."""

import json
import re
import shutil
import ssl
import subprocess
import unittest

from harness.cluster.postgres import Cluster
from harness.paths import BIN, MANUAL, SOURCE
from harness.reference.metrics import declared
from harness.reference.stable_metrics import STABLE
from support.certificates import self_signed
from support.cluster_case import tls_arguments
from support.daemon import run
from support.waiting import until
from support.web_case import GATEWAY, WebCase

ALERTS = MANUAL / "docs/examples/prometheus/alerts.yml"
DASHBOARD = SOURCE / "docs/examples/prometheus/dashboard.json"


def metrics_in(text):
    """The series of a histogram count as the histogram."""
    return {name.removesuffix("_bucket") for name in re.findall(r"\bcanopy_\w+", text)}


def dashboard_queries():
    return [target["expr"] for panel in json.loads(DASHBOARD.read_text())["panels"]
            for target in panel["targets"]]


class StableMetrics(WebCase):
    def test_the_alerts_and_the_dashboard_use_only_stable_metrics(self):
        for text in ALERTS.read_text(), " ".join(dashboard_queries()):
            self.assertIn("canopy_ready", metrics_in(text))
            self.assertEqual(metrics_in(text) - STABLE, set())

    def test_the_guides_name_no_diagnostics(self):
        diagnostics = [each for each in declared() if each.name not in STABLE]
        for guide in SOURCE.glob("docs/*.md"):
            words = set(re.findall(r"`([\w.]+)`", guide.read_text()))
            self.assertEqual([each.name for each in diagnostics
                              if {each.name, each.counter} & words], [], guide.name)

    @unittest.skipUnless(shutil.which("promtool"), "prometheus is not installed")
    def test_promtool_accepts_the_queries_of_the_dashboard(self):
        rules = [{"record": f"query:{number}", "expr": query.replace("$__rate_interval", "5m")}
                 for number, query in enumerate(dashboard_queries())]
        file = self.folder / "queries.yml"
        file.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
        subprocess.run(["promtool", "check", "rules", file], check=True)

    def start_with_certificates(self):
        certificate, key = self_signed(self.folder / "listener.pem", self.folder / "listener.key")
        pki = self.folder / "pki"
        run(BIN / "canopy", "ca", "init", pki, check=True)
        run(BIN / "canopy", "ca", "issue", pki, "secure", check=True)
        listeners = [word for name in ("http", "gateway", "nats")
                     for word in (f"--{name}-certificate", certificate, f"--{name}-key", key)]
        peer = self.start("secure", *GATEWAY, "--nats", "127.0.0.1:0", *listeners,
                          *tls_arguments(pki, "secure"), ready=False)
        peer.tls = ssl.create_default_context(cafile=certificate)
        until(lambda: peer.call("/readyz")[0] == 200, peer.log_tail)
        return peer

    def start_with_stored_messages(self):
        peer = self.start("storing", *GATEWAY, *self.enterContext(Cluster()).storage_arguments())
        peer.make_dead_letter("work", "failed")
        peer.cli("topic", "create", "news")
        peer.cli("topic", "publish", "news", "first")
        peer.cli("create", "log", "--mode", "durable")
        peer.cli("publish", "log", "first")
        peer.cli("join", "log", "--consumer", "reader", "--from", "earliest", "--count", "1")
        return peer

    def test_every_stable_metric_is_served(self):
        peers = self.start_with_certificates(), self.start_with_stored_messages()
        served = metrics_in(" ".join(series for peer in peers for series in peer.metrics()))
        self.assertEqual(STABLE - served, set())


if __name__ == "__main__":
    unittest.main()
