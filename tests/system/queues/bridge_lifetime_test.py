"""A bridge loses no acknowledged message when it starts, stops, moves or is removed."""
import os
import signal
import time
import unittest

from harness.full_run import FULL, full_only
from bridge_case import LISTENERS, BridgeCase, bridge, by_nats, column, publish_numbers
from support.cluster_case import PostgresCase

MODES = ("best-effort", "ordered", "durable")
BATCH = 100 if FULL else 5


def restart_lone_gateway(test, restarts, messages_per_run):
    a = test.start("a", *LISTENERS, data=True)
    bridge(a, "nats")
    streams = [test.stream("a", "nats", send=by_nats, batch=BATCH)]
    for mode in MODES[:2]:
        bridge(a, mode, mode)
        streams.append(test.stream("a", mode, batch=BATCH))
    for _ in range(restarts):
        test.let_flow(streams, messages_per_run)
        test.assertEqual(a.stop(), 0)
        a.start()
    test.let_flow(streams, BATCH)
    test.assert_arrived(a, streams)


class Embedded(BridgeCase):
    def test_restarts_of_a_lone_gateway(self):
        restart_lone_gateway(self, *((20, 5000) if FULL else (2, 50)))

    def test_a_removal_stores_the_backlog(self):
        a, b = self.start("a", data=True), self.start("b")
        for mode in MODES:
            for publisher in (a, b) if FULL or mode == MODES[0] else (b,):
                with self.subTest(group := f"{mode}-{publisher.name}"):
                    bridge(a, group, mode)
                    publish_numbers(publisher, group, 5000)
                    a.cli("bridge", "remove", group, group)
                    self.assertEqual(a.depth(group), 5000)

    def test_a_removal_fails_while_the_backlog_cannot_be_stored(self):
        a = self.start("a", "--limit-queues-in-memory", "1MiB")
        bridge(a, "g")
        for _ in range(30):
            a.cli("publish", "g", "x" * 100_000)
        self.assertFalse(a.succeeds("bridge", "remove", "g", "g"))
        a.cli("publish", "g", "last")
        taken = []
        self.wait(lambda: taken.extend(a.take_all("g")) or len(taken) == 31)
        self.assertEqual(column(a, "lost"), [0])
        a.cli("bridge", "remove", "g", "g")

    def test_a_deletion_waits_for_the_bridges_of_a_log(self):
        a, b = self.start("a", data=True), self.start("b")
        bridge(a, "g", "durable")
        # Both are more than a bridge keeps in memory.
        count = 200_000 if FULL and not os.environ.get("CANOPY_SANITIZE") else 70_000
        publish_numbers(b, "g", count)
        a.cli("delete", "g", "--timeout", "60")
        self.wait(lambda: column(a, "backlog") == [0])
        self.assertEqual((a.depth("g"), column(a, "lost")), (count, [0]))

    def test_a_deletion_fails_while_a_bridge_cannot_finish(self):
        b = self.start("b", data=True)
        b.cli("create", "g", "--mode", "durable")
        a = self.start("a", "--limit-queues-in-memory", "1MiB")
        bridge(a, "g")
        publish_numbers(b, "g", 20_000)
        self.assertFalse(b.succeeds("delete", "g"))
        self.assertEqual(column(a, "lost"), [0])
        a.cli("queue", "remove", "g")
        b.cli("delete", "g")

    def test_a_group_is_deleted_and_created_in_another_mode(self):
        a, b = self.start("a", data=True), self.start("b")
        bridge(a, "g", "durable")
        for mode in ("best-effort", "durable", "ordered", "best-effort", None):
            bodies = publish_numbers(b, "g", 10)
            self.wait(lambda: a.depth("g") >= 10 and column(a, "joined") == [True])
            self.assertEqual(a.take_all("g"), bodies)
            self.assertEqual(column(a, "lost"), [0])
            if mode:
                a.cli("delete", "g")
                self.wait(lambda: column(a, "joined") == [False])
                a.cli("create", "g", "--mode", mode)

    def test_a_group_comes_and_goes_between_two_attempts_to_join(self):
        a = self.start("a", data=True)
        bridge(a, "g", "ordered")
        for is_deleted_again in (True, False):
            if is_deleted_again:
                a.cli("delete", "g")
                self.wait(lambda: a.succeeds("publish", "g", "first"))
            else:
                a.cli("publish", "g", "first")
            a.cli("create", "g", "--mode", "ordered" if is_deleted_again else "durable")
            bodies = ["first", *publish_numbers(a, "g", 10)]
            if is_deleted_again:
                a.cli("delete", "g")
                self.wait(lambda: a.succeeds("publish", "g", "last"))
                bodies.append("last")
            self.wait(lambda: a.depth("g") >= len(bodies))
            self.assertEqual(a.take_all("g"), bodies)

    def test_a_group_stops_being_durable_while_the_bridge_is_away(self):
        b = self.start("b", data=True)
        b.cli("create", "g", "--mode", "durable")
        a = self.start("a", data=True)
        bridge(a, "g")
        b.cli("publish", "g", "before")
        self.wait(lambda: a.take_all("g"))
        self.assertEqual(a.stop(), 0)
        b.cli("delete", "g")
        b.cli("create", "g")
        a.start()
        self.wait(lambda: column(a, "joined") == [True])
        publish_numbers(b, "g", 10)
        self.wait(lambda: a.depth("g") == 10)
        self.assertEqual(column(a, "lost"), [1])  # the end of the log is unknown

    def test_a_migration(self):
        self.arguments = ["--queue-scope", "ring"]
        a = self.start("a", *LISTENERS, data=True)
        for mode in MODES:
            bridge(a, mode, mode)
        self.start("b", data=True)
        streams = [self.stream("a", mode) for mode in MODES]
        for mode in MODES:
            self.let_flow(streams, 20)
            a.cli("queue", "migrate", mode, "--to", "peer:b")
        self.let_flow(streams, 20)
        self.assert_arrived(a, streams)


