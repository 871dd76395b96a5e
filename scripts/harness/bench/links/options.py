"""The options that change the rows of the benchmarks on the test bed."""

import shlex
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from dataclasses import replace

from harness.bench.links.rows import Row
from harness.command import between, positive
from harness.errors import Failure

HOSTS_MAX = 250
NETWORK = ("hosts", "rate", "round_trip", "loss")
# Each option replaces the field of Row that has its name.
OPTIONS: dict[str, tuple[Callable[[str], object], str]] = {
    "hosts": (between(int, 2, HOSTS_MAX), "hosts, including the publishers"),
    "rate": (positive, "Mbit/s of each host's link"),
    "round_trip": (between(float, 0, 2000), "ms between any two hosts, or any two zones"),
    "loss": (between(float, 0, 50), "percent of the packets that are lost, in each direction"),
    "zone_rate": (positive, "Mbit/s between zones that have no delay or loss"),
    "message_bytes": (between(int, 16, 1_000_000), "size of a message"),
    "seconds": (between(float, 0.1, 3600), "length of the stream"),
    "load": (between(float, 0.001, 10), "the share of one link that the publishers offer"),
    "warm_up": (between(float, 0), "seconds that share and latency leave out (6)"),
    "drain": (between(float, 0), "seconds after the stream at which a run is cut off (30)"),
    "mode": (str, "of Canopy's groups: best-effort, ordered or durable"),
    "root": (between(int, 0), "the host that is the root (another subscriber in each round)"),
    "daemon_flags": (shlex.split, "options for canopyd, as in --daemon-flags='--log-level debug'"),
}


def add_row_options(parser: ArgumentParser, *more: str) -> None:
    group = parser.add_argument_group("changes to the selected rows")
    for name in (*NETWORK, *more):
        kind, text = OPTIONS[name]
        group.add_argument("--" + name.replace("_", "-"), type=kind, help=text)


def changed_row(row: Row, options: Namespace) -> Row:
    row = replace(row, **{name: value for name, value in vars(options).items()
                          if name in OPTIONS and value is not None})
    if problem := row.problem():
        raise Failure(problem)
    return row
