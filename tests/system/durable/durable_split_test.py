"""Durable groups in a ring that is split, between hosts in network namespaces."""

import json
import re
import signal
import subprocess

from harness.full_run import full_only
from support.cluster_case import ClusterCase, joins
from support.namespaces import main_in_namespaces, make_network

GATEWAY = ["--gateway", "127.0.0.1:0", "--allow-anonymous"]


class SplitTest(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(7)

    def start_ring(self, names, gateways, *more):
        self.split()
        for host, peer in enumerate(self.peers(names)):
            peer.before = self.network.before(host)
            peer.address = peer.listen = f"{self.network.address(host)}:7400"
            peer.launch(*joins(self.all_peers[:min(host, 1)]),
                        *([*GATEWAY, *peer.data_flag, *more] if peer.name in gateways else []))
        self.wait_for_ring(*self.all_peers)
        return self.all_peers

    def split(self, *side):
        """Without peers, the split ends."""
        self.network.splits = [set(map(self.all_peers.index, side))] if side else []
        self.network.apply()
        self.wait_for_ring(*side)
        self.wait_for_ring(*(peer for peer in self.all_peers if peer not in side))

    def replay(self, peer, group="orders"):
        return peer.cli("join", group, "--from", "earliest", "--until-end", "--raw").split()

    def follow(self, peer, *words):
        """Returns a function that lists the payloads and the other events so far."""
        path = self.folder / f"{peer.name}.events"
        with path.open("w") as out:
            process = self.enterContext(
                subprocess.Popen(peer.client("--json", "join", *words), stdout=out))
        self.addCleanup(process.kill)
        self.wait(path.read_text, "the subscription")
        return lambda: [event.get("payload", event["event"])
                        for event in map(json.loads, path.read_text().split("\n")[1:-1])]

    def check_two_logs(self, *more):
        a, a2, b, b2 = peers = self.start_ring(["a", "a2", "b", "b2"], ["a", "b"], *more)
        self.split(b, b2)
        for gateway in a, b:
            self.assertIn("applied, but is unconfirmed", gateway.cli(
                "create", "orders", "--mode", "durable", "--subjects", "orders.>", status=1))
        b.cli("queue", "create", "copies")
        b.cli("bridge", "add", "orders", "copies")
        at_a, at_b = self.follow(a2, "orders"), self.follow(b2, "orders")
        older, newer = ["1", "2", "3"], [str(number).zfill(2000) for number in range(600)]
        a.cli("publish", "orders", "--lines", input="\n".join(older))
        b.cli("publish", "orders.eu", "--lines", input="\n".join(newer))
        self.wait(lambda: (at_a(), at_b()) == (older, newer), "the messages of each side")
        self.split()

        self.wait(lambda: b.counter("durable.logs_set_aside") == 1, "the log to be set aside")
        aside = re.search(r"keeps as the group '(orders-split-\w+)'", b.output())[1]
        self.wait(lambda: "lost" in at_a() and "lost" in at_b(), "the reports of the loss")
        later = [peer.name for peer in peers]
        for position, peer in enumerate(peers, 4):
            self.assertIn(f"at #{position}", peer.cli("publish", "orders.eu", peer.name))
        self.wait(lambda: at_a()[-1] == at_b()[-1] == "b2", "the later messages")
        self.assertEqual(at_a(), [*older, "lost", *later])
        first, *rest = at_b()[len(newer):]
        # A reader that reaches the older log before that log learns of the split is told again.
        if "lost" in rest:
            rest.remove("lost")
        self.assertEqual([first, *rest], ["lost", *older, *later])
        self.wait(lambda: b.query("bridge", "list")["bridges"][0]["sent"]
                  == len(newer + older + later), "the bridge to follow")
        self.assertIn(aside, a2.problems()["durable", "warning"])

        b.restart()
        self.wait_for_ring(*peers)
        a.stop()
        self.assertEqual(b2.try_cli("--timeout", "1", "history", "orders").returncode, 1)
        a.launch(*a.arguments)
        self.wait_for_ring(*peers)
        for peer in peers:
            self.assertEqual(self.replay(peer), older + later)
        self.assertEqual(self.replay(a2, aside), newer)
        self.assertEqual(b.query("history", aside)["consumers"], {})  # the bridge has stayed
        self.assertIn(aside, b.problems()["durable", "warning"])
        b.cli("delete", aside)
        self.wait(lambda: ("durable", "warning") not in b.problems(), "the warning to end")

    def test_the_older_of_two_logs_keeps_the_name(self):
        self.check_two_logs()

    @full_only
    def test_the_same_holds_for_gateways_that_share_their_queues(self):
        self.check_two_logs("--queue-scope", "ring")

    @full_only
    def test_a_publisher_without_peers_does_not_pass_the_log_by(self):
        gateway, *others = self.start_ring("abcdefg", ["a"])
        gateway.cli("create", "orders", "--mode", "durable", "--subjects", "orders.>")
        key = int(json.loads(gateway.cli("--json", "join", "orders", "--until-end")
                             .splitlines()[0])["group_id"], 16)

        def distance(peer):
            difference = abs(int(peer.status()["id"], 16) - key)
            return min(difference, 2 ** 128 - difference)

        def assert_refused():
            for name in "orders.eu", "orders":
                self.assertIn("storage is unreachable",
                              alone.try_cli("--timeout", "50", "publish", name, "x").stderr)

        alone = max(others, key=distance)  # it is no replica
        self.follow(alone, "--pattern", ">")
        self.assertIn("at #1", alone.cli("publish", "orders.eu", "1"))
        self.split(alone)
        assert_refused()
        self.wait(lambda: alone.counter("pattern.table_filters") <= 2, "the owners to expire")
        assert_refused()
        self.split()
        self.assertIn("at #2", alone.cli("publish", "orders.eu", "2"))

        for peer in self.all_peers:
            if peer is not alone:
                peer.stop(signal.SIGKILL)
        self.wait_for_ring(alone)
        assert_refused()
        gateway.launch(*gateway.arguments)
        self.wait_for_ring(gateway, alone)
        self.assertEqual(self.replay(alone), ["1", "2"])
        self.assertIn("majority", gateway.cli("delete", "orders", status=1))
        for survivor in gateway, alone:
            survivor.cli("ring", "--forget", *(peer.name for peer in others if peer is not alone))
        gateway.cli("delete", "orders")
        self.assertNotIn("stored", alone.cli("publish", "orders.eu", "live"))


if __name__ == "__main__":
    main_in_namespaces()
