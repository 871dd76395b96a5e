"""Daemons with thousands of groups, through scripts/bench-group-faults. Times are not checked."""

import json
import subprocess
import sys
import unittest

from harness.paths import BIN, SOURCE


class GroupFaultsTest(unittest.TestCase):
    def test_a_clean_shutdown_reports_no_loss(self):
        for mode in ("best-effort", "ordered"):
            with self.subTest(mode=mode):
                result = subprocess.run(
                    [sys.executable, "-B", SOURCE / "scripts/bench-group-faults", "--bin", BIN,
                     "--scenarios", "shutdown", "--groups", "2000", "--mode", mode,
                     "--seconds", "3.5", "--json"],
                    capture_output=True, text=True, timeout=180, check=False)
                self.assertTrue(result.stdout, result.stderr)
                figures = json.loads(result.stdout)
                self.assertEqual([figures[name] for name in (
                    "groups", "losses_reported", "messages_missing", "healthy_declared_dead")],
                    [2000, 0, 0, 0])


if __name__ == "__main__":
    unittest.main()
