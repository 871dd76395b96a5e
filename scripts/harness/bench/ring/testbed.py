"""Starts a ring on the test bed, with all daemons at the same moment."""

import os
import socket
import time
from argparse import ArgumentParser
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.bench.benchmark import Case
from harness.bench.links.network import SCRATCH
from harness.bench.links.rows import Row, host_name
from harness.bench.links.systems import NATS_PORT, Deployment, deploy, endpoint
from harness.cluster.daemon import Daemon
from harness.command import between, positive, say
from harness.errors import Failure
from harness.process import Process, Words
from harness.waiting import poll_gently, wait_until

SEEDS = 3
HOSTS_MAX = 200
TIMEOUT_S = 120  # of each wait
NEIGHBOUR_LIMIT = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
# Runs its arguments when its standard input is closed.
GATE = ["sh", "-c", 'read -r _; exec "$@"', "gate"]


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


def add_ring_options(parser: ArgumentParser, hosts_min: int, settle_s: float) -> None:
    parser.add_argument("--hosts", type=between(int, hosts_min, HOSTS_MAX),
                        help="replaces each row's number of hosts")
    parser.add_argument("--settle", type=positive, default=settle_s, metavar="SECONDS",
                        help=f"the pause after forming or changing the ring ({settle_s})")


def hosts_for(case: Case, default: int) -> Deployment:
    """Fresh namespaces on one bridge, without rate limits."""
    return deploy(case, Row(case.row, "", hosts=case.options.hosts or default, rate=0))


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


def start_daemon(run: Deployment, host: int, closed: int, cleanup: ExitStack) -> socket.socket:
    """Returns the socket on which the daemon reports its state, as it does to systemd."""
    path = str(SCRATCH / f"{host_name(host)}.notify")
    reports = cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    reports.bind(path)
    reports.setblocking(False)
    flags = [word for seed in range(SEEDS) for word in ("--join", endpoint(seed))]
    flags += ["--nats", f"127.0.0.1:{NATS_PORT}", "--nats-allow-anonymous"]
    run.daemons[host] = run.add(host, Daemon(
        host_name(host), SCRATCH, run.programs, flags, endpoint(host), GATE, run.logs,
        stdin=closed, env=os.environ | {"NOTIFY_SOCKET": path}))
    return reports


def form_ring(run: Deployment, settle_s: float) -> float:
    """Returns how long the daemons took to be active in one ring, after letting it settle."""
    hosts = run.row.hosts
    with ExitStack() as cleanup:
        with gate() as closed:
            joining = {host: start_daemon(run, host, closed, cleanup) for host in range(hosts)}
        began = time.monotonic()

        # Polling every daemon with `canopy status` would slow the ring down.
        def all_are_active() -> bool:
            for host, reports in list(joining.items()):
                run.daemons[host].check_running()
                with suppress(BlockingIOError):
                    if b"STATUS=Active" in reports.recv(1024):
                        del joining[host]
            say(f"{hosts - len(joining)} of {hosts} daemons are in the ring")
            return not joining

        wait_until(all_are_active, f"{hosts} daemons to enter the ring", TIMEOUT_S, 0.05)

    def is_complete() -> bool:
        with suppress(Failure):
            ring = run.daemons[0].query("ring", timeout_s=TIMEOUT_S)
            return bool(ring["complete"]) and len(ring["peers"]) == hosts
        return False

    if not poll_gently(is_complete, TIMEOUT_S, 0.25):
        raise run.daemons[0].failure(f"does not list {hosts} peers after {TIMEOUT_S:g} s")
    formed_s = time.monotonic() - began
    pause(settle_s, f"letting {hosts} daemons settle")
    return formed_s
