"""Checks every delivery of a workload, and computes share, latency, loss and order."""

from array import array
from collections import Counter
from collections.abc import Iterator, Sequence

from harness.bench.benchmark import Figures
from harness.bench.links.lines import NUMBER_BYTES, Lines
from harness.bench.links.names.workload import Workload, subject
from harness.bench.links.rows import Row, host_name

FAULT_LINES_MAX = 10_000


def percentile(values: Sequence[float], percent: int) -> float | None:
    return sorted(values)[len(values) * percent // 100] if values else None


class Ledger:
    """Times are seconds since the start. A stream is the messages that must stay in order."""

    def __init__(self, row: Row, workload: Workload, ordered_by_connection: bool) -> None:
        self.row, self.workload = row, workload
        self.lines = Lines("names", row.message_bytes)
        masks = [sum(1 << host for host in hosts) for hosts in workload.subscribers]
        self.awaited = [masks[name] for _, name in workload.messages]  # a bit for each host
        self.streams = [(0 if ordered_by_connection else name) * row.hosts + host
                        for host, name in workload.messages]
        self.latest: list[dict[int, int]] = [{} for _ in range(row.hosts)]  # by host and stream
        self.sent = bytearray(len(workload.messages))
        self.in_flight: set[int] = set()
        self.completed_at = array("d")  # when each message reached its last subscriber
        self.latencies = array("d")  # of the messages that were due after the warm-up
        self.delivered = 0.0  # messages in the measured time; each delivery counts as its part
        self.active_at = 0.0
        self.faults = dict.fromkeys(("lost", "duplicates", "reordered", "malformed", "refused"), 0)
        self.refusals: Counter[str] = Counter()
        self.fault_lines: list[str] = []

    def publish(self, number: int, now: float) -> bytes:
        """Returns the payload."""
        self.sent[number] = True
        self.in_flight.add(number)
        self.active_at = now
        return self.lines.line(number)[:-1]

    def refuse(self, number: int, reason: str, now: float) -> None:
        self.in_flight.discard(number)
        self.refusals[reason] += 1
        self.add_fault("refused", self.workload.messages[number][0], number, now)

    def deliver(self, host: int, payload: bytes, now: float) -> None:
        digits = payload[:NUMBER_BYTES]
        number = int(digits) if digits.isdigit() else len(self.sent)
        if (number >= len(self.sent) or not self.sent[number]
                or payload != self.lines.line(number)[:-1]):
            self.faults["malformed"] += 1
            return
        subscribers = self.workload.subscribers[self.workload.messages[number][1]]
        if not self.awaited[number] >> host & 1:
            self.add_fault("duplicates" if host in subscribers else "malformed", host, number, now)
            return
        self.active_at = now
        if self.row.warm_up <= now < self.row.seconds:
            self.delivered += 1 / len(subscribers)
        self.awaited[number] ^= 1 << host
        if not self.awaited[number]:
            self.in_flight.discard(number)
            self.completed_at.append(now)
        if self.is_overtaken(host, number):
            self.add_fault("reordered", host, number, now)
        else:
            self.latest[host][self.streams[number]] = number
        due = number / self.workload.per_second
        if due >= self.row.warm_up:
            self.latencies.append(now - due)

    def is_overtaken(self, host: int, number: int) -> bool:
        return self.latest[host].get(self.streams[number], -1) > number

    def add_fault(self, kind: str, host: int, number: int, now: float) -> None:
        self.faults[kind] += 1
        if len(self.fault_lines) < FAULT_LINES_MAX:
            publisher, name = self.workload.messages[number]
            self.fault_lines.append(
                f"{now:.3f} s: {kind} at {host_name(host)}: message {number} of "
                f"{host_name(publisher)} to {subject(name).decode()}, "
                f"due at {number / self.workload.per_second:.3f} s\n")

    def missing(self) -> Iterator[tuple[int, int]]:
        return ((host, number) for number, hosts in enumerate(self.awaited) if hosts
                for host in range(self.row.hosts) if hosts >> host & 1)

    def share(self, start: float, end: float) -> float:
        return self.of_link(sum(start <= moment < end for moment in self.completed_at), end - start)

    def of_link(self, messages: float, seconds: float) -> float:
        return messages * self.row.message_bytes / seconds / self.row.link_bytes_per_s()

    def close(self, now: float, cut_off: bool) -> Figures:
        """Call this once. `cut_off` means that deliveries may still have been on their way."""
        pending = 0
        for host, number in self.missing():
            if self.row.warm_up <= (due := number / self.workload.per_second) <= now:
                self.latencies.append(now - due)
            if number not in self.in_flight:
                continue
            if cut_off and not self.is_overtaken(host, number):
                pending += 1
            else:
                self.add_fault("lost", host, number, now)
        return {"share": self.share(self.row.warm_up, self.row.seconds),
                "share_mean": self.of_link(self.delivered, self.row.seconds - self.row.warm_up),
                "p50_s": percentile(self.latencies, 50), "p99_s": percentile(self.latencies, 99),
                **self.faults, "pending": pending,
                "published": self.sent.count(1), "unsent": self.sent.count(0),
                "deliveries_expected": sum(
                    len(self.workload.subscribers[name])
                    for (_, name), sent in zip(self.workload.messages, self.sent) if sent)}
