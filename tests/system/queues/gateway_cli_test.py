#!/usr/bin/env python3
"""The AWS CLI on the PATH against canopyd's gateway."""
import os
import shutil
import unittest

from support import skipping
from cli_cases import CliCases

PROGRAM = shutil.which("aws")
DEBIANS = "/usr/bin/aws"


@unittest.skipUnless(os.environ.get("CANOPY_TEST_FULL") == "1", "needs a full run")
@unittest.skipIf(PROGRAM is None, "no aws is on the PATH")
@unittest.skipIf(PROGRAM == DEBIANS, "the aws on the PATH is Debian's")
class OnThePath(CliCases, unittest.TestCase):
    program = PROGRAM


if __name__ == "__main__":
    skipping.run()
