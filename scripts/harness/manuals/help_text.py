"""Reads the commands and options of a program from its help."""

import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

DEFAULT_SOCKET = "$XDG_RUNTIME_DIR/canopy/control.sock"
TABLE = re.compile(r"^(\S.*):\n((?:  .*\n)+)", re.MULTILINE)
# A row that lists an option, or a command with its other names.
ROW = re.compile(r"  (-|[a-z][-a-z]*(, [-a-z]+)*\s{2,}[A-Z])")


@dataclass
class Entry:
    """An option, positional argument or subcommand."""

    term: str
    meaning: str

    @property
    def names(self) -> list[str]:
        return self.term.replace(", ", ",").split()[0].split(",")

    @property
    def value(self) -> str:
        """The placeholder of its value; empty for a flag."""
        return "".join(self.term.replace(", ", ",").split()[1:2])


@dataclass
class Command:
    words: tuple[str, ...]
    summary: str
    usage: str
    tables: dict[str, list[Entry]]
    footer: str

    @property
    def options(self) -> list[Entry]:
        return [entry for table in self.tables.values() for entry in table
                if entry.term.startswith("-")]

    @property
    def subcommands(self) -> list[Entry]:
        return [entry for title, table in self.tables.items() for entry in table
                if title != "Positionals" and not entry.term.startswith("-")]


def output_of(program: Path, *arguments: str) -> str:
    return subprocess.check_output([program, *arguments], text=True, timeout=60)


def parse_entry(text: str) -> Entry:
    # CLI11 puts a single space after a term of 27 characters.
    text = re.sub(r"^((?:(?!  ).){27}) (?=[A-Z][a-z])", r"\1  ", text)
    term, *meaning = re.split(r"\s{2,}", text.strip())
    return Entry(term.replace(" REQUIRED", ""), " ".join(meaning))


def parse_help(words: tuple[str, ...], text: str) -> Command:
    text = re.sub(r"\S+/control\.sock", DEFAULT_SOCKET, text)
    found = [table for table in TABLE.finditer(text)
             if table[1] in ("Positionals", "Subcommands") or ROW.match(table[2])]
    tables: dict[str, list[Entry]] = {}
    for table in found:
        rows = re.split(r"^  (?=\S)", table[2], flags=re.MULTILINE)[1:]
        tables.setdefault(table[1], []).extend(map(parse_entry, rows))
    summary, _, usage = text[:found[0].start()].partition("Usage: ")
    return Command(words, " ".join(summary.split()), usage.strip() or f"{words[0]} [OPTIONS]",
                   tables, text[found[-1].end():].strip("\n"))


def read_commands(program: Path, flag: str, *words: str) -> list[Command]:
    """The command and all below it, each before its subcommands."""
    commands = [parse_help((program.name, *words), output_of(program, *words, flag))]
    for entry in commands[0].subcommands:
        commands += read_commands(program, flag, *words, entry.names[0])
    return commands
