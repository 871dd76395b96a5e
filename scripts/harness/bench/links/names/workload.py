"""Decides from a row and a seed who publishes what and when, and who subscribes."""

import math
import random
from dataclasses import dataclass

from harness.bench.links.rows import Row

PATTERN = b"feed.>"
SHARING_PUBLISHERS = 4


def subject(name: int) -> bytes:
    return b"feed.%d" % name


@dataclass(frozen=True)
class Workload:
    """Names and messages count from 0. Message N is due N / per_second after the start."""

    per_second: float
    subscribers: list[list[int]]  # the hosts of each name
    messages: list[tuple[int, int]]  # the publishing host and the name of each message

    def names_of(self, host: int) -> list[int]:
        return [name for name, hosts in enumerate(self.subscribers) if host in hosts]


def make_workload(row: Row, seed: int) -> Workload:
    rng = random.Random(seed)
    count = math.ceil(row.messages_per_s() * row.seconds)
    if row.workload == "shared":
        return Workload(row.messages_per_s(), [list(range(SHARING_PUBLISHERS, row.hosts))],
                        [(number % SHARING_PUBLISHERS, 0) for number in range(count)])
    names, publishers = (row.hosts, row.hosts) if row.workload == "each" else (row.names, 1)
    members = row.hosts // 2 if row.workload == "subsets" else row.hosts - 1
    subscribers = [sorted(rng.sample(row.subscribers_of(name % publishers), members))
                   for name in range(names)]
    messages = [(number % publishers, number % names) for number in range(count)]
    return Workload(row.messages_per_s(), subscribers, messages)
