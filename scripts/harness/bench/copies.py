"""The time until all groups have their five copies again after a daemon is killed.

The groups are idle, ordered and restricted. Time counts from when the first daemon declares the
killed one dead.
"""

import time
from argparse import ArgumentParser
from contextlib import closing

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.clients.groups import post_to_each
from harness.cluster.daemon import ANY_PORT
from harness.cluster.ring import Ring
from harness.command import COUNT, positive
from harness.errors import Failure
from harness.waiting import poll


def time_repair(ring: Ring, seconds: float) -> Figures:
    *others, victim = ring.daemons
    victim.kill()
    if not poll(lambda: any("declared dead" in other.output() for other in others), 30, 0.01):
        raise Failure("the killed daemon was not declared dead")
    detected = repaired = time.monotonic()
    counts = [1]
    while time.monotonic() < detected + seconds:
        counts.append(sum(other.counters()["tree.groups_under_replicated"] for other in others))
        if any(counts[-2:]):
            repaired = time.monotonic()
        time.sleep(0.05)
    if counts[-1]:
        raise Failure(f"{counts[-1]} groups still lack a copy after {seconds:g} s")
    return {"under_replicated_max": max(counts[1:]), "repair_s": repaired - detected}


def measure(case: Case) -> Figures:
    ring = case.cleanup.enter_context(closing(Ring(case.programs, case.folder)))
    ring.console = ANY_PORT
    ring.start(7)
    post_to_each(ring.daemons[0], [f"room{number}" for number in range(case.options.groups)],
                 "create?mode=ordered&join=peer:peer-1")
    return time_repair(ring, case.options.seconds)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=12, help="time to watch for (12)")
    parser.add_argument("--groups", type=COUNT, default=10_000, help="number of groups (10000)")


BENCHMARK = Benchmark(__doc__, {"kill": "one of seven daemons is killed"}, measure, add_options)
