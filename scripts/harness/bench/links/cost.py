"""The processor time for each GB of a stream on fast links, beside a bare TCP relay.

One of five hosts publishes, and the others subscribe. The systems are those of `links`, and:

  relay  each member passes the bytes on to the next, and only the last one prints them
"""

from argparse import ArgumentParser
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import Any

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.lines import Lines
from harness.bench.links.measure import Measurement
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row, group_name
from harness.bench.links.streams import Stream
from harness.bench.links.systems import Deployment, deploy
from harness.errors import Failure

WARM_UP_S = 1.5
COOL_DOWN_S = 1.5  # the input is ahead, so the publisher may end this early


def fast(name: str, title: str, systems: tuple[str, ...], **changes: Any) -> Row:
    return Row(name, title, hosts=5, rate=600, burst_kb=256, seconds=8, systems=systems, **changes)


ALL_SYSTEMS = ("relay", "canopy", "nats", "zenoh")
ROWS = {row.name: row for row in [
    fast("64kb", "5 hosts at 600 Mbit/s, messages of 64 kB", ALL_SYSTEMS, message_bytes=64_000,
         unencrypted=True),
    fast("1kb", "the same with 1 kB", ALL_SYSTEMS, unencrypted=True),
    fast("tls", "64 kB with TLS between the daemons; the relay has none", ("relay", "canopy"),
         message_bytes=64_000, tls=True),
]}


@dataclass(frozen=True)
class Thread:
    host: int
    name: str  # of its program and itself
    id: int


@dataclass(frozen=True)
class Sample:
    delivered_bytes: int  # to the slowest subscriber
    cpu_s: dict[Thread, float]


def thread_times(run: Deployment) -> dict[Thread, float]:
    times = {}
    for each in run.processes:
        each.check_running()
        process = Path(f"/proc/{each.process.pid}")
        program = (process / "comm").read_text().strip()
        for task in (process / "task").iterdir():
            own = (task / "comm").read_text().strip()
            name = program if own == program else f"{program}/{own}"
            running_ns = int((task / "schedstat").read_text().split()[0])
            times[Thread(run.hosts[each.name], name, int(task.name))] = running_ns / 1e9
    return times


class CostMeasurement(Measurement):
    """Samples all threads at the start and at the end of the steady part of the stream."""

    def __init__(self, run: Deployment, case: Case) -> None:
        super().__init__(run, case.say)
        self.due_s = [WARM_UP_S, run.row.seconds - COOL_DOWN_S]
        self.samples: list[Sample] = []

    def on_tick(self, now: float) -> None:
        super().on_tick(now)
        if self.due_s and now >= self.due_s[0]:
            del self.due_s[0]
            (stream,) = self.run.busy
            self.samples.append(Sample(min(stream.delivered_bytes()), thread_times(self.run)))

    def costs(self) -> Figures:
        if len({sample.delivered_bytes for sample in self.samples}) < 2:
            raise Failure("nothing was delivered in the steady part of the stream")
        first, last = self.samples
        gigabytes = (last.delivered_bytes - first.delivered_bytes) / 1e9
        costs = {thread: (seconds - first.cpu_s.get(thread, 0)) / gigabytes
                 for thread, seconds in last.cpu_s.items()}
        members = range(1, self.row.hosts)
        if self.run.system == "relay":  # its two ends serve the script's pipes
            members = members[:-1]
            costs = {thread: cost for thread, cost in costs.items() if thread.host in members}
        by_host: dict[int, float] = defaultdict(float)
        by_name: Figures = {}
        for thread, cost in costs.items():
            by_host[thread.host] += cost
            name = f"{'member' if thread.host else 'publisher'} {thread.name}"
            by_name[name] = max(by_name.get(name, 0), cost)
        busiest = max(costs.values())
        return {"busiest_s_per_gb": busiest, "ceiling_gbit_per_s": 8 / busiest,
                "member_s_per_gb": mean(by_host[host] for host in members),
                "total_s_per_gb": sum(costs.values()),
                **{name: cost for name, cost in sorted(by_name.items()) if cost >= busiest / 100}}


def measure(case: Case) -> Figures:
    run = deploy(case, changed_row(ROWS[case.row], case.options))
    row = run.row
    if row.seconds < WARM_UP_S + COOL_DOWN_S + 2 or row.hosts < 3:
        raise Failure("it needs at least 5 seconds and 3 hosts")
    group = group_name(row, 0, case.round)
    subscribers = [row.hosts - 1] if case.system == "relay" else row.subscribers_of(0)
    run.busy = [Stream(group, 0, subscribers, Lines(group, row.message_bytes), case.cleanup)]
    run.start()
    measurement = CostMeasurement(run, case)
    figures = measurement.measure()
    return measurement.costs() | figures


def add_options(parser: ArgumentParser) -> None:
    add_row_options(parser, "message_bytes", "seconds", "mode", "root", "daemon_flags")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()}, measure,
                      add_options, systems=lambda row: ROWS[row].systems,
                      compared="busiest_s_per_gb", uses_test_bed=True)
