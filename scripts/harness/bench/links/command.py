"""A stream at full speed from one host to all others on limited links, beside NATS and zenoh.

Every output is compared with the input. The systems are:

  canopy   a daemon on each host, with `canopy publish` or `canopy join`
  libnats  a daemon and a NATS client on each host
  nats     the same clients, with a nats-server on host 0 and one in each distant zone
  zenoh    zenoh's C library in peer mode
  tcp      one bare connection over the longest path
"""

import itertools
from argparse import ArgumentParser
from typing import Any

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.lines import POOL_BYTES, Lines
from harness.bench.links.measure import Measurement, measure_idle_ring
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row, group_name
from harness.bench.links.streams import Stream
from harness.bench.links.systems import deploy

QUIET_MESSAGE_BYTES = 100


def distant(name: str, title: str, **changes: Any) -> Row:
    return Row(name, title, hosts=12, rate=20, systems=("canopy", "nats", "tcp"), **changes)


ROWS = {row.name: row for row in [
    Row("16-hosts", "16 hosts at 50 Mbit/s"),
    Row("durable", "the same with a durable group", mode="durable", systems=("canopy",)),
    Row("groups", "the same with eight busy groups", groups=8),
    Row("48-hosts", "48 hosts at 20 Mbit/s", hosts=48, rate=20),
    Row("2-zones", "24 hosts at 200 Mbit/s, 50 between two zones", hosts=24, rate=200, zones=2),
    Row("kill", "16 hosts, ordered, three relays killed in mid-stream", mode="ordered", kill=3,
        systems=("canopy",)),
    Row("kill-relay", "16 hosts, best-effort at 0.6 of the link, one relay killed", load=0.6,
        kill=1, systems=("canopy",)),
    Row("unplugged", "16 idle hosts, of which one loses its link", systems=("canopy",)),
    distant("30ms", "12 hosts at 20 Mbit/s with a round trip of 30 ms", round_trip=30),
    distant("lossy", "the same, and one packet in 200 is lost", round_trip=30, loss=0.5),
    distant("100ms", "12 hosts at 20 Mbit/s with a round trip of 100 ms", round_trip=100),
    distant("world", "the same on three continents, 80, 160 and 220 ms apart", zones=3,
            continents=True),
    distant("no-zones", "the same without --zone", zones=3, continents=True, unnamed_zones=True),
]}


def make_streams(case: Case, row: Row) -> tuple[list[Stream], Stream | None]:
    """Returns the busy streams and the quiet one. Host N publishes to busy group N."""
    if case.system == "tcp":
        one, other = max(itertools.combinations(range(row.hosts), 2),
                         key=lambda pair: (row.round_trip_ms(*pair), pair[1] - pair[0]))
        return [Stream("tcp", one, [other], Lines("tcp", row.message_bytes), case.cleanup)], None

    def stream(name: str, publisher: int, message_bytes: int) -> Stream:
        return Stream(name, publisher, row.subscribers_of(publisher),
                      Lines(name, message_bytes, POOL_BYTES // row.groups), case.cleanup)

    busy = [stream(group_name(row, group, case.round), group, row.message_bytes)
            for group in range(row.groups)]
    return busy, None if row.name == "unplugged" else stream("quiet", 0, QUIET_MESSAGE_BYTES)


def measure_streams(case: Case, row: Row) -> Figures:
    run = deploy(case, changed_row(row, case.options))
    run.busy, run.quiet = make_streams(case, run.row)
    run.start()
    if row.name == "unplugged":
        return measure_idle_ring(run)
    return Measurement(run, case.say).measure()


def add_options(parser: ArgumentParser) -> None:
    add_row_options(parser, "zone_rate", "message_bytes", "seconds", "drain", "mode", "root",
                    "daemon_flags")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()},
                      lambda case: measure_streams(case, ROWS[case.row]), add_options,
                      systems=lambda row: ROWS[row].systems, uses_test_bed=True)
