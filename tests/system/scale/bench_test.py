"""What the benchmarks of scripts/bench share, and a tiny run of those that have no other test."""

import contextlib
import io
import re
import runpy
import unittest
from argparse import Namespace
from unittest import mock

from bench_runs import bench, run_bench
from harness.bench.benchmark import FAULTS, Benchmark, Skipped
from harness.bench.fanout.measure import count_distinct
from harness.bench.fanout.rows import ROWS
from harness.bench.report import format_row
from harness.bench.rounds import has_passed, run_row
from harness.errors import Failure
from harness.full_run import full_only
from harness.paths import BIN, SOURCE, temporary_folder


class Rounds(unittest.TestCase):
    def run_made_up(self, baseline=None, **runs):
        """Each system has the figures, or the exception, of each round."""
        self.order = []

        def measure(case):
            self.order.append((case.system, case.programs))
            if isinstance(run := runs[case.system][case.round - 1], Exception):
                raise run
            return run

        options = Namespace(rounds=len(runs["canopy"]), systems=None, bin="new", baseline=baseline,
                            directory=None, logs=None)
        return run_row(Benchmark("", {}, measure, None, lambda row: list(runs), compared="rate"),
                       options, "row")

    def test_takes_the_median_of_the_ratios_within_each_round(self):
        _, own = self.run_made_up(zenoh=[{"rate": rate} for rate in (20, 60, 10)],
                                  canopy=[{"rate": rate} for rate in (80, 30, 30)])
        self.assertEqual((own["rate"], own["ratio"], own["ratio_mean"]), (30, 3, 2.5))
        self.assertAlmostEqual(own["ratio_standard_error"], 1.041, places=3)

    def test_systems_and_builds_take_turns_in_alternating_order(self):
        self.run_made_up("old", canopy=[{}, {}], tcp=[{}, {}])
        first = [("canopy", "old"), ("canopy", "new"), ("tcp", "new")]
        self.assertEqual(self.order, first + first[::-1])

    def test_a_fault_in_one_round_fails_only_canopy(self):
        for name, value in {**dict.fromkeys(FAULTS, 1), "file_missed": 1, "failures": "x"}.items():
            runs = [{name: 0 * value}, {name: 0 * value}, {name: value}]
            results = self.run_made_up(canopy=runs, zenoh=runs)
            self.assertEqual(list(map(has_passed, results)), [False, True], name)

    def test_a_round_that_never_recovered_is_not_hidden_by_the_median(self):
        (own,) = self.run_made_up(canopy=[{"recovery_s": value} for value in (1, None, 1)])
        self.assertIsNone(own["recovery_s"])

    def test_failed_and_skipped_systems_give_no_ratio(self):
        results = self.run_made_up(tcp=[{"rate": 1}, Failure("crashed")],
                                   zenoh=[Skipped("absent")] * 2, canopy=[{"rate": 1234.4}] * 2)
        self.assertEqual(list(map(has_passed, results)), [False, True, True])
        self.assertEqual(format_row("row", results).splitlines(), [
            "row", "        tcp  zenoh  canopy", "  rate    -      -   1,234",
            "  tcp: error: crashed", "  zenoh: skipped: absent"])


class FanOut(unittest.TestCase):
    def test_a_message_that_two_workers_got_counts_once(self):
        self.assertEqual(count_distinct(["0011", "10010", "0"]), 3)

    def test_order_is_checked_per_group_but_across_the_names_of_a_pattern(self):
        lanes = [ROWS[row].order_lanes()
                 for row in ("small-10", "running-groups", "pattern", "queue-group", "burst")]
        self.assertEqual(lanes, [1, 10_000, 1, 0, 1])


class Command(unittest.TestCase):
    def test_the_manual_uses_only_rows_systems_and_options_that_exist(self):
        page = (SOURCE / "docs/reference/benchmarks.md").read_text()
        commands = {}
        for name, options in re.findall(r"scripts/bench ([a-z]+)([^`#\n]*)", page):
            commands.setdefault(name, []).extend(options.split())
        self.assertIn("links", commands)
        main = runpy.run_path(str(SOURCE / "scripts/bench"))["main"]
        empty = self.enterContext(temporary_folder())
        for name, options in commands.items():
            # The programs are looked for only after the options have been accepted.
            with (mock.patch("sys.argv", ["scripts/bench", name, *options, "--bin", str(empty)]),
                  contextlib.redirect_stderr(io.StringIO()) as errors,
                  self.assertRaises(SystemExit) as raised):
                main()
            self.assertEqual(raised.exception.code, 2)
            self.assertIn("has no canopyd: build it", errors.getvalue())

    def test_an_empty_selection_is_refused(self):
        result = run_bench("queues", "--rows", "send", "--systems", "sql", "--bin", BIN, status=2)
        self.assertIn("none of these rows", result.stderr)

    def test_a_run_leaves_no_data(self):
        with temporary_folder() as folder:
            (run,) = bench("queues --rows send --systems embedded --directory", folder)
            self.assertEqual(list(folder.iterdir()), [])
        self.assertGreater(run["messages_per_s"], 0)

    @full_only
    def test_tiny_runs(self):
        for command, figure in {
            "clients --rows https --clients 20": "subscribed_kib",
            "command --rows join-pipe,small-file --systems canopy --megabytes 1": "per_s",
            "copies --groups 100 --seconds 6": "repair_s",
            "durable --systems canopy --megabytes 1": "replay_per_s",
            "migration --messages 1000": "second.seconds",
            "python --seconds 0.1": "messages_per_s",
            "queues --rows cycle --systems forwarded,sql": "messages_per_s",
            "routes --rows delays --systems libnats --seconds 0.5": "site_3_ms",
            "shards --systems four-shards": "gateways_us",
            "sizing --rows steady --megabytes 1 --minutes 0.02": "database_max_mb",
            "subscribing --systems canopy --subjects 50": "subscriptions_per_s",
            "topics --rows raw,envelopes --seconds 0.02": "deliveries_per_s",
            "values --rows updates --systems command --updates 100": "per_s",
            "websocket --rows fan-out,publish --systems canopy --bursts 1": "deliveries_per_s",
        }.items():
            with self.subTest(command):
                self.assertGreater(min(run[figure] for run in bench(command)), 0)


if __name__ == "__main__":
    unittest.main()
