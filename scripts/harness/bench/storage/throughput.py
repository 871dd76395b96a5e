"""Compares the throughput of queues on PostgreSQL with the embedded store and a plain SQL queue."""

import argparse
import contextlib
import statistics
import subprocess
from pathlib import Path
from typing import NamedTuple

from harness.bench.rounds import take_turns
from harness.bench.sqs_servers import run_load
from harness.bench.storage import skip_locked_queue
from harness.clients.sqs import Json
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import DATABASE, Cluster
from harness.command import say
from harness.tables import format_table


class Workload(NamedTuple):
    mode: str
    batch: int
    target: float | None  # relative to the embedded store
    fifo: bool = False


WORKLOADS = {
    "send": Workload("send", 1, 0.35),
    "send-10": Workload("send", 10, 0.3),
    "receive-10": Workload("receive", 10, 0.45),
    "fifo-send-10": Workload("send", 10, 0.45, fifo=True),
    "fifo-receive-10": Workload("receive", 10, 0.45, fifo=True),
    "cycle": Workload("mixed", 1, None),
    "cycle-10": Workload("mixed", 10, None),
}
TARGETS = {"forwarded/direct": 0.6, "direct/sql": 2.0, "embedded/baseline": 0.95,
           "direct/baseline-direct": 0.95, "forwarded/baseline-forwarded": 0.95}
WARM_UP_S = 0.3


def supports_postgres(programs: Path) -> bool:
    usage = subprocess.run([programs / "canopyd", "--help-all"], capture_output=True, text=True,
                           check=False)
    return "--storage-forward-only" in usage.stdout


def start_gateways(options: argparse.Namespace, cluster: Cluster, folder: Path,
                   stack: contextlib.ExitStack) -> dict[str, str]:
    """Returns the URL of each system. The direct gateway owns all partitions."""
    def new_ring(name: str, programs: Path) -> GatewayRing:
        (folder / name).mkdir()
        return stack.enter_context(contextlib.closing(GatewayRing(programs, folder / name)))

    daemons = {name: new_ring(name, programs).add_gateway([]) for name, programs
               in (("baseline", options.baseline), ("embedded", options.bin)) if programs}
    builds = [("", options.bin, DATABASE)]
    if options.baseline and supports_postgres(options.baseline):
        cluster.create_database("baseline")
        builds.append(("baseline-", options.baseline, "baseline"))
    for prefix, programs, database in builds:
        ring = new_ring(f"{prefix}postgres", programs)
        arguments = [*cluster.storage_arguments(database), *options.canopyd]
        daemons[f"{prefix}direct"] = ring.add_gateway(arguments)
        daemons[f"{prefix}forwarded"] = ring.add_gateway([*arguments, "--storage-forward-only"])
    return {name: daemon.queues_url() for name, daemon in daemons.items()}


def measure(options: argparse.Namespace, cluster: Cluster, urls: dict[str, str], name: str) -> Json:
    workload = WORKLOADS[name]
    missed = []

    def rate_of(system: str) -> float:
        say(f"{name}: {system}")
        if system == "sql":
            # Fewer clients contend less for the head of the queue. The better result counts.
            return max(skip_locked_queue.measure(cluster, workload.batch, options.message_size,
                                                 clients, options.seconds)
                       for clients in (max(1, options.connections // 4), options.connections))
        result = run_load(options, urls[system], "--mode", workload.mode, "--batch", workload.batch,
                          "--size", options.message_size, "--queues", options.queues,
                          "--connections", options.connections, "--warm-up", WARM_UP_S,
                          *(["--fifo"] if workload.fifo else []))
        if result["errors"] or not result["right"]:
            missed.append(f"{system}: {result['errors_by_code'] or 'wrong messages'}")
        return result["messages_per_second"]

    systems = [*urls, "sql"] if workload.mode == "mixed" else list(urls)
    rates = {system: round(statistics.median(values))
             for system, values in take_turns(systems, options.rounds, rate_of).items()}
    ratios = {}
    for ratio, target in {"direct/embedded": workload.target, **TARGETS}.items():
        system, reference = ratio.split("/")
        if rates.get(reference):
            ratios[ratio] = round(rates[system] / rates[reference], 3)
            if target and ratios[ratio] < target:
                missed.append(f"{ratio} < {target}")
    return {"messages_per_second": rates, "ratios": ratios, "missed": missed}


def run(options: argparse.Namespace, cluster: Cluster, folder: Path) -> Json:
    with contextlib.ExitStack() as stack:
        urls = start_gateways(options, cluster, folder, stack)
        rows = {name: measure(options, cluster, urls, name) for name in options.only or WORKLOADS}
    return {"workloads": rows, "passed": not any(row["missed"] for row in rows.values())}


def format_report(report: Json) -> str:
    rows = report["workloads"]
    columns = dict.fromkeys((part, key) for part in ("messages_per_second", "ratios")
                            for row in rows.values() for key in row[part])
    table = [["messages/s", *(key for _, key in columns), "missed targets"]]
    for name, row in rows.items():
        table.append([name, *(str(row[part].get(key, "-")) for part, key in columns),
                      "; ".join(row["missed"])])
    return format_table(table)
