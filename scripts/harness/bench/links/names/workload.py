"""Decides from a row and a seed who publishes what and when, and who subscribes."""

import math
import random
from dataclasses import dataclass

from harness.bench.links.rows import Row
from harness.bench.rounds import Figures

MIX_NAMES_MAX = 500
PATTERN = b"feed.>"


def subject(name: int) -> bytes:
    return b"feed.%d" % name


@dataclass(frozen=True)
class Workload:
    """Names and messages count from 0. Message N is due N / per_second after the start."""

    per_second: float
    subscribers: list[list[int]]  # the hosts of each name
    messages: list[tuple[int, int]]  # the publishing host and the name of each message
    parameters: Figures

    def names_of(self, host: int) -> list[int]:
        return [name for name, hosts in enumerate(self.subscribers) if host in hosts]


def make_workload(row: Row, seed: int) -> Workload:
    rng = random.Random(seed)
    names, publishers, zipf = 1, 1, False
    fewest = most = row.hosts - 1
    if row.workload == "each":
        names = publishers = row.hosts
    elif row.workload == "subsets":
        fewest = most = row.hosts // 2
    elif row.workload == "mix":
        names = int((MIX_NAMES_MAX + 1) ** rng.random())
        publishers, zipf = rng.randint(1, row.hosts), rng.random() < 0.5
        floor = 1 if row.sparse else math.ceil(row.hosts / 3)
        fewest, most = sorted(rng.randrange(floor, row.hosts) for _ in range(2))
    names = row.names or names
    if row.members:
        fewest = most = min(row.members, row.hosts - 1)
    if not row.shared_names:
        publishers = min(publishers, names)

    subscribers = [sorted(rng.sample([host for host in range(row.hosts)
                                      if host != name % publishers], rng.randint(fewest, most)))
                   for name in range(names)]
    count = math.ceil(row.messages_per_s() * row.seconds)
    order = (rng.choices(range(names), [1 / (name + 1) for name in range(names)], k=count)
             if zipf else [number % names for number in range(count)])
    messages = [(rng.randrange(publishers) if row.shared_names else name % publishers, name)
                for name in order]
    return Workload(row.messages_per_s(), subscribers, messages, {
        "load": row.load, "names": names, "rates": "Zipf" if zipf else "equal",
        "publishers": publishers, "shared_names": row.shared_names,
        "subscribers_min": min(map(len, subscribers)),
        "subscribers_max": max(map(len, subscribers))})
