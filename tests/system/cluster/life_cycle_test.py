"""Where daemons take their cluster from, when they are ready, and when others forget them."""

import json
import re
import signal

from harness.cluster import network
from harness.full_run import FULL, full_only
from harness.paths import SOURCE
from support.cluster_case import ClusterCase, joins
from support.daemon import run
from support.namespaces import main_in_namespaces

HTTP = ("--http", "127.0.0.1:0")
MANIFEST = (SOURCE / "scripts/packaging/kubernetes.yaml").read_text()
PROBE = re.findall(r'"(/readyz.*)"', MANIFEST)[0]


def readiness(peer, path="/readyz"):
    answer = json.loads(run("curl", "-s", "--noproxy", "*", peer.console_url() + path).stdout)
    return answer.get("reason", answer["status"])


class Clusters(ClusterCase):
    def test_a_pod_that_awaits_its_seed_ignores_the_former_owners_of_its_address(self):
        production, pod, staging = self.peers(["production", "pod", "staging"])
        production.launch()
        pod.launch(*joins([production]))
        self.wait_for_ring(production, pod)
        pod.stop()
        pod.launch(*joins([staging]))
        self.wait_for_log(pod, "does not answer")
        self.wait(lambda: pod.counter("link.rejects_sent") >= 2, "calls from production")
        staging.launch()
        self.wait_for_ring(staging, pod)
        self.wait_for_ring(production)

    def test_a_call_to_a_former_neighbor_accepts_only_that_peer(self):
        a, b, stranger = self.peers("abx")
        a.launch(*a.data_flag)
        b.launch(*joins([a]))
        self.wait_for_ring(a, b)
        a.restart()  # which stores its neighbours
        self.wait_for_ring(a, b)
        b.stop()
        stranger.listen = b.address
        stranger.launch()
        self.wait_for_log(a, "expected b at this address, but found x")
        a.restart()
        self.wait_for_log(a, "expected b at this address, but found x")
        self.assertNotEqual(a.status()["cluster_uuid"], stranger.status()["cluster_uuid"])

    def test_a_new_daemon_waits_while_its_seeds_disagree(self):
        *seeds, new = self.peers(["own", "stale", "named", "new"])
        for seed, cluster in zip(seeds, ("canopy", "canopy", "other")):
            seed.launch(*seed.data_flag, "--cluster", cluster)
            self.wait_for_ring(seed)
        new.launch(*new.data_flag, *joins(seeds), *HTTP)
        self.wait_for_log(new, "waiting until the seeds agree")
        self.assertIn("different clusters", readiness(new))
        self.assertFalse(new.status().get("cluster_uuid"))
        seeds[1].stop()
        self.wait_for_ring(seeds[0], new)


class Readiness(ClusterCase):
    def test_a_wrong_authority_stops_a_rollout(self):
        a, b, c = peers = self.peers("abc")
        for peer in peers:
            peer.launch(*peer.data_flag, *joins(peers), *HTTP, *self.certify(peer.name))
        self.wait_for_ring(*peers)
        c.stop()
        c.launch(*c.data_flag, *joins(peers), *HTTP, *self.certify("c", self.folder / "wrong"))
        self.wait_for_ring(c)
        self.assertIn("its seeds refuse it", readiness(c))
        self.assertIn(("ring", "error"), c.problems())
        self.assertEqual([readiness(a), readiness(b)], ["ok", "ok"])

    def test_the_manifests_probe_awaits_a_majority_on_either_ip_version(self):
        self.assertNotIn("0.0.0.0", MANIFEST)
        a, b, _ = peers = self.peers("abc")
        for port, (peer, host) in enumerate(zip(peers, ("[::1]", "127.0.0.1", "[::1]")), 7400):
            peer.listen = re.findall(r"--listen=(.*:)", MANIFEST)[0] + str(port)
            peer.address = f"{host}:{port}"
        for peer in (a, b):
            peer.launch(*peer.data_flag, *joins(peers), *HTTP, "--advertise", peer.address)
        self.wait_for_ring(a, b)
        b.stop()
        a.restart()
        self.wait_for_ring(a)
        self.assertEqual(readiness(a), "ok")
        self.assertIn("majority", readiness(a, PROBE))
        b.restart()
        self.wait(lambda: readiness(a, PROBE) == "ok", "a majority")
        b.stop()
        self.assertEqual(readiness(a, PROBE), "ok")


class Turnover(ClusterCase):
    COUNT = 50 if FULL else 6

    def replace_all(self, starts_first):
        hosts = network.Network(0, 0, 0)
        self.addCleanup(network.run, "ip", "link", "delete", network.BRIDGE)
        ring = []

        def start(number):
            hosts.add(number)
            self.addCleanup(network.run, "ip", "link", "delete", hosts.port(number))
            (peer,) = self.peers([f"p{number}"])
            peer.before = hosts.before(number)
            peer.address = peer.listen = f"{hosts.address(number)}:7400"
            peer.launch(*peer.data_flag, *joins(ring), *self.certify(peer.name))
            self.wait_for_log(peer, "active in the ring")
            ring.append(peer)

        for number in range(5):
            start(number)
        for number in range(self.COUNT):
            if starts_first:
                start(number + 5)
            hosts.plug(number, number % 2 == 0)
            ring.pop(0).stop(signal.SIGKILL if number % 2 else signal.SIGTERM)
            hosts.plug(number, False)
            if not starts_first:
                start(number + 5)
        for peer in ring:
            findings = json.loads(peer.try_cli("doctor", "--json").stdout)["findings"]
            problems = [one for one in findings if one["severity"] != "ok"]
            self.assertIn([one["severity"] for one in problems], ([], ["warning"]), problems)
        return hosts, ring

    @full_only
    def test_silent_addresses_that_are_replaced_afterwards(self):
        self.replace_all(starts_first=False)

    def test_silent_addresses_and_then_a_split(self):
        hosts, ring = self.replace_all(starts_first=True)
        hosts.splits = [{self.COUNT, self.COUNT + 1}]
        hosts.apply()
        for side in ring[:2], ring[2:]:
            self.wait_for_ring(*side)
            self.assertIn(("split", "error"), side[0].problems())
        hosts.splits = []
        hosts.apply()
        self.wait_for_ring(*ring)
        self.assertNotIn(("split", "error"), ring[2].problems())


if __name__ == "__main__":
    main_in_namespaces()
