"""A ring of released and current daemons, and the conditions for running tests on one."""

import itertools
import subprocess
import sys
import unittest
from contextlib import contextmanager

from compat_support import CURRENT, GATEWAY, TIMEOUT_S, Client, start_peer, temporary_ring
from harness.full_run import FULL
from released_build import given_programs, released_programs

SKIPPED = 77


def programs_or_skip(release):
    if not FULL and not given_programs(release):
        raise unittest.SkipTest(f"needs a full run, or CANOPY_RELEASED_BIN_DIR_{release}")
    programs = released_programs(release)
    if not programs:
        raise unittest.SkipTest(f"the git history lacks {release}")
    return programs


def main():
    """Exits with the status for a skipped test file if no release was available."""
    result = unittest.main(exit=False).result
    if not result.wasSuccessful():
        sys.exit(1)
    if not result.testsRun:
        for reason in sorted({reason for _, reason in result.skipped}):
            print(f"skipped: {reason}")
        sys.exit(SKIPPED)


class MixedCase:
    """Mix it into a TestCase with a `release`. `clients` has each peer, and "old-cli" on new-2."""

    names = ("old-1", "new-1", "old-2", "new-2")
    numbers = itertools.count()
    outputs = itertools.count()

    @classmethod
    def setUpClass(cls):
        released = programs_or_skip(cls.release)
        cls.ring = cls.enterClassContext(temporary_ring())
        cls.clients = {}
        seed = []
        # Each peer joins through the one before it, which is mostly of the other version.
        for name in cls.names:
            programs = released if name.startswith("old") else CURRENT
            cls.clients[name] = start_peer(cls.ring, programs, name, GATEWAY + seed)
            seed = ["--join", cls.clients[name].daemon.address]
        cls.clients["old-cli"] = Client(released, cls.clients["new-2"].daemon)

    def create_group(self, root, mode, creator=None):
        """By default through a peer of the other version. That peer stores a durable group."""
        group = next(name for name in (f"group-{number}" for number in self.numbers)
                     if not self.clients[root].json("route", "--group", name)["hops"])
        creator = creator or ("new-2" if root == "old-1" else "old-2")
        self.clients[creator].run("create", group, "--mode", mode)
        return group

    @contextmanager
    def member(self, name, *command):
        """Runs `join` or `reply` and yields a function that waits for lines of its output."""
        stem = f"{name}-{next(self.outputs)}"
        output, errors = (self.ring.folder / f"{stem}.{kind}" for kind in ("out", "err"))
        with output.open("w") as stdout, errors.open("w") as stderr:
            process = subprocess.Popen([*self.clients[name].command, *command],
                                       stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)

        def lines(count):
            def arrived():
                self.assertEqual(errors.read_text().splitlines()[1:], [], f"warnings of {name}")
                return output.read_text().count("\n") >= count

            self.ring.wait_for(arrived, TIMEOUT_S, f"{count} lines at {name}")
            return output.read_text().splitlines()

        try:
            self.ring.wait_for(lambda: "joined" in errors.read_text(), TIMEOUT_S, f"{name} to join")
            yield lines
        finally:
            process.kill()
            process.wait()

    def assert_same_lines(self, received, expected, context):
        for line, wanted in itertools.zip_longest(received, expected):
            self.assertEqual(line, wanted, context)
