"""The publishers and subscribers of the durable group in `scripts/chaos queues`."""

import contextlib
import json
import subprocess
from pathlib import Path

from harness.chaos.queues.group_history import (Delivery, Events, check_subscriber,
                                                find_reused_positions)
from harness.chaos.queues.history import History, Violation
from harness.chaos.queues.load import BRIDGED, decode
from harness.clients.sqs import Json
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import wait_until
from harness.demo.local_ring import Daemon, Failure

PUBLISH_TIMEOUT_S = 60  # longer than a daemon retries


class DurableGroup:
    """A group with a subscriber on each gateway, and a bridge to the queue of the same name."""

    def __init__(self, ring: GatewayRing) -> None:
        self._ring = ring
        self._published: list[Delivery] = []
        ring.query("create", BRIDGED, "--mode", "durable")
        ring.query("bridge", "add", BRIDGED, BRIDGED)
        self._subscribers = [self._subscribe(daemon) for daemon in ring.daemons]
        wait_until(lambda: all(map(self._lines, ring.daemons)), "the subscribers to join")

    def _output(self, daemon: Daemon) -> Path:
        return self._ring.folder / f"{daemon.name}.subscriber"

    def _subscribe(self, daemon: Daemon) -> "subprocess.Popen[bytes]":
        command = self._ring.client(daemon, "--json", "--reconnect", "forever", "join", BRIDGED)
        with self._output(daemon).open("wb") as out, \
                self._output(daemon).with_suffix(".subscriber-log").open("wb") as log:
            return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log)

    def _lines(self, daemon: Daemon) -> list[Json]:
        return [json.loads(line) for line in self._output(daemon).read_text().split("\n")[:-1]]

    def _events(self, daemon: Daemon) -> Events:
        return [Delivery(decode(line["payload"]), line["epoch"], line["position"])
                if line["event"] == "message" else None
                for line in self._lines(daemon) if line["event"] in ("message", "lost", "gap")]

    def publish(self, gateway: int, body: str) -> bool:
        """Returns whether the message was acknowledged. Thread-safe."""
        command = self._ring.client(self._ring.daemons[gateway], "--json", "--reconnect", "0s",
                                    "publish", BRIDGED, body)
        try:
            receipt = json.loads(subprocess.run(command, capture_output=True, check=True,
                                                timeout=PUBLISH_TIMEOUT_S).stdout)
        except subprocess.SubprocessError:
            return False
        self._published.append(
            Delivery(decode(body), receipt.get("epoch", 0), receipt.get("position", 0)))
        return True

    def check(self, history: History) -> list[Violation]:
        """Lets the subscribers catch up, and stops them."""
        def find_violations() -> list[Violation]:
            found: list[Violation] = []
            deliveries = list(self._published)
            for daemon in self._ring.daemons:
                events = self._events(daemon)
                found += check_subscriber(daemon.name, events, history, BRIDGED)
                deliveries += filter(None, events)
            return [*found, *find_reused_positions(list(dict.fromkeys(deliveries)))]

        with contextlib.suppress(Failure):
            wait_until(lambda: not find_violations(), "the subscribers", 15)
        for subscriber in self._subscribers:
            subscriber.kill()
            subscriber.wait()
        return find_violations()
