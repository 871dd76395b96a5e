"""`canopy tree` says which way a name's messages take, also if the name has no tree."""

import json
import signal
import subprocess
import unittest

from harness.process import suspend
from support.canopy_case import CanopyCase
from support.daemon_case import add_daemon
from support.waiting import DEADLINE_S, until


class Path(CanopyCase):
    peers = 2

    def tree(self, *words):
        return subprocess.run(self.first.client("tree", *words), capture_output=True, text=True,
                              timeout=DEADLINE_S, check=False)

    def test_a_name_with_only_patterns_and_queue_members(self):
        self.enterContext(self.join(self.last, "--pattern", "orders.*"))
        self.enterContext(self.join(self.last, "orders.eu", "--queue-group", "billing"))
        shown = self.tree("orders.eu")
        self.assertEqual(shown.stdout, """\
path: to whatever matches the name, without passing a root of the name
  pattern orders.*: through a tree
  queue group billing: straight from the publisher to one member
routes: none, because nobody has joined the name itself
""")
        self.assertEqual(shown.returncode, 1)  # as in earlier releases
        result = json.loads(self.tree("orders.eu", "--json").stdout)
        self.assertEqual([result["path"][key] for key in ("path", "routes")],
                         ["matches", "no_group"])
        self.assertIn("no such group", result["error"]["message"])

    def test_a_name_with_a_group_and_a_pattern(self):
        self.enterContext(self.join(self.last, "prices"))
        self.enterContext(self.join(self.last, "--pattern", "*"))
        tree = self.ask(self.first, "tree", "prices")
        self.assertEqual((tree["routes"], tree["path"]["routes"], tree["path"]["path"]),
                         ("none", "none", "tree_and_matches"))

    def test_the_daemon_claims_nothing_that_only_the_root_knows(self):
        # Every daemon has a record of an ordered group, which keeps publishers off its routes.
        self.canopy(self.first, "create", "journal", "--mode", "ordered")
        self.assertEqual(self.ask(self.first, "call", "path", "journal")["routes"], "created")
        self.assertEqual(self.ask(self.first, "tree", "journal")["path"]["routes"], "created")
        self.canopy(self.first, "create", "ledger")
        self.assertEqual(self.ask(self.first, "call", "path", "ledger")["routes"], "unknown")
        self.enterContext(self.join(self.last, "ledger", "--queue-group", "w"))
        path = self.ask(self.first, "call", "path", "ledger")
        self.assertIn("root must accept", path["path_text"])

    def test_a_name_that_nobody_wants_has_no_path(self):
        shown = self.tree("nothing")
        self.assertEqual((shown.returncode, shown.stdout), (1, ""))


class BusyRoot(CanopyCase):
    @classmethod
    def start_daemons(cls):
        patient = ["--profile", "wan", "--pastry-probe-retries", "10"]
        first = add_daemon(cls.ring, patient)
        cls.ring.add(2, [*patient, "--join", first.address])
        until(cls.ring.is_complete, "a complete ring")

    def test_route_and_tree_outlast_their_first_attempt(self):
        group = next(name for name in map("g{}".format, range(100))
                     if self.ask(self.first, "route", "--group", name)["hops"])
        self.enterContext(self.join(self.last, group))
        suspend(self.last.process)
        self.addCleanup(self.last.signal, signal.SIGCONT)
        route, tree = (self.enterContext(subprocess.Popen(
            self.first.client("--json", *words, group), stdout=subprocess.PIPE))
            for words in (["route", "--group"], ["tree"]))
        self.assertRaises(subprocess.TimeoutExpired, route.wait, 4)
        self.last.signal(signal.SIGCONT)
        self.assertEqual(json.load(route.stdout)["root"]["name"], self.last.name)
        self.assertEqual(json.load(tree.stdout)["nodes"][0]["name"], self.last.name)


if __name__ == "__main__":
    unittest.main()
