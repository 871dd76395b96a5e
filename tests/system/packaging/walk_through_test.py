"""The walk-through stays short. procedures_test.py runs it."""

import re
import unittest

from support.manual_site import blocks, commands


class WalkThroughTest(unittest.TestCase):
    def test_it_has_fifteen_commands_and_two_checks_that_hide_no_others(self):
        script = blocks("deploying.md")
        found = commands(script)
        self.assertEqual("".join(found), script)
        self.assertEqual(len(found), 17)
        for command in found:
            body = re.sub(r"^for [^;]*; do (.*); done$", r"\1", command, flags=re.DOTALL)
            self.assertNotRegex(body, r";|&&|\|\|")


if __name__ == "__main__":
    unittest.main()
