"""The three gateways and the queues on which the modes backlog and steady run."""

import argparse
import math
from collections.abc import Callable

from harness.bench.storage.traffic import QueueTraffic, Traffic
from harness.clients.sqs import Json
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.tables import format_figures, format_table

GATEWAYS = 3
MB = 1_000_000


class Measurement:
    """Starts the gateways in an empty ring, and creates the queues."""

    def __init__(self, options: argparse.Namespace, cluster: Cluster, ring: GatewayRing) -> None:
        self.options = options
        self.cluster = cluster
        self.ring = ring
        for _ in range(GATEWAYS):
            ring.add_gateway([*cluster.storage_arguments(), *options.canopyd])
        ring.wait_until_balanced()
        self.messages = math.ceil(options.gigabytes * 1e9 / options.message_size)
        self.urls = [daemon.queues_url() for daemon in ring.daemons]
        self.traffic = Traffic(
            [QueueTraffic(f"{options.mode}-{number}", self.urls[number % GATEWAYS], self.urls,
                          options.message_size) for number in range(options.queues)],
            options.connections)
        for queue in self.traffic.queues:
            queue.client.create_queue(queue.name)

    def fill(self, share: float, observe: Callable[[], bool]) -> None:
        for queue in self.traffic.queues:
            queue.owed = math.ceil(share * self.messages / self.options.queues)
        self.traffic.run(QueueTraffic.fill, observe)

    def database_mb(self) -> int:
        return int(self.cluster.sql("select pg_database_size(current_database())")) // MB


def format_series(rows: list[Json], report: Json) -> str:
    table = format_table([[*rows[0], ""], *([*row.values(), ""] for row in rows)])
    missed = {"missed targets": "; ".join(report["missed"]) or "none"}
    return f"{table}\n\n{format_figures(report['summary'] | missed)}"
