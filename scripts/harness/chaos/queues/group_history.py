"""Checks what the subscribers of a durable group observed. Performs no I/O.

Each subscriber ran from before the first publish until after the last, and resumed by its position
whenever its daemon was replaced.
"""

from collections.abc import Iterator
from typing import NamedTuple

from harness.chaos.queues.history import History, Message, Violation


class Delivery(NamedTuple):
    message: Message
    epoch: int
    position: int


# None stands for a `lost` or `gap` event.
Events = list[Delivery | None]


def check_subscriber(name: str, events: Events, history: History, group: str) -> list[Violation]:
    return [*find_skipped(name, events, history, group), *find_unreported(name, events),
            *find_false_reports(name, events, history)]


def find_skipped(name: str, events: Events, history: History, group: str) -> Iterator[Violation]:
    delivered = {event.message for event in events if event}
    for send in history.sends:
        if (send.message.queue == group and history.is_durable(send)
                and send.message not in delivered):
            yield Violation("skipped", f"{name} never got {send.message}, which was acknowledged "
                            f"at {send.end:.3f} s")


def find_unreported(name: str, events: Events) -> Iterator[Violation]:
    for before, after in zip(events, events[1:]):
        if before and after and after.position != before.position + 1:
            yield Violation("unreported loss",
                            f"{name} got #{after.position} after #{before.position}")


def find_false_reports(name: str, events: Events, history: History) -> Iterator[Violation]:
    if (reports := events.count(None)) > len(history.rollbacks):
        yield Violation("false loss", f"{name} was told of {reports} losses, but the database "
                        f"went back {len(history.rollbacks)} times")


def find_reused_positions(deliveries: list[Delivery]) -> Iterator[Violation]:
    messages: dict[tuple[int, int], Message] = {}
    for message, epoch, position in deliveries:
        if (other := messages.setdefault((epoch, position), message)) != message:
            yield Violation("reused position", f"{epoch}-{position} is {other} and {message}")
