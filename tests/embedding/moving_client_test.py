"""Clients whose daemon is cut off from its ring, while they still reach every daemon."""

import time

from harness.cluster import network
from harness.paths import BIN
from harness.process import Process
from ring_case import RingCase, take
from support.namespaces import main_in_namespaces, make_network
from support.waiting import until


class CutOffDaemon(RingCase):
    def test_a_client_moves_after_20_s_and_only_to_a_majority(self):
        hosts = make_network(5)
        network.run("ip", "address", "add", "10.77.255.254/16", "dev", network.BRIDGE)
        daemons = []
        for host, name in enumerate("abcde"):
            seed = ["--join", daemons[0].peer_address()] if daemons else []
            daemons.append(self.daemon(*seed, name=name, host=hosts.address(host),
                                       before=hosts.before(host)))
        a, b, c, d, _ = (daemon.console_url() for daemon in daemons)
        moving, staying = self.node(server=[a, b, c]), self.node(server=[a, b])
        subscription = self.node(server=d).subscribe("g")
        command = self.enterContext(Process(self.folder / "join.log", [
            BIN / "canopy", "--server", f"{a},{b},{c}", "join", "g"]))
        command.wait_for_log("joined")
        moving.publish_confirmed("g", "before")
        time.sleep(4)  # daemons that joined just before a failure would count as replacements

        hosts.splits = [{0, 1}]
        hosts.apply()
        cut_at = time.monotonic()
        visited = set()

        def has_moved():
            visited.add(moving.status()["name"])
            return "c" in visited

        until(has_moved, "the move")
        self.assertTrue(20 < time.monotonic() - cut_at < 40)
        self.assertNotIn("b", visited)
        self.assertEqual(staying.status()["name"], "a")
        moving.publish_confirmed("g", "after")
        self.assertEqual(take(subscription, 2), [b"before", b"after"])
        command.wait_for_log(r"(?s)before\n.*is cut off from most of its cluster.*after\n")


if __name__ == "__main__":
    main_in_namespaces()
