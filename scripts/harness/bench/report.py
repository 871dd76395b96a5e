"""Formats the results of a row as a table, with a column for each system."""

from harness.bench.benchmark import Figures
from harness.tables import format_table

FAILURES_SHOWN = 12
OUTCOMES = ("skipped", "error")
NOT_NUMBERS = ("row", "system", "rounds", "failures", *OUTCOMES)


def format_number(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.4g}"


def remarks(result: Figures) -> list[str]:
    failures = result.get("failures", [])
    texts = [f"{outcome}: {result[outcome]}" for outcome in OUTCOMES if outcome in result]
    texts += failures[:FAILURES_SHOWN]
    if len(failures) > FAILURES_SHOWN:
        texts.append(f"--json lists all {len(failures)} failures")
    return [f"  {result['system']}: {text}" for text in texts]


def format_row(heading: str, results: list[Figures]) -> str:
    table = [["", *(result["system"] for result in results), ""]]
    for name in dict.fromkeys(name for result in results for name in result):
        if name not in NOT_NUMBERS:
            table.append([f"  {name}", *(format_number(each.get(name)) for each in results), ""])
    return "\n".join([heading, format_table(table),
                      *(text for result in results for text in remarks(result)), ""])
