"""Builds random pipelines, and waits for their clients."""

import itertools
import random
import time

from harness.chaos.everyday import payloads, promises, publishers
from harness.chaos.everyday.ledger import Account, Subscription
from harness.chaos.everyday.readers import Reader, reader_class
from harness.chaos.everyday.stages import CREATED_MODES, Stage
from harness.chaos.everyday.testbed import PATIENCE_S, Testbed, now
from harness.errors import Failure
from harness.waiting import poll

DEPTH_MAX = 3
# A topic retries after up to 20 s, and a daemon waits 30 s for a silent peer.
STALL_S = 35
GROUP_READERS = ("join", "dropping", "exec", "join", "pattern", *["worker"] * 4,
                 "events", "python", "nats", "nats", "nats-wildcard", "nats-queue")
CONSUMERS = ("consumer", "consumer-exec")
JOB_READERS = ("exec", "worker", "consumer-exec", "queue-work")
SUBJECT_READERS = ("join", "events", "pattern", "nats-wildcard", "worker", *CONSUMERS)


class Pipelines:
    def __init__(self, testbed: Testbed, choices: random.Random) -> None:
        self.testbed = testbed
        self.random = choices
        self.stages: list[Stage] = []
        self.publishers: list[publishers.Publisher] = []
        self.readers: list[Reader] = []
        self.accounts: list[Account] = []  # also of the readers that have stopped
        # Random names give the groups different roots in each run.
        self.numbers = itertools.count(choices.randrange(900))
        self.caught_up_at = 0.0
        self.uses_python = choices.random() < 0.4 and testbed.library is not None

    def add_pipeline(self, payload_kinds: list[str]) -> None:
        source = self.add_stage(self.random.choice(["group", "group", "topic"]), None)
        kinds = [kind for kind in payloads.WEIGHTS
                 if kind == "text" or (self.random.random() < 0.4 and kind in payload_kinds)]
        hosts = self.testbed.client_hosts
        classes = [publishers.CommandPublisher, publishers.HttpPublisher, publishers.NatsPublisher,
                   publishers.PythonPublisher if self.uses_python else publishers.HttpPublisher]
        if source.kind == "topic":
            hosts, classes = self.testbed.gateways, [publishers.SnsPublisher]
            kinds = [kind for kind in kinds if kind in payloads.TEXT_KINDS]
        for _ in range(len(source.subjects) or self.random.randint(1, 2)):
            self.publishers.append(self.random.choice(classes)(
                self.testbed, source, self.random.choice(hosts), kinds, next(self.numbers)))

    def add_stage(self, kind: str, parent: Stage | None) -> Stage:
        """Creates it with its readers and later stages, and subscribes it to the parent."""
        may_be_fifo = not parent or parent.kind == "group"
        fifo = (parent and parent.is_fifo) or (may_be_fifo and self.random.random() < 0.3)
        suffix = ".all" if kind == "group" else ".fifo" if fifo else ""
        stage = Stage(kind, f"{kind[0]}{next(self.numbers)}{suffix}",
                      self.random.choice(self.testbed.gateways), parent=parent)
        stage.is_busy = parent.is_busy if parent else kind == "group" and self.random.random() < 0.4
        if kind == "group":
            stage.mode = self.random.choice(["joined", "joined", "durable", *CREATED_MODES])
            if stage.mode == "durable" and not parent and self.random.random() < 0.7:
                stage.subjects = [f"{stage.name}.eu", f"{stage.name}.us"]
        if parent:
            link = promises.link_between(parent, stage)
            link.subject = self.random.choice(["", *parent.subjects])
            stage.publishes, stage.path = parent.publishes, [*parent.path, link]
        self.create(stage, stage.mode)
        self.stages.append(stage)
        self._add_outputs(stage)
        if parent:
            self._subscribe(stage, parent)
        return stage

    def create(self, stage: Stage, mode: str) -> None:
        query = stage.host.daemon.query
        if stage.kind == "queue":
            query("queue", "create", stage.name)
        elif stage.kind == "topic":
            query("topic", "create", stage.name,
                  f"--attribute=MaximumMessageSize={payloads.LARGEST_BYTES}",
                  *(["--attribute=ContentBasedDeduplication=true"] if stage.is_fifo else []))
        elif mode != "joined":
            query("create", stage.name, "--mode", mode,
                  *(["--subjects", f"{stage.name}.*"] if stage.subjects else []))
        stage.mode = mode

    def _add_outputs(self, stage: Stage) -> None:
        if stage.kind == "queue":
            self.add_reader(stage)
        elif stage.kind == "topic":
            self.add_branch(stage)
            if not stage.is_fifo and not stage.is_busy and self.random.random() < 0.2:
                self.add_reader(stage, "endpoint")
        else:
            for _ in range(1 if stage.parent else self.random.randint(1, 3)):
                self.add_reader(stage)
            if len(stage.path) < DEPTH_MAX and self.random.random() < 0.7:
                self.add_branch(stage)

    def add_branch(self, parent: Stage) -> Stage:
        kinds = ["queue"]
        if len(parent.path) + 1 < DEPTH_MAX and not parent.is_fifo:
            kinds += ["queue", "topic"] if parent.kind == "group" else ["group"] * 3
        return self.add_stage(self.random.choice(kinds), parent)

    def _subscribe(self, stage: Stage, parent: Stage) -> None:
        query = stage.host.daemon.query
        if stage.is_bridged:
            query("bridge", "add", *stage.bridge_words())
        else:
            protocol = "sqs" if stage.kind == "queue" else "canopy"
            stage.subscription_arn = query("topic", "subscribe", parent.name, protocol, stage.name,
                                           "--raw")["subscribed"]
        stage.path[-1].active.start = now()

    def _choose_reader(self, stage: Stage) -> str:
        kinds = ["sqs", "sqs", "queue-work"] if stage.kind == "queue" else [
            *(SUBJECT_READERS if stage.subjects else GROUP_READERS),
            *(CONSUMERS * 2 if stage.mode == "durable" else ())]
        return self.random.choice([each for each in kinds if (self.uses_python or each != "python")
                                   and not (stage.is_busy and each in JOB_READERS)])

    def add_reader(self, stage: Stage, kind: str = "") -> list[Reader]:
        """Returns two readers for some queue groups, and otherwise one."""
        kind = kind or self._choose_reader(stage)
        name = f"{kind}{next(self.numbers)}"
        hosts = self.testbed.client_hosts if stage.kind == "group" else self.testbed.gateways
        count = self.random.randint(1, min(2, len(hosts))) if kind == "worker" else 1
        hosts = self.random.sample(hosts, count)
        subscription = Subscription(f"{stage} {name}@{'+'.join(host.name for host in hosts)}")
        promises.set_for_reader(subscription, kind, stage)
        if kind in CONSUMERS and stage.subjects:
            subscription.subject = self.random.choice(["", *stage.subjects])
        account = Account(stage.publishes, [*stage.path, subscription])
        readers = [reader_class(kind)(self.testbed, kind, name, stage, host, account)
                   for host in hosts]
        for reader in readers:
            reader.start()
            self.wait_until_joined(reader, 0)
        subscription.active.start = max(each.joined_at for each in readers) or now()
        self.accounts.append(account)
        self.readers += readers
        return readers

    def remove_reader(self, reader: Reader) -> None:
        reader.subscription.active.end = self.caught_up_at
        reader.stop()
        self.readers.remove(reader)

    def wait_until_joined(self, reader: Reader, since: float) -> None:
        def has_joined() -> bool:
            reader.check_running()
            return reader.stage.kind != "group" or reader.joined_at > since

        if not poll(has_joined, PATIENCE_S):
            raise Failure(f"{reader.account.name} did not join in {PATIENCE_S} s {reader.error}")

    def wait_for_publishers(self) -> None:
        since = now()
        for each in self.publishers:
            each.wake.set()
        for each in self.publishers:
            while not poll(lambda: each.succeeded_at > since and not each.burst_left, 1):
                if now() - max(since, each.succeeded_at) > PATIENCE_S:
                    raise Failure(f"{each.name} could not publish to {each.stage} for "
                                  f"{PATIENCE_S} s: {each.error or 'no answer'}")

    def catch_up(self) -> None:
        """Waits until the readers have what they are owed by now, or get no more of it.

        An excuse that starts at `caught_up_at` therefore covers all messages that are under way.
        """
        until = progress_at = now()
        before = 0
        while now() - progress_at < STALL_S:
            for reader in self.readers:
                reader.check_running()
            left = sum(publish.end <= until for account in self.accounts
                       for publish in account.owed(self.caught_up_at))
            if not left:
                break
            if left != before:
                before, progress_at = left, now()
            time.sleep(min(2, 0.1 + (now() - until) / 4))
        self.caught_up_at = until
