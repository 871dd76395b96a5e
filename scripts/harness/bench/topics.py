"""The measurements of scripts/bench-topics. Each yields named figures."""

import concurrent.futures
import contextlib
import json
import statistics
import threading
import time
from argparse import Namespace
from typing import Any, Callable, Iterator

from harness.bench.rounds import take_turns
from harness.bench.sqs_servers import Server, run_load, serving, start_canopy, start_fauxqs
from harness.clients.sns import TIMEOUT_S, SnsClient, form_of
from harness.clients.sns_endpoint import HANG, Endpoint
from harness.errors import Failure
from harness.waiting import wait_until


Figures = Iterator[tuple[str, float]]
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


def topic_with_queues(client: SnsClient, count: int, raw: bool) -> str:
    """`client` subscribes the last queues, in order."""
    topic = client.create_topic("queues")
    in_parallel(client.url, count - QUEUES,
                lambda own, number: own.subscribe_new_queue(topic, f"q{number}", raw))
    for number in range(count - QUEUES, count):
        client.subscribe_new_queue(topic, f"q{number}", raw)
    client.sns("Publish", TopicArn=topic, Message="creates the signing key")
    client.take(f"q{count - 1}", wait_s=20)
    return topic


def topic_with_hanging_endpoints(client: SnsClient, endpoint: Endpoint) -> str:
    topic = client.create_topic("endpoints")
    for number in range(100):
        endpoint.subscribe(client, topic, f"/{number}")
        endpoint.statuses[f"/{number}"] = [HANG]
    return topic


def batch_of_ten(topic: str) -> bytes:
    return form_of("PublishBatch", TopicArn=topic, PublishBatchRequestEntries=[
        {"Id": str(number), "Message": "x" * SIZE} for number in range(10)])


def length(client: SnsClient, queue: str) -> int:
    attributes = client.call("GetQueueAttributes", queue, AttributeNames=["All"])["Attributes"]
    return int(attributes["ApproximateNumberOfMessages"])


def wait_for_fan_out(client: SnsClient, topic: str) -> None:
    wait_until(lambda: client.sns("GetTopicStats", TopicArn=topic)["jobs"] == "0",
               f"the fan-out of {topic} to finish", TIMEOUT_S, 0.005)


def sends(options: Namespace, server: Server, *more: Any) -> Any:
    return run_load(options, server.url, "--warm-up", 0.1, *more)


def deliveries_per_second(options: Namespace, raw: bool, fauxqs: bool) -> tuple[float, int]:
    """Also returns the size of a delivered message."""
    with serving(options, start_fauxqs if fauxqs else start_canopy) as server:
        client = SnsClient(server.url)
        topic = topic_with_queues(client, QUEUES, raw)
        batches = max(1, int(options.seconds * (40 if fauxqs else 250)))
        batch = batch_of_ten(topic)
        start = time.monotonic()
        in_parallel(server.url, batches, lambda own, _: own.post_form(batch))
        if not fauxqs:  # which delivers before it responds
            wait_for_fan_out(client, topic)
        seconds = time.monotonic() - start
        messages = batches * 10
        if min(length(client, f"q{number}") for number in range(QUEUES)) < messages:
            raise Failure(f"{server.name} has not delivered every message")
        return messages * QUEUES / seconds, len(client.take(f"q{QUEUES - 1}")[0]["Body"])


def throughput(options: Namespace) -> Figures:
    for name, raw in (("raw", True), ("envelope", False)):
        rate, size = deliveries_per_second(options, raw, fauxqs=False)
        yield f"{name}_bytes", size
        yield f"{name}_deliveries_per_second", round(rate)
        for queues, connections in ((1, 64), (QUEUES, 2 * QUEUES)):
            with serving(options) as server:
                direct = sends(options, server, "--batch", 10, "--size", size, "--queues", queues,
                               "--connections", connections)
            yield f"{name}_ratio_to_batches_into_{queues}", rate / direct["messages_per_second"]
        if options.fauxqs:
            yield f"{name}_ratio_to_fauxqs", rate / deliveries_per_second(options, raw, True)[0]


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


def latency(options: Namespace) -> Figures:
    """Receives from the queue that is served last."""
    rate = 8000 / QUEUES
    with serving(options) as server:
        client = SnsClient(server.url)
        delays_ms: list[float] = []
        with publishing(server.url, topic_with_queues(client, QUEUES, raw=False), rate):
            while len(delays_ms) < 2 * options.seconds * rate:
                messages = client.receive(f"q{QUEUES - 1}", WaitTimeSeconds=20,
                                          VisibilityTimeout=3600)
                if not messages:
                    raise Failure("no message was delivered for 20 s")
                delays_ms += [1000 * (time.monotonic() - float(json.loads(one["Body"])["Message"]))
                              for one in messages]
    yield "end_to_end_p50_ms", statistics.median(delays_ms)
    yield "end_to_end_p99_ms", statistics.quantiles(delays_ms, n=100, method="inclusive")[98]


def isolation(options: Namespace) -> Figures:
    """The median of three alternating runs. Each topic gets 10,000 deliveries a second."""
    with serving(options) as server, Endpoint() as endpoint:
        client = SnsClient(server.url)
        loads = {"10000_queues": (topic_with_queues(client, 10_000, raw=False), 1),
                 "100_hanging_endpoints": (topic_with_hanging_endpoints(client, endpoint), 100)}

        def p99_ms_beside(name: str) -> float:
            with contextlib.ExitStack() as load:
                if name in loads:
                    load.callback(wait_for_fan_out, client, loads[name][0])
                    load.enter_context(publishing(server.url, *loads[name]))
                report = sends(options, server, "--size", SIZE)
            return report["p99_ms"]

        runs = take_turns(["nothing", *loads], 3, p99_ms_beside)
    for name, values in runs.items():
        yield f"queue_p99_ms_beside_{name}", statistics.median(values)


def memory(options: Namespace) -> Figures:
    """The store gets small buffers, so that they are full by the first sample."""
    options = Namespace(**vars(options))
    options.canopyd = [*options.canopyd, "--limit-storage-memory=16MiB"]
    with serving(options) as server, Endpoint() as endpoint:
        client = SnsClient(server.url)
        topic = topic_with_hanging_endpoints(client, endpoint)
        for _ in range(4):
            for batch in [batch_of_ten(topic)] * int(50 * options.seconds):
                client.post_form(batch)
            wait_for_fan_out(client, topic)
            resident_mib = server.process.memory_mib()
            yield f"resident_mib_at_backlog_{client.undelivered(topic)}", resident_mib
