"""The disk space and WAL of queues on PostgreSQL.

It backs the sizing rule of docs/reference/storage.md.
Three gateways share a primary with two standbys.
"""

import itertools
import math
import shutil
import time
from argparse import ArgumentParser
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage.gateways import gateway_ring, random_body, replicated_servers
from harness.clients.sqs import SqsClient, Unavailable
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.command import COUNT, positive
from harness.errors import Failure
from harness.waiting import wait_until

MB = 1_000_000
BATCH = 10
CONNECTIONS = 32
MB_PER_MINUTE = 30
SAMPLES = 60
# Three servers hold the backlog, the garbage that awaits compaction or vacuum, and the WAL.
DISK_PER_BACKLOG_BYTE = 9


class Backlog(NamedTuple):
    title: str
    megabytes: int
    queues: int
    message_bytes: int


ROWS = {"backlog": Backlog("100 queues are filled with 5 GB", 5000, 100, 1024),
        "steady": Backlog("32 queues hold 100 MB, and replace 30 MB a minute", 100, 32, 4096)}


class Queue:
    """Its client calls the gateway that owns it."""

    def __init__(self, ring: GatewayRing, name: str, message_bytes: int) -> None:
        ring.query("queue", "create", name)
        self.name, self.message_bytes = name, message_bytes
        self.client = SqsClient(ring.owner_of(name).queues_url())

    def send(self, count: int) -> None:
        while count > 0:
            entries = [{"MessageBody": random_body(self.message_bytes)}
                       for _ in range(min(BATCH, count))]
            count -= len(wait_until(
                lambda: self.client.batch("SendMessageBatch", self.name, entries),
                f"{self.name} to accept messages", ignoring=(Unavailable,)))

    def replace_batch(self) -> float:
        """Returns the megabytes that were deleted and sent."""
        messages = wait_until(lambda: self.client.take(self.name, BATCH),
                              f"a message of {self.name}", ignoring=(Unavailable,))
        self.send(len(messages))
        return len(messages) * self.message_bytes / MB


def wal_bytes(cluster: Cluster) -> int:
    return int(cluster.sql("select pg_current_wal_lsn() - '0/0'"))


def hold_steady(case: Case, cluster: Cluster, queues: list[Queue]) -> Figures:
    start, replaced_mb, turns = time.monotonic(), 0.0, itertools.cycle(queues)
    sizes_mb = []
    for sample in range(1, SAMPLES + 1):
        while time.monotonic() < start + 60 * case.options.minutes * sample / SAMPLES:
            replaced_mb += next(turns).replace_batch()
            time.sleep(max(0, start + 60 * replaced_mb / MB_PER_MINUTE - time.monotonic()))
        sizes_mb.append(int(cluster.sql("select pg_database_size(current_database())")) / MB)
        case.say(f"sample {sample} of {SAMPLES}, the database has {sizes_mb[-1]:.0f} MB")
    split = SAMPLES * 3 // 4
    return {"mb_per_minute": replaced_mb / case.options.minutes, "database_max_mb": max(sizes_mb),
            "growth_in_last_quarter": max(sizes_mb[split:]) / max(sizes_mb[:split])}


def measure(case: Case) -> Figures:
    row = ROWS[case.row]
    size = (case.options.megabytes or row.megabytes) * MB
    if shutil.disk_usage(case.folder).free < DISK_PER_BACKLOG_BYTE * size:
        raise Failure(f"--directory needs {DISK_PER_BACKLOG_BYTE * size / 1e9:g} GB of free space")
    cluster, ring = replicated_servers(case), gateway_ring(case)
    for _ in range(3):
        ring.add_gateway(cluster.storage_arguments())
    ring.wait_until_balanced()
    queues = [Queue(ring, f"q{number}", row.message_bytes) for number in range(row.queues)]
    pass_bytes = row.queues * BATCH * row.message_bytes
    passes, before = math.ceil(size / pass_bytes), wal_bytes(cluster)
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        for number in range(passes):
            case.say(f"filled to {number / passes:.0%}")
            list(pool.map(lambda queue: queue.send(BATCH), queues))
    figures = {"wal_per_byte": (wal_bytes(cluster) - before) / (passes * pass_bytes)}
    if case.row == "steady":
        figures |= hold_steady(case, cluster, queues)
    return figures | {"memory_max_mib": max(each.memory_mib("VmHWM") for each in ring.daemons)}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--megabytes", type=COUNT, help="replaces each row's size")
    parser.add_argument("--minutes", type=positive, default=60, help="length of steady (60)")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()}, measure,
                      add_options)
