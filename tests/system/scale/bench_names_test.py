#!/usr/bin/env python3
"""The workloads and figures of `scripts/bench names`."""

import unittest
from dataclasses import replace

from bench_runs import bench
from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.measure import ROWS
from harness.bench.links.names.workload import make_workload


def workload(row):
    return make_workload(ROWS[row], 1)


class WorkloadTest(unittest.TestCase):
    def test_the_fixed_rows_offer_the_load_evenly(self):
        self.assertEqual(workload("feed-200").messages, [(0, name) for name in range(200)] * 30)
        self.assertEqual(workload("feed-200").subscribers, [list(range(1, 12))] * 200)
        self.assertEqual(workload("each").messages, [(host, host) for host in range(12)] * 500)
        self.assertEqual(list(map(len, workload("subsets-40").subscribers)), [6] * 40)
        self.assertEqual(workload("shared").messages, [(host, 0) for host in range(4)] * 2125)
        self.assertEqual(workload("shared").subscribers, [list(range(4, 12))])


class LedgerTest(unittest.TestCase):
    """One message a second goes to two names in turn. Host 1 gets each at once."""

    row = replace(ROWS["feed-200"], hosts=3, names=2, rate=0.032, load=0.5, seconds=10)

    def check(self, arrivals, expected, sent=10, by_connection=False, cut_off=False,
              delay=lambda number: 0.25, edit=lambda payload: payload):
        ledger = Ledger(self.row, make_workload(self.row, 1), by_connection)
        payloads = [ledger.publish(number, number + 0.125) for number in range(sent)]
        for number, payload in enumerate(payloads):
            ledger.deliver(1, payload, number + 0.125)
        for number in arrivals:
            ledger.deliver(2, edit(payloads[number]), number + delay(number))
        figures = ledger.close(20, cut_off)
        expected = dict.fromkeys([*ledger.faults, "pending", "unsent"], 0) | expected
        self.assertEqual({key: figures[key] for key in expected}, expected)

    def test_latency_counts_from_the_schedule_and_leaves_out_the_warm_up(self):
        self.check(range(10), {"share": 0.5, "p99_s": 0.25, "deliveries_expected": 20},
                   delay=lambda number: max(0.25, 5 - number))

    def test_the_slowest_subscriber_decides_the_share(self):
        self.check(range(10), {"share": 0.25, "share_mean": 0.375, "p99_s": 9},
                   delay=lambda number: number)

    def test_order_is_per_name_or_per_connection(self):
        self.check([1, 0, *range(2, 10)], {})
        self.check([1, 0, *range(2, 10)], {"reordered": 1}, by_connection=True)
        self.check([2, 1, 0, *range(3, 10)], {"reordered": 1})

    def test_tells_lost_from_pending_and_unsent(self):
        self.check(range(1, 9), {"lost": 2})
        self.check(range(1, 9), {"lost": 1, "pending": 1, "p99_s": 11}, cut_off=True)
        self.check(range(8), {"unsent": 2, "share": 0.25, "p99_s": 12}, sent=8)

    def test_finds_duplicates_and_damage(self):
        self.check([*range(10), 3], {"duplicates": 1})
        self.check([0], {"malformed": 1, "lost": 10}, edit=lambda payload: payload[:-1] + b"!")


class RunTest(unittest.TestCase):
    def test_the_names_of_all_hosts_reach_native_and_nats_clients(self):
        runs = bench("names --rows each --systems canopy,libnats --hosts 3 --load 0.08 "
                     "--seconds 0.5 --warm-up 0")
        self.assertEqual([(run["published"], run["deliveries_expected"]) for run in runs],
                         [(25, 50)] * 2)

    def test_a_refused_publish_fails_the_row(self):
        (run,) = bench("names --rows each --systems canopy --hosts 2 --load 0.08 --seconds 0.2 "
                       "--warm-up 0", "--daemon-flags=--limit-payload 500", status=1)
        self.assertEqual((run["refused"], run["lost"], run["share"]), (10, 0, 0))


if __name__ == "__main__":
    unittest.main()
