"""canopy-sim links: the share of the link rate in virtual time, which is the same in every run."""

import json
import os
import subprocess
import unittest

from harness.paths import BIN

SIM = BIN / "canopy-sim"
FULL = os.environ.get("CANOPY_TEST_FULL") == "1" and not os.environ.get("CANOPY_SANITIZE")
SEEDS = range(1, 6 if FULL else 2)


def links(options):
    return subprocess.run([str(SIM), "links", "--json", *options.split()], capture_output=True,
                          text=True, timeout=550, check=False)


class Links(unittest.TestCase):
    def clean_run(self, options):
        result = links(options)
        self.assertEqual(result.returncode, 0, f"{options}: {result.stdout}{result.stderr}")
        return json.loads(result.stdout)

    def test_the_share_holds_for_other_sizes_rates_and_messages(self):
        for options, share in [("--members 2", 0.9), ("--members 7 --rate 50", 0.85),
                               ("--members 15 --rate 10 --ordered", 0.8), ("--members 47", 0.7),
                               ("--members 20 --rate 30 --message-bytes 200000", 0.8),
                               ("--members 15 --rate 10 --message-bytes 1000000", 0.75),
                               ("--members 15 --rate 1 --seconds 30", 0.55)]:
            for seed in SEEDS[:2]:
                with self.subTest(options=options, seed=seed):
                    result = self.clean_run(f"{options} --seed {seed}")
                    self.assertGreaterEqual(result["share"], share)

    def test_publishers_do_not_retry_what_is_still_on_a_slow_link(self):
        for options in ("--message-bytes 1000000 --seconds 40",
                        "--publishers 3 --ordered --seconds 20",
                        "--publishers 4 --message-bytes 1000000 --seconds 60",
                        "--publishers 5 --message-bytes 12 --seconds 20"):
            with self.subTest(options=options):
                result = self.clean_run(f"--members 5 --rate 2 {options}")
                self.assertLessEqual(result["publish_retries"], 3)
                self.assertGreaterEqual(result["share"], 0.5)

    def test_weak_members_stop_relaying(self):
        for seed in SEEDS:
            result = self.clean_run(f"--members 15 --rate 50 --weak 2 --seed {seed}")
            self.assertGreaterEqual(result["share"], 0.6, seed)

    def test_a_message_enters_a_zone_once(self):
        for zones in (2, 3):
            result = self.clean_run(f"--members 23 --zones {zones}")
            self.assertLessEqual(result["zone_entries"], 1.15)

    def test_an_ordered_group_outlasts_three_crashed_relays(self):
        for seed in SEEDS:
            result = self.clean_run(f"--members 15 --ordered --crashes 3 --seed {seed}")
            self.assertLess(result["longest_pause_seconds"], 3, seed)

    def test_a_large_group(self):
        result = self.clean_run("--members 1000" if FULL else "--members 150")
        self.assertGreaterEqual(result["share"], 0.6)

    def test_more_weak_members_than_members_is_refused(self):
        result = links("--members 3 --weak 3")
        self.assertEqual(result.returncode, 2)
        self.assertIn("less than --members", result.stderr)


if __name__ == "__main__":
    unittest.main()
