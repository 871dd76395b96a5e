"""Makes peers fail, and measures evictions and recovery."""

import random
import re
import time
from typing import Any

from harness.bench.links.network import unplug
from harness.bench.links.rows import host_name
from harness.bench.links.systems import Deployment
from harness.bench.links.traffic import Progress
from harness.waiting import wait_until

EVICTION = re.compile(r"neighbour 'host-(\d+)'.* declared dead")
POLL_S = 0.01
IDLE_S = 3
REFERENCE_S = 2
AT_SPEED = 0.75


def evicted_by(run: Deployment, host: int) -> list[int]:
    return [int(number) for number in EVICTION.findall(run.daemons[host].output())]


def count_live_evictions(run: Deployment, statuses: dict[int, Any]) -> int:
    """Logs name only ring neighbours, and counters do not say who was evicted, so both are read."""
    logged = sum(evicted not in run.dead for host in run.daemons
                 for evicted in evicted_by(run, host))
    counted = sum(status["counters"]["ring.evictions"] for status in statuses.values())
    return logged if run.dead else max(logged, counted)


def busiest_relays(sent_bytes: list[int], spared: set[int], count: int) -> list[int]:
    candidates = [host for host in range(len(sent_bytes)) if host not in spared]
    return sorted(candidates, key=lambda host: -sent_bytes[host])[:count]


def recovery_s(slowest: Progress, killed_at: float) -> float | None:
    """The time until a delivery that is followed by two seconds at speed, if there is one."""
    period = min(REFERENCE_S, killed_at)
    wanted = AT_SPEED * slowest.between(killed_at - period, killed_at) / period
    for moment in slowest.times:
        if moment > killed_at and all(slowest.between(start, start + 1) >= max(wanted, 1)
                                      for start in (moment, moment + 1)):
            return moment - killed_at
    return None


def longest_pause_s(slowest: Progress, killed_at: float) -> float | None:
    moments = [killed_at, *(moment for moment in slowest.times if moment > killed_at)]
    return max((end - start for start, end in zip(moments, moments[1:])), default=None)


def unplug_root(run: Deployment, victim: int, group: str) -> dict[str, float]:
    """Unplugs the group's root in an idle ring, and waits until another peer has its keys."""
    name = host_name(victim)
    neighbours = [host for host, status in run.statuses().items()
                  if any(leaf["name"] == name for leaf in status["leaves"])]
    # The random part varies the moment of the failure relative to the heartbeats.
    time.sleep(IDLE_S + random.random())
    run.dead.append(victim)
    start = time.monotonic()
    unplug(victim, run.router)
    # A request would reveal the failure sooner, so only the logs are read until the eviction.
    wait_until(lambda: all(victim in evicted_by(run, host) for host in neighbours),
               f"every neighbour to evict {name}", 60, POLL_S)
    evicted_s = time.monotonic() - start
    wait_until(lambda: run.ask(neighbours[0], "route", "--group", group)["root"]["name"] != name,
               f"another peer to take over the keys of {name}", 60, POLL_S)
    replaced_s = time.monotonic() - start
    run.kill(victim)
    del run.daemons[victim]  # its own view of the others does not count
    return {"evicted_s": evicted_s, "replaced_s": replaced_s}
