"""The rows in which slow streams cross an outage, a pause, or the death of other daemons."""

import random
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from harness.bench.links.measure import inspect_peers
from harness.bench.links.network import batch, on_host
from harness.bench.links.rows import host_name
from harness.bench.links.systems import Deployment, start_nats_servers
from harness.bench.ring.clients import LOCAL_URL
from harness.bench.ring.ledger import Ledger, Source
from harness.bench.ring.report import Part
from harness.bench.ring.stream_clients import CommandClients, NatsClients
from harness.bench.ring.testbed import Settings, form_ring, hosts_for
from harness.bench.rounds import Figures
from harness.cluster import network
from harness.cluster.nats import nats_server
from harness.command import say
from harness.errors import Failure

OUTAGES = ("cut-subscriber", "pause", "cut-publisher", "halves", "switch", "unplug")
DEATHS = ("kill-one", "kill-tenth")
SYSTEMS = ("canopy", "libnats", "nats")
PUBLISHERS = (0, 1)
SUBSCRIBERS = (2, 3, 4)
HOSTS_MIN = 6
NAMES_PER_KIND = 6
INTERVAL_S = 0.2
LEAD_S = 3  # long enough for a sole publisher to get a loan
PROMISED_OUTAGE_S = 20
CATCH_UP_S = 5
DRAIN_S = 10
# In these rows an ordered group may have a reported gap: several daemons are cut off, or its root
# may die.
ORDERED_GAPS = ("halves", "switch", "unplug", "kill-one")


def make_ledger(row: str, hosts: int, seed: int) -> Ledger:
    if row == "kill-tenth":
        return Ledger([Source("single", f"all.s{seed}", 0)], list(range(hosts)))
    return Ledger([Source(kind, f"{kind}{number}.s{seed}", host)
                   for kind in ("single", "shared", "ordered", "pattern")
                   for number in range(NAMES_PER_KIND)
                   for host in (PUBLISHERS if kind == "shared" else [PUBLISHERS[number % 2]])],
                  list(SUBSCRIBERS))


