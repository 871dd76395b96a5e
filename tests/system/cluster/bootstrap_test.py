"""Daemons form one cluster, return to it after restarts, and log changes of membership."""

import itertools
import random
import re
import signal
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import full_only
from harness.process import suspend
from support.cluster_case import ClusterCase, joins


class BootstrapTest(ClusterCase):
    def test_every_form_of_seed_list_gives_one_founder(self):
        forms = {
            "all": lambda peers, index: joins(peers),
            "found": lambda peers, index: [*joins(peers), "--found", *peers[index].data_flag],
            "others": lambda peers, index: joins(peers[:index] + peers[index + 1:]),
            "first": lambda peers, index: joins(peers[:1]),
            "cycle": lambda peers, index: joins([peers[index - 1]]),
        }
        clusters = {form: self.peers([f"{form}-{n}" for n in range(3)]) for form in forms}
        for form, peers in clusters.items():
            for index, peer in enumerate(peers):
                peer.launch(*forms[form](peers, index))
        for form, peers in clusters.items():
            self.wait_for_ring(*peers)
            self.assertEqual(sum(peer.status()["founded"] for peer in peers), 1, form)

    def test_a_majority_of_the_seeds_is_enough_and_later_seeds_join(self):
        a, b, c = peers = self.peers("abc")
        a.launch(*joins(peers))
        b.launch(*joins(peers))
        self.wait_for_ring(a, b)
        c.launch(*joins(peers))  # it has the lowest id
        self.wait_for_ring(*peers)
        self.assertEqual([peer.status()["founded"] for peer in peers], [True, False, False])

    def start_chain(self, *founder_arguments):
        founder, *others = self.all_peers
        founder.launch(*founder_arguments)
        for peer in others:
            peer.launch(*joins([founder]))
        self.wait_for_ring(*self.all_peers)
        return founder.status()["cluster_uuid"]

    def test_a_founder_without_data_returns_even_if_another_peer_joins_it_first(self):
        a, b, c = self.peers("abc")
        uuid = self.start_chain()
        a.stop()
        b.stop()
        suspend(c.process)
        a.restart()
        b.restart()
        self.wait_for_ring(a, b)
        c.process.send_signal(signal.SIGCONT)
        self.wait_for_ring(a, b, c)
        self.assertEqual(a.status()["cluster_uuid"], uuid)

    def test_a_provisional_founder_joins_the_cluster_that_calls_it(self):
        a, b, c = self.peers("abc")
        uuid = self.start_chain(*a.data_flag)
        a.stop()
        a.launch()
        self.wait_for_ring(a, b, c)
        self.assertEqual((a.status()["cluster_uuid"], a.status()["founded"]), (uuid, False))

    def test_a_peer_changes_its_cluster_only_when_told_and_keeps_its_queues(self):
        a, b = self.peers("ab")
        stored = [*a.data_flag, "--gateway", "127.0.0.1:0", "--allow-anonymous", "--queue", "jobs"]
        uuid = self.start_chain(*stored)
        a.try_cli("queue", "send", "jobs", "kept", check=True)
        (other,) = self.peers(["other"])
        other.launch(*other.data_flag)
        self.wait_for_ring(other)
        a.stop()
        a.launch(*stored, *joins([other]))
        for peer in (a, other):
            self.wait_for_log(peer, "restart it with --leave-cluster")
        self.assertGreater(other.counter("link.foreign_clusters"), 0)
        self.wait_for_ring(a, b)
        self.assertIn("two separate clusters", a.problems()["outbound", "error"])

        a.stop()
        a.launch(*stored, *joins([other]), "--leave-cluster", uuid)
        self.wait_for_log(b, "a has left the cluster")
        self.wait_for_ring(a, other)
        a.restart()  # the option does not apply to the new cluster
        self.wait_for_ring(a, other)
        self.assertEqual(a.try_cli("queue", "receive", "jobs", "--delete").stdout, "kept\n")

    def test_each_change_of_membership_is_logged_once(self):
        a, b, c = self.peers("abc")
        self.start_chain()
        self.assertEqual(a.problems(), {})
        b.stop()
        c.stop(signal.SIGKILL)
        for peer, end in ((b, "left"), (c, "does not answer and is declared dead")):
            label = f"neighbour '{peer.name}' ({peer.address}) "
            self.wait_for_log(a, label + end)
            events = re.findall(re.escape(label) + "([a-z ]+)", a.output())
            self.assertEqual(events, ["joined", end])
        self.assertIn("former neighbour 'c'", a.problems()["outbound", "warning"])
        self.assertEqual(a.try_cli("doctor").returncode, 0)
        self.assertEqual(a.try_cli("doctor", "--strict").returncode, 1)

    def test_a_wrong_advertised_address_is_reported_on_both_sides(self):
        a, b, absent = self.peers("abx")
        a.launch()
        b.launch(*joins([a]), "--advertise", absent.address)
        self.wait_for_ring(a, b)
        self.assertIn(f"bound to {b.address}, advertised as {absent.address}\n", b.output())
        self.wait_for_log(b, f"peer 'a' cannot connect to the advertised address {absent.address}")
        self.assertEqual(list(a.problems()), [("outbound", "error")])
        self.assertEqual(list(b.problems()), [("inbound", "error")])
        result = b.try_cli("doctor")
        self.assertEqual(result.returncode, 1)
        self.assertIn("Set --listen and --advertise", result.stdout)


@full_only
class RepeatedBootstrapTest(ClusterCase):
    def time_ring(self, peers, starting, pauses):
        for peer in starting:
            time.sleep(next(pauses))
            peer.launch(*peer.arguments)
        started = time.monotonic()
        self.wait_for_ring(*peers)
        return time.monotonic() - started

    def trial(self, number, peers, staggered):
        """Seconds from the last start to one ring: at first, then restarting one peer and all."""
        chance = random.Random(number)
        pauses = (staggered * chance.uniform(0, 4 / len(peers)) for _ in itertools.count())
        seeds = joins(chance.choice([peers, peers[:3]]))
        for peer in peers:
            peer.arguments = seeds + (peer.data_flag if number % 2 else [])
        times = []
        for count in (len(peers), 1, len(peers)):
            starting = chance.sample(peers, count)
            for peer in starting:
                peer.stop(chance.choice([signal.SIGTERM, signal.SIGKILL]))
            times.append(self.time_ring(peers, starting, pauses))
        for peer in peers:
            peer.stop(signal.SIGKILL)
        return times

    def test_identical_seeds_always_give_one_ring(self):
        for size, staggered in itertools.product((3, 9), (False, True)):
            clusters = [self.peers([f"p{len(self.all_peers)}-{n}" for n in range(size)])
                        for _ in range(50)]
            with ThreadPoolExecutor(90 // size) as pool:
                times = list(pool.map(self.trial, range(50), clusters, [staggered] * 50))
            slowest = ", ".join(f"{max(column):.1f} s" for column in zip(*times))
            print(f"{size} peers, staggered={staggered}: slowest of {len(times)} (start, restart "
                  f"of one, restart of all): {slowest}", flush=True)


if __name__ == "__main__":
    unittest.main()
