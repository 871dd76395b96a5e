"""Describes the command line of either version: flags, JSON fields and exit statuses."""

import re

from compat_support import GATEWAY, flags_in, leaves, run, start_peer, temporary_ring

# Run in this order against one daemon, each with its exit status.
COMMANDS = {
    "status": 0, "ring": 0, "route --group g": 0, "create g --mode ordered": 0, "access g": 0,
    "queue create q": 0, "queue send q text --attribute k=v": 0, "queue ls": 0, "queue stats q": 0,
    "queue peek q": 0, "queue receive q --delete": 0, "bridge add g q": 0, "bridge list": 0,
    "publish g text --header k=v": 0, "publish g text --ack members": 0, "groups": 0, "tree g": 0,
    "members g": 0, "create g --mode best-effort": 1, "queue stats missing": 1, "delete g": 0,
}


def list_flags(programs, program, *command):
    """The flags of a command and, recursively, of its subcommands."""
    text = run(programs / program, *command, "--help")
    flags = {" ".join([program, *command]): " ".join(flags_in(text))}
    section = text.partition("Subcommands:\n")[2].partition("\n\n")[0]
    for names in re.findall(r"^  ([-\w]+(?:, [-\w]+)*)", section, re.MULTILINE):
        for name in names.split(", "):
            flags |= list_flags(programs, program, *command, name)
    return flags


def list_json_fields(programs):
    """The type of each field that the commands print."""
    with temporary_ring() as ring:
        client = start_peer(ring, programs, "a", GATEWAY)
        return {command: {path: type(value).__name__ for path, value
                          in leaves(client.json(*command.split(), status=status)).items()}
                for command, status in COMMANDS.items()}