class OnPostgres(PostgresCase, BridgeCase):
    @full_only
    def test_restarts_of_a_lone_gateway(self):
        restart_lone_gateway(self, 2, 50)

    def test_a_rolling_restart(self):
        self.start("p", *LISTENERS, data=True, arguments=[])
        a, _, _ = (self.start(name, data=True) for name in "abc")
        groups = {"first": None, "second": "best-effort", "third": "ordered"}
        for group, mode in groups.items():
            bridge(a, group, mode)
        streams = [self.stream("p", group, batch=BATCH) for group in groups]
        for name in "abc":
            self.let_flow(streams, 17_000 if FULL else 50)
            self.assertEqual(self.gateways[name].stop(), 0)
            self.let_flow(streams, 17_000 if FULL else 50)
            self.start(name, data=True)
        self.let_flow(streams, 50)
        self.assert_arrived(self.gateways["a"], streams)

    def test_the_previous_owner_passes_its_messages_on_late(self):
        p = self.start("p", arguments=[])
        a = self.start("a")
        groups = [f"g{each}" for each in range(6)]
        for group in groups:
            bridge(a, group, "best-effort")
        b = self.start("b")
        a.process.send_signal(signal.SIGSTOP)
        try:
            for group in groups:
                publish_numbers(p, group, 10)
            self.wait(lambda: b.succeeds("bridge", "list") and any(column(b, "lost")))
        finally:
            a.process.send_signal(signal.SIGCONT)
        self.wait(lambda: all(b.depth(group) == 10 for group in groups))
        self.wait(lambda: column(b, "lost") == [0] * len(groups))

    def test_an_outage_of_the_database(self):
        a = self.start("a", *LISTENERS)
        for mode in MODES[:2]:
            bridge(a, mode, mode)
        streams = [self.stream("a", mode) for mode in MODES[:2]]
        self.let_flow(streams, 20)
        self.cluster.primary.stop()
        time.sleep(50 if FULL else 3)  # the long one outlasts an ordered group's history
        self.cluster.primary.start()
        self.wait(lambda: a.is_ready() and a.succeeds("bridge", "list"))
        self.let_flow(streams, 200 if FULL else 50)
        self.assert_arrived(a, streams)


if __name__ == "__main__":
    unittest.main()
