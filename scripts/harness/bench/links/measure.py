"""Runs one workload on a deployed system, computes its figures and writes its logs."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from statistics import mean
from typing import Any

from harness.bench.costs import ThreadTimes
from harness.bench.links.costs import costs_per_gb
from harness.bench.links.failures import (busiest_relays, count_live_evictions, longest_pause_s,
                                          recovery_s, silence_root)
from harness.bench.links.network import SCRATCH, ByteCounters
from harness.bench.links.rows import COMPETITORS, RELAY, host_name, root_of
from harness.bench.links.systems import COMMAND_TIMEOUT_S, Deployment, start_joins
from harness.bench.links.traffic import Traffic
from harness.bench.rounds import Figures
from harness.errors import Failure
from harness.process import Process, machine_cpu_seconds

KILL_AT = 0.4  # of the feeding time
COMMANDS_AT = 0.5
COST_INTERVAL_S = 0.5


def longest(times: list[float | None]) -> float | None:
    """None stands for never."""
    return None if None in times else max(each or 0 for each in times)


def find_roots(run: Deployment) -> list[int]:
    if run.daemons and not run.row.far_member:
        names = [run.ask(min(run.daemons), "route", "--group", stream.group)["root"]["name"]
                 for stream in run.busy]
        return [int(name.removeprefix("host-")) for name in names]
    return [root_of(stream.group, run.row.hosts) for stream in run.busy if run.peers]


def inspect_peers(run: Deployment) -> Figures:
    """Saves the daemons' counters. One that does not answer must not cost the run its figures."""
    statuses, failures = {}, []
    for host in sorted(set(run.daemons) - set(run.dead)):
        try:
            statuses[host] = run.ask(host, "status", "--counters")
        except Failure as failure:
            failures.append(str(failure))
        else:
            path = run.logs / f"{host_name(host)}.status.json"
            path.write_text(json.dumps(statuses[host], indent=1))
    evictions = count_live_evictions(run, statuses) if run.peers else None
    peaks = [peer.memory_mib("VmHWM") for peer in run.peers.values() if peer.is_running()]
    return {"evictions": evictions, "failures": failures,
            "memory_max_mib": max(peaks, default=None)}


def measure_idle_ring(run: Deployment) -> Figures:
    roots = find_roots(run)
    return {"roots": roots, **silence_root(run, roots[0], run.busy[0].group), **inspect_peers(run)}


def start_commands(run: Deployment, commands: list[str], group: str) -> list[Process]:
    environment = {**os.environ, "PATH": f"{run.programs}:{os.environ['PATH']}",
                   "CANOPY_CONTROL": str(SCRATCH / f"{host_name(0)}.sock"), "GROUP": group}
    return [run.spawn(0, f"during-{number}", ["sh", "-c", command], env=environment, cwd=run.logs)
            for number, command in enumerate(commands, 1)]


