"""Describes the command line of any version: flags, JSON fields and exit statuses."""

import json

from compat_support import (CURRENT, FIFTH_RELEASE, FIRST_RELEASE, FOURTH_RELEASE, GATEWAY,
                            SIXTH_RELEASE, THIRD_RELEASE, field_types, flags_in, is_at_least, run,
                            start_peer, temporary_ring)
from databases import Databases
from harness.manuals.help_text import parse_help
from received_files import KEEPING, receiver

# Run in this order against one daemon, each with its exit status.
COMMANDS = {
    "status": 0, "ring": 0, "route --group g": 0, "create g --mode ordered": 0, "access g": 0,
    "queue create q": 0, "queue send q text --attribute k=v": 0, "queue ls": 0, "queue stats q": 0,
    "queue peek q": 0, "queue receive q --delete": 0, "bridge add g q": 0, "bridge list": 0,
    "publish g text --header k=v": 0, "publish g text --ack members": 0, "groups": 0, "tree g": 0,
    "members g": 0, "create g --mode best-effort": 1, "queue stats missing": 1, "delete g": 0,
}
# These follow in later releases. {folder}, {default} and {big} are a directory and two databases.
LATER_COMMANDS = {
    "status --counters": 0, "doctor": 0, "token": 0, "backup {folder}/backup": 0,
    "ca init {folder}/ca": 0, "ca issue {folder}/ca b": 0, "ca list {folder}/ca": 0,
    "ca revoke {folder}/ca b": 0,
    "create d --mode durable --max-age 1d --max-size 1MiB": 0, "publish d text --header k=v": 0,
    "join d --from earliest --consumer c --count 1": 0, "history d": 0, "history d --forget c": 0,
    "join d --from 9": 1, "history missing": 1,
    "topic create t": 0, "topic subscribe t sqs q --raw": 0, "topic publish t text": 0,
    "topic ls": 0, "topic ls t": 0, "topic stats t": 0, "topic stats missing": 1, "topic rm t": 0,
    "storage attach {default} --partitions 1 --storage-allow-unreplicated": 0,
    "storage add big {big} --partitions 1": 0, "storage weight big 2": 0,
    "storage zone big west": 0, "storage pin 111122223333 big": 0, "storage ls": 0,
    "storage unpin 111122223333": 0, "queue migrate q --to big": 0, "queue where q": 0,
    "storage rm big": 1, "storage drain big": 0, "storage rebuild": 0, "queue purge q": 0,
    "queue rm q": 0,
}
THIRD_RELEASE_COMMANDS = {
    "create s --mode durable --subjects s.>": 0, "publish s.eu text --id 1": 0,
    "publish s.eu again --id 1": 0, "join s --from earliest --filter s.eu --until-end": 0,
    "create s --mode durable --max-age 1d": 0, "retention s --max-age 2d": 0, "history s": 0,
    "groups --all": 0, "peers": 0, "purge s": 0, "purge g": 1, "call members s": 0,
}
# A receiver of the group f runs beside these.
FOURTH_RELEASE_COMMANDS = {
    "publish s.eu text --require-storage": 0, "publish g text --require-storage": 1,
    "join s --no-positions --last": 2, "token --rights watch,work:jobs,inspect": 0,
    "ca issue {folder}/ca c --alt-name c.example": 0,
    "queue create w": 0, "queue send w text": 0, "queue work w --exec true --count 1": 0,
    "file send f {folder}/ca/ca.pem": 0, "file status f": 0, "file send f {folder}/missing": 1,
    "file receive f --into {folder}/late --count 1": 0,
    "file receive f --into {folder}/small --count 1 --max-size 1": 1,
}
# A receiver of the group v keeps versions.
FIFTH_RELEASE_COMMANDS = {
    "top nothing.*": 0, "token --rights queue:jobs-*": 0, "join d --from earliest --until 1": 0,
    "queue send w text --delay 0s": 0, "queue work w --exec true --count 1 --grace 1s": 0,
    "storage forget peer:a": 1,
    "file send v {folder}/ca --replace --exclude *.key --times --sparse --wait-exec": 0,
    "file send v {folder}/ca --replace --dry-run": 0,
    "file send v {folder}/ca --replace --wait-exec": 0, "file activate v --wait-exec": 0,
    "file status v --verify --require 1": 0, "file withdraw v ca": 0, "file withdraw v missing": 1,
}
# A receiver of the group h has a file of its own in "ca".
SIXTH_RELEASE_COMMANDS = {
    "create k --flow drop": 0, "publish k unheard --key a": 0, "call access k": 0,
    "queue create k.fifo --fifo": 0, "bridge add k k.fifo --by-key": 0, "call bridges": 0,
    "join k --at-most-once": 2, "publish s.eu filtered": 0,
    "join s --consumer eu --filter s.eu --from earliest --count 1": 0, "call history s": 0,
    "file send h {folder}/ca --replace --dry-run": 0, "file send h {folder}/ca --replace": 0,
    "file receive h --into {folder}/majority --allow-replace --until-current --require-majority": 0,
}
DISCARDING_COMMAND = "file send h {folder}/ca --replace --discard-changes"


def help_of(programs, program, *command):
    short = run(programs / program, *command, "--help")
    return run(programs / program, *command, "--help-all") if "--help-all" in short else short


def list_flags(programs, program, *command):
    """The flags of a command and, recursively, of its subcommands."""
    text = help_of(programs, program, *command)
    flags = {" ".join([program, *command]): " ".join(flags_in(text))}
    for entry in parse_help((program, *command), text).subcommands:
        for name in entry.names:
            flags |= list_flags(programs, program, *command, name)
    return flags


def fields_of(client, commands, **values):
    fields = {}
    for command, status in commands.items():
        output = client.run("--json", *(word.format(**values) for word in command.split()),
                            status=status)
        objects = [json.loads(line) for line in output.splitlines()]
        fields[command] = field_types(objects[0] if len(objects) == 1 else objects)
    return fields


def list_json_fields(programs, release):
    """The type of each field that the commands of a release print."""
    if release == FIRST_RELEASE:
        with temporary_ring() as ring:
            return fields_of(start_peer(ring, programs, "a", GATEWAY), COMMANDS)
    commands = COMMANDS | LATER_COMMANDS
    if is_at_least(release, THIRD_RELEASE):
        commands |= THIRD_RELEASE_COMMANDS
    with Databases() as databases, temporary_ring() as ring:
        client = start_peer(ring, programs, "a", GATEWAY, databases.prefix)
        fields = fields_of(client, commands, folder=ring.folder, **databases.URLS)
        if is_at_least(release, FOURTH_RELEASE):
            with receiver(client, "f", ring.folder / "received"):
                fields |= fields_of(client, FOURTH_RELEASE_COMMANDS, folder=ring.folder)
        if is_at_least(release, FIFTH_RELEASE):
            with receiver(client, "v", ring.folder / "versions", *KEEPING, "--exec", "true"):
                fields |= fields_of(client, FIFTH_RELEASE_COMMANDS, folder=ring.folder)
        if is_at_least(release, SIXTH_RELEASE):
            (ring.folder / "host/ca").mkdir(parents=True)
            (ring.folder / "host/ca/own").touch()
            with receiver(client, "h", ring.folder / "host", *KEEPING):
                fields |= fields_of(client, SIXTH_RELEASE_COMMANDS, folder=ring.folder)
                if programs == CURRENT:
                    fields |= fields_of(client, {DISCARDING_COMMAND: 0}, folder=ring.folder)
        return fields
