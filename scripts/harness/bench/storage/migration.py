"""The migration of a large FIFO queue under load.

The queue moves from the embedded store to the pool `default`, and then to the pool `second`. Every
message must arrive once and in order.
"""

import threading
import time
from argparse import ArgumentParser
from concurrent.futures import ThreadPoolExecutor

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage.gateways import gateway_ring, single_server
from harness.clients.sqs import SqsClient
from harness.cluster.daemon import Daemon
from harness.command import COUNT, say
from harness.errors import Failure

QUEUE = "large.fifo"
GROUPS = 100
BULK = 1000  # messages per call while filling and draining


class Traffic:
    """One producer and one consumer. Message N belongs to group N modulo GROUPS."""

    def __init__(self, url: str) -> None:
        self.producer, self.consumer = SqsClient(url), SqsClient(url)
        self.sent = self.received = 0
        self.expected = list(range(GROUPS))

    def send(self, count: int) -> int:
        self.sent += len(self.producer.batch("SendMessageBatch", QUEUE, [
            {"MessageBody": f"{number:100}", "MessageGroupId": str(number % GROUPS),
             "MessageDeduplicationId": str(number)}
            for number in range(self.sent, self.sent + count)]))
        return count

    def take(self, count: int) -> int:
        messages = self.consumer.receive(QUEUE, count)
        for number in (int(message["Body"]) for message in messages):
            if number != self.expected[number % GROUPS]:
                raise Failure(f"got message {number}, not {self.expected[number % GROUPS]}")
            self.expected[number % GROUPS] += GROUPS
        self.received += len(self.consumer.delete(QUEUE, messages))
        return len(messages)


def under_load(gateway: Daemon, traffic: Traffic, step: str, *command: str) -> Figures:
    done = threading.Event()

    def longest_call(sending: bool) -> float:
        longest = 0.0
        while not done.is_set():
            called = time.monotonic()
            (traffic.send if sending else traffic.take)(10)
            longest = max(longest, time.monotonic() - called)
        return longest

    say(" ".join(command))
    start = time.monotonic()
    with ThreadPoolExecutor() as threads:
        waits = threads.map(longest_call, (True, False))
        try:
            gateway.query(*command)
        finally:
            done.set()
    return {f"{step}.seconds": time.monotonic() - start, f"{step}.longest_call_s": max(waits)}


def measure(case: Case) -> Figures:
    first, second = single_server(case), single_server(case)
    gateway = gateway_ring(case).add_gateway(["--sqs-batch-entries", str(BULK)])
    gateway.query("queue", "create", QUEUE)
    traffic = Traffic(gateway.queues_url())
    while traffic.sent < case.options.messages:
        case.say(f"sent {traffic.sent}")
        traffic.send(BULK)
    figures = under_load(gateway, traffic, "attach", "storage", "attach", first.url(),
                         "--storage-allow-unreplicated")
    gateway.query("storage", "add", "second", second.url())
    for pool in ("default", "second"):
        figures |= under_load(gateway, traffic, pool, "queue", "migrate", QUEUE, "--to", pool)
    while traffic.take(BULK):
        case.say(f"received {traffic.received} of {traffic.sent}")
    return figures | {"sent": traffic.sent, "lost": traffic.sent - traffic.received}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--messages", type=COUNT, default=1_000_000, help="in the queue (1000000)")


BENCHMARK = Benchmark(__doc__, {"fifo": "100-byte messages in 100 groups"}, measure, add_options)
