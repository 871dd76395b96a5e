"""What a benchmark declares, and what scripts/bench gives it for each run."""

from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.command import say

# Numbers by name. The entry `failures` may list texts, which say what went wrong.
Figures = dict[str, Any]

# The endings of the names of figures that count faults. They are added up over the rounds.
FAULTS = ("lost", "pending", "duplicates", "reordered", "malformed", "failed", "missed")


class Skipped(Exception):
    """A system to compare with is not installed. The message names what is missing."""


@dataclass(frozen=True)
class Case:
    """One run of one system in one row."""

    options: Namespace
    row: str
    system: str
    round: int  # counts from 1
    programs: Path
    folder: Path  # is empty at first, and deleted after the run
    logs: Path
    cleanup: ExitStack  # is closed after the run

    def say(self, progress: str) -> None:
        say(f"{self.row}, {self.system}, round {self.round} of {self.options.rounds}: {progress}")


@dataclass(frozen=True)
class Benchmark:
    description: str  # its first line appears in the list of benchmarks
    rows: Mapping[str, str]  # the title of each row
    measure: Callable[[Case], Figures]  # may raise Failure or Skipped
    add_options: Callable[[ArgumentParser], None]
    systems: Callable[[str], Sequence[str]] = lambda row: ["canopy"]
    programs: Sequence[str] = ("canopyd", "canopy")  # that --bin must have
    compared: str = ""  # the figure whose ratio between the systems is shown
    faults: tuple[str, ...] = FAULTS  # those that fail the benchmark
    # If this is set, the benchmark needs root and runs in namespaces of its own.
    uses_test_bed: bool = False
    check: Callable[[Namespace], None] = lambda options: None  # raises Failure before any run
    finish: Callable[[Namespace, list[Figures]], None] = lambda options, results: None
