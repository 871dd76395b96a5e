"""canopy-sim fuzz: random faults leave a sound ring, and planted bugs are found."""
import json
import os
import subprocess
import unittest

from harness.full_run import FULL, full_only
from harness.paths import BIN

SANITIZED = bool(os.environ.get("CANOPY_SANITIZE"))
SEEDS = "1..200" if FULL and not SANITIZED else "1..2"
PLANTED_SEEDS = "1..500"
RARE_SEEDS = "700..949"  # which of them take the rarest branches changes with the protocol


def fuzz(*arguments, planted_bug=None):
    program, environment = "canopy-sim", None
    if planted_bug:
        program = "canopy-sim-planted"
        environment = os.environ | {"CANOPY_PLANTED_BUG": planted_bug}
    return subprocess.run([str(BIN / program), "fuzz", *arguments], capture_output=True, text=True,
                          timeout=1700, check=False, env=environment)


class Fuzz(unittest.TestCase):
    def test_every_seed_comes_right_and_repeats(self):
        result = fuzz("--seeds", SEEDS, "--twice", "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertNotIn("failed_seed", json.loads(result.stdout))

    @unittest.skipIf(SANITIZED or not FULL, "needs a full run without sanitizers")
    def test_every_branch_that_is_marked_as_rare_is_taken(self):
        result = fuzz("--hard", "--rare", "--seeds", RARE_SEEDS)
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_relay_plans_keep_the_guarantees(self):
        for options in (["--seeds", "1..100" if FULL and not SANITIZED else "1"],
                        ["--overload", "--encode", "--seeds", "1..1000" if FULL else "1..12"]):
            result = fuzz("--plans", *options)
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_whole_peers_deliver_or_tell(self):
        seeds = "1..2000" if FULL and not SANITIZED else "1..6"
        result = fuzz("--patterns", "--encode", "--json", "--seeds", seeds)
        self.assertEqual(result.returncode, 0, result.stderr)
        totals = json.loads(result.stdout)
        self.assertGreater(min(totals["owed_counted"], totals["owed_told"]), 0)
        self.assertLess(totals["owed_exempt"] + totals["owed_not_judged"],
                        totals["owed_delivered"] / 20)

    def test_the_streams_of_live_publishers_arrive_without_a_warning(self):
        result = fuzz("--streams", "--twice", "--json", "--seeds", "1..3")
        self.assertEqual(result.returncode, 0, result.stderr)
        totals = json.loads(result.stdout)
        self.assertGreater(totals["owed_promised"], totals["owed_delivered"] / 2)

    def test_created_names_keep_their_rights_and_modes_in_cuts_and_power_failures(self):
        seeds = "1..500" if FULL and not SANITIZED else "1..4"
        result = fuzz("--names", "--encode", "--json", "--seeds", seeds)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertGreater(json.loads(result.stdout)["group_changes"], 40)

    def test_bad_seeds_are_refused_with_a_hint(self):
        for seeds in ("a..b", "9..1", "1..", "-1..2"):
            result = fuzz("--seeds=" + seeds)
            self.assertEqual(result.returncode, 2)
            self.assertIn("1..100", result.stderr)

    @full_only
    def check_planted(self, name, *options):
        seeds = "1..200" if "--whole" in options else PLANTED_SEEDS
        result = fuzz(*options, "--seeds", seeds, "--json", planted_bug=name)
        self.assertEqual(result.returncode, 1, f"{name}: not found in seeds {seeds}")
        seed = json.loads(result.stdout)["failed_seed"]
        self.assertIn(f"canopy-sim fuzz --seeds {seed}..{seed}", result.stderr)
        again = fuzz(*options, "--seeds", f"{seed}..{seed}", planted_bug=name)
        self.assertEqual(again.returncode, 1, "the printed command line does not show it again")


PLANTED = {bug: () for bug in (
    "activation-skipped", "tie-broken-wrongly", "lease-not-waited-for", "evicted-by-hearsay",
    "leave-not-pruned", "lost-forgotten", "right-not-checked", "word-not-repeated",
    "last-not-fetched", "anycast-retaken", "moves-forgotten")}
PLANTED["gap-not-told"] = ("--hard",)  # there are few gaps where all keeps within its bounds
PLANTED |= {bug: ("--whole",) for bug in (
    "drop-not-told", "refusal-ignored", "share-not-queued", "stamp-ignored",
    "route-not-drained", "frame-overtakes", "hole-ignored", "tail-not-fetched",
    "welcome-ignored")}
PLANTED |= {bug: ("--turnover",) for bug in ("copies-not-passed-on", "transients-counted")}
for bug, options in PLANTED.items():
    setattr(Fuzz, "test_the_planted_bug_is_found_" + bug.replace("-", "_"),
            lambda self, bug=bug, options=options: self.check_planted(bug, *options))


if __name__ == "__main__":
    unittest.main()
