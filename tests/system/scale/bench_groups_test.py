#!/usr/bin/env python3
"""scripts/bench-groups. It mostly waits, so unlike the other benchmarks it can share a machine."""
import json
import subprocess
import sys
import unittest

from harness.paths import BIN, SOURCE

TIMEOUT_S = 180


class GroupsTest(unittest.TestCase):
    def test_groups_are_joined_counted_and_mended(self):
        result = subprocess.run(
            [sys.executable, "-B", SOURCE / "scripts/bench-groups", "--bin", BIN, "--groups", "2",
             "--groups", "30", "--daemons", "3", "--idle", "1", "--settle", "1", "--json"],
            capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        self.assertTrue(result.stdout, result.stderr)
        figures = json.loads(result.stdout)
        self.assertEqual(result.returncode, 1 if figures["misses"] else 0, result.stderr)
        self.assertEqual([ring["groups"] for ring in figures["results"]], [2, 30])
        for ring in figures["results"]:
            self.assertTrue(ring["repaired"])
            self.assertGreater(ring["join_messages"], 0)
            self.assertGreater(ring["memory_kib"], 0)


if __name__ == "__main__":
    unittest.main()
