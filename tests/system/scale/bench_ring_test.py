#!/usr/bin/env python3
"""Every row of scripts/bench-ring measures a small ring, and reports what goes wrong."""

import json
import subprocess
import sys
import unittest

from harness.bench.ring.report import format_result, has_passed
from harness.bench.ring.testbed import check_neighbour_limit
from harness.cluster.nats import nats_server
from harness.command import NOT_ALLOWED
from harness.errors import Failure
from harness.paths import BIN, SOURCE, temporary_folder


class RingTest(unittest.TestCase):
    def bench(self, flags, programs=BIN, status=0):
        command = [sys.executable, "-B", SOURCE / "scripts/bench-ring", "--bin", programs, "--json"]
        result = subprocess.run([*command, *flags.split()], capture_output=True, text=True)
        if result.returncode == NOT_ALLOWED:
            self.skipTest(result.stderr)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        return list(map(json.loads, result.stdout.splitlines()))

    def test_agents_are_reached_before_and_after_a_daemon_is_killed(self):
        (run,) = self.bench("--rows agents --sizes 4 --settle 0.5")
        parts = run["parts"]
        self.assertEqual("nats" in parts, bool(nats_server()))
        for load in ("joins", "agents"):
            self.assertEqual(parts[load]["clients_failed"], 0)
            self.assertGreater(parts[load]["sent_kb"], 0)
            self.assertGreaterEqual(parts[load]["links"], 3)
        for check, hosts in (("intact", 4), ("after_kill", 3)):
            self.assertEqual(parts[check]["hosts"], hosts)
            for kind in ("broadcast", "request", "file"):
                self.assertEqual(parts[check][f"{kind}_missed"], 0)

    def test_the_other_rows_measure_their_costs(self):
        storm, idle, wildcards, subscribe = (run["parts"] for run in self.bench(
            "--rows storm,idle,wildcards,subscribe --sizes 3 --settle 0.1 --idle 0.3 --hold 0.5 "
            "--recovery 0.1 --wildcards 4000 --subscribe 0.02"))
        self.assertEqual(list(storm), ["before", "storm", "after"])
        self.assertGreater(storm["storm"]["sent_kb"], 0)
        self.assertGreater(idle["start"]["formed_s"], 0)
        self.assertGreater(idle["idle"]["memory_mib"], 0)
        self.assertGreater(wildcards["wildcards"]["own_added_mib"], 0)
        self.assertEqual(len(wildcards["wildcards"]["others_added_mib"]), 2)
        self.assertEqual(list(subscribe), ["subject", "pattern", "inbox", "queue_member"])
        self.assertGreater(subscribe["pattern"]["median_ms"], 0)

    def test_a_daemon_that_exits_fails_its_row_and_the_next_one_still_runs(self):
        with temporary_folder() as programs:
            for name in ("canopyd", "canopy"):
                (programs / name).write_text("#!/bin/sh\necho out of order\nexit 3\n")
                (programs / name).chmod(0o755)
            runs = self.bench("--rows idle --sizes 3,4", programs, status=1)
        self.assertEqual([run["daemons"] for run in runs], [3, 4])
        self.assertIn("out of order", runs[0]["error"])

    def test_failed_clients_and_missed_hosts_fail_the_run(self):
        for figures in ({"file_missed": 1}, {"clients_failed": 2, "problems": {"timeout": 2}}):
            result = {"row": "agents", "daemons": 4, "parts": {"agents": figures}}
            self.assertFalse(has_passed(result))
        self.assertIn("2 client(s) failed: timeout", format_result(result))

    def test_a_low_neighbour_limit_is_named(self):
        with temporary_folder() as folder:
            (folder / "limit").write_text("1024\n")
            check_neighbour_limit(32, folder / "limit")
            with self.assertRaisesRegex(Failure, "net.ipv4.neigh.default.gc_thresh3 is 1024"):
                check_neighbour_limit(33, folder / "limit")


if __name__ == "__main__":
    unittest.main()
