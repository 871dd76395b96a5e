#!/usr/bin/env python3
"""canopy-sim failures: no single failure is worse than docs/failures.md says."""

import os
import unittest

from harness.full_run import FULL
from harness.manuals import failure_table
from harness.paths import BIN


class Failures(unittest.TestCase):
    def setUp(self):
        self.table = failure_table.read_table()

    def assert_within_table(self, outcomes):
        worse = [(outcome["name"], problem) for outcome in outcomes
                 for problem in self.table[failure_table.place_of(outcome)].violations(outcome)]
        self.assertEqual(worse, [])

    def test_a_sample_stays_within_the_table(self):
        outcomes = failure_table.simulate(BIN, "--sample", "300")
        self.assertEqual(len(outcomes), 300)
        self.assert_within_table(outcomes)

    @unittest.skipUnless(FULL and not os.environ.get("CANOPY_SANITIZE"), "needs a full run")
    def test_all_combinations_show_exactly_the_effects_in_the_table(self):
        outcomes = failure_table.simulate_all(BIN)
        self.assert_within_table(outcomes)
        for place, cell in failure_table.summarize(outcomes).items():
            self.assertLessEqual(self.table[place].effects, cell.effects, place)

    def test_planned_changes_and_bystanders_cause_at_most_a_delay(self):
        for (row, column), cell in self.table.items():
            if row == failure_table.PLANNED or row[0] == "Bystander":
                self.assertEqual(cell.effects, set(), (row, column))

    def test_a_worse_outcome_is_found(self):
        outcome = {"lost": 1, "reports": 0, "reordered": 0, "repeated": 2,
                   "longest_delay_seconds": 3.5}
        self.assertEqual(list(failure_table.Cell.parse("loss, 3 s").violations(outcome)),
                         ["repeat", "a loss without a report", "a delay of 3.5 s"])


if __name__ == "__main__":
    unittest.main()
