"""Debian's awscli, of which Debian 12's speaks the query protocol, against canopyd's gateway."""
import pathlib
import unittest

from support import skipping
from cli_cases import CliCases

PROGRAM = "/usr/bin/aws"


@unittest.skipIf(not pathlib.Path(PROGRAM).exists(), "awscli is not installed")
class Debians(CliCases, unittest.TestCase):
    program = PROGRAM


if __name__ == "__main__":
    skipping.run()
