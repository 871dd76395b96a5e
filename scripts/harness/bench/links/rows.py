"""The workloads of scripts/bench-links, Canopy's targets for them, and the choice of roots."""

import hashlib
import random
from dataclasses import dataclass, field, replace
from typing import Any

from harness.errors import Failure

CANOPY = ("canopy", "embedded", "libnats")
COMPETITORS = ("nats", "zenoh")
STREAM_SYSTEMS = (*CANOPY, *COMPETITORS, "tcp")
RELAY = "relay"  # a chain of bare TCP relays, the measure of processor time
SYSTEMS = (*STREAM_SYSTEMS, RELAY)
ROOTS = ("subscriber", "publisher", "weak", "remote", "any")
WEAK_UPLINK = 0.1
GROUP_NAMES_MAX = 1_000_000
PACED_DELIVERIES_MAX = 20_000_000
NEAR_MS = 1  # the round trip within a site
CONTINENTS_MS = {(0, 1): 80, (0, 2): 160, (1, 2): 220}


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
    load: float = 0  # the share of the link that is published; 0 means full speed
    groups: int = 1
    quiet_rate: float = 10  # messages per second
    zones: int = 1
    zone_rate: float = 50  # Mbit/s
    unnamed_zones: bool = False  # the peers get no --zone
    round_trip: float = 0  # ms between any two hosts, or between zones if there are several
    continents: bool = False  # three zones with the round trips of CONTINENTS_MS
    detour: float = 0  # the round trip in the middle third of the feeding time, in ms
    loss: float = 0  # percent of the packets in each direction
    mtu: int = 1500
    congestion: str = ""  # TCP's algorithm; empty leaves the choice to the machine and the system
    # With far_member, only the last host is distant and limited, and host 0 publishes everything.
    far_member: bool = False
    members: int = 0  # only this many of the last hosts subscribe; 0 means all
    queue_group: bool = False
    replay: bool = False  # the subscribers join when the log has the whole stream
    weak: int = 0
    kill: int = 0
    busy_loops: int = 0  # if there are any, they share one core with all hosts
    silence: str = ""  # how a peer of an idle ring fails; such a row has no stream
    gateways: tuple[int, ...] = (1,)
    tls: bool = False
    # The paced rows have a workload: feed, subsets, each or mix. See names/workload.py.
    workload: str = ""
    names: int = 0  # 0 leaves the number to the workload
    sparse: bool = False
    shared_names: bool = False
    no_positions: bool = False
    pattern: bool = False
    connections: int = 1  # that publish, on each host
    warm_up: float = 6  # seconds
    systems: tuple[str, ...] = STREAM_SYSTEMS
    at_least: dict[str, float] = field(default_factory=dict)
    at_most: dict[str, float] = field(default_factory=dict)

    def zone_of(self, host: int) -> int:
        return host * self.zones // self.hosts

    def is_routed(self) -> bool:
        """Whether the hosts are connected by a router with delay, instead of bridges."""
        return bool(self.round_trip or self.continents or self.detour or self.loss)

    def has_trunks(self) -> bool:
        return self.zones > 1 and not self.is_routed()

    def round_trip_ms(self, one: int, other: int) -> float:
        low, high = sorted((self.zone_of(one), self.zone_of(other)))
        if (self.zones > 1 and low == high) or (self.far_member
                                                and self.hosts - 1 not in (one, other)):
            return NEAR_MS
        return CONTINENTS_MS[low, high] if self.continents else self.round_trip

    def rate_of(self, host: int) -> float:
        return 0 if self.far_member and host != self.hosts - 1 else self.rate

    def publisher_of(self, group: int) -> int:
        return 0 if self.far_member else group

    def subscribers_of(self, publisher: int) -> list[int]:
        return [host for host in range(self.hosts) if host != publisher][-self.members:]

    def stream_bytes(self) -> float:
        """The most that one group publishes."""
        total = self.link_bytes_per_s() * self.seconds or float("inf")
        return total / self.groups if self.far_member else total

    def is_weak(self, host: int) -> bool:
        return host >= self.hosts - self.weak

    def gateway_hosts(self) -> tuple[int, ...]:
        return self.gateways if self.mode == "durable" else ()

    def link_bytes_per_s(self) -> float:
        """The rate that shares refer to, or 0 if no link is shaped."""
        rates = [self.rate, self.zone_rate if self.has_trunks() else 0]
        return min(filter(None, rates), default=0) * 1e6 / 8

    def messages_per_s(self) -> float:
        return self.load * self.link_bytes_per_s() / self.message_bytes

    def paced_problems(self) -> dict[str, Any]:
        if not self.workload:
            return {"a --load above 1 and the options for many names need a paced row":
                    self.load > 1 or self.names or self.sparse or self.shared_names
                    or self.no_positions or self.pattern or self.connections > 1}
        return {
            "a paced row needs a --load": not self.load,
            "--seconds must exceed --warm-up": self.seconds <= self.warm_up,
            "a paced row takes no --groups, --quiet-rate, --kill, --detour or --busy-loops":
                self.groups > 1 or self.quiet_rate or self.kill or self.detour or self.busy_loops,
            "a pattern takes no --members": self.pattern and self.members,
            f"a paced row can check at most {PACED_DELIVERIES_MAX:,} deliveries":
                self.messages_per_s() * self.seconds * self.hosts > PACED_DELIVERIES_MAX,
        }

    def problem(self) -> str | None:
        """Why these settings contradict each other, if they do."""
        protected = 2 * self.groups + len(self.gateway_hosts())
        problems = {
            "--groups and --weak together exceed --hosts":
                self.publisher_of(self.groups - 1) + self.weak >= self.hosts,
            "continents need --zones 3, and have their own round trips":
                self.continents and (self.zones != 3 or self.round_trip or self.detour),
            "a queue group is measured with --members 1": self.queue_group and self.members != 1,
            "a replay needs --mode durable and a --rate":
                self.replay and (self.mode != "durable" or not self.rate),
            "--zones exceeds --hosts": self.zones > self.hosts,
            "--load needs a --rate": self.load and not self.rate,
            "--weak needs a --rate": self.weak and not self.rate,
            "--kill must spare the publishers, roots, gateways and one more host":
                self.kill and self.kill + protected >= self.hosts,
            "--gateways names a host that does not exist":
                any(host >= self.hosts for host in self.gateway_hosts()),
            **self.paced_problems(),
        }
        return next((text for text, applies in problems.items() if applies), None)


