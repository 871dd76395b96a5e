"""The workloads of scripts/bench-links, Canopy's targets for them, and the choice of roots."""

import hashlib
import random
from dataclasses import dataclass, field

from harness.errors import Failure

CANOPY = ("canopy", "embedded", "libnats")
COMPETITORS = ("nats", "zenoh")
SYSTEMS = (*CANOPY, *COMPETITORS)
ROOTS = ("subscriber", "publisher", "weak", "remote", "any")
WEAK_UPLINK = 0.1
GROUP_NAMES_MAX = 1_000_000


@dataclass(frozen=True)
class Row:
    """Hosts count from 0. The first ones publish, and the last ones are weak."""

    name: str
    title: str
    hosts: int = 16
    rate: float = 50  # Mbit/s; 0 means unshaped
    message_bytes: int = 1000
    mode: str = "best-effort"
    seconds: float = 10
    groups: int = 1
    quiet_rate: float = 10  # messages per second
    zones: int = 1
    zone_rate: float = 50  # Mbit/s
    weak: int = 0
    kill: int = 0
    busy_loops: int = 0  # if there are any, they share one core with all hosts
    silence: str = ""  # how a peer of an idle ring fails; such a row has no stream
    gateways: tuple[int, ...] = (1,)
    systems: tuple[str, ...] = SYSTEMS
    at_least: dict[str, float] = field(default_factory=dict)
    at_most: dict[str, float] = field(default_factory=dict)

    def zone_of(self, host: int) -> int:
        return host * self.zones // self.hosts

    def is_weak(self, host: int) -> bool:
        return host >= self.hosts - self.weak

    def gateway_hosts(self) -> tuple[int, ...]:
        return self.gateways if self.mode == "durable" else ()

    def link_bytes_per_s(self) -> float:
        """The rate that shares refer to, or 0 if no link is shaped."""
        rates = [self.rate, self.zone_rate if self.zones > 1 else 0]
        return min(filter(None, rates), default=0) * 1e6 / 8

    def problem(self) -> str | None:
        """Why these settings contradict each other, if they do."""
        protected = 2 * self.groups + len(self.gateway_hosts())
        problems = {
            "--groups and --weak together exceed --hosts": self.groups + self.weak > self.hosts,
            "--zones exceeds --hosts": self.zones > self.hosts,
            "--weak needs a --rate": self.weak and not self.rate,
            "--kill must spare the publishers, roots, gateways and one more host":
                self.kill and self.kill + protected >= self.hosts,
            "--gateways names a host that does not exist":
                any(host >= self.hosts for host in self.gateway_hosts()),
        }
        return next((text for text, applies in problems.items() if applies), None)


ROWS = {row.name: row for row in [
    Row("8-hosts", "8 hosts at 50 Mbit/s", hosts=8, at_least={"share": 0.75}),
    Row("16-hosts", "16 hosts at 50 Mbit/s", at_least={"share": 0.75}),
    Row("slow", "16 hosts at 10 Mbit/s", rate=10, at_least={"share": 0.7}),
    Row("48-hosts", "48 hosts at 20 Mbit/s", hosts=48, rate=20, at_least={"share": 0.65}),
    Row("large", "21 hosts at 30 Mbit/s, 200 kB messages", hosts=21, rate=30,
        message_bytes=200_000, at_most={"evictions": 0}),
    Row("weak", "16 hosts, two with a tenth of the uplink", weak=2, at_least={"share": 0.5}),
    *(Row(f"{zones}-zones", f"24 hosts at 200 Mbit/s in {zones} zones, 50 Mbit/s between zones",
          hosts=24, rate=200, zones=zones, at_least={"share": 0.75},
          at_most={"zone_entries_max": 1.3}) for zones in (2, 3)),
    Row("kill", "16 hosts, ordered, three relays killed in mid-stream", mode="ordered", kill=3,
        systems=CANOPY, at_most={"recovery_s": 3}),
    Row("groups", "16 hosts, eight busy groups", groups=8,
        at_most={"share_spread": 2, "quiet_p99_ms": 250}),
    Row("starved", "16 unshaped hosts on one core beside three busy loops, for two minutes",
        rate=0, busy_loops=3, seconds=120, systems=CANOPY, at_most={"evictions": 0}),
    *(Row(name, f"16 idle hosts, of which {what}", silence=silence, systems=("canopy",),
          at_most={"replaced_s": 4})
      for name, silence, what in [("stopped", "stop", "one gets SIGSTOP"),
                                  ("unplugged", "unplug", "one loses its link")]),
]}


def host_name(host: int) -> str:
    return f"host-{host}"


def root_of(group: str, hosts: int) -> int:
    """The host whose id is closest to the group's on the ring of the default cluster."""
    def key(text: str) -> int:
        return int.from_bytes(hashlib.sha1(text.encode()).digest(), "big")

    def distance(host: int) -> int:
        clockwise = (key(host_name(host)) - group_key) % 2**160
        return min(clockwise, 2**160 - clockwise)

    group_key = key(group + "canopy")
    return min(range(hosts), key=distance)


def root_candidates(row: Row, root: str, publisher: int) -> list[int]:
    """The hosts that `root`, a host number or one of ROOTS, stands for."""
    def fits(host: int) -> bool:
        return {"subscriber": host != publisher and not row.is_weak(host),
                "publisher": host == publisher,
                "weak": row.is_weak(host),
                "remote": row.zone_of(host) != row.zone_of(publisher),
                "any": True}.get(root, root == str(host))

    return list(filter(fits, range(row.hosts)))


def group_name(row: Row, root: str, publisher: int, seed: int) -> str:
    """A name whose root is a host of the wanted kind. The seed decides which one."""
    wanted = random.Random(f"{seed}/{publisher}").choice(root_candidates(row, root, publisher))
    for attempt in range(GROUP_NAMES_MAX):
        name = f"busy-{publisher}-{attempt}"
        if root_of(name, row.hosts) == wanted:
            return name
    raise Failure(f"found no group name whose root is {host_name(wanted)}")
