"""Rate-limited producers and consumers that record a history of their calls."""

import contextlib
import json
import random
import threading
import time
from collections.abc import Callable, Iterator

from harness.chaos.queues.history import (PUBLISHED, Delete, History, Message, Receive, Send,
                                          Violation, is_fifo)
from harness.clients.sns import ARN_SCOPE, SnsClient, queue_arn
from harness.clients.sqs import Json, Rejected, Unavailable

DEAD_LETTER_QUEUES = {"jobs": "dead", "jobs.fifo": "dead.fifo"}
# These are read only at the end, so their messages have to survive every later fault.
ARCHIVES = ["archive-1", "archive-2", "archive-3", "archive.fifo"]
SHARDED = ["sharded", "sharded.fifo"]
# These get their messages from the topic, or the durable group, of the same name.
SUBSCRIBED = ["news", "news.fifo"]
BRIDGED = "orders"
SOURCES = [*DEAD_LETTER_QUEUES, "events", "events.fifo", *ARCHIVES, *SHARDED, *SUBSCRIBED, BRIDGED]
QUEUES = [*DEAD_LETTER_QUEUES.values(), *SOURCES]
GROUPS = ("a", "b")  # each source has one producer per group
VISIBILITY_S = 8
CALL_TIMEOUT_S = 6  # longer than a gateway waits for an owner
POISON_EVERY = 20
RESEND_PROBABILITY = 0.15


def encode(message: Message) -> str:
    """Appends 1 KiB that depends on the message, to detect corruption and to cause flushes."""
    name = " ".join(map(str, message))
    return f"{name} {random.Random(name).randbytes(512).hex()}"


def decode(body: str) -> Message:
    """A corrupt body yields a message that nobody sent."""
    with contextlib.suppress(ValueError):
        queue, group, number, _ = body.split(" ")
        if encode(message := Message(queue, group, int(number))) == body:
            return message
    return Message("corrupt", body[:60], 0)


def create_queues_and_topics(client: SnsClient) -> None:
    for queue in QUEUES:
        attributes = {"VisibilityTimeout": str(VISIBILITY_S)}
        if queue in SHARDED:
            attributes["NumberOfShards"] = "3"
            if is_fifo(queue):
                attributes["DeduplicationScope"] = "messageGroup"
        if target := DEAD_LETTER_QUEUES.get(queue):
            attributes["RedrivePolicy"] = json.dumps({"deadLetterTargetArn": queue_arn(target),
                                                      "maxReceiveCount": 2})
        client.create_queue(queue, **attributes)
    for name in SUBSCRIBED:
        client.sns("Subscribe", TopicArn=client.create_topic(name), Protocol="sqs",
                   Endpoint=queue_arn(name), Attributes={"RawMessageDelivery": "true"})