def distant(name: str, title: str, share: float, **changes: Any) -> Row:
    return replace(Row(name, title, hosts=12, rate=20, at_least={"share": share},
                       at_most={"quiet_added_p99_ms": 250, "memory_max_mib": 256}), **changes)


def transfer(name: str, title: str, **changes: Any) -> Row:
    return distant(name, f"{title}, 100 ms away at 50 Mbit/s", 0.75, hosts=2, members=1, rate=50,
                   round_trip=100, quiet_rate=0, systems=("canopy", "tcp"), **changes)


def cost(name: str, title: str, at_most: dict[str, float], **changes: Any) -> Row:
    return replace(Row(name, f"processor time per GB on 5 hosts at 600 Mbit/s: {title}", hosts=5,
                       rate=600, message_bytes=64_000, seconds=5, quiet_rate=0,
                       systems=(RELAY, "canopy"), at_most=at_most), **changes)


def paced(name: str, title: str, workload: str, **changes: Any) -> Row:
    return replace(Row(name, f"paced: {title}", hosts=12, rate=10, message_bytes=2000, load=0.6,
                       seconds=16, quiet_rate=0, workload=workload, at_most={"p99_s": 1},
                       systems=("canopy", "libnats", "nats")), **changes)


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
    Row("kill-relay", "16 hosts, best-effort at 0.6 of the link, one relay killed", load=0.6,
        kill=1, systems=CANOPY, at_most={"lost": 0}),
    Row("groups", "16 hosts, eight busy groups", groups=8,
        at_most={"share_spread": 2, "quiet_p99_ms": 250}),
    Row("starved", "16 unshaped hosts on one core beside three busy loops, for two minutes",
        rate=0, busy_loops=3, seconds=120, systems=CANOPY, at_most={"evictions": 0}),
    *(Row(name, f"16 idle hosts, of which {what}", silence=silence, systems=("canopy",),
          at_most={"replaced_s": 4})
      for name, silence, what in [("stopped", "stop", "one gets SIGSTOP"),
                                  ("unplugged", "unplug", "one loses its link")]),
    Row("durable", "16 hosts at 50 Mbit/s, a durable group", mode="durable", systems=CANOPY,
        at_least={"share": 0.75}),
    distant("2ms", "12 hosts at 20 Mbit/s with a round trip of 2 ms", 0.85, round_trip=2),
    distant("30ms", "the same with 30 ms", 0.8, round_trip=30),
    distant("cubic", "30 ms, with CUBIC as the only choice", 0.8, round_trip=30,
            congestion="cubic"),
    distant("lossy", "30 ms, and one packet in 200 is lost", 0.75, round_trip=30, loss=0.5),
    distant("100ms", "12 hosts at 20 Mbit/s with a round trip of 100 ms", 0.75, round_trip=100),
    distant("world", "the same on three continents, 80, 160 and 220 ms apart", 0.7, zones=3,
            continents=True),
    distant("no-zones", "the same without --zone", 0.7, zones=3, continents=True,
            unnamed_zones=True),
    distant("fast", "6 hosts at 300 Mbit/s, 80 ms, MTU 9000, 20 kB messages", 0.75, hosts=6,
            rate=300, round_trip=80, mtu=9000, message_bytes=20_000),
    Row("detour", "12 hosts at 20 Mbit/s; the round trip changes from 10 to 200 ms and back",
        hosts=12, rate=20, round_trip=10, detour=200, seconds=27, at_most={"detour_recovery_s": 5}),
    transfer("queue-group", "one member of a queue group", queue_group=True),
    transfer("append", "appending to a durable group", mode="durable"),
    transfer("replay", "replaying a durable group", mode="durable", gateways=(0,), replay=True),
    Row("500-groups", "500 busy groups towards one member, 100 ms away at 10 Mbit/s", hosts=3,
        rate=10, round_trip=100, groups=500, far_member=True, members=1, seconds=100,
        systems=("canopy",), at_most={"memory_max_mib": 256}),
    cost("cost", "64 kB messages", {"member_of_relay": 1.25, "sender_of_relay": 2}),
    cost("cost-1kb", "1 kB messages", {"member_of_relay": 1.5}, message_bytes=1000),
    cost("cost-tls", "64 kB messages with TLS", {"member_of_relay": 2}, tls=True),
    paced("feed-1", "12 hosts at 10 Mbit/s; host 0 offers 0.6 of its link to one name", "feed"),
    *(paced(f"feed-{names}", f"the same to {names} names in turn", "feed", names=names)
      for names in (20, 200)),
    paced("no-positions", "200 names, joined without positions", "feed", names=200,
          no_positions=True),
    paced("pattern", "200 names, read through one pattern", "feed", names=200, pattern=True),
    *(paced(f"subsets-{names}", f"{names} names, each for a random half of the hosts", "subsets",
            names=names) for names in (40, 8)),
    paced("each", "every host publishes its own name to all others", "each"),
    paced("overload", "200 names at twice the link, for 60 s", "feed", names=200, load=2,
          seconds=60, at_least={"share": 0.7}, at_most={}),
    paced("mix", "names, rates, publishers and subscribers are drawn from --seed", "mix"),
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


def group_name(row: Row, root: str, group: int, seed: int) -> str:
    """A name whose root is a host of the wanted kind. The seed decides which one."""
    candidates = root_candidates(row, root, row.publisher_of(group))
    wanted = random.Random(f"{seed}/{group}").choice(candidates)
    for attempt in range(GROUP_NAMES_MAX):
        name = f"busy-{group}-{attempt}"
        if root_of(name, row.hosts) == wanted:
            return name
    raise Failure(f"found no group name whose root is {host_name(wanted)}")
