"""An upgrade that replaces each host under a new name keeps the groups and their deletions."""

import signal
import sys
import unittest

from compat_support import FIFTH_RELEASE, SIXTH_RELEASE
from harness.full_run import FULL
from released_build import released_programs
from support.cluster_case import ClusterCase, joins


class FifthReleaseTest(ClusterCase):
    release = FIFTH_RELEASE

    def test_groups_and_deletions_reach_the_new_hosts(self):
        programs = released_programs(self.release)
        if not programs:
            self.skipTest("the release is not in the git history")
        ring = []
        for peer in self.peers("abc"):
            peer.programs = programs
            peer.launch(*peer.data_flag, *joins(ring))
            ring.append(peer)
            self.wait_for_ring(*ring)
        names = [f"g{number}" for number in range(60)]
        for name in names:
            ring[0].query("create", name, "--allow-join", "peer:a")
        for name in names[::2]:
            ring[0].query("delete", name)
        for peer in self.peers("xyz"):
            ring.pop(0).stop(signal.SIGKILL)
            peer.launch(*peer.data_flag, *joins(ring))
            ring.append(peer)
            self.wait_for_ring(*ring)
        for name in names[::2]:
            self.assertIn("deleted", ring[0].try_cli("access", name).stderr)
        for name in names[1::2]:
            self.assertTrue(ring[0].query("access", name)["created"])


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    unittest.main() if FULL else sys.exit(77)
