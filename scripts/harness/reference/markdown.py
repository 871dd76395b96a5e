"""Formats plain text as Markdown."""

import itertools
import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence

# Headings, paragraphs, tables and code. Empty blocks are left out of the page.
Blocks = Iterator[str]


def escape(text: str) -> str:
    """Text between backticks stays as it is."""
    return re.sub(r"(`[^`]*`)|[*<\\]", lambda found: found[1] or "\\" + found[0], text)


def anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


def link(heading: str) -> str:
    return f"[`{heading}`](#{anchor(heading)})"


def code(text: str, language: str = "text") -> str:
    return f"```{language}\n" + textwrap.dedent(text).strip("\n") + "\n```"


def prose(text: str, language: str = "text") -> Blocks:
    """Paragraphs with indentation or columns become code, so that they keep their layout."""
    for has_layout, paragraphs in itertools.groupby(text.split("\n\n"), lambda each: "  " in each):
        part = "\n\n".join(paragraphs)
        yield code(part, language) if has_layout else escape(part.strip())


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Without rows, the result is empty."""
    def line(cells: Sequence[str]) -> str:
        texts = (escape(" ".join(cell.split())).replace("|", r"\|") for cell in cells)
        return f"| {' | '.join(texts)} |"

    lines = [line(row) for row in rows]
    return "\n".join([line(titles), "|---" * len(titles) + "|", *lines]) if lines else ""
