"""The programs keep the commands, flags, JSON fields and exit statuses of each release."""

import functools
import unittest

from command_line import DISCARDING_COMMAND, help_of, list_json_fields
from compat_support import CURRENT, RELEASES, differences, flags_in, load_fixture, run


def move_losses(released):
    """`lost` is present only if a host loses entries, which takes --discard-changes."""
    for types in list(released.values()):
        for path in [path for path in types if path.startswith("/receivers/0/lost")]:
            released.setdefault(DISCARDING_COMMAND, {})[path] = types.pop(path)


class CommandLineTest(unittest.TestCase):
    maxDiff = None

    def test_every_released_flag_is_still_offered(self):
        offered = functools.cache(lambda command: flags_in(help_of(CURRENT, *command.split())))
        for release in RELEASES:
            for command, flags in load_fixture(release, "flags.json").items():
                with self.subTest(command, release=release):
                    self.assertEqual(set(flags.split()) - set(offered(command)), set())

    def test_json_fields_keep_their_names_and_types(self):
        # The commands of each release start with those of the one before it.
        fields = list_json_fields(CURRENT, RELEASES[-1])
        for release in RELEASES:
            with self.subTest(release):
                released = load_fixture(release, "json-fields.json")
                move_losses(released)
                self.assertEqual(differences(released, fields), [])

    def test_usage_errors_exit_with_2(self):
        for program in ("canopy", "canopyd"):
            run(CURRENT / program, "--no-such-flag", status=2)


if __name__ == "__main__":
    unittest.main()
