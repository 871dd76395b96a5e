"""Judges the results of scripts/bench-ring, and formats them as text."""

from collections import defaultdict

from harness.bench.rounds import Figures
from harness.tables import format_table

FAULTS_SHOWN = 12

# The name and the figures of one measurement within a row.
Part = tuple[str, Figures]


def has_passed(result: Figures) -> bool:
    return "error" not in result and not any(
        value for figures in result["parts"].values() for name, value in figures.items()
        if name.endswith(("_failed", "_missed")))


def format_parts(parts: dict[str, Figures]) -> str:
    names = dict.fromkeys(name for figures in parts.values() for name in figures)
    return format_table([["", *parts, ""], *(
        [name, *(figures.get(name, "") for figures in parts.values()), ""]
        for name in names if name not in ("problems", "faults"))])


def format_result(result: Figures) -> str:
    """Parts that start with the same figure are the columns of one table."""
    tables: dict[str, dict[str, Figures]] = defaultdict(dict)
    remarks = []
    for part, figures in result["parts"].items():
        tables[next(iter(figures))][part] = figures
        remarks += [f"{part}: {count} client(s) failed: {problem}"
                    for problem, count in figures.get("problems", {}).items()]
        if faults := figures.get("faults"):
            more = ["... --json and --logs have the rest"] if faults[FAULTS_SHOWN:] else []
            remarks.append("\n".join(faults[:FAULTS_SHOWN] + more))
    if "error" in result:
        remarks.append(f"stopped: {result['error']}")
    outage = f", {result['outage_s']:g} s" if "outage_s" in result else ""
    return "\n\n".join([f"{result['row']}, {result['daemons']} daemons{outage}",
                        *map(format_parts, tables.values()), *remarks]) + "\n"
