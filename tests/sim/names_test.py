"""canopy-sim names: its reports and exit statuses."""

import json
import unittest

from harness.paths import BIN
from support.daemon import run


def names(*options):
    return run(BIN / "canopy-sim", "names", "--peers", "4", "--names", "5", "--rate", "1",
               "--load", "0.2", *options)


class Names(unittest.TestCase):
    def test_both_reports_show_that_a_light_load_arrives(self):
        figures, text = json.loads(names("--json").stdout), names()
        self.assertEqual((figures["lost"], figures["reordered"], text.returncode), (0, 0, 0))
        self.assertAlmostEqual(figures["share"], 0.2, delta=0.02)
        self.assertRegex(text.stdout, "^5 names, 1 publishers, 3 subscribers: .* 0 lost, 0 reord")

    def test_too_few_peers_are_a_usage_error(self):
        for options in (["--publishers", "5"], ["--subscribers", "4"]):
            self.assertEqual(names(*options).returncode, 2)


if __name__ == "__main__":
    unittest.main()
