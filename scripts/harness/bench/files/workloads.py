"""Sending files to many hosts, beside libtorrent and rsync.

Time runs from the start of the sender to the last verified copy. Every copy is compared with its
source.
"""

import os
import random
import time
from argparse import ArgumentParser
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.files.one_change import measure_changes
from harness.bench.files.trial import TIMEOUT_S, Trial, bytes_received_by, write_random
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row
from harness.bench.links.systems import deploy
from harness.command import between
from harness.waiting import wait_until

BOTH = ("canopy", "libtorrent")
BLOCK_BYTES = 65536


def recovery(trial: Trial) -> Figures:
    """Bytes are counted on the last host's link, with all headers."""
    host = trial.hosts[-1]
    sender = trial.start_send()
    wait_until(lambda: sum(path.stat().st_blocks * 512 for path in trial.into(host).rglob("*"))
               >= 0.8 * trial.size, "80 % of the file", TIMEOUT_S, 0.01)
    trial.receivers[host].kill()
    before = bytes_received_by(host)
    time.sleep(1)
    trial.start_receivers([host])
    trial.finish(sender)
    figures = {"fetched_after_kill": (bytes_received_by(host) - before) / trial.size}

    trial.empty(host)
    trial.started = time.monotonic()
    trial.start_receivers([host])
    figures["late_host_mb_per_s"] = trial.size / trial.wait_for([host]) / 1e6
    trial.compare([host])

    blocks = trial.size // BLOCK_BYTES
    with trial.source.open("r+b") as file:
        for block in random.Random(1).sample(range(blocks), -(-blocks // 100)):
            os.pwrite(file.fileno(), os.urandom(16), block * BLOCK_BYTES)
    before = bytes_received_by(host)
    figures["resend_seconds"] = trial.send()["seconds"]
    return figures | {"moved_by_resend": (bytes_received_by(host) - before) / trial.size}


@dataclass(frozen=True)
class Workload:
    row: Row
    megabytes: float
    measure: Callable[[Trial], Figures] = Trial.send
    systems: tuple[str, ...] = ("canopy",)


WORKLOADS = {each.row.name: each for each in [
    Workload(Row("100mb", "100 MB, 16 hosts at 50 Mbit/s"), 100, systems=BOTH),
    Workload(Row("10mb", "10 MB on the same links"), 10, systems=BOTH),
    Workload(Row("world", "40 MB, 12 hosts at 20 Mbit/s on three continents", hosts=12, rate=20,
                 zones=3, continents=True), 40, systems=BOTH),
    Workload(Row("recovery", "100 MB: a killed receiver, a late one, 1 % of the blocks changed"),
             100, recovery),
    Workload(Row("change", "processor seconds for one change among 200,000 files, beside rsync -c",
                 hosts=2, rate=0), 200, partial(measure_changes, replaces=False)),
    Workload(Row("release", "the same with --replace and --keep 3", hosts=2, rate=0), 200,
             partial(measure_changes, replaces=True)),
]}


def measure(case: Case) -> Figures:
    workload, source = WORKLOADS[case.row], case.folder / case.row
    write_random(source, int((case.options.megabytes or workload.megabytes) * 1e6))
    os.sync()
    trial = Trial(deploy(case, changed_row(workload.row, case.options)), case.folder, source)
    if case.system == "libtorrent":
        return trial.run_libtorrent()
    trial.start_ring()
    return workload.measure(trial)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--megabytes", type=between(float, 0.1), help="replaces each row's size")
    add_row_options(parser)


BENCHMARK = Benchmark(__doc__, {name: each.row.title for name, each in WORKLOADS.items()}, measure,
                      add_options, systems=lambda row: WORKLOADS[row].systems, uses_test_bed=True)
