#!/usr/bin/env python3
"""Files recover on limited links. scripts/bench-files compares every copy with its source."""

import json
import subprocess
import sys
import unittest

from harness.command import NOT_ALLOWED
from harness.full_run import full_only
from harness.paths import BIN, SOURCE


class FilesOnLinks(unittest.TestCase):
    def bench(self, flags):
        command = [sys.executable, "-B", SOURCE / "scripts/bench-files", "--bin", BIN, "--json"]
        result = subprocess.run([*command, *flags.split()], capture_output=True, text=True)
        if result.returncode == NOT_ALLOWED:
            self.skipTest(result.stderr)
        self.assertEqual(result.returncode, 0, result.stderr)
        return json.loads(result.stdout.splitlines()[-1])

    def test_a_killed_receiver_and_a_second_send_move_only_what_is_missing(self):
        run = self.bench("--rows recovery --hosts 4 --megabytes 20 --rate 100")
        self.assertLess(run["fetched_after_kill"], 0.5)
        self.assertLess(run["moved_by_resend"], 0.05)

    @full_only
    def test_distant_hosts_with_packet_loss_share_one_copy(self):
        run = self.bench("--rows world --megabytes 5 --loss 0.5")
        self.assertLess(run["sent_copies"], 3)


if __name__ == "__main__":
    unittest.main()
