"""Restricted and ordered groups while a host, or a rack of hosts, is cut off."""

import subprocess
import time

from harness.cluster import network
from harness.full_run import FULL, full_only
from harness.process import Process
from support.names_case import GROUPS, NamesCase, Strangers
from support.namespaces import main_in_namespaces, make_network
from support.waiting import DEADLINE_S

LINES_PER_S = 5
LINES_BEFORE_CUT = 5
# A root that is cut off notices it within these times, even on a busy machine.
NOTICE_ALONE_S = 4
NOTICE_IN_RACK_S = 10


class CutCase(NamesCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(30 if FULL else 7)
        # A cut drops only forwarded packets, so the test still reaches both sides.
        network.run("ip", "address", "add", "10.77.255.254/16", "dev", network.BRIDGE)

    def place(self, number):
        return {"listen": f"{self.network.address(number)}:7400",
                "before": self.network.before(number)}

    def cut(self, hosts):
        self.addCleanup(self.heal)
        self.network.splits = [{self.all_peers.index(host) for host in hosts}]
        self.network.apply()

    def heal(self):
        self.network.splits = []
        self.network.apply()

    def wait_for_evictions(self, host, side):
        names = {each.name for each in side}
        self.wait(lambda: {leaf["name"] for leaf in host.status()["leaves"]} <= names,
                  f"{host.name} to evict the other side")


class Cuts(CutCase):
    def check_restricted_groups(self, size, cut_off, seconds):
        hosts = self.cluster(size)
        sides = hosts[:-cut_off], hosts[-cut_off:]
        tried = [side[0] for side in sides]
        self.restrict(hosts[0])
        member = self.member(hosts[1], GROUPS, "--token-file", self.token_file)
        strangers = [Strangers(self, tried[1])]
        strangers[0].wait_for_answers()
        secrets = []

        def publish_secrets():
            for host in tried:
                payload = f"secret {next(self.numbers)}".encode()
                secrets.extend(self.call(host, group, "messages", payload, self.token)
                               for group in GROUPS)

        self.cut(sides[1])
        heal_at = time.monotonic() + seconds
        strangers[0].publish_and_create()
        publish_secrets()
        for side in sides:
            self.wait_for_evictions(side[0], side)
            strangers.append(Strangers(self, side[0]))
        for number, side in enumerate(sides):
            self.assert_delivers(side[0], side[-1], f"new{number}")
            self.assert_answers_requests(side[0], side[-1], f"service{number}")
        for each in strangers[1:]:
            each.publish_and_create()
        publish_secrets()
        time.sleep(max(2, heal_at - time.monotonic()))
        self.heal()
        self.wait_for_one_ring(hosts)

        self.assertEqual([each.opened() for each in strangers], [{}, {}, {}])
        self.assertEqual([call.result() for call in secrets if not call.succeeded()], [])
        sent = {(call.group, call.body.decode()) for call in secrets}

        def received():
            return {(event["group"], event["payload"]) for event in member.events("message")}

        self.wait(lambda: sent <= received(), "the messages of the token's holders")
        self.assertEqual(received(), sent)
        for call in [self.call(tried[1], group, "access", None, self.token) for group in GROUPS]:
            access = call.result()[1]
            self.assertEqual((access.get("join"), access.get("publish")), (self.key, self.key))

    def test_a_pulled_cable_opens_no_restricted_group(self):
        self.check_restricted_groups(7, cut_off=1, seconds=10)

    @full_only
    def test_restricted_groups_of_12_hosts(self):
        self.check_restricted_groups(12, cut_off=1, seconds=20)

    @full_only
    def test_restricted_groups_of_30_hosts(self):
        self.check_restricted_groups(30, cut_off=1, seconds=20)

    @full_only
    def test_restricted_groups_when_a_rack_is_cut_off(self):
        self.check_restricted_groups(30, cut_off=6, seconds=20)

    def test_nats_requests_get_replies_if_creation_is_restricted(self):
        a, b, c = self.cluster(3, "--group-creators", "peer:h0")
        for subject in "whole", "larger", "smaller":
            a.cli("create", subject)
        self.assert_answers_requests(b, c, "whole")
        self.cut([c])
        for side, subject in ([a, b], "larger"), ([c], "smaller"):
            self.wait_for_evictions(side[0], side)
            self.assert_answers_requests(side[0], side[-1], subject)

    def ordered_groups(self, size, cut_off):
        """Returns both sides. The root of "inside" is the first host of the second side."""
        hosts = self.cluster(size)
        first = [host.name for host in hosts].index(hosts[0].root_of("inside"))
        hosts = hosts[first:] + hosts[:first]
        majority, minority = hosts[cut_off:], hosts[:cut_off]
        self.outside = next(group for group in (f"outside{number}" for number in range(100))
                            if hosts[0].root_of(group) in {host.name for host in majority})
        self.create(hosts[0], ["inside", self.outside], "mode=ordered")
        return majority, minority

    def stream_through_cut(self, sources, groups, minority, seconds, near_the_end=lambda: None):
        """Each source publishes the lines "HOST NUMBER" to each group. Returns those of a group."""
        publishers = [(host, self.enterContext(Process(
            self.folder / f"{host.name}-{group}.log", host.client("publish", group, "-", "--lines"),
            stdin=subprocess.PIPE, bufsize=0))) for host in sources for group in groups]
        heal_at = LINES_BEFORE_CUT + seconds * LINES_PER_S
        steps = {LINES_BEFORE_CUT: lambda: self.cut(minority),
                 heal_at - 2 * LINES_PER_S: near_the_end, heal_at: self.heal}
        numbers = range(heal_at + 3 * LINES_PER_S)
        start = time.monotonic()
        for number in numbers:
            time.sleep(max(0, start + number / LINES_PER_S - time.monotonic()))
            steps.get(number, lambda: None)()
            for host, publisher in publishers:
                publisher.process.stdin.write(f"{host.name} {number}\n".encode())
        for _, publisher in publishers:
            publisher.process.stdin.close()
            self.assertEqual(publisher.process.wait(DEADLINE_S), 0, publisher.output())
        return [f"{host.name} {number}" for host in sources for number in numbers]

    def wait_for_the_end(self, source, group, subscribers):
        self.wait_for_one_ring(self.all_peers)
        source.cli("publish", group, "end")
        self.wait(lambda: all("end" in each.payloads() for each in subscribers), "the last message")

    def assert_complete(self, subscribers, lines):
        for subscriber in subscribers:
            self.assertEqual(subscriber.events("gap", "lost"), [])
            self.assertCountEqual(subscriber.payloads(), [*lines, "end"])
            self.assertEqual(subscriber.payloads(), subscribers[0].payloads())
        for source in {line.split()[0] for line in lines}:
            self.assertEqual(*([line for line in each if line.split()[0] == source]
                               for each in (subscribers[0].payloads(), lines)))

    def assert_short_gap(self, subscriber, lines, seconds):
        missing = set(lines) - set(subscriber.payloads())
        if missing:
            self.assertTrue(subscriber.events("gap"), f"nothing reported {sorted(missing)}")
        self.assertEqual([line for line in sorted(missing)
                          if int(line.split()[1]) > LINES_BEFORE_CUT + seconds * LINES_PER_S], [])

    def check_ordered_groups(self, size, cut_off, seconds):
        majority, minority = self.ordered_groups(size, cut_off)
        users = [*majority[:2], *minority[:2]]
        subscribers = {group: [self.member(host, [group]) for host in users]
                       for group in (self.outside, "inside")}
        lines = self.stream_through_cut(users, subscribers, minority, seconds)
        for group, each in subscribers.items():
            self.wait_for_the_end(users[0], group, each)
        with self.subTest(root="in the majority"):
            self.assert_complete(subscribers[self.outside], lines)
        with self.subTest(root="cut off"):
            for subscriber in subscribers["inside"]:
                self.assert_short_gap(subscriber, lines,
                                      NOTICE_ALONE_S if cut_off == 1 else NOTICE_IN_RACK_S)

    def test_ordered_groups_of_three_hosts_that_publish_and_subscribe(self):
        self.check_ordered_groups(3, cut_off=1, seconds=8)

    @full_only
    def test_ordered_groups_of_12_hosts(self):
        self.check_ordered_groups(12, cut_off=1, seconds=20)

    @full_only
    def test_ordered_groups_of_30_hosts(self):
        self.check_ordered_groups(30, cut_off=1, seconds=20)

    @full_only
    def test_ordered_groups_when_a_rack_is_cut_off(self):
        self.check_ordered_groups(30, cut_off=6, seconds=20)

    def test_inspecting_an_ordered_group_on_a_cut_off_host_loses_nothing(self):
        (source, other), (host,) = self.ordered_groups(3, cut_off=1)
        subscribers = [self.member(each, [self.outside]) for each in (other, host)]

        def inspect():
            for verb in "tree", "members":
                self.enterContext(Process(self.folder / verb, host.client(verb, self.outside)))

        lines = self.stream_through_cut([source], [self.outside], [host], 9, inspect)
        self.wait_for_the_end(source, self.outside, subscribers)
        self.assert_complete(subscribers, lines)


if __name__ == "__main__":
    main_in_namespaces()
