"""The fanout-* workers, which take a command per line and answer each with a line of JSON."""

import json
import select
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from harness.bench.benchmark import Skipped
from harness.process import Process, Words

ANSWER_TIMEOUT_S = 60


class Worker(Process):
    """`numbers` become arguments of the form key=integer. It inherits the `descriptors`."""

    def __init__(self, log: Path, command: Words, numbers: Mapping[str, float],
                 descriptors: Sequence[int]) -> None:
        super().__init__(log, [*command, *(f"{key}={int(numbers[key])}" for key in numbers)],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=descriptors)

    def send(self, command: str) -> None:
        assert self.process.stdin
        self.check_running()
        self.process.stdin.write(command.encode() + b"\n")
        self.process.stdin.flush()

    def answer(self, timeout_s: float = ANSWER_TIMEOUT_S) -> Any:
        assert self.process.stdout
        if not select.select([self.process.stdout], [], [], timeout_s)[0]:
            raise self.failure(f"did not answer within {timeout_s:.0f} s")
        if not (line := self.process.stdout.readline()):
            raise self.failure(f"exited with status {self.process.wait()}")
        return json.loads(line)


def optional_worker(programs: Path, library: str) -> Path:
    """The build leaves a worker out if its client library is not installed."""
    if not (path := programs / f"fanout-{library}").exists():
        raise Skipped(f"{path.name} is not built; see scripts/harness/bench/README.md")
    return path


def ask_all(workers: list[Worker], command: str, timeout_s: float = ANSWER_TIMEOUT_S) -> list[Any]:
    """Has the workers execute a command concurrently and returns their answers."""
    for worker in workers:
        worker.send(command)
    return [worker.answer(timeout_s) for worker in workers]


def stop_all(processes: list[Process]) -> None:
    """Waiting for each in turn would let the others start repairs."""
    for each in processes:
        each.process.kill()
    for each in processes:
        each.process.wait()
