"""Gateways in network namespaces, two of which cannot reach each other."""

from harness.full_run import full_only
from support.cluster_case import ClusterCase, joins
from support.namespaces import main_in_namespaces, make_network

GATEWAY = ("--gateway", "127.0.0.1:0", "--allow-anonymous", "--queue-scope", "ring")


class BrokenLink(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(5)

    def hosts(self, names):
        self.sever()
        for host, peer in enumerate(self.peers(names)):
            peer.before = self.network.before(host)
            peer.address = peer.listen = f"{self.network.address(host)}:7400"
        return self.all_peers

    def sever(self, *pairs):
        self.network.severed = [[self.all_peers.index(peer) for peer in pair] for pair in pairs]
        self.network.apply()

    def start_ring(self, first, *others):
        first.launch(*first.data_flag, *GATEWAY)
        for peer in others:
            peer.launch(*peer.data_flag, *GATEWAY, *joins([first]))
        self.wait_for_ring(first, *others)

    def create_storage(self, owner):
        owner.cli("queue", "create", "jobs")
        owner.cli("create", "orders", "--mode", "durable")

    def wait_for_queue(self, peer):
        self.wait(lambda: peer.try_cli("queue", "peek", "jobs").returncode == 0, "the queue")

    def assert_storage_works_at(self, peer):
        self.wait_for_queue(peer)
        peer.cli("queue", "send", "jobs", "job 1")
        self.assertIn("job 1", peer.cli("queue", "receive", "jobs", "--delete"))
        peer.cli("publish", "orders", "order 1")
        self.assertEqual(peer.cli("join", "orders", "--from", "1d", "--until-end"),
                         "order 1\n")

    def cut_after(self, places):
        """Cuts the link between two peers that are so many places apart on the ring."""
        peers = {peer.name: peer for peer in self.hosts("abcde")}
        self.start_ring(*peers.values())
        ring = [peers[peer["name"]] for peer in peers["a"].query("ring")["peers"]]
        self.create_storage(ring[places])
        self.wait_for_queue(ring[0])
        self.sever((ring[0], ring[places]))
        return ring[0]

    def test_adjacent_gateways_use_a_relay(self):
        self.assert_storage_works_at(self.cut_after(1))

    @full_only
    def test_other_leaves_use_a_relay(self):
        self.assert_storage_works_at(self.cut_after(2))

    def test_a_gateway_joins_although_it_cannot_reach_its_closest_peer(self):
        a, b, c = self.hosts("abc")  # the ids of a and c are close
        self.start_ring(a, b)
        self.create_storage(a)
        self.sever((a, c))
        c.launch(*c.data_flag, *GATEWAY, *joins([b]))
        self.wait_for_ring(a, b, c)
        self.assertIn("peer 'a' is unreachable", c.output())
        self.assert_storage_works_at(c)

    def test_doctor_names_the_peer_that_holds_up_a_join(self):
        a, b, c = self.hosts("abc")
        self.start_ring(a, b)
        self.sever((a, c))
        c.launch(*joins([b]), "--pastry-probe-timeout", "40s", "--pastry-lease", "1min")
        self.wait_for_log(c, "peer 'a' is unreachable")
        self.assertIn("cannot reach peer 'a'", c.problems()["ring", "error"])


if __name__ == "__main__":
    main_in_namespaces()
