"""Starts a system's servers, and drives the clients of all hosts from one thread."""

import selectors
import time
from collections import deque
from contextlib import ExitStack

from harness.bench.links.names.connection import Connection
from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.native_connection import NativeConnection
from harness.bench.links.names.nats_connection import PROBE, NatsConnection
from harness.bench.links.names.workload import PATTERN, subject
from harness.bench.links.systems import (NATS_PORT, PROBE_INTERVAL_S, SETTLE_S, Deployment,
                                         start_daemons, start_nats_servers)
from harness.waiting import wait_until

TICK_S = 0.005
OUTPUT_BYTES_MAX = 128 << 10
SUBSCRIBED_S = 0.5  # lets the traffic that the subscriptions cause end


def start_servers(run: Deployment) -> list[str]:
    """Returns the NATS URL of each host."""
    hosts = range(run.row.hosts)
    if run.system == "nats":
        urls = start_nats_servers(run, hosts)
    else:
        start_daemons(run, hosts)
        urls = [f"nats://127.0.0.1:{NATS_PORT}" for _ in hosts]
    time.sleep(SETTLE_S)
    return urls


class Clients:
    """Each host has one connection that subscribes, and one that publishes."""

    def __init__(self, run: Deployment, ledger: Ledger, cleanup: ExitStack) -> None:
        self.row, self.ledger, self.workload = run.row, ledger, ledger.workload
        self.selector = cleanup.enter_context(selectors.DefaultSelector())
        urls = start_servers(run)

        def connect(host: int) -> Connection:
            connection = (NativeConnection(host, run.daemons[host].control, ledger)
                          if run.system == "canopy" else NatsConnection(host, urls[host], ledger))
            cleanup.enter_context(connection.socket)
            self.selector.register(connection.socket, selectors.EVENT_READ, connection)
            return connection

        schedules: dict[int, deque[int]] = {}
        for number, (host, _) in enumerate(self.workload.messages):
            schedules.setdefault(host, deque()).append(number)
        self.unsent = {connect(host): numbers for host, numbers in schedules.items()}
        self.subscribers = list(map(connect, range(self.row.hosts)))
        self.subscribe()
        if run.system == "nats":
            self.await_routes()
        time.sleep(SUBSCRIBED_S)

    def subscribe(self) -> None:
        for each in self.subscribers:
            if names := self.workload.names_of(each.host):
                each.subscribe([PATTERN] if self.row.pattern else list(map(subject, names)))

        def are_answered() -> bool:
            self.serve(0)
            return not any(each.unanswered for each in self.subscribers)

        wait_until(are_answered, "every subscription to start", interval_s=TICK_S)

    def await_routes(self) -> None:
        """A nats-server confirms subscriptions before the other servers know them."""
        clients = [each for each in self.subscribers if isinstance(each, NatsConnection)]
        for each in clients:
            each.subscribe([PROBE])

        def probe() -> bool:
            for each in clients:
                each.probe()
            self.serve(0)
            return all(len(each.probed_by) == len(clients) for each in clients)

        wait_until(probe, "a full mesh of routes", interval_s=PROBE_INTERVAL_S)

    def publish_due(self, now: float) -> None:
        """A connection whose server does not read falls behind its schedule."""
        due = now * self.workload.per_second
        for connection, numbers in self.unsent.items():
            while numbers and numbers[0] <= due and len(connection.output) < OUTPUT_BYTES_MAX:
                number = numbers.popleft()
                connection.publish(number, self.workload.messages[number][1],
                                   self.ledger.publish(number, now))

    def serve(self, now: float) -> bool:
        """Reads and writes without waiting. Returns whether more input is likely to be waiting."""
        for connection in (*self.unsent, *self.subscribers):
            if connection.output:
                connection.write()
        return any([key.data.read(now) for key, _ in self.selector.select(0)])
