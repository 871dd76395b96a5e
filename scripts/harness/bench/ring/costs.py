"""Reads what servers cost from /proc and the bridge, without asking them."""

import re
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from statistics import fmean

from harness.bench.links.network import ByteCounters
from harness.bench.links.systems import Deployment
from harness.bench.ring.testbed import pause
from harness.bench.rounds import Figures
from harness.process import Process

ESTABLISHED = "01"


def wake_ups(process: Process) -> int:
    """The voluntary context switches of all threads."""
    total = 0
    for status in Path(f"/proc/{process.process.pid}/task").glob("*/status"):
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            total += int(re.findall(r"\nvoluntary_ctxt_switches:\s*(\d+)", status.read_text())[0])
    return total


def links(daemon: Process) -> int:
    """The TCP connections between the daemon's host and other hosts."""
    daemon.check_running()
    lines = Path(f"/proc/{daemon.process.pid}/net/tcp").read_text().splitlines()[1:]
    return sum(state == ESTABLISHED and local.split(":")[0] != remote.split(":")[0]
               for _, local, remote, state, *_ in map(str.split, lines))


def log_lines(run: Deployment) -> int:
    """The total of all daemons."""
    return sum(daemon.log.read_bytes().count(b"\n") for daemon in run.daemons.values())


def mean_and_max(name: str, values: Iterable[float]) -> Figures:
    numbers = list(values)
    return {name: round(fmean(numbers), 2), f"busiest_{name}": round(max(numbers), 2)}


def footprint(run: Deployment) -> Figures:
    daemons = run.daemons.values()
    return (mean_and_max("links", map(links, daemons))
            | mean_and_max("memory_mib", (daemon.memory_mib() for daemon in daemons)))


def idle_cost(run: Deployment, seconds: float) -> Figures:
    """Watches the daemons for that long. The figures are per daemon."""
    def totals() -> dict[str, list[float]]:
        daemons = run.daemons.values()
        return {"cpu_ms_per_s": [daemon.cpu_ns() / 1e6 for daemon in daemons],
                "wake_ups_per_s": [wake_ups(daemon) for daemon in daemons],
                "sent_bytes_per_s": list(counters.sent_by_hosts())}

    counters, lines = ByteCounters(run.row), log_lines(run)
    start, before = time.monotonic(), totals()
    pause(seconds, f"watching {len(run.daemons)} idle daemons")
    elapsed_s, after = time.monotonic() - start, totals()
    figures: Figures = {}
    for name in before:
        figures |= mean_and_max(
            name, ((new - old) / elapsed_s for old, new in zip(before[name], after[name])))
    figures["log_lines_per_s"] = round((log_lines(run) - lines) / elapsed_s / len(run.daemons), 3)
    return figures | footprint(run)
