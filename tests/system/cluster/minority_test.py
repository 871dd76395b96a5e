"""What a daemon tells its users while it lacks a majority, or subscribers are out of reach."""

import signal
import time

from harness.clients.nats import RawNats, pub
from harness.cluster import network
from harness.full_run import full_only
from harness.process import Process
from support.cluster_case import ClusterCase, joins
from support.daemon import run
from support.namespaces import main_in_namespaces, make_network

HTTP = ("--http", "127.0.0.1:0")


def standing(peer):
    status = peer.status()
    if status["in_minority"]:
        return "minority"
    return "unconfirmed" if status["rights_may_be_stale"] else "majority"


def get(peer, path, *options):
    return run("curl", "-s", "--noproxy", "*", *options, peer.console_url() + path).stdout


def probe(peer, path):
    return int(get(peer, path, "-o", "/dev/null", "-w", "%{http_code}"))


class Restarts(ClusterCase):
    def start_all(self, peers, seeds):
        for peer in peers:
            peer.launch(*peer.data_flag, *joins(seeds), *HTTP)
        self.wait_for_ring(*peers)
        for peer in peers:
            others = [f'"{other.name}"' for other in peers if other is not peer]
            file = peer.data / "peers.json"
            self.wait(lambda: file.exists() and all(name in file.read_text() for name in others))
            self.assertEqual(standing(peer), "majority")

    def cut_power(self, peers):
        for number in signal.SIGSTOP, signal.SIGKILL:
            for peer in peers:
                peer.signal(number)

    def test_the_first_host_after_a_power_cut(self):
        a, b, _ = peers = self.peers("abc")
        self.start_all(peers, peers)
        self.cut_power(peers)
        a.restart()
        self.wait_for_ring(a)
        self.assertEqual(standing(a), "minority")
        self.assertRegex(a.cli("status"), "majority: .*out of date.*minority without b, c")
        self.assertIn(("majority", "warning"), a.problems())
        self.assertIn("canopy_ring_minority 1\n", get(a, "/metrics"))
        self.assertIn("canopy_rights_may_be_stale 1\n", get(a, "/metrics"))
        self.assertEqual((probe(a, "/readyz"), probe(a, "/readyz?ring=majority")), (200, 503))
        b.restart()
        self.wait_for_ring(a, b)
        self.assertEqual((standing(a), standing(b)), ("majority", "majority"))
        self.assertEqual(probe(a, "/readyz?ring=majority"), 200)

    def test_forgetting_ends_the_wait_of_a_founder_without_seeds(self):
        a, b = self.peers("ab")
        a.launch(*a.data_flag)
        self.wait_for_ring(a)
        self.assertEqual(standing(a), "majority")
        b.launch(*joins([a]))
        self.wait_for_ring(a, b)
        a.stop()
        b.stop()
        a.restart()
        self.wait_for_ring(a)
        self.assertEqual(standing(a), "minority")
        a.cli("ring", "--forget", "b")
        self.assertEqual(standing(a), "majority")

    def test_forgetting_allows_a_deletion_at_once(self):
        a, *others = peers = self.peers("abcd")
        self.start_all(peers, peers)
        a.cli("create", "g")
        self.cut_power(others)
        self.wait_for_ring(a)
        self.assertIn("majority", a.cli("delete", "g", status=1))
        a.cli("ring", "--forget", *"bcd")
        a.cli("delete", "g")

    def test_former_neighbors_stand_in_for_seeds_that_are_gone(self):
        seed, b, c = self.peers("sbc")
        self.start_all([seed, b, c], [seed])
        for peer in seed, c, b:
            peer.stop()
        b.restart()
        self.wait_for_ring(b)
        self.assertEqual(standing(b), "unconfirmed")
        self.assertIn("has not met a majority", b.problems()["majority", "warning"])
        c.restart()
        self.wait_for_ring(b, c)
        self.assertEqual((standing(b), standing(c)), ("majority", "majority"))

    def test_a_host_without_data_needs_most_of_its_seeds(self):
        a, b, c, new = self.peers("abcn")
        a.launch()
        new.launch(*joins([a, b, c]))
        self.wait_for_ring(a, new)
        self.assertEqual(standing(new), "unconfirmed")
        b.launch(*joins([a]))
        self.wait_for_ring(a, b, new)
        self.assertEqual(standing(new), "majority")


