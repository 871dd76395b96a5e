"""Messages between NATS clients keep their order, and depend only on the clients' own daemons."""

import signal
import unittest

from harness.clients.nats import Message, pub
from harness.process import suspend
from nats_case import ANONYMOUS, NatsCase
from support.waiting import until


class Routes(NatsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_ring(ANONYMOUS, first=("--data", cls.folder / "a"))

    def tree(self, group):
        return self.daemons[0].query("tree", group)

    def test_a_connection_gets_all_subjects_in_order_while_routes_change(self):
        filters = [f"job{n}" for n in range(8)] + ["w.*", "_INBOX.o", "work1 q", "work2 q"]
        subjects = [each.split()[0].replace("*", "x") for each in filters]
        readers = [self.client(number, *(f"SUB {each}{number if ' ' in each else ''} {sid}"
                                         for sid, each in enumerate(filters))) for number in (0, 1)]
        writer = self.client(0)
        for step in range(3):
            numbers = range(step * 6000, (step + 1) * 6000)
            writer.send(*(pub(subjects[n % len(subjects)], b"%d" % n) for n in numbers))
            self.background(step, "join", f"job{step}")
            self.client(2, f"SUB job{step + 1} 1").close()
            for reader in readers:
                self.assertEqual([int(reader.next().payload) for _ in numbers], list(numbers))

    def test_a_burst_to_many_ordered_groups_arrives_without_a_flush(self):
        groups = [f"burst{number}" for number in range(70)]
        for group in groups:
            self.canopy(0, "create", group, "--mode", "ordered")
        reader = self.client(1, *(f"SUB {group} {group}" for group in groups))
        self.client(0, *map(pub, groups)).send(*map(pub, groups * 3))
        self.assertCountEqual([reader.next().subject for _ in groups * 4], groups * 4)

    def test_overlapping_subscriptions_get_a_message_before_the_next(self):
        reader = self.client(1, "SUB both.x 1", "SUB both.> 2")
        self.client(0, *(pub("both.x", b"%d" % n) for n in range(50)))
        self.assertEqual([int(reader.next().payload) for _ in range(100)],
                         [n // 2 for n in range(100)])

    def test_the_tree_shows_the_routes_or_why_there_are_none(self):
        self.client(1, "SUB shown 1")
        reader = self.client(2, "SUB shown 1", "SUB wide.> 2")
        until(lambda: self.tree("shown")["path"]["path"] == "matches", "the root to be bypassed")
        self.assertEqual(self.tree("shown")["routes"], "direct")
        self.assertEqual(self.daemons[0].query("call", "path", "wide.x")["routed_patterns"],
                         ["wide.>"])
        self.assertCountEqual(
            [node["name"] for node in self.tree("shown")["nodes"] if node["routed"]], "bc")
        self.assertIn("publisher ──▶ b", self.canopy(0, "tree", "shown"))
        self.assertEqual(self.daemons[0].query(
            "publish", "shown", "one", "--ack", "members")["members"], 2)
        self.background(0, "join", "shown")
        tree = self.tree("shown")
        self.assertEqual((tree["routes"], tree["path"]["path"]), ("direct", "tree_and_matches"))
        self.canopy(0, "create", "shown")
        self.assertEqual(self.tree("shown")["routes"], "created")
        self.canopy(0, "publish", "shown", "two")
        self.assertEqual([reader.next().payload for _ in range(2)], [b"one", b"two"])

    def test_a_sole_publisher_does_not_need_the_root(self):
        self.canopy(0, "create", "sole")
        root = "abc".index(self.tree("sole")["nodes"][0]["name"])
        source, member = (root + 1) % 3, (root + 2) % 3
        join = self.background(member, "join", "sole")

        def holder():
            self.canopy(source, "publish", "sole", "early")
            return self.tree("sole")["sole_publisher"]

        self.assertEqual(until(holder, "the direct path"), "abc"[source])
        self.daemons[root].signal(signal.SIGSTOP)
        self.addCleanup(self.daemons[root].signal, signal.SIGCONT)
        self.assertIn(f"its root {'abc'[root]}", self.canopy(source, "publish", "sole", "late"))
        until(lambda: "late" in join.output(), "the message")

    def test_a_list_for_publishing_applies_at_once_and_a_listed_group_gets_no_route(self):
        early, writer = self.client(1, "SUB listed 1"), self.client(2)
        until(lambda: self.tree("listed")["routes"] == "direct", "the root to be bypassed")
        self.canopy(0, "create", "listed", "--allow-publish", "peer:a")
        self.assertIn("Permissions Violation", writer.flush(pub("listed", b"denied"))[0])
        self.canopy(0, "publish", "listed", "allowed")
        self.assertEqual(early.next().payload, b"allowed")
        self.canopy(0, "create", "closed", "--allow-publish", "peer:a")
        self.client(1, "SUB closed 1")
        until(lambda: self.tree("closed")["routes"] == "created", "the reason for the tree")

    def test_the_last_message_is_kept_also_after_the_subscriber_has_left(self):
        for subject, farewell in ("stays", []), ("leaves", ["UNSUB 1"]):
            reader = self.client(1, f"SUB {subject} 1")
            until(lambda: self.tree(subject)["routes"] == "direct", "the root to be bypassed")
            self.client(0, pub(subject, b"old"), pub(subject, b"new"))
            self.assertEqual([reader.next().payload for _ in range(2)], [b"old", b"new"])
            reader.flush(*farewell)
            self.assertEqual(self.canopy(2, "join", subject, "--last", "--count", "1"), "new\n")


class LateRoute(NatsCase):
    def test_the_last_message_is_right_after_a_routes_daemon_has_hung(self):
        self.start_ring(ANONYMOUS)
        reader = self.client(1, "SUB state 1", "SUB other 2")
        self.client(0, pub("state", b"old"))
        self.assertEqual(reader.next().payload, b"old")
        self.background(2, "join", "state")
        self.canopy(0, "publish", "state", "new")
        self.assertEqual(reader.next().payload, b"new")
        suspend(self.daemons[1].process)
        self.client(0, pub("other", b"overdue"))
        self.daemons[1].signal(signal.SIGCONT)
        self.assertEqual(reader.next().payload, b"overdue")
        self.assertEqual(self.canopy(0, "join", "state", "--last", "--count", "1"), "new\n")


class HungDaemon(NatsCase):
    """The others do not give up on it, so whatever depends on it never completes."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_ring(ANONYMOUS, "--scribe-heartbeat", "40s", "--pastry-probe-timeout", "40s",
                       "--pastry-lease", "1min")

    def test_subjects_replies_and_new_inboxes_do_not_wait_for_it(self):
        subjects = [f"s{n}" for n in range(20)]
        responder = self.client(1, *(f"SUB {each} {each}" for each in subjects))
        asker = self.client(0)
        suspend(self.daemons[2].process)
        self.addCleanup(self.daemons[2].process.send_signal, signal.SIGCONT)
        for number, subject in enumerate(subjects):
            inbox = f"_INBOX{'_shop' * (number % 2)}.{number}"
            asker.send(f"SUB {inbox} {number}", pub(subject, b"ping", inbox))
            self.assertEqual(responder.next(), Message(subject, subject, b"ping", inbox))
            responder.send(pub(f"unheard.{number}"), pub(inbox, b"pong"))
            self.assertEqual(asker.next(), Message(inbox, str(number), b"pong"))


class FlowDrop(NatsCase):
    def test_a_client_that_does_not_read_holds_up_nobody_and_is_disconnected(self):
        self.start_ring(ANONYMOUS, "--flow", "drop", "--flow-period", "10min", names="ab")
        idle, healthy = self.client(1, "SUB > 1"), self.client(1, "SUB cpu 1")
        writer = self.client(0)
        for _ in range(100):
            writer.send(pub("cpu", bytes(600_000)))
            self.assertEqual(len(healthy.next().payload), 600_000)
        self.assertLess(len(list(iter(idle.next, ""))), 100)


if __name__ == "__main__":
    unittest.main()
