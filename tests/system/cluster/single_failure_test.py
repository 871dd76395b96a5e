"""Groups and bridges among four daemons, of which one restarts, hangs or dies.

The names decide the roots: c is that of news, b that of orders, and d that of lamp.
"""

import http.client
import itertools
import json
import pathlib
import signal
import subprocess
import time
import unittest
import urllib.parse

from harness.clients.nats import RawNats
from harness.full_run import FULL
from harness.process import Process
from support.cluster_case import ClusterCase, joins
from support.waiting import DEADLINE_S

GATEWAY = ("--gateway", "127.0.0.1:0", "--allow-anonymous")
NATS = ("--nats", "127.0.0.1:0", "--nats-allow-anonymous")
# Nobody gives up on a hung daemon, so whatever waits for it outlasts the test.
PATIENT = ("--scribe-heartbeat", "40s", "--pastry-probe-timeout", "40s", "--pastry-lease", "1min")


class Client(Process):
    def events(self, kind):
        lines = self.output().splitlines(keepends=True)
        events = [json.loads(line) for line in lines if line.endswith("}\n")]
        return [event for event in events if event.get("event") in kind.split()]

    def payloads(self):
        return [event["payload"] for event in self.events("message")]

    def reports(self):
        return self.events("lost gap")


class RingCase(ClusterCase):
    numbers = itertools.count()

    def ring(self, names, *arguments, first=()):
        peers = self.peers(names)
        peers[0].launch(*peers[0].data_flag, *arguments, *first)
        for peer in peers[1:]:
            peer.launch(*peer.data_flag, *joins(peers[:1]), *arguments)
        self.wait_for_ring(*peers)
        return peers

    def client(self, peer, *words, **options):
        log = self.folder / f"client{next(self.numbers)}"
        return self.enterContext(Client(log, peer.client(*words), **options))

    def join(self, peer, *words):
        client = self.client(peer, "join", "--json", *words)
        self.wait(lambda: client.events("joined"), "the join")
        return client

    def subscribe_by_nats(self, peer, subject):
        client = RawNats(peer.nats_url())
        self.addCleanup(client.close)
        client.connect()
        client.flush(f"SUB {subject} 1")
        return client

    def publish(self, peer, group, *lines):
        peer.cli("publish", group, "-", "--lines", input="\n".join(lines) + "\n")

    def stream(self, peers, group, count, midway):
        """Each peer publishes `count` lines, 20 a second. Returns all of them."""
        clients = [self.client(peer, "publish", group, "-", "--lines", stdin=subprocess.PIPE,
                               bufsize=0) for peer in peers]
        for number in range(count):
            if number == count // 2:
                midway()
            for peer, client in zip(peers, clients):
                client.process.stdin.write(f"{peer.name} {number}\n".encode())
            time.sleep(0.05)
        for client in clients:
            client.process.stdin.close()
            self.assertEqual(client.process.wait(DEADLINE_S), 0, client.output())
        return [f"{peer.name} {number}" for peer in peers for number in range(count)]

    def assert_root(self, group, peer):
        self.assertEqual(peer.query("route", "--group", group)["root"]["name"], peer.name)


