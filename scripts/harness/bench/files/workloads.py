"""The rows of scripts/bench-files. Each has a network, a size, and what Canopy does on it."""

import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass

from harness.bench.files.trial import TIMEOUT_S, Trial, bytes_received_by, make_input
from harness.bench.links.network import batch, shaping
from harness.bench.links.rows import Row
from harness.bench.rounds import Figures
from harness.cluster.network import Network
from harness.waiting import wait_until

SYSTEMS = ("canopy", "libtorrent", "tcp")
BLOCK_BYTES = 65536
SMALL_FILE_BYTES = 5000


def small_files(trial: Trial) -> Figures:
    whole = trial.send()
    trial.source = make_input(trial.folder / "tree", trial.size, trial.size // SMALL_FILE_BYTES)
    figures = trial.send()
    return figures | {"of_one_file": whole["seconds"] / figures["seconds"]}


def set_downlink(trial: Trial, host: int, mbit_per_s: float) -> None:
    if trial.run.router:
        return trial.run.router.send([f"downlink {host} {mbit_per_s}"])
    batch("tc", lines=(line.replace(" add ", " change ")
                       for line in shaping(Network.port(host), mbit_per_s)))


def slow_host(trial: Trial) -> Figures:
    """The slow host gets its full rate back 5 s after the others have finished."""
    usual = trial.send()
    slow = random.choice(trial.hosts)
    set_downlink(trial, slow, trial.run.row.rate / 10)
    trial.source = make_input(trial.folder / "second", trial.size)
    sender = trial.start_send()
    seconds = trial.wait_for(set(trial.hosts) - {slow}, sender)
    before = bytes_received_by(slow)
    time.sleep(5)
    slow_rate = (bytes_received_by(slow) - before) / 5
    set_downlink(trial, slow, trial.run.row.rate)
    trial.finish(sender)
    return trial.share(seconds) | {
        "speed_kept": usual["seconds"] / seconds, "slow_host": slow,
        "slow_link_use": slow_rate / (trial.run.row.link_bytes_per_s() / 10)}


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
    Workload(Row("100mb", "100 MB, 16 hosts at 50 Mbit/s", at_least={"share": 0.8}), 100,
             systems=SYSTEMS),
    Workload(Row("10mb", "10 MB on the same links", at_least={"share": 0.6}), 10, systems=SYSTEMS),
    Workload(Row("world", "40 MB, 12 hosts at 20 Mbit/s on three continents", hosts=12, rate=20,
                 zones=3, continents=True, at_least={"share": 0.65}), 40, systems=SYSTEMS),
    Workload(Row("local", "2 GB to three receivers without rate limits", hosts=4, rate=0,
                 at_least={"of_tcp": 0.5}), 2000, systems=("canopy", "tcp")),
    Workload(Row("small", "100 MB as one file, then as 20,000", at_least={"of_one_file": 0.5}),
             100, small_files),
    Workload(Row("memory", "10 GB to two receivers without rate limits", hosts=3, rate=0,
                 at_most={"memory_max_mib": 128}), 10_000),
    Workload(Row("slow", "170 MB, then again while one host has a tenth of the downlink",
                 at_least={"speed_kept": 0.9}), 170, slow_host),
    Workload(Row("recovery", "100 MB: a killed receiver, a late one, and 1 % of the blocks changed",
                 at_most={"fetched_after_kill": 0.3, "moved_by_resend": 0.05}), 100, recovery),
]}
