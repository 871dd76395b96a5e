"""The network and the traffic of a run on the test bed, and the choice of roots."""

import hashlib
import random
from dataclasses import dataclass, field

from harness.errors import Failure

GROUP_NAMES_MAX = 1_000_000
PACED_DELIVERIES_MAX = 20_000_000
NEAR_MS = 1  # the round trip within a site
CONTINENTS_MS = {(0, 1): 80, (0, 2): 160, (1, 2): 220}


@dataclass(frozen=True)
class Row:
    """Hosts count from 0. The first ones publish."""

    name: str
    title: str
    hosts: int = 16
    rate: float = 50  # Mbit/s; 0 means unshaped
    burst_kb: int = 32  # below 64, the shaper cuts the kernel's large segments into packets
    message_bytes: int = 1000
    mode: str = "best-effort"
    seconds: float = 10
    load: float = 0  # the share of the link that is published; 0 means full speed
    groups: int = 1
    zones: int = 1
    zone_rate: float = 50  # Mbit/s
    unnamed_zones: bool = False  # the peers get no --zone
    round_trip: float = 0  # ms between any two hosts, or between zones if there are several
    continents: bool = False  # three zones with the round trips of CONTINENTS_MS
    loss: float = 0  # percent of the packets in each direction
    root: int | None = None  # the host that is the root of the busy groups; None draws one
    kill: int = 0  # this many of the busiest relays are killed in mid-stream
    drain: float = 30  # seconds after the feeding time at which a run is cut off
    tls: bool = False  # with certificates from files, which a baseline without secrets also takes
    unencrypted: bool = False  # otherwise the daemons have a secret
    daemon_flags: list[str] = field(default_factory=list)
    systems: tuple[str, ...] = ("canopy", "libnats", "nats", "zenoh", "tcp")
    # The rows of `names` have a workload: feed, subsets, each or shared (names/workload.py).
    workload: str = ""
    names: int = 1
    pattern: bool = False
    warm_up: float = 6  # seconds

    def zone_of(self, host: int) -> int:
        return host * self.zones // self.hosts

    def is_routed(self) -> bool:
        """Whether the hosts are connected by a router with delay, instead of bridges."""
        return bool(self.round_trip or self.continents or self.loss)

    def has_trunks(self) -> bool:
        return self.zones > 1 and not self.is_routed()

    def round_trip_ms(self, one: int, other: int) -> float:
        low, high = sorted((self.zone_of(one), self.zone_of(other)))
        if self.zones > 1 and low == high:
            return NEAR_MS
        return CONTINENTS_MS[low, high] if self.continents else self.round_trip

    def subscribers_of(self, publisher: int) -> list[int]:
        return [host for host in range(self.hosts) if host != publisher]

    def stream_bytes(self) -> float:
        """The most that one group publishes."""
        return self.link_bytes_per_s() * self.seconds

    def gateway_hosts(self) -> tuple[int, ...]:
        return (1,) if self.mode == "durable" else ()

    def link_bytes_per_s(self) -> float:
        """The rate that shares refer to, or 0 if no link is shaped."""
        rates = [self.rate, self.zone_rate if self.has_trunks() else 0]
        return min(filter(None, rates), default=0) * 1e6 / 8

    def messages_per_s(self) -> float:
        return self.load * self.link_bytes_per_s() / self.message_bytes

    def problem(self) -> str | None:
        """Why these settings contradict each other, if they do."""
        protected = 2 * self.groups + len(self.gateway_hosts())
        deliveries = self.messages_per_s() * self.seconds * self.hosts
        problems = {
            "the row needs more hosts": self.hosts < max(self.groups, self.zones),
            "too few hosts would survive": self.kill and self.kill + protected >= self.hosts,
            "continents have their own round trips": self.continents and self.round_trip,
            "--root names a host that does not exist": self.root and self.root >= self.hosts,
            "--seconds must exceed --warm-up": self.workload and self.seconds <= self.warm_up,
            f"at most {PACED_DELIVERIES_MAX:,} deliveries can be checked":
                self.workload and deliveries > PACED_DELIVERIES_MAX,
        }
        return next((text for text, applies in problems.items() if applies), None)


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


def group_name(row: Row, group: int, seed: int) -> str:
    """A name whose root is the row's, or else a subscriber that the seed decides."""
    candidates = row.subscribers_of(group) if row.root is None else [row.root]
    wanted = random.Random(f"{seed}/{group}").choice(candidates)
    for attempt in range(GROUP_NAMES_MAX):
        name = f"busy-{group}-{attempt}"
        if root_of(name, row.hosts) == wanted:
            return name
    raise Failure(f"found no group name whose root is {host_name(wanted)}")
