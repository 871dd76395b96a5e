"""The rows `agents` and `idle`: a NATS client on every host subscribes at the same moment."""

import random
import time
from argparse import Namespace
from contextlib import closing
from statistics import fmean

from harness.bench.benchmark import Figures
from harness.bench.links.failures import count_live_evictions
from harness.bench.links.network import ByteCounters
from harness.bench.links.systems import SETTLE_S, Deployment, start_nats_servers
from harness.bench.ring.clients import Clients, local_clients
from harness.bench.ring.delivery import SHARED_SUBJECT, Delivery, inbox
from harness.bench.ring.testbed import TIMEOUT_S, pause

SERVICES = 10
NATS_SERVERS = 3


def services(host: int) -> list[str]:
    return [f"svc.{host}.{number}" for number in range(SERVICES)]


def agent_subjects(host: int) -> list[str]:
    return [SHARED_SUBJECT, f"host.{host}.>", f"{inbox(host)}.*", *services(host), "jobs workers"]


def start_agents(run: Deployment, agents: Clients) -> Figures:
    """Only the servers run so far, and they are on the first hosts."""
    counters = ByteCounters(run.row)
    seconds = agents.subscribe(agent_subjects, TIMEOUT_S)
    return {"ready_s": seconds,
            "sent_kb": fmean(counters.sent_by_hosts()[:len(run.processes)]) / 1e3,
            "memory_mib": fmean(server.memory_mib() for server in run.processes),
            "clients_failed": run.row.hosts - len(agents.ready()), "failures": agents.problems()}


def measure_nats(run: Deployment) -> Figures:
    urls = start_nats_servers(run, range(NATS_SERVERS))
    pause(SETTLE_S, "letting the nats-servers connect")
    spread = {host: urls[host % NATS_SERVERS] for host in range(run.row.hosts)}
    with closing(Clients(spread, TIMEOUT_S)) as agents:
        return start_agents(run, agents)


def kill_a_tenth(run: Deployment, spared: int) -> None:
    """Chooses the same hosts in every run, so that builds can be compared."""
    others = [host for host in run.daemons if host != spared]
    for host in random.Random(1).sample(others, max(1, run.row.hosts // 10)):
        run.kill(host)


def agents_row(run: Deployment, options: Namespace) -> Figures:
    with closing(local_clients(run.daemons, TIMEOUT_S)) as agents:
        figures = start_agents(run, agents)
        delivery = Delivery(run, agents, TIMEOUT_S)
        figures |= delivery.check("intact")
        kill_a_tenth(run, delivery.sender.host)
        agents.serve_for(options.settle, f"{len(run.dead)} daemons were killed")
        for name, value in delivery.check("after_kill").items():
            figures[f"after_kill.{name}"] = value
        return figures | {"evictions": count_live_evictions(run, {})}


def idle_row(run: Deployment, options: Namespace) -> Figures:
    """The means of all daemons, once the links that only the subscribing needed have closed."""
    def cpu_ns() -> float:
        return fmean(daemon.cpu_ns() for daemon in run.daemons.values())

    with closing(local_clients(run.daemons, TIMEOUT_S)) as agents:
        agents.subscribe(agent_subjects, TIMEOUT_S)
        agents.serve_for(2 * options.idle, "letting the subscriptions settle")
        counters, cpu_before, began = ByteCounters(run.row), cpu_ns(), time.monotonic()
        agents.serve_for(options.idle, "measuring the idle ring")
        seconds = time.monotonic() - began
        return {"cpu_ms_per_s": (cpu_ns() - cpu_before) / 1e6 / seconds,
                "sent_bytes_per_s": fmean(counters.sent_by_hosts()) / seconds,
                "failures": agents.problems(), "evictions": count_live_evictions(run, {})}
