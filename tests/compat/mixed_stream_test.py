"""A busy group reaches every subscriber whole in a ring of released and current daemons."""

import itertools
import random
import unittest
from contextlib import ExitStack

from compat_support import (FIFTH_RELEASE, FOURTH_RELEASE, SECOND_RELEASE, SIXTH_RELEASE,
                            THIRD_RELEASE)
from mixed_case import MixedCase, main

STREAM_BYTES = 32 << 20


def stream_lines():
    """Distinct lines of up to 2 KiB, with a few of up to 200 KiB."""
    generator = random.Random(1)
    lines, size = [], 0
    while size < STREAM_BYTES:
        length = generator.randrange(1000 if len(lines) % 1000 else 100_000)
        lines.append(f"{len(lines):07} {generator.randbytes(length).hex()}")
        size += len(lines[-1]) + 1
    return lines


class StreamCases(MixedCase):
    # Enough current peers to share the sending among themselves, beside released ones.
    names = ("old-1", "new-1", "old-2", "new-2", "old-3", "new-3", "new-4", "new-5")

    def check_stream(self, group, mode, publisher, sent, stack):
        join = ("join", group, "--flow", "wait", "--fail-on-loss")
        members = {name: stack.enter_context(self.member(name, *join)) for name in self.clients}
        self.clients[publisher].run("publish", group, "--lines", stdin="\n".join(sent) + "\n")
        for name, lines in members.items():
            received = lines(len(sent))
            # A best-effort group does not promise an order.
            self.assert_same_lines(sorted(received) if mode == "best-effort" else received, sent,
                                   f"at {name}")

    def test_output_equals_input(self):
        sent = stream_lines()
        for mode, root, publisher in itertools.product(("best-effort", "ordered", "durable"),
                                                       ("old-1", "new-1"), ("old-3", "new-3")):
            with self.subTest(mode=mode, root=root, publisher=publisher), ExitStack() as stack:
                self.check_stream(self.create_group(root, mode), mode, publisher, sent, stack)
        self.assertTrue(self.ring.is_complete())


class SecondReleaseTest(StreamCases, unittest.TestCase):
    release = SECOND_RELEASE


class ThirdReleaseTest(StreamCases, unittest.TestCase):
    release = THIRD_RELEASE


class FourthReleaseTest(StreamCases, unittest.TestCase):
    release = FOURTH_RELEASE


class FifthReleaseTest(FourthReleaseTest):
    release = FIFTH_RELEASE


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    main()
