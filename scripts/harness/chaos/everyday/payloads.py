"""Payloads that start with their number in the ledger. An empty one has it in a header."""

import random
import re
import zlib
from typing import NamedTuple

from harness.chaos.everyday.ledger import Delivery

HEADER = "n"
LARGEST_BYTES = 1024 * 1024
# How often a publisher chooses each kind, if its pipeline uses that kind.
WEIGHTS = {"text": 100, "unicode": 4, "binary": 6, "empty": 3, "largest": 0.4,
           "largest-binary": 0.4}
TEXT_KINDS = ("text", "unicode", "largest")


class Message(NamedTuple):
    number: int
    kind: str
    data: bytes

    @property
    def headers(self) -> dict[str, str]:
        return {} if self.data else {HEADER: str(self.number)}


def make(number: int, kind: str, size: int) -> Message:
    if kind == "unicode":
        return Message(number, kind, f'{number}: <a&b> "\\n" \u00e9\U0001f333\t%20+\n'.encode())
    size = 0 if kind == "empty" else LARGEST_BYTES if "largest" in kind else size
    noise = random.Random(number).randbytes(size)
    filler = b"\0\xff\r\n" + noise if "binary" in kind else noise.hex().encode()
    return Message(number, kind, (b"%d:" % number + filler)[:size])


def identify(data: bytes, header: str, at: float) -> Delivery:
    """A payload that has lost its number gets the number 0, which is never published."""
    found = re.match(rb"(\d+):", data)
    return Delivery(int(found[1] if found else header or 0), zlib.crc32(data), at)
