"""The workloads of scripts/bench-fanout and Canopy's targets for them."""

from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any

CANOPY = ("best-effort", "ordered")
COMPETITORS = ("nats", "zenoh")
TLS = "tls"  # best-effort over TLS links
IN_TURN = "in-turn"  # best-effort with one request at a time
LIBNATS = "libnats"  # the workers of the system nats, spread over daemons with --nats
WATCHED = "watched"  # libnats while `canopy top` runs
NATS_CLUSTER = "nats-3"  # the same workers, spread in the same way over three nats-servers
FAN_OUT_SYSTEMS = (*COMPETITORS, *CANOPY, TLS, "tcp")
SYSTEMS = (*FAN_OUT_SYSTEMS, IN_TURN, LIBNATS, WATCHED, NATS_CLUSTER)
OLD = "old-"  # before the name of a system that runs the programs of --baseline

# Lower bound for the speed, as a multiple of that of --baseline.
OLD_RATIO_MIN = 0.95
# Upper bounds for Canopy's latency, as multiples of NATS's.
LATENCY_RATIO_MAX = {"best-effort": {"p50_ms": 1.2, "p99_ms": 1.5}, "ordered": {"p50_ms": 2.0}}
# Lower bound for the speed of NATS clients, as a multiple of that with clustered nats-servers.
CLUSTER_RATIO_MIN = 1.0
# Lower bound for the speed while the daemons count for `canopy top`, as a multiple of the usual.
WATCHED_RATIO_MIN = 0.98
# Upper bound for the largest publisher's share of a group divided by the smallest.
SHARE_SPREAD_MAX = 2.0
# Upper bound for the time of a burst of requests, as a multiple of the same requests in turn.
BURST_RATIO_MAX = 1.5
DISTINCT = 2**40  # so many names that none is used twice


class Delivery(IntEnum):
    """Who gets a message; see tools/bench/fanout/settings.hpp."""

    ALL = 0
    ANYCAST = 1
    REQUEST = 2
    QUEUE_GROUP = 3


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    subscribers: int = 10
    publishers: int = 1
    groups: int = 1
    message_bytes: int = 100
    rate: int = 0  # messages per second; 0 means as fast as possible
    daemons: int = 0  # 0 means that every worker embeds a node
    library: bool = False  # Canopy's workers are clients of the first daemon, without the command
    pattern: str = ""  # that a further client of each daemon subscribes to
    systems: tuple[str, ...] = FAN_OUT_SYSTEMS
    # Lower bounds for throughput, as multiples of the fastest competitor's.
    targets: dict[str, float] = field(default_factory=dict)
    tls_ratio_min: float = 0  # lower bound for throughput with TLS, as a multiple of plain links'
    delivery: Delivery = Delivery.ALL
    names: int = 0  # if not 0, the publisher uses this many names in turn
    wildcard: bool = False  # subscribers join one pattern instead of each name
    messages: int = 0  # if not 0, a run sends this many, however long it takes
    in_flight_max: int = 0  # 0 means 4,000 publishes or 16 MiB
    requests_max: int = 0  # that a responder takes at a time
    warm: bool = False  # every name is used a few times before the clock starts

    def order_lanes(self) -> int:
        """Order is checked among messages whose numbers are equal modulo this, unless it is 0."""
        if self.delivery != Delivery.ALL:
            return int(self.requests_max == 1)
        return 1 if self.wildcard else max(self.names, 1)

    def group_names(self) -> list[str]:
        if self.names:
            return ["orders"]
        stem = "group.busy" if self.pattern else "group"  # both have their root on the same daemon
        return [f"{stem}-{number}" for number in range(self.groups)]


def nats_row(name: str, title: str, ratio_min: float, **settings: Any) -> Row:
    """A row that compares best-effort groups with NATS, by default with four subscribers."""
    defaults: dict[str, Any] = {"subscribers": 4, "systems": ("nats", "best-effort")}
    return Row(name, title, targets={"best-effort": ratio_min} if ratio_min else {},
               **defaults | settings)


def libnats_row(name: str, title: str, ratio_min: float, **settings: Any) -> Row:
    """A row that runs one libnats program against three daemons and against nats-server."""
    defaults: dict[str, Any] = {"subscribers": 4, "systems": ("nats", LIBNATS), "daemons": 3}
    return Row(f"nats-{name}", f"libnats, 100 B, {title}", targets={LIBNATS: ratio_min},
               **defaults | settings)


