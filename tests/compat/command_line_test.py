"""The programs keep the commands, flags, JSON fields and exit statuses of the release."""

import unittest

from command_line import list_json_fields
from compat_support import CURRENT, differences, flags_in, load_fixture, run


class CommandLineTest(unittest.TestCase):
    maxDiff = None

    def test_every_released_flag_is_still_offered(self):
        for command, flags in load_fixture("flags.json").items():
            with self.subTest(command):
                program, *words = command.split()
                help_flag = "--help-all" if program == "canopyd" else "--help"
                offered = flags_in(run(CURRENT / program, *words, help_flag))
                self.assertEqual(set(flags.split()) - set(offered), set())

    def test_json_fields_keep_their_names_and_types(self):
        fields = list_json_fields(CURRENT)
        self.assertEqual(differences(load_fixture("json-fields.json"), fields), [])

    def test_usage_errors_exit_with_2(self):
        for program in ("canopy", "canopyd"):
            run(CURRENT / program, "--no-such-flag", status=2)


if __name__ == "__main__":
    unittest.main()
