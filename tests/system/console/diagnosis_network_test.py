"""Splits and firewalls between network namespaces, as doctor, alerts and console report them."""

import time

from diagnosis_case import DiagnosisCase, scrape, slow
from harness.cluster import network
from support.namespaces import main_in_namespaces, make_network
from support.waiting import until

SPLIT = ["split error", "outbound warning"]
MINORITY = [*SPLIT, "majority warning"]


class Network(DiagnosisCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.network = make_network(5)
        network.run("ip", "address", "add", "10.77.255.254/16", "dev", network.BRIDGE)

    def ring(self, names):
        peers = []
        for host, name in enumerate(names):
            address = self.network.address(host)
            peers.append(self.daemon(name, "--trusted-network",
                                     *(["--join", peers[0].address] if peers else []),
                                     listen=f"{address}:7400", web=f"{address}:7480",
                                     before=self.network.before(host)))
        self.wait_for_ring(*peers)
        return peers

    def split(self, *sides):
        self.network.splits = sides
        self.network.apply()

    def test_a_split_is_critical_on_both_sides(self):
        peers = self.ring("abcde")
        self.assert_alerts([scrape(peers)], [], ever=True)
        self.addCleanup(self.split)
        time.sleep(4)  # peers that joined just before a failure would count as replacements
        self.split({3, 4})
        sides = peers[:3], peers[3:]
        for side in sides:
            self.wait_for_ring(*side)
        for side, lost, expected in zip(sides, reversed(sides), (SPLIT, MINORITY)):
            self.assert_diagnosis(side[0], expected, f"the ring is split.*'{lost[-1].name}'")
            self.assertEqual(self.gone(side[0]), {peer.name: "failed" for peer in lost})
            # A Prometheus may reach only one side.
            self.assert_alerts([scrape(side)], ["CanopyClusterSplit", "CanopyDoctorWarning"])
        # The peers' memory is not needed if it reaches both.
        self.assert_alerts([{name: value for name, value in scrape(peers).items()
                             if not name.startswith("canopy_findings")}], ["CanopyClusterSplit"])

    @slow
    def test_a_peer_that_is_cut_off_restarts_and_returns(self):
        a, b, c = self.ring("fgh")
        self.addCleanup(self.split)
        self.split({2})
        self.wait_for_ring(a, b)
        self.assert_diagnosis(a, SPLIT, "has lost 'h'")
        self.leave(c)
        c.log.write_text("")
        c.start()
        c.wait_until_listening()
        self.assert_diagnosis(c, [*MINORITY, "majority error"],
                              "(?s)this peer is alone.*publishes and joins wait")
        self.split()
        self.wait_for_ring(a, b, c)
        self.assert_healthy(a, b, c)
        self.assertEqual(self.gone(a), {})

    @slow
    def test_a_firewall_is_noticed_without_running_the_doctor(self):
        a, b, c = peers = self.ring("ijk")
        self.assertEqual(set(self.probed(a).values()), {"ok"})
        nft = [*self.network.before(1), "nft"]
        network.run(*nft, "-f", "-", text="""table ip wall { chain input {
            type filter hook input priority 0; tcp dport 7400 tcp flags == syn drop; }; }\n""")
        inbound = 'canopy_findings{check="inbound",severity="error"}'
        outbound = 'canopy_findings{check="outbound",severity="error"}'
        until(lambda: a.metrics()[outbound] and c.metrics()[outbound])
        self.assertEqual(self.probed(a), {"i": "ok", "j": "one-way", "k": "ok"})
        until(lambda: b.metrics()[inbound], lambda: self.doctor(b))
        self.assert_alerts([scrape(peers)], ["CanopyPeerUnreachable"])
        self.assert_diagnosis(b, ["inbound error"], "firewall")
        network.run(*nft, "delete", "table", "ip", "wall")
        until(lambda: not a.metrics()[outbound] and not b.metrics()[inbound])
        self.assert_healthy(*peers)


if __name__ == "__main__":
    main_in_namespaces()
