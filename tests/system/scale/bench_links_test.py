#!/usr/bin/env python3
"""scripts/bench-links: its comparison of outputs, its arithmetic, and short runs with daemons."""

import json
import os
import random
import subprocess
import sys
import unittest
from pathlib import Path
from xml.etree import ElementTree

from harness.bench.links.chart import draw_chart, read_chart
from harness.bench.links.failures import busiest_relays, longest_pause_s, recovery_s
from harness.bench.links.lines import Comparison, Lines
from harness.bench.links.report import FAULTS, check_targets, fails_benchmark
from harness.bench.links.rows import ROWS
from harness.bench.links.traffic import Progress
from harness.command import NOT_ALLOWED

SCRIPTS = Path(__file__).resolve().parents[3] / "scripts"


class ComparisonTest(unittest.TestCase):
    lines = Lines("group", 5000)  # 200 of them span several blocks

    def compare(self, output, rng):
        comparison, data = Comparison(self.lines), b"".join(output)
        while data:
            size = rng.choice([1, 5001, rng.randrange(1, 400_000)])
            comparison.add(data[:size], published=200)
            data = data[size:]
        return (comparison.received, comparison.duplicates, comparison.reordered,
                comparison.malformed)

    def test_finds_each_fault_however_the_output_is_cut(self):
        good = [self.lines.line(number) for number in range(200)]
        for seed in range(20):
            rng = random.Random(seed)
            at = rng.randrange(198)
            before, line, following, after = good[:at], good[at], good[at + 1], good[at + 2:]
            for middle, expected in [([line, following], (200, 0, 0, 0)),
                                     ([following], (199, 0, 0, 0)),
                                     ([line, line, following], (200, 1, 0, 0)),
                                     ([following, line], (200, 0, 1, 0)),
                                     ([line[:-2] + b"!\n", following], (199, 0, 0, 1)),
                                     ([line, b"\n", following], (200, 0, 0, 1))]:
                self.assertEqual(self.compare(before + middle + after, rng), expected, seed)
            self.assertEqual(self.compare([*good, self.lines.line(200)], rng), (200, 0, 0, 1))


class FiguresTest(unittest.TestCase):
    @staticmethod
    def progress(*phases):
        """Each phase is a number of quarter seconds and the bytes delivered in each."""
        progress = Progress()
        steps = [size for count, size in phases for _ in range(count)]
        for number, size in enumerate(steps, 1):
            progress.record(number / 4, progress.values[-1] + size)
        return progress

    def test_recovery_ignores_deliveries_that_were_already_on_their_way(self):
        progress = self.progress((18, 100), (6, 0), (20, 100))
        self.assertEqual(recovery_s(progress, 4), 2.25)
        self.assertEqual(longest_pause_s(progress, 4), 1.75)

    def test_the_chart_has_a_point_for_each_median(self):
        runs = [{"system": "nats", "hosts": hosts, "share": share, "rate": 20, "message_bytes": 16}
                for hosts, share in ((2, 0.9), (4, 0.1), (4, 0.3), (4, 0.4))]
        image = ElementTree.fromstring(draw_chart([*runs, {"system": "zenoh", "skipped": "no"}]))
        high, low = image.findall("{*}circle")
        self.assertEqual([high[0].text, low[0].text], ["NATS: 0.90", "NATS: 0.30"])
        self.assertLess(float(high.get("cy")), float(low.get("cy")))

    def test_a_chart_keeps_the_lines_that_are_not_measured_again(self):
        def line(share, **more):
            return [{"system": "canopy", "hosts": hosts, "share": share / hosts, "rate": 20,
                     "message_bytes": 16, **more} for hosts in (2, 4)]

        earlier = draw_chart(line(2) + line(0.4, names=200))
        self.assertEqual(read_chart(draw_chart(line(1, names=200), earlier)),
                         {"Canopy": {2: 1, 4: 0.5}, "Canopy, 200 names": {2: 0.5, 4: 0.25}})

    def test_half_the_speed_is_no_recovery(self):
        self.assertIsNone(recovery_s(self.progress((16, 100), (40, 50)), 4))

    def test_the_busiest_hosts_are_killed_unless_spared(self):
        self.assertEqual(busiest_relays([9, 1, 8, 5, 7], {0, 2}, 2), [4, 3])

    def test_a_fault_or_eviction_misses_the_target_and_only_canopys_fault_fails(self):
        clean = {"system": "canopy", "share": 0.8, "evictions": 0}
        for change in (None, "evictions", *FAULTS):
            run = clean | {change: 1}
            self.assertEqual(check_targets(ROWS["16-hosts"], run)[0]["met"], change is None)
            self.assertEqual(fails_benchmark(run), change in FAULTS)
            self.assertFalse(fails_benchmark(run | {"system": "nats"}))


