"""The publishers and subscribers of a ledger's streams: `canopy` commands, or NATS clients."""

import functools
import json
import subprocess
import time
from contextlib import ExitStack, closing, suppress

from harness.bench.links.rows import host_name
from harness.bench.links.systems import Deployment
from harness.bench.ring.clients import Client, Clients
from harness.bench.ring.ledger import Ledger, Source
from harness.clients.nats import pub
from harness.process import Process
from harness.waiting import poll, wait_until

READ_INTERVAL_S = 0.05
EXIT_TIMEOUT_S = 15
PATIENT = "--reconnect=forever"
OUTAGE_EVENTS = ("daemon_unreachable", "no_majority", "log_unreachable", "caught_up")


def subscription_of(source: Source) -> str:
    return source.name.rpartition(".")[0] + ".*" if source.kind == "pattern" else source.name


class CommandClients:
    """One `canopy publish --lines` for each stream, and two `canopy join` for each subscriber."""

    def __init__(self, run: Deployment, ledger: Ledger, cleanup: ExitStack) -> None:
        self.run, self.ledger = run, ledger
        self.names = {subscription_of(source): source.name for source in ledger.sources}
        for source in ledger.sources:
            if source.kind == "ordered":
                run.ask(source.host, "create", source.name, "--mode", "ordered")
        self.joins = [(host, self.join(host, patterns))
                      for host in ledger.subscribers for patterns in (False, True)]
        self.outputs = [(host, cleanup.enter_context(join.log.open("rb")))
                        for host, join in self.joins]
        self.publishers = {(source.name, source.host): run.spawn(
            source.host, f"{host_name(source.host)}.publish.{source.name}",
            run.daemons[source.host].client("publish", source.name, "--lines", PATIENT),
            stdin=subprocess.PIPE, bufsize=0) for source in ledger.sources}

    def join(self, host: int, patterns: bool) -> Process:
        names = [name for name in self.names if name.endswith("*") == patterns]
        flags = ["--pattern"] if patterns else []
        join = self.run.spawn(host, "".join([host_name(host), ".join", *flags]), self.run.daemons[
            host].client("--json", "join", *flags, *names, PATIENT))

        def has_joined() -> bool:
            join.check_running()
            return join.output().count('"joined"') == len(names)

        wait_until(has_joined, f"{join.name} to join")
        return join

    def publish(self, source: Source, payload: bytes) -> None:
        publisher = self.publishers[source.name, source.host]
        assert publisher.process.stdin
        with suppress(BrokenPipeError):
            publisher.process.stdin.write(payload + b"\n")
        if not publisher.is_running():
            source.failure = str(publisher.failure("exited"))

    def serve_until(self, moment: float) -> None:
        poll(self.read, moment - time.monotonic(), READ_INTERVAL_S)

    def read(self) -> None:
        for host, output in self.outputs:
            *lines, unfinished = output.read().split(b"\n")
            output.seek(-len(unfinished), 1)
            for line in lines:
                if line.startswith(b'{"event"'):
                    self.record(host, line.decode().strip())

    def record(self, host: int, line: str) -> None:
        event = json.loads(line)
        if event["event"] == "disconnected":
            return
        name = self.names[event.get("pattern", event["group"])]
        if event["event"] == "message":
            self.ledger.receive(host, name, event["payload"].encode())
        elif event["event"] not in ("joined", *OUTAGE_EVENTS):
            self.ledger.reports[name, host].append(line)

    def finish(self) -> None:
        """Checks that every message has been acknowledged."""
        for publisher in self.publishers.values():
            assert publisher.process.stdin
            publisher.process.stdin.close()
        deadline = time.monotonic() + EXIT_TIMEOUT_S
        for origin, publisher in self.publishers.items():
            publisher.wait_or_kill(max(0, deadline - time.monotonic()))
            if status := publisher.process.returncode:
                self.ledger.by_origin[origin].failure = str(
                    publisher.failure(f"exited with status {status}"))
        self.read()


class NatsClients:
    """One connection on each host that publishes or subscribes. It gets no loss reports.

    With `reconnects`, a client whose connection ends moves to the next host's server at once.
    """

    def __init__(self, urls: list[str], ledger: Ledger, cleanup: ExitStack, timeout_s: float,
                 reconnects: bool) -> None:
        self.ledger, self.urls, self.reconnects = ledger, urls, reconnects
        hosts = {*ledger.subscribers, *(source.host for source in ledger.sources)}
        self.clients = cleanup.enter_context(closing(
            Clients({host: urls[host] for host in hosts}, timeout_s)))
        for host, client in self.clients.by_host.items():
            client.on_message = functools.partial(ledger.receive, host)
        self.clients.subscribe(self.subjects_of, timeout_s)

    def subjects_of(self, host: int) -> list[str]:
        subjects = sorted(set(map(subscription_of, self.ledger.sources)))
        return subjects if host in self.ledger.subscribers else []

    def reconnect(self) -> bool:
        for host, former in self.clients.by_host.items():
            if former.problem and self.reconnects:
                server = (former.host + 1) % len(self.urls)
                client = Client(server, self.urls[server], self.clients.selector)
                client.on_message = former.on_message
                client.flush(f"SUB {subject} {sid}"
                             for sid, subject in enumerate(self.subjects_of(host)))
                self.clients.by_host[host] = client
        return False

    def publish(self, source: Source, payload: bytes) -> None:
        self.clients.by_host[source.host].send(pub(source.name, payload))

    def serve_until(self, moment: float) -> None:
        self.clients.serve_until(self.reconnect, max(0.001, moment - time.monotonic()))

    def finish(self) -> None:
        for source in self.ledger.sources:
            if problem := self.clients.by_host[source.host].problem:
                source.failure = f"the publisher of {source.name}: {problem}"
