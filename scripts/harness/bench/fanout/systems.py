"""Deploys each system of scripts/bench-fanout on the loopback interface."""

import os
import shutil
import socket
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from harness.bench.fanout.processes import Process, wait_until
from harness.bench.fanout.rows import CANOPY, TLS, Row
from harness.demo.local_ring import Failure

# These limits keep the server from disconnecting a subscriber as a slow consumer.
NATS_CONFIG = 'max_pending: 1GB\nwrite_deadline: "60s"\n'


def nats_server() -> str | None:
    return shutil.which("nats-server") or shutil.which("/usr/sbin/nats-server")


def worker_program(row: Row, system: str) -> str:
    if system in (*CANOPY, TLS):
        return "fanout-stream" if row.daemons else "fanout-canopy"
    return "fanout-stream" if system == "tcp" else f"fanout-{system}"


def missing_program(row: Row, system: str, programs: Path) -> str | None:
    if system == "nats" and not nats_server():
        return "nats-server"
    worker = worker_program(row, system)
    return None if (programs / worker).exists() else worker


@dataclass
class Deployment:
    """The processes of one system running one workload. The caller stops `processes`."""

    row: Row
    system: str
    programs: Path
    logs: Path
    scratch: Path
    seconds: float
    processes: list[Process] = field(default_factory=list)
    publishers: list[Process] = field(default_factory=list)
    subscribers: list[Process] = field(default_factory=list)

    def start(self) -> None:
        canopy = start_attached if self.row.daemons else start_embedded
        {"nats": start_nats, "zenoh": start_zenoh, "tcp": start_tcp}.get(self.system, canopy)(self)

    def spawn(self, name: str, command: Sequence[str | Path], **redirections: Any) -> Process:
        self.processes.append(Process(self.logs / f"{name}.log", command, **redirections))
        return self.processes[-1]

    def add_worker(self, role: str, endpoints: Sequence[str | int]) -> str:
        """Starts a worker and returns its address. Integer endpoints are file descriptors."""
        is_publisher = role == "publisher"
        workers = self.publishers if is_publisher else self.subscribers
        groups = self.row.group_names()
        if is_publisher:
            groups = [groups[len(workers) % len(groups)]]
        settings = {"is_publisher": is_publisher, "index": len(workers),
                    "publishers": self.row.publishers, "message_bytes": self.row.message_bytes,
                    "duration_ms": self.seconds * 1000, "rate": self.row.rate,
                    "ordered": self.system == "ordered"}
        command = [str(self.programs / worker_program(self.row, self.system)),
                   *(f"{key}={int(value)}" for key, value in settings.items()),
                   *(f"group={group}" for group in groups),
                   *(f"endpoint={endpoint}" for endpoint in endpoints)]
        name = f"{role}-{len(workers)}"
        if self.system == TLS:
            command += [f"tls_file={path}" for path in self.issue_certificate(name)]
        workers.append(self.spawn(
            name, command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            pass_fds=[endpoint for endpoint in endpoints if isinstance(endpoint, int)]))
        return str(workers[-1].answer())

    def issue_certificate(self, name: str) -> list[Path]:
        folder = self.scratch / "pki"
        ca = [str(self.programs / "canopy"), "ca"]
        has_ca = folder.exists() or succeeds([*ca, "init", str(folder)])
        if not (has_ca and succeeds([*ca, "issue", str(folder), name])):
            raise Failure(f"cannot issue a certificate for {name}")
        return [folder / file for file in ("ca.pem", f"{name}.pem", f"{name}.key")]

    def add_remaining_workers(self, endpoints: Sequence[str]) -> None:
        while len(self.publishers) < self.row.publishers:
            self.add_worker("publisher", endpoints)
        while len(self.subscribers) < self.row.subscribers:
            self.add_worker("subscriber", endpoints)


def start_embedded(run: Deployment) -> None:
    seed = run.add_worker("publisher", [])
    run.add_remaining_workers([seed])


def start_daemons(run: Deployment) -> list[list[str]]:
    """Starts a ring and returns, for each daemon, the command of a client that uses it."""
    clients = []
    seeds: list[str] = []
    for number in range(run.row.daemons):
        name = f"daemon-{number}"
        control = ["--control", str(run.scratch / f"{name}.sock")]
        daemon = run.spawn(name, [run.programs / "canopyd", "--name", name,
                                  "--listen", "127.0.0.1:0", *control, *seeds])
        seeds = ["--join", daemon.wait_for_log(r"canopyd \S+ listening on (\S+)\s")[1]]
        clients.append([str(run.programs / "canopy"), *control])
        wait_until(lambda: succeeds([*clients[-1], "ring"]), f"{name} to join")
    return clients


def succeeds(command: list[str]) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def start_attached(run: Deployment) -> None:
    clients = start_daemons(run)
    (group,) = run.row.group_names()
    if not succeeds([*clients[0], "create", group, "--mode", run.system]):
        raise Failure(f"cannot create {group}")
    if run.row.pattern:
        for number, client in enumerate(clients):
            run.spawn(f"pattern-{number}",
                      [*client, "join", "--pattern", run.row.pattern]).wait_for_log("joined")
    with ExitStack() as descriptors:
        def pipe() -> tuple[int, int]:
            ends = os.pipe()
            for end in ends:
                descriptors.callback(os.close, end)
            return ends

        for number in range(run.row.subscribers):
            reader, writer = pipe()
            run.spawn(f"join-{number}", [*clients[number % len(clients)], "join", group],
                      stdout=writer).wait_for_log("joined")
            run.add_worker("subscriber", [reader])
        reader, writer = pipe()
        run.spawn("publish", [*clients[0], "publish", group, "--lines"], stdin=reader)
        run.add_worker("publisher", [writer])


def start_nats(run: Deployment) -> None:
    config = run.scratch / "nats.conf"
    config.write_text(NATS_CONFIG)
    server = run.spawn("nats-server", [str(nats_server()), "--config", config,
                                       "--addr", "127.0.0.1", "--port", "-1"])
    address = server.wait_for_log(r"client connections on (\S+)\s")[1]
    run.add_remaining_workers([f"nats://{address}"])


def start_zenoh(run: Deployment) -> None:
    endpoints = []
    for _ in range(run.row.publishers):
        with socket.create_server(("127.0.0.1", 0)) as free:
            endpoints.append(f"tcp/127.0.0.1:{free.getsockname()[1]}")
        run.add_worker("publisher", endpoints[-1:])
    run.add_remaining_workers(endpoints)


def start_tcp(run: Deployment) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as sockets:
        writers = []
        for _ in range(run.row.subscribers):
            writer = sockets.enter_context(socket.create_connection(listener.getsockname()))
            writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            writers.append(writer.fileno())
            with listener.accept()[0] as reader:
                run.add_worker("subscriber", [reader.fileno()])
        run.add_worker("publisher", writers)
