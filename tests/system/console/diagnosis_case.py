"""Compares what `canopy doctor`, the alert rules and the console's data say about a cluster."""

import collections
import json
import re
import shutil
import subprocess
import time
import unittest

from harness.full_run import FULL
from harness.paths import SOURCE
from support.waiting import DEADLINE_S, until
from support.web_case import WebCase

RULES = SOURCE / "docs/examples/prometheus/alerts.yml"
CRITICAL = {"CanopyDown", "CanopyNotReady", "CanopyPeerIsolated", "CanopyClusterSplit",
            "CanopyPeerUnreachable", "CanopyDoctorError", "CanopyStoreFailing",
            "CanopyPartitionsUnavailable"}
WITHOUT_METRIC = {"access", "persistence", "hostname", "failover", "config"}
slow = unittest.skipUnless(FULL, "runs with CANOPY_TEST_FULL=1")


def problems(findings):
    return [one for one in findings if one["severity"] != "ok"]


def kinds(findings):
    return {f"{one['check']} {one['severity']}" for one in problems(findings)}


def scrape(peers):
    """The samples that the rules use, labelled as by Prometheus. Its clock starts at 0."""
    used = set(re.findall(r"canopy_\w+", RULES.read_text()))
    samples = {}
    for peer in peers:
        target = f'job="canopy",instance="{peer.name}"'
        samples[f"up{{{target}}}"] = int(peer.is_running())
        for series, value in (peer.metrics() if peer.is_running() else {}).items():
            name, _, labels = series.rstrip("}").partition("{")
            is_time = name.endswith("_timestamp_seconds")
            if name in used or is_time:
                samples[f"{name}{{{target},{labels}}}"] = value - time.time() * is_time
    return samples


@unittest.skipUnless(shutil.which("promtool"), "prometheus is not installed")
class DiagnosisCase(WebCase):
    def daemon(self, name, *arguments, **options):
        """A daemon that ends with the test. Names must differ between the tests of a class."""
        peer = self.start(name, *arguments, **options)
        self.addCleanup(self.kill, peer)
        return peer

    @staticmethod
    def kill(peer):
        peer.process.kill()
        peer.process.wait(DEADLINE_S)

    @staticmethod
    def leave(peer):
        peer.process.terminate()
        peer.process.wait(DEADLINE_S)

    @staticmethod
    def doctor(peer):
        result = subprocess.run(peer.client("doctor", "--json"), capture_output=True, text=True,
                                timeout=DEADLINE_S, check=False)
        return result.returncode, json.loads(result.stdout)["findings"]

    def assert_diagnosis(self, peer, expected, text="", ready=True):
        """Waits until the doctor finds exactly `expected`, and requires all reports to agree."""
        seen = []

        def has_settled():
            seen[:] = self.doctor(peer)
            lines = "\n".join(f"{one['message']} {one['remedy']}" for one in problems(seen[1]))
            return (kinds(seen[1]) == set(expected) and re.search(text, lines)
                    and (peer.call("/readyz")[0] == 200) == ready)

        def steady_reports():
            """A finding may come or go while they are read, so the doctor is asked again."""
            reports = has_settled() and (peer.ok("/v1/health", token="inspect"),
                                         peer.query("status"), peer.metrics())
            return reports and has_settled() and reports

        health, status, metrics = until(steady_reports,
                                        lambda: f"{problems(seen[1])}\n{peer.log_tail()}")
        self.assertEqual(seen[0], int(any(kind.endswith("error") for kind in expected)))
        for report in (health, status):
            self.assertEqual((kinds(report["findings"]), report["ready"]), (set(expected), ready))
        order = [("error", "warning", "ok").index(one["severity"]) for one in health["findings"]]
        self.assertEqual(order, sorted(order))
        self.assertTrue(all(one["remedy"] for one in problems(health["findings"])))
        self.assertEqual(metrics["canopy_ready"], ready)
        self.assertEqual(
            {name for name, value in metrics.items()
             if name.startswith("canopy_findings") and value},
            {f'canopy_findings{{check="{one["check"]}",severity="{one["severity"]}"}}'
             for one in health["findings"]
             if one["severity"] != "ok" and one["check"] not in WITHOUT_METRIC})

    def assert_alerts(self, scrapes, expected, ever=False):
        """Plays the scrapes 15 s apart, and repeats the last one for half an hour.

        Exactly the `expected` alerts must fire at the end, or with `ever` at any time.
        """
        series = collections.defaultdict(list)
        for name in set().union(*scrapes):
            series[name] = [f"{one[name]:f}" if name in one else "stale" for one in scrapes]
            if name in scrapes[-1]:
                series[name].append(f"{scrapes[-1][name]:f}+0x120")
        # How full the disk of this machine is does not depend on the test.
        firing = 'ALERTS{alertstate="firing",alertname!="CanopyDiskAlmostFull"}'
        selected = f"count_over_time({firing}[1d])" if ever else firing
        test = {"interval": "15s",
                "input_series": [{"series": name, "values": " ".join(values)}
                                 for name, values in series.items()],
                "promql_expr_test": [{
                    "expr": f"group by (alertname, severity) ({selected})",
                    "eval_time": f"{15 * (len(scrapes) + 118)}s",
                    "exp_samples": [
                        {"labels": f'{{alertname="{name}",severity='
                                   f'"{"critical" if name in CRITICAL else "warning"}"}}',
                         "value": 1} for name in expected]}]}
        path = self.folder / "alerts_test.yml"
        path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1m",
                                    "tests": [test]}))
        result = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True,
                                timeout=DEADLINE_S, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def assert_healthy(self, *peers):
        for peer in peers:
            self.assert_diagnosis(peer, [])
        self.assert_alerts([scrape(peers)], [], ever=True)

    @staticmethod
    def wait_for_ring(*peers):
        for peer in peers:
            until(lambda: peer.metrics()["canopy_ring_leaves"] == len(peers) - 1, peer.log_tail)

    @staticmethod
    def gone(peer):
        return {one["name"]: one["reason"] for one in peer.ok("/v1/ring")["gone"]}

    @staticmethod
    def probed(peer):
        return {one["name"]: one["health"] for one in peer.ok("/v1/ring?probe=true")["peers"]}
