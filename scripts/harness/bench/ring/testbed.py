"""Starts a ring on the test bed of scripts/bench-links, with all daemons at the same moment."""

import os
import socket
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from harness.bench.links.network import SCRATCH, test_bed
from harness.bench.links.rows import Row, host_name
from harness.bench.links.systems import NATS_PORT, Deployment, endpoint
from harness.cluster.daemon import Daemon
from harness.command import say
from harness.errors import Failure
from harness.process import Process, Words
from harness.waiting import poll_gently, wait_until

SEEDS = 3
NEIGHBOUR_LIMIT = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
# Runs its arguments when its standard input is closed.
GATE = ["sh", "-c", 'read -r _; exec "$@"', "gate"]


@dataclass(frozen=True)
class Settings:
    """The options of scripts/bench-ring, whose help explains them."""

    programs: Path
    logs: Path | None
    timeout_s: float
    settle_s: float
    idle_s: float
    hold_s: float
    recovery_s: float
    subscribe_s: float
    wildcards: int
    systems: list[str]
    seed: int
    linger_s: float
    older: Path | None
    older_hosts: tuple[int, ...]
    daemon_flags: list[str]
    outage_s: float = 0

    def programs_of(self, host: int) -> Path:
        is_older = host in self.older_hosts if self.older_hosts else host % 3 == 1
        return self.older if self.older and is_older else self.programs


def check_neighbour_limit(hosts: int, setting: Path = NEIGHBOUR_LIMIT) -> None:
    """All namespaces share one table. Only the machine's first namespace shows its limit."""
    needed = hosts * hosts
    if setting.exists() and (limit := int(setting.read_text())) < needed:
        name = "net.ipv4.neigh.default.gc_thresh"
        raise Failure(f"{hosts} hosts need room for {needed} neighbours, but {name}3 is {limit}: "
                      f"run `sysctl -w {name}2={needed} {name}3={2 * needed}`")


def pause(seconds: float, reason: str) -> None:
    say(f"{reason}, {seconds:g} s")
    time.sleep(seconds)


@contextmanager
def hosts_for(system: str, hosts: int, settings: Settings, label: str = "") -> Iterator[Deployment]:
    """Fresh namespaces on one bridge. Their processes have ended when the block is left."""
    say(f"creating {hosts} hosts")
    row = Row("ring", "", hosts=hosts, rate=0)
    with test_bed(row, settings.programs):
        logs = tempfile.mkdtemp(prefix=f"{label}{system}-{hosts}-", dir=settings.logs or SCRATCH)
        run = Deployment(row, system, settings.programs, Path(logs), [], None, [], None)
        try:
            yield run
        finally:
            # Waiting for each in turn would let the others start repairs.
            for host in range(hosts):
                run.kill(host)
            for process in run.processes:
                process.kill()


@contextmanager
def gate() -> Iterator[int]:
    """The standard input for commands behind GATE, which all start when the block is left."""
    reading, writing = os.pipe()
    try:
        yield reading
    finally:
        os.close(reading)
        os.close(writing)


def start_commands(run: Deployment, name: str, commands: dict[int, Words]) -> dict[int, Process]:
    """Starts a `canopy` command on each of the hosts, all at once."""
    with gate() as closed:
        return {host: run.spawn(host, f"{host_name(host)}.{name}",
                                [*GATE, *run.daemons[host].client(*words)], stdin=closed)
                for host, words in commands.items()}


def start_daemon(run: Deployment, host: int, closed: int, cleanup: ExitStack,
                 settings: Settings) -> socket.socket:
    """Returns the socket on which the daemon reports its state, as it does to systemd."""
    path = str(SCRATCH / f"{host_name(host)}.notify")
    reports = cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    reports.bind(path)
    reports.setblocking(False)
    flags = [word for seed in range(SEEDS) for word in ("--join", endpoint(seed))]
    flags += ["--nats", f"127.0.0.1:{NATS_PORT}", "--nats-allow-anonymous", *settings.daemon_flags]
    run.daemons[host] = run.add(host, Daemon(
        host_name(host), SCRATCH, settings.programs_of(host), flags, endpoint(host), GATE, run.logs,
        stdin=closed, env=os.environ | {"NOTIFY_SOCKET": path}))
    return reports


def form_ring(run: Deployment, settings: Settings) -> float:
    """Returns the seconds until all daemons were active in one ring, and lets the ring settle."""
    hosts = run.row.hosts
    with ExitStack() as cleanup:
        with gate() as closed:
            joining = {host: start_daemon(run, host, closed, cleanup, settings)
                       for host in range(hosts)}
        start = time.monotonic()

        # Polling every daemon with `canopy status` would slow the ring down.
        def all_are_active() -> bool:
            for host, reports in list(joining.items()):
                run.daemons[host].check_running()
                with suppress(BlockingIOError):
                    if b"STATUS=Active" in reports.recv(1024):
                        del joining[host]
            say(f"{hosts - len(joining)} of {hosts} daemons are in the ring")
            return not joining

        wait_until(all_are_active, f"{hosts} daemons to enter the ring", settings.timeout_s, 0.05)

    def is_complete() -> bool:
        with suppress(Failure):
            ring = run.daemons[0].query("ring", timeout_s=settings.timeout_s)
            return bool(ring["complete"]) and len(ring["peers"]) == hosts
        return False

    if not poll_gently(is_complete, settings.timeout_s, 0.25):
        raise run.daemons[0].failure(f"does not list {hosts} peers after {settings.timeout_s:g} s")
    seconds = time.monotonic() - start
    pause(settings.settle_s, f"letting {hosts} daemons settle")
    return seconds
