"""Records numbered messages as they are published and received, and compares the two."""

import itertools
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from harness.bench.benchmark import Figures

LATE_S = 1
PROBE = "probe"


@dataclass
class Reception:
    """What one subscriber has received of one stream."""

    has_probe: bool = False
    arrived_at: dict[int, float] = field(default_factory=dict)  # by number
    highest: int = -1
    repeated: list[int] = field(default_factory=list)
    reordered: list[int] = field(default_factory=list)

    def add(self, number: int) -> None:
        if number in self.arrived_at:
            return self.repeated.append(number)
        if number < self.highest:
            self.reordered.append(number)
        self.highest = max(self.highest, number)
        self.arrived_at[number] = time.monotonic()


@dataclass
class Source:
    """The stream of one publisher to one name."""

    kind: str
    name: str
    host: int
    sent_at: list[float] = field(default_factory=list)
    failure: str = ""  # why its publisher has ended
    receptions: dict[int, Reception] = field(default_factory=lambda: defaultdict(Reception))

    def next_payload(self, is_probe: bool) -> bytes:
        if is_probe:
            return f"{self.host} {PROBE}".encode()
        self.sent_at.append(time.monotonic())
        return f"{self.host} {len(self.sent_at) - 1}".encode()

    def missing_at(self, host: int) -> list[int]:
        """A failed publisher's last messages do not count, as they may be unacknowledged."""
        count = (1 + max(each.highest for each in self.receptions.values()) if self.failure
                 else len(self.sent_at))
        return [number for number in range(count) if number not in self.receptions[host].arrived_at]

    def behind_until(self, host: int) -> float:
        """When the last late message arrived, or the last lost one was published."""
        late = [moment for number, moment in self.receptions[host].arrived_at.items()
                if moment > self.sent_at[number] + LATE_S]
        return max([0, *late, *(self.sent_at[number] for number in self.missing_at(host))])


def format_ranges(numbers: list[int]) -> str:
    runs = ([number for _, number in run] for _, run in
            itertools.groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]))
    return ",".join(f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs)


class Ledger:
    def __init__(self, sources: list[Source], subscribers: list[int]) -> None:
        self.sources = sources
        self.subscribers = subscribers
        self.by_origin = {(source.name, source.host): source for source in sources}
        self.reports: dict[tuple[str, int], list[str]] = defaultdict(list)  # by name and host

    def receive(self, host: int, name: str, payload: bytes) -> None:
        publisher, number = payload.decode().split()
        reception = self.by_origin[name, int(publisher)].receptions[host]
        if number == PROBE:
            reception.has_probe = True
        else:
            reception.add(int(number))

    def pairs(self) -> Iterator[tuple[Source, int]]:
        return itertools.product(self.sources, self.subscribers)

    def all_have_probes(self) -> bool:
        return all(source.receptions[host].has_probe for source, host in self.pairs())

    def is_flowing(self) -> bool:
        """Whether every subscriber has a recent message of every running publisher."""
        recent = time.monotonic() - LATE_S
        return all(source.failure or source.sent_at[max(0, source.receptions[host].highest)]
                   > recent for source, host in self.pairs())

    def is_complete(self) -> bool:
        return all(source.failure or len(source.receptions[host].arrived_at) == len(source.sent_at)
                   for source, host in self.pairs())

    def figures(self, kinds: list[str], returned_at: float) -> Figures:
        pairs = [(source, host) for source, host in self.pairs() if source.kind in kinds]
        reports = {(source.name, host): self.reports[source.name, host] for source, host in pairs}
        behind_until = max(source.behind_until(host) for source, host in pairs)
        return {
            "deliveries": sum(len(source.sent_at) for source, _ in pairs),
            "lost": sum(len(source.missing_at(host)) for source, host in pairs),
            "unreported": sum(len(source.missing_at(host)) for source, host in pairs
                              if not reports[source.name, host]),
            "repeated": sum(len(source.receptions[host].repeated) for source, host in pairs),
            "reordered": sum(len(source.receptions[host].reordered) for source, host in pairs),
            "reports": sum(map(len, reports.values())),
            "publishers_exited": sum(bool(source.failure) for source in self.sources
                                     if source.kind in kinds),
            "caught_up_s": round(max(0, behind_until - returned_at), 1)}

    def faults(self, deadline: float) -> Iterator[str]:
        """Names each stream that was faulty, or still behind at the deadline."""
        for source, host in self.pairs():
            label = f"{source.name} from host-{source.host} at host-{host}"
            for fault, numbers in (("lost", source.missing_at(host)),
                                   ("repeated", source.receptions[host].repeated),
                                   ("reordered", source.receptions[host].reordered)):
                if numbers:
                    yield f"{label}: {fault} {format_ranges(numbers)}"
            if (excess_s := source.behind_until(host) - deadline) > 0:
                yield f"{label}: caught up {excess_s:.1f} s too late"
        for (name, host), reports in self.reports.items():
            yield from (f"{name} at host-{host}: reported {report}" for report in reports)
        yield from (source.failure for source in self.sources if source.failure)
