"""Runs the workloads whose profile guides the optimisation of the packages.

The sizes and counts differ from those of `scripts/bench`, so that its figures also hold for
workloads that the compiler has not seen. Usage: python3 -m harness.training PROGRAMS
"""

import sys
from argparse import Namespace
from contextlib import ExitStack
from pathlib import Path

from harness.bench import websocket
from harness.bench.benchmark import Case
from harness.bench.fanout.measure import connect, deliver
from harness.bench.fanout.rows import Delivery, Row, libnats_row
from harness.bench.fanout.systems import Deployment
from harness.bench.workers import stop_all
from harness.paths import temporary_folder

SECONDS = 1.5
EXIT_TIMEOUT_S = 60
NATIVE = ("best-effort", "ordered")
NATS = ("libnats",)
WORKLOADS = [
    Row("stream", "", subscribers=3, message_bytes=300, systems=(*NATIVE, "tls")),
    Row("blocks", "", subscribers=5, message_bytes=20_000, systems=NATIVE),
    Row("ticks", "", subscribers=6, publishers=2, message_bytes=40, rate=3000,
        systems=(*NATIVE, "tls")),
    Row("names", "", subscribers=3, message_bytes=60, names=2500, warm=True, systems=NATIVE),
    Row("pattern", "", subscribers=2, message_bytes=250, names=70, wildcard=True,
        systems=("best-effort",)),
    Row("jobs", "", subscribers=3, message_bytes=500, delivery=Delivery.QUEUE_GROUP,
        in_flight_max=300, systems=("best-effort",)),
    Row("calls", "", subscribers=2, message_bytes=400, delivery=Delivery.REQUEST, in_flight_max=8,
        requests_max=16, systems=("best-effort",)),
    Row("backlog", "", subscribers=2, message_bytes=50, delivery=Delivery.REQUEST,
        in_flight_max=300, requests_max=2, systems=("best-effort",)),
    Row("clients", "", subscribers=3, message_bytes=200, daemons=2, systems=NATIVE),
    libnats_row("names", "", subscribers=2, message_bytes=200, names=300, systems=NATS),
    libnats_row("pattern", "", subscribers=3, message_bytes=50, names=40, wildcard=True,
                systems=NATS),
    libnats_row("jobs", "", subscribers=2, message_bytes=400, delivery=Delivery.QUEUE_GROUP,
                systems=NATS),
    libnats_row("calls", "", subscribers=3, message_bytes=300, delivery=Delivery.REQUEST,
                in_flight_max=20, systems=NATS),
]


def end_normally(run: Deployment) -> None:
    """A process that is killed writes no profile."""
    for process in run.processes:
        if process.process.stdin:
            process.process.stdin.close()
        else:
            process.process.terminate()
    for process in run.processes:
        if not process.wait_or_kill(EXIT_TIMEOUT_S):
            raise process.failure(f"did not exit within {EXIT_TIMEOUT_S} s")


def train_websockets(programs: Path) -> None:
    print("training: websockets", file=sys.stderr)
    commands = (b'{"group":"prices","op":"publish","payload":"%b"}',
                b'{"op":"publish","group":"prices"}\nprice=%b')
    with temporary_folder() as folder, ExitStack() as cleanup:
        case = Case(Namespace(), "websockets", "canopy", 1, programs, folder, folder, cleanup)
        clients = websocket.connect_to_canopy(case, websocket.start_canopy(case), "prices", 3)
        for command in commands:
            websocket.fan_out(clients, lambda data: websocket.frame(command % (3 * data)), 2)


def train(programs: Path) -> None:
    train_websockets(programs)
    for row in WORKLOADS:
        for system in row.systems:
            print(f"training: {row.name}, {system}", file=sys.stderr)
            with temporary_folder() as folder:
                run = Deployment(row, system, programs, folder, SECONDS)
                try:
                    run.start()
                    connect(run)
                    deliver(run)
                    end_normally(run)
                finally:
                    stop_all(run.processes)


if __name__ == "__main__":
    train(Path(sys.argv[1]).resolve())
