"""Slow streams across an outage, a pause, restarts, or the death of other daemons.

In a ring of eight, hosts 0 and 1 publish to 24 names, and hosts 2 to 4 subscribe. The clients are
`canopy publish` and `join` (canopy), NATS clients of the daemons (libnats), or clients of a
clustered nats-server on every host (nats). A run fails if Canopy breaks the promise of
docs/reference/failures.md.
"""

import random
import signal
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.measure import inspect_peers
from harness.bench.links.network import batch, on_host
from harness.bench.links.rows import host_name
from harness.bench.links.systems import Deployment, start_nats_servers
from harness.bench.ring.clients import LOCAL_URL
from harness.bench.ring.ledger import Ledger, Source
from harness.bench.ring.stream_clients import CommandClients, NatsClients
from harness.bench.ring.testbed import (TIMEOUT_S, add_ring_options, check_neighbour_limit,
                                        form_ring, hosts_for)
from harness.cluster import network
from harness.command import positive
from harness.errors import Failure

ROWS = {"cut-subscriber": "the switch drops the packets of host 2",
        "pause": "the server of host 2 is stopped, and then continues",
        "cut-publisher": "the switch drops the packets of host 0",
        "halves": "the switch separates the even hosts from the odd ones",
        "switch": "the switch drops all packets",
        "unplug": "all links lose their carrier, which also empties the ARP tables",
        "kill-subscriber": "the server of host 2 is killed, and is started again",
        "rolling": "each server in turn shuts down cleanly, and is started again",
        "kill-one": "a server without clients is killed",
        "kill-tenth": "one subject has subscribers on 100 hosts, and a tenth of them are killed"}
