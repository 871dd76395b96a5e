"""Under load, attaches a database and migrates a large FIFO queue twice. Checks every message."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.bench.placement.pools import Bench
from harness.clients.sqs import Json, SqsClient
from harness.command import say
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


def under_load(bench: Bench, traffic: Traffic, *command: str) -> Json:
    done = threading.Event()

    def longest_call(sending: bool) -> float:
        longest = 0.0
        while not done.is_set():
            called = time.monotonic()
            (traffic.send if sending else traffic.take)(10)
            longest = max(longest, time.monotonic() - called)
        return longest

    say(" ".join(command))
    start, sent = time.monotonic(), traffic.sent
    with ThreadPoolExecutor() as threads:
        waits = threads.map(longest_call, (True, False))
        try:
            result = bench.command(*command)
        finally:
            done.set()
    return {"seconds": round(time.monotonic() - start, 1), "sent_meanwhile": traffic.sent - sent,
            "frozen_ms": result.get("pause_ms", 0),
            "longest_call_ms": round(1000 * max(waits))}


def measure(bench: Bench) -> Json:
    gateway = bench.ring.add_gateway(["--sqs-batch-entries", str(BULK)])
    bench.command("queue", "create", QUEUE)
    traffic = Traffic(gateway.queues_url())
    while traffic.sent < bench.options.messages:
        say(f"sent {traffic.sent}")
        traffic.send(BULK)
    moves = {"attach": under_load(bench, traffic, "storage", "attach", bench.server().url(),
                                  "--storage-allow-unreplicated")}
    bench.command("storage", "add", "second", bench.server().url())
    for pool in ("default", "second"):
        moves[pool] = under_load(bench, traffic, "queue", "migrate", QUEUE, "--to", pool)
    while traffic.take(BULK):
        say(f"received {traffic.received} of {traffic.sent}")
    quick = all(move["longest_call_ms"] < 1000 for move in moves.values())
    return {**moves, "sent": traffic.sent, "received_once_in_order": traffic.received,
            "passed": quick and traffic.received == traffic.sent}
