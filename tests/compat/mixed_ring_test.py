"""Daemons and CLIs of each release work in one ring with current ones."""

import itertools
import subprocess
import unittest
from contextlib import ExitStack

from compat_support import (CURRENT, FIFTH_RELEASE, FIRST_RELEASE, FOURTH_RELEASE, SECOND_RELEASE,
                            SIXTH_RELEASE, THIRD_RELEASE, TIMEOUT_S, Client)
from mixed_case import MixedCase, main

MODES = ("best-effort", "ordered")
ROOTS = ("old-1", "new-1")
# A released peer tracks at most 4,096 recent publishes with --ack members.
BURST_LINES = {"none": 3000, "root": 3000, "members": 200}


class WithoutCensusCases:
    def test_the_lists_of_the_cluster_name_the_released_peers_as_missing(self):
        group = self.create_group("old-1", "ordered")
        reason = "no_answer" if self.release == FIRST_RELEASE else "old_version"
        for verb, settings in (("peers", []), ("groups", ["--set=all=true"])):
            answer = self.clients["new-1"].json("call", verb, *settings)
            self.assertEqual((answer["complete"], answer["reasons"]),
                             (False, {"old-1": reason, "old-2": reason}))
        self.assertIn((group, "old-1"), [(row["group"], row["root"]) for row in answer["groups"]])


class RingCases(MixedCase):
    routes = "disabled"  # of a group that has subscribers with and without positions

    def check_bursts(self, root, mode, stack):
        group = self.create_group(root, mode)
        members = {name: stack.enter_context(self.member(name, "join", group))
                   for name in self.clients}
        total = 0
        for publisher, (ack, count) in itertools.product(self.clients, BURST_LINES.items()):
            burst = [f"{publisher} {ack} {number:05} {'x' * 60}" for number in range(count)]
            required = ["--require", str(len(self.ring.daemons))] if ack == "members" else []
            self.clients[publisher].run("publish", group, "--lines", "--ack", ack, *required,
                                        stdin="\n".join(burst) + "\n")
            for name, lines in members.items():
                received = lines(total + count)[total:]
                # A best-effort group does not promise an order.
                self.assert_same_lines(received if mode == "ordered" else sorted(received), burst,
                                       f"at {name}")
            total += count
        for client in self.clients.values():
            self.assertEqual(client.run("join", group, "--last", "--count", "1"), burst[-1] + "\n")
            self.assertTrue(client.json("tree", group)["complete"])

    def test_every_subscriber_gets_every_burst_once(self):
        for root, mode in itertools.product(ROOTS, MODES):
            with self.subTest(root=root, mode=mode), ExitStack() as stack:
                self.check_bursts(root, mode, stack)

    def test_patterns_match_unless_publisher_and_root_are_both_old(self):
        # Each first segment has its directory at other peers, old ones among them.
        for publisher, root in 3 * [("new-1", "old-1"), ("old-2", "new-1"), ("old-cli", "old-2")]:
            group = next(name for name in (f"space-{number}.eu" for number in self.numbers)
                         if not self.clients[root].json("route", "--group", name)["hops"])
            with (self.subTest(publisher=publisher, root=root),
                  self.member("new-2", "join", "--pattern", group.replace("eu", "*")) as lines):
                burst = [str(number) for number in range(200)]
                self.clients[publisher].run("publish", group, "--lines", stdin="\n".join(burst))
                self.assertCountEqual(lines(len(burst)), [f"{group}\t{line}" for line in burst])

    def test_a_subscription_without_positions_gets_every_message_once(self):
        group = f"routed-{next(self.numbers)}"
        with (self.member("new-2", "join", group, "--no-positions") as routed,
              self.member("old-1", "join", group) as plain):
            self.assertEqual(self.clients["new-1"].json("tree", group)["routes"], self.routes)
            for name, client in self.clients.items():
                client.run("publish", group, name)
            for lines in routed, plain:
                self.assertCountEqual(lines(len(self.clients)), self.clients)

    def test_requests_get_replies(self):
        for root, mode, replier in itertools.product(ROOTS, MODES, ("old-2", "new-2", "old-cli")):
            group = self.create_group(root, mode)
            peer = self.clients[replier].daemon.name
            with (self.subTest(root=root, mode=mode, replier=replier),
                  self.member(replier, "reply", group, "--exec", "tr a-z A-Z")):
                for client in self.clients.values():
                    self.assertEqual(client.run("request", group, "one").strip(), "ONE")
                    self.assertEqual(client.run("request", group, "all", "--all").split(),
                                     [peer, "ALL"])

    def test_messages_to_one_member_arrive(self):
        for root, name in itertools.product(ROOTS, ("old-2", "new-2", "old-cli")):
            group = self.create_group(root, "best-effort")
            with self.subTest(root=root, member=name), self.member(name, "join", group) as lines:
                for sender, client in self.clients.items():
                    client.run("publish", group, sender, "--to-one")
                self.assertEqual(lines(len(self.clients)), list(self.clients))

    def test_a_burst_to_one_member_is_shared_by_old_and_new_members(self):
        sent = [str(number) for number in range(400)]
        for root, sender in itertools.product(ROOTS, ("new-1", "old-1")):
            group = self.create_group(root, "best-effort")
            with (self.subTest(root=root, sender=sender),
                  self.member("old-2", "join", group) as old,
                  self.member("new-2", "join", group) as new):
                takers = subprocess.run(
                    [*self.clients[sender].command, "publish", group, "--lines", "--to-one"],
                    input="\n".join(sent), capture_output=True, text=True, check=True,
                    timeout=TIMEOUT_S).stdout.split()
                received = old(takers.count("old-2")) + new(takers.count("new-2"))
                self.assertCountEqual(received, sent)

    def test_old_cli_uses_the_queues_and_bridges_of_a_new_daemon(self):
        client = self.clients["old-cli"]
        group = self.create_group("old-1", "ordered")
        client.run("queue", "create", "feed")
        client.run("bridge", "add", group, "feed")
        self.clients["old-2"].run("publish", group, "bridged", "--header", "source=old")
        (message,) = client.sqs("ReceiveMessage", "feed", WaitTimeSeconds=20,
                                MessageAttributeNames=["All"])["Messages"]
        self.assertEqual(message["Body"], "bridged")
        self.assertEqual(message["MessageAttributes"]["source"]["StringValue"], "old")


