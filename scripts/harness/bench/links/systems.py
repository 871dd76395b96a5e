"""Deploys each system of scripts/bench-links on the test bed, and connects it to the streams."""

import os
import signal
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from harness.bench.links.network import SCRATCH
from harness.bench.links.router import Router
from harness.bench.links.rows import RELAY, Row, host_name
from harness.bench.links.streams import PROBE, START, Stream
from harness.bench.workers import Worker, ask_all
from harness.cluster.certificates import issue_certificate
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats, nats_server
from harness.cluster.network import Network
from harness.errors import Failure
from harness.process import AnyProcess, Process, Words
from harness.waiting import wait_until

PORT = 7400
NATS_PORT = 4222
NATS_ROUTE_PORT = 6222
COMMAND_TIMEOUT_S = 20
SETTLE_S = 2  # lets a new ring finish measuring round trips and filling its tables
CREATIONS_AT_ONCE = 32
PROBE_INTERVAL_S = 0.1
WORKERS = {"embedded": "fanout-canopy", "nats": "fanout-nats", "libnats": "fanout-nats",
           "zenoh": "fanout-zenoh"}


def reason_to_skip(row: Row, system: str, programs: Path) -> str | None:
    if system == "embedded" and row.groups > 1:
        return "an embedded worker takes part in only one group"
    if system == "nats" and not nats_server():
        return "nats-server is not available; see docs/reference/benchmarks.md"
    if row.workload:
        return None  # it needs no workers
    if system in ("nats", "libnats", "zenoh") and not (programs / WORKERS[system]).exists():
        return f"{WORKERS[system]} is not available; see docs/reference/benchmarks.md"
    return None


def endpoint(host: int, port: int = PORT) -> str:
    return f"{Network.address(host)}:{port}"


