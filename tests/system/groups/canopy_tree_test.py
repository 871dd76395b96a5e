"""How canopy tree prints relay plans that real daemons have only for moments, or at a large scale.

A scripted control socket supplies the trees. console/data_paths_test.py uses real daemons.
"""

import json
import socket
import struct
import subprocess
import unittest

from harness.paths import BIN, temporary_folder
from support.waiting import DEADLINE_S

UNKNOWN = -1


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    """One field of a message in proto/control.proto."""
    if isinstance(value, float):
        return varint(number << 3 | 1) + struct.pack("<d", value)
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def id_of(name):
    return name.encode().ljust(20, b"\0")


def node(name, parent=None, sources=(), copies=0.0, zone="", answered=True):
    peer = field(1, id_of(name)) + field(2, name.encode()) + field(5, zone.encode())
    return b"".join([field(1, peer), b"" if parent is None else field(2, parent),
                     field(3, answered), field(4, answered),
                     *(field(7, source << 1 ^ source >> 31) for source in sources),
                     b"" if copies is None else field(8, copies)])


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
        path = self.enterContext(temporary_folder()) / "control"
        listener = self.enterContext(socket.socket(socket.AF_UNIX))
        listener.settimeout(DEADLINE_S)
        listener.bind(str(path))
        listener.listen()
        command = self.enterContext(subprocess.Popen(
            [BIN / "canopy", "--control", path, "tree", "g", *options], encoding="utf-8",
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        connection = self.enterContext(listener.accept()[0])
        requests = self.enterContext(connection.makefile("rb"))
        tree = (field(1, field(1, b"g")) + field(2, id_of("g")) + field(4, True)
                + field(6, stripes) + b"".join(field(3, one) for one in nodes))
        daemon_status = field(1, field(1, id_of("root")))
        # Like a daemon of an earlier release, it refuses the question for the path.
        refusals = [field(4, field(1, 1))] if "--json" in options else []
        for number, answer in enumerate([field(6, daemon_status), field(9, tree), *refusals], 1):
            requests.read(int.from_bytes(requests.read(4), "big"))
            header = field(1, number) + answer
            connection.sendall(struct.pack(">IBBH", 4 + len(header), 0x81, 0, len(header)) + header)
        output = command.communicate(timeout=DEADLINE_S)[0]
        self.assertEqual(command.returncode, status, output)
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

    def test_an_older_daemon_reports_neither_stripes_nor_copies(self):
        nodes = [node("root", copies=None), node("a", 0, copies=None)]
        tree = json.loads(self.tree(0, nodes, "--json"))
        self.assertEqual((tree["stripes"], [one["copies"] for one in tree["nodes"]]),
                         (0, [None, None]))
        self.assertEqual(self.tree(0, nodes).splitlines()[1:],
                         ["root *  726f6f74  -  root", "└─ a *  61000000  -  depth 1"])

    def test_an_impossible_number_of_stripes_is_refused(self):
        self.assertIn("malformed", self.tree(17, [node("root")], status=1))


if __name__ == "__main__":
    unittest.main()
