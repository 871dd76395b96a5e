"""Deploys each system of scripts/bench-fanout on the loopback interface."""

import os
import socket
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from harness.bench.fanout.rows import CANOPY, IN_TURN, LIBNATS, NATS_CLUSTER, TLS, WATCHED, Row
from harness.bench.workers import Worker
from harness.cluster.certificates import issue_certificate
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats, nats_server
from harness.process import AnyProcess, Process, Words, free_port
from harness.waiting import wait_until


def worker_program(row: Row, system: str) -> str:
    if system in (LIBNATS, WATCHED, NATS_CLUSTER):
        return "fanout-nats"
    if system in (*CANOPY, TLS, IN_TURN):
        return "fanout-stream" if row.daemons and not row.library else "fanout-canopy"
    return "fanout-stream" if system == "tcp" else f"fanout-{system}"


def missing_program(row: Row, system: str, programs: Path) -> str | None:
    if system in ("nats", NATS_CLUSTER) and not nats_server():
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
    publishers: list[Worker] = field(default_factory=list)
    subscribers: list[Worker] = field(default_factory=list)

    def start(self) -> None:
        canopy = start_attached if self.row.daemons else start_embedded
        {"nats": start_nats, LIBNATS: start_libnats, NATS_CLUSTER: start_nats_cluster,
         WATCHED: start_libnats, "zenoh": start_zenoh,
         "tcp": start_tcp}.get(self.system, canopy)(self)

    def add(self, process: AnyProcess) -> AnyProcess:
        process.start()
        self.processes.append(process)
        return process

    def spawn(self, name: str, command: Words, **redirections: Any) -> Process:
        return self.add(Process(self.logs / f"{name}.log", command, **redirections))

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
                    "ordered": self.system == "ordered", "delivery": self.row.delivery,
                    "names": self.row.names, "pattern": self.row.wildcard,
                    "messages": self.row.messages, "requests_max": self.row.requests_max,
                    "in_flight_max": 1 if self.system == IN_TURN else self.row.in_flight_max,
                    "order_lanes": self.row.order_lanes()}
        command = [str(self.programs / worker_program(self.row, self.system)),
                   *(f"group={group}" for group in groups),
                   *(f"endpoint={endpoint}" for endpoint in endpoints)]
        name = f"{role}-{len(workers)}"
        if self.system == TLS:
            command += [f"tls_file={path}"
                        for path in issue_certificate(self.programs, self.scratch / "pki", name)]
        descriptors = [endpoint for endpoint in endpoints if isinstance(endpoint, int)]
        workers.append(self.add(Worker(self.logs / f"{name}.log", command, settings, descriptors)))
        return str(workers[-1].answer())

    def add_remaining_workers(self, endpoints: Sequence[str]) -> None:
        while len(self.publishers) < self.row.publishers:
            self.add_worker("publisher", endpoints)
        while len(self.subscribers) < self.row.subscribers:
            self.add_worker("subscriber", endpoints)


def start_embedded(run: Deployment) -> None:
    seed = run.add_worker("publisher", [])
    run.add_remaining_workers([seed])


def start_daemons(run: Deployment, *flags: str) -> list[Daemon]:
    daemons = []
    seeds: list[str] = []
    for number in range(run.row.daemons):
        daemon = run.add(Daemon(f"daemon-{number}", run.scratch, run.programs, [*seeds, *flags],
                                logs=run.logs))
        seeds = ["--join", daemon.wait_for_log(r"listening on (\S+)\s")[1]]
        wait_until(lambda: daemon.succeeds("ring"), f"{daemon.name} to join")
        daemons.append(daemon)
    return daemons


def start_attached(run: Deployment) -> None:
    daemons = start_daemons(run)
    if run.row.library:
        return run.add_remaining_workers([str(daemons[0].control)])
    (group,) = run.row.group_names()
    daemons[0].query("create", group, "--mode", run.system)
    if run.row.pattern:
        for number, daemon in enumerate(daemons):
            run.spawn(f"pattern-{number}",
                      daemon.client("join", "--pattern", run.row.pattern)).wait_for_log("joined")
    with ExitStack() as descriptors:
        def pipe() -> tuple[int, int]:
            ends = os.pipe()
            for end in ends:
                descriptors.callback(os.close, end)
            return ends

        for number in range(run.row.subscribers):
            reader, writer = pipe()
            run.spawn(f"join-{number}", daemons[number % len(daemons)].client("join", group),
                      stdout=writer).wait_for_log("joined")
            run.add_worker("subscriber", [reader])
        reader, writer = pipe()
        run.spawn("publish", daemons[0].client("publish", group, "--lines"), stdin=reader)
        run.add_worker("publisher", [writer])


def start_nats(run: Deployment) -> None:
    run.add_remaining_workers([f"nats://127.0.0.1:{run.add(Nats(run.logs)).port()}"])


def spread_workers(run: Deployment, urls: list[str]) -> None:
    run.add_worker("publisher", urls[:1])
    for number in range(run.row.subscribers):
        run.add_worker("subscriber", [urls[(number + 1) % len(urls)]])


def start_libnats(run: Deployment) -> None:
    daemons = start_daemons(run, "--nats", ANY_PORT, "--nats-allow-anonymous")
    if run.system == WATCHED:
        run.spawn("top", daemons[0].client("top", "--watch"))
    spread_workers(run, [daemon.nats_url() for daemon in daemons])


def start_nats_cluster(run: Deployment) -> None:
    servers: list[Nats] = []
    routes = ""
    for number in range(run.row.daemons):
        folder = run.logs / f"server-{number}"
        folder.mkdir()
        cluster = f'cluster {{ name: bench, listen: "127.0.0.1:-1", routes: [{routes}] }}\n'
        servers.append(run.add(Nats(folder, RAISED_LIMITS + cluster, name=folder.name)))
        routes = f"nats://127.0.0.1:{servers[0].port('route connections')}"
    spread_workers(run, [f"nats://127.0.0.1:{server.port()}" for server in servers])


def start_zenoh(run: Deployment) -> None:
    endpoints = []
    for _ in range(run.row.publishers):
        endpoints.append(f"tcp/127.0.0.1:{free_port()}")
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