class FirstReleaseTest(RingCases, WithoutCensusCases, unittest.TestCase):
    release = FIRST_RELEASE

    def test_pattern_on_an_old_daemon_is_an_error(self):
        client = Client(CURRENT, self.clients["old-1"].daemon)
        result = subprocess.run([*client.command, "join", "--pattern", "orders.*"],
                                capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        self.assertEqual(result.returncode, 1)
        self.assertIn("does not support patterns", result.stderr)


class PatternAndDurableCases(RingCases):
    def test_patterns_match_at_old_subscribers(self):
        for publisher, name in itertools.product(("old-1", "new-1"), ("old-2", "old-cli")):
            space = f"space-{next(self.numbers)}"
            with (self.subTest(publisher=publisher, subscriber=name),
                  self.member(name, "join", "--pattern", f"{space}.*") as lines):
                self.clients[publisher].run("publish", f"{space}.eu", "text")
                self.assertEqual(lines(1), [f"{space}.eu\ttext"])

    def test_old_and_new_pattern_subscribers_get_every_name_from_every_publisher(self):
        space = f"space-{next(self.numbers)}"
        with ExitStack() as stack:
            members = [stack.enter_context(self.member(name, "join", "--pattern", f"{space}.>"))
                       for name in self.clients]
            sent = []
            for (publisher, client), number in itertools.product(self.clients.items(), range(8)):
                client.run("publish", f"{space}.{number}", publisher)
                sent.append(f"{space}.{number}\t{publisher}")
            for lines in members:
                self.assertCountEqual(lines(len(sent)), sent)

    def test_new_publishers_reach_queue_groups_and_leading_wildcards(self):
        space = f"space-{next(self.numbers)}"
        with (self.member("new-2", "join", f"{space}.eu", "--queue-group", "q") as worker,
              self.member("new-1", "join", "--pattern", f"*.{space}") as wide):
            self.clients["new-1"].run("publish", f"{space}.eu", "job")
            self.clients["new-1"].run("publish", f"eu.{space}", "text")
            self.assertEqual((worker(1), wide(1)), (["job"], [f"eu.{space}\ttext"]))

    def check_durable_group(self, group, stack):
        members = [stack.enter_context(self.member(name, "join", group)) for name in self.clients]
        stored = []
        for publisher, client in self.clients.items():
            burst = [f"{publisher} {number}" for number in range(300)]
            client.run("publish", group, "--lines", stdin="\n".join(burst))
            stored += burst
        for lines in members:
            self.assert_same_lines(lines(len(stored)), stored, "live")
        # One consumer moves from peer to peer.
        for index, (name, client) in enumerate(self.clients.items()):
            replay = ("join", group, "--from", "earliest", "--count")
            self.assert_same_lines(client.run(*replay, str(len(stored))).splitlines(), stored, name)
            self.assertEqual(client.run(*replay, "1", "--consumer", "c"), stored[index] + "\n")
            self.assertEqual(client.json("history", group)["last"], len(stored))

    def test_durable_groups_are_stored_and_replayed(self):
        for root, store in itertools.product(ROOTS, ("old-2", "new-2")):
            with self.subTest(root=root, store=store), ExitStack() as stack:
                self.check_durable_group(self.create_group(root, "durable", store), stack)

    def test_old_cli_uses_the_topics_of_a_new_daemon(self):
        client = self.clients["old-cli"]
        group = self.create_group("old-1", "ordered")
        client.run("topic", "create", "news")
        client.run("topic", "subscribe", "news", "canopy", group, "--raw")
        with self.member("old-2", "join", group) as lines:
            client.run("topic", "publish", "news", "text")
            self.assertEqual(lines(1), ["text"])


class SecondReleaseTest(PatternAndDurableCases, WithoutCensusCases, unittest.TestCase):
    release = SECOND_RELEASE

    def test_old_peers_read_a_purged_log_and_an_old_gateway_refuses_to_purge(self):
        new, old = self.clients["new-2"], self.clients["old-2"]
        group = self.create_group("old-1", "durable", "new-2")
        old.run("publish", group, "--lines", stdin="a\nb\nc\n")
        self.assertEqual(new.json("purge", group, "--before", "3")["removed"], 2)
        for client in self.clients.values():
            self.assertEqual(client.run("join", group, "--from", "1", "--count", "1"), "c\n")

        group = self.create_group("new-1", "durable", "old-2")
        old.run("access", group, "--allow-manage", "anyone")
        for words in (["purge", group], ["retention", group, "--max-age", "1d"]):
            self.assertEqual(new.json(*words, status=1)["error"]["cause"], "old_gateway")
        again = new.json("create", group, "--mode", "durable", "--max-age", "1d")
        self.assertEqual((again["max_age_ms"], again["not_applied"]), (604_800_000, ["max_age"]))

    def test_subjects_are_refused_and_create_nothing(self):
        new = self.clients["new-2"]
        error = new.json("create", "log", "--mode", "durable", "--subjects", "log.>", status=1)
        self.assertIn("--subjects needs version 0.2.0", str(error))
        self.assertFalse(new.json("create", "log")["existed"])

    def test_only_a_new_root_lets_create_take_over_from_members(self):
        new = self.clients["new-2"]
        for root in ROOTS:
            group = next(name for name in (f"joined-{number}" for number in self.numbers)
                         if not self.clients[root].json("route", "--group", name)["hops"])
            with self.member("old-2", "join", group) as lines:
                answer = new.json("create", group, "--mode", "durable", status=int(root == "old-1"))
                self.assertEqual(answer.get("error", {}).get("cause"),
                                 "only_subscribers" if root == "old-1" else None)
                receipt = self.clients["old-1"].json("publish", group, "after")
                self.assertEqual(receipt.get("position"), None if root == "old-1" else 1)
                self.assertEqual(lines(1), ["after"])


class QueueGroupAndSubjectCases(PatternAndDurableCases):
    def test_the_lists_of_the_cluster_are_complete(self):
        for client in self.clients.values():
            self.assertTrue(client.json("call", "peers")["complete"])
            self.assertTrue(client.json("call", "groups", "--set=all=true")["complete"])

    def test_subjects_are_stored_once_for_each_publish_id(self):
        for store in ("old-2", "new-2"):
            log = f"log-{next(self.numbers)}"
            self.clients[store].run("create", log, "--mode", "durable", "--subjects", f"{log}.>")
            for position, name in enumerate(self.clients, 1):
                for client in (self.clients[name], *self.clients.values()):
                    receipt = client.json("publish", f"{log}.eu", name, "--id", name)
                    self.assertEqual(receipt["position"], position)

    def test_old_publishers_agree_on_the_keys_of_named_members(self):
        join = ("join", f"jobs-{next(self.numbers)}", "--queue-group", "q", "--name")
        shares = []
        for publisher, homes in (("new-1", "12"), ("old-1", "12"), ("old-1", "21")):
            with (self.member(f"new-{homes[0]}", *join, "x") as x,
                  self.member(f"new-{homes[1]}", *join, "y") as y):
                for key in map(str, range(12)):
                    self.clients[publisher].run("publish", join[1], key, "--key", key)
                self.ring.wait_for(lambda: len(x(0) + y(0)) >= 12, TIMEOUT_S, "every key")
                shares.append((x(0), y(0)))
        self.assertEqual(shares, 3 * shares[:1])

    def test_queue_members_of_both_releases_get_every_burst(self):
        sent = [f"{number:05} {'x' * 1000}" for number in range(3000)]
        for publisher, name in itertools.product(("old-1", "new-1"), ("old-2", "new-2")):
            group = f"jobs-{next(self.numbers)}"
            with (self.subTest(publisher=publisher, member=name),
                  self.member(name, "join", group, "--queue-group", "q") as lines):
                self.clients[publisher].run("publish", group, "--lines", stdin="\n".join(sent))
                self.assert_same_lines(lines(len(sent)), sent, name)


class ThirdReleaseTest(QueueGroupAndSubjectCases, unittest.TestCase):
    release = THIRD_RELEASE


class FourthReleaseTest(QueueGroupAndSubjectCases, unittest.TestCase):
    release, routes = FOURTH_RELEASE, "mixed"


class FifthReleaseTest(FourthReleaseTest):
    release = FIFTH_RELEASE


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    main()
