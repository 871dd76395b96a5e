"""canopy-sim subscriptions: what a peer sends does not grow with the ring."""

import json
import os
import subprocess
import unittest

from harness.paths import BIN

SIM = BIN / "canopy-sim"
FULL = os.environ.get("CANOPY_TEST_FULL") == "1" and not os.environ.get("CANOPY_SANITIZE")
SIZES = (100, 400) if FULL else (30, 120)


def simulate(*options):
    return subprocess.run([str(SIM), "subscriptions", "--json", *options], capture_output=True,
                          text=True, timeout=550, check=False)


class Subscriptions(unittest.TestCase):
    def measure(self, workload, *options, sizes=SIZES):
        result = simulate("--workload", workload, "--peers", ",".join(map(str, sizes)), *options)
        self.assertEqual(result.returncode, 0, result.stderr)
        rows = [json.loads(line) for line in result.stdout.splitlines()]
        self.assertEqual([row["peers"] for row in rows], list(sizes))
        return rows

    def test_agents_cost_each_peer_the_same_in_a_ring_of_four_times_the_size(self):
        small, large = self.measure("agents")
        self.assertLessEqual(large["messages_per_peer"], 1.2 * small["messages_per_peer"])
        self.assertLessEqual(large["messages_per_peer"], 1500)
        self.assertLessEqual(large["ready_seconds"], 5)
        self.assertEqual(large["rounds_incomplete"], 0)
        plain, = self.measure("groups", sizes=SIZES[1:])
        self.assertLessEqual(large["idle_messages_per_second"],
                             plain["idle_messages_per_second"] + 2)
        self.assertLessEqual(large["links_per_peer"], plain["links_per_peer"] + 10)

    def test_the_text_agrees_with_the_json(self):
        row, = self.measure("agents", sizes=[8])
        text = subprocess.check_output(
            [SIM, "subscriptions", "--workload", "agents", "--peers", "8"], text=True, timeout=550)
        self.assertIn(f"8 peers, {row['subscriptions']} subscriptions", text)
        self.assertIn(f"in {row['rounds']} rounds, of which 0 missed", text)

    def test_one_pattern_takes_two_rounds_and_at_most_four_if_a_group_matches(self):
        for workload, per_peer in ("pattern", 4), ("matched", 8):
            for row in self.measure(workload):
                self.assertLessEqual(row["messages_added"], per_peer * row["peers"] + 200)

    def test_rounds_do_not_grow_with_the_rate_of_changes(self):
        slow, fast = (self.measure("churn", "--rate", rate, "--seconds", "2", sizes=SIZES[1:])[0]
                      for rate in ("100", "500"))
        self.assertLessEqual(fast["rounds"], 1.2 * slow["rounds"])
        self.assertEqual(fast["entries_per_peer"], 0)

    def test_agents_start_right_after_a_tenth_of_the_peers_have_crashed(self):
        row, = self.measure("agents", "--kill", "6", sizes=(60,))
        self.assertLessEqual(row["messages_per_peer"], 2500)

    def test_overloaded_peers_send_hardly_more_bytes(self):
        # The seeds differ in how many children the root of the table's tree has.
        for seed in "3", "5":
            with self.subTest(seed=seed):
                usual, overloaded = (
                    self.measure("agents", "--seed", seed, "--message-cost", cost,
                                 sizes=SIZES[1:])[0] for cost in ("0", "2500" if FULL else "4000"))
                self.assertGreater(overloaded["ready_seconds"], 10 * usual["ready_seconds"])
                self.assertLessEqual(overloaded["bytes_added_per_peer"],
                                     1.3 * usual["bytes_added_per_peer"])

    def test_wrong_usage_is_explained(self):
        for options, text in [(["--peers", "1"], "--peers"), (["--peers", "50,"], "--peers"),
                              (["--workload", "all"], "--workload"),
                              (["--peers", "10", "--kill", "6"], "--kill")]:
            result = simulate(*options)
            self.assertEqual(result.returncode, 2)
            self.assertIn(text, result.stderr)


if __name__ == "__main__":
    unittest.main()
