"""Readers of a group with --keep-last, beside the key-value store of nats-server.

The same pipelined NATS client writes 100-byte values to both. Canopy syncs every commit, and
JetStream's file store does not.
"""

import os
import socket
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections.abc import Sequence
from pathlib import Path

from harness.bench.benchmark import Benchmark, Case, Figures, Skipped
from harness.bench.python import LIBRARY, PACKAGE
from harness.clients.jetstream import JetStream
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats, nats_server
from harness.command import COUNT
from harness.errors import Failure
from harness.process import Process, memory_mib, stop_with_parent
from harness.waiting import wait_until

NAMES = {"200-names": 200, "100000-names": 100_000, "updates": 200}
UPDATES_OF_A_NAME = 10
WATCHERS = 50
UPDATES = 20_000
IN_FLIGHT = 1000
PYTHON_WATCHER = """import os, sys, threading, time, canopy_p2p as canopy
start, ended = time.monotonic(), threading.Event()
with canopy.Node(control=sys.argv[1]) as node:
    flags = node.watch("flags", on_change=lambda name, _: name == "flags.end" and ended.set(),
                       timeout=None)
    print("caught up", len(flags), time.monotonic() - start, file=sys.stderr, flush=True)
    ended.wait()
    os._exit(0)  # The interpreter's clean-up is no part of an update's way.
"""


class Writer:
    def __init__(self, server: Process, connection: socket.socket, prefix: bytes) -> None:
        self.server = server
        self.connection = connection
        self.prefix = prefix

    def write(self, keys: Sequence[bytes]) -> None:
        """Returns when all values are stored."""
        for first in range(0, len(keys), IN_FLIGHT):
            block = keys[first:first + IN_FLIGHT]
            self.connection.sendall(b"".join(
                b"PUB %s%s reply 100\r\n%s\r\n" % (self.prefix, key, b"v" * 100) for key in block))
            answers = b""
            while answers.count(b"}\r\n") < len(block):
                if not (data := self.connection.recv(1 << 18)) or b'"error"' in data:
                    raise Failure(f"a value was not stored: {data[:200]!r}")
                if b"PING" in data:
                    self.connection.sendall(b"PONG\r\n")
                answers += data


def start_nats(case: Case) -> tuple[Writer, list[object]]:
    """Returns the writer, and the command of a watcher."""
    watcher = case.programs / "fanout-watch_nats"
    if not nats_server() or not watcher.exists():
        raise Skipped("nats-server and libnats")
    settings = f'{RAISED_LIMITS}jetstream {{ store_dir: "{case.folder}" }}'
    server = case.cleanup.enter_context(Nats(case.folder, settings))
    port = server.port()
    client = JetStream(port)
    case.cleanup.enter_context(client.socket)
    client.request("STREAM.CREATE.KV_flags", {
        "name": "KV_flags", "subjects": ["$KV.flags.>"], "storage": "file", "discard": "new",
        "max_msgs_per_subject": 1, "allow_rollup_hdrs": True, "deny_delete": True})
    return Writer(server, client.socket, b"$KV.flags."), [watcher, f"nats://127.0.0.1:{port}"]


def start_canopy(case: Case, messages: int) -> tuple[Writer, list[object]]:
    daemon = case.cleanup.enter_context(Daemon("a", case.folder, case.programs, [
        "--data", case.folder / "data", "--gateway", ANY_PORT, "--nats", ANY_PORT,
        "--nats-allow-anonymous"]))
    port = int(daemon.wait_for_log(r"nats://\S+:(\d+)")[1])
    wait_until(lambda: daemon.succeeds("create", "flags", "--mode", "durable", "--subjects",
                                       "flags.>", "--keep-last"), "the group")
    connection = case.cleanup.enter_context(socket.create_connection(("127.0.0.1", port), 60))
    connection.sendall(b'CONNECT {"verbose":false}\r\nSUB reply 1\r\nPING\r\n')
    with connection.makefile("rb", buffering=0) as lines:
        while lines.readline() not in (b"PONG\r\n", b""):
            pass
    commands: dict[str, list[object]] = {
        "command": [*daemon.client("join", "flags", "--last", "--count", messages)],
        "python": [sys.executable, "-B", "-c", PYTHON_WATCHER, daemon.control],
        "cpp": [case.programs / "fanout-watch_canopy", daemon.control]}
    return Writer(daemon, connection, b"flags."), commands[case.system]


def start_watcher(case: Case, command: list[object],
                  names: int) -> "tuple[subprocess.Popen[str], float]":
    """Returns when it is current, with the seconds that this has taken."""
    variables = {"CANOPY_LIBRARY": str(case.programs / LIBRARY),
                 "PYTHONPATH": str(case.programs / PACKAGE)}
    start = time.monotonic()
    process = case.cleanup.enter_context(subprocess.Popen(
        [*map(str, command)], env=os.environ | variables, stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE, text=True, preexec_fn=stop_with_parent))
    case.cleanup.callback(process.kill)
    line = ""
    for line in process.stderr or ():
        if line.endswith(": caught up\n"):  # The command's time includes the start of its process.
            return process, time.monotonic() - start
        if line.startswith(f"caught up {names} "):
            return process, float(line.split()[-1])
        if line.startswith("caught up"):
            break
    raise Failure(f"a watcher has not got all names: {line.strip()}")


def measure(case: Case) -> Figures:
    names = case.options.names or NAMES[case.row]
    keys = [b"%d" % number for number in range(names)]
    updates = [keys[number % names] for number in range(case.options.updates)] + [b"end"]
    writer, command = (start_nats(case) if case.system == "nats"
                       else start_canopy(case, names + len(updates)))
    writer.write(keys * case.options.versions)
    if case.row != "updates":
        before_mib = writer.server.memory_mib()
        Path(f"/proc/{writer.server.process.pid}/clear_refs").write_text("5")  # resets the peak
        reader, seconds = start_watcher(case, command, names)
        return {"current_ms": 1000 * seconds, "per_s": names / seconds,
                "server_added_mib": writer.server.memory_mib("VmHWM") - before_mib,
                "reader_mib": memory_mib(reader.pid, "VmHWM")}
    watchers = [start_watcher(case, command, names)[0] for _ in range(WATCHERS)]
    start = time.monotonic()
    writer.write(updates)
    if any([watcher.wait() for watcher in watchers]):
        raise Failure("a watcher has failed")
    return {"per_s": len(updates) / (time.monotonic() - start)}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--names", type=COUNT, help="replaces each row's number of names")
    parser.add_argument("--versions", type=COUNT, default=UPDATES_OF_A_NAME,
                        help=f"that each name has had ({UPDATES_OF_A_NAME})")
    parser.add_argument("--updates", type=COUNT, default=UPDATES,
                        help=f"in the row `updates` ({UPDATES})")


BENCHMARK = Benchmark(
    __doc__,
    {row: f"updates that reach {WATCHERS} watchers" if row == "updates"
     else f"a new reader of {names:,} names with {UPDATES_OF_A_NAME} updates each"
     for row, names in NAMES.items()},
    measure, add_options, systems=lambda row: ["nats", "cpp", "python", "command"],
    compared="per_s")
