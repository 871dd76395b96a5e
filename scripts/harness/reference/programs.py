"""The daemon's options and the commands, from the programs' help."""

from pathlib import Path

from harness.manuals.help_text import DEFAULT_SOCKET, Command, Entry, read_commands
from harness.reference.markdown import Blocks, code, link, prose, table


def row(entry: Entry) -> tuple[str, str]:
    sockets = f"`{DEFAULT_SOCKET}` or `/tmp/canopy-UID/control.sock`"
    return f"`{entry.term}`", entry.meaning.replace(DEFAULT_SOCKET, sockets)


def options(built: Path) -> Blocks:
    yield ("[Configuration](configuration.md) explains how to set options in the environment or in "
           "a file.")
    for title, entries in read_commands(built / "canopyd", "--help-all")[0].tables.items():
        if title != "Help":
            yield f"## {title}"
            yield table(["Option", "Meaning"], map(row, entries))


def subcommand_row(parent: Command, entry: Entry) -> tuple[str, str]:
    name, *aliases = entry.names
    names = [link(" ".join([*parent.words, name])), *(f"`{alias}`" for alias in aliases)]
    return ", ".join(names), entry.meaning


def subcommand_tables(command: Command) -> Blocks:
    for title, entries in command.tables.items():
        yield table([title, "Purpose"], (subcommand_row(command, entry) for entry in entries
                                         if entry in command.subcommands))


def commands(built: Path) -> Blocks:
    program, *subcommands = read_commands(built / "canopy", "--help")
    yield from subcommand_tables(program)
    yield "## Common options"
    yield table(["Option", "Meaning"], map(row, program.options))
    yield from prose(program.footer)
    for command in subcommands:
        yield f"{'#' * len(command.words)} {' '.join(command.words)}"
        yield from prose(command.summary.rstrip(".") + ".")
        yield code(command.usage)
        own = [entry for entry in command.options if entry not in program.options]
        yield table(["Argument", "Meaning"], map(row, command.tables.get("Positionals", []) + own))
        yield from subcommand_tables(command)
        yield from prose(command.footer)
