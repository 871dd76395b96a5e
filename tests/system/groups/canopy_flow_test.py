"""Flow control through real daemons: bursts, slow and stopped subscribers, and shared work.

With CANOPY_TEST_FULL=1 the transfers have their full size, and the test prints their figures.
"""

import collections
import itertools
import os
import signal
import time
import unittest

from harness.process import suspend
from support.daemon_case import add_daemon
from support.flow_case import FULL, FlowCase
from support.waiting import DEADLINE_S, until

KEPT_MESSAGES_MIB = 64  # the default of --limit-kept-messages, which these bursts fill
# Only a full run repeats these tests through --server, and it uses medium sizes for that.
QUICK = not FULL and not os.environ.get("CANOPY_TEST_REMOTE")


class BurstTest(FlowCase):
    def transfer(self, count, width, *options):
        lines = self.lines(count, width)
        subscribers = [self.subscribe(daemon, "--count", count, "--fail-on-loss")
                       for daemon in self.ring.daemons[1:]]
        began = time.monotonic()
        said = self.finish(self.publish(self.first, lines, *options))
        took = time.monotonic() - began
        for subscriber in subscribers:
            self.assert_received(subscriber, lines)
        lines.unlink()
        if FULL:
            peak = max(daemon.memory_mib("VmHWM") for daemon in self.ring.daemons)
            print(f"{count} lines of {width} B {' '.join(options)}: {took:.1f} s, {peak:.0f} MiB")
            self.assertLess(peak, 96 + KEPT_MESSAGES_MIB)
        return said

    def test_every_line_arrives_at_each_ack_level(self):
        count = 1_000_000 if FULL else 30_000 if QUICK else 100_000
        said = self.transfer(count, 100, "--require", "3")
        self.assertIn("each to at least 3 members, which is all", said)
        for lines in [count, 10 * count] if FULL else [count]:
            for ack in "none", "root":
                self.transfer(lines, 100, "--ack", ack)

    def test_large_lines_arrive(self):
        self.transfer(1000 if QUICK else 3000, 10_000)

    def test_ordered_group_loses_nothing_beyond_its_history(self):
        self.canopy(self.first, "create", self.group, "--mode", "ordered")
        self.transfer(150 if QUICK else 300, 200_000)
        self.transfer(30_000 if QUICK else 100_000, 0, "--require", "3")


class SlowSubscriberTest(FlowCase):
    def slow_consumers(self):
        return {slow["name"]: slow["state"]
                for node in self.ask(self.first, "tree", self.group)["nodes"]
                for slow in node["slow_consumers"]}

    def read_slowly(self, subscriber, size, seconds):
        data = b""
        for _ in range(seconds * 10):
            data += subscriber.stdout.read(size)
            time.sleep(0.1)  # sets the reader's rate
        return data

    def check_publisher_waits(self, bytes_per_tenth, *options):
        lines = self.lines(600_000, 6)
        reader = self.subscribe(self.last, "--count", 600_000, "--fail-on-loss", "--name", "slow",
                                *options, pipe=True)
        publisher = self.publish(self.first, lines, "--timeout", "2")
        data = self.read_slowly(reader, bytes_per_tenth, 12 if FULL else 3)
        self.assertIsNone(publisher.poll())
        self.assertNotEqual(self.slow_consumers().get("slow"), "lagging")
        self.assertTrue(data + reader.stdout.readall() == lines.read_bytes())
        self.finish(publisher)

    def test_auto_waits_for_5000_short_lines_a_second(self):
        self.check_publisher_waits(500 * 7)

    def test_wait_waits_for_ten_lines_a_second(self):
        self.check_publisher_waits(7, "--flow", "wait")

    def test_stopped_subscriber_is_named_and_delays_only_its_group_once(self):
        lines = self.lines(200_000)
        stopped = self.subscribe(self.last, "--name", "asleep", "--fail-on-loss")
        suspend(stopped)
        before = self.counter(self.last, "flow.subscribers_lagging")
        for turn in "first", "second":
            groups = "other", self.group
            readers = [self.subscribe(self.last, "--count", 200_000, "--fail-on-loss", group=group)
                       for group in groups]
            began = time.monotonic()
            publishers = [self.publish(self.first, lines, group=group) for group in groups]
            for group, publisher in zip(("other", "own"), publishers):
                self.finish(publisher)
                print(f"stopped subscriber, {turn} burst, {group} group: "
                      f"{time.monotonic() - began:.2f} s")
            for reader in readers:
                self.assert_received(reader, lines)
        self.assertEqual(self.counter(self.last, "flow.subscribers_lagging"), before + 1)
        self.assertIn("[lagging: asleep]", self.canopy(self.first, "tree", self.group))
        self.assertIn("subscriber 'asleep' is lagging", self.last.log.read_text())
        stopped.send_signal(signal.SIGCONT)
        self.assertEqual(stopped.wait(DEADLINE_S), 1)
        self.assertIn("reads too slowly", stopped.err.read_text())

    def test_limiting_subscriber_is_named_and_releases_the_group_when_it_leaves(self):
        stuck = self.subscribe(self.last, "--name", "stuck", "--flow", "wait", pipe=True)
        publisher = self.publish(self.first, self.lines(200_000))
        until(lambda: self.slow_consumers() == {"stuck": "limiting"}, "the tree to name it")
        stuck.kill()
        self.finish(publisher)

    def test_group_with_flow_drop_overrides_wait(self):
        self.canopy(self.first, "create", self.group, "--flow", "drop")
        self.subscribe(self.last, "--name", "stuck", "--flow", "wait", pipe=True)
        self.assertEqual(self.publish(self.first, self.lines(200_000)).wait(25), 0)
        self.assertEqual(self.slow_consumers().get("stuck"), "lagging")


