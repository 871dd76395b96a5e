"""Bootstrapping between hosts in network namespaces that have no default route."""

from harness.process import Process
from support.cluster_case import ClusterCase, joins
from support.daemon import run
from support.namespaces import main_in_namespaces, make_network


class NetworkTest(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(4)

    def hosts(self, names):
        for host, peer in enumerate(self.peers(names)):
            peer.before = self.network.before(host)
            peer.address = peer.listen = f"{self.network.address(host)}:7400"
        return self.all_peers

    def override_hosts_file(self, peer):
        peer.hosts_file = self.folder / f"{peer.name}.hosts"
        script = 'mount --bind "$0" /etc/hosts && exec "$@"'
        peer.before += ["unshare", "--mount", "sh", "-c", script, peer.hosts_file,
                        "env", "RESOLV_MULTI=on"]

    def resolve_to(self, peer, seeds):
        peer.hosts_file.write_text("".join(f"{seed.address.split(':')[0]} seeds.test\n"
                                           for seed in seeds))

    def test_rings_merge_when_a_name_gains_addresses(self):
        a, b, c, d = peers = self.hosts("abcd")
        for peer, seeds in ((a, [a, b]), (b, [a, b]), (c, [c]), (d, [])):
            self.override_hosts_file(peer)
            self.resolve_to(peer, seeds)
            peer.launch("--join", "seeds.test:7400", *peer.data_flag)
        self.wait_for_ring(a, b)
        self.wait_for_ring(c)
        self.wait_for_log(d, "the name cannot be resolved")
        self.assertIn(("ring", "error"), d.problems())
        for peer in peers:
            self.resolve_to(peer, peers)
        self.wait_for_ring(*peers)

    def test_a_wildcard_is_advertised_as_a_real_interface(self):
        for peer, wildcard in zip(self.hosts("ab"), ("0.0.0.0:7400", "[::]:7400")):
            peer.listen = wildcard
            self.wait(lambda: "state UP" in run(*peer.before, "ip", "link").stdout, "the link")
            peer.launch("--allow-any-peer")
            self.wait_for_log(peer, f"bound to {wildcard}, advertised as {peer.address}\n")
            self.wait_for_log(peer, "anyone who can reach the peer port can join")

    def test_a_wildcard_is_advertised_on_the_route_to_seeds_that_have_names(self):
        a, b = self.hosts("ab")
        for words in ("link add other type bridge", "address add 192.168.9.2/24 dev other",
                      "link set other up", "route add default via 192.168.9.1"):
            run(*b.before, "ip", *words.split(), check=True)
        self.addCleanup(run, *b.before, "ip", "link", "delete", "other")
        self.override_hosts_file(b)
        b.hosts_file.write_text(f"127.0.1.1 b\n192.168.9.2 b.test\n{self.network.address(0)} a\n")
        b.listen = "0.0.0.0:7400"
        a.launch()
        b.launch("--join", "b:7400", "--join", "b.test:7400", "--join", "a:7400")
        self.wait_for_log(b, f"advertised as {b.address}\n")
        self.wait_for_ring(a, b)

    def test_a_wildcard_is_chosen_again_when_the_address_changes(self):
        def set_address(*hosts):
            run(*b.before, "ip", "-4", "address", "flush", "dev", "eth0", check=True)
            for host in hosts:
                run(*b.before, "ip", "address", "add", f"{host}/16", "dev", "eth0", check=True)

        a, b = self.hosts("ab")
        self.addCleanup(set_address, self.network.address(1))
        set_address()
        b.listen = "0.0.0.0:7400"
        a.launch()
        b.launch(*b.data_flag, *joins([a]), "--limit-departure", "500ms",
                 "--nats", "0.0.0.0:4222", "--nats-allow-anonymous")
        self.wait_for_log(b, "advertised as 127.0.0.1:7400")
        for host in ("10.77.9.1", "10.77.9.2"):
            set_address(host)
            self.assertEqual(b.wait(), 75)
            b.restart()  # as its service manager does
            self.wait_for_log(b, f"advertised as {host}:7400")
            self.wait_for_log(b, f"nats://{host}:4222")
            self.wait_for_log(a, f"'b' ({host}:7400) joined")
        self.wait_for_ring(a, b)
        self.assertNotIn(("inbound", "error"), b.problems())
        self.assertEqual(b.stop(), 0)

    def test_a_host_that_keeps_its_ipv6_address_notices_a_new_ipv4_one(self):
        def ip(*words):
            run(*b.before, "ip", *words[:3], "dev", "eth0", *words[3:], check=True)

        a, b = self.hosts("ab")
        old = f"{self.network.address(1)}/16"
        ip("address", "add", "fd77::2/64", "nodad")
        self.addCleanup(ip, "address", "del", "fd77::2/64")
        ip("route", "add", "::/0")
        self.addCleanup(ip, "route", "del", "::/0")
        b.listen = "[::]:7400"
        a.launch()
        b.launch(*b.data_flag, *joins([a]), "--limit-departure", "500ms")
        self.wait_for_ring(a, b)
        self.assertIn("[fd77::2]:7400", b.output())
        ip("address", "del", old)
        self.addCleanup(ip, "address", "add", old)
        ip("address", "add", "10.77.9.1/16")
        self.addCleanup(ip, "address", "del", "10.77.9.1/16")
        self.assertEqual(b.wait(), 75)

    def test_a_peer_on_loopback_warns_when_it_joins_another_host(self):
        a, b = self.hosts("ab")
        b.listen = "127.0.0.1:7400"
        a.launch()
        b.launch(*joins([a]))
        self.wait_for_log(b, "advertises the loopback address 127.0.0.1:7400")
        self.wait_for_ring(a, b)
        self.assertIn("peer 'a' cannot connect", b.problems()["inbound", "error"])

    def add_firewall(self, peer):
        run(*peer.before, "nft", "-f", "-", check=True, input="""table inet wall { chain in {
            type filter hook input priority 0; tcp dport 7400 drop; }; }\n""")
        self.addCleanup(run, *peer.before, "nft", "delete", "table", "inet", "wall")

    def test_a_peer_behind_a_firewall_calls_a_publisher_that_cannot_dial_it(self):
        hidden, b, c, publisher = self.hosts("abcd")  # a and d are not neighbours
        self.add_firewall(hidden)
        for peer in (b, c, hidden):
            peer.launch("--leaf-set", "2", "--nats", "127.0.0.1:4222", "--nats-allow-anonymous",
                        *joins([b] * (peer is not b)))
            self.wait_for_log(peer, "active in the ring")
        subscribe = (r"exec 3<>/dev/tcp/127.0.0.1/4222; "
                     r"printf 'CONNECT {}\r\nSUB n.* 1\r\nPING\r\n' >&3; exec cat <&3")
        reader = self.enterContext(Process(self.folder / "reader",
                                           [*hidden.before, "bash", "-c", subscribe]))
        reader.wait_for_log("PONG")
        publisher.launch("--leaf-set", "2", *joins([b]))
        self.wait_for_log(publisher, "active in the ring")
        self.assertEqual(publisher.try_cli("publish", "n.1", "hello").returncode, 0)
        reader.wait_for_log("hello")
        self.assertNotIn("may have missed", hidden.output())

    def test_a_peer_behind_a_firewall_joins_over_its_own_connections(self):
        *ring, hidden = self.hosts("abcd")
        ring[0].launch()
        for peer in ring[1:]:
            peer.launch(*joins(ring[:1]))
        self.wait_for_ring(*ring)
        self.add_firewall(hidden)
        logs = ""
        for seed in ring:  # only one of them is the closest to it
            hidden.launch(*joins([seed]))
            self.wait_for_ring(*ring, hidden)
            logs += hidden.output()
            hidden.stop()
            self.wait_for_ring(*ring)
        self.assertNotIn("single-node ring", logs)
        self.assertIn("check its firewall", logs)

    def test_a_partition_and_its_end_are_logged(self):
        a, b = self.hosts("ab")
        a.launch()
        b.launch(*joins([a]))
        self.wait_for_ring(a, b)
        self.network.plug(1, False)
        self.wait_for_log(a, f"neighbour 'b' ({b.address}) does not answer and is declared dead")
        self.network.plug(1, True)
        self.wait(lambda: a.output().count(f"'b' ({b.address}) joined") >= 2, "the return of b")


if __name__ == "__main__":
    main_in_namespaces()
