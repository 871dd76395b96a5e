"""The workloads of scripts/bench-fanout and Canopy's targets for them."""

from dataclasses import dataclass, field

CANOPY = ("best-effort", "ordered")
COMPETITORS = ("nats", "zenoh")
TLS = "tls"  # best-effort over TLS links
SYSTEMS = (*COMPETITORS, *CANOPY, TLS, "tcp")

# Upper bounds for Canopy's latency, as multiples of NATS's.
LATENCY_RATIO_MAX = {"p50_ms": 1.25, "p99_ms": 1.5}
# Upper bound for the largest publisher's share of a group divided by the smallest.
SHARE_SPREAD_MAX = 2.0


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
    pattern: str = ""  # that a further client of each daemon subscribes to
    systems: tuple[str, ...] = SYSTEMS
    # Lower bounds for throughput, as multiples of the fastest competitor's.
    targets: dict[str, float] = field(default_factory=dict)
    tls_ratio_min: float = 0  # lower bound for throughput with TLS, as a multiple of plain links'

    def group_names(self) -> list[str]:
        stem = "group.busy" if self.pattern else "group"  # both have their root on the same daemon
        return [f"{stem}-{number}" for number in range(self.groups)]


ROWS = {row.name: row for row in [
    Row("small-10", "100 B, 10 subscribers", targets={"best-effort": 1.5, "ordered": 1.2},
        tls_ratio_min=0.7),
    Row("small-50", "100 B, 50 subscribers", subscribers=50, tls_ratio_min=0.7,
        targets={"best-effort": 1.5, "ordered": 1.2}),
    Row("large-10", "64 KiB, 10 subscribers", message_bytes=65536,
        targets={"best-effort": 1.0, "ordered": 0.8}),
    Row("attached", "100 B, 10 command-line clients attached to 3 daemons", daemons=3,
        systems=("nats", *CANOPY), targets={"best-effort": 1.0, "ordered": 1.0}),
    Row("unmatched", "as attached, beside patterns that share the group's first segment",
        daemons=3, pattern="group.other.>", systems=CANOPY),
    Row("latency", "100 B, 10 subscribers, 2,000 messages a second", rate=2000),
    Row("publishers", "100 B, 10 subscribers, 4 publishers to one group", publishers=4,
        systems=(*COMPETITORS, *CANOPY)),
    Row("groups", "100 B, 10 subscribers of 8 groups with one publisher each", publishers=8,
        groups=8, systems=(*COMPETITORS, *CANOPY)),
]}
