#!/usr/bin/env python3
"""Transfers deliver their data over a link with delay. scripts/bench-transfers compares it."""

import json
import subprocess
import sys
import unittest

from harness.command import NOT_ALLOWED
from harness.paths import BIN, SOURCE


class TransfersTest(unittest.TestCase):
    def test_the_data_arrives_with_many_requests_in_flight(self):
        rows = ["to-one-wait", "forwarded-send", "migrate-here", "server-receive", "server-backup"]
        result = subprocess.run(
            [sys.executable, "-B", SOURCE / "scripts/bench-transfers", "--bin", BIN, "--json",
             "--rows", ",".join(rows), "--round-trip", "20", "--rate", "200", "--seconds", "0.25",
             "--message-bytes", "4000"], capture_output=True, text=True)
        if result.returncode == NOT_ALLOWED:
            self.skipTest(result.stderr)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        self.assertEqual([json.loads(line)["row"] for line in result.stdout.splitlines()], rows)


if __name__ == "__main__":
    unittest.main()
