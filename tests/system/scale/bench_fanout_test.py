"""The arithmetic and the verdicts of scripts/bench-fanout, on made-up rounds."""

import unittest

from harness.bench.fanout.measure import count_distinct
from harness.bench.fanout.report import FAULTS, MEDIANS, format_summary, summarize
from harness.bench.fanout.rows import ROWS


def run(rate=1, **figures):
    return {**dict.fromkeys(MEDIANS, 1), **dict.fromkeys(FAULTS, 0), "shares": [1],
            "deliveries_per_s": rate, **figures}


def verdicts(row, **rounds):
    targets = summarize(ROWS[row], rounds, {})["systems"]["ordered"]["targets"]
    return [(target["value"], target["met"]) for target in targets]


class ReportTest(unittest.TestCase):
    def test_takes_the_median_of_each_rounds_ratio_to_the_faster_competitor(self):
        self.assertEqual(verdicts("small-10", nats=[run(10)] * 3, tcp=[run(99)] * 3,
                                  zenoh=[run(20), run(60), run(10)],
                                  ordered=[run(1), run(90), run(30)]), [(1.5, True)])

    def test_compares_nats_clients_with_one_server_and_with_a_cluster(self):
        rounds = {"nats": [run(10)], "nats-3": [run(9)], "libnats": [run(8)]}
        self.assertIn("ratio 0.80 (target >= 0.75) met; of the cluster 0.89 (target >= 1.0) MISSED",
                      format_summary(summarize(ROWS["nats-requests-1"], rounds, {})))

    def test_a_fault_in_one_round_misses_the_target(self):
        for fault in FAULTS:
            rounds = [run(9), run(9), run(9, **{fault: 1})]
            self.assertEqual(verdicts("small-10", nats=[run()], ordered=rounds), [(9, False)])

    def test_compares_tls_with_plain_links(self):
        summary = summarize(ROWS["small-10"], {"best-effort": [run(10)], "tls": [run(6)]}, {})
        self.assertIn("TLS/plain 0.60 (target >= 0.7) MISSED", format_summary(summary))

    def test_compares_with_another_build_by_throughput_or_at_a_fixed_rate_by_latency(self):
        rounds = {"ordered": [run(9, p50_ms=1)], "old-ordered": [run(10, p50_ms=2)]}
        self.assertEqual(verdicts("small-10", **rounds), [(0.9, False)])
        self.assertEqual(verdicts("latency", **rounds), [(2, True)])

    def test_latency_and_shares_have_upper_bounds(self):
        self.assertEqual(verdicts("latency", nats=[run()], ordered=[run(p50_ms=3)]), [(3, False)])
        summary = summarize(ROWS["latency"], {"nats": [run()], "best-effort": [run(p99_ms=2)]}, {})
        self.assertIn("p50/nats 1.00 (target <= 1.2) met; p99/nats 2.00 (target <= 1.5) MISSED",
                      format_summary(summary))
        rounds = [run(shares=[0.5, 0.5]), run(shares=[0.25, 0.75])]
        self.assertEqual(verdicts("publishers", ordered=rounds), [(3, False)])

    def test_compares_a_burst_with_the_same_requests_in_turn(self):
        summary = summarize(ROWS["burst"], {"best-effort": [run(10)], "in-turn": [run(20)]}, {})
        self.assertIn("burst/in turn 2.00 (target <= 1.5) MISSED", format_summary(summary))

    def test_a_message_that_two_workers_got_counts_once(self):
        self.assertEqual(count_distinct(["0011", "10010", "0"]), 3)

    def test_order_is_checked_per_group_but_across_the_names_of_a_pattern(self):
        lanes = [ROWS[row].order_lanes()
                 for row in ("small-10", "many-groups", "pattern", "anycast", "burst")]
        self.assertEqual(lanes, [1, 1000, 1, 0, 1])

    def test_failed_and_skipped_competitors_give_no_verdict(self):
        rounds = {"nats": [run(), {"error": "crashed"}], "ordered": [run()]}
        text = format_summary(summarize(ROWS["small-10"], rounds, {"zenoh": "absent"}))
        self.assertIn("error: crashed", text)
        self.assertIn("skipped: absent", text)
        self.assertNotIn("target", text)


if __name__ == "__main__":
    unittest.main()
