"""`canopy join --pattern` through real daemons."""

import signal
import subprocess
import unittest

from harness.process import suspend
from support.daemon_case import local_only
from support.flow_case import FlowCase
from support.waiting import DEADLINE_S, until


class PatternCase(FlowCase):
    """Names are relative to a first segment that each test has for itself."""

    def name(self, rest):
        return f"{self.group}.{rest}"

    def follow(self, rest, *options, **keywords):
        return self.subscribe(self.last, "--pattern", *options, group=self.name(rest), **keywords)

    def send(self, rest, text, *options, **keywords):
        self.canopy(self.first, "publish", self.name(rest), text, *options, **keywords)

    def expect(self, subscriber, *payloads):
        def received():
            return sorted(event["payload"] for event in self.events(subscriber, "message"))

        until(lambda: len(received()) >= len(payloads), f"the messages {payloads}")
        self.assertEqual(received(), sorted(payloads))


class PatternTest(PatternCase):
    def test_groups_that_only_patterns_want_match_from_their_first_message(self):
        self.send("eu", "early", status=1)
        one = self.follow("*", "--count", 2, "--fail-on-loss")
        deep, twin = self.follow(">", "--json"), self.follow(">", "--json")
        for rest, ack in ("eu.paid", "members"), ("eu", "root"), ("us", "none"):
            self.send(rest, rest, "--ack", ack)
        self.assertEqual(one.wait(DEADLINE_S), 0)
        self.assertCountEqual(one.out.read_text().splitlines(),
                              [f"{self.group}.eu\teu", f"{self.group}.us\tus"])
        for subscriber in deep, twin:
            self.expect(subscriber, "eu", "eu.paid", "us")
        for event in self.events(deep, "message"):
            self.assertEqual((event["group"], event["pattern"]),
                             (self.name(event["payload"]), self.name(">")))
        self.canopy(self.first, "publish", self.group, "x", status=1)
        self.send("eu@elsewhere", "x", status=1)
        self.send("eu", "x", "--to-one", status=1)
        self.assertNotIn("$canopy", self.canopy(self.last, "groups", "--json"))

    def test_names_keep_their_order_and_need_no_group(self):
        plain = self.subscribe(self.first, "--json", group=self.name("3"))
        subscriber = self.follow(">", "--json")
        rests = [str(number % 10) for number in range(30)]
        for number, rest in enumerate(rests):
            self.send(rest, str(number), "--ack", "none")
        self.expect(subscriber, *map(str, range(30)))
        self.assertEqual([event["group"] for event in self.events(subscriber, "message")],
                         [self.name(rest) for rest in rests])
        self.expect(plain, "3", "13", "23")
        self.assertEqual(self.events(plain, "message")[0]["id"],
                         self.events(subscriber, "message")[3]["id"])
        self.assertNotIn(self.name("4"), self.canopy(self.first, "groups"))
        self.assertEqual(self.ask(self.first, "members", self.name("4"))["members"], 1)
        last = self.canopy(self.first, "join", self.name("4"), "--last", "--count", 1)
        self.assertEqual(last, "24\n")

    def test_each_subscribed_peer_counts_once(self):
        subscribers = [self.follow(">"), self.follow("*")]
        for extra in ([], [self.last], [self.first]):
            subscribers += [self.subscribe(daemon, group=self.name("a")) for daemon in extra]
            answer = self.ask(self.first, "publish", self.name("a"), "x", "--ack", "members")
            self.assertEqual(answer["members"], 2 if extra == [self.first] else 1)

    def test_leading_wildcard_sees_all_but_restricted_groups(self):
        creator = f"@{self.group}"
        self.canopy(self.first, "create", "open" + creator, "--mode", "ordered")
        self.canopy(self.first, "create", "closed" + creator,
                    "--allow-join", f"peer:{self.first.name}")
        subscriber = self.subscribe(self.last, "--pattern", "--json", group=">" + creator)
        for name in "closed", "open", "plain", "a.b.c":
            self.canopy(self.first, "publish", name + creator, name, "--ack", "members")
        self.expect(subscriber, "open", "plain", "a.b.c")

    def test_name_in_use_can_be_created_in_another_mode(self):
        subscriber = self.follow("*", "--json")
        self.send("eu", "early")
        self.canopy(self.first, "create", self.name("eu"), "--mode", "ordered")
        self.send("eu", "late")
        self.expect(subscriber, "early", "late")

    def test_only_a_pattern_without_wildcards_is_a_member_of_a_created_group(self):
        def members():
            nodes = self.ask(self.first, "tree", self.name("eu"))["nodes"]
            return sum(node["member"] for node in nodes)

        self.canopy(self.first, "create", self.name("eu"))
        literal = self.follow("eu", "--json", "--count", 2)
        self.send("eu", "1", "--ack", "members")
        wild = self.follow("*", "--json")
        until(lambda: members() == 1, "one member")
        self.send("eu", "2")
        self.expect(literal, "1", "2")
        until(lambda: members() == 0, "the group to be left")
        self.send("eu", "3")
        self.expect(wild, "2", "3")

    @local_only("needs the daemon's place in an access list")
    def test_access_lists_hold_for_each_pattern(self):
        token = self.new_file()
        token.touch(0o600)
        token.write_text(self.canopy(self.first, "token"))
        allowed = self.follow("*", "--json", "--token-file", token)
        stranger = self.follow("*", "--json")
        who, secret = f"token:{token}", self.name("secret")
        self.canopy(self.first, "create", secret, "--allow-join", who)
        self.send("secret", "granted", "--ack", "members")
        self.canopy(self.first, "access", secret, "--deny-join", who)
        self.send("secret", "revoked", "--ack", "members")
        self.canopy(self.first, "access", secret, "--allow-join", who)
        self.send("secret", "again", "--ack", "members")
        self.send("open", "open")
        self.expect(allowed, "granted", "again", "open")
        self.expect(stranger, "open")

    def test_group_that_is_deleted_and_created_again_still_matches(self):
        subscriber = self.follow("*", "--json")
        for mode in "ordered", "best-effort":
            self.canopy(self.first, "create", self.name("eu"), "--mode", mode)
            self.send("eu", mode, "--ack", "members")
            self.canopy(self.first, "delete", self.name("eu"))
        self.expect(subscriber, "ordered", "best-effort")

    def test_publishers_wait_for_a_slow_subscriber(self):
        self.canopy(self.first, "create", self.name("a"), "--mode", "ordered")
        reader = self.follow("*", "--count", 40_000, "--fail-on-loss", "--flow", "wait",
                             "--name", "slow", pipe=True)
        lines = self.lines(20_000, 1000)
        publishers = [self.publish(self.first, lines, group=self.name(rest)) for rest in "ab"]
        self.assertRaises(subprocess.TimeoutExpired, publishers[0].wait, 2)
        self.assertEqual([publisher.poll() for publisher in publishers], [None, None])
        received = [line.split("\t") for line in reader.stdout.readall().decode().splitlines()]
        for rest, publisher in zip("ab", publishers):
            self.finish(publisher)
            texts = [text for group, text in received if group == self.name(rest)]
            self.assertTrue(texts == lines.read_text().splitlines(), rest)

    def test_dropping_subscriber_is_told_what_it_lost(self):
        reader = self.follow("*", "--flow", "drop", "--fail-on-loss")
        suspend(reader)
        self.finish(self.publish(self.first, self.lines(20_000, 1000), group=self.name("a")))
        reader.send_signal(signal.SIGCONT)
        self.assertEqual(reader.wait(DEADLINE_S), 1)
        self.assertIn("reads too slowly", reader.err.read_text())

    def test_name_stays_literal_without_the_option(self):
        literal = self.subscribe(self.last, "--json", group=self.name("*"))
        self.send("eu", "x", status=1)
        self.send("*", "literal")
        self.expect(literal, "literal")
        self.assertIn("--pattern", literal.err.read_text())

    def test_mistakes_are_usage_errors(self):
        for arguments, reason in ((["a.>.b"], "last segment"),
                                  (["a.b*"], "whole segment"), (["a..*"], "empty segment"),
                                  (["a.*", "--last"], "--last"),
                                  (["a.*", "--presence"], "--presence")):
            self.canopy(self.first, "join", "--pattern", *arguments, status=2)
            self.assertIn(reason, self.complaint)

    def test_misleading_names_are_explained(self):
        self.canopy(self.first, "publish", "user.bob@example.com", "x", status=1)
        self.assertIn("write user.bob@example.com@", self.complaint)
        reader = self.follow(">")
        self.send("bob@example.com@" + self.ask(self.first, "status")["cluster"], "x")
        until(lambda: "bob@example.com" in reader.out.read_text())
        self.canopy(self.first, "groups", "--all", "nothing")
        self.assertIn("only created groups", self.complaint)
        for words, text in ((["join", "--pattern", "sensors/#"], b"has no wildcard"),
                            (["reply", "w.*", "x"], b"literal name")):
            with subprocess.Popen(self.first.client(*words), stderr=subprocess.PIPE) as process:
                said = process.stderr.readline() + process.stderr.readline()
                process.terminate()
            self.assertIn(text, said)


class RootFailureTest(PatternCase):
    def test_subscription_outlives_the_failure(self):
        def root_of(rest):
            hops = self.ask(self.first, "route", "--group", self.name(rest))["hops"]
            return hops[-1]["name"] if hops else self.first.name

        rest = next(n for n in range(1000) if root_of(n) not in (self.first.name, self.last.name))
        subscriber = self.follow("*", "--json")
        self.canopy(self.first, "create", self.name(rest))
        self.send(rest, "before", "--ack", "members")
        self.root(self.name(rest)).process.kill()
        self.send(rest, "after")
        self.send("new", "new")
        self.expect(subscriber, "before", "after", "new")
        self.assertEqual(self.events(subscriber, "lost"), [])


if __name__ == "__main__":
    unittest.main()
