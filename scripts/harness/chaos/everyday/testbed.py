"""The hosts and the database, on the loopback interface of a private network namespace."""

import itertools
import json
import os
import shutil
import signal
import sys
import time
from pathlib import Path

from harness.clients.sqs import http_get
from harness.cluster.daemon import Daemon
from harness.cluster.postgres import Cluster
from harness.paths import SOURCE
from harness.waiting import wait_until

PATIENCE_S = 90
# It is shorter than the default, so that a reader can be slow for longer than this in a short run.
FLOW_WAIT_S = 8
POOLS = ("default", "second")
EPOCH = time.monotonic()


def now() -> float:
    return time.monotonic() - EPOCH


def find_library(programs: Path) -> Path | None:
    path = Path(os.environ.get("CANOPY_LIBRARY") or programs.parent / "lib/libcanopy.so.1")
    return path if path.exists() else None


class Host:
    """Its addresses for clients outlast a replacement of its daemon, as a DNS name would."""

    daemon: Daemon

    def __init__(self, index: int, is_gateway: bool) -> None:
        self.name = "abcdef"[index]
        self.is_gateway = is_gateway
        self.http = f"127.0.0.1:{7480 + index}"
        self.nats = f"127.0.0.1:{4222 + index}"
        self.gateway = f"127.0.0.1:{9324 + index}"

    def is_ready(self) -> bool:
        self.daemon.check_running()
        return http_get(self.http, "/readyz") is not None


class Testbed:
    def __init__(self, programs: Path, folder: Path, hosts: list[Host], store: str,
                 arguments: list[str]) -> None:
        self.programs = programs
        self.folder = folder
        self.hosts = hosts
        self.gateways = [host for host in hosts if host.is_gateway]
        # A fourth or later last host has no clients or queues, so its death may only delay.
        self.client_hosts = hosts[:max(3, len(hosts) - 1)]
        self.arguments = arguments
        self.library = find_library(programs)
        self.peer_ports = itertools.count(10_000)
        self.database = Cluster(0, folder, {"fsync": "off"}) if store == "postgresql" else None

    def start(self) -> None:
        for host in self.hosts:
            self.install(host, host.name)
            wait_until(host.is_ready, f"{host.name} to become ready", PATIENCE_S)
        self.wait_until_ready()
        if self.database:
            self.hosts[0].daemon.query("storage", "add", POOLS[1],
                                       self.database.create_database(POOLS[1]), "--partitions", 2)

    def install(self, host: Host, name: str) -> None:
        """Starts a daemon with an empty disk and a new address for peers."""
        data = self.folder / f"{host.name}.data"
        shutil.rmtree(data, ignore_errors=True)
        arguments = ["--data", str(data), "--http", host.http, "--http-allow-anonymous",
                     "--nats", host.nats, "--nats-allow-anonymous", "--group-operators", "anyone",
                     "--flow-wait-timeout", f"{FLOW_WAIT_S}s", *self.arguments]
        if host is not self.hosts[0]:
            arguments += ["--join", self.hosts[0].daemon.listen]
        if host.is_gateway:
            arguments += ["--gateway", host.gateway, "--allow-anonymous"]
            if self.database:
                arguments += [*self.database.storage_arguments(), "--storage-partitions", "3"]
            elif len(self.gateways) > 1:
                arguments += ["--queue-scope", "ring"]
        daemon = Daemon(name, self.folder, self.programs,
                        listen=f"127.0.0.1:{next(self.peer_ports)}",
                        error_log=self.folder / f"{host.name}.errors")
        daemon.control = self.folder / f"{host.name}.sock"
        daemon.command = daemon.command_with(*arguments)
        daemon.start()
        host.daemon = daemon

    def stop(self, hosts: list[Host]) -> None:
        daemons = [host.daemon for host in hosts]
        for daemon in daemons:
            daemon.signal(signal.SIGTERM)
        for daemon in daemons:
            if not daemon.wait_or_kill(PATIENCE_S) or daemon.process.returncode != 0:
                raise daemon.failure(f"stopped with status {daemon.process.returncode}")

    def wait_until_ready(self) -> None:
        def sees_all(host: Host) -> bool:
            ring = json.loads(http_get(host.http, "/v1/ring") or "{}")
            return names <= {peer["name"] for peer in ring.get("peers", [])}

        names = {host.daemon.name for host in self.hosts}
        for host in self.hosts:
            wait_until(lambda: host.is_ready() and sees_all(host),
                       f"{host.name} to be ready in a complete ring", PATIENCE_S)

    def python_peer(self, *words: str) -> list[str]:
        return ["env", f"CANOPY_LIBRARY={self.library}", f"PYTHONPATH={SOURCE / 'src/python'}",
                sys.executable, "-B", str(Path(__file__).with_name("python_peer.py")),
                self.hosts[0].daemon.listen, *words]
