"""The publishers and subscribers of the durable group in `scripts/chaos queues`."""

import json

from harness.chaos.queues.group_history import (Delivery, Events, check_subscriber,
                                                find_reused_positions)
from harness.chaos.queues.history import History, Violation
from harness.chaos.queues.load import BRIDGED, decode
from harness.clients.sqs import Json
from harness.cluster.daemon import Daemon
from harness.cluster.gateway_ring import GatewayRing
from harness.errors import Failure
from harness.process import Process
from harness.waiting import poll, wait_until

PUBLISH_TIMEOUT_S = 60  # longer than a daemon retries
SUBJECTS = f"{BRIDGED}.>"
NAMES = [BRIDGED, f"{BRIDGED}.eu", f"{BRIDGED}.us"]


def subscribe(daemon: Daemon, role: str, *words: str) -> Process:
    subscriber = Process(daemon.log.with_suffix(f".{role}"),
                         daemon.client("--json", "--reconnect", "forever", "join", *words),
                         daemon.log.with_suffix(f".{role}-log"))
    subscriber.start()
    return subscriber


def lines_of(subscriber: Process) -> list[Json]:
    return [json.loads(line) for line in subscriber.output().split("\n")[:-1]]


def events_of(subscriber: Process) -> Events:
    return [Delivery(decode(line["payload"]), line["epoch"], line["position"])
            if line["event"] == "message" else None
            for line in lines_of(subscriber) if line["event"] in ("message", "lost", "gap")]


class DurableGroup:
    """A group with a subscriber on each gateway, and a bridge to the queue of the same name."""

    def __init__(self, ring: GatewayRing) -> None:
        self._ring = ring
        self._published: list[Delivery] = []
        ring.query("create", BRIDGED, "--mode", "durable", "--subjects", SUBJECTS)
        ring.query("bridge", "add", BRIDGED, BRIDGED)
        self._subscribers = [subscribe(daemon, "subscriber", BRIDGED) for daemon in ring.daemons]
        # With these, a publish that passed the log by would succeed, and so count as lost.
        self._watchers = [subscribe(daemon, "watcher", "--pattern", SUBJECTS)
                          for daemon in ring.daemons]
        wait_until(lambda: all(map(lines_of, self._subscribers)), "the subscribers to join")

    def publish(self, gateway: int, body: str) -> bool:
        """Returns whether the message was acknowledged. Thread-safe."""
        name = NAMES[decode(body).number % len(NAMES)]
        try:
            receipt = self._ring.daemons[gateway].query(
                "--reconnect", "0s", "publish", name, body, timeout_s=PUBLISH_TIMEOUT_S)
        except Failure:
            return False
        self._published.append(
            Delivery(decode(body), receipt.get("epoch", 0), receipt.get("position", 0)))
        return True

    def check(self, history: History) -> list[Violation]:
        """Lets the subscribers catch up, and stops them."""
        def find_violations() -> list[Violation]:
            found: list[Violation] = []
            deliveries = list(self._published)
            for subscriber in self._subscribers:
                events = events_of(subscriber)
                found += check_subscriber(subscriber.name, events, history, BRIDGED)
                deliveries += filter(None, events)
            return [*found, *find_reused_positions(list(dict.fromkeys(deliveries)))]

        poll(lambda: not find_violations(), 15)
        for subscriber in self._subscribers + self._watchers:
            subscriber.kill()
        return find_violations()
