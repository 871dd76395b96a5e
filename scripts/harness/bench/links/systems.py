"""Deploys each system on the test bed, and connects it to the streams."""

import signal
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from harness.bench.benchmark import Case
from harness.bench.links.network import SCRATCH, test_bed
from harness.bench.links.router import Router
from harness.bench.links.rows import Row, host_name
from harness.bench.links.streams import PROBE, START, Stream
from harness.bench.workers import Worker, ask_all, optional_worker, stop_all
from harness.cluster.certificates import issue_certificate
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats
from harness.cluster.network import Network
from harness.process import AnyProcess, Process, Words
from harness.waiting import wait_until

PORT = 7400
NATS_PORT = 4222
NATS_ROUTE_PORT = 6222
COMMAND_TIMEOUT_S = 20
SETTLE_S = 2  # lets a new ring finish measuring round trips and filling its tables
PROBE_INTERVAL_S = 0.1


def endpoint(host: int, port: int = PORT) -> str:
    return f"{Network.address(host)}:{port}"


@dataclass
class Deployment:
    """The processes of one system in one run."""

    row: Row
    system: str
    programs: Path
    logs: Path
    router: Router | None
    busy: list[Stream] = field(default_factory=list)
    quiet: Stream | None = None
    processes: list[Process] = field(default_factory=list)
    hosts: dict[str, int] = field(default_factory=dict)  # of the processes, by name
    daemons: dict[int, Daemon] = field(default_factory=dict)
    publishers: list[Process] = field(default_factory=list)
    publishing_workers: list[Worker] = field(default_factory=list)
    dead: list[int] = field(default_factory=list)

    @property
    def streams(self) -> list[Stream]:
        return [*self.busy, self.quiet] if self.quiet else self.busy

    def start(self) -> None:
        """Returns when every subscriber has received a probe from its publisher."""
        {"canopy": start_canopy, "nats": start_nats, "libnats": start_libnats,
         "zenoh": start_zenoh, "tcp": start_tcp, "relay": start_tcp}[self.system](self)
        self.probe()

    def probe(self) -> None:
        for worker in self.publishing_workers:
            worker.send("publish")
        for stream in self.streams:
            stream.close_child_ends()

        def probe() -> bool:
            for process in self.processes:
                process.check_running()
            waiting = [stream for stream in self.streams if not stream.all_have_seen(PROBE)]
            for stream in waiting:
                stream.write_marker(PROBE)
            return not waiting

        wait_until(probe, "a probe to reach every subscriber", interval_s=PROBE_INTERVAL_S)
        for stream in self.streams:
            stream.write_marker(START)
        wait_until(lambda: all(stream.all_have_seen(START) for stream in self.streams),
                   "the last probe to reach every subscriber")

    def add(self, host: int, process: AnyProcess) -> AnyProcess:
        """Starts a process on a host."""
        process.command[:0] = Network.before(host)
        process.start()
        self.processes.append(process)
        self.hosts[process.name] = host
        return process

    def spawn(self, host: int, name: str, command: Words, **options: Any) -> Process:
        return self.add(host, Process(self.logs / f"{name}.log", command, **options))

    def kill(self, host: int) -> None:
        self.dead.append(host)
        for process in self.processes:  # a daemon precedes its clients, so they cannot leave first
            if self.hosts[process.name] == host:
                process.signal(signal.SIGKILL)

    def ask(self, host: int, *words: str) -> Any:
        return self.daemons[host].query(*words, "--timeout", COMMAND_TIMEOUT_S)

    def statuses(self) -> dict[int, Any]:
        return {host: self.ask(host, "status", "--counters") for host in self.daemons}

    def add_worker(self, stream: Stream, host: int, address: str) -> None:
        """Starts the stream's publisher or subscriber on a host."""
        is_publisher = host == stream.publisher
        pipe = (stream.child_end if is_publisher else
                next(each.child_end for each in stream.subscribers if each.host == host)).fileno()
        numbers = {"is_publisher": is_publisher, "index": host, "duration_ms": 0,
                   "message_bytes": stream.lines.message_bytes, "rate": stream is self.quiet,
                   "ordered": self.row.mode == "ordered", "lines": pipe}
        program = optional_worker(self.programs, self.system.removeprefix("lib"))
        command = [str(program), f"group={stream.group}", f"endpoint={address}"]
        log = self.logs / f"{client_name(stream, host)}.log"
        worker = self.add(host, Worker(log, command, numbers, [pipe]))
        worker.answer()
        ask_all([worker], "prepare")
        if is_publisher:
            self.publishing_workers.append(worker)


def deploy(case: Case, row: Row) -> Deployment:
    """Builds the row's network. It and all processes on it end with the case."""
    router = case.cleanup.enter_context(test_bed(row, case.programs))
    run = Deployment(row, case.system, case.programs, case.logs, router)
    case.cleanup.callback(stop_all, run.processes)
    return run


def client_name(stream: Stream, host: int) -> str:
    return f"{host_name(host)}.{'publish' if host == stream.publisher else 'join'}.{stream.group}"


def zone_name(row: Row, host: int) -> str:
    return f"zone-{row.zone_of(host)}" if row.zones > 1 and not row.unnamed_zones else ""


