"""Daemons and commands of any version, for the compatibility tests."""

import json
import subprocess
import sys
import unittest
from contextlib import closing, contextmanager

from harness.cluster.ring import Ring
from harness.full_run import FULL
from harness.paths import BIN, SOURCE, temporary_folder


# The first release has no topics, durable groups, patterns, PostgreSQL storage or HTTP API.
FIRST_RELEASE = "93d299f"
SECOND_RELEASE = "8ee1399"
THIRD_RELEASE = "ae117b8c"
FOURTH_RELEASE = "97d2126f"
FIFTH_RELEASE = "6ba68a43"
SIXTH_RELEASE = "d748670f"
SEVENTH_RELEASE = "89312439"
RELEASES = (FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE, FOURTH_RELEASE, FIFTH_RELEASE,
            SIXTH_RELEASE, SEVENTH_RELEASE)
FIXTURES = SOURCE / "tests/data/compat"
CURRENT = BIN
GATEWAY = ["--gateway", "127.0.0.1:0", "--allow-anonymous"]
TIMEOUT_S = 120
SKIPPED = 77


def is_at_least(release, oldest):
    return RELEASES.index(release) >= RELEASES.index(oldest)


def skip_between_releases(test):
    """A quick run checks a case only with the latest release, and the `oldest` of its class."""
    name = test.id().rpartition(".")[2]
    cases = next(each for each in type(test).__mro__ if name in vars(each))
    if not FULL and test.release not in (cases.oldest, RELEASES[-1]):
        test.skipTest("needs a full run")


def main():
    """Exits with the status for a skipped test file if every class was skipped."""
    result = unittest.main(exit=False).result
    if not result.wasSuccessful():
        sys.exit(1)
    if not result.testsRun:
        for reason in sorted({reason for _, reason in result.skipped}):
            print(f"skipped: {reason}")
        sys.exit(SKIPPED)


def run(*command, stdin="", status=0):
    """The standard output of a command that must exit with the given status."""
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S)
    if result.returncode != status:
        raise AssertionError(f"{command} exited with {result.returncode}: {result.stderr}")
    return result.stdout


class Client:
    """The canopy command in `programs`, attached to a daemon."""

    def __init__(self, programs, daemon):
        self.daemon = daemon
        self.command = [programs / "canopy", "--control", daemon.control]

    def run(self, *arguments, **options):
        return run(*self.command, *arguments, **options)

    def json(self, *arguments, **options):
        return json.loads(self.run("--json", *arguments, **options))

    def sqs(self, action, queue=None, **parameters):
        if queue:
            parameters["QueueUrl"] = f"/queue/{queue}"
        return json.loads(self.run("queue", "call", action, json.dumps(parameters)).strip() or "{}")

    def sns(self, action, **parameters):
        return self.sqs(f"SNS.{action}", **parameters)


@contextmanager
def temporary_ring():
    with temporary_folder() as folder, closing(Ring(CURRENT, folder)) as ring:
        yield ring


def start_peer(ring, programs, name, arguments, before=()):
    """Adds a daemon whose data directory is ring.folder / name, and returns its client."""
    ring.programs = programs
    daemon = ring.launch(name, arguments, before=before)
    ring.wait_for(daemon.has_announced_its_address, TIMEOUT_S, f"{name} to listen")
    ring.wait_for(ring.is_complete, TIMEOUT_S, f"{name} to join")
    return Client(programs, daemon)


def leaves(value, path=""):
    """Flattens JSON to {path: scalar}. A list also contributes its length."""
    if isinstance(value, list):
        value = {"length": len(value), **dict(enumerate(value))}
    if not isinstance(value, dict):
        return {path: value}
    return {leaf: scalar for key, child in value.items()
            for leaf, scalar in leaves(child, f"{path}/{key}").items()}


def differences(released, current):
    """The released values that are missing or changed. Added fields are allowed."""
    now = leaves(current)
    return [f"{path}: was {value!r}, is {now.get(path, 'missing')!r}"
            for path, value in leaves(released).items() if now.get(path, "missing") != value]


def load_fixture(*path):
    return json.loads(FIXTURES.joinpath(*path).read_text(encoding="utf-8"))
