"""Tests whose daemons run on hosts in network namespaces."""

import sys
import unittest

from harness.cluster import network
from harness.command import NOT_ALLOWED
from harness.errors import NotAllowed


def make_network(hosts):
    try:
        return network.Network(hosts, 0, 0)
    except NotAllowed as error:
        raise unittest.SkipTest(str(error)) from error


def main_in_namespaces():
    """Like unittest.main(), but starts the file again in namespaces of its own."""
    if network.is_inside():
        network.run("ip", "link", "set", "lo", "up")
        unittest.main()
    try:
        sys.exit(network.enter(sys.argv))
    except NotAllowed as reason:
        print(f"skipped: {reason}")
        sys.exit(NOT_ALLOWED)
