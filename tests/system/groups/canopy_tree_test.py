"""How canopy tree prints relay plans that real daemons have only for moments, or at a large scale.

A scripted control socket supplies the trees. console/data_paths_test.py uses real daemons.
"""

import json
import unittest

from support.scripted_daemon import run_against_script

UNKNOWN = None
NO_MATCHES = {"routed_patterns": [], "tree_patterns": [], "queue_groups": [], "logs": []}


def id_of(name):
    return name.encode().ljust(20, b"\0")


def node(name, parent=None, sources=(), copies=0.0, zone="", answered=True):
    return {"name": name, "id": id_of(name).hex(), "zone": zone, "incarnation": 1, "addresses": [],
            "parent": parent, "member": answered, "answered": answered, "denied": False,
            "messages": 0, "slow_consumers": [], "sources": sources, "copies": copies,
            "routed": False}


CHANGING = [
    node("root", copies=1.0, zone="east"),
    node("a", 0, [0, 2], 2.0, "east"),
    node("b", 0, [1, 0], 1.0, "east"),
    node("c", 0, [1, UNKNOWN], 0.5, "west"),
    node("old", 1),
    node("silent", 0, copies=0.5, zone="west", answered=False),
    node("d", 0, [5, 3], zone="west"),
    node("e", 0, [99, 2], zone="east"),
]


class TreeTest(unittest.TestCase):
    maxDiff = None

    def tree(self, stripes, nodes, *options, status=0):
        tree = {"group": "g", "group_id": id_of("g").hex(), "mode": "best-effort",
                "stripes": stripes, "routes": "unknown", "sole_publisher": "", "complete": True,
                "nodes": nodes}
        returned, output = run_against_script(["tree", "g", *options],
                                              results={"tree": tree, "path": NO_MATCHES})
        self.assertEqual(returned, status, output)
        return output

    def test_text_names_unknown_sources_zones_and_peers_outside_the_plan(self):
        self.assertEqual(self.tree(2, CHANGING).split("\n\n", 1)[1], """\
Relay plan: the data travels in 2 stripes through 3 relays
  stripe 1  root → a
              a → b, c [west], old [no zone]
            ? → e, silent
              silent → d
  stripe 2  root → b
              b → a, e
                a → old [no zone]
            ? → c, silent
              c → d

Copies of the stream that each peer sends
  2.00  a
  1.00  b, root
  0.50  c, silent
  0.00  d, e, old

Copies that enter each zone
  1.00  no zone: old
  0.00  east:    a, b, e, root
  0.50  west:    c, d, silent

Outside the plan, fed by their parent in the tree
  a → old
""")

    def test_json_has_null_for_an_unknown_source(self):
        nodes = json.loads(self.tree(2, CHANGING, "--json"))["nodes"]
        sources = {one["name"]: one["sources"] for one in nodes}
        self.assertEqual(sources["c"], [id_of("a").hex(), None])
        self.assertEqual(sources["e"], [None, id_of("b").hex()])
        self.assertEqual([sources[name] for name in ("root", "old", "silent")], [[], [], []])

    def test_dot_draws_the_stripes_and_then_the_dotted_tree(self):
        nodes = [node("root"), node("a", 0, [0, UNKNOWN]), node("b", 0, [1, 0]), node("old", 1)]
        self.assertEqual(self.tree(2, nodes, "--dot").splitlines()[7:], [
            "  n0 -> n1 [label=1 color=blue fontcolor=blue];",
            "  n1 -> n2 [label=1 color=blue fontcolor=blue];",
            "  n0 -> n2 [label=2 color=darkorange fontcolor=darkorange];",
            "  n1 -> n3 [label=all];",
            "  edge [style=dotted color=gray constraint=false];",
            "  n0 -> n1;", "  n0 -> n2;", "  n1 -> n3;", "}"])

    def test_long_lists_are_wrapped_and_lose_no_peer(self):
        names = [f"host-{number}" for number in range(1, 51)]
        text = self.tree(1, [node("root", copies=50.0), *(node(name, 0, [0]) for name in names)])
        _, plan, copies = text.split("\n\n")
        self.assertLessEqual(max(map(len, plan.splitlines() + copies.splitlines())), 100)
        self.assertEqual(plan.split("root → ")[1].replace("\n" + " " * 19, " ").split(", "), names)

    def test_without_a_plan_only_the_tree_is_drawn(self):
        nodes = [node("root"), node("a", 0)]
        self.assertEqual(self.tree(0, nodes).splitlines()[1:],
                         ["root *  726f6f74  -  root", "└─ a *  61000000  -  depth 1"])

    def test_an_impossible_number_of_stripes_is_refused(self):
        self.assertIn("malformed", self.tree(17, [node("root")], status=1))


if __name__ == "__main__":
    unittest.main()
