"""The C++ tests of a client also pass with the daemon of the last release that had no clients."""

import os
import subprocess
import unittest

from compat_support import CURRENT, FIFTH_RELEASE
from mixed_case import main, programs_or_skip


class ReleasedDaemonTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.daemon = programs_or_skip(FIFTH_RELEASE) / "canopyd"

    def test_every_case_of_the_client(self):
        subprocess.run([CURRENT / "client_test", "--gtest_brief=1"], check=True,
                       env={**os.environ, "CANOPY_TEST_DAEMON": str(self.daemon)})


if __name__ == "__main__":
    main()
