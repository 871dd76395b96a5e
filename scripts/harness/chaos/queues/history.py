"""Checks what the clients of queues observed against the guarantees of SQS. Performs no I/O.

An acknowledged call took effect between its start and its end. Any other call may take effect at
any time after its start, or never. The checker relies on these properties of the load:

- A standard message is sent once. A FIFO message may be sent again with the same deduplication id.
- A FIFO group's messages are numbered from 0, and each is acknowledged before the next is sent.
- The visibility of a message is not changed in a queue from which the message is to be deleted.
- At the end, consumers empty all queues.

A rollback of the database may undo any call that overlaps it, and no other.
"""

import bisect
import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

# Covers the conversion between the clocks of the clients, the gateways and the database.
CLOCK_ERROR_S = 0.02
# The identity of an acknowledged message that reaches its queue through a topic or a bridge.
PUBLISHED = "published"


class Message(NamedTuple):
    queue: str  # the queue that it was sent to
    group: str
    number: int


class Send(NamedTuple):
    message: Message
    end: float
    identity: str | None  # the sequence number (FIFO) or message id; None unless acknowledged
    duration: float = 0


class Receive(NamedTuple):
    queue: str
    start: float
    end: float
    messages: list[Message]
    identities: list[str]


class Delete(NamedTuple):
    message: Message
    receive: Receive
    start: float
    end: float
    acknowledged: bool


class Violation(NamedTuple):
    kind: str
    detail: str


@dataclass
class History:
    visibility_s: float
    dead_letter_queues: dict[str, str] = field(default_factory=dict)
    sends: list[Send] = field(default_factory=list)
    receives: list[Receive] = field(default_factory=list)
    deletes: list[Delete] = field(default_factory=list)
    claims: list[float] = field(default_factory=list)  # when partitions were claimed, ascending
    rollbacks: list[tuple[float, float]] = field(default_factory=list)  # starts and ends
    unaudited: list[tuple[float, float]] = field(default_factory=list)  # when claims are unknown
    at_least_once: set[str] = field(default_factory=set)  # queues that standard topics feed

    def may_be_undone(self, start: float, end: float) -> bool:
        return overlaps(self.rollbacks, start, end)

    def is_durable(self, send: Send) -> bool:
        return bool(send.identity) and not self.may_be_undone(send.end - send.duration, send.end)

    def disturbed(self) -> set[Message]:
        """Returns the messages of the calls that a rollback may have undone."""
        messages = {send.message for send in self.sends
                    if self.may_be_undone(send.end - send.duration, send.end)}
        messages.update(delete.message for delete in self.deletes
                        if self.may_be_undone(delete.start, delete.end))
        return messages.union(*(receive.messages for receive in self.receives
                                if self.may_be_undone(receive.start, receive.end)))

    def outstanding(self) -> set[Message]:
        """Returns the acknowledged messages that no consumer has tried to delete."""
        return ({send.message for send in self.sends if self.is_durable(send)}
                - {delete.message for delete in self.deletes})

    def is_final(self, delete: Delete) -> bool:
        """Whether the call certainly removed its message.

        SQS acknowledges a delete but ignores it if the message has been received again, or has
        become a dead letter. That can happen after the visibility timeout, and on a standard queue
        also after a change of owner.
        """
        start, end = delete.receive.start - CLOCK_ERROR_S, delete.end + CLOCK_ERROR_S
        same_owner = (bisect.bisect(self.claims, start) == bisect.bisect(self.claims, end)
                      and not overlaps(self.unaudited, start, end))
        return (delete.acknowledged and end - start < self.visibility_s
                and not self.may_be_undone(start, end)
                and delete.message.queue not in self.at_least_once
                and (same_owner or is_fifo(delete.receive.queue)))


def overlaps(periods: list[tuple[float, float]], start: float, end: float) -> bool:
    return any(start <= last and first <= end for first, last in periods)


def is_fifo(queue: str) -> bool:
    return queue.endswith(".fifo")


def check(history: History) -> list[Violation]:
    deliveries: dict[Message, list[Receive]] = defaultdict(list)
    for receive in history.receives:
        for message in receive.messages:
            deliveries[message].append(receive)
    return [*find_lost(history), *find_unexpected(history), *find_duplicated(history),
            *find_resurrected(history, deliveries), *find_reordered(history, deliveries)]


def find_lost(history: History) -> Iterator[Violation]:
    sent_at = {send.message: send.end for send in reversed(history.sends) if send.identity}
    for message in sorted(history.outstanding()):
        yield Violation("lost", f"{message}, acknowledged at {sent_at[message]:.3f} s")


def find_unexpected(history: History) -> Iterator[Violation]:
    sent = {send.message for send in history.sends}
    for receive in history.receives:
        for message in receive.messages:
            queues = (message.queue, history.dead_letter_queues.get(message.queue))
            if message not in sent or receive.queue not in queues:
                yield Violation("unexpected", f"{message} came from {receive.queue}")


def find_duplicated(history: History) -> Iterator[Violation]:
    copies: dict[tuple[str, Message], set[str]] = defaultdict(set)
    for send in history.sends:
        if send.identity and send.identity != PUBLISHED:
            copies[send.message.queue, send.message].add(send.identity)
    for receive in history.receives:
        if (len(set(receive.messages)) < len(receive.messages)
                and receive.queue not in history.at_least_once):
            yield Violation("duplicated", f"one response repeats a message: {receive}")
        for message, identity in zip(receive.messages, receive.identities):
            copies[receive.queue, message].add(identity)
    disturbed = history.disturbed()
    for (queue, message), identities in copies.items():
        if len(identities) > 1 and message not in disturbed and queue not in history.at_least_once:
            yield Violation("duplicated", f"{message} is in {queue} as {sorted(identities)}")


def find_resurrected(history: History,
                     deliveries: dict[Message, list[Receive]]) -> Iterator[Violation]:
    for delete in filter(history.is_final, history.deletes):
        for receive in deliveries[delete.message]:
            if receive.start > delete.end:
                yield Violation("resurrected", f"{delete.message}, deleted at {delete.end:.3f} s, "
                                f"came from {receive.queue} at {receive.end:.3f} s")


def find_reordered(history: History,
                   deliveries: dict[Message, list[Receive]]) -> Iterator[Violation]:
    """A FIFO message must follow its predecessor in a response, unless that has left the queue."""
    deleted_at: dict[Message, float] = defaultdict(lambda: math.inf)
    for delete in history.deletes:
        deleted_at[delete.message] = min(deleted_at[delete.message], delete.start)
    disturbed = history.disturbed()

    def may_have_left(message: Message, receive: Receive) -> bool:
        if message in disturbed:
            return True
        others = deliveries[message]
        if any(other is receive or other.queue == receive.queue and other.start > receive.end
               for other in others):
            return False
        return (deleted_at[message] <= receive.end
                or any(other.queue != receive.queue for other in others))

    for receive in history.receives:
        for index, message in enumerate(receive.messages):
            if not is_fifo(receive.queue) or message.queue != receive.queue or message.number == 0:
                continue
            previous = message._replace(number=message.number - 1)
            if previous not in receive.messages[:index] and not may_have_left(previous, receive):
                yield Violation("reordered",
                                f"{message} overtook its predecessor at {receive.end:.3f} s")