class Cuts(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(3)

    def ring(self, *arguments):
        peers = self.peers("abc")
        for host, peer in enumerate(peers):
            peer.before = self.network.before(host)
            peer.address = peer.listen = f"{self.network.address(host)}:7400"
        for peer in peers:
            peer.launch(*joins(peers), *arguments)
        self.wait_for_ring(*peers)
        self.addCleanup(self.split)
        return peers

    def split(self, *sides):
        self.network.splits = sides
        self.network.apply()

    def subscribe(self, peer, group):
        log = self.folder / f"{peer.name}-{group}.log"
        subscriber = self.enterContext(Process(log, peer.client("join", group, "--json")))
        subscriber.wait_for_log("joined")
        return subscriber

    def test_publishes_are_kept_for_subscribers_that_are_out_of_reach(self):
        a, b, c = self.ring()
        a.cli("create", "empty")
        self.assertIn("nobody got the message", a.try_cli("publish", "empty", "x").stderr)
        self.assertNotIn("out_of_reach", a.query("publish", "empty", "x"))
        for group in "to-a", "to-c":
            a.cli("create", group)
        subscribers = {c: self.subscribe(a, "to-a"), a: self.subscribe(c, "to-c")}
        self.split({2})
        self.wait_for_ring(a, b)
        self.wait_for_ring(c)
        self.assertEqual([standing(peer) for peer in (a, c)], ["majority", "minority"])
        for peer, group in (c, "to-a"), (a, "to-c"):
            result = peer.try_cli("publish", group, "first")
            self.assertEqual(result.returncode, 0, result)
            self.assertIn("kept for any that are out of reach", result.stderr)
            receipt = peer.query("publish", group, "second")
            self.assertTrue(receipt["out_of_reach"])
            self.assertNotIn("no_subscribers", receipt)
        self.split()
        for subscriber in subscribers.values():
            subscriber.wait_for_log("(?s)first.*second")
        self.wait(lambda: standing(c) == "majority", "the end of the minority")
        c.stop()
        self.assertNotIn("undelivered", c.errors())

    def test_a_daemon_that_stops_counts_its_undelivered_messages(self):
        a, _, c = self.ring()
        a.cli("create", "g")
        self.subscribe(a, "g")
        self.split({2})
        self.wait_for_ring(c)
        c.cli("publish", "g", "--lines", input="1\n2\n3\n")
        c.stop()
        self.assertIn("stopping with up to 3 undelivered", c.errors())

    @full_only
    def test_a_nats_client_is_disconnected_after_a_long_cut(self):
        network.run("ip", "address", "add", "10.77.255.254/16", "dev", network.BRIDGE)
        a, _, c = self.ring("--nats", "0.0.0.0:4222", "--nats-allow-anonymous")
        a.cli("create", "created")

        def connect(peer, *commands):
            client = RawNats(peer.nats_url())
            self.addCleanup(client.close)
            self.assertEqual(client.connect() + client.flush(*commands), [])
            return client

        writer, unconcerned = connect(a), connect(c, "SUB other 1")
        readers = [connect(c, f"SUB {subject} 1") for subject in ("early", "late", "created")]
        self.split({2})
        time.sleep(8)
        writer.send(pub("early"), pub("created"))
        time.sleep(70)  # the subscriptions of the host that is cut off expire after about 65 s
        writer.send(pub("late"))
        time.sleep(3)
        self.split()
        self.assertEqual([reader.next() for reader in readers], ["", "", ""])
        self.assertEqual(unconcerned.flush(), [])


if __name__ == "__main__":
    main_in_namespaces()
