"""The rows of scripts/bench-python."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Callable
from statistics import median
from typing import IO, Any

from harness.bench.rounds import Figures, medians, take_turns
from harness.cluster.daemon import Daemon
from harness.errors import Failure
from harness.paths import SOURCE, temporary_folder
from harness.process import Process, stop_with_parent
from harness.waiting import wait_until

# It ends at an empty message. A loss would raise.
SUBSCRIBER = """
with canopy.Node(**json.loads(sys.argv[1])) as node:
    messages = node.subscribe("rate", flow="wait")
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
SENDER = """
with canopy.Node(join=sys.argv[1]) as node:
    start = time.monotonic()
    node.send_files(sys.argv[2], sys.argv[3], require=1)
    print(time.monotonic() - start)
"""


def python(options: Namespace, *words: object, **more: Any) -> "subprocess.Popen[str]":
    variables = {"CANOPY_LIBRARY": str(options.bin.parent / "lib/libcanopy.so.1"),
                 "PYTHONPATH": str(SOURCE / "src/python")}
    return subprocess.Popen([sys.executable, "-B", *map(str, words)], env=os.environ | variables,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                            preexec_fn=stop_with_parent, **more)


def program(options: Namespace, text: str, *words: object) -> "subprocess.Popen[str]":
    return python(options, "-c", "import json, sys, time, canopy_p2p as canopy" + text, *words)


def line_of(output: IO[str] | None) -> str:
    if not output or not (line := output.readline()):
        raise Failure("a Python program has failed")
    return line.strip()


def messages(options: Namespace) -> Figures:
    def rate(client: dict[str, str]) -> float:
        with program(options, SUBSCRIBER, json.dumps(client)) as subscriber:
            address = line_of(subscriber.stdout)
            connection = json.dumps(client or {"join": address})
            with program(options, PUBLISHER, connection, options.seconds) as publisher:
                sent, start = json.loads(line_of(publisher.stdout))
            received, end = json.loads(line_of(subscriber.stdout))
        if received != sent:
            raise Failure(f"{received} of {sent} messages have arrived")
        return float(received / (end - start))

    with temporary_folder() as folder, Daemon("a", folder, options.bin) as daemon:
        wait_until(daemon.has_announced_its_address, "the daemon's address")
        modes: dict[str, dict[str, str]] = {"peer": {}, "client": {"control": str(daemon.control)}}
        runs = take_turns(modes, options.rounds, lambda mode: rate(modes[mode]), reversing=True)
    return {"per_second": round(median(runs["peer"])),
            "client_per_second": round(median(runs["client"])),
            "ratio": round(median(a / b for a, b in zip(runs["client"], runs["peer"])), 2)}


def files(options: Namespace) -> Figures:
    with temporary_folder() as folder:
        source, into = folder / "weights", folder / "into"
        with source.open("wb") as file:
            for _ in range(options.megabytes):
                file.write(os.urandom(1_000_000))
        os.sync()

        def seconds(sender: str) -> float:
            with Daemon("a", folder, options.bin) as first:
                wait_until(first.has_announced_its_address, "the daemon's address")
                with (Daemon("b", folder, options.bin, ["--join", first.address]) as second,
                      Process(folder / "receiver.log",
                              first.client("file", "receive", "g", "--into", into))):
                    wait_until(lambda: second.succeeds("file", "status", "g"), "the receiver")
                    if sender == "command":
                        start = time.monotonic()
                        second.query("file", "send", "g", source, "--require", 1, timeout_s=3600)
                        elapsed = time.monotonic() - start
                    else:
                        with program(options, SENDER, first.address, "g", source) as child:
                            elapsed = float(line_of(child.stdout))
            subprocess.run(["cmp", source, into / source.name], check=True)
            shutil.rmtree(into)
            os.sync()
            return elapsed

        runs = take_turns(["command", "python"], options.rounds, seconds, reversing=True)
    return {f"{name}_mb_s": round(options.megabytes / median(runs[name])) for name in runs} | {
        "ratio": round(median(a / b for a, b in zip(runs["command"], runs["python"])), 2)}


def interrupt(options: Namespace) -> Figures:
    slowest: Figures = {}
    calls = SOURCE / "tests/embedding/programs/blocking_calls.py"
    for turn in range(options.rounds):
        with (temporary_folder() as folder, socket.create_server(("127.0.0.1", 0)) as silent,
              python(options, calls, silent.getsockname()[1], cwd=folder) as child):
            for name in child.stdout or ():
                time.sleep(0.3 + 0.013 * turn)  # at varying points of the calls' waits
                start = time.monotonic()
                child.send_signal(signal.SIGINT)
                line_of(child.stdout)
                key = f"{name.strip()}_ms"
                slowest[key] = max(slowest.get(key, 0), round(1000 * (time.monotonic() - start)))
    return slowest


def compile_example(options: Namespace) -> Figures:
    example = re.findall(r"```c\n(.*?)```", (SOURCE / "docs/c.md").read_text(), re.DOTALL)[0]
    with temporary_folder() as folder:
        for component in ("library", "development"):
            subprocess.run(["cmake", "--install", options.bin.parent, "--prefix", folder,
                            "--component", component], check=True, stdout=subprocess.DEVNULL)
        (folder / "prices.c").write_text(example)
        variables = {"PKG_CONFIG_PATH": str(folder / "lib/pkgconfig"), "CCACHE_DISABLE": "1"}

        def once() -> Figures:
            start = time.monotonic()
            subprocess.run("cc -std=c99 prices.c $(pkg-config --cflags --libs canopy) -o prices",
                           shell=True, check=True, cwd=folder, env=os.environ | variables)
            return {"seconds": round(time.monotonic() - start, 2)}

        return medians([once() for _ in range(options.rounds)])


ROWS: dict[str, Callable[[Namespace], Figures]] = {
    "messages": messages, "files": files, "interrupt": interrupt, "compile": compile_example}
