"""A topic that delivers 100-byte messages to 100 queues in the embedded store."""

import concurrent.futures
import contextlib
import json
import statistics
import threading
import time
from argparse import ArgumentParser
from typing import Callable, Iterator

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.storage.gateways import gateway_ring
from harness.clients.sns import TIMEOUT_S, SnsClient, form_of
from harness.command import positive
from harness.errors import Failure
from harness.waiting import wait_until

SIZE = 100
QUEUES = 100
CONNECTIONS = 16


def in_parallel(url: str, count: int, call: Callable[[SnsClient, int], object]) -> None:
    """Spreads call(client, 0) to call(client, count - 1) over several connections."""
    def work(first: int) -> None:
        with contextlib.closing(SnsClient(url)) as client:
            for number in range(first, count, CONNECTIONS):
                call(client, number)

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(work, range(CONNECTIONS)))


def topic_with_queues(client: SnsClient, raw: bool) -> str:
    topic = client.create_topic("queues")
    for number in range(QUEUES):
        client.subscribe_new_queue(topic, f"q{number}", raw)
    client.sns("Publish", TopicArn=topic, Message="creates the signing key")
    client.take(f"q{QUEUES - 1}", wait_s=20)
    return topic


def batch_of_ten(topic: str) -> bytes:
    return form_of("PublishBatch", TopicArn=topic, PublishBatchRequestEntries=[
        {"Id": str(number), "Message": "x" * SIZE} for number in range(10)])


def wait_for_fan_out(client: SnsClient, topic: str) -> None:
    wait_until(lambda: client.sns("GetTopicStats", TopicArn=topic)["jobs"] == "0",
               f"the fan-out of {topic} to finish", TIMEOUT_S, 0.005)


def throughput(client: SnsClient, topic: str, seconds: float) -> Figures:
    batches, batch = max(1, int(seconds * 250)), batch_of_ten(topic)
    start = time.monotonic()
    in_parallel(client.url, batches, lambda own, _: own.post_form(batch))
    wait_for_fan_out(client, topic)
    messages = batches * 10
    return {"deliveries_per_s": messages * QUEUES / (time.monotonic() - start),
            "lost": sum(max(0, messages - client.depth(f"q{number}")) for number in range(QUEUES)),
            "delivered_bytes": len(client.take(f"q{QUEUES - 1}")[0]["Body"])}


@contextlib.contextmanager
def publishing(url: str, topic: str, rate: float) -> Iterator[None]:
    """Publishes at a fixed rate. Each message holds the time at which it was due."""
    stop = threading.Event()

    def publish() -> None:
        due = time.monotonic()
        with contextlib.closing(SnsClient(url)) as client:
            while not stop.wait(due - time.monotonic()):
                client.post_form(form_of("Publish", TopicArn=topic, Message=str(due).ljust(SIZE)))
                due += 1 / rate

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        publisher = pool.submit(publish)
        try:
            yield
        finally:
            stop.set()
        publisher.result()


def latency(client: SnsClient, topic: str, seconds: float) -> Figures:
    """Receives from the queue that is served last."""
    rate = 8000 / QUEUES
    delays_ms: list[float] = []
    with publishing(client.url, topic, rate):
        while len(delays_ms) < max(2, 2 * seconds * rate):
            messages = client.receive(f"q{QUEUES - 1}", WaitTimeSeconds=20, VisibilityTimeout=3600)
            if not messages:
                raise Failure("no message was delivered for 20 s")
            delays_ms += [1000 * (time.monotonic() - float(json.loads(one["Body"])["Message"]))
                          for one in messages]
    return {"p50_ms": statistics.median(delays_ms),
            "p99_ms": statistics.quantiles(delays_ms, n=100, method="inclusive")[98]}


def measure(case: Case) -> Figures:
    client = SnsClient(gateway_ring(case).add_gateway([]).queues_url())
    topic = topic_with_queues(client, raw=case.row == "raw")
    return (latency if case.row == "latency" else throughput)(client, topic, case.options.seconds)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--seconds", type=positive, default=2, help="scales each load (2)")


BENCHMARK = Benchmark(
    __doc__, {"raw": "raw deliveries", "envelopes": "deliveries in signed envelopes",
              "latency": "from publishing to receiving, at 8,000 deliveries a second"},
    measure, add_options)
