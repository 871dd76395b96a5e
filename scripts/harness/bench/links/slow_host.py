"""The delay of healthy subscribers beside one whose host has a tenth of the stream's rate.

Host 0 publishes at an even rate, and the last host subscribes on the slow link. With Canopy, it has
`--flow drop`. The system `alone` is Canopy without that subscriber.
"""

import subprocess
import time
from argparse import ArgumentParser
from dataclasses import dataclass, replace

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.lines import Lines
from harness.bench.links.measure import Measurement
from harness.bench.links.network import batch, shaping
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row, group_name, host_name
from harness.bench.links.streams import Stream
from harness.bench.links.systems import (NATS_PORT, SETTLE_S, Deployment, deploy, start_daemons,
                                         start_nats_servers)
from harness.bench.workers import Worker, ask_all, optional_worker
from harness.cluster.network import Network

SLOW_SHARE = 0.1
NO_DIRECT_PATHS = ["--sole-publisher-routes=false"]


@dataclass(frozen=True)
class Path:
    row: Row
    pattern: bool = False
    nats_clients: bool = False  # they take routes


def path(name: str, title: str, hosts: int = 4, load: float = 0.08, root: int = 1,
         flags: list[str] | None = None, pattern: bool = False, nats_clients: bool = False) -> Path:
    row = Row(name, title, hosts=hosts, load=load, root=root, seconds=30, daemon_flags=flags or [])
    return Path(row, pattern, nats_clients)


PATHS = {each.row.name: each for each in [
    path("tree", "4 Mbit/s through the root, to two healthy subscribers", flags=NO_DIRECT_PATHS),
    path("direct", "the same on a direct path"),
    path("pattern", "the same to patterns", pattern=True),
    path("route", "the same to NATS clients", nats_clients=True),
    path("plan", "30 Mbit/s to eight healthy subscribers, which relay it", hosts=10, load=0.6),
    path("carrier", "the same to NATS clients", hosts=10, load=0.6, nats_clients=True),
    path("root", "like direct, but the slow host is the root", root=3),
]}


def join_slow_host(run: Deployment, chosen: Path, group: str, url: str) -> None:
    host = run.row.hosts - 1
    if url:
        sink = run.logs / "slow.out"
        with sink.open("wb") as output:
            command = [str(optional_worker(run.programs, "nats")), f"group={group}",
                       f"endpoint={url}"]
            numbers = {"is_publisher": False, "index": host, "duration_ms": 0, "rate": 0,
                       "message_bytes": run.row.message_bytes, "ordered": False,
                       "lines": output.fileno()}
            worker = run.add(host, Worker(run.logs / "slow.log", command, numbers,
                                          [output.fileno()]))
            worker.answer()
            ask_all([worker], "prepare")
        return
    subject = ["--pattern", "*"] if chosen.pattern else [group]
    command = run.daemons[host].client("join", *subject, "--flow", "drop")
    run.spawn(host, "slow", command, stdout=subprocess.DEVNULL).wait_for_log("joined")


def start_canopy(run: Deployment, chosen: Path, stream: Stream) -> None:
    for each in stream.subscribers:
        subject = ["--pattern", "*", "--raw"] if chosen.pattern else [stream.group]
        run.spawn(each.host, f"join-{each.host}", run.daemons[each.host].client("join", *subject),
                  stdout=each.child_end).wait_for_log("joined")
    command = run.daemons[0].client("publish", stream.group, "--lines")
    run.publishers.append(run.spawn(0, "publish", command, stdin=stream.child_end))


def reshaping(device: str, mbit_per_s: float) -> list[str]:
    return [line.replace(" add ", " replace ") for line in shaping(device, mbit_per_s, burst_kb=4)]


def start(run: Deployment, chosen: Path, stream: Stream, has_slow_subscriber: bool) -> None:
    slow = run.row.hosts - 1
    url = f"nats://127.0.0.1:{NATS_PORT}" if chosen.nats_clients else ""
    if run.system == "nats":
        (url,) = start_nats_servers(run, [0])
    else:
        start_daemons(run, range(slow))
        start_daemons(run, [slow], ["--flow", "drop"])
        time.sleep(SETTLE_S)
    if has_slow_subscriber:
        join_slow_host(run, chosen, stream.group, url)
    if url:
        for host in (0, *(each.host for each in stream.subscribers)):
            run.add_worker(stream, host, url)
    else:
        start_canopy(run, chosen, stream)
    run.probe()
    rate = run.row.rate * run.row.load * SLOW_SHARE
    batch("tc", lines=reshaping(Network.port(slow), rate))
    batch("tc", "-n", host_name(slow), lines=reshaping("eth0", rate))


def delays(measurement: Measurement, stream: Stream) -> Figures:
    """From when a message was due until the slowest healthy subscriber had it."""
    row = measurement.row
    progress = measurement.traffic.slowest[stream.group]
    end = measurement.traffic.now()
    values = []
    step = 0
    for number in range(stream.published):
        while step < len(progress.values) and progress.values[step] <= number * row.message_bytes:
            step += 1
        arrived = progress.times[step] if step < len(progress.times) else end
        values.append(arrived - number / row.messages_per_s())
    values.sort()
    offered = row.messages_per_s() * row.seconds * row.message_bytes
    return {"rate_kept": progress.at(row.seconds) / offered,
            **{f"p{percent}_s": values[len(values) * percent // 100] for percent in (50, 99)}}


def measure(case: Case) -> Figures:
    chosen = PATHS[case.row]
    system = "libnats" if chosen.nats_clients else "canopy"
    run = deploy(case, changed_row(chosen.row, case.options))
    run = replace(run, system="nats" if case.system == "nats" else system)
    row = run.row
    group = group_name(row, 0, case.round)
    stream = Stream(group, 0, list(range(1, row.hosts - 1)), Lines(group, row.message_bytes),
                    case.cleanup)
    run.busy = [stream]
    start(run, chosen, stream, has_slow_subscriber=case.system != "alone")
    measurement = Measurement(run, case.say)
    figures = measurement.measure()
    return delays(measurement, stream) | figures


def add_options(parser: ArgumentParser) -> None:
    add_row_options(parser, "message_bytes", "seconds", "root", "load", "drain")


BENCHMARK = Benchmark(
    __doc__, {name: each.row.title for name, each in PATHS.items()}, measure, add_options,
    systems=lambda row: ("alone", "canopy", "nats") if row == "tree" else ("alone", "canopy"),
    compared="rate_kept", uses_test_bed=True)
