"""The row `agents`: every host subscribes at once, with NATS clients or with plain joins."""

import random
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing

from harness.bench.links.network import ByteCounters
from harness.bench.links.systems import SETTLE_S, Deployment, start_nats_servers
from harness.bench.ring.clients import Clients, local_clients
from harness.bench.ring.costs import footprint, mean_and_max
from harness.bench.ring.delivery import SHARED_SUBJECT, Delivery, inbox
from harness.bench.ring.report import Part
from harness.bench.ring.testbed import Settings, form_ring, hosts_for, pause, start_commands
from harness.bench.rounds import Figures
from harness.cluster.nats import nats_server
from harness.command import say
from harness.waiting import poll

SERVICES = 10
NATS_SERVERS = 3
COMPARED = ("ready_s", "sent_kb", "busiest_sent_kb", "links", "memory_mib")


def services(host: int) -> list[str]:
    return [f"svc.{host}.{number}" for number in range(SERVICES)]


def agent_subjects(host: int) -> list[str]:
    return [SHARED_SUBJECT, f"host.{host}.>", f"{inbox(host)}.*", *services(host), "jobs workers"]


def plain_names(host: int) -> list[str]:
    return [SHARED_SUBJECT, f"host.{host}", f"inbox.{host}", *services(host)]


def start_figures(seconds: float, failed: int, sent_bytes: list[int]) -> Figures:
    return {"ready_s": round(seconds, 3), "clients_failed": failed,
            **mean_and_max("sent_kb", (count / 1e3 for count in sent_bytes))}


def start_agents(run: Deployment, agents: Clients, servers: int, timeout_s: float) -> Figures:
    """The first hosts have the servers."""
    counters = ByteCounters(run.row)
    seconds = agents.subscribe(agent_subjects, timeout_s)
    failed = run.row.hosts - len(agents.ready())
    figures = start_figures(seconds, failed, counters.sent_by_hosts()[:servers])
    if failed:
        problems = agents.problems()
        figures["problems"] = Counter(problems + ["timeout"] * (failed - len(problems)))
    return figures


def measure_joins(hosts: int, settings: Settings) -> Figures:
    with hosts_for("joins", hosts, settings) as run:
        form_ring(run, settings)
        waiting = start_commands(run, "join", {
            host: ["join", *plain_names(host), "--json"] for host in range(hosts)})
        counters, start, joins = ByteCounters(run.row), time.monotonic(), dict(waiting)

        def has_joined(host: int) -> bool:
            return joins[host].output().count('"joined"') >= len(plain_names(host))

        def none_is_waiting() -> bool:
            for host, join in list(waiting.items()):
                if join.is_running() and not has_joined(host):
                    say(f"waiting for the joins of host {host} of {hosts}")
                    return False
                del waiting[host]
            return True

        poll(none_is_waiting, settings.timeout_s, 0.01)
        seconds, sent_bytes = time.monotonic() - start, counters.sent_by_hosts()
        failed = sum(not (has_joined(host) and join.is_running()) for host, join in joins.items())
        return start_figures(seconds, failed, sent_bytes) | footprint(run)


def measure_nats(hosts: int, settings: Settings) -> Figures:
    with hosts_for("nats", hosts, settings) as run:
        urls = start_nats_servers(run, range(NATS_SERVERS))
        pause(min(SETTLE_S, settings.settle_s), "letting the nats-servers connect")
        spread = {host: urls[host % NATS_SERVERS] for host in range(hosts)}
        with closing(Clients(spread, settings.timeout_s)) as agents:
            return (start_agents(run, agents, NATS_SERVERS, settings.timeout_s)
                    | mean_and_max("memory_mib", (each.memory_mib() for each in run.processes)))


def kill_a_tenth(run: Deployment, spared: int) -> None:
    """Chooses the same hosts in every run, so that builds can be compared."""
    others = [host for host in run.daemons if host != spared]
    for host in random.Random(1).sample(others, max(1, run.row.hosts // 10)):
        run.kill(host)


def agents_row(hosts: int, settings: Settings) -> Iterator[Part]:
    if nats_server():
        yield "nats", measure_nats(hosts, settings)
    joins = measure_joins(hosts, settings)
    yield "joins", joins
    with hosts_for("agents", hosts, settings) as run:
        form_ring(run, settings)
        with closing(local_clients(range(hosts), settings.timeout_s)) as agents:
            figures = start_agents(run, agents, hosts, settings.timeout_s) | footprint(run)
            yield "agents", figures
            yield "ratio", {name: round(figures[name] / joins[name], 2) if joins[name] else None
                            for name in COMPARED}
            delivery = Delivery(run, agents, settings.timeout_s)
            yield "intact", delivery.check("intact")
            kill_a_tenth(run, delivery.sender.host)
            agents.serve_for(settings.settle_s, f"{len(run.dead)} daemons were killed")
            yield "after_kill", delivery.check("after_kill")
