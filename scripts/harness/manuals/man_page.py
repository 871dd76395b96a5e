"""Formats a program's help as a man page."""

import re

from harness.manuals.help_text import Command, Entry
from harness.manuals.sections import SECTIONS

ESCAPES = str.maketrans({"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti"})


def roff(text: str) -> str:
    return re.sub(r"^\.", r"\\&.", text.translate(ESCAPES), flags=re.MULTILINE)


def entry_lines(entries: list[Entry]) -> list[str]:
    return [f".TP\n\\fB{roff(entry.term)}\\fR\n{roff(entry.meaning)}" for entry in entries]


def footer_lines(footer: str) -> list[str]:
    """Prose is filled. Tables and examples keep their lines."""
    lines = []
    for paragraph in filter(None, footer.split("\n\n")):
        prose = "  " not in paragraph and paragraph.endswith(".")
        lines += [".PP", roff(paragraph)] if prose else [".PP", ".nf", roff(paragraph), ".fi"]
    return lines


def man_page(commands: list[Command], section: int, version: str) -> str:
    program, *subcommands = commands
    name = program.words[0]
    purpose = program.summary.removeprefix(name).lstrip(": ").split(". ")[0]
    lines = [f'.TH {name.upper()} {section} "" "{version}" "Canopy Manual"', ".nh", ".ad l",
             ".SH NAME", roff(f"{name} - {purpose}"), ".SH SYNOPSIS", roff(program.usage),
             ".SH DESCRIPTION", roff(program.summary), *footer_lines(program.footer)]
    for title, entries in program.tables.items():
        heading = f"Commands: {title}" if entries[0] in program.subcommands else title
        lines += [f".SH {roff(heading.upper())}", *entry_lines(entries)]
    for command in subcommands:
        lines += [f".SS {roff(command.usage)}", roff(command.summary)]
        for entries in command.tables.values():
            lines += entry_lines([entry for entry in entries if "--help" not in entry.names])
        lines += footer_lines(command.footer)
    for title, entries in SECTIONS[name].items():
        lines += [f".SH {title.upper()}", *entry_lines(entries)]
    other = ".BR canopyd (8)" if name == "canopy" else ".BR canopy (1)"
    return "\n".join([*lines, ".SH SEE ALSO", other, ""])
