#!/usr/bin/env python3
"""`scripts/bench ring` measures a small ring, and reports what goes wrong."""

import unittest

from bench_runs import bench
from harness.bench.ring.testbed import check_neighbour_limit
from harness.cluster.nats import nats_server
from harness.errors import Failure
from harness.paths import temporary_folder


class RingTest(unittest.TestCase):
    def test_agents_are_reached_before_and_after_a_daemon_is_killed(self):
        run, nats = bench("ring --rows agents --hosts 4 --settle 0.5")
        self.assertEqual("ready_s" in nats, bool(nats_server()))
        self.assertEqual(run["clients_failed"], 0)
        self.assertGreater(run["sent_kb"], 0)
        for check, hosts in (("", 4), ("after_kill.", 3)):
            self.assertEqual(run[f"{check}hosts"], hosts)
            for kind in ("broadcast", "request", "file"):
                self.assertEqual(run[f"{check}{kind}_missed"], 0)

    def test_idle_daemons_are_measured(self):
        (run,) = bench("ring --rows idle --hosts 3 --settle 0.1 --idle 1.5")
        self.assertGreater(run["cpu_ms_per_s"], 0)
        self.assertGreater(run["sent_bytes_per_s"], 0)

    def test_the_last_of_many_patterns_gets_its_message(self):
        (run,) = bench("ring --rows wildcards --settle 0.1 --wildcards 4000")
        self.assertGreater(run["own_added_mib"], 0)
        self.assertEqual(run["probe_missed"], 0)

    def test_a_daemon_that_exits_fails_its_row_and_the_next_one_still_runs(self):
        with temporary_folder() as programs:
            for name in ("canopyd", "canopy"):
                (programs / name).write_text("#!/bin/sh\necho out of order\nexit 3\n")
                (programs / name).chmod(0o755)
            runs = bench("ring --rows top,wildcards --hosts 3", programs=programs, status=1)
        self.assertEqual([run["row"] for run in runs], ["top", "wildcards"])
        self.assertIn("out of order", runs[0]["error"])

    def test_a_low_neighbour_limit_is_named(self):
        with temporary_folder() as folder:
            (folder / "limit").write_text("1024\n")
            check_neighbour_limit(32, folder / "limit")
            with self.assertRaisesRegex(Failure, "net.ipv4.neigh.default.gc_thresh3 is 1024"):
                check_neighbour_limit(33, folder / "limit")


if __name__ == "__main__":
    unittest.main()
