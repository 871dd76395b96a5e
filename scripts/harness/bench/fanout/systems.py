"""Deploys each system of `scripts/bench fanout` on the loopback interface."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from harness.bench.fanout.rows import Row
from harness.bench.workers import Worker, optional_worker
from harness.cluster.certificates import issue_certificate
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats
from harness.process import AnyProcess, Process, free_port
from harness.waiting import wait_until

# The client library of each system that does not use Canopy's.
LIBRARIES = {"nats": "nats", "nats-3": "nats", "libnats": "nats", "watched": "nats",
             "zenoh": "zenoh"}


@dataclass
class Deployment:
    """The processes of one system running one workload. The caller stops `processes`."""

    row: Row
    system: str
    programs: Path
    scratch: Path
    seconds: float
    processes: list[Process] = field(default_factory=list)
    publishers: list[Worker] = field(default_factory=list)
    subscribers: list[Worker] = field(default_factory=list)

    def start(self) -> None:
        starters = {"nats": start_nats, "nats-3": start_nats_cluster, "libnats": start_libnats,
                    "watched": start_libnats, "zenoh": start_zenoh}
        starters.get(self.system, start_canopy)(self)

    def add(self, process: AnyProcess) -> AnyProcess:
        process.start()
        self.processes.append(process)
        return process

    def add_worker(self, role: str, endpoints: Sequence[str]) -> str:
        """Starts a worker and returns its address."""
        is_publisher = role == "publisher"
        workers = self.publishers if is_publisher else self.subscribers
        has_pattern = self.row.wildcard and len(workers) >= self.row.literal_subscribers
        settings = {"is_publisher": is_publisher, "index": len(workers),
                    "publishers": self.row.publishers,
                    "created": self.row.creates_groups(self.system),
                    "message_bytes": self.row.message_bytes,
                    "duration_ms": self.seconds * 1000, "rate": self.row.rate,
                    "ordered": self.system == "ordered", "delivery": self.row.delivery,
                    "names": self.row.names, "pattern": has_pattern,
                    "messages": self.row.messages, "requests_max": self.row.requests_max,
                    "in_flight_max": self.row.in_flight_max,
                    "order_lanes": self.row.order_lanes()}
        program = optional_worker(self.programs, LIBRARIES.get(self.system, "canopy"))
        command = [str(program), "group=orders" if self.row.names else "group=group-0",
                   *(f"endpoint={endpoint}" for endpoint in endpoints)]
        name = f"{role}-{len(workers)}"
        if self.system == "tls":
            command += [f"tls_file={path}"
                        for path in issue_certificate(self.programs, self.scratch / "pki", name)]
        workers.append(self.add(Worker(self.scratch / f"{name}.log", command, settings, [])))
        return str(workers[-1].answer())

    def spread_workers(self, endpoints: Sequence[str]) -> None:
        for number in range(self.row.publishers):
            self.add_worker("publisher", [endpoints[number % len(endpoints)]])
        for number in range(self.row.subscribers):
            self.add_worker("subscriber", [endpoints[(number + 1) % len(endpoints)]])


def start_daemons(run: Deployment, *flags: str) -> list[Daemon]:
    daemons = []
    seeds: list[str] = []
    for number in range(run.row.daemons):
        daemon = run.add(Daemon(f"daemon-{number}", run.scratch, run.programs, [*seeds, *flags]))
        seeds = ["--join", daemon.wait_for_log(r"listening on (\S+)\s")[1]]
        wait_until(lambda: daemon.succeeds("ring"), f"{daemon.name} to join")
        daemons.append(daemon)
    return daemons


def start_canopy(run: Deployment) -> None:
    if daemons := start_daemons(run):
        return run.spread_workers([str(daemon.control) for daemon in daemons])
    seed = run.add_worker("publisher", [])
    for _ in range(run.row.publishers - 1):
        run.add_worker("publisher", [seed])
    for _ in range(run.row.subscribers):
        run.add_worker("subscriber", [seed])


def start_nats(run: Deployment) -> None:
    run.spread_workers([f"nats://127.0.0.1:{run.add(Nats(run.scratch)).port()}"])


def start_libnats(run: Deployment) -> None:
    daemons = start_daemons(run, "--nats", ANY_PORT, "--nats-allow-anonymous")
    if run.system == "watched":
        run.add(Process(run.scratch / "top.log", daemons[0].client("top", "--watch")))
    run.spread_workers([daemon.nats_url() for daemon in daemons])


def start_nats_cluster(run: Deployment) -> None:
    servers: list[Nats] = []
    routes = ""
    for number in range(run.row.daemons):
        folder = run.scratch / f"server-{number}"
        folder.mkdir()
        cluster = f'cluster {{ name: bench, listen: "127.0.0.1:-1", routes: [{routes}] }}\n'
        servers.append(run.add(Nats(folder, RAISED_LIMITS + cluster, name=folder.name)))
        routes = f"nats://127.0.0.1:{servers[0].port('route connections')}"
    run.spread_workers([f"nats://127.0.0.1:{server.port()}" for server in servers])


def start_zenoh(run: Deployment) -> None:
    run.spread_workers([f"tcp/127.0.0.1:{free_port()}"])
