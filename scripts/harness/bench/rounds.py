"""Runs the systems of a row in turns, and combines the figures of their rounds."""

import subprocess
from argparse import Namespace
from contextlib import ExitStack
from statistics import fmean, median, stdev

from harness.bench.benchmark import FAULTS, Benchmark, Case, Figures, Skipped
from harness.cluster.nats import nats_server
from harness.errors import Failure
from harness.paths import temporary_folder

NATS_SERVERS = ("nats", "nats-3", "jetstream")
OTHER_SYSTEMS = (*NATS_SERVERS, "zenoh", "tcp", "libtorrent", "sql")
OLD = "old-"  # before the name of a system that runs the programs of --baseline


def run_once(benchmark: Benchmark, options: Namespace, row: str, system: str,
             number: int) -> Figures:
    if system in NATS_SERVERS and not nats_server():
        return {"skipped": "nats-server is not installed"}
    with temporary_folder(options.directory) as folder, ExitStack() as cleanup:
        logs = options.logs / f"{row}-{system}-{number}" if options.logs else folder
        logs.mkdir(parents=True, exist_ok=True)
        programs = options.baseline if system.startswith(OLD) else options.bin
        case = Case(options, row, system.removeprefix(OLD), number, programs, folder, logs, cleanup)
        case.say("running")
        try:
            figures = benchmark.measure(case)
        except Skipped as reason:
            figures = {"skipped": str(reason)}
        except (Failure, OSError, subprocess.SubprocessError) as error:
            figures = {"error": str(error)}
    return figures


def combine(runs: list[Figures]) -> Figures:
    """Totals of faults, and medians of other figures. One that a round lacks becomes None."""
    for run in runs:
        if "error" in run or "skipped" in run:
            return run
    result: Figures = {}
    for name in dict.fromkeys(name for run in runs for name in run):
        values = [run[name] for run in runs if run.get(name) is not None]
        if name == "failures":
            result[name] = [text for texts in values for text in texts]
        elif name.endswith((*FAULTS, "evictions")):
            result[name] = sum(values)
        else:
            result[name] = median(values) if len(values) == len(runs) else None
    return result


def compare(runs: list[Figures], others: list[Figures], name: str) -> Figures:
    """Ratios are taken within each round, in which both systems met the same conditions."""
    if not all(run.get(name) for run in (*runs, *others)):
        return {}
    ratios = [run[name] / other[name] for run, other in zip(runs, others)]
    figures = {"ratio": median(ratios)}
    if len(ratios) > 1:
        figures["ratio_mean"] = fmean(ratios)
        figures["ratio_standard_error"] = stdev(ratios) / len(ratios) ** 0.5
    return figures


def run_row(benchmark: Benchmark, options: Namespace, row: str) -> list[Figures]:
    """Returns a result for each system. Ratios refer to the first one."""
    offered = benchmark.systems(row)
    systems = [system for system in options.systems or offered if system in offered]
    if options.baseline:
        systems = [OLD + system for system in systems if system not in OTHER_SYSTEMS] + systems
    runs: dict[str, list[Figures]] = {system: [] for system in systems}
    for number in range(1, options.rounds + 1):
        # The order alternates, so that a drift in the machine's speed favours no system.
        for system in list(runs) if number % 2 else reversed(runs):
            runs[system].append(run_once(benchmark, options, row, system, number))
    results: list[Figures] = [{"row": row, "system": system, **combine(own), "rounds": own}
                              for system, own in runs.items()]
    for result in results[1:]:
        result |= compare(result["rounds"], results[0]["rounds"], benchmark.compared)
    return results


def has_passed(result: Figures, faults: tuple[str, ...] = FAULTS) -> bool:
    """Another system's faults are only figures, but each of its runs must finish."""
    is_faulty = any(value for name, value in result.items() if name.endswith((*faults, "failures")))
    return "error" not in result and (result["system"] in OTHER_SYSTEMS or not is_faulty)
