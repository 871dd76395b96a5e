"""Generates a stream of numbered random lines, and compares a subscriber's output with it."""

import base64
import functools
import random

NUMBER_BYTES = 12
POOL_BYTES = 4 << 20
BLOCK_BYTES = 256 << 10
CACHE_BYTES = 64 << 20


class Lines:
    """An endless stream of lines of one length, which is generated in blocks on demand."""

    def __init__(self, seed: str, message_bytes: int, pool_bytes: int = POOL_BYTES) -> None:
        self.message_bytes = message_bytes
        self.line_bytes = message_bytes + 1
        self.block_lines = max(1, BLOCK_BYTES // self.line_bytes)
        self.block_bytes = self.block_lines * self.line_bytes
        self.pool_bytes = pool_bytes
        self.pool = base64.b64encode(random.Random(seed).randbytes(pool_bytes + message_bytes))
        self.block = functools.lru_cache(CACHE_BYTES // self.block_bytes)(self.make_block)

    def line(self, number: int) -> bytes:
        start = number * self.message_bytes % self.pool_bytes
        text = self.pool[start:start + self.message_bytes - NUMBER_BYTES]
        return b"%0*d%b\n" % (NUMBER_BYTES, number, text)

    def make_block(self, index: int) -> bytes:
        first = index * self.block_lines
        return b"".join(map(self.line, range(first, first + self.block_lines)))

    def read(self, start: int, end: int) -> memoryview:
        """The bytes from `start` to `end`, or to the end of a block if that comes first."""
        index, offset = divmod(start, self.block_bytes)
        return memoryview(self.block(index))[offset:offset + end - start]

    def has_at(self, start: int, data: memoryview) -> bool:
        while data:
            index, offset = divmod(start, self.block_bytes)
            part = data[:self.block_bytes - offset]
            if not self.block(index).startswith(part, offset):
                return False
            start, data = start + len(part), data[len(part):]
        return True


class Comparison:
    """Follows one output. Correct output costs one memcmp; only faults are examined by line."""

    def __init__(self, lines: Lines) -> None:
        self.lines = lines
        self.position = 0  # the number of the next expected line
        self.skipped: set[int] = set()
        self.duplicates = 0
        self.reordered = 0
        self.malformed = 0
        self.partial = b""

    @property
    def received(self) -> int:
        return self.position - len(self.skipped)

    def add(self, data: bytes, published: int) -> None:
        """Takes the next bytes of the output. Only the first `published` lines are valid."""
        data = self.partial + data
        end = data.rfind(b"\n") + 1
        self.partial = data[end:]
        count = end // self.lines.line_bytes
        if self.position + count <= published and self.lines.has_at(
                self.position * self.lines.line_bytes, memoryview(data)[:end]):
            self.position += count
        else:
            for line in data[:end].split(b"\n")[:-1]:
                self.add_line(line + b"\n", published)

    def add_line(self, line: bytes, published: int) -> None:
        digits = line[:NUMBER_BYTES]
        number = int(digits) if digits.isdigit() else published
        if number >= published or line != self.lines.line(number):
            self.malformed += 1
        elif number >= self.position:
            self.skipped.update(range(self.position, number))
            self.position = number + 1
        elif number in self.skipped:
            self.skipped.remove(number)
            self.reordered += 1
        else:
            self.duplicates += 1
