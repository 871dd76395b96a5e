#!/usr/bin/env python3
"""Files recover on limited links. `scripts/bench files` compares every copy with its source."""

import unittest

from bench_runs import bench
from harness.full_run import full_only


class FilesOnLinks(unittest.TestCase):
    def test_a_killed_receiver_and_a_second_send_move_only_what_is_missing(self):
        (run,) = bench("files --rows recovery --hosts 4 --megabytes 20 --rate 100")
        self.assertLess(run["fetched_after_kill"], 0.5)
        self.assertLess(run["moved_by_resend"], 0.05)

    @full_only
    def test_distant_hosts_with_packet_loss_share_one_copy(self):
        (run,) = bench("files --rows world --systems canopy --megabytes 5 --loss 0.5")
        self.assertLess(run["sent_copies"], 3)


if __name__ == "__main__":
    unittest.main()
