"""The loop that feeds all groups of a run and records what their subscribers receive."""

import select
import time
from bisect import bisect_right
from collections.abc import Callable
from dataclasses import dataclass, field

from harness.bench.links.rows import Row
from harness.bench.links.streams import Stream, Subscriber

# Busy pipes are served periodically, which takes far less processor time than serving each write.
TICK_S = 0.02
FAST_TICK_S = 0.004  # for links that would fill a pipe within a few ticks
FAST_BYTES_PER_S = 20e6
STALL_S = 15
QUIET_MESSAGES_PER_S = 10

# The input stays ahead of one subscriber by what that one received in the last AHEAD_S, which
# bounds the backlog of a slow system. For Canopy it is the fastest subscriber, so that Canopy's own
# flow control is tested. A competitor is helped by pacing it to the slowest: NATS has no flow
# control, and its subscribers would drift apart until the run is cut off.
AHEAD_S = 2
AHEAD_BYTES_MIN = 4 << 20
PACED_AHEAD_BYTES_MIN = 256 << 10
AHEAD_BYTES_MAX = 64 << 20


@dataclass
class Progress:
    """A growing number of bytes, sampled over the seconds since the start of a run."""

    times: list[float] = field(default_factory=lambda: [0.0])
    values: list[int] = field(default_factory=lambda: [0])

    def record(self, now: float, value: int) -> None:
        if value != self.values[-1]:
            self.times.append(now)
            self.values.append(value)

    def at(self, moment: float) -> int:
        return self.values[max(0, bisect_right(self.times, moment) - 1)]

    def between(self, start: float, end: float) -> int:
        return self.at(end) - self.at(start)


class Traffic:
    def __init__(self, row: Row, busy: list[Stream], quiet: Stream | None, paced: bool) -> None:
        self.row = row
        self.paced = paced
        self.busy = busy
        self.quiet = quiet
        self.streams = [*busy, quiet] if quiet else busy
        self.slowest = {stream.group: Progress() for stream in busy}
        self.fastest = {stream.group: Progress() for stream in busy}
        self.quiet_sent: list[float] = []
        self.latencies_s: list[float] = []
        self.cut_off = False  # by the deadline, while messages were still arriving
        self.busy_pipes, self.quiet_pipes = select.poll(), select.poll()
        self.readers: dict[int, tuple[Stream, Subscriber]] = {}
        for stream in self.streams:
            for subscriber in stream.subscribers:
                self.readers[subscriber.pipe.fileno()] = stream, subscriber
                self.pipes_of(stream).register(subscriber.pipe, select.POLLIN)
        self.start = time.monotonic()

    def pipes_of(self, stream: Stream) -> "select.poll":
        return self.quiet_pipes if stream is self.quiet else self.busy_pipes

    def now(self) -> float:
        return time.monotonic() - self.start

    def run(self, drain_s: float, on_tick: Callable[[float], None]) -> None:
        tick_s = TICK_S if 0 < self.row.link_bytes_per_s() < FAST_BYTES_PER_S else FAST_TICK_S
        while not all(stream.is_complete() for stream in self.streams):
            now = self.now()
            if now > self.row.seconds and now - self.last_delivery(self.streams) > STALL_S:
                return
            if now > self.row.seconds + drain_s:
                self.cut_off = True
                return
            for stream in self.busy:
                self.feed(stream, now)
            on_tick(now)
            self.serve_quiet_group(until=now + tick_s)
            self.read_busy_groups()

    def last_delivery(self, streams: list[Stream]) -> float:
        return max(self.start, *(subscriber.last_delivery for stream in streams
                                 for subscriber in stream.subscribers)) - self.start

    def forget_host(self, host: int) -> None:
        for stream in self.streams:
            stream.subscribers = [each for each in stream.subscribers if each.host != host]

    def feed(self, stream: Stream, now: float) -> None:
        size = stream.lines.message_bytes
        capacity = self.row.stream_bytes()
        if now >= self.row.seconds or stream.published * size >= capacity:
            return stream.finish()
        if self.row.load:
            capacity = min(capacity, self.row.load * self.row.link_bytes_per_s() * now
                           / len(self.busy))
        positions = [subscriber.output.position for subscriber in stream.subscribers]
        if self.paced:
            front, progress, least = min(positions) * size, self.slowest, PACED_AHEAD_BYTES_MIN
        else:
            front, progress, least = max(positions) * size, self.fastest, AHEAD_BYTES_MIN
            if self.row.is_routed():  # a long path holds this much before anything is delivered
                least = max(least, int(self.row.link_bytes_per_s() * AHEAD_S))
        ahead = min(max(progress[stream.group].between(now - AHEAD_S, now), least), AHEAD_BYTES_MAX)
        stream.feed(int(-(-min(front + ahead, capacity) // size)))

    def read(self, descriptor: int) -> None:
        stream, subscriber = self.readers[descriptor]
        if not stream.receive(subscriber):
            self.pipes_of(stream).unregister(descriptor)

    def read_busy_groups(self) -> None:
        for descriptor, _ in self.busy_pipes.poll(0):
            self.read(descriptor)
        now = self.now()
        for stream in self.busy:
            delivered = stream.delivered_bytes()
            self.slowest[stream.group].record(now, min(delivered))
            self.fastest[stream.group].record(now, max(delivered))

    def serve_quiet_group(self, until: float) -> None:
        """Publishes a message if one is due, and times each delivery as it happens."""
        now = self.now()
        if self.quiet and now >= self.row.seconds:
            self.quiet.finish()
        elif self.quiet and len(self.quiet_sent) <= now * QUIET_MESSAGES_PER_S:
            self.quiet_sent.append(time.monotonic())
            self.quiet.feed(len(self.quiet_sent))
        while True:
            for descriptor, _ in self.quiet_pipes.poll(max(0, until - self.now()) * 1000):
                subscriber = self.readers[descriptor][1]
                before = subscriber.output.position
                self.read(descriptor)
                self.latencies_s += [
                    subscriber.last_delivery - self.quiet_sent[number]
                    for number in range(before, subscriber.output.position)
                    if number not in subscriber.output.skipped]
            if self.now() >= until:
                return
