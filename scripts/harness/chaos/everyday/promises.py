"""Every exception to "each message once and in order", with the page of docs/ that makes it."""

from harness.chaos.everyday.ledger import Excuse, Period, Subscription
from harness.chaos.everyday.readers import Reader
from harness.chaos.everyday.stages import Stage
from harness.chaos.everyday.testbed import Host, Testbed

ALWAYS = Period(0)
# groups.md: these readers resume an ordered or durable group, and end when it is deleted.
MEMBERS = ("join", "dropping", "exec", "events", "python", "consumer",
           "consumer-exec")


def link_between(parent: Stage, stage: Stage) -> Subscription:
    link = Subscription(f"{parent} {'bridge' if stage.is_bridged else 'copy'}@{stage.host.name}")
    if parent.kind == "topic" and not parent.is_fifo:
        # topics.md: at least once, but a durable group stores each message once.
        link.keeps_order = False
        link.repeats = [] if stage.mode == "durable" else [ALWAYS]
    return link


def set_for_reader(subscription: Subscription, kind: str, stage: Stage) -> None:
    # queues.md and delivery.md: standard queues, and queue groups without keys, keep no order.
    subscription.keeps_order = stage.is_fifo or (stage.kind == "group"
                                                 and kind not in ("worker", "nats-queue"))
    if kind == "endpoint":  # reference/queues.md
        subscription.repeats.append(ALWAYS)
    if kind in ("pattern", "nats-wildcard"):  # groups.md: a pattern does not read the log
        subscription.common_order_in = ("ordered",)


def can_resume(group: Stage, all_stop: bool) -> bool:
    """groups.md: only a durable group's messages outlast all daemons."""
    return group.mode == "durable" or not all_stop


def reader_is_away(reader: Reader, period: Period, all_stop: bool, has_colleague: bool) -> None:
    """failures.md: a subscriber that is back within 20 s misses nothing, if it has positions."""
    stage, kind = reader.stage, reader.kind
    if kind == "worker":  # workers.md: a job that is handed back may run twice
        reader.subscription.repeats.append(period)
    if kind in MEMBERS:
        resumes = can_resume(stage, all_stop)
    else:
        resumes = not all_stop and kind in ("worker", "pattern")
    if not resumes and not has_colleague:
        # nats.md: the protocol cannot report a loss.
        reader.subscription.excuses.append(Excuse(period, not kind.startswith("nats")))


def hosts_stop_under_bridge(stage: Stage, period: Period, stopped: list[Host],
                            testbed: Testbed) -> None:
    """reference/queues.md: a bridge resumes like any subscriber."""
    assert stage.parent
    if not can_resume(stage.parent, stopped == testbed.hosts):
        stage.bridge_may_warn = True
        if len(testbed.hosts) > 1:
            stage.path[-1].excuses.append(Excuse(period))


def reader_is_flooded(reader: Reader, period: Period) -> None:
    """groups.md, "Flow control": publishers never wait for `--flow drop`."""
    if reader.kind == "dropping" and reader.stage.mode != "durable":
        reader.subscription.excuses.append(Excuse(period))


def storage_is_away(reader: Reader, period: Period, seconds: float) -> None:
    """delivery.md: only the log's readers get a message whose publish timed out, but was stored."""
    if seconds > 20 and reader.stage.mode == "durable" and reader.kind in ("worker", "pattern"):
        reader.subscription.excuses.append(Excuse(period))


def group_is_deleted_under_reader(reader: Reader) -> None:
    """differences.md: from then on, a NATS subscription gets its messages like a queue member."""
    if reader.kind == "nats":
        reader.subscription.common_order_in = ()


def group_is_deleted_under_bridge(stage: Stage, period: Period) -> None:
    """delivery.md: a deletion ends the group's subscriptions, and removes its log."""
    stage.bridge_may_warn = True
    stage.path[-1].excuses.append(Excuse(period, needs_report=False))
