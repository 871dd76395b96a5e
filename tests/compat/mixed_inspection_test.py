"""`canopy top` and `canopy tree` in a ring that still has daemons of an earlier release."""

import json
import subprocess
import unittest

from compat_support import CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, SIXTH_RELEASE, TIMEOUT_S, Client
from mixed_case import MixedCase, main


class FourthReleaseTest(MixedCase, unittest.TestCase):
    release = FOURTH_RELEASE

    def test_top_names_the_daemons_that_cannot_count(self):
        result = subprocess.run([*self.clients["new-1"].command, "top", "--json"], check=False,
                                capture_output=True, timeout=TIMEOUT_S)
        top = json.loads(result.stdout)
        self.assertEqual((result.returncode, top["peers"], top["reasons"]),
                         (1, 2, {"old-1": "old_version", "old-2": "old_version"}))

    def test_tree_has_no_path_from_an_older_daemon(self):
        group = self.create_group("old-1", "best-effort")
        tree = Client(CURRENT, self.clients["old-2"].daemon).json("tree", group)
        self.assertEqual(tree["nodes"][0]["name"], "old-1")
        self.assertNotIn("path", tree)


class FifthReleaseTest(MixedCase, unittest.TestCase):
    release = FIFTH_RELEASE

    def test_top_covers_the_daemons_of_both_versions(self):
        for name, client in self.clients.items():
            self.assertEqual(client.json("top")["peers"], len(self.names), name)


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    main()