HOSTS = dict.fromkeys(ROWS, 8) | {"kill-tenth": 100}
DEATHS = ("kill-one", "kill-tenth")
RESTARTS = ("kill-subscriber", "rolling")
PUBLISHERS = (0, 1)
SUBSCRIBERS = (2, 3, 4)
HOSTS_MIN = 6
NAMES_PER_KIND = 6
INTERVAL_S = 0.2
LEAD_S = 3  # long enough for a publisher to get a direct path
PROMISED_OUTAGE_S = 20
CATCH_UP_S = 5
DRAIN_S = 10
LINGER_S = 1  # for late repeats and reports
# In these rows an ordered group may have a reported gap: several daemons are cut off, or its root
# may die.
ORDERED_GAPS = ("halves", "switch", "unplug", "kill-one", "kill-subscriber")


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

    def __init__(self, case: Case) -> None:
        run = hosts_for(case, HOSTS[case.row])
        self.row, self.run, self.seed = case.row, run, case.round
        self.outage_s = 0 if case.row in DEATHS else case.options.seconds
        self.hosts = range(run.row.hosts)
        self.ledger = make_ledger(self.row, len(self.hosts), self.seed)
        if self.outage_s and self.row not in RESTARTS:
            for host in self.hosts:  # ARP has to fail and recover too
                batch("ip", "-n", host_name(host), lines=["neighbour flush dev eth0 nud permanent"])
        if run.system == "nats":
            urls = start_nats_servers(run, self.hosts)
            for server, url in zip(run.processes, urls):  # it keeps its port when it restarts
                server.command[-1] = url.rpartition(":")[2]
        else:
            form_ring(run, case.options.settle)
            urls = [LOCAL_URL] * len(self.hosts)
        self.clients: CommandClients | NatsClients = (
            CommandClients(run, self.ledger, case.cleanup) if run.system == "canopy"
            else NatsClients(urls, self.ledger, case.cleanup, TIMEOUT_S, self.row in RESTARTS))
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

    def restart(self, host: int, how: int, absence_s: float) -> None:
        server = self.run.processes[host]  # the servers were started first
        ready = "Server is ready" if self.run.system == "nats" else "active in the ring"
        starts = server.output().count(ready)
        server.signal(how)
        self.stream(TIMEOUT_S, lambda: not server.is_running())
        self.stream(absence_s)
        server.options.pop("stdin", None)  # the gate is open by now
        server.start()
        self.stream(TIMEOUT_S, lambda: server.output().count(ready) > starts)

    def disturb(self) -> list[int]:
        """Returns how many connections each host has tried to open meanwhile."""
        before = list(map(count_dials, self.hosts))
        with nullcontext() if self.row in RESTARTS else fault(self.row, self.run, self.ledger,
                                                              self.seed):
            if self.row == "rolling":  # SIGUSR2 starts the lame duck mode of nats-server
                for host in self.hosts:
                    self.restart(host, signal.SIGUSR2 if self.run.system == "nats"
                                 else signal.SIGTERM, 0)
            elif self.row == "kill-subscriber":
                self.restart(SUBSCRIBERS[0], signal.SIGKILL, self.outage_s)
            else:
                self.stream(self.outage_s)
            return [count_dials(host) - before[host] for host in self.hosts]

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

        self.stream(TIMEOUT_S, has_recovered)
        deadline = time.monotonic() + DRAIN_S
        while not self.ledger.is_complete() and time.monotonic() < deadline:
            self.clients.serve_until(time.monotonic() + INTERVAL_S)
        self.clients.serve_until(time.monotonic() + LINGER_S)
        self.clients.finish()

    def measure(self) -> Figures:
        system, ledger = self.run.system, self.ledger
        self.stream(TIMEOUT_S, ledger.all_have_probes, probes=True)
        if not ledger.all_have_probes():
            raise Failure(f"{system} did not reach every subscriber before the fault")
        self.stream(LEAD_S)
        dials = self.disturb()
        returned_at = time.monotonic()
        self.recover()
        kinds = list(dict.fromkeys(source.kind for source in ledger.sources))
        total = ledger.figures(kinds, returned_at) | {
            "dials_mean": round(sum(dials) / len(dials), 1), "dials_max": max(dials)}
        if system != "nats":
            by_kind = {kind: ledger.figures([kind], returned_at) for kind in kinds}
            total |= {f"{kind}.{name}": by_kind[kind][name]
                      for name in ("lost", "caught_up_s") for kind in kinds}
            total |= {"merged_s": round(max(0, self.merged_at - returned_at), 1),
                      "promise_failed": sum(self.breaks_promise(*each) for each in by_kind.items())}
        faults = "".join(f"{line}\n" for line in ledger.faults(returned_at + CATCH_UP_S))
        (self.run.logs / "faults.txt").write_text(faults)
        failures = faults.splitlines() if total.get("promise_failed") else []
        return total | {"failures": inspect_peers(self.run)["failures"] + failures}

    def breaks_promise(self, kind: str, figures: Figures) -> bool:
        has_reports = self.run.system == "canopy"
        if self.row in RESTARTS and not has_reports:
            return False  # NATS clients cannot resume
        if self.outage_s > PROMISED_OUTAGE_S:
            return has_reports and figures["unreported"] > 0
        forbidden = ["unreported", "repeated", "reordered", "publishers_exited"]
        if kind != "ordered" or self.row not in ORDERED_GAPS:
            forbidden.append("lost")
        if kind != "ordered" and self.row != "kill-tenth":
            forbidden.append("reports")
        return any(figures[name] for name in forbidden)


def add_options(parser: ArgumentParser) -> None:
    add_ring_options(parser, HOSTS_MIN, settle_s=1)
    parser.add_argument("--seconds", type=positive, default=8, help="length of the outage (8)")


def check(options: Namespace) -> None:
    check_neighbour_limit(options.hosts or max(HOSTS[row] for row in options.rows))


def systems_of(row: str) -> list[str]:
    if row == "kill-tenth":
        return ["libnats"]
    return ["canopy", "libnats", "nats"] if row in RESTARTS else ["canopy", "nats"]


BENCHMARK = Benchmark(
    __doc__, ROWS, lambda case: Trial(case).measure(), add_options,
    systems=systems_of, faults=("promise_failed",), uses_test_bed=True, check=check)