class RunTest(unittest.TestCase):
    def bench(self, *flags):
        result = subprocess.run(
            [sys.executable, "-B", SCRIPTS / "bench-links", "--bin", os.environ["CANOPY_BIN_DIR"],
             "--systems", "canopy", "--json", *flags],
            capture_output=True, text=True, timeout=180, check=False)
        if result.returncode == NOT_ALLOWED:
            self.skipTest(result.stderr)
        return result

    def test_measures_a_stream_between_two_zones(self):
        result = self.bench("--hosts", "3", "--zones", "2", "--zone-rate", "8", "--seconds", "0.5",
                            "--root", "publisher", "--daemon-flags=--relay never")
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        run = json.loads(result.stdout)
        self.assertEqual((run["roots"], run["busiest_host"]), ([0], 0))
        self.assertEqual([run[fault] for fault in FAULTS], [0] * len(FAULTS))
        self.assertTrue(0 < run["published"] <= 500, run)
        self.assertTrue(0 < run["share"] < 1.1, run)  # the link's burst may exceed its rate
        self.assertGreaterEqual(run["copies"], 2)
        self.assertLess(run["zone_entries"][0], 1)
        self.assertGreaterEqual(run["zone_entries"][1], 1)

    def test_delivers_everything_across_continents_with_loss(self):
        result = self.bench("--rows", "no-zones", "--hosts", "6", "--loss", "0.5", "--seconds", "1",
                            "--mode", "ordered")
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        run = json.loads(result.stdout)
        self.assertEqual([run[fault] for fault in (*FAULTS, "evictions")], [0] * (len(FAULTS) + 1))
        self.assertGreater(run["published"], 1000)
        self.assertGreaterEqual(run["quiet_p99_ms"], 80)  # the router does delay packets

    def test_fails_if_the_output_differs(self):
        result = self.bench("--hosts", "2", "--seconds", "0.2", "--drain", "1",
                            "--daemon-flags=--limit-payload 500")
        self.assertEqual(result.returncode, 1, result.stderr)
        run = json.loads(result.stdout)
        self.assertGreater(run["pending"], 0)
        self.assertIn("exited with status 1", run["failures"][0])

    def test_a_paced_mix_reaches_native_and_nats_clients(self):
        result = self.bench("--rows", "mix", "--systems", "canopy,libnats", "--hosts", "3",
                            "--names", "5", "--members", "2", "--shared-names", "--load", "0.08",
                            "--seconds", "0.5", "--warm-up", "0")
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        self.assertEqual([(run["published"], run["deliveries_expected"])
                          for run in map(json.loads, result.stdout.splitlines())], [(25, 50)] * 2)

    def test_a_refused_publish_fails_a_paced_row(self):
        result = self.bench("--rows", "feed-1", "--hosts", "2", "--load", "0.08", "--seconds",
                            "0.2", "--warm-up", "0", "--daemon-flags=--limit-payload 500")
        self.assertEqual(result.returncode, 1, result.stderr)
        run = json.loads(result.stdout)
        self.assertEqual((run["refused"], run["lost"], run["share"]), (10, 0, 0))

    def test_refuses_a_root_that_no_host_fits(self):
        result = self.bench("--root", "weak")
        self.assertEqual(result.returncode, 2)
        self.assertIn("no host fits --root weak", result.stderr)


if __name__ == "__main__":
    unittest.main()
