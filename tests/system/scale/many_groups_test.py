"""A daemon that subscribes to thousands of groups loses a neighbour. Times are not checked.

tests/sim/cluster checks the idle traffic of such groups, and the repair of their copies.
"""

import signal
import time
import unittest

from harness.clients.groups import post_to_each
from harness.cluster.daemon import ANY_PORT
from harness.cluster.ring import Ring
from harness.full_run import FULL, full_only
from harness.paths import BIN, temporary_folder
from harness.process import Process
from harness.waiting import wait_until

GROUPS_PER_CLIENT = 10_000
PUBLISHED = 100
WATCH_S = 12 if FULL else 3.5  # for wrong evictions and loss reports to appear


class ManyGroups(unittest.TestCase):
    def start(self, groups, mode="best-effort"):
        self.ring = Ring(BIN, self.enterContext(temporary_folder()))
        self.addCleanup(lambda: [daemon.kill() for daemon in self.ring.daemons])
        self.ring.console = ANY_PORT
        self.ring.start(4)
        self.publisher, self.bystander, self.subscriber, self.neighbour = self.ring.daemons
        self.groups = [f"room{number}" for number in range(groups)]
        if mode == "ordered":
            post_to_each(self.publisher, self.groups, "create?mode=ordered")
        self.clients = []
        for first in range(0, groups, GROUPS_PER_CLIENT):
            share = self.groups[first:first + GROUPS_PER_CLIENT]
            self.clients.append(self.enterContext(Process(
                self.ring.folder / f"{first}", self.subscriber.client("--json", "join", *share))))
            wait_until(lambda: self.clients[-1].output().count('"joined"') == len(share), "joins")

    def count(self, event):
        return sum(client.output().count(f'"event":"{event}"') for client in self.clients)

    def deaths(self):
        return [line for daemon in self.ring.daemons if daemon is not self.neighbour
                for line in daemon.output().splitlines() if "declared dead" in line]

    def assert_the_others_carry_on(self):
        end = time.monotonic() + WATCH_S
        while time.monotonic() < end:
            route = self.bystander.query("route", "--name", self.subscriber.name)
            self.assertEqual(route["root"]["name"], self.subscriber.name)
            time.sleep(0.2)
        wait_until(lambda: all(group["attached"] for group in
                               self.subscriber.query("groups")["groups"] if group["member"]),
                   "the repair of every tree")
        post_to_each(self.publisher, self.groups[::len(self.groups) // PUBLISHED], "messages")
        wait_until(lambda: self.count("message") == PUBLISHED, "every message")
        self.assertEqual([line for line in self.deaths() if self.neighbour.name not in line], [])

    def assert_a_shutdown_reports_no_loss(self, mode):
        self.start(10_000 if FULL else 2000, mode)
        self.assertTrue(self.neighbour.terminate())
        self.assert_the_others_carry_on()
        self.assertEqual((self.count("lost"), self.count("gap")), (0, 0))

    @full_only
    def test_a_shutdown_with_best_effort_groups(self):
        self.assert_a_shutdown_reports_no_loss("best-effort")

    def test_a_shutdown_with_ordered_groups(self):
        self.assert_a_shutdown_reports_no_loss("ordered")

    def test_a_kill(self):
        self.start(100_000 if FULL else 1000)
        self.neighbour.kill()
        wait_until(self.deaths, "the eviction")
        self.assert_the_others_carry_on()

    @full_only
    def test_a_pause(self):
        self.start(100_000)
        self.neighbour.signal(signal.SIGSTOP)
        wait_until(self.deaths, "the eviction")
        self.neighbour.signal(signal.SIGCONT)
        self.assert_the_others_carry_on()


if __name__ == "__main__":
    unittest.main()
