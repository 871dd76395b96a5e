#!/usr/bin/env python3
"""`scripts/bench links`: its comparison of outputs, its arithmetic, and short runs with daemons."""

import random
import unittest
from xml.etree import ElementTree

from bench_runs import bench
from harness.bench.links.chart import draw_chart
from harness.bench.links.failures import busiest_relays, longest_pause_s, recovery_s
from harness.bench.links.lines import Comparison, Lines
from harness.bench.links.traffic import Progress

FAULTS = ("lost", "pending", "duplicates", "reordered", "malformed")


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

    def test_the_chart_has_a_point_for_each_result(self):
        image = ElementTree.fromstring(draw_chart([
            {"system": "nats", "row": "16", "share": 0.3},
            {"system": "nats", "row": "2", "share": 0.9},
            {"system": "zenoh", "row": "2", "skipped": "no"}]))
        high, low = image.findall("{*}circle")
        self.assertEqual([high[0].text, low[0].text], ["NATS: 0.90", "NATS: 0.30"])
        self.assertLess(float(high.get("cy")), float(low.get("cy")))

    def test_half_the_speed_is_no_recovery(self):
        self.assertIsNone(recovery_s(self.progress((16, 100), (40, 50)), 4))

    def test_the_busiest_hosts_are_killed_unless_spared(self):
        self.assertEqual(busiest_relays([9, 1, 8, 5, 7], {0, 2}, 2), [4, 3])


class RunTest(unittest.TestCase):
    def test_measures_a_stream_between_two_zones(self):
        (run,) = bench("links --systems canopy --rows 2-zones --hosts 3 --rate 50 --zone-rate 8 "
                       "--seconds 0.5 --root 0", "--daemon-flags=--relay never")
        self.assertEqual([run[fault] for fault in FAULTS], [0] * len(FAULTS))
        self.assertTrue(0 < run["published"] <= 500, run)
        self.assertTrue(0 < run["share"] < 1.1, run)  # the link's burst may exceed its rate
        self.assertGreaterEqual(run["copies"], 2)
        self.assertLess(run["copies_into_zone_0"], 1)
        self.assertGreaterEqual(run["copies_into_zone_1"], 1)

    def test_delivers_everything_across_continents_with_loss(self):
        (run,) = bench("links --systems canopy --rows no-zones --hosts 6 --loss 0.5 --seconds 1 "
                       "--mode ordered")
        self.assertEqual([run[fault] for fault in (*FAULTS, "evictions")], [0] * (len(FAULTS) + 1))
        self.assertGreater(run["published"], 1000)
        self.assertGreaterEqual(run["quiet_p99_ms"], 80)  # the router does delay packets

    def test_measures_processor_time_beside_a_relay(self):
        runs = bench("cost --rows tls --hosts 3 --rate 20 --seconds 5")
        self.assertEqual([run["system"] for run in runs], ["relay", "canopy"])
        for run in runs:
            self.assertEqual([run[fault] for fault in FAULTS], [0] * len(FAULTS))
            self.assertTrue(0 < run["busiest_s_per_gb"] <= run["total_s_per_gb"], run)
        self.assertIn("member canopyd/canopy-overlay", runs[1])

    def test_a_slow_host_that_drops_does_not_hold_up_the_stream(self):
        # If the publisher waited for that host, the run would be cut off with messages pending.
        (run,) = bench("slow --systems canopy --rows tree --seconds 3 --load 0.4 --drain 10")
        self.assertEqual([run[fault] for fault in FAULTS], [0] * len(FAULTS))
        self.assertGreater(run["published"], 5000)

    def test_fails_if_the_output_differs(self):
        (run,) = bench("links --systems canopy --rows 16-hosts --hosts 2 --seconds 0.2 --drain 1",
                       "--daemon-flags=--limit-payload 500", status=1)
        self.assertGreater(run["pending"], 0)
        self.assertIn("exited with status 1", run["failures"][0])

    def test_refuses_a_root_that_does_not_exist(self):
        (run,) = bench("links --systems canopy --rows 16-hosts --root 16", status=1)
        self.assertIn("--root names a host that does not exist", run["error"])


if __name__ == "__main__":
    unittest.main()
