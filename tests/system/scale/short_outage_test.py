"""A short outage only delays messages between real daemons. Times are not checked."""

import unittest

from bench_runs import bench
from harness.bench.ring.outages import RESTARTS, ROWS
from harness.full_run import full_only


class ShortOutage(unittest.TestCase):
    def assert_only_delays(self, row, daemons, seconds):
        totals = bench(f"outages --systems canopy,libnats --rows {row} --hosts {daemons} "
                       f"--seconds {seconds}")
        self.assertEqual(len(totals), 2 if row in RESTARTS else 1)
        for total in totals:
            self.assertGreater(total["deliveries"], 0)
            self.assertEqual(total["promise_failed"], 0)

    def test_a_subscriber_is_cut_off(self):
        self.assert_only_delays("cut-subscriber", 6, 5)

    @full_only
    def test_every_row(self):
        for row in ROWS:
            with self.subTest(row=row):
                self.assert_only_delays(row, 30 if row == "kill-tenth" else 8, 8)

    @full_only
    def test_the_longest_outage_in_a_larger_ring(self):
        self.assert_only_delays("switch", 30, 20)


if __name__ == "__main__":
    unittest.main()
