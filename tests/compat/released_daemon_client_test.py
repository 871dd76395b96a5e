"""The C++ tests of a client also pass with the daemons of 0.4.0 and later."""

import os
import subprocess
import unittest

from compat_support import CURRENT, FIFTH_RELEASE, SIXTH_RELEASE
from mixed_case import main, programs_or_skip


class FifthReleaseTest(unittest.TestCase):
    release, cases = FIFTH_RELEASE, "*"

    @classmethod
    def setUpClass(cls):
        cls.daemon = programs_or_skip(cls.release) / "canopyd"

    def test_every_case_of_the_client(self):
        subprocess.run([CURRENT / "client_test", "--gtest_brief=1", f"--gtest_filter={self.cases}"],
                       check=True, env={**os.environ, "CANOPY_TEST_DAEMON": str(self.daemon)})


class SixthReleaseTest(FifthReleaseTest):
    # With any released daemon, this case expects the refusals of 0.4.0.
    release, cases = SIXTH_RELEASE, "-*.refuses_only_the_options_that_its_daemon_would_ignore"


if __name__ == "__main__":
    main()