class Measurement:
    """One run of the streams, with what happens in the middle of it."""

    def __init__(self, run: Deployment, commands: list[str], report: Callable[[str], None]) -> None:
        self.run = run
        self.row = run.row
        self.report = report
        self.due_commands = commands
        self.commands: list[Process] = []
        self.killed_at: float | None = None
        self.rerouted_at: list[float] = []
        self.sent_by_second: list[list[int]] = []
        self.roots = find_roots(run)
        for number in range(self.row.busy_loops):
            run.spawn(0, f"busy-loop-{number}", ["sh", "-c", "while :; do :; done"])
        self.counters = ByteCounters(self.row)
        self.times = ThreadTimes(run.processes) if RELAY in self.row.systems else None
        self.sampled_at = 0.0
        self.costs: Figures = {}
        self.traffic = Traffic(self.row, run.busy, run.quiet, paced=run.system in COMPETITORS)

    def measure(self, drain_s: float) -> Figures:
        machine_s, own_s = machine_cpu_seconds(), time.process_time()
        if self.row.replay and self.run.daemons:
            for stream in self.run.busy:
                start_joins(self.run, stream, "--from", "earliest")
        self.traffic.run(drain_s, self.on_tick)
        elapsed = self.traffic.now()
        figures: Figures = {
            "groups": [stream.group for stream in self.run.busy], "roots": self.roots,
            "cores": (machine_cpu_seconds() - machine_s) / elapsed,
            "harness_cores": (time.process_time() - own_s) / elapsed,
            **self.rates(), **self.faults(), **self.latencies(), **self.recovery(),
            **self.detour_recovery(), **self.costs}
        self.write_timeline()
        for command in self.commands:
            with suppress(subprocess.TimeoutExpired):
                command.process.wait(COMMAND_TIMEOUT_S)
        figures |= inspect_peers(self.run)
        figures["failures"] += self.failed_processes()
        return figures

    def on_tick(self, now: float) -> None:
        if now >= len(self.sent_by_second):
            self.sent_by_second.append(self.counters.sent_by_hosts())
            delivered = sum(each.at(now) for each in self.traffic.slowest.values())
            self.report(f"{now:.0f} s, {delivered / 1e6:.1f} MB at the slowest subscriber")
        # The clients exit with the end of the stream, so their times are read before that.
        if self.times and now >= self.sampled_at + COST_INTERVAL_S and all(
                not stream.pipe.closed for stream in self.run.busy):
            self.sampled_at = now
            self.times.sample(self.run.processes)
            if size := int(mean(self.run.busy[0].delivered_bytes())):
                self.costs = costs_per_gb(self.run, self.times, size)
        if self.row.kill and self.killed_at is None and now >= KILL_AT * self.row.seconds:
            self.killed_at = now
            spared = {*self.roots, *range(self.row.groups), *self.row.gateway_hosts()}
            for host in busiest_relays(self.counters.sent_by_hosts(), spared, self.row.kill):
                self.run.kill(host)
                self.traffic.forget_host(host)
        changes = len(self.rerouted_at)
        if self.row.detour and changes < 2 and now >= (changes + 1) * self.row.seconds / 3:
            assert self.run.router
            self.rerouted_at.append(now)
            self.run.router.configure(self.row if changes
                                      else replace(self.row, round_trip=self.row.detour))
        if self.due_commands and now >= COMMANDS_AT * self.row.seconds:
            self.commands = start_commands(self.run, self.due_commands, self.run.busy[0].group)
            self.due_commands = []

    def rates(self) -> Figures:
        delivered = [stream.delivered_bytes() for stream in self.run.busy]
        if not (stream_bytes := sum(mean(each) for each in delivered)):
            return {}
        seconds = self.traffic.last_delivery(self.run.busy)
        bytes_per_s = sum(min(each) for each in delivered) / seconds
        sent = self.counters.sent_by_hosts()
        figures = {"seconds": seconds, "mbit_per_s": bytes_per_s * 8 / 1e6,
                   "published": sum(stream.published for stream in self.run.busy),
                   "sent_bytes": sent, "busiest_host": sent.index(max(sent)),
                   "copies": max(sent) / stream_bytes}
        if link := self.row.link_bytes_per_s():
            figures["share"] = bytes_per_s / link
        if self.row.has_trunks():
            entries = [count / stream_bytes for count in self.counters.entered_zones()]
            figures |= {"zone_entries": entries, "zone_entries_max": max(entries)}
        if len(self.run.busy) > 1 and not self.row.far_member:
            # Only the feeding time counts: afterwards a starved group would catch up.
            period = min(self.row.seconds, seconds)
            rates = [each.at(self.row.seconds) / period for each in self.traffic.slowest.values()]
            figures["share_spread"] = max(rates) / min(rates) if min(rates) else None
            if link:
                figures["group_shares"] = [rate / link for rate in rates]
        return figures

    def faults(self) -> Figures:
        outputs = [(stream, subscriber.output) for stream in self.run.streams
                   for subscriber in stream.subscribers]
        skipped = sum(len(output.skipped) for _, output in outputs)
        tail = sum(stream.published - output.position for stream, output in outputs)
        pending = tail if self.traffic.cut_off else 0
        return {"deliveries_expected": sum(stream.published for stream, _ in outputs),
                "lost": skipped + tail - pending, "pending": pending,
                **{fault: sum(getattr(output, fault) for _, output in outputs)
                   for fault in ("duplicates", "reordered", "malformed")}}

    def latencies(self) -> Figures:
        samples = self.traffic.latencies_s
        series = {"quiet": sorted(delay for _, delay in samples),
                  "quiet_added": sorted(delay - each.idle_delay_s for each, delay in samples)}
        return {f"{name}_p{percent}_ms": values[len(values) * percent // 100] * 1000
                for name, values in series.items() for percent in (50, 99) if values}

    def detour_recovery(self) -> Figures:
        times = [recovery_s(each, moment, self.rerouted_at[0])
                 for each in self.traffic.slowest.values() for moment in self.rerouted_at]
        return {"detour_recovery_s": longest(times)} if times else {}

    def recovery(self) -> Figures:
        if self.killed_at is None:
            return {}
        figures: Figures = {"killed": self.run.dead, "killed_at_s": self.killed_at}
        groups = self.traffic.slowest.values()
        return figures | {
            "recovery_s": longest([recovery_s(each, self.killed_at) for each in groups]),
            "pause_s": longest([longest_pause_s(each, self.killed_at) for each in groups])}

    def failed_processes(self) -> list[str]:
        failures = []
        if all(stream.is_complete() for stream in self.run.streams):
            for publisher in self.run.publishers:
                try:
                    publisher.process.wait(COMMAND_TIMEOUT_S)
                except subprocess.TimeoutExpired:
                    failures.append(f"{publisher.name} did not exit")
        for each in self.run.processes:
            expected = each in self.commands or self.run.hosts[each.name] in self.run.dead
            if (status := each.process.poll()) and not expected:
                failures.append(str(each.failure(f"exited with status {status}")))
        return failures

    def write_timeline(self) -> None:
        """One line for each second: the bytes delivered so far, and those sent in that second."""
        progress = {f"{group}.{kind}": by_group[group] for group in self.traffic.slowest
                    for kind, by_group in (("min", self.traffic.slowest),
                                           ("max", self.traffic.fastest))}
        sent = [*self.sent_by_second, self.counters.sent_by_hosts()]
        table: list[list[Any]] = [["second", *progress, *map(host_name, range(self.row.hosts))]]
        table += [[second, *(each.at(second) for each in progress.values()),
                   *(after - before for before, after in zip(sent[second - 1], sent[second]))]
                  for second in range(1, len(sent))]
        (self.run.logs / "timeline.tsv").write_text(
            "".join("\t".join(map(str, line)) + "\n" for line in table))
