"""The AWS CLI on the PATH against canopyd's gateway."""
import shutil
import unittest

from cli_cases import CliCases
from harness.full_run import full_only
from support import skipping

PROGRAM = shutil.which("aws")
DEBIANS = "/usr/bin/aws"


@full_only
@unittest.skipIf(PROGRAM is None, "no aws is on the PATH")
@unittest.skipIf(PROGRAM == DEBIANS, "the aws on the PATH is Debian's")
class OnThePath(CliCases, unittest.TestCase):
    program = PROGRAM


if __name__ == "__main__":
    skipping.run()
