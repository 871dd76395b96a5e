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

    def test_restarts_of_a_gateway_among_peers(self):
        self.start("p", *LISTENERS, data=True, arguments=[])
        a = self.start("a", data=True, arguments=[])
        self.start("q", data=True, arguments=[])
        groups = []
        for mode in MODES[:2]:
            for root in "apq":
                group = next(name for name in (f"{mode}{number}" for number in range(1000))
                             if a.query("route", "--group", name)["root"]["name"] == root)
                bridge(a, group, mode)
                groups.append(group)
        streams = [self.stream("p", group) for group in groups]
        for _ in range(10 if FULL else 1):
            self.let_flow(streams, 50)
            self.assertEqual(a.stop(), 0)
            a.start()
            self.wait(lambda: a.succeeds("bridge", "list") and all(column(a, "joined")))
        self.let_flow(streams, 50)
        self.assert_arrived(a, streams)

    def test_a_stop_waits_for_own_messages_behind_a_slow_forwarder(self):
        for name in "abc":
            gateway = self.start(name, data=True, arguments=["--scribe-children", "1",
                                                             "--queue-scope", "local"])
            bridge(gateway, "g")

        def by_depth():
            return {node["depth"]: self.gateways[node["name"]]
                    for node in gateway.query("tree", "g")["nodes"]}

        self.wait(lambda: 2 in by_depth(), "a chain of three")
        forwarder, leaf = by_depth()[1], by_depth()[2]
        forwarder.signal(signal.SIGSTOP)
        try:
            leaf.cli("publish", "g", "last")
            leaf.signal(signal.SIGTERM)
            time.sleep(0.5)
        finally:
            forwarder.signal(signal.SIGCONT)
        self.wait(lambda: not leaf.is_running())
        leaf.start()
        self.wait(lambda: column(leaf, "joined") == [True])
        self.assertEqual((leaf.take_all("g"), column(leaf, "lost")), (["last"], [0]))

    def test_a_bridge_is_older_than_its_log(self):
        a = self.start("a", data=True)
        for group, restarts in ("sales", False), ("stock", True):
            for queue, options in ((group, []), (f"{group}-eu", ["--filter", f"{group}.eu.>"])):
                a.create(queue)
                a.cli("bridge", "add", group, queue, *options)
            if restarts:
                self.assertEqual(a.stop(), 0)
                a.start()
                self.wait(lambda: sum(column(a, "joined")) == 3)
            a.cli("create", group, "--mode", "durable", "--subjects", f"{group}.>")
            bodies = publish_numbers(a, f"{group}.eu.x", 1000)
            for queue in group, f"{group}-eu":
                self.wait(lambda: a.depth(queue) >= 1000, queue)
                self.assertEqual(a.take_all(queue), bodies)
        self.assertEqual(set(column(a, "lost")), {0}, a.cli("bridge", "list"))

    def test_a_log_knows_its_bridges(self):
        b = self.start("b", data=True, arguments=[])
        b.cli("create", "g", "--mode", "durable")
        a = self.start("a", data=True, arguments=[])
        bridge(a, "g")

        def consumers():
            return b.query("history", "g")["consumers"]

        self.wait(consumers)
        self.assertEqual(a.stop(), 0)
        publish_numbers(b, "g", 100)
        self.assertRegex(b.cli("history", "g"), r"bridge:g:.*100")
        self.assertIn("a bridge has not stored", b.cli("delete", "g", status=1))
        self.assertEqual(b.stop(), 0)
        a.start()
        a.cli("bridge", "remove", "g", "g", status=1)
        b.command += ["--join", a.peer_address()]
        b.start()
        self.wait(lambda: a.succeeds("bridge", "remove", "g", "g"))
        self.assertEqual(a.depth("g"), 100)
        self.wait(lambda: not consumers())
        bridge(a, "g")
        self.wait(consumers)
        a.cli("queue", "remove", "g")
        self.wait(lambda: a.succeeds("bridge", "list") and not consumers())
        bridge(a, "g")
        self.wait(consumers)
        self.assertEqual(b.stop(), 0)
        a.cli("bridge", "remove", "g", "g", "--force")
        self.assertEqual(column(a, "lost"), [])

    def test_keys_become_message_groups(self):
        a = self.start("a")
        a.create("standard")
        a.cli("bridge", "add", "g", "standard", "--by-key")
        a.cli("publish", "g", "--lines", "--key", "busy", input="x\n" * 200)
        a.cli("publish", "g", "rare", "--key", "quiet")
        self.wait(lambda: a.depth("standard") == 201)
        first = [message for _ in range(3) for message in a.receive(
            "standard", MaxNumberOfMessages=10, AttributeNames=["MessageGroupId"])]
        self.assertEqual({message["Attributes"]["MessageGroupId"] for message in first},
                         {"busy", "quiet"})
        a.create("out.fifo")
        a.cli("bridge", "add", "fed", "out.fifo", "--by-key")
        a.cli("topic", "create", "in.fifo")
        a.cli("topic", "subscribe", "in.fifo", "canopy", "fed")
        for group in "xy":
            a.cli("topic", "publish", "in.fifo", group, "--group", group, "--dedup", group)
        self.wait(lambda: a.depth("out.fifo") == 2)
        self.assertEqual({message["Attributes"]["MessageGroupId"] for message in a.receive(
            "out.fifo", MaxNumberOfMessages=10, AttributeNames=["MessageGroupId"])}, {"x", "y"})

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
        for mode, deleted_logs in (("best-effort", 0), ("durable", 1), ("ordered", 1),
                                   ("best-effort", 2), (None, 2)):
            bodies = publish_numbers(b, "g", 10)
            self.wait(lambda: a.depth("g") >= 10 and column(a, "joined") == [True])
            self.assertEqual(a.take_all("g"), bodies)
            # Nothing stands in for a deleted log, so its successor can count as a possible loss.
            self.assertLessEqual(column(a, "lost"), [deleted_logs])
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

    def test_a_deletion_counts_once_and_only_if_the_bridge_was_away(self):
        b, a = self.start("b", data=True), self.start("a", data=True)
        for group in "early", "late":
            b.cli("create", group, "--mode", "ordered")
            bridge(a, group)
        b.cli("delete", "early")
        self.wait(lambda: column(a, "joined") == [False, True])
        for is_first in True, False:
            self.assertEqual(a.stop(), 0)
            if is_first:
                publish_numbers(b, "late", 10)
                b.cli("delete", "late")
            a.start()
            self.wait(lambda: a.succeeds("bridge", "list")
                      and all("deleted" in problem for problem in column(a, "problem")))
            self.assertEqual(column(a, "lost"), [0, 1])

    def test_a_group_becomes_durable_while_the_bridge_is_away(self):
        b, a = self.start("b", data=True), self.start("a", data=True)
        bridge(a, "g")
        b.cli("publish", "g", "before")
        self.wait(lambda: a.take_all("g"))
        self.assertEqual(a.stop(), 0)
        bodies = publish_numbers(b, "g", 10)
        b.cli("create", "g", "--mode", "durable")
        bodies += publish_numbers(b, "g", 10)
        a.start()
        self.wait(lambda: a.succeeds("bridge", "list") and a.depth("g") >= 20)
        bodies += publish_numbers(b, "g", 10)
        self.wait(lambda: a.depth("g") >= 30)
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

    def disturb_a_gateway(self, disturb):
        self.start("p", *LISTENERS, arguments=[])
        a, b = self.start("a"), self.start("b")
        groups = [f"g{each}.fifo" for each in range(6)]
        for group in groups:
            bridge(b, group, "best-effort")
        streams = [self.stream("p", group) for group in groups]
        self.let_flow(streams, 50)
        disturb(a, b)
        self.let_flow(streams, 50)
        self.assert_arrived(b, streams)

    def test_a_gateway_is_killed(self):
        def kill(a, b):
            a.kill()
            self.wait(lambda: b.succeeds("bridge", "list"))

        self.disturb_a_gateway(kill)

    def test_a_gateway_pauses(self):
        def pause(a, b):
            a.signal(signal.SIGSTOP)
            try:
                time.sleep(8 if FULL else 0)
                self.wait_for_owners(b, "bbbb")
            finally:
                a.signal(signal.SIGCONT)

        self.disturb_a_gateway(pause)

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

    def stop_the_database_and_publish(self):
        """Returns two gateways, and the messages that only their bridges have, by group."""
        a, b = self.start("a"), self.start("b")
        groups = [f"g{each}.fifo" for each in range(6)]
        for group in groups:
            bridge(a, group, "best-effort")
        self.wait_for_owners(a, "aabb")
        self.wait(lambda: a.succeeds("bridge", "list") and all(column(a, "joined")))
        publisher = self.start("p", arguments=[])
        self.cluster.primary.stop()
        bodies = {group: publish_numbers(publisher, group, 1000) for group in groups}
        self.assertEqual(publisher.stop(), 0)
        return a, b, bodies

    def assert_stored(self, a, b, bodies):
        self.wait(lambda: a.is_ready() and b.is_ready() and a.succeeds("bridge", "list"))
        for group, expected in bodies.items():
            self.wait(lambda: a.depth(group) >= len(expected), group)
            self.assertEqual(a.take_all(group), expected)

    def test_a_backlog_waits_for_its_partition_to_open_again(self):
        self.arguments += ["--storage-lease", "1min"]  # so that no partition moves
        a, b, bodies = self.stop_the_database_and_publish()
        self.cluster.primary.start()
        self.assert_stored(a, b, bodies)
        self.assertEqual(set(column(a, "lost")), {0}, a.cli("bridge", "list"))

    def test_a_backlog_follows_its_partition_to_another_gateway(self):
        a, b, bodies = self.stop_the_database_and_publish()
        a.signal(signal.SIGSTOP)
        try:
            self.cluster.primary.start()
            self.wait_for_owners(b, "bbbb")
        finally:
            a.signal(signal.SIGCONT)
        self.assert_stored(a, b, bodies)


if __name__ == "__main__":
    unittest.main()
