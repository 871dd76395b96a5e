"""The rows `idle` and `storm`: the cost of a ring without clients, and its return to that cost."""

from collections import Counter
from collections.abc import Iterator
from contextlib import closing

from harness.bench.links.network import ByteCounters
from harness.bench.ring.clients import local_clients
from harness.bench.ring.costs import idle_cost, log_lines, mean_and_max
from harness.bench.ring.report import Part
from harness.bench.ring.testbed import Settings, form_ring, hosts_for, pause

STORM_PATTERNS = 100  # on each host


def storm_patterns(host: int) -> list[str]:
    return [f"storm.{host}.{number}.*" for number in range(STORM_PATTERNS)]


def idle_row(hosts: int, settings: Settings) -> Iterator[Part]:
    with hosts_for("idle", hosts, settings) as run:
        seconds = form_ring(run, settings)
        yield "start", {"formed_s": round(seconds, 2),
                        "log_lines": round(log_lines(run) / hosts, 1)}
        yield "idle", idle_cost(run, settings.idle_s)


def storm_row(hosts: int, settings: Settings) -> Iterator[Part]:
    with hosts_for("storm", hosts, settings) as run:
        form_ring(run, settings)
        yield "before", idle_cost(run, settings.idle_s)
        counters, lines = ByteCounters(run.row), log_lines(run)
        with closing(local_clients(range(hosts), settings.timeout_s)) as clients:
            seconds = clients.subscribe(storm_patterns, settings.hold_s)
            clients.serve_for(max(0, settings.hold_s - seconds), "holding the patterns")
            problems = clients.problems()
            waiting = hosts - len(clients.ready()) - len(problems)
        pause(settings.recovery_s, "the clients have left")
        storm = {"patterns": hosts * STORM_PATTERNS, "ready_s": round(seconds, 3),
                 "clients_failed": len(problems), "clients_still_waiting": waiting,
                 **mean_and_max("sent_kb", (count / 1e3 for count in counters.sent_by_hosts())),
                 "log_lines": round((log_lines(run) - lines) / hosts, 1)}
        yield "storm", storm | ({"problems": Counter(problems)} if problems else {})
        yield "after", idle_cost(run, settings.idle_s)
