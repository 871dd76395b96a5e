"""Messages from one Python process to another.

Both are either peers, or clients of a local daemon.
"""

import json
import os
import subprocess
import sys
from argparse import ArgumentParser
from typing import IO

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.cluster.daemon import Daemon
from harness.command import positive
from harness.errors import Failure
from harness.paths import SOURCE
from harness.process import stop_with_parent

LIBRARY = "../lib/libcanopy.so.1"  # relative to the programs
PACKAGE = "../../../src/python"  # likewise; a baseline's library needs its own
SUBSCRIPTIONS = {"messages": {"flow": "wait"}, "jobs": {"queue_group": "workers"}}
# It ends at an empty message. A loss would raise.
SUBSCRIBER = """
with canopy.Node(**json.loads(sys.argv[1])) as node:
    messages = node.subscribe("rate", **json.loads(sys.argv[2]))
    print(node.address, flush=True)
    count = 0
    for message in messages:
        if not message.data:
            break
        count += 1
    print(json.dumps([count, time.monotonic()]), flush=True)
    sys.stdin.read()
"""
PUBLISHER = """
with canopy.Node(**json.loads(sys.argv[1])) as node:
    count, start, data = 0, time.monotonic(), bytes(64)
    while time.monotonic() < start + float(sys.argv[2]):
        for _ in range(1000):
            node.publish("rate", data)
        count += 1000
    node.publish("rate", b"")
print(json.dumps([count, start]))
"""


def program(case: Case, text: str, *words: object) -> "subprocess.Popen[str]":
    variables = {"CANOPY_LIBRARY": str(case.programs / LIBRARY),
                 "PYTHONPATH": f"{case.programs / PACKAGE}:{SOURCE / 'src/python'}"}
    command = [sys.executable, "-B", "-c", "import json, sys, time, canopy_p2p as canopy" + text]
    process = case.cleanup.enter_context(subprocess.Popen(
        [*command, *map(str, words)], env=os.environ | variables, stdin=subprocess.PIPE,
        stdout=subprocess.PIPE, text=True, preexec_fn=stop_with_parent))
    case.cleanup.callback(process.kill)
    return process


def line_of(output: IO[str] | None) -> str:
    if not output or not (line := output.readline()):
        raise Failure("a Python program has failed")
    return line.strip()


def measure(case: Case) -> Figures:
    client = {}
    if case.system == "clients":
        daemon = case.cleanup.enter_context(Daemon("a", case.folder, case.programs))
        daemon.wait_for_log("control socket")
        client = {"control": str(daemon.control)}
    subscriber = program(case, SUBSCRIBER, json.dumps(client), json.dumps(SUBSCRIPTIONS[case.row]))
    peer = {"join": line_of(subscriber.stdout)}
    publisher = program(case, PUBLISHER, json.dumps(client or peer), case.options.seconds)
    sent, start = json.loads(line_of(publisher.stdout))
    received, end = json.loads(line_of(subscriber.stdout))
    return {"messages_per_s": received / (end - start), "lost": sent - received}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=2, help="time to publish for (2)")


BENCHMARK = Benchmark(__doc__, {"messages": "64-byte messages", "jobs": "a queue group of one"},
                      measure, add_options,
                      systems=lambda row: ["peers", "clients"], programs=["canopyd", LIBRARY],
                      compared="messages_per_s")
