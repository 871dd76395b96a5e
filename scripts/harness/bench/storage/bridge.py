"""A bridge that moves a backlog of 100-byte messages from a queue into a group.

A subscriber on a second daemon checks them. The time ends when it has them all, and the queue has
deleted them. PostgreSQL has a primary and two synchronous standbys.
"""

import subprocess
import time
from argparse import ArgumentParser
from contextlib import closing

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage.gateways import gateway_ring, random_body, replicated_servers
from harness.clients.sqs import Json, SqsClient
from harness.command import COUNT
from harness.errors import Failure
from harness.waiting import wait_until

BATCH = 1000
MESSAGE_GROUPS = 1000
TIMEOUT_S = 600

ROWS = {"durable": "a standard queue into a durable group",
        "best-effort": "a standard queue into a best-effort group",
        "fifo": f"a FIFO queue with {MESSAGE_GROUPS:,} message groups into a durable group"}


def entry(queue: str, number: int) -> Json:
    message = {"MessageBody": f"{number:09} {random_body(90)}"}
    if queue.endswith(".fifo"):
        message["MessageGroupId"] = str(number % MESSAGE_GROUPS)
        message["MessageDeduplicationId"] = str(number)
    return message


def fill(client: SqsClient, queue: str, count: int) -> None:
    client.create_queue(queue)
    for first in range(0, count, BATCH):
        entries = [entry(queue, number) for number in range(first, min(first + BATCH, count))]
        if len(client.batch("SendMessageBatch", queue, entries)) != len(entries):
            raise Failure("the queue has refused a message")


def count_reordered(numbers: list[int]) -> int:
    latest: dict[int, int] = {}
    reordered = 0
    for number in numbers:
        reordered += number < latest.get(number % MESSAGE_GROUPS, 0)
        latest[number % MESSAGE_GROUPS] = number
    return reordered


def measure(case: Case) -> Figures:
    count = case.options.messages
    queue = "jobs.fifo" if case.row == "fifo" else "jobs"
    storage = [] if case.system == "embedded" else replicated_servers(case).storage_arguments()
    ring = gateway_ring(case)
    gateway = ring.add_gateway([*storage, "--sqs-batch-entries", str(BATCH)])
    gateway.query("create", "g", "--mode", "durable" if case.row == "fifo" else case.row)
    peer = ring.add(2, ["--join", gateway.address])
    ring.wait_for(ring.is_complete, TIMEOUT_S, "the subscriber's daemon")
    client = case.cleanup.enter_context(closing(SqsClient(gateway.queues_url())))
    fill(client, queue, count)

    output, notes = case.folder / "received", case.folder / "notes"
    with output.open("wb") as out, notes.open("wb") as errors:
        subscriber = case.cleanup.enter_context(subprocess.Popen(
            peer.client("join", "g", "--raw", "--count", count), stdout=out, stderr=errors))
    case.cleanup.callback(subscriber.kill)
    wait_until(lambda: "joined" in notes.read_text(), "the subscriber to join")
    start = time.monotonic()
    gateway.query("bridge", "add", queue, "group:g")
    wait_until(lambda: subscriber.poll() is not None and client.depth(queue) == 0,
               "the bridge to empty the queue", TIMEOUT_S, 0.01)
    elapsed_s = time.monotonic() - start

    numbers = [int(line[:9]) for line in output.read_bytes().splitlines()]
    return {"messages_per_s": count / elapsed_s, "lost": count - len(set(numbers)),
            "reordered": count_reordered(numbers) if case.row == "fifo" else 0}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--messages", type=COUNT, default=300_000, help="the backlog (300,000)")


BENCHMARK = Benchmark(__doc__, ROWS, measure, add_options,
                      systems=lambda row: ["embedded", "postgres"], compared="messages_per_s")
