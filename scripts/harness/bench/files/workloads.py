"""The rows of scripts/bench-files. Each has a network, a size, and what Canopy does on it."""

import os
import random
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from statistics import median

from harness.bench.costs import ThreadTimes
from harness.bench.files.one_change import plain_change, replacing_change
from harness.bench.files.trial import GROUP, TIMEOUT_S, Trial, bytes_received_by, make_input
from harness.bench.links.network import batch, shaping
from harness.bench.links.rows import Row
from harness.bench.rounds import Figures
from harness.cluster.network import Network
from harness.waiting import wait_until

COPIERS = ("canopy", "libtorrent", "tcp")
SYSTEMS = (*COPIERS, "relay")
BLOCK_BYTES = 65536
SMALL_FILE_BYTES = 5000
CHANGE_TARGETS = {"cpu_of_rsync": 1.5, "receiver_max_mib": 128}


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


def thread_costs(trial: Trial) -> Figures:
    daemons = trial.run.daemons
    times = trial.times = ThreadTimes(trial.run.processes)
    sender = trial.start_send()
    figures = trial.finish(sender)
    times.sample(trial.run.processes)
    return figures | times.per_gb({
        "sender_command": [sender], "sender_daemon": [daemons[0]],
        "member_command": list(trial.receivers.values()),
        "member_daemon": [daemons[host] for host in trial.hosts]}, trial.size)


def hashing(trial: Trial) -> Figures:
    """A dry run reads and hashes the file, which is in the page cache."""
    def seconds_on(cores: list[int]) -> float:
        started = time.monotonic()
        subprocess.run(["taskset", "--cpu-list", ",".join(map(str, cores)),
                        *trial.run.daemons[0].client("file", "send", GROUP, trial.source,
                                                     "--dry-run")], check=True, capture_output=True)
        return time.monotonic() - started

    cores = sorted(os.sched_getaffinity(0))
    rounds = [(seconds_on(cores[:1]), seconds_on(cores[:2])) for _ in range(5)]
    return trial.share(median(two for _, two in rounds)) | {
        "two_cores_gain": median(one / two for one, two in rounds)}


def versions(trial: Trial) -> Figures:
    """Bytes are counted on the last host's link, with all headers."""
    def moved_by(*flags: str, verb: str = "send") -> tuple[float, Figures]:
        before = bytes_received_by(trial.hosts[-1])
        figures = trial.finish(trial.start_send(*flags, verb=verb))
        return (bytes_received_by(trial.hosts[-1]) - before) / trial.size, figures

    trial.receive_flags = ["--allow-replace", "--keep", "2"]
    for host in trial.hosts:
        trial.empty(host)
    trial.start_receivers(trial.hosts)
    first, second = trial.folder / "model/first", trial.folder / "model/second"
    first.parent.mkdir()
    os.link(trial.source, first)
    trial.source = first.parent
    trial.send("--replace", "--require", str(len(trial.hosts)))
    first.rename(second)
    by_rename, _ = moved_by("--replace")
    second.rename(first)
    by_rollback, figures = moved_by(verb="activate")
    return figures | {"moved_by_rename": by_rename, "moved_by_rollback": by_rollback}


@dataclass(frozen=True)
class Workload:
    row: Row
    megabytes: float
    measure: Callable[[Trial], Figures] = Trial.send
    systems: tuple[str, ...] = ("canopy",)

    def suits_baseline(self) -> bool:
        """Whether it needs no option that release 97d2126f lacks."""
        return self.measure not in (hashing, versions, plain_change, replacing_change)


WORKLOADS = {each.row.name: each for each in [
    Workload(Row("100mb", "100 MB, 16 hosts at 50 Mbit/s", at_least={"share": 0.8}), 100,
             systems=COPIERS),
    Workload(Row("10mb", "10 MB on the same links", at_least={"share": 0.6}), 10, systems=COPIERS),
    Workload(Row("world", "40 MB, 12 hosts at 20 Mbit/s on three continents", hosts=12, rate=20,
                 zones=3, continents=True, at_least={"share": 0.65}), 40, systems=COPIERS),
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
    Workload(Row("cost", "processor seconds per GB: 2 GB, five hosts without rate limits", hosts=5,
                 rate=0, at_most={"busiest_of_relay": 2}), 2000, thread_costs,
             ("canopy", "relay")),
    Workload(Row("hashing", "6 GB are hashed on one core, and on two", hosts=3, rate=0,
                 at_least={"two_cores_gain": 1.7}), 6000, hashing),
    Workload(Row("versions", "1 GB is renamed, and three hosts go back", hosts=4, rate=0,
                 at_most={"moved_by_rename": 0.01, "moved_by_rollback": 0.01}), 1000, versions),
    Workload(Row("change", "processor seconds for one change among 200,000 files, beside rsync -c",
                 hosts=2, rate=0, at_most=CHANGE_TARGETS), 200, plain_change),
    Workload(Row("release", "the same with --replace and --keep 3", hosts=2, rate=0,
                 at_most=CHANGE_TARGETS), 200, replacing_change),
]}
