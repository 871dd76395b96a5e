"""Records what was published and read, and compares it with the promises. It does no I/O.

A message travels from its source to a reader over a path of subscriptions. The reader is owed the
message if the publish was acknowledged while all of these were active. Times are in seconds.
"""

import itertools
import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

EXAMPLES_MAX = 4


class Violation(NamedTuple):
    kind: str
    detail: str


@dataclass
class Publish:
    number: int
    publisher: str
    subject: str
    payload_kind: str
    checksum: int
    start: float
    end: float = math.inf  # without an acknowledgement, it may take effect at any time or never
    mode: str = ""  # of the source, if that is a group whose mode did not change meanwhile

    @property
    def acknowledged(self) -> bool:
        return self.end < math.inf


@dataclass
class Period:
    start: float
    end: float = math.inf

    def overlaps(self, publish: Publish) -> bool:
        return publish.start <= self.end and publish.end >= self.start


class Excuse(NamedTuple):
    """The manual allows a subscription to miss what is published in this period."""

    period: Period
    needs_report: bool = True


class Report(NamedTuple):
    at: float
    messages: int  # 0 if the product does not know how many were lost


@dataclass
class Subscription:
    """A bridge, a subscription to a topic, or that of a reader."""

    name: str
    active: Period = field(default_factory=lambda: Period(math.inf))
    subject: str = ""  # if set, the only one that passes
    keeps_order: bool = True  # of each publisher
    common_order_in: tuple[str, ...] = ("ordered", "durable")  # also of different publishers
    repeats: list[Period] = field(default_factory=list)  # when it may deliver a message again
    excuses: list[Excuse] = field(default_factory=list)
    reports: list[Report] = field(default_factory=list)

    def matches(self, publish: Publish) -> bool:
        return self.subject in ("", publish.subject)

    def covers(self, publish: Publish) -> bool:
        return (self.matches(publish) and self.active.start <= publish.start
                and publish.end <= self.active.end)

    def has_reported(self, excuse: Excuse) -> bool:
        return any(report.at >= excuse.period.start for report in self.reports)


class Delivery(NamedTuple):
    number: int
    checksum: int
    at: float


@dataclass
class Account:
    """The books of one reader. All readers of a source share the list `publishes`."""

    publishes: list[Publish]
    path: list[Subscription]
    deliveries: list[Delivery] = field(default_factory=list)

    @property
    def name(self) -> str:
        return " > ".join(step.name for step in self.path)

    def missing(self, since: float = 0) -> list[Publish]:
        read = {delivery.number for delivery in self.deliveries}
        return [each for each in self.publishes
                if since <= each.end < math.inf and each.number not in read
                and all(step.covers(each) for step in self.path)]

    def excuses(self, publish: Publish) -> list[tuple[Subscription, Excuse]]:
        return [(step, excuse) for step in self.path for excuse in step.excuses
                if excuse.period.overlaps(publish)]

    def owed(self, since: float = 0) -> list[Publish]:
        return [each for each in self.missing(since) if not self.excuses(each)]

    def first_reads(self) -> list[Publish]:
        acknowledged = {each.number: each for each in self.publishes if each.acknowledged}
        numbers = dict.fromkeys(delivery.number for delivery in self.deliveries)
        return [acknowledged[number] for number in numbers if number in acknowledged]


def check_losses(account: Account) -> Iterator[tuple[str, Publish]]:
    for publish in account.missing():
        if not (excuses := account.excuses(publish)):
            yield "lost", publish
        elif all(each.needs_report and not step.has_reported(each) for step, each in excuses):
            yield "unreported loss", publish


def check_deliveries(account: Account) -> Iterator[tuple[str, Publish]]:
    known = {each.number: each for each in account.publishes}
    repeats = [period for step in account.path for period in step.repeats]
    read = set()
    for number, checksum, at in account.deliveries:
        publish = known.get(number) or Publish(number, "nobody", "", "unknown", checksum, at)
        if number not in known or not all(step.matches(publish) for step in account.path):
            yield "unexpected", publish
        elif checksum != publish.checksum:
            yield "changed", publish
        elif number in read and not any(period.overlaps(publish) for period in repeats):
            yield "duplicated", publish
        read.add(number)


def check_order(account: Account) -> Iterator[tuple[str, Publish]]:
    if all(step.keeps_order for step in account.path):
        latest: Counter[str] = Counter()
        for publish in account.first_reads():
            if publish.number < latest[publish.publisher]:
                yield "reordered", publish
            latest[publish.publisher] = max(latest[publish.publisher], publish.number)


def check_reported_counts(account: Account) -> Iterator[Violation]:
    """Only for direct readers, because a topic may add copies that the ledger does not see."""
    counts = [report.messages for report in account.path[0].reports]
    if len(account.path) == 1 and counts:
        least = len(account.missing())
        most = len(account.publishes) - len({each.number for each in account.deliveries})
        if sum(counts) > most or (all(counts) and sum(counts) < least):
            yield Violation("wrong counter", f"{account.name}: was told of {sum(counts)} lost "
                                             f"messages, but lacks {least} to {most}")


def check_common_order(accounts: list[Account]) -> Iterator[Violation]:
    orders = [(account.name, [each.number for each in account.first_reads()
                              if each.mode in account.path[0].common_order_in])
              for account in accounts if len(account.path) == 1 and account.path[0].keeps_order]
    for (name, order), (other_name, other) in itertools.combinations(orders, 2):
        both = set(order) & set(other)
        if [each for each in order if each in both] != [each for each in other if each in both]:
            yield Violation("reordered", f"{name} and {other_name} read different orders")


def describe(publishes: list[Publish]) -> str:
    kinds = ", ".join(sorted({each.payload_kind for each in publishes}))
    senders = ", ".join(sorted({each.publisher for each in publishes})[:EXAMPLES_MAX])
    numbers = " ".join(f"#{each.number}" for each in publishes[:EXAMPLES_MAX])
    times = [each.start for each in publishes]
    return (f"{len(publishes)} ({kinds}) from {senders} at {min(times):.2f} to {max(times):.2f} s, "
            f"such as {numbers}")


def check(accounts: list[Account], operations: list[tuple[float, str]]) -> list[Violation]:
    """Groups the faulty messages of each reader by the operation that preceded their publish."""
    violations = list(check_common_order(accounts))
    for account in accounts:
        found = defaultdict(list)
        for rule in (check_losses, check_deliveries, check_order):
            for kind, publish in rule(account):
                earlier = [name for at, name in operations if at <= publish.start]
                found[kind, earlier[-1] if earlier else "the start"].append(publish)
        violations += [Violation(kind, f"[{operation}] {account.name}: {describe(publishes)}")
                       for (kind, operation), publishes in found.items()]
        violations += check_reported_counts(account)
    return violations
