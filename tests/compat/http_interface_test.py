"""The --http listener keeps the released routes, statuses, JSON fields, events and metrics."""

import unittest

from compat_support import CURRENT, RELEASES, differences, load_fixture
from http_interface import describe_http


class HttpInterfaceTest(unittest.TestCase):
    maxDiff = None

    def test_everything_released_is_still_served(self):
        current = describe_http(CURRENT, RELEASES[-1])
        for release in RELEASES[1:]:
            with self.subTest(release):
                self.assertEqual(differences(load_fixture(release, "http.json"), current), [])


if __name__ == "__main__":
    unittest.main()
