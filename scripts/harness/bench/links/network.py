"""The test bed: hosts with rate-limited links, on one bridge per zone.

If the row has delay or loss, a router replaces the bridges and the links between zones.

It must be used inside network.enter(). Its names and files are then invisible to other
processes, and the kernel removes everything when the benchmark ends, however it ends.
"""

import ctypes
import itertools
import os
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness.bench.links.router import Router
from harness.bench.links.rows import Row, host_name
from harness.cluster.network import CLONE_NEWNET, Network, run
from harness.errors import NotAllowed
from harness.process import LIBC

SCRATCH = Path("/run")  # a private tmpfs during a run


def batch(*command: str, lines: Iterable[str]) -> None:
    run(*command, "-batch", "-", text="".join(line + "\n" for line in lines))


def mac_address(host: int) -> str:
    return f"02:00:00:00:{host // 256:02x}:{host % 256:02x}"


def trunk(zone: int, other: int) -> str:
    """The port of a zone's bridge that leads to another zone."""
    return f"trunk-{zone}-{other}"


def shaping(device: str, mbit_per_s: float, burst_kb: int = Row.burst_kb) -> Iterator[str]:
    if mbit_per_s:
        yield (f"qdisc add dev {device} root tbf rate {mbit_per_s * 1e6:.0f}bit "
               f"burst {burst_kb}kb latency 50ms")


def move_router_ports(row: Row) -> Iterator[str]:
    for host in range(row.hosts):
        yield f"netns add {host_name(host)}"
        yield f"link set {Network.port(host)} netns {host_name(host)} name eth0"


def add_bridges(row: Row) -> Iterator[str]:
    for zone in range(row.zones):
        yield f"link add zone-{zone} up type bridge"
    for one, other in itertools.combinations(range(row.zones), 2):
        yield f"link add {trunk(one, other)} type veth peer name {trunk(other, one)}"
    for one, other in itertools.permutations(range(row.zones), 2):
        yield f"link set {trunk(one, other)} master zone-{one}"
        # A bridge does not forward between isolated ports, so the full mesh has no loop.
        yield f"link set {trunk(one, other)} type bridge_slave isolated on"
        yield f"link set {trunk(one, other)} up"
    for host in range(row.hosts):
        yield f"netns add {host_name(host)}"
        yield (f"link add {Network.port(host)} type veth peer name eth0 "
               f"address {mac_address(host)} netns {host_name(host)}")
        yield f"link set {Network.port(host)} master zone-{row.zone_of(host)} up"


def configure_host(row: Row, host: int) -> Iterator[str]:
    yield "link set lo up"
    yield "link set eth0 addrgenmode none"
    yield f"address add {Network.address(host)}/16 dev eth0 noprefixroute"
    yield "link set eth0 up"
    yield "route add 10.77.0.0/16 dev eth0"
    if row.is_routed():
        yield "link set eth0 mtu 1500 txqueuelen 10000"
        return
    # All namespaces share one ARP table, which by default holds only 1,024 learned entries.
    for other in range(row.hosts):
        if other != host:
            yield f"neighbour add {Network.address(other)} lladdr {mac_address(other)} dev eth0"


def shape_ports(row: Row) -> Iterator[str]:
    for host in range(row.hosts):
        yield from shaping(Network.port(host), row.rate, row.burst_kb)
    for one, other in itertools.permutations(range(row.zones), 2):
        yield from shaping(trunk(one, other), row.zone_rate)


@contextmanager
def test_bed(row: Row, programs: Path) -> Iterator[Router | None]:
    """Moves this process into a new network namespace, which holds the bridges or the router."""
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise NotAllowed(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    run("mount", "-t", "tmpfs", "tmpfs", str(SCRATCH))
    with ExitStack() as cleanup:
        cleanup.callback(run, "umount", "--lazy", str(SCRATCH))
        router = cleanup.enter_context(Router(row, programs, SCRATCH)) if row.is_routed() else None
        batch("ip", lines=move_router_ports(row) if router else add_bridges(row))
        if not router:
            batch("tc", lines=shape_ports(row))
        for host in range(row.hosts):
            batch("ip", "-n", host_name(host), lines=configure_host(row, host))
            batch("tc", "-n", host_name(host), lines=shaping("eth0", row.rate, row.burst_kb))
        yield router


def unplug(host: int, router: Router | None) -> None:
    if router:
        return router.cut_off(host)
    # Removing the port from its bridge keeps the carrier, so neither side is told.
    run("ip", "link", "set", Network.port(host), "nomaster")


def device_counters() -> dict[str, list[int]]:
    lines = Path("/proc/thread-self/net/dev").read_text().splitlines()[2:]
    return {name.strip(): list(map(int, values.split()))
            for name, values in (line.split(":") for line in lines)}


@contextmanager
def on_host(host: int) -> Iterator[None]:
    """Moves this thread into a host's network."""
    with open("/proc/thread-self/ns/net") as own, open(SCRATCH / "netns" / host_name(host)) as its:
        LIBC.setns(its.fileno(), CLONE_NEWNET)
        try:
            yield
        finally:
            LIBC.setns(own.fileno(), CLONE_NEWNET)


def bytes_sent_by(host: int) -> int:
    with on_host(host):
        return device_counters()["eth0"][8]


class ByteCounters:
    """The bytes, with headers, that have crossed each link since this object was created."""

    def __init__(self, row: Row) -> None:
        self.row = row
        self.start = self.read()

    def read(self) -> dict[str, int]:
        if self.row.is_routed():
            return {Network.port(host): bytes_sent_by(host) for host in range(self.row.hosts)}
        return {name: values[0] for name, values in device_counters().items()}

    def received(self) -> dict[str, int]:
        return {port: count - self.start[port] for port, count in self.read().items()}

    def sent_by_hosts(self) -> list[int]:
        received = self.received()
        return [received[Network.port(host)] for host in range(self.row.hosts)]

    def entered_zones(self) -> list[int]:
        received, zones = self.received(), range(self.row.zones)
        return [sum(received[trunk(zone, other)] for other in zones if other != zone)
                for zone in zones]
