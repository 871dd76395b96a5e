"""Fan-out, shared work and requests over loopback, beside NATS and zenoh.

Messages have 100 bytes unless the row says otherwise. The systems are:

  best-effort, ordered  Canopy's C++ library, with groups of that mode
  tls                   best-effort with TLS between the peers
  libnats               NATS clients of three daemons
  watched               libnats while `canopy top` runs
  nats, nats-3          the same clients of one nats-server, or of three clustered ones
  zenoh                 zenoh's C library in peer mode
"""

import time
from argparse import ArgumentParser

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.fanout.rows import ROWS, Delivery
from harness.bench.fanout.systems import Deployment
from harness.bench.workers import ANSWER_TIMEOUT_S, ask_all, stop_all
from harness.command import positive
from harness.errors import Failure
from harness.waiting import wait_until

SILENCE_S = 4  # after which missing messages count as lost
WARM_UP_ROUNDS = 6
WARM_UP_PAUSE_S = 0.25


def connect(run: Deployment) -> None:
    """Returns when every subscriber has received a probe from each publisher."""
    def probe() -> bool:
        ask_all(run.publishers, "probe")
        return all(ask_all(run.subscribers, "connected"))

    ask_all(run.publishers, "prepare")
    ask_all(run.subscribers, "prepare")
    wait_until(probe, "a probe to reach every subscriber", interval_s=0.01)
    for _ in range(WARM_UP_ROUNDS if run.row.warm else 0):
        time.sleep(WARM_UP_PAUSE_S)
        ask_all(run.publishers, "probe-all")


def wait_for_shared(run: Deployment, published: int) -> None:
    """Waits until the subscribers together have every message, or nothing arrives any more."""
    total, changed = 0, time.monotonic()
    while time.monotonic() - changed < SILENCE_S:
        before, total = total, sum(ask_all(run.subscribers, "received"))
        if total >= published:
            return
        if total != before:
            changed = time.monotonic()
        time.sleep(0.01)


def count_distinct(bitmaps: list[str]) -> int:
    union = 0
    for bitmap in bitmaps:
        union |= int(bitmap, 2)
    return union.bit_count()


def deliver(run: Deployment) -> list[Figures]:
    """Returns the results of the publishers, once the subscribers have their messages."""
    results = ask_all(run.publishers, "publish", run.seconds + ANSWER_TIMEOUT_S)
    published = sum(result["published"] for result in results)
    if run.row.delivery == Delivery.ALL:
        ask_all(run.subscribers, f"wait {published}")
    else:
        wait_for_shared(run, published)
    return results


def measure(case: Case) -> Figures:
    run = Deployment(ROWS[case.row], case.system, case.programs, case.folder, case.options.seconds)
    case.cleanup.callback(stop_all, run.processes)
    run.start()
    connect(run)
    cpu_before = sum(process.cpu_ns() for process in run.processes)
    results = deliver(run)
    published = sum(result["published"] for result in results)
    cpu_ns = sum(process.cpu_ns() for process in run.processes) - cpu_before
    reports = ask_all(run.subscribers, "report")

    deliveries = sum(report["received"] for report in reports)
    if not deliveries or not published:
        raise Failure("no message was both published and delivered")
    ends = [*reports, *results] if run.row.delivery == Delivery.REQUEST else reports
    start_ns = min(result["start_ns"] for result in results)
    seconds = (max(report["end_ns"] for report in ends) - start_ns) / 1e9
    figures = {
        "deliveries_per_s": deliveries / seconds,
        "cpu_ns_per_delivery": cpu_ns / deliveries,
        "cores": cpu_ns / 1e9 / seconds,
        "memory_max_mib": max(process.memory_mib("VmHWM") for process in run.processes),
        "failed": sum(result["failed"] for result in results),
        "lost": sum(max(0, published - report["received"]) for report in reports),
    }
    for fault in ("duplicates", "reordered", "malformed"):
        figures[fault] = sum(report[fault] for report in reports)
    if run.row.delivery != Delivery.ALL:
        distinct = count_distinct(ask_all(run.subscribers, "sequences"))
        figures["lost"] = max(0, published - distinct)
        figures["duplicates"] += deliveries - distinct
    if latencies := sorted(value for report in reports for value in report["latencies_ns"]):
        for percent in (50, 99):
            figures[f"p{percent}_ms"] = latencies[len(latencies) * percent // 100] / 1e6
    return figures


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=2, help="time to publish for (2)")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()}, measure,
                      add_options, systems=lambda row: ROWS[row].systems,
                      programs=["canopyd", "canopy", "fanout-canopy"], compared="deliveries_per_s")