ROWS = {row.name: row for row in [
    Row("small-10", "100 B, 10 subscribers", targets={"best-effort": 1.5, "ordered": 1.2},
        tls_ratio_min=0.7),
    Row("small-50", "100 B, 50 subscribers", subscribers=50, tls_ratio_min=0.7,
        targets={"best-effort": 1.5, "ordered": 1.2}),
    Row("large-10", "64 KiB, 10 subscribers", message_bytes=65536,
        targets={"best-effort": 1.0, "ordered": 0.8}),
    Row("attached", "100 B, 10 command-line clients attached to 3 daemons", daemons=3,
        systems=("nats", *CANOPY), targets={"best-effort": 1.0, "ordered": 1.0}),
    nats_row("client-1", "100 B, C++ clients of one daemon, 1 subscriber", 1.0, subscribers=1,
             daemons=1, library=True),
    nats_row("client-4", "the same with 4 subscribers", 1.0, daemons=1, library=True),
    Row("unmatched", "as attached, beside patterns that share the group's first segment",
        daemons=3, pattern="group.other.>", systems=CANOPY),
    Row("latency", "100 B, 10 subscribers, 2,000 messages a second", rate=2000),
    Row("publishers", "100 B, 10 subscribers, 4 publishers to one group", publishers=4,
        systems=(*COMPETITORS, *CANOPY)),
    Row("groups", "100 B, 10 subscribers of 8 groups with one publisher each", publishers=8,
        groups=8, systems=(*COMPETITORS, *CANOPY)),
    nats_row("many-groups", "100 B, groups in turn, each joined by 4 subscribers", 0.5,
             names=1000, systems=("nats", *CANOPY)),
    nats_row("running-groups", "the same with 10,000 groups, each of which has been used", 0.5,
             names=10_000, warm=True, systems=("nats", *CANOPY)),
    nats_row("pattern", "100 B, names in turn, 4 subscribers of orders.>", 1.0, names=1000,
             wildcard=True),
    nats_row("new-names", "100 B, a new name for each message, 4 subscribers of orders.>", 1.0,
             names=DISTINCT, wildcard=True),
    nats_row("anycast", "100 B, each to one of 4 subscribers", 0.5, delivery=Delivery.ANYCAST,
             in_flight_max=1000),
    nats_row("queue-group", "100 B, each to one of 4 members of a queue group", 1.0,
             delivery=Delivery.QUEUE_GROUP, in_flight_max=1000, systems=("nats", *CANOPY)),
    nats_row("requests-1", "100 B, one request at a time, 4 responders", 0.8,
             delivery=Delivery.REQUEST, in_flight_max=1, requests_max=64),
    nats_row("requests-64", "100 B, 64 requests at a time, 4 responders", 1.0,
             delivery=Delivery.REQUEST, in_flight_max=64, requests_max=64),
    nats_row("burst", "100 B, 1,000 requests at once, a responder that takes one at a time", 0,
             delivery=Delivery.REQUEST, in_flight_max=1000, requests_max=1, messages=1000,
             subscribers=1, systems=("nats", "best-effort", IN_TURN)),
    nats_row("burst-sustained", "the same, with another request for each reply", 0,
             delivery=Delivery.REQUEST, in_flight_max=1000, requests_max=1, subscribers=1),
    nats_row("burst-accepted", "the same with a responder that accepts all 1,000", 0,
             delivery=Delivery.REQUEST, in_flight_max=1000, requests_max=1000, subscribers=1),
    libnats_row("subject", "one subject, 10 subscribers", 1.0, subscribers=10),
    libnats_row("subjects", "subjects in turn, 4 subscribers of orders.>", 1.0, names=1000,
                wildcard=True, systems=("nats", LIBNATS, WATCHED)),
    libnats_row("subscriptions", "subjects in turn, each with 4 subscriptions", 0.5, names=1000),
    libnats_row("queue", "a queue group of 4", 1.0, delivery=Delivery.QUEUE_GROUP),
    libnats_row("requests-1", "one request at a time, 4 responders", 0.75,
                delivery=Delivery.REQUEST, in_flight_max=1,
                systems=("nats", NATS_CLUSTER, LIBNATS)),
    libnats_row("requests-64", "64 requests at a time, 4 responders", 0.75,
                delivery=Delivery.REQUEST, in_flight_max=64,
                systems=("nats", NATS_CLUSTER, LIBNATS)),
]}
