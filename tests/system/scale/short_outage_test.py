"""A short outage only delays messages between real daemons. Times are not checked."""

import json
import subprocess
import sys
import unittest

from harness.bench.ring.outages import DEATHS, OUTAGES
from harness.command import NOT_ALLOWED
from harness.full_run import full_only
from harness.paths import BIN, SOURCE


class ShortOutage(unittest.TestCase):
    def assert_only_delays(self, row, daemons, seconds):
        run = subprocess.run(
            [sys.executable, "-B", SOURCE / "scripts/bench-ring", "--bin", BIN, "--json",
             "--systems", "canopy", "--settle", "1", "--rows", row, "--sizes", str(daemons),
             "--outages", str(seconds)], capture_output=True, text=True, timeout=400, check=False)
        if run.returncode == NOT_ALLOWED:
            self.skipTest(run.stderr)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        *_, total = json.loads(run.stdout)["parts"].values()
        self.assertGreater(total["deliveries"], 0)
        self.assertEqual(total["promise_failed"], 0)

    def test_a_subscriber_is_cut_off(self):
        self.assert_only_delays("cut-subscriber", 6, 5)

    @full_only
    def test_every_row(self):
        for row in (*OUTAGES, *DEATHS):
            with self.subTest(row=row):
                self.assert_only_delays(row, 30 if row == "kill-tenth" else 8, 8)

    @full_only
    def test_the_longest_outage_in_a_larger_ring(self):
        self.assert_only_delays("switch", 30, 20)


if __name__ == "__main__":
    unittest.main()
