"""Runs a paced row on the test bed, and writes its logs."""

import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any, NamedTuple

from harness.bench.links.measure import COMMANDS_AT, inspect_peers, start_commands
from harness.bench.links.names.clients import TICK_S, Clients
from harness.bench.links.names.ledger import Ledger, percentile
from harness.bench.links.names.workload import Workload, subject
from harness.bench.links.network import ByteCounters
from harness.bench.links.rows import host_name
from harness.bench.links.systems import COMMAND_TIMEOUT_S, Deployment
from harness.bench.rounds import Figures
from harness.errors import Failure
from harness.process import Process, machine_cpu_seconds

SILENCE_S = 15


class Sample(NamedTuple):
    at: float
    published: int
    sent_bytes: list[int]  # by host


class PacedMeasurement:
    """Creating it starts the servers and subscribes."""

    def __init__(self, run: Deployment, workload: Workload, commands: list[str],
                 report: Callable[[str], None], cleanup: ExitStack) -> None:
        self.run, self.row, self.report = run, run.row, report
        self.due_commands = commands
        self.commands: list[Process] = []
        self.ledger = Ledger(run.row, workload, ordered_by_connection=run.system != "canopy")
        self.clients = Clients(run, self.ledger, cleanup)
        self.servers = list(run.processes)
        self.counters = ByteCounters(run.row)
        self.by_second: list[Sample] = []
        self.window: list[Sample] = []  # at the ends of the warm-up and of the feeding time
        self.now = 0.0
        self.stall_s = 0.0

    def cpu_seconds(self) -> dict[str, float]:
        return {"cores": machine_cpu_seconds(), "harness_cores": time.process_time(),
                "server_cores": sum(each.cpu_ns() for each in self.servers) / 1e9}

    def measure(self, drain_s: float) -> Figures:
        before, started_at = self.cpu_seconds(), time.time()
        figures: Figures = {}
        failures = []
        try:
            self.drive(drain_s)
            figures = {name: (seconds - before[name]) / self.now
                       for name, seconds in self.cpu_seconds().items()}
        except (Failure, OSError) as error:
            failures.append(f"stopped after {self.now:.1f} s: {error}")
        for command in self.commands:
            command.wait_or_kill(COMMAND_TIMEOUT_S)
        figures |= inspect_peers(self.run)
        figures |= self.ledger.close(self.now, cut_off=not self.is_silent())
        figures["failures"] += failures + [f"{count:,} publishes failed: {reason}" for reason, count
                                           in self.ledger.refusals.most_common(5)]
        if len(self.window) == 2 and self.window[1].at > self.window[0].at:
            uplinks = self.uplinks(*self.window)
            figures |= {"uplink": max(uplinks), "busiest_host": uplinks.index(max(uplinks))}
        self.write_logs()
        return figures | {
            "started_at": started_at, "seconds": self.now, "harness_stall_s": self.stall_s,
            "loss_reports": sum(each.loss_reports for each in self.clients.subscribers)}

    def is_silent(self) -> bool:
        return self.now >= self.ledger.active_at + SILENCE_S

    def drive(self, drain_s: float) -> None:
        start = time.monotonic()
        while (is_feeding := self.now < self.row.seconds) or (
                self.ledger.in_flight and self.now < self.row.seconds + drain_s
                and not self.is_silent()):
            previous, self.now = self.now, time.monotonic() - start
            self.stall_s = max(self.stall_s, self.now - previous)
            self.on_tick()
            if is_feeding:
                self.clients.publish_due(self.now)
            # Waking up for each delivery would cost several times as much.
            if not self.clients.serve(self.now):
                time.sleep(TICK_S - (time.monotonic() - start) % TICK_S)

    def sample(self) -> Sample:
        return Sample(self.now, self.ledger.sent.count(1), self.counters.sent_by_hosts())

    def on_tick(self) -> None:
        if self.now >= len(self.by_second):
            self.by_second.append(self.sample())
            self.report(f"{self.now:.0f} s, {len(self.ledger.in_flight):,} messages in flight")
        for moment in (self.row.warm_up, self.row.seconds)[len(self.window):]:
            if self.now >= moment:
                self.window.append(self.sample())
        if self.due_commands and not self.commands and self.now >= COMMANDS_AT * self.row.seconds:
            self.commands = start_commands(self.run, self.due_commands, subject(0).decode())

    def uplinks(self, first: Sample, last: Sample) -> list[float]:
        capacity = (last.at - first.at) * self.row.rate * 1e6 / 8
        return [(after - before) / capacity
                for before, after in zip(first.sent_bytes, last.sent_bytes)]

    def write_logs(self) -> None:
        table: list[list[Any]] = [["second", "published", "deliveries", "share", "p99_s",
                                   *map(host_name, range(self.row.hosts))]]
        for second, (first, last) in enumerate(zip(self.by_second, self.by_second[1:])):
            latencies = self.ledger.latencies_by_second[second]
            values = [self.ledger.share(second, second + 1), percentile(latencies, 99) or 0,
                      *self.uplinks(first, last)]
            table.append([second + 1, last.published - first.published, len(latencies),
                          *(f"{value:.2f}" for value in values)])
        (self.run.logs / "timeline.tsv").write_text(
            "".join("\t".join(map(str, line)) + "\n" for line in table))
        (self.run.logs / "faults.txt").write_text("".join(self.ledger.fault_lines))
        (self.run.logs / "subscribers.tsv").write_text("".join(
            f"{subject(name).decode()}\t{','.join(map(str, hosts))}\n"
            for name, hosts in enumerate(self.ledger.workload.subscribers)))
