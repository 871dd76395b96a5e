"""Child processes that write to a log file and never outlive their parent."""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Union, TypeVar

from harness.errors import Failure
from harness.waiting import wait_until

HELD_PORTS_MAX = 256
LOG_TAIL_LINES = 15
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)

Words = Sequence[Union[str, Path]]  # the package's tests also run on Python 3.9
AnyProcess = TypeVar("AnyProcess", bound="Process")

port_holders: list[socket.socket] = []


def stop_with_parent() -> None:
    """Runs in a child, which is then killed when the thread that started it ends in any way."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def suspend(child: "subprocess.Popen[Any]") -> None:
    """Sends SIGSTOP, and waits until all threads have stopped.

    The signal goes to one thread. Until that is scheduled, the others go on serving requests.
    """
    child.send_signal(signal.SIGSTOP)
    stopped = os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT
    wait_until(lambda: child.poll() is not None or os.waitid(os.P_PID, child.pid, stopped),
               f"the process {child.pid} to stop", interval_s=0.001, ignoring=(ChildProcessError,))


def free_port() -> int:
    """A loopback port that refuses connections until a server with SO_REUSEADDR listens on it.

    A socket stays bound to the port, so the kernel does not assign it to another process.
    """
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    port_holders.append(holder)
    if len(port_holders) > HELD_PORTS_MAX:
        port_holders.pop(0).close()
    return int(holder.getsockname()[1])


@atexit.register
def release_ports() -> None:
    while port_holders:
        port_holders.pop().close()


def memory_mib(pid: int, field: str = "VmRSS") -> float:
    """The resident memory of a process, or with the field VmHWM its peak.

    Measure growth with the field RssAnon. It leaves out code pages, which come and go.
    """
    if match := re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text()):
        return int(match[1]) / 1024
    raise Failure(f"the process {pid} has exited")


def machine_cpu_seconds() -> float:
    user, nice, system, _, _, irq, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + soft) / os.sysconf("SC_CLK_TCK")


class Process:
    """Is named after its log. A `with` block starts it and kills it.

    Standard error goes to the log too, unless `error_log` names a file to append it to. The other
    options are those of subprocess.Popen, and can redirect any stream.
    """

    process: "subprocess.Popen[bytes]"

    def __init__(self, log: Path, command: Words, error_log: Path | None = None,
                 **options: Any) -> None:
        self.name = log.stem
        self.log = log
        self.error_log = error_log or log
        self.command = list(command)
        self.options = options
        self.started = False

    def __enter__(self: AnyProcess) -> AnyProcess:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        """A process that is started again continues its log."""
        if not self.started:
            self.log.write_bytes(b"")
        with self.log.open("ab") as log, self.error_log.open("ab") as errors:
            options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": errors}
            self.process = subprocess.Popen(self.command, preexec_fn=stop_with_parent,
                                            **options | self.options)
        self.started = True

    def is_running(self) -> bool:
        return self.started and self.process.poll() is None

    def signal(self, number: int) -> None:
        if self.started and number == signal.SIGSTOP:
            suspend(self.process)
        elif self.started:
            self.process.send_signal(number)

    def kill(self) -> None:
        if self.started:
            self.process.kill()
            self.process.wait()

    def wait_or_kill(self, timeout_s: float) -> bool:
        """Returns whether the process has exited by itself."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(timeout_s)
            return True
        self.kill()
        return False

    def terminate(self, timeout_s: float = 60) -> bool:
        """Returns whether SIGTERM was enough."""
        self.process.terminate()
        return self.wait_or_kill(timeout_s)

    def output(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace")

    def log_tail(self) -> str:
        lines = self.error_log.read_text(encoding="utf-8", errors="replace").splitlines()
        return "\n".join(f"  {self.name}: {line}" for line in lines[-LOG_TAIL_LINES:])

    def failure(self, problem: str) -> Failure:
        """The problem comes last, because a test runner may show only the end."""
        status = self.process.poll() if self.started else None
        ending = f" (killed by signal {-status})" if status and status < 0 else ""
        return Failure(f"the log of {self.name} ends:\n{self.log_tail()}\n"
                       f"{self.name} {problem}{ending}")

    def check_running(self) -> None:
        if not self.is_running():
            raise self.failure(f"exited with status {self.process.returncode}")

    def wait_for_log(self, pattern: str) -> re.Match[str]:
        def search() -> re.Match[str] | None:
            self.check_running()
            return re.search(pattern, self.output())

        return wait_until(search, f"{self.name} to start", 60, 0.01)

    def cpu_ns(self) -> int:
        """User and system time of all threads. The ticks in /proc are too coarse."""
        self.check_running()
        clock = ctypes.c_int()
        if LIBC.clock_getcpuclockid(self.process.pid, ctypes.byref(clock)) != 0:
            raise self.failure("has no CPU clock")
        return time.clock_gettime_ns(clock.value)

    def memory_mib(self, field: str = "VmRSS") -> float:
        self.check_running()
        return memory_mib(self.process.pid, field)
