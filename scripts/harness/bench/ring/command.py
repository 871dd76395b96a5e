"""Subscriptions and `canopy top` in rings of up to 200 daemons.

All daemons start at once, with three seeds and default options.
"""

from argparse import ArgumentParser, Namespace

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.ring.agents import agents_row, idle_row, measure_nats
from harness.bench.ring.testbed import (SEEDS, add_ring_options, check_neighbour_limit, form_ring,
                                        hosts_for)
from harness.bench.ring.top import top_row
from harness.bench.ring.wildcards import wildcards_row
from harness.command import between, positive

WILDCARDS_MAX = 65_536  # the default of --limit-nats-subscriptions
ROWS = {"forming": "the time until 200 daemons are in one ring",
        "agents": "a NATS client on each of 100 hosts makes 14 subscriptions",
        "idle": "the processor time and the traffic of 200 idle daemons with those clients",
        "wildcards": "the memory of one client's patterns, on three hosts",
        "top": "the time and the accuracy of `canopy top`, with 100 hosts and 100,000 names"}
HOSTS = {"forming": 200, "agents": 100, "idle": 200, "wildcards": 3, "top": 100}


def measure(case: Case) -> Figures:
    run = hosts_for(case, HOSTS[case.row])
    if case.system == "nats":
        return measure_nats(run)
    if case.row == "forming":
        return {"formed_s": form_ring(run, 0)}
    form_ring(run, case.options.settle)
    rows = {"agents": agents_row, "idle": idle_row, "wildcards": wildcards_row, "top": top_row}
    return rows[case.row](run, case.options)


def add_options(parser: ArgumentParser) -> None:
    add_ring_options(parser, SEEDS, settle_s=10)
    parser.add_argument("--idle", type=positive, default=60, metavar="SECONDS",
                        help="how long the row idle measures, after twice as long a pause (60)")
    parser.add_argument("--wildcards", type=between(int, 1, WILDCARDS_MAX), default=WILDCARDS_MAX,
                        metavar="N", help=f"patterns in the row wildcards ({WILDCARDS_MAX})")


def check(options: Namespace) -> None:
    check_neighbour_limit(options.hosts or max(HOSTS[row] for row in options.rows))


BENCHMARK = Benchmark(__doc__, ROWS, measure, add_options, uses_test_bed=True, check=check,
                      systems=lambda row: ["canopy", "nats"] if row == "agents" else ["canopy"])
