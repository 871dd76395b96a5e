"""Runs tools/bench/delay-router, which connects the hosts of a row that has delay or loss."""

import itertools
import subprocess
from collections.abc import Iterable
from pathlib import Path

from harness.bench.links.rows import Row
from harness.errors import Failure, NotAllowed
from harness.paths import RELEASE_BIN
from harness.process import Process

PROGRAM = "delay-router"


class Router(Process):
    """Falls back on this tree's program, so that `programs` may hold an earlier release."""

    def __init__(self, row: Row, programs: Path, folder: Path) -> None:
        found = [each / PROGRAM for each in (programs, RELEASE_BIN) if (each / PROGRAM).exists()]
        if not found:
            raise Failure(f"{programs / PROGRAM} is missing: build the target {PROGRAM}")
        # A late router would add delay of its own.
        super().__init__(folder / "router.log", ["nice", "-n", "-10", found[0], str(row.hosts)],
                         stdin=subprocess.PIPE)
        self.row = row

    def start(self) -> None:
        super().start()
        try:
            self.wait_for_log("ready")
        except Failure as failure:
            raise NotAllowed(str(failure)) from failure
        self.configure(self.row)

    def send(self, commands: Iterable[str]) -> None:
        assert self.process.stdin
        self.process.stdin.write("".join(command + "\n" for command in commands).encode())
        self.process.stdin.flush()

    def configure(self, row: Row) -> None:
        self.send(f"downlink {host} {row.rate}" for host in range(row.hosts))
        self.send(f"path {one} {other} {row.round_trip_ms(one, other) * 500:.0f} {row.loss / 100}"
                  for one, other in itertools.permutations(range(row.hosts), 2))

    def cut_off(self, host: int) -> None:
        self.send(f"path {host} {other} 0 1\npath {other} {host} 0 1"
                  for other in range(self.row.hosts))
