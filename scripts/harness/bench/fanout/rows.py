"""The workloads of `scripts/bench fanout`."""

from dataclasses import dataclass
from enum import IntEnum
from typing import Any

NATS_AND_CANOPY = ("nats", "best-effort", "ordered")
WITH_CLUSTER = ("nats", "nats-3", "libnats")


class Delivery(IntEnum):
    """Who gets a message; see tools/bench/fanout/settings.hpp."""

    ALL = 0
    REQUEST = 1
    QUEUE_GROUP = 2


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    subscribers: int = 4
    publishers: int = 1
    message_bytes: int = 100
    rate: int = 0  # messages per second of all publishers; 0 means as fast as possible
    daemons: int = 0  # 0 means that every worker embeds a node
    systems: tuple[str, ...] = ("nats", "best-effort")
    delivery: Delivery = Delivery.ALL
    names: int = 0  # if not 0, the publisher uses this many names in turn
    wildcard: bool = False  # subscribers join one pattern instead of each name
    literal_subscribers: int = 0  # of a wildcard row's subscribers, so many join the names instead
    messages: int = 0  # if not 0, a run sends this many, however long it takes
    in_flight_max: int = 0  # 0 means 4,000 publishes or 16 MiB
    requests_max: int = 0  # that a responder takes at a time
    warm: bool = False  # every name is used a few times before the clock starts

    def order_lanes(self) -> int:
        """Order is checked among messages whose numbers are equal modulo this, unless it is 0."""
        if self.delivery != Delivery.ALL:
            return int(self.requests_max == 1)
        return 1 if self.wildcard else max(self.names, 1)

    def creates_groups(self, system: str) -> bool:
        if self.wildcard:
            return self.literal_subscribers != 0
        return system == "ordered" or self.delivery != Delivery.QUEUE_GROUP


def libnats_row(name: str, title: str, **changes: Any) -> Row:
    """A row that runs one libnats program against three daemons and against nats-server."""
    return Row(f"nats-{name}", f"libnats: {title}", daemons=3, **changes)


ROWS = {row.name: row for row in [
    Row("small-10", "10 subscribers", subscribers=10,
        systems=(*NATS_AND_CANOPY, "zenoh", "tls")),
    Row("large-10", "the same with 64 KiB", subscribers=10, message_bytes=65536,
        systems=(*NATS_AND_CANOPY, "zenoh")),
    Row("latency", "2,000 messages a second to 10 subscribers", subscribers=10, rate=2000,
        systems=(*NATS_AND_CANOPY, "zenoh")),
    Row("publishers-2", "2 publishers of one group, 10 subscribers", subscribers=10, publishers=2),
    Row("publishers-4", "the same with 4 publishers", subscribers=10, publishers=4),
    Row("latency-4", "the same at 2,000 messages a second in all", subscribers=10, publishers=4,
        rate=2000),
    Row("client-1", "C++ clients of one daemon, 1 subscriber", subscribers=1, daemons=1),
    Row("client-4", "the same with 4 subscribers", daemons=1),
    Row("running-groups", "10,000 groups in turn, 4 subscribers", names=10_000, warm=True,
        systems=NATS_AND_CANOPY),
    Row("fewer-groups", "the same with 1,000 groups", names=1000, warm=True),
    Row("pattern", "1,000 names in turn, 4 subscribers of orders.>", names=1000, wildcard=True),
    Row("pattern-created", "a created group, 5 subscribers of its name and 5 of orders.>",
        subscribers=10, names=1, wildcard=True, literal_subscribers=5),
    Row("queue-group", "4 members share the messages", delivery=Delivery.QUEUE_GROUP,
        in_flight_max=1000, systems=NATS_AND_CANOPY),
    Row("requests-1", "one request at a time, 4 responders", delivery=Delivery.REQUEST,
        in_flight_max=1, requests_max=64),
    Row("requests-64", "64 requests at a time, 4 responders", delivery=Delivery.REQUEST,
        in_flight_max=64, requests_max=64),
    Row("burst", "1,000 requests at once, a responder that takes one at a time", subscribers=1,
        delivery=Delivery.REQUEST, in_flight_max=1000, requests_max=1, messages=1000),
    Row("burst-sustained", "the same, with another request for each reply", subscribers=1,
        delivery=Delivery.REQUEST, in_flight_max=1000, requests_max=1),
    libnats_row("subjects", "1,000 subjects, 4 subscribers of orders.>", names=1000, wildcard=True,
                systems=("nats", "libnats", "watched")),
    libnats_row("literal", "10,000 subjects, 4 subscribers of each", names=10_000,
                systems=("nats", "libnats")),
    libnats_row("fewer-literal", "the same with 1,000 subjects", names=1000,
                systems=("nats", "libnats")),
    libnats_row("queue", "a queue group of 4", delivery=Delivery.QUEUE_GROUP,
                systems=("nats", "libnats")),
    libnats_row("requests-1", "one request at a time, 4 responders", delivery=Delivery.REQUEST,
                in_flight_max=1, systems=WITH_CLUSTER),
    libnats_row("requests-64", "64 requests at a time, 4 responders", delivery=Delivery.REQUEST,
                in_flight_max=64, systems=WITH_CLUSTER),
]}
