"""The tree route and `canopy tree` show the paths that a group's data takes on real daemons."""

import json
import re
import unittest

from busy_group import STRIPES, BusyGroup, copies_of, edges_of
from support.waiting import until
from support.web_case import WebCase


class DataPaths(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.group = BusyGroup(cls)

    def command(self, *options):
        return self.group.first.cli("tree", self.group.name, *options)

    def chunks_sent(self):
        return {name: peer.metrics()["canopy_plan_chunks_sent_total"]
                for name, peer in self.group.peers.items()}

    def check_against_counters(self):
        """The chunks that each peer sends are independent evidence of its copies.

        The counters are read one after the other, so their ratios converge as they grow. The
        tolerance is half of the lasting difference that one wrong source would make.
        """
        sources, before = self.group.sources(), self.chunks_sent()

        def agree():
            nonlocal sources, before
            sent = {name: count - before[name] for name, count in self.chunks_sent().items()}
            current = self.group.sources()
            if not current or current != sources:  # the counts of another plan say nothing
                sources, before = current, self.chunks_sent()
                return False
            total = sum(sent.values())
            return total >= 400 and all(abs(5 * sent[name] / total - copies) < 0.125
                                        for name, copies in copies_of(sources).items())

        until(agree, lambda: (sources, before, self.chunks_sent()))

    def check_route(self):
        sources, tree = self.group.during_one_plan(self.group.tree)
        copies = copies_of(sources)
        self.assertEqual(tree["stripes"], STRIPES)
        self.assertEqual({node["name"]: node["copies"] for node in tree["nodes"]}, copies)
        self.assertEqual((copies[self.group.root.name], sum(copies.values())), (1, 5))
        crossing = [stripe for sender, receiver, stripe in edges_of(sources)
                    if sender[:4] != receiver[:4]]
        self.assertCountEqual(crossing, [1, 2, 3, 4])

    def check_json(self):
        sources, tree = self.group.during_one_plan(lambda: json.loads(self.command("--json")))
        names = {node["id"]: node["name"] for node in tree["nodes"]}
        self.assertEqual(tree["stripes"], STRIPES)
        self.assertEqual({node["name"]: [names[source] for source in node["sources"]]
                          for node in tree["nodes"]}, sources)
        self.assertEqual({node["name"]: node["copies"] for node in tree["nodes"]},
                         copies_of(sources))

    def check_text(self):
        sources, text = self.group.during_one_plan(self.command)
        _, plan, copies, zones = text.split("\n\n")
        relays = sum(count > 0 for count in copies_of(sources).values()) - 1
        self.assertIn(f"in 4 stripes through {relays} relays\n", plan)
        edges = [(sender, receiver, stripe)
                 for stripe, lines in enumerate(re.split(r"stripe \d", plan)[1:], 1)
                 for sender, receivers in re.findall(r"(\w+) → (.*)", lines)
                 for receiver in re.findall(r"[a-z]+\d", receivers)]
        self.assertEqual(sorted(edges), edges_of(sources))
        self.assertEqual({name: float(count) for count, names in re.findall(r"(\S+)  (.*)", copies)
                          for name in names.split(", ")}, copies_of(sources))
        east = self.group.root.name.startswith("east")
        self.assertEqual(re.findall(r"\[(\w+)\]", plan), ["west" if east else "east"] * STRIPES)
        self.assertEqual(zones, "Copies that enter each zone\n"
                         f"  {not east:.2f}  east: east0, east1, east2\n"
                         f"  {east:.2f}  west: west0, west1, west2\n")

    def is_quiet(self):
        return self.group.tree()["stripes"] == 0

    def check_quiet(self):
        for tree in (self.group.tree(), json.loads(self.command("--json"))):
            self.assertEqual(tree["stripes"], 0)
            nodes = tree["nodes"]
            self.assertEqual([node["sources"] for node in nodes], [[]] * 6)
            parents = [node["parent"] for node in nodes]
            self.assertEqual([node["copies"] for node in nodes],
                             [parents.count(index) + parents.count(node["id"])
                              for index, node in enumerate(nodes)])
        self.assertEqual(len(self.command().splitlines()), 1 + 6)
        self.assertEqual(self.command("--dot").count("->"), 5)

    def test_the_plan_is_shown_while_the_group_is_busy(self):
        self.check_quiet()
        with self.group.publishing():
            self.check_against_counters()
            self.check_route()
            self.check_json()
            self.check_text()
        until(self.is_quiet, self.group.tree)
        self.check_quiet()


if __name__ == "__main__":
    unittest.main()
