"""What one changed file in a large tree costs Canopy and `rsync -c`, which take turns."""

import os
import resource
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

from harness.bench.benchmark import Figures
from harness.bench.files.trial import TIMEOUT_S, Trial
from harness.process import Process
from harness.waiting import wait_until

FILE_BYTES = 1000
FILES_PER_FOLDER = 100
KEPT_VERSIONS = 3
MEASURED_CHANGES = 3


def write_file(tree: Path, number: int) -> None:
    folder = tree / f"package-{number // FILES_PER_FOLDER}"
    if number % FILES_PER_FOLDER == 0:
        folder.mkdir(parents=True, exist_ok=True)
    (folder / f"component-{number:06}.min.js").write_bytes(os.urandom(FILE_BYTES))


def children_seconds(action: Callable[[], object]) -> float:
    """The processor time of the child processes that end during the action."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    action()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def command_seconds(*command: str | Path) -> float:
    return children_seconds(lambda: subprocess.run(command, check=True))


def is_idle(receiver: Process) -> bool:
    """A receiver starts to remove old versions within 2 s of a transfer."""
    before = receiver.cpu_ns()
    time.sleep(2.5)
    return receiver.cpu_ns() - before < 30e6


def canopy_seconds(trial: Trial, flags: list[str]) -> Figures:
    receiver = trial.receivers[1]
    roles: dict[str, list[Process]] = {"receiver": [receiver],
                                       "daemons": list(trial.run.daemons.values())}

    def spent(role: str) -> float:
        return sum(each.cpu_ns() for each in roles[role]) / 1e9

    before = {role: spent(role) for role in roles}
    sender = trial.start_send("--require", "1", *flags)
    seconds = {"sender": children_seconds(lambda: sender.wait_or_kill(TIMEOUT_S))}
    if sender.process.returncode:
        raise sender.failure("failed")
    wait_until(lambda: is_idle(receiver), "the receiver's sweep", TIMEOUT_S)
    seconds |= {role: spent(role) - before[role] for role in roles}
    return seconds | {"cpu_seconds": sum(seconds.values())}


def rsync_release_seconds(trial: Trial, version: int) -> float:
    """Builds a new tree of hard links beside the last one, and deletes the oldest."""
    new, last, oldest = (trial.folder / f"release-{version - age}" for age in (0, 1, KEPT_VERSIONS))
    links = [f"--link-dest={last}"] if version else []
    return (command_seconds("rsync", "-ac", *links, trial.source, new)
            + command_seconds("rm", "-rf", oldest))


def restart_receiver(trial: Trial) -> None:
    trial.receivers[1].terminate()
    trial.receivers[1].log.write_text("")
    trial.start_receivers([1])
    wait_until(lambda: is_idle(trial.receivers[1]), "the receiver's start", TIMEOUT_S)


def measure_changes(trial: Trial, replaces: bool) -> Figures:
    """With `replaces`, only changes count after which the receiver removes a version."""
    files = trial.size // FILE_BYTES
    trial.source = trial.folder / "tree"
    for number in range(files):
        write_file(trial.source, number)
    if replaces:
        trial.receive_flags = ["--allow-replace", "--keep", str(KEPT_VERSIONS)]
        restart_receiver(trial)
    rounds = []
    for version in range((KEPT_VERSIONS if replaces else 1) + MEASURED_CHANGES):
        write_file(trial.source, version * 7919 % files)
        run = canopy_seconds(trial, ["--replace"] if replaces else [])
        run["rsync"] = command_seconds("rsync", "-ac", *(["--delete"] if replaces else []),
                                       trial.source, trial.folder / "mirror")
        run["cpu_of_rsync"] = run["cpu_seconds"] / run["rsync"]
        if replaces:
            run["link_dest"] = rsync_release_seconds(trial, version)
        rounds.append(run)
    trial.compare([1])
    figures = {name: median(run[name] for run in rounds[-MEASURED_CHANGES:]) for name in rounds[0]}
    return figures | {"receiver_max_mib": trial.receivers[1].memory_mib("VmHWM")}
