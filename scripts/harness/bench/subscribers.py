"""How soon `canopy subscribers` answers in a large ring on one machine.

Each client is a `canopy join` process. They subscribe to the name, to a pattern and as workers.
"""

import json
import signal
import subprocess
import time
from argparse import ArgumentParser
from contextlib import closing

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.cluster.daemon import Daemon
from harness.cluster.ring import Ring
from harness.command import COUNT
from harness.errors import Failure
from harness.process import stop_with_parent

KINDS = (["orders.eu"], ["orders.>", "--pattern"], ["orders.eu", "--queue-group", "workers"])
SILENT_DAEMONS = {"answering": 0, "silent": 3}
# Each has to open a link to every other daemon first.
ASKERS = 3


def start_clients(case: Case, daemons: list[Daemon]) -> None:
    for first in range(0, case.options.clients, len(daemons)):
        wave = []
        for number, daemon in zip(range(first, case.options.clients), daemons):
            wave.append(case.cleanup.enter_context(subprocess.Popen(
                daemon.client("join", *KINDS[number % len(KINDS)]), stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE, text=True, preexec_fn=stop_with_parent)))
            case.cleanup.callback(wave[-1].kill)
        for client in wave:
            if "joined" not in (line := client.stderr.readline() if client.stderr else ""):
                raise Failure(f"a client has not joined: {line}")


def ask(daemon: Daemon) -> tuple[float, Figures]:
    start = time.monotonic()
    output = subprocess.run(daemon.client("subscribers", "orders.eu", "--json"),
                            capture_output=True, text=True, check=False).stdout
    return time.monotonic() - start, json.loads(output)


def measure(case: Case) -> Figures:
    ring = case.cleanup.enter_context(closing(Ring(case.programs, case.folder)))
    ring.start(case.options.daemons)
    start_clients(case, ring.daemons)
    silent = ring.daemons[ASKERS:ASKERS + SILENT_DAEMONS[case.row]]
    for daemon in silent:
        daemon.signal(signal.SIGSTOP)
        case.cleanup.callback(daemon.signal, signal.SIGCONT)
    names = {daemon.name for daemon in silent}
    expected = sum(ring.daemons[number % len(ring.daemons)].name not in names
                   for number in range(case.options.clients))
    answers = [ask(daemon) for daemon in ring.daemons[:ASKERS]]
    return {"slowest_s": max(seconds for seconds, _ in answers),
            "subscribers_missed": sum(expected - len(each["subscribers"]) for _, each in answers),
            "hosts_missed": sum(len(names - set(each["missing"])) for _, each in answers)}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--daemons", type=COUNT, default=100, help="(100)")
    parser.add_argument("--clients", type=COUNT, default=1000, help="(1000)")


BENCHMARK = Benchmark(
    __doc__, {row: f"{count} daemons are paused" for row, count in SILENT_DAEMONS.items()},
    measure, add_options)
