"""A fixed load on limited links, divided among many names.

By default, 12 hosts have 10 Mbit/s each, and the publishers offer 0.6 of that in 2,000-byte
messages for 16 s. The clients are native (canopy), NATS clients of the daemons (libnats), or
clients of a clustered nats-server on every host (nats).
"""

import time
from argparse import ArgumentParser
from dataclasses import replace
from typing import Any

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.measure import inspect_peers
from harness.bench.links.names.clients import TICK_S, Clients
from harness.bench.links.names.ledger import Ledger
from harness.bench.links.names.workload import make_workload
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row
from harness.bench.links.systems import deploy

SILENCE_S = 15


def paced(name: str, title: str, workload: str, **changes: Any) -> Row:
    return replace(Row(name, title, hosts=12, rate=10, message_bytes=2000, load=0.6, seconds=16,
                       workload=workload), **changes)


ROWS = {row.name: row for row in [
    paced("feed-200", "host 0 publishes to 200 names that all hosts want", "feed", names=200),
    paced("pattern", "the same through one pattern", "feed", names=200, pattern=True),
    paced("subsets-40", "40 names, each for a random half of the hosts", "subsets", names=40),
    paced("each", "every host publishes its own name to all others", "each"),
    paced("shared", "four hosts publish 0.85 of the link to one name", "shared", load=0.85),
    paced("overload", "200 names at twice the link, for 60 s", "feed", names=200, load=2,
          seconds=60),
]}


def drive(case: Case, clients: Clients) -> Figures:
    row, ledger = clients.row, clients.ledger
    start, now, stall_s = time.monotonic(), 0.0, 0.0

    def is_silent() -> bool:
        return now >= ledger.active_at + SILENCE_S

    while (is_feeding := now < row.seconds) or (
            ledger.in_flight and now < row.seconds + row.drain and not is_silent()):
        previous, now = now, time.monotonic() - start
        stall_s = max(stall_s, now - previous)
        if int(now) > int(previous):
            case.say(f"{now:.0f} s, {len(ledger.in_flight):,} messages in flight")
        if is_feeding:
            clients.publish_due(now)
        # Waking up for each delivery would cost several times as much.
        if not clients.serve(now):
            time.sleep(TICK_S - (time.monotonic() - start) % TICK_S)
    return ledger.close(now, cut_off=not is_silent()) | {"harness_stall_s": stall_s}


def measure_names(case: Case, row: Row) -> Figures:
    run = deploy(case, changed_row(row, case.options))
    ledger = Ledger(run.row, make_workload(run.row, case.round),
                    ordered_by_connection=run.system != "canopy")
    clients = Clients(run, ledger, case.cleanup)
    figures = drive(case, clients) | inspect_peers(run)
    figures["failures"] += [f"{count:,} publishes failed: {reason}"
                            for reason, count in ledger.refusals.most_common(5)]
    (run.logs / "faults.txt").write_text("".join(ledger.fault_lines))
    return figures | {"loss_reports": sum(each.loss_reports for each in clients.subscribers)}


def add_options(parser: ArgumentParser) -> None:
    add_row_options(parser, "message_bytes", "load", "seconds", "warm_up", "drain", "daemon_flags")


BENCHMARK = Benchmark(__doc__, {name: row.title for name, row in ROWS.items()},
                      lambda case: measure_names(case, ROWS[case.row]), add_options,
                      systems=lambda row: ["canopy", "libnats", "nats"], uses_test_bed=True)