class Groups(RingCase):
    def test_a_worker_is_told_of_jobs_that_a_restarted_publisher_had_kept_for_it(self):
        a, b, c, _ = self.ring("abcd")
        self.join(b, "jobs")
        worker = self.join(c, "jobs", "--queue-group", "w")
        c.signal(signal.SIGSTOP)
        time.sleep(6)
        accepted = [job for job in ("j1", "j2", "j3")
                    if a.try_cli("publish", "jobs", job).returncode == 0]
        self.assertTrue(accepted)
        a.restart()
        c.signal(signal.SIGCONT)
        self.wait(lambda: worker.reports() or set(accepted) <= set(worker.payloads()),
                  "the jobs or a report")

    def last(self, peer):
        client = self.join(peer, "lamp", "--last")
        self.wait(lambda: client.events("message no_last"), "the last message")
        client.kill()
        return client.payloads()

    def light_lamp(self, *readers):
        peers = dict(zip("abcd", self.ring("abcd", *NATS)))
        clients = [self.subscribe_by_nats(peers[name], "lamp") for name in readers]
        time.sleep(4)
        self.publish(peers["a"], "lamp", "v1")
        return *peers.values(), clients[0]

    def test_the_last_message_outlasts_a_nats_client(self):
        _, b, c, _, _ = self.light_lamp("c")
        c.stop()
        self.assertEqual(self.last(b), ["v1"])

    def test_the_last_message_outlasts_the_creation_of_its_group(self):
        a, b, _, _, _ = self.light_lamp("c")
        a.query("create", "lamp")
        self.assertEqual(self.last(b), ["v1"])

    def test_the_last_message_does_not_depend_on_a_failing_subscriber(self):
        a, b, c, d, reader = self.light_lamp("b", "c")
        c.signal(signal.SIGSTOP)
        for value in ("v2", "v3"):
            self.publish(a, "lamp", value)
        self.assertEqual([reader.next().payload for _ in range(3)], [b"v1", b"v2", b"v3"])
        c.signal(signal.SIGCONT)
        self.assertEqual(self.last(b), ["v3"])
        c.stop(signal.SIGKILL)
        self.assertEqual(self.last(d), ["v3"])

    def test_a_hung_root_costs_two_publishers_nothing(self):
        a, b, c, d = self.ring("abcd")
        self.assert_root("news", c)
        reader = self.join(b, "news")
        sent = self.stream([a, d], "news", 160, lambda: c.signal(signal.SIGSTOP))
        # The root may have acknowledged the last message of each without sending it.
        optional = {"a 79", "d 79"}
        self.wait(lambda: set(sent) - optional <= set(reader.payloads()), "all messages")
        for name in "ad":
            numbers = [int(each[2:]) for each in dict.fromkeys(reader.payloads())
                       if each[0] == name]
            self.assertEqual(numbers, sorted(numbers))

    def test_an_ordered_groups_history_moves_with_its_root(self):
        a, b, c, d = self.ring("abcd")
        self.assert_root("orders", b)
        a.query("create", "orders", "--mode", "ordered")
        reader = self.join(b, "orders")
        self.publish(a, "orders", "1")
        self.wait(reader.payloads, "the first message")
        b.stop()
        self.publish(a, "orders", "2")
        b.launch(*b.arguments)
        self.wait_for_ring(a, b, c, d)
        self.publish(a, "orders", "3")
        self.wait(lambda: "3" in reader.payloads(), "the third message")
        self.assertEqual((reader.payloads(), reader.reports()), (["1", "2", "3"], []))

    def test_the_death_of_a_peer_that_carried_nothing_is_not_reported(self):
        a, b, c, d = self.ring("abcd", *NATS)
        routed = [self.subscribe_by_nats(b, subject) for subject in ("orders.>", "orders.eu")]
        reader = self.join(b, "lamp")
        self.stream([c], "lamp", 80, lambda: None)
        for victim, others in ((a, (b, c, d)), (d, (b, c))):
            self.stream([c], "lamp", 60, lambda victim=victim: victim.stop(signal.SIGKILL))
            self.wait_for_ring(*others)
        self.publish(c, "orders.eu", "end")
        self.assertEqual([client.next().payload for client in routed], [b"end", b"end"])
        self.assertEqual(reader.reports(), [])
        self.assertNotIn("may have missed", b.output())

    def test_a_hung_root_does_not_hold_up_a_sole_publisher_over_http(self):
        a, b, _, d = self.ring("abcd", *PATIENT, first=("--http", "127.0.0.1:0",
                                                        "--http-allow-anonymous"))
        self.assert_root("lamp", d)
        reader = self.join(b, "lamp")
        connection = http.client.HTTPConnection(urllib.parse.urlsplit(a.console_url()).netloc,
                                                timeout=20)
        self.addCleanup(connection.close)
        for number in range(160):
            if number == 60:
                self.wait(lambda: a.query("tree", "lamp")["routes"] == "sole_publisher", "it")
                d.signal(signal.SIGSTOP)
            connection.request("POST", "/v1/groups/lamp/messages", str(number))
            with connection.getresponse() as response:
                self.assertEqual(response.status, 200, response.read())
            time.sleep(0.05)
        self.wait(lambda: len(reader.payloads()) == 160, "all messages")

    def test_a_publisher_of_lines_outlasts_the_restart_of_a_subscribers_daemon(self):
        a, b, _, _ = self.ring("abcd")
        for words in (("--pattern", "logs.>"), ("logs.web", "--queue-group", "w")):
            reader = self.join(b, *words)
            sent = self.stream([a], "logs.web", 40, b.restart)
            self.wait(lambda: sent[-1] in reader.payloads(), "the last line")
            reader.kill()


