#!/usr/bin/env python3
"""The workloads and figures of the paced rows of scripts/bench-links."""

import unittest
from collections import Counter
from dataclasses import replace

from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.workload import make_workload
from harness.bench.links.rows import ROWS


def workload(row, seed=1, **changes):
    return make_workload(replace(ROWS[row], **changes), seed)


class WorkloadTest(unittest.TestCase):
    def test_the_fixed_rows_offer_the_load_evenly(self):
        self.assertEqual(workload("feed-200").messages, [(0, name) for name in range(200)] * 30)
        self.assertEqual(workload("feed-20").subscribers, [list(range(1, 12))] * 20)
        self.assertEqual(workload("each").messages, [(host, host) for host in range(12)] * 500)
        self.assertEqual(list(map(len, workload("subsets-40").subscribers)), [6] * 40)

    def test_mixes_repeat_and_cover_their_ranges(self):
        mixes = [workload("mix", seed, seconds=1) for seed in range(100)]
        self.assertEqual(mixes[7], workload("mix", 7, seconds=1))
        drawn = {key: {mix.parameters[key] for mix in mixes} for key in mixes[0].parameters}
        self.assertEqual(drawn["publishers"], set(range(1, 13)))
        self.assertEqual(drawn["rates"], {"equal", "Zipf"})
        self.assertTrue(1 in drawn["names"] and 300 < max(drawn["names"]) <= 500)
        self.assertEqual((min(drawn["subscribers_min"]), max(drawn["subscribers_max"])), (4, 11))
        for mix in mixes:
            self.assertEqual(len(set(mix.messages)), len({name for _, name in mix.messages}))
            self.assertFalse(any(host in mix.subscribers[name] for host, name in mix.messages))

    def test_sparse_and_shared_mixes_have_the_rates_that_they_state(self):
        mixes = [workload("mix", seed, names=2, sparse=True, shared_names=True)
                 for seed in range(30)]
        self.assertLess(min(mix.parameters["subscribers_min"] for mix in mixes), 4)
        for mix in mixes:
            self.assertEqual(len(set(mix.messages)), 2 * mix.parameters["publishers"])
            counts = Counter(name for _, name in mix.messages)
            self.assertAlmostEqual(counts[0] / counts[1],
                                   2 if mix.parameters["rates"] == "Zipf" else 1, delta=0.2)


class LedgerTest(unittest.TestCase):
    """One message a second goes to two names in turn. Host 1 gets each at once."""

    row = replace(ROWS["feed-1"], hosts=3, names=2, rate=0.032, load=0.5, seconds=10)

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


if __name__ == "__main__":
    unittest.main()
