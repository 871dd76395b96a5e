"""Starts, queries and stops the processes of one benchmark run."""

import ctypes
import json
import re
import select
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

from harness.demo.local_ring import LIBC, Failure, stop_with_parent

TIMEOUT_S = 60
POLL_S = 0.01

T = TypeVar("T")


def wait_until(condition: Callable[[], T | None], what: str) -> T:
    deadline = time.monotonic() + TIMEOUT_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {TIMEOUT_S} s waiting for {what}")
        time.sleep(POLL_S)
    return result


class Process:
    """A child process whose output goes to a log file unless it is redirected."""

    def __init__(self, log: Path, command: Sequence[str | Path], **redirections: Any) -> None:
        self.name = log.stem
        self.log = log
        with log.open("wb") as file:
            streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
            streams.update(redirections)
            self.child = subprocess.Popen(command, preexec_fn=stop_with_parent, **streams)

    def failure(self, problem: str) -> Failure:
        tail = self.log.read_text(errors="replace").splitlines()[-5:]
        return Failure("\n    ".join([f"{self.name} {problem}", *tail]))

    def check_running(self) -> None:
        if self.child.poll() is not None:
            raise self.failure(f"exited with status {self.child.returncode}")

    def wait_for_log(self, pattern: str) -> re.Match[str]:
        def search() -> re.Match[str] | None:
            self.check_running()
            return re.search(pattern, self.log.read_text(errors="replace"))

        return wait_until(search, f"{self.name} to start")

    def send(self, command: str) -> None:
        assert self.child.stdin
        self.check_running()
        self.child.stdin.write(command.encode() + b"\n")
        self.child.stdin.flush()

    def answer(self, timeout_s: float = TIMEOUT_S) -> Any:
        assert self.child.stdout
        if not select.select([self.child.stdout], [], [], timeout_s)[0]:
            raise self.failure(f"did not answer within {timeout_s:.0f} s")
        if not (line := self.child.stdout.readline()):
            raise self.failure(f"exited with status {self.child.wait()}")
        return json.loads(line)

    def cpu_ns(self) -> int:
        """User and system time of all threads. The ticks in /proc are too coarse."""
        self.check_running()
        clock = ctypes.c_int()
        if LIBC.clock_getcpuclockid(self.child.pid, ctypes.byref(clock)) != 0:
            raise self.failure("has no CPU clock")
        return time.clock_gettime_ns(clock.value)

    def peak_memory_mib(self) -> float:
        match = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.child.pid}/status").read_text())
        if not match:
            raise self.failure("has exited")
        return int(match[1]) / 1024


def ask_all(workers: list[Process], command: str, timeout_s: float = TIMEOUT_S) -> list[Any]:
    """Has the workers execute a command concurrently and returns their answers."""
    for worker in workers:
        worker.send(command)
    return [worker.answer(timeout_s) for worker in workers]


def stop_all(processes: list[Process]) -> None:
    for process in processes:
        process.child.kill()
    for process in processes:
        process.child.communicate()
