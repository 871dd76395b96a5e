"""How fast one NATS client subscribes to many subjects, beside one nats-server.

The time ends with the answer to a PING. A message from the other of Canopy's two daemons must then
reach the last subscription.
"""

import socket
import time
from argparse import ArgumentParser
from contextlib import closing

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.websocket import TIMEOUT_S, exchange
from harness.cluster.daemon import ANY_PORT
from harness.cluster.nats import Nats
from harness.cluster.ring import Ring
from harness.command import COUNT


def start_servers(case: Case) -> list[int]:
    """Returns the ports for the subscriber and for the publisher."""
    if case.system == "nats":
        return 2 * [case.cleanup.enter_context(Nats(case.folder)).port()]
    ring = case.cleanup.enter_context(closing(Ring(case.programs, case.folder)))
    ring.nats = ANY_PORT
    ring.start(2)
    return [int(daemon.nats_url().rpartition(":")[2]) for daemon in ring.daemons]


def connect(case: Case, port: int) -> socket.socket:
    client = case.cleanup.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT_S))
    exchange(client, b'CONNECT {"verbose":false}\r\nPING\r\n', b"PONG")
    return client


def measure(case: Case) -> Figures:
    subscriber, publisher = (connect(case, port) for port in start_servers(case))
    subjects = case.options.subjects
    commands = b"".join(b"SUB orders.%d %d\r\n" % (each, each) for each in range(subjects))
    start = time.monotonic()
    exchange(subscriber, commands + b"PING\r\n", b"PONG")
    seconds = time.monotonic() - start
    publisher.sendall(b"PUB orders.%d 4\r\nlast\r\n" % (subjects - 1))
    exchange(subscriber, b"", b"last")
    return {"subscriptions_per_s": subjects / seconds, "seconds": seconds}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--subjects", type=COUNT, default=2000, help="subjects (2000)")


BENCHMARK = Benchmark(__doc__, {"subjects": "literal subjects"}, measure, add_options,
                      systems=lambda row: ["nats", "canopy"], compared="subscriptions_per_s")
