"""Starts the gateways and databases of a run, and puts canopy-bench's load on them."""

import base64
import json
import os
import subprocess
from contextlib import closing

from harness.bench.benchmark import Case
from harness.clients.sqs import Json
from harness.cluster.daemon import Daemon
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.errors import Failure

PROGRAMS = ("canopyd", "canopy", "canopy-bench")
FILL_TIMEOUT_S = 600
SERVER_SETTINGS = {"shared_buffers": "512MB", "max_wal_size": "2GB", "wal_keep_size": "2GB",
                   "max_connections": "300"}


def gateway_ring(case: Case) -> GatewayRing:
    """Start the databases first, so that they outlive the gateways."""
    return case.cleanup.enter_context(closing(GatewayRing(case.programs, case.folder)))


def single_server(case: Case) -> Cluster:
    return case.cleanup.enter_context(Cluster(0, case.options.directory))


def replicated_servers(case: Case) -> Cluster:
    return case.cleanup.enter_context(Cluster(2, case.options.directory, SERVER_SETTINGS))


def random_body(size: int) -> str:
    """LZ4 cannot compress it."""
    return base64.b64encode(os.urandom(size * 3 // 4 + 3))[:size].decode()


def run_load(gateway: Daemon, seconds: float, *arguments: object) -> Json:
    """Returns the report of `canopy-bench queue`. Raises Failure after any error or loss."""
    command = [gateway.programs / "canopy-bench", "queue", "--endpoint", gateway.queues_url(),
               "--seconds", seconds, "--json", *arguments]
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True,
                            timeout=seconds + FILL_TIMEOUT_S)
    report: Json = json.loads(result.stdout or "{}")
    if not report.get("right") or report["errors"]:
        raise Failure(f"canopy-bench failed: {result.stderr}{result.stdout}".strip())
    return report
