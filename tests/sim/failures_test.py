"""canopy-sim failures: every run keeps the promise of docs/reference/failures.md."""

import json
import os
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from harness.paths import BIN, SOURCE


def worst_effect(outcomes):
    for field, effect in (("lost", "Loss"), ("repeated", "Repeat"), ("reordered", "Reordering"),
                          ("reports", "Warning")):
        if any(outcome[field] for outcome in outcomes):
            return effect
    return "Nothing"


class Failures(unittest.TestCase):
    def simulate(self, *options):
        result = subprocess.run([BIN / "canopy-sim", "failures", "--json", *options],
                                capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, result.stderr)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def test_a_sample_keeps_the_promise(self):
        self.assertEqual(len(self.simulate("--sample", "300")), 300)

    @unittest.skipUnless(FULL and not os.environ.get("CANOPY_SANITIZE"), "needs a full run")
    def test_all_combinations_keep_the_promise(self):
        with ThreadPoolExecutor(2) as pool:
            for outcomes in pool.map(lambda layout: self.simulate("--only", layout), "ab"):
                self.assertGreater(len(outcomes), 4000)

    def test_a_final_reply_counts_although_the_survey_was_just_repeated(self):
        [outcome] = self.simulate("--only", "plain/2/quiet/pause/root/a", "--seed", "1")
        self.assertEqual(outcome["reports"], 0)

    def test_the_manuals_table_shows_the_simulated_effects(self):
        page = (SOURCE / "docs/reference/failures.md").read_text(encoding="utf-8")
        rows = re.findall(r"(?m)^\| .* \(`([\w-]+)`\) \| (\w+) \| (\w+) \| (\w+) \|$", page)
        self.assertEqual(len(rows), 7)
        for subscriber, *shown in rows:
            with self.subTest(subscriber):
                one, three, crash = (self.simulate("--only", f"{subscriber},quiet,{event}")
                                     for event in ("stall-8", "split-8", "kill-5,root"))
                self.assertEqual(shown, [worst_effect(runs) for runs in (one, one + three, crash)])

    def test_every_kind_of_outage_delays_messages(self):
        for event in ("pause", "cut", "stall", "split", "blackout", "ends-in-cut", "all-in-cut"):
            with self.subTest(event):
                [outcome] = self.simulate("--only", f"nats/1/busy/{event}-20/subscriber/a")
                self.assertGreater(outcome["longest_delay_seconds"], 15)

    def test_a_long_split_loses_messages_and_reports_it(self):
        [outcome] = self.simulate("--only", "nats/1/busy/split-60/subscriber/a")
        self.assertGreater(outcome["lost"], 0)
        self.assertGreater(outcome["reports"], 0)

    def test_a_name_repeats_exactly_one_run(self):
        for outcome in self.simulate("--sample", "3", "--seed", "7"):
            self.assertEqual(self.simulate("--only", outcome["name"], "--seed", "7"), [outcome])


if __name__ == "__main__":
    unittest.main()
