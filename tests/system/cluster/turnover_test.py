"""Groups, access lists and deletions outlive the daemons and embedded nodes that held them."""

import contextlib
import http.client
import itertools
import json
import os
import signal
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from harness.full_run import FULL
from harness.paths import BIN, SOURCE
from harness.process import Process
from support.cluster_case import ClusterCase, joins
from support.waiting import DEADLINE_S

GROUPS = [f"g{number}" for number in range(1000 if FULL else 20)]
DELETED = [f"gone{number}" for number in range(len(GROUPS) // 5)]
WORKERS = """
import signal, sys, canopy_p2p
nodes = [canopy_p2p.Node(join=sys.argv[1]) for _ in range(int(sys.argv[2]))]
print("all open", flush=True)
signal.pause()
"""


def call(peer, method, path):
    """Returns the status and the JSON body. A stream of events is not read."""
    address = urlsplit(peer.console_url()).netloc
    with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE_S)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        is_json = "json" in response.getheader("Content-Type", "")
        return response.status, json.load(response) if is_json else None


def call_each(peer, method, groups, action):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(lambda name: call(peer, method, f"/v1/groups/{name}/{action}"),
                             groups))


def definitions_at(peer):
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda name: peer.query("access", name), GROUPS))


class Turnover(ClusterCase):
    def setUp(self):
        super().setUp()
        self.ring = []

    def add_daemon(self, *arguments):
        peer, = self.peers([f"p{len(self.all_peers)}"])
        peer.launch(*peer.data_flag, *joins(self.ring[-2:]), "--http", "127.0.0.1:0",
                    "--http-allow-anonymous", *arguments)
        self.wait(lambda: peer.console_url() and call(peer, "GET", "/readyz")[0] == 200,
                  f"{peer.name} to be ready")
        self.ring.append(peer)

    def change(self, groups, action):
        for status, body in call_each(self.ring[0], "POST", groups, action):
            self.assertLess(status, 300, body)

    def create(self, groups):
        self.change(groups, f"create?mode=ordered&manage=anyone&join=key:{'ab' * 32},peer:guest")

    def revoke_and_delete(self):
        self.change(GROUPS[::2], f"set-access?join=key:{'ab' * 32}")
        self.change(DELETED, "delete")
        self.definitions = definitions_at(self.ring[0])

    @contextlib.contextmanager
    def traffic(self, peer):
        """Publishes through the peer, and tries to join without a token. Most groups stay idle."""
        done = threading.Event()

        def work(groups):
            for name in itertools.cycle(groups):
                status, body = call(peer, "POST", f"/v1/groups/{name}/messages")
                self.assertEqual(status, 200, body)
                self.assertEqual(call(peer, "GET", f"/v1/groups/{name}/events")[0], 403)
                if done.wait(0.02):
                    return

        with ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(work, GROUPS[first::15]) for first in range(4)]
            try:
                yield
            finally:
                done.set()
            for worker in workers:
                worker.result()

    def check_cluster(self):
        peer = self.ring[-1]
        self.assertEqual(definitions_at(peer), self.definitions)
        for groups, action, expected in ((GROUPS, "events", 403), (DELETED, "access", 404),
                                         (DELETED, "events", 404)):
            self.assertEqual({status for status, _ in call_each(peer, "GET", groups, action)},
                             {expected})
        self.wait_for_ring(*self.ring)
        for peer in self.ring:
            self.wait(lambda: peer.counter("tree.groups_under_replicated") == 0, "all copies")
            findings = json.loads(peer.try_cli("doctor", "--json").stdout)["findings"]
            problems = [finding for finding in findings if finding["severity"] != "ok"
                        and (finding["check"] != "majority" or len(self.ring) > 1)]
            self.assertIn([each["severity"] for each in problems], ([], ["warning"]), problems)

    def test_every_daemon_is_replaced_under_a_new_name(self):
        for _ in range(5):
            self.add_daemon()
        self.create(GROUPS + DELETED)
        self.revoke_and_delete()
        for number in range(50 if FULL else 5):
            with self.traffic(self.ring[2]):
                self.ring.pop(0).signal(signal.SIGTERM if number % 2 else signal.SIGKILL)
                self.add_daemon()
        self.check_cluster()
        self.assertEqual(self.ring[0].try_cli("groups", "--all").stderr, "")

    @unittest.skipIf(os.environ.get("CANOPY_SANITIZE"), "Python cannot load that library")
    def test_a_crowd_of_embedded_nodes_is_killed_at_once(self):
        for _ in range(3):
            self.add_daemon()
        self.create(GROUPS[::2] + DELETED)
        workers = self.enterContext(Process(
            self.folder / "workers.log",
            [sys.executable, "-B", "-c", WORKERS, self.ring[0].address, "40" if FULL else "24"],
            env=os.environ | {"CANOPY_LIBRARY": str(BIN.parent / "lib/libcanopy.so.1"),
                              "PYTHONPATH": str(SOURCE / "src/python")}))
        workers.wait_for_log("all open")
        self.create(GROUPS[1::2])
        self.revoke_and_delete()
        with self.traffic(self.ring[1]):
            workers.kill()
            self.wait_for_ring(*self.ring)
        self.check_cluster()

    def test_a_partial_restart_is_reported_and_can_refuse_unknown_names(self):
        for _ in range(4):
            self.add_daemon("--scribe-root-replicas", "2", "--group-creators", "peer:p0")
        for name in GROUPS[:20]:
            self.ring[0].query("create", name, "--allow-join", "peer:guest")
        first, *others = self.ring
        self.wait(lambda: (first.data / "peers.json").exists()
                  and "p3" in (first.data / "peers.json").read_text(), "stored neighbours")
        for peer in self.ring:
            peer.kill()
        first.restart()
        self.wait_for_ring(first)
        self.assertIn(("replicas", "warning"), first.problems())
        self.assertEqual({status for status, _ in call_each(first, "GET", GROUPS[:8], "events")},
                         {403, 504})
        for peer in others:
            peer.restart()
        self.wait_for_ring(*self.ring)
        self.assertNotIn(("replicas", "warning"), first.problems())

    def test_a_seed_remembers_a_new_neighbour_that_stops_before_it(self):
        for _ in range(2):
            self.add_daemon()
        self.wait_for_ring(*self.ring)
        for peer in reversed(self.ring):
            self.assertTrue(peer.terminate())
        known = json.loads((self.ring[0].data / "peers.json").read_text())["peers"]
        self.assertEqual([peer["name"] for peer in known], ["p1"])

    def test_a_daemon_removes_the_files_of_groups_that_have_moved_to_another(self):
        def stored(peer):
            return {path.name for path in peer.data.rglob("*.group")}

        a, b = self.peers("ab")
        flags = ("--scribe-root-replicas", "1", "--scribe-child-refresh", "100ms")
        a.launch(*a.data_flag, *flags)
        self.wait_for_ring(a)
        for name in GROUPS[:10]:
            a.cli("create", name)
        files = stored(a)
        b.launch(*b.data_flag, *flags, *joins([a]))
        self.wait(lambda: stored(a) < files)
        self.wait(lambda: stored(a) | stored(b) == files)

    def test_a_ready_daemon_has_its_copies(self):
        self.add_daemon()
        self.create(GROUPS + DELETED)
        self.revoke_and_delete()
        self.add_daemon()
        self.ring.pop(0).kill()
        self.assertEqual(definitions_at(self.ring[0]), self.definitions)
        # One of two is no majority, which a join of a restricted name needs.
        self.wait_for_ring(*self.ring)
        self.ring[0].cli("ring", "--forget", "p0")
        self.check_cluster()


if __name__ == "__main__":
    unittest.main()
