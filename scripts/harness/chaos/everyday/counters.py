"""Compares the product's counters with the ledger."""

import contextlib
import math
from collections.abc import Iterator

from harness.chaos.everyday.ledger import Report, Violation
from harness.chaos.everyday.pipelines import CONSUMERS, Pipelines
from harness.chaos.everyday.stages import Stage
from harness.chaos.everyday.testbed import PATIENCE_S, now
from harness.clients.sqs import Json, SqsClient
from harness.errors import Failure
from harness.waiting import wait_until

# A counter's name and value, and the least and the most that the ledger allows.
Reading = tuple[str, int, float, float]


def is_subscribed(stage: Stage) -> bool:
    return bool(stage.path) and stage.path[-1].active.end == math.inf


def read_bridge(stage: Stage) -> Json:
    """Waits until the bridge has joined, and enters a rise of LOST as a loss report."""
    def joined() -> list[Json]:
        return [each for each in stage.host.daemon.query("bridge", "list")["bridges"]
                if each["queue"].rpartition(":")[2] == stage.name and each["joined"]]

    bridge = wait_until(joined, f"the bridge to {stage} to join", PATIENCE_S, 0.5, (Failure,))[0]
    if bridge["lost"] > stage.bridge_lost:
        stage.path[-1].reports.append(Report(now(), 0))
    stage.bridge_lost = bridge["lost"]
    return bridge


def readings(stage: Stage, pipelines: Pipelines) -> Iterator[Reading]:
    query = stage.host.daemon.query
    readers = [each for each in pipelines.readers if each.stage is stage]
    accepted = sum(each.acknowledged for each in stage.publishes), len(stage.publishes)
    counts_all = not stage.parent and stage.counts_from_start
    if stage.is_bridged and is_subscribed(stage):
        bridge = read_bridge(stage)
        yield "the bridge's refused", bridge["refused"], 0, 0
        yield "the bridge's lost", bridge["lost"], 0, math.inf if stage.bridge_may_warn else 0
        if stage.kind == "queue":
            read = len(readers[0].account.deliveries)
            yield "the bridge's sent", bridge["sent"], read, read
    if stage.kind == "queue":
        with contextlib.closing(SqsClient(stage.host.gateway)) as client:
            yield "the number of messages", client.depth(stage.name), 0, 0
    elif stage.kind == "topic":
        stats = query("topic", "stats", stage.name)
        for name in ("jobs", "backlog", "dropped", "filtered", "loops"):
            yield name, stats[name], 0, 0
        if counts_all:
            yield "published", stats["published"], *accepted
    elif stage.mode == "durable":
        history = query("history", stage.name)
        if counts_all:
            yield "the last position", history["last"], *accepted
        for each in readers:
            if each.kind in CONSUMERS:
                yield f"the lag of {each.name}", history["lag"][each.name]["behind"], 0, 0


def check_counters(pipelines: Pipelines) -> list[Violation]:
    """The publishers must have stopped."""
    return [Violation("wrong counter", f"{stage}: {name} is {value} instead of {least} to {most}")
            for stage in pipelines.stages
            for name, value, least, most in readings(stage, pipelines)
            if not least <= value <= most]