def start_daemons(run: Deployment, hosts: Sequence[int], own_flags: Sequence[str] = ()) -> None:
    """Starts a ring on these hosts, or adds them to the one that runs."""
    first = next(iter(run.daemons), hosts[0])
    for host in hosts:
        flags = [*own_flags] if host == first else [*own_flags, "--join", endpoint(first)]
        if zone := zone_name(run.row, host):
            flags += ["--zone", zone]
        if run.system == "libnats":
            flags += ["--nats", f"127.0.0.1:{NATS_PORT}", "--nats-allow-anonymous"]
        if run.row.tls:
            files = issue_certificate(run.programs, SCRATCH / "pki", host_name(host))
            for option, path in zip(("--tls-ca", "--tls-certificate", "--tls-key"), files):
                flags += [option, str(path)]
        if host in run.row.gateway_hosts():
            flags += ["--gateway", ANY_PORT]
        # A durable group also needs a founder that stores its name.
        if run.row.gateway_hosts() and host in (first, *run.row.gateway_hosts()):
            flags += ["--data", str(SCRATCH / host_name(host))]
        run.daemons[host] = run.add(host, Daemon(
            host_name(host), SCRATCH, run.programs, [*flags, *run.row.daemon_flags], endpoint(host),
            before=["env", "CANOPY_ALLOW_ANY_PEER=true"] if run.row.unencrypted else [],
            logs=run.logs))
        run.daemons[host].wait_for_log("control socket")
    wait_until(lambda: all(status["state"] == "active" for status in run.statuses().values()),
               "every daemon to enter the ring")
    wait_until(lambda: len(run.ask(first, "ring")["peers"]) == len(run.daemons), "a complete ring")


def create_group(run: Deployment, stream: Stream) -> None:
    creators = run.row.gateway_hosts() or list(run.daemons)
    creator = creators[run.streams.index(stream) % len(creators)]
    run.ask(creator, "create", stream.group, "--mode", run.row.mode)


def start_canopy(run: Deployment) -> None:
    start_daemons(run, range(run.row.hosts))
    time.sleep(SETTLE_S)
    for stream in run.streams:
        create_group(run, stream)
    joins = [run.spawn(each.host, client_name(stream, each.host),
                       run.daemons[each.host].client("join", stream.group), stdout=each.child_end)
             for stream in run.streams for each in stream.subscribers]
    for join in joins:
        join.wait_for_log("joined")
    for stream in run.streams:
        host = stream.publisher
        command = run.daemons[host].client("publish", stream.group, "--lines")
        run.publishers.append(
            run.spawn(host, client_name(stream, host), command, stdin=stream.child_end))


def start_clients(run: Deployment, stream: Stream, *addresses: str) -> None:
    """There is one address, or one for each zone."""
    for host in (stream.publisher, *(subscriber.host for subscriber in stream.subscribers)):
        address = addresses[run.row.zone_of(host) % len(addresses)]
        run.add_worker(stream, host, address)


def start_nats(run: Deployment) -> None:
    """A server shares the first publisher's host, which saves that stream one link.

    Distant zones have a server each, on their first host.
    """
    zones = list(map(run.row.zone_of, range(run.row.hosts)))
    hosts = [zones.index(zone) for zone in range(run.row.zones if run.row.is_routed() else 1)]
    urls = start_nats_servers(run, hosts)
    for stream in run.streams:
        start_clients(run, stream, *urls)


def start_nats_servers(run: Deployment, hosts: Sequence[int]) -> list[str]:
    routes = ", ".join(f"nats://{endpoint(host, NATS_ROUTE_PORT)}" for host in hosts)
    urls = []
    for host in hosts:
        cluster = (f'cluster {{ name: bench, listen: "{endpoint(host, NATS_ROUTE_PORT)}", '
                   f"routes: [{routes}] }}\n") if len(hosts) > 1 else ""
        cluster += 'lame_duck_grace_period: "1s"\n'
        folder = run.logs / host_name(host) if host else run.logs
        folder.mkdir(exist_ok=True)
        server = run.add(host, Nats(folder, RAISED_LIMITS + cluster, Network.address(host)))
        urls.append(f"nats://{endpoint(host, server.port())}")
    return urls


def start_tcp(run: Deployment) -> None:
    (stream,) = run.streams
    (receiver,) = stream.subscribers
    program = [sys.executable, "-I", str(Path(__file__).with_name("tcp_pipe.py"))]
    to = Network.address(receiver.host)
    run.spawn(receiver.host, "receive", [*program, "receive", to, str(PORT)],
              stdout=receiver.child_end).wait_for_log("listening")
    for host in range(receiver.host - 1, stream.publisher, -1) if run.system == "relay" else ():
        own = Network.address(host)
        run.spawn(host, f"relay-{host}",
                  [*program, "relay", own, str(PORT), to]).wait_for_log("listening")
        to = own
    run.spawn(stream.publisher, "send", [*program, "send", to, str(PORT)], stdin=stream.child_end)


def start_libnats(run: Deployment) -> None:
    """The clients of the system nats, each connected to the daemon on its own host."""
    start_daemons(run, range(run.row.hosts))
    time.sleep(SETTLE_S)
    for stream in run.streams:
        if run.row.mode != "best-effort":
            create_group(run, stream)
        start_clients(run, stream, f"nats://127.0.0.1:{NATS_PORT}")


def start_zenoh(run: Deployment) -> None:
    for number, stream in enumerate(run.streams):
        start_clients(run, stream, f"tcp/{endpoint(stream.publisher, PORT + number)}")