class Bridges(RingCase):
    def bridged_root(self, *create):
        a, b = self.ring("ab", "--cluster", "c", first=GATEWAY)
        self.assert_root("alerts", a)
        b.query("create", "alerts", *create)
        a.query("queue", "create", "jobs")
        a.query("bridge", "add", "alerts", "jobs")
        return a, b

    def bridge(self, gateway):
        self.wait(lambda: gateway.succeeds("bridge", "list"), "the gateway")
        return gateway.query("bridge", "list")["bridges"][0]

    def publish_during_restart(self, a, b, seconds):
        a.stop()
        self.publish(b, "alerts", *map(str, range(10)))
        time.sleep(seconds)
        a.launch(*a.arguments)
        self.wait_for_ring(a, b)

    def test_a_bridge_gets_what_it_has_missed_while_its_gateway_was_the_root(self):
        a, b = self.bridged_root()
        self.publish_during_restart(a, b, 0)
        self.wait(lambda: self.bridge(a)["sent"] == 10, "the messages")
        self.assertEqual(self.bridge(a)["lost"], 0)

    def test_a_bridge_of_an_ordered_group_gets_what_a_stand_in_root_has_kept(self):
        a, b = self.bridged_root("--mode", "ordered")
        self.publish_during_restart(a, b, 8)
        self.wait(lambda: self.bridge(a)["sent"] == 10, "all messages")
        self.assertEqual(self.bridge(a)["lost"], 0)

    def test_a_daemon_that_has_always_been_alone_reports_nothing_after_a_restart(self):
        (a,) = self.ring("a", *GATEWAY)
        a.query("queue", "create", "jobs")
        a.query("bridge", "add", "alerts", "jobs")
        for sent, stop in enumerate((signal.SIGTERM, signal.SIGKILL, signal.SIGTERM), 1):
            self.wait(lambda: self.bridge(a)["joined"], "the bridge")
            self.publish(a, "alerts", "x")
            self.wait(lambda sent=sent: self.bridge(a)["sent"] == sent, "the message")
            self.assertEqual(self.bridge(a)["lost"], 0)
            a.restart(stop)

    def test_a_lone_daemon_counts_one_loss_after_a_power_loss(self):
        (a,) = self.ring("a", *GATEWAY)
        a.query("queue", "create", "jobs")
        a.query("bridge", "add", "alerts", "jobs")
        self.publish(a, "alerts", "x")
        self.wait(lambda: self.bridge(a)["sent"] == 1, "the message")
        a.stop(signal.SIGKILL)
        pathlib.Path(a.data, "bridge-backlog").write_text("0 an-earlier-boot\n")
        a.launch(*a.arguments)
        self.wait(lambda: self.bridge(a)["lost"] == 1, "the report")

    def test_a_lone_daemon_reports_the_backlog_that_it_was_killed_with(self):
        (a,) = self.ring("a", *GATEWAY)
        a.query("queue", "create", "jobs")
        count = 50_000 if FULL else 20_000
        for mode in ("best-effort", "ordered"):
            with self.subTest(mode):
                a.query("create", mode, "--mode", mode)
                a.query("bridge", "add", mode, "jobs")
                self.publish(a, mode, *map(str, range(count)))
                a.restart(signal.SIGKILL)
                self.wait(lambda: self.bridge(a)["sent"] == count or self.bridge(a)["lost"],
                          "all messages, or a report")
                lost = self.bridge(a)["lost"]
                a.restart()
                self.wait(lambda: self.bridge(a)["joined"], "the bridge")
                sent = self.bridge(a)["sent"]
                self.publish(a, mode, "x")
                self.wait(lambda sent=sent: self.bridge(a)["sent"] > sent, "the message")
                self.assertEqual(self.bridge(a)["lost"], lost)
                a.query("bridge", "remove", mode, "jobs")


if __name__ == "__main__":
    unittest.main()
