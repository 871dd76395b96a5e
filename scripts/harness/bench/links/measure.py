"""Runs the streams of a deployed system, and computes their figures."""

import json
import subprocess
from collections.abc import Callable
from statistics import mean

from harness.bench.benchmark import Figures
from harness.bench.links.failures import (busiest_relays, count_live_evictions, longest_pause_s,
                                          recovery_s, unplug_root)
from harness.bench.links.network import ByteCounters
from harness.bench.links.rows import host_name
from harness.bench.links.systems import COMMAND_TIMEOUT_S, Deployment
from harness.bench.links.traffic import Traffic
from harness.errors import Failure
from harness.process import machine_cpu_seconds

KILL_AT = 0.4  # of the feeding time


def find_roots(run: Deployment) -> list[int]:
    names = [run.ask(0, "route", "--group", stream.group)["root"]["name"] for stream in run.busy]
    return [int(name.removeprefix("host-")) for name in names]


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
    if not run.daemons:
        return {"failures": []}
    peaks = [each.memory_mib("VmHWM") for each in run.daemons.values() if each.is_running()]
    return {"evictions": count_live_evictions(run, statuses), "failures": failures,
            "memory_max_mib": max(peaks, default=None)}


def measure_idle_ring(run: Deployment) -> Figures:
    return unplug_root(run, find_roots(run)[0], run.busy[0].group) | inspect_peers(run)


class Measurement:
    """One run of the streams, with what happens in the middle of it."""

    def __init__(self, run: Deployment, report: Callable[[str], None]) -> None:
        self.run = run
        self.row = run.row
        self.report = report
        self.killed_at: float | None = None
        self.roots = find_roots(run) if run.daemons else []
        self.counters = ByteCounters(self.row)
        self.traffic = Traffic(self.row, run.busy, run.quiet, paced=run.system in ("nats", "zenoh"))

    def measure(self) -> Figures:
        machine_s = machine_cpu_seconds()
        self.traffic.run(self.row.drain, self.on_tick)
        cores = (machine_cpu_seconds() - machine_s) / self.traffic.now()
        figures: Figures = {**self.rates(), **self.latencies(), **self.recovery(), **self.faults(),
                            **inspect_peers(self.run), "cores": cores}
        figures["failures"] += self.failed_processes()
        return figures

    def on_tick(self, now: float) -> None:
        delivered = sum(each.at(now) for each in self.traffic.slowest.values())
        self.report(f"{now:.0f} s, {delivered / 1e6:.1f} MB at the slowest subscriber")
        if self.row.kill and self.killed_at is None and now >= KILL_AT * self.row.seconds:
            self.killed_at = now
            spared = {*self.roots, *range(self.row.groups), *self.row.gateway_hosts()}
            for host in busiest_relays(self.counters.sent_by_hosts(), spared, self.row.kill):
                self.run.kill(host)
                self.traffic.forget_host(host)

    def rates(self) -> Figures:
        delivered = [stream.delivered_bytes() for stream in self.run.busy]
        if not (stream_bytes := sum(mean(each) for each in delivered)):
            return {}
        seconds = self.traffic.last_delivery(self.run.busy)
        bytes_per_s = sum(min(each) for each in delivered) / seconds
        figures: Figures = {"share": bytes_per_s / self.row.link_bytes_per_s(), "seconds": seconds,
                            "published": sum(stream.published for stream in self.run.busy),
                            "copies": max(self.counters.sent_by_hosts()) / stream_bytes}
        if self.row.has_trunks():
            for zone, count in enumerate(self.counters.entered_zones()):
                figures[f"copies_into_zone_{zone}"] = count / stream_bytes
        if len(self.run.busy) > 1:
            # Only the feeding time counts: afterwards a starved group would catch up.
            period = min(self.row.seconds, seconds)
            rates = [each.at(self.row.seconds) / period for each in self.traffic.slowest.values()]
            figures["share_spread"] = max(rates) / min(rates) if min(rates) else None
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
        delays = sorted(self.traffic.latencies_s)
        return {f"quiet_p{percent}_ms": delays[len(delays) * percent // 100] * 1000
                for percent in (50, 99) if delays}

    def recovery(self) -> Figures:
        if self.killed_at is None:
            return {}
        (slowest,) = self.traffic.slowest.values()
        return {"recovery_s": recovery_s(slowest, self.killed_at),
                "pause_s": longest_pause_s(slowest, self.killed_at)}

    def failed_processes(self) -> list[str]:
        failures = []
        if all(stream.is_complete() for stream in self.run.streams):
            for publisher in self.run.publishers:
                try:
                    publisher.process.wait(COMMAND_TIMEOUT_S)
                except subprocess.TimeoutExpired:
                    failures.append(f"{publisher.name} did not exit")
        for each in self.run.processes:
            expected = self.run.hosts[each.name] in self.run.dead
            if (status := each.process.poll()) and not expected:
                failures.append(str(each.failure(f"exited with status {status}")))
        return failures