class Load:
    """Each call goes to a random gateway. `rate` limits the sends per second of all producers.

    `publish` sends a body to the durable group through the gateway with the given index.
    """

    def __init__(self, urls: list[str], rate: float, seed: int,
                 publish: Callable[[int, str], bool]) -> None:
        self.history = History(VISIBILITY_S, DEAD_LETTER_QUEUES, at_least_once={
            queue for queue in SUBSCRIBED if not is_fifo(queue)})
        self._publish = publish
        self.errors: list[Violation] = []
        self.epoch = time.time()
        self._started = time.monotonic()
        self._urls = urls
        self._interval_s = len(SOURCES) * len(GROUPS) / rate
        self._random = random.Random(seed)
        self._suspended = False
        self._draining = threading.Event()
        self._stopping = threading.Event()
        self._producers = [self._spawn(self._produce, queue, group)
                           for queue in SOURCES for group in GROUPS]
        self._consumers = [self._spawn(self._consume, queue) for queue in QUEUES for _ in range(2)]

    def now(self) -> float:
        return time.monotonic() - self._started

    def suspend(self, suspended: bool) -> None:
        self._suspended = suspended

    def drain(self) -> None:
        """Stops the producers, and lets the consumers read all queues at full speed."""
        self._draining.set()
        for thread in self._producers:
            thread.join()

    def stop(self) -> None:
        self._stopping.set()
        self.drain()
        for thread in self._consumers:
            thread.join()

    def _spawn(self, work: Callable[..., None], *arguments: str) -> threading.Thread:
        def run() -> None:
            try:
                work([SnsClient(url, CALL_TIMEOUT_S) for url in self._urls], *arguments)
            except Exception as error:
                self.errors.append(Violation("client failed", repr(error)))
                raise

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    @contextlib.contextmanager
    def _attempt(self, clients: list[SnsClient]) -> Iterator[SnsClient]:
        try:
            yield self._random.choice(clients)
        except Unavailable:
            pass
        except Rejected as error:
            self.errors.append(Violation("wrong error", f"{error} at {self.now():.3f} s"))

    def _produce(self, clients: list[SnsClient], queue: str, group: str) -> None:
        number = 0
        while not self._draining.wait(self._random.uniform(0, 2 * self._interval_s)):
            if self._suspended:
                continue
            if is_fifo(queue) and number > 0 and self._random.random() < RESEND_PROBABILITY:
                earlier = self._random.randrange(max(0, number - 20), number)
                self._send(clients, Message(queue, group, earlier))
            elif self._send(clients, Message(queue, group, number)) or not is_fifo(queue):
                number += 1

    def _send(self, clients: list[SnsClient], message: Message) -> bool:
        members: Json = {}
        if is_fifo(message.queue):
            members = {"MessageGroupId": message.group,
                       "MessageDeduplicationId": f"{message.group}-{message.number}"}
        identity, body, start = None, encode(message), self.now()
        with self._attempt(clients) as client:
            if message.queue == BRIDGED:
                identity = PUBLISHED if self._publish(clients.index(client), body) else None
            elif message.queue in SUBSCRIBED:
                client.sns("Publish", TopicArn=f"arn:aws:sns:{ARN_SCOPE}:{message.queue}",
                           Message=body, **members)
                identity = PUBLISHED
            else:
                members = members or {"DelaySeconds": self._random.choice((0, 0, 3))}
                sent = client.call("SendMessage", message.queue, MessageBody=body, **members)
                identity = sent.get("SequenceNumber", sent["MessageId"])
        end = self.now()
        self.history.sends.append(Send(message, end, identity, end - start))
        return identity is not None

    def _consume(self, clients: list[SnsClient], queue: str) -> None:
        if queue in ARCHIVES:
            self._draining.wait()
        while not self._stopping.is_set():
            received: list[Json] = []
            start = self.now()
            if not self._suspended:
                with self._attempt(clients) as client:
                    received = client.receive(queue, WaitTimeSeconds=1,
                                              AttributeNames=["SequenceNumber"])
            if received:
                self._process(clients, received, Receive(
                    queue, start, self.now(), [decode(entry["Body"]) for entry in received],
                    [entry.get("Attributes", {}).get("SequenceNumber", entry["MessageId"])
                     for entry in received]))
            if not (received and self._draining.is_set()):
                self._stopping.wait(self._random.uniform(0, 4 * self._interval_s))

    def _process(self, clients: list[SnsClient], received: list[Json], receive: Receive) -> None:
        """Deletes ordinary messages, and returns poison messages until they become dead letters."""
        self.history.receives.append(receive)
        ordinary, poison = [], []
        for message, entry in zip(receive.messages, received):
            if receive.queue in DEAD_LETTER_QUEUES and message.number % POISON_EVERY == 1:
                poison.append({"ReceiptHandle": entry["ReceiptHandle"], "VisibilityTimeout": 0})
            else:
                ordinary.append((message, entry))
        start = self.now()
        deleted: dict[int, Json] = {}
        with self._attempt(clients) as client:
            deleted = client.delete(receive.queue, [entry for _, entry in ordinary])
        for index, (message, _) in enumerate(ordinary):
            self.history.deletes.append(
                Delete(message, receive, start, self.now(), index in deleted))
        if poison:
            with self._attempt(clients) as client:
                client.batch("ChangeMessageVisibilityBatch", receive.queue, poison)