@dataclass
class Deployment:
    """The processes of one system in one run. The caller stops `processes`."""

    row: Row
    system: str
    programs: Path
    logs: Path
    daemon_flags: list[str]
    router: Router | None
    busy: list[Stream]
    quiet: Stream | None
    processes: list[Process] = field(default_factory=list)
    hosts: dict[str, int] = field(default_factory=dict)  # of the processes, by name
    peers: dict[int, Process] = field(default_factory=dict)  # daemons and embedded nodes
    daemons: dict[int, Daemon] = field(default_factory=dict)
    publishers: list[Process] = field(default_factory=list)
    publishing_workers: list[Worker] = field(default_factory=list)
    dead: list[int] = field(default_factory=list)

    @property
    def streams(self) -> list[Stream]:
        return [*self.busy, self.quiet] if self.quiet else self.busy

    def start(self) -> None:
        """Returns when every subscriber has received a probe from its publisher."""
        {"canopy": start_canopy, "embedded": start_embedded, "nats": start_nats,
         "libnats": start_libnats, "zenoh": start_zenoh, "tcp": start_tcp,
         RELAY: start_tcp}[self.system](self)
        if self.row.replay and self.daemons:
            return self.fill_logs()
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
        if self.quiet:
            self.quiet.measure_idle_delays()
        for stream in self.streams:
            stream.write_marker(START)
        wait_until(lambda: all(stream.all_have_seen(START) for stream in self.streams),
                   "the last probe to reach every subscriber")

    def fill_logs(self) -> None:
        for stream, publisher in zip(self.busy, self.publishers):
            stream.child_end.close()
            os.set_blocking(stream.pipe.fileno(), True)
            stream.feed(int(-(-self.row.stream_bytes() // self.row.message_bytes)))
            stream.finish()
            publisher.wait_or_kill(COMMAND_TIMEOUT_S + self.row.seconds)

    def add(self, host: int, process: AnyProcess) -> AnyProcess:
        """Starts a process on a host."""
        core = str(max(os.sched_getaffinity(0)))
        pin = ["taskset", "--cpu-list", core] if self.row.busy_loops else []
        process.command[:0] = [*pin, *Network.before(host)]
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

    def add_worker(self, stream: Stream, host: int, settings: list[str]) -> Worker:
        """Starts the stream's publisher or subscriber on a host."""
        is_publisher = host == stream.publisher
        pipe = (stream.child_end if is_publisher else
                next(each.child_end for each in stream.subscribers if each.host == host)).fileno()
        numbers = {"is_publisher": is_publisher, "index": host, "publishers": 1, "duration_ms": 0,
                   "message_bytes": stream.lines.message_bytes, "rate": stream is self.quiet,
                   "ordered": self.row.mode == "ordered", "lines": pipe}
        command = [str(self.programs / WORKERS[self.system]), f"group={stream.group}", *settings]
        name = host_name(host) if self.system == "embedded" else client_name(stream, host)
        worker = self.add(host, Worker(self.logs / f"{name}.log", command, numbers, [pipe]))
        worker.answer()
        try:
            ask_all([worker], "lines")
        except Failure as error:
            raise Failure(f"{command[0]} cannot pass lines on: rebuild fanout-workers") from error
        if is_publisher:
            self.publishing_workers.append(worker)
        return worker


def client_name(stream: Stream, host: int) -> str:
    return f"{host_name(host)}.{'publish' if host == stream.publisher else 'join'}.{stream.group}"


def zone_name(row: Row, host: int) -> str:
    return f"zone-{row.zone_of(host)}" if row.zones > 1 and not row.unnamed_zones else ""


def start_daemons(run: Deployment, hosts: Sequence[int]) -> None:
    for host in hosts:
        flags = [] if host == hosts[0] else ["--join", endpoint(hosts[0])]
        if zone := zone_name(run.row, host):
            flags += ["--zone", zone]
        if run.row.far_member:
            flags += ["--limit-clients", str(run.row.groups + 2 * CREATIONS_AT_ONCE)]
        if run.row.connections > CREATIONS_AT_ONCE:
            flags += ["--limit-clients", str(run.row.connections + CREATIONS_AT_ONCE)]
        if run.row.tls:
            files = issue_certificate(run.programs, SCRATCH / "pki", host_name(host))
            flags += [f"--tls-{kind}={path}"
                      for kind, path in zip(("ca", "certificate", "key"), files)]
        if run.system == "libnats":
            flags += ["--nats", f"127.0.0.1:{NATS_PORT}", "--nats-allow-anonymous"]
        if host in run.row.gateway_hosts():
            flags += ["--gateway", ANY_PORT, "--data", str(SCRATCH / host_name(host))]
        run.peers[host] = run.daemons[host] = run.add(host, Daemon(
            host_name(host), SCRATCH, run.programs, [*flags, *run.daemon_flags], endpoint(host),
            logs=run.logs))
        run.peers[host].wait_for_log("control socket")
    wait_until(lambda: all(status["state"] == "active" for status in run.statuses().values()),
               "every daemon to enter the ring")
    wait_until(lambda: len(run.ask(hosts[0], "ring")["peers"]) == len(hosts), "a complete ring")


def start_joins(run: Deployment, stream: Stream, *flags: str) -> list[Process]:
    return [run.spawn(each.host, client_name(stream, each.host),
                      run.daemons[each.host].client("join", stream.group, *flags),
                      stdout=each.child_end)
            for each in stream.subscribers if each.host in run.daemons]


def attach_clients(run: Deployment) -> None:
    """Creates the groups, and starts `canopy join` and `canopy publish` where daemons run."""
    creators = run.row.gateway_hosts() or list(run.daemons)

    def create(number: int, stream: Stream) -> None:
        run.ask(creators[number % len(creators)], "create", stream.group, "--mode", run.row.mode)

    if not run.row.queue_group or run.row.mode != "best-effort":
        with ThreadPoolExecutor(CREATIONS_AT_ONCE) as pool:
            list(pool.map(create, range(len(run.streams)), run.streams))
    flags = ["--queue-group", "workers"] if run.row.queue_group else []
    if not run.row.replay:
        for join in [join for each in run.streams for join in start_joins(run, each, *flags)]:
            join.wait_for_log("joined")
    for stream in run.streams:
        if (host := stream.publisher) in run.daemons:
            command = run.daemons[host].client("publish", stream.group, "--lines")
            run.publishers.append(
                run.spawn(host, client_name(stream, host), command, stdin=stream.child_end))


def start_canopy(run: Deployment) -> None:
    start_daemons(run, range(run.row.hosts))
    time.sleep(SETTLE_S)
    attach_clients(run)


def start_embedded(run: Deployment) -> None:
    """Gateways still run as daemons, and create the group."""
    (stream,) = run.streams
    if gateways := run.row.gateway_hosts():
        start_daemons(run, gateways)
    workers = []
    for host in range(run.row.hosts):
        if host not in gateways:
            seeds = [f"endpoint={endpoint(seed)}" for seed in list(run.peers)[:1]]
            workers.append(run.add_worker(stream, host, [
                f"name={host_name(host)}", f"listen={endpoint(host)}",
                f"zone={zone_name(run.row, host)}", *seeds]))
            run.peers[host] = workers[-1]
    time.sleep(SETTLE_S)
    if gateways:
        attach_clients(run)
    else:
        ask_all(run.publishing_workers, "prepare")
    ask_all([worker for worker in workers if worker not in run.publishing_workers], "prepare")


def start_clients(run: Deployment, stream: Stream, *addresses: str) -> None:
    """There is one address, or one for each zone."""
    for host in (stream.publisher, *(subscriber.host for subscriber in stream.subscribers)):
        address = addresses[run.row.zone_of(host) % len(addresses)]
        ask_all([run.add_worker(stream, host, [f"endpoint={address}"])], "prepare")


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
    for host in reversed(range(1, receiver.host) if run.system == RELAY else []):
        run.spawn(host, f"relay-{host}", [*program, "receive", Network.address(host), str(PORT), to]
                  ).wait_for_log("listening")
        to = Network.address(host)
    run.spawn(stream.publisher, "send", [*program, "send", to, str(PORT)], stdin=stream.child_end)


def start_libnats(run: Deployment) -> None:
    """The clients of the system nats, each connected to the daemon on its own host."""
    start_daemons(run, range(run.row.hosts))
    time.sleep(SETTLE_S)
    for stream in run.streams:
        if run.row.mode != "best-effort":
            run.ask([*run.row.gateway_hosts(), 0][0], "create", stream.group, "--mode",
                    run.row.mode)
        start_clients(run, stream, f"nats://127.0.0.1:{NATS_PORT}")


def start_zenoh(run: Deployment) -> None:
    for number, stream in enumerate(run.streams):
        start_clients(run, stream, f"tcp/{endpoint(stream.publisher, PORT + number)}")
