"""A pipeline is a tree of groups, topics and queues, whose root gets the publishes."""

from dataclasses import dataclass, field

from harness.chaos.everyday.ledger import Publish, Subscription
from harness.chaos.everyday.testbed import Host
from harness.clients.sns import ARN_SCOPE

CREATED_MODES = ("best-effort", "ordered", "durable")


@dataclass(eq=False)
class Stage:
    kind: str  # group, topic or queue
    name: str
    host: Host  # the gateway whose embedded store has it, unless there is a database
    mode: str = ""  # of a group: one of CREATED_MODES, or joined
    subjects: list[str] = field(default_factory=list)
    is_busy: bool = False  # the pipeline gets large bursts, so no reader runs a command for each
    parent: "Stage | None" = None
    publishes: list[Publish] = field(default_factory=list)  # to the root
    path: list[Subscription] = field(default_factory=list)  # from the root
    subscription_arn: str = ""  # if the parent is a topic
    bridge_lost: int = 0  # LOST of the bridge from the parent, when it was last read
    bridge_may_warn: bool = False  # the manual allows LOST to rise without a loss
    counts_from_start: bool = True  # nothing has reset the topic's counters or the group's log

    def __str__(self) -> str:
        return f"{self.name}({self.mode})" if self.mode else self.name

    @property
    def is_fifo(self) -> bool:
        return self.name.endswith(".fifo")

    @property
    def is_bridged(self) -> bool:
        return self.parent is not None and self.parent.kind == "group"

    @property
    def topic_arn(self) -> str:
        return f"arn:aws:sns:{ARN_SCOPE}:{self.name}"

    @property
    def pattern(self) -> str:
        """It matches the group and its subjects, and no other stage."""
        return self.name.split(".")[0] + ".>"

    def bridge_words(self) -> list[str]:
        assert self.parent
        subject = self.path[-1].subject
        return [self.parent.name, f"topic:{self.name}" if self.kind == "topic" else self.name,
                *(["--filter", subject] if subject else [])]
