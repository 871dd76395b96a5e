"""Runs one workload on a deployed system and computes its figures."""

import time
from collections import Counter
from typing import Any

from harness.bench.fanout.rows import Delivery
from harness.bench.fanout.systems import Deployment
from harness.bench.workers import ANSWER_TIMEOUT_S, ask_all
from harness.errors import Failure
from harness.waiting import wait_until

FIXED_COUNT_TIMEOUT_S = 1200
SILENCE_S = 4  # after which missing messages count as lost
WARM_UP_ROUNDS = 6
WARM_UP_PAUSE_S = 0.25


def connect(run: Deployment) -> None:
    """Returns when every subscriber has received a probe from every publisher."""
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


def measure(run: Deployment) -> dict[str, Any]:
    connect(run)
    cpu_before = Counter({process.name: process.cpu_ns() for process in run.processes})
    switches_before = sum(process.context_switches() for process in run.processes)
    shared = run.row.delivery != Delivery.ALL
    sent = ask_all(run.publishers, "publish",
                   FIXED_COUNT_TIMEOUT_S if run.row.messages else run.seconds + ANSWER_TIMEOUT_S)
    published = sum(result["published"] for result in sent)
    if shared:
        wait_for_shared(run, published)
    else:
        ask_all(run.subscribers, f"wait {published}")
    cpu_ns = Counter({process.name: process.cpu_ns() for process in run.processes}) - cpu_before
    switches = sum(process.context_switches() for process in run.processes) - switches_before
    memory = {process.name: process.memory_mib("VmHWM") for process in run.processes}
    reports = ask_all(run.subscribers, "report")

    deliveries = sum(report["received"] for report in reports)
    if not deliveries or not published:
        raise Failure("no message was both published and delivered")
    ends = reports + sent if run.row.delivery == Delivery.REQUEST else reports
    seconds = (max(report["end_ns"] for report in ends)
               - min(result["start_ns"] for result in sent)) / 1e9
    figures = {
        "published": published,
        "seconds": seconds,
        "deliveries_per_s": deliveries / seconds,
        "cpu_ns_per_delivery": cpu_ns.total() / deliveries,
        "switches_per_message": switches / published,
        "cores": cpu_ns.total() / 1e9 / seconds,
        "cpu_ns_by_process": cpu_ns,
        "memory_max_mib": max(memory.values()),
        "memory_total_mib": sum(memory.values()),
        "memory_mib_by_process": memory,
        "shares": [result["published"] / published for result in sent],
        "failed": sum(result["failed"] for result in sent),
        "lost": sum(max(0, published - report["received"]) for report in reports),
    }
    for fault in ("duplicates", "reordered", "malformed"):
        figures[fault] = sum(report[fault] for report in reports)
    if shared:
        distinct = count_distinct(ask_all(run.subscribers, "sequences"))
        figures["lost"] = max(0, published - distinct)
        figures["duplicates"] += deliveries - distinct
    if latencies := sorted(value for report in reports for value in report["latencies_ns"]):
        for percent in (50, 99):
            figures[f"p{percent}_ms"] = latencies[len(latencies) * percent // 100] / 1e6
    return figures
