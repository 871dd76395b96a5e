"""The throughput of one queue with 64 connections, on the embedded store and on PostgreSQL.

PostgreSQL has a primary and two synchronous standbys. The systems are:

  embedded   the embedded store, which syncs every message
  owner      PostgreSQL, through the gateway that owns the queue
  forwarded  PostgreSQL, through a second gateway
  sql        a SKIP LOCKED table on the same servers, without Canopy and HTTP
"""

from argparse import ArgumentParser
from typing import NamedTuple

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage import skip_locked_queue
from harness.bench.storage.gateways import PROGRAMS, gateway_ring, replicated_servers, run_load
from harness.cluster.daemon import Daemon
from harness.command import positive

CONNECTIONS = 64


class Load(NamedTuple):
    title: str
    mode: str
    batch: int
    size: int = 100


ROWS = {
    "send": Load("single sends of 100 bytes", "send", 1),
    "send-10": Load("sends in batches of 10", "send", 10),
    "send-10-kib": Load("the same with 1 KiB", "send", 10, size=1024),
    "receive-10": Load("receiving and deleting in batches", "receive", 10),
    "cycle": Load("sending, receiving and deleting singly", "mixed", 1),
    "cycle-10": Load("the same in batches of 10", "mixed", 10),
}


def systems(row: str) -> list[str]:
    return ["embedded", "owner", "forwarded", *(["sql"] if ROWS[row].mode == "mixed" else [])]


def start_gateway(case: Case) -> Daemon:
    arguments = [] if case.system == "embedded" else replicated_servers(case).storage_arguments()
    ring = gateway_ring(case)
    owner = ring.add_gateway(arguments)
    if case.system == "forwarded":
        return ring.add_gateway([*arguments, "--storage-forward-only"])
    return owner


def measure(case: Case) -> Figures:
    load, seconds = ROWS[case.row], case.options.seconds
    if case.system == "sql":
        cluster = replicated_servers(case)
        # Fewer clients contend less for the head of the queue. The better result counts.
        return {"messages_per_s": max(
            skip_locked_queue.measure(cluster, load.batch, load.size, clients, seconds)
            for clients in (CONNECTIONS // 4, CONNECTIONS))}
    report = run_load(start_gateway(case), seconds, "--mode", load.mode, "--batch", load.batch,
                      "--size", load.size, "--connections", CONNECTIONS)
    return {"messages_per_s": report["messages_per_second"], "p99_ms": report["p99_ms"]}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=2, help="length of each run (2)")


BENCHMARK = Benchmark(__doc__, {name: load.title for name, load in ROWS.items()}, measure,
                      add_options, systems=systems, programs=PROGRAMS, compared="messages_per_s")