class SharedWorkTest(FlowCase):
    def shares(self, count, *options):
        said = self.finish(self.publish(self.first, self.lines(count, 0), "--to-one", *options))
        return collections.Counter(said.split())

    def test_equally_busy_workers_get_similar_shares(self):
        workers = [self.subscribe(daemon, pipe=True) for daemon in self.ring.daemons[1:]]
        shares = self.shares(300)
        done = []
        for daemon, worker in zip(self.ring.daemons[1:], workers):
            self.assertGreater(shares[daemon.name], 50, shares)
            done += [int(worker.stdout.readline()) for _ in range(shares[daemon.name])]
        self.assertEqual(sorted(done), list(range(300)))

    def test_worker_with_a_backlog_is_passed_over(self):
        self.subscribe(self.ring.daemons[1], pipe=True)
        self.subscribe(self.last)
        self.assertGreater(self.shares(3000)[self.last.name], 2000)

    def test_worker_takes_no_more_than_its_count_or_prefetch(self):
        counting = self.subscribe(self.ring.daemons[1], "--count", 2)
        prefetching = self.ring.daemons[2]
        self.subscribe(prefetching, "--prefetch", 3, pipe=True)
        before = self.counter(prefetching, "tree.anycasts_taken")
        publisher = self.publish(self.first, self.lines(300, 0), "--to-one", "--wait",
                                 "--timeout", "30")
        # A worker without a limit could take the whole burst before these have their turns.
        self.assertEqual(counting.wait(DEADLINE_S), 0)
        until(lambda: self.counter(prefetching, "tree.anycasts_taken") >= before + 3,
              "a full prefetch")
        self.subscribe(self.last)
        self.assertEqual(collections.Counter(self.finish(publisher).split()),
                         {"peer-2": 2, "peer-3": 3, "peer-4": 295})


class DeepTreesTest(FlowCase):
    @classmethod
    def start_daemons(cls):
        narrow = ["--digit-bits", "1", "--leaf-set", "2"]
        first = add_daemon(cls.ring, narrow)
        for number in range(2, 17):
            cls.ring.add(number, [*narrow, "--join", first.address])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def is_deep(self, group):
        distant = (daemon for daemon in self.ring.daemons
                   if len(self.ask(daemon, "route", "--group", group)["hops"]) >= 3)
        return len(list(itertools.islice(distant, 2))) == 2

    def test_saturated_groups_cross_the_same_links(self):
        wanted, count = (4, 20_000) if QUICK else (8, 500_000 if FULL else 30_000)
        lines = self.lines(count)
        names = (f"deep-{number}" for number in range(200))
        groups, readers = [], []
        # Routes change with round-trip times, but a tree keeps its shape once it is built.
        for group in filter(self.is_deep, names):
            if len(groups) % 2 == 0:
                self.canopy(self.first, "create", group, "--mode", "ordered")
            joined = [self.subscribe(daemon, "--count", count, "--fail-on-loss", group=group,
                                     pipe=True) for daemon in self.ring.daemons]
            if max(node["depth"] for node in self.ask(self.first, "tree", group)["nodes"]) >= 3:
                groups.append(group)
                readers += joined
            if len(groups) == wanted:
                break
        self.assertEqual(len(groups), wanted)
        checks = [self.spawn(["cmp", lines], stdin=reader.stdout) for reader in readers]
        for publisher in [self.publish(daemon, lines, group=group)
                          for daemon, group in zip(self.ring.daemons, groups)]:
            self.finish(publisher)
        for reader, check in zip(readers, checks):
            self.assertEqual(check.wait(DEADLINE_S), 0, reader.err.read_text())
        for daemon in self.ring.daemons:
            self.assertEqual(self.counter(daemon, "ring.evictions"), 0)


if __name__ == "__main__":
    unittest.main()