@contextmanager
def fault(row: str, run: Deployment, ledger: Ledger, seed: int) -> Iterator[None]:
    hosts = range(run.row.hosts)
    if row in DEATHS:
        candidates, count = ((hosts[HOSTS_MIN - 1:], 1) if row == "kill-one"
                             else (hosts[1:], max(1, len(hosts) // 10)))
        for host in random.Random(seed).sample(candidates, count):
            run.kill(host)
        ledger.subscribers = [host for host in ledger.subscribers if host not in run.dead]
        yield
    elif row == "pause":
        server = run.processes[SUBSCRIBERS[0]]  # the servers were started first
        server.signal(signal.SIGSTOP)
        yield
        server.signal(signal.SIGCONT)
    elif row == "unplug":
        batch("ip", lines=(f"link set {network.Network.port(host)} down" for host in hosts))
        yield
        batch("ip", lines=(f"link set {network.Network.port(host)} up" for host in hosts))
    else:
        sides = {"cut-subscriber": SUBSCRIBERS[:1], "cut-publisher": PUBLISHERS[:1],
                 "halves": tuple(hosts[::2])}
        network.filter_bridges(["drop"] if row == "switch" else network.split_rules(sides[row]))
        yield
        network.filter_bridges([])


def count_dials(host: int) -> int:
    with on_host(host):
        names, values = (line.split() for line in
                         Path("/proc/thread-self/net/snmp").read_text().splitlines()
                         if line.startswith("Tcp:"))
    return int(values[names.index("ActiveOpens")])


class Trial:
    """One system in one row."""

    def __init__(self, row: str, run: Deployment, settings: Settings, cleanup: ExitStack) -> None:
        self.row, self.run, self.settings = row, run, settings
        self.hosts = range(run.row.hosts)
        self.ledger = make_ledger(row, len(self.hosts), settings.seed)
        if row in OUTAGES:
            for host in self.hosts:  # ARP has to fail and recover too
                batch("ip", "-n", host_name(host), lines=["neighbour flush dev eth0 nud permanent"])
        if run.system == "nats":
            urls = start_nats_servers(run, self.hosts)
        else:
            form_ring(run, settings)
            urls = [LOCAL_URL] * len(self.hosts)
        self.clients: CommandClients | NatsClients = (
            CommandClients(run, self.ledger, cleanup) if run.system == "canopy"
            else NatsClients(urls, self.ledger, cleanup, settings.timeout_s))
        self.merged_at = 0.0

    def stream(self, seconds: float, is_done: Callable[[], bool] = lambda: False,
               probes: bool = False) -> None:
        due = time.monotonic()
        end = due + seconds
        while time.monotonic() < end and not is_done():
            for source in self.ledger.sources:
                if not source.failure:
                    self.clients.publish(source, source.next_payload(probes))
            due += INTERVAL_S
            self.clients.serve_until(min(due, end))

    def neighbours_joined(self) -> int:
        return sum(daemon.output().count(") joined") for daemon in self.run.daemons.values())

    def recover(self) -> None:
        """Streams until messages flow again, and notes the last change of a leaf set."""
        earliest_end = time.monotonic() + CATCH_UP_S + 1
        joined = self.neighbours_joined()

        def has_recovered() -> bool:
            nonlocal joined
            if (count := self.neighbours_joined()) != joined:
                joined, self.merged_at = count, time.monotonic()
            return time.monotonic() > earliest_end and self.ledger.is_flowing()

        self.stream(self.settings.timeout_s, has_recovered)
        deadline = time.monotonic() + DRAIN_S
        while not self.ledger.is_complete() and time.monotonic() < deadline:
            self.clients.serve_until(time.monotonic() + INTERVAL_S)
        self.clients.serve_until(time.monotonic() + self.settings.linger_s)
        self.clients.finish()

    def measure(self) -> Iterator[Part]:
        system, ledger = self.run.system, self.ledger
        say(f"{self.row}: streaming through {system}")
        self.stream(self.settings.timeout_s, ledger.all_have_probes, probes=True)
        if not ledger.all_have_probes():
            raise Failure(f"{system} did not reach every subscriber before the fault")
        self.stream(LEAD_S)
        before = list(map(count_dials, self.hosts))
        with fault(self.row, self.run, ledger, self.settings.seed):
            self.stream(self.settings.outage_s)
            dials = [count_dials(host) - before[host] for host in self.hosts]
        returned_at = time.monotonic()
        self.recover()
        kinds = list(dict.fromkeys(source.kind for source in ledger.sources))
        total = ledger.figures(kinds, returned_at) | {
            "dials_mean": round(sum(dials) / len(dials), 1), "dials_max": max(dials)}
        if system != "nats":
            by_kind = {kind: ledger.figures([kind], returned_at) for kind in kinds}
            if system == "canopy":
                yield from by_kind.items()
            total |= {"merged_s": round(max(0, self.merged_at - returned_at), 1),
                      "promise_failed": sum(self.breaks_promise(*each) for each in by_kind.items())}
        faults = "".join(f"{line}\n" for line in ledger.faults(returned_at + CATCH_UP_S))
        (self.run.logs / "faults.txt").write_text(faults)
        yield system, total | {"faults": faults.splitlines() if total.get("promise_failed") else []}
        if failures := inspect_peers(self.run)["failures"]:
            raise Failure(failures[0])

    def breaks_promise(self, kind: str, figures: Figures) -> bool:
        has_reports = self.run.system == "canopy"
        if self.settings.outage_s > PROMISED_OUTAGE_S or self.settings.older:
            return has_reports and figures["unreported"] > 0
        forbidden = ["unreported", "repeated", "reordered", "publishers_exited"]
        if kind != "ordered" or self.row not in ORDERED_GAPS:
            forbidden.append("lost")
        if kind != "ordered" and self.row not in DEATHS:
            forbidden.append("reports")
        return any(figures[name] for name in forbidden)


def outage_row(row: str, daemons: int, settings: Settings) -> Iterator[Part]:
    if daemons < HOSTS_MIN:
        raise Failure(f"the row {row} needs at least {HOSTS_MIN} daemons")
    for system in ["libnats"] if row == "kill-tenth" else settings.systems:
        if system != "nats" or nats_server():
            with hosts_for(system, daemons, settings, f"{row}-") as run, ExitStack() as cleanup:
                yield from Trial(row, run, settings, cleanup).measure()
