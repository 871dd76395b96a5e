#!/usr/bin/env python3
"""Transfers deliver their data over a link with delay. `scripts/bench transfers` compares it."""

import unittest

from bench_runs import bench
from harness.full_run import FULL, full_only


class TransfersTest(unittest.TestCase):
    def bench(self, rows, flags):
        runs = bench(f"transfers --rows {','.join(rows)} {flags}")
        self.assertEqual([run["row"] for run in runs], rows)

    def test_the_data_arrives_with_many_requests_in_flight(self):
        rows = ["to-one-wait", "forwarded-send", "migrate-here", "server-receive", "server-backup"]
        seconds = 0.25 if FULL else 0.1  # 1,562 or 625 messages
        self.bench(rows, f"--round-trip 20 --rate 200 --seconds {seconds} --message-bytes 4000")

    @full_only
    def test_shared_work_arrives_once_although_each_message_takes_seconds(self):
        self.bench(["queue-group", "to-one"],
                   "--hosts 4 --round-trip 200 --rate 5 --seconds 6 --message-bytes 900000")

    @full_only
    def test_large_queue_messages_do_not_time_out_behind_each_other(self):
        self.bench(["forwarded-send"], "--rate 5 --seconds 8 --message-bytes 250000")
        self.bench(["forwarded-receive"], "--rate 7 --seconds 12 --message-bytes 250000")

    def test_subscribers_merge_the_overtaking_multicasts_of_concurrent_publishers(self):
        self.bench(["shared-log"], "--hosts 5 --rate 20 --seconds 2")


if __name__ == "__main__":
    unittest.main()
