"""Formats figures as text."""

from collections.abc import Iterable, Mapping
from typing import Any


def format_table(rows: Iterable[Iterable[object]]) -> str:
    """The first column holds names, the last one remarks, and those between them figures."""
    texts = [list(map(str, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(*texts)]
    return "\n".join(
        "  ".join([name.ljust(widths[0]), *map(str.rjust, figures, widths[1:]), remark]).rstrip()
        for name, *figures, remark in texts)


def format_figures(figures: Mapping[str, Any], form: str = "") -> str:
    """One line for each figure, which is formatted with the specification `form`."""
    return "\n".join(f"{name:{max(map(len, figures))}}  {value:{form}}"
                     for name, value in figures.items())
