"""The checker of `scripts/chaos everyday` finds each violation and accepts every legal history."""

import argparse
import math
import unittest
import zlib
from types import SimpleNamespace

from harness.chaos.everyday import memory, payloads, promises
from harness.chaos.everyday.ledger import (Account, Delivery, Excuse, Period, Publish, Report,
                                           Subscription, check)
from harness.chaos.everyday.scenario import seeds
from harness.chaos.everyday.stages import Stage
from harness.chaos.everyday.testbed import Host


def step(**more):
    return Subscription(**{"name": "step", "active": Period(0), **more})


class LedgerTest(unittest.TestCase):
    """Message N is published at N s, and is acknowledged half a second later."""

    def setUp(self):
        self.publishes = [Publish(n, "p", "eu", "text", n, n, n + 0.5) for n in (1, 2, 3)]

    def account(self, numbers, *path):
        return Account(self.publishes, list(path or [step()]), [Delivery(n, n, 9) for n in numbers])

    def found(self, numbers, *path):
        return [each.kind for each in check([self.account(numbers, *path)], [])]

    def test_each_message_once_and_in_order(self):
        self.assertEqual(self.found([1, 2, 3]), [])
        self.assertEqual(self.found([1, 2]), ["lost"])
        self.assertEqual(self.found([1, 2, 3, 2]), ["duplicated"])
        self.assertEqual(self.found([1, 3, 2]), ["reordered"])
        self.assertEqual(self.found([1, 2, 3, 4]), ["unexpected"])

    def test_a_changed_payload(self):
        self.publishes[1].checksum = 7
        self.assertEqual(self.found([1, 2, 3]), ["changed"])

    def test_an_unacknowledged_message_may_come_late_or_never_but_not_twice(self):
        self.publishes[0].end = math.inf
        self.assertEqual(self.found([2, 3]), [])
        self.assertEqual(self.found([2, 3, 1]), [])
        self.assertEqual(self.found([1, 2, 3, 1]), ["duplicated"])

    def test_a_message_is_owed_if_the_whole_path_was_active_throughout_its_publish(self):
        path = step(active=Period(1.2)), step(active=Period(0, 3.2))
        self.assertEqual(self.found([2], *path), [])
        self.assertEqual(self.found([1, 3], *path), ["lost"])

    def test_a_filter(self):
        self.publishes[1].subject = "us"
        self.assertEqual(self.found([1, 3], step(subject="eu")), [])
        self.assertEqual(self.found([1, 2, 3], step(subject="eu")), ["unexpected"])

    def test_a_report_alone_excuses_nothing(self):
        self.assertEqual(self.found([1, 3], step(reports=[Report(3, 1)])), ["lost"])

    def test_an_excuse_needs_a_later_report_from_the_same_subscription(self):
        away = step(excuses=[Excuse(Period(2, 2.7))], reports=[Report(1, 0)])
        self.assertEqual(self.found([1, 3], away, step(reports=[Report(3, 0)])),
                         ["unreported loss"])
        away.reports.append(Report(3, 0))
        self.assertEqual(self.found([1, 3], away), [])

    def test_an_excuse_covers_only_its_period(self):
        away = step(excuses=[Excuse(Period(2, 2.7), needs_report=False)])
        self.assertEqual(self.found([1, 3], away), [])
        self.assertEqual(self.found([1], away), ["lost"])

    def test_a_reported_count_must_be_right(self):
        for count, expected in (1, ["wrong counter"]), (2, []), (3, ["wrong counter"]):
            away = step(excuses=[Excuse(Period(0))], reports=[Report(3, count)])
            self.assertEqual(self.found([3], away), expected)

    def test_repeats_are_allowed_only_in_their_period(self):
        path = step(repeats=[Period(2, 2.7)]), step()
        self.assertEqual(self.found([1, 2, 3, 2], *path), [])
        self.assertEqual(self.found([1, 2, 3, 3], *path), ["duplicated"])

    def test_one_unordered_step_frees_the_order(self):
        self.assertEqual(self.found([3, 2, 1], step(keeps_order=False), step()), [])

    def test_only_an_ordered_group_orders_different_publishers(self):
        self.publishes[1].publisher = "other"
        accounts = [self.account([1, 2, 3]), self.account([2, 1, 3])]
        self.assertEqual(check(accounts, []), [])
        for publish in self.publishes:
            publish.mode = "ordered"
        self.assertEqual([each.kind for each in check(accounts, [])], ["reordered"])

    def test_a_violation_names_the_operation_and_the_message(self):
        found, = check([self.account([1, 3])], [(0, "watch"), (1.7, "restart"), (2.7, "drain")])
        self.assertRegex(found.detail, r"^\[restart\] .* #2$")


class PromisesTest(unittest.TestCase):
    def test_a_bridge_is_excused_only_if_all_memory_of_its_messages_ends(self):
        for mode, daemons, stopped, database, excused in (
                ("joined", 1, 1, False, False), ("joined", 2, 1, False, False),
                ("joined", 2, 2, False, True),
                ("joined", 2, 1, True, False), ("ordered", 2, 1, False, False),
                ("ordered", 2, 2, True, True), ("durable", 2, 2, False, False)):
            hosts = [Host(each, True) for each in range(daemons)]
            queue = Stage("queue", "q", hosts[0], parent=Stage("group", "g", hosts[0], mode),
                          path=[step()])
            promises.hosts_stop_under_bridge(queue, Period(0), hosts[:stopped], SimpleNamespace(
                hosts=hosts, gateways=hosts, database=database))
            self.assertEqual(bool(queue.path[0].excuses), excused, (mode, daemons, stopped))


class MemoryTest(unittest.TestCase):
    def test_steady_or_late_growth_fails(self):
        self.assertFalse(memory.levels_off([20 + n / 20 for n in range(100)]))
        self.assertFalse(memory.levels_off([20] * 80 + [25] * 20))

    def test_warming_up_cycles_and_spikes_pass(self):
        self.assertTrue(memory.levels_off([min(n, 50) for n in range(100)]))
        self.assertTrue(memory.levels_off([20 + n % 50 for n in range(100)]))
        self.assertTrue(memory.levels_off([20] * 98 + [90] * 2))


class InputsTest(unittest.TestCase):
    def test_every_kind_of_payload_is_recognized(self):
        for kind in payloads.WEIGHTS:
            message = payloads.make(17, kind, 40)
            self.assertEqual(payloads.identify(message.data, message.headers.get("n", ""), 0),
                             (17, zlib.crc32(message.data), 0))
            self.assertEqual(len(message.data) == 2 ** 20, "largest" in kind)

    def test_seeds(self):
        self.assertEqual(seeds("7,1-3"), [7, 1, 2, 3])
        for text in ("", "3-1", "1-", "x", "1-999999999999"):
            self.assertRaises(argparse.ArgumentTypeError, seeds, text)


if __name__ == "__main__":
    unittest.main()
