"""The pipes through which `scripts/bench links` feeds a group and reads its subscribers."""

import fcntl
import os
import time
from contextlib import ExitStack, suppress
from typing import BinaryIO

from harness.bench.links.lines import Comparison, Lines
from harness.errors import Failure

PIPE_BYTES = 1 << 20
PROBE = b"probe\n"  # is repeated until it has reached every subscriber
START = b"start\n"  # follows the last probe


def open_pipe(files: ExitStack) -> tuple[BinaryIO, BinaryIO]:
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    return files.enter_context(open(reader, "rb", 0)), files.enter_context(open(writer, "wb", 0))


class Subscriber:
    def __init__(self, host: int, lines: Lines, files: ExitStack) -> None:
        self.host = host
        self.pipe, self.child_end = open_pipe(files)
        os.set_blocking(self.pipe.fileno(), False)
        self.preamble = b""
        self.output = Comparison(lines)
        self.last_delivery = 0.0

    def read(self) -> bytes:
        return self.pipe.read(PIPE_BYTES) or b""

    def has_seen(self, marker: bytes) -> bool:
        self.preamble += self.read()
        return marker in self.preamble


class Stream:
    """One group. A system connects its processes to the `child_end` of each pipe."""

    def __init__(self, group: str, publisher: int, hosts: list[int], lines: Lines,
                 files: ExitStack) -> None:
        self.group = group
        self.publisher = publisher
        self.lines = lines
        self.child_end, self.pipe = open_pipe(files)
        os.set_blocking(self.pipe.fileno(), False)
        self.subscribers = [Subscriber(host, self.lines, files) for host in hosts]
        self.written_bytes = 0

    @property
    def published(self) -> int:
        """The lines that have been written, including one that is not yet complete."""
        return -(-self.written_bytes // self.lines.line_bytes)

    def close_child_ends(self) -> None:
        self.child_end.close()
        for subscriber in self.subscribers:
            subscriber.child_end.close()

    def write_marker(self, marker: bytes) -> None:
        try:
            self.pipe.write(marker)
        except BrokenPipeError as error:
            raise Failure(f"the publisher of {self.group} has exited") from error

    def all_have_seen(self, marker: bytes) -> bool:
        return all(subscriber.has_seen(marker) for subscriber in self.subscribers)

    def feed(self, count: int) -> None:
        """Writes as much of the first `count` lines as the pipe takes."""
        end = count * self.lines.line_bytes
        # A publisher that has exited is reported with its status after the run.
        with suppress(BlockingIOError, BrokenPipeError):
            while self.written_bytes < end:
                self.written_bytes += os.write(self.pipe.fileno(),
                                               self.lines.read(self.written_bytes, end))

    def finish(self) -> None:
        """Completes the last line and then ends the input. Call it until the pipe is closed."""
        self.feed(self.published)
        if self.written_bytes % self.lines.line_bytes == 0:
            self.pipe.close()

    def receive(self, subscriber: Subscriber) -> bool:
        """Compares what a readable pipe holds. Returns False at the end of the output."""
        if data := subscriber.read():
            subscriber.output.add(data, self.published)
            subscriber.last_delivery = time.monotonic()
        return bool(data)

    def delivered_bytes(self) -> list[int]:
        return [subscriber.output.received * self.lines.message_bytes
                for subscriber in self.subscribers]

    def is_complete(self) -> bool:
        return self.pipe.closed and all(subscriber.output.received == self.published
                                        for subscriber in self.subscribers)
