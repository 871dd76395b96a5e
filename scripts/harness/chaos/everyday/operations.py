"""What an operator does, one thing at a time. Each operation restores service before it ends."""

import contextlib
import json
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from harness.chaos.everyday import promises
from harness.chaos.everyday.counters import is_subscribed, read_bridge
from harness.chaos.everyday.ledger import Period
from harness.chaos.everyday.pipelines import CONSUMERS, JOB_READERS, Pipelines
from harness.chaos.everyday.publishers import USUAL_BYTES, Publisher
from harness.chaos.everyday.readers import Reader
from harness.chaos.everyday.stages import CREATED_MODES, Stage
from harness.chaos.everyday.testbed import FLOW_WAIT_S, PATIENCE_S, POOLS, Host, now
from harness.cluster.postgres import Server
from harness.command import say
from harness.waiting import poll, wait_until

OPERATIONS = ("restart", "restart-all", "rolling-restart", "replace", "subscribe", "unsubscribe",
              "remove-bridge", "create", "recreate", "migrate", "drain", "pause-database", "watch",
              "rerun", "slow-down")
SLOW_READERS = ("join", "dropping", "pattern", "sqs", "consumer", *JOB_READERS)
# More than the buffers between a publisher and `canopy join` hold.
FLOOD_MESSAGES, FLOOD_MESSAGE_BYTES = 250, 40_000


class Operator:
    def __init__(self, pipelines: Pipelines, staying: int) -> None:
        """The first `staying` hosts are never replaced."""
        self.pipelines = pipelines
        self.testbed = pipelines.testbed
        self.random = pipelines.random
        self.staying = staying
        self.log: list[tuple[float, str]] = []

    def _choices(self) -> dict[str, tuple[Callable[[Any], None], Sequence[Any]]]:
        """Each operation, with the things to which it can be applied now."""
        bed, stages, readers = self.testbed, self.pipelines.stages, self.pipelines.readers
        groups = [each for each in stages if each.kind == "group"]
        return {
            "restart": (self.restart, bed.hosts),
            "restart-all": (self.restart_all, bed.hosts),
            "rolling-restart": (self.rolling_restart, bed.hosts[1:]),
            "replace": (self.replace, [each for each in bed.hosts[self.staying:]
                                       if bed.database or not each.is_gateway]),
            "subscribe": (self.subscribe, [each for each in stages if each.kind != "queue"]),
            "unsubscribe": (self.unsubscribe, [each for each in stages
                                               if is_subscribed(each) and not each.is_bridged]),
            "remove-bridge": (self.unsubscribe, self._bridged()),
            "create": (self.create, [each for each in groups if each.mode == "joined"]),
            "recreate": (self.recreate, [each for each in groups
                                         if each.mode != "joined" and not each.parent]),
            "migrate": (self.migrate, [each for each in stages if each.kind == "queue"
                                       and (bed.database or bed.gateways[1:])]),
            "drain": (self.drain, POOLS if bed.database else []),
            "pause-database": (self.pause_database, bed.database.servers if bed.database else []),
            "watch": (self.watch, groups),
            "rerun": (self.rerun, [each for each in readers if self._colleagues(each)
                                   or each.kind in (*CONSUMERS, "queue-work")]),
            "slow-down": (self.slow_down, [each for each in readers if each.kind in SLOW_READERS])}

    def act(self, allowed: Sequence[str]) -> None:
        choices = self._choices()
        if possible := [name for name in allowed if choices[name][1]]:
            done = [entry.split()[0] for _, entry in self.log]
            name = self.random.choices(possible, [1 if each in done else 5 for each in possible])[0]
            operation, targets = choices[name]
            target = self.random.choice(targets)
            self.log.append((round(now(), 2), f"{name} {getattr(target, 'name', target)}"))
            say(f"{now():.0f} s: {self.log[-1][1]}")
            operation(target)
        self.settle()

    def settle(self) -> None:
        self.pipelines.wait_for_publishers()
        time.sleep(1)
        self.pipelines.catch_up()
        for stage in self._bridged():
            read_bridge(stage)

    def _note(self, detail: str) -> None:
        self.log[-1] = self.log[-1][0], f"{self.log[-1][1]}, {detail}"

    def _bridged(self) -> list[Stage]:
        return [each for each in self.pipelines.stages if each.is_bridged and is_subscribed(each)]

    def _colleagues(self, reader: Reader) -> list[Reader]:
        return [each for each in self.pipelines.readers
                if each.account is reader.account and each is not reader]

    def _publishers(self, stage: Stage | None) -> list[Publisher]:
        return [each for each in self.pipelines.publishers
                if not stage or each.stage.publishes is stage.publishes]

    def _hurry(self, stage: Stage | None = None) -> None:
        for publisher in self._publishers(stage):
            publisher.hurry()

    def _load(self, stage: Stage | None, burst_chance: float) -> None:
        """Makes sure that messages are under way, and sometimes that there is a backlog."""
        if self.random.random() < burst_chance:
            publisher = self.random.choice(self._publishers(stage))
            self._note("after a burst")
            publisher.burst(4000 if publisher.stage.is_busy else 150, USUAL_BYTES)
            wait_until(lambda: not publisher.burst_left, "a burst to end", PATIENCE_S, 0.01)
        self._hurry(stage)

    def _reset_topic_counters(self) -> None:
        for stage in self.pipelines.stages:
            stage.counts_from_start &= stage.kind != "topic"

    @contextlib.contextmanager
    def _outage(self, hosts: list[Host]) -> Iterator[None]:
        """The block stops and starts the hosts. If these are all, Python's peers stop too."""
        pipelines, since = self.pipelines, self.pipelines.caught_up_at
        all_stop = hosts == self.testbed.hosts
        embedded_readers = [each for each in pipelines.readers if each.kind == "python"]
        embedded = [each for each in pipelines.publishers if each.kind == "python"]
        away = {each: Period(since) for each in pipelines.readers if each.host in hosts
                and each.stage.kind == "group" and each.kind != "python"}
        for reader, period in away.items():
            promises.reader_is_away(reader, period, all_stop,
                                    any(each not in away for each in self._colleagues(reader)))
        outage = Period(since)
        for stage in self._bridged():
            promises.hosts_stop_under_bridge(stage, outage, hosts, self.testbed)
        self._reset_topic_counters()
        if all_stop:
            for reader in embedded_readers:
                pipelines.remove_reader(reader)
            for publisher in embedded:
                publisher.stop()
        self._hurry()
        yield
        self.testbed.wait_until_ready()
        for reader in away:
            pipelines.wait_until_joined(reader, since)
        for stage in self._bridged():
            read_bridge(stage)
        for period in (outage, *away.values()):
            period.end = now()
        if all_stop:
            for reader in embedded_readers:
                pipelines.add_reader(reader.stage, reader.kind)
            for publisher in embedded:
                publisher.start()

    def restart(self, host: Host) -> None:
        self._load(None, 0.2)
        with self._outage([host]):
            self.testbed.stop([host])
            time.sleep(self.random.choice([0, 0, 3]))
            host.daemon.start()

    def restart_all(self, last: Host) -> None:
        """The hosts return in any order, and one of them may run alone for a while."""
        others = [each for each in self.testbed.hosts if each is not last]
        first, *rest = *self.random.sample(others, len(others)), last
        self._note(f"{first.name} first")
        with self._outage(self.testbed.hosts):
            self.testbed.stop(self.testbed.hosts)
            first.daemon.start()
            if rest and self.random.random() < 0.7:
                poll(first.is_ready, 15)
                time.sleep(3)
            for host in rest:
                host.daemon.start()

    def rolling_restart(self, first: Host) -> None:
        hosts = self.testbed.hosts
        for host in hosts[hosts.index(first):] + hosts[:hosts.index(first)]:
            with self._outage([host]):
                self.testbed.stop([host])
                host.daemon.start()
            self.settle()

    def replace(self, host: Host) -> None:
        old_name = host.daemon.name
        name = old_name if self.random.random() < 0.25 else f"{host.name}{len(self.log)}"
        dies = host not in self.testbed.client_hosts and self.random.random() < 0.5
        self._note(f"{'dead, ' if dies else ''}by {name}")
        with self._outage([host]):
            if dies:
                for stage in self._bridged():
                    stage.bridge_may_warn = True  # failures.md: a warning can come without a loss
                host.daemon.kill()
                time.sleep(5)
            else:
                self.testbed.stop([host])
            self.testbed.install(host, name)
        if dies and name != old_name:
            self.testbed.hosts[0].daemon.succeeds("ring", "--forget", old_name)

    def subscribe(self, parent: Stage) -> None:
        self._note(f"for {self.pipelines.add_branch(parent).name}")
        self._hurry(parent)

    def unsubscribe(self, stage: Stage) -> None:
        self._load(stage, 0.8)
        # Messages may still wait in an earlier stage, and a topic discards their backlog.
        is_first_bridge = stage.is_bridged and len(stage.path) == 1
        stage.path[-1].active.end = now() if is_first_bridge else self.pipelines.caught_up_at
        if stage.is_bridged:
            stage.host.daemon.query("bridge", "remove", *stage.bridge_words())
        else:
            stage.host.daemon.query("topic", "unsubscribe", stage.subscription_arn)

    def create(self, group: Stage) -> None:
        mode = "durable" if group.subjects else self.random.choice(CREATED_MODES)
        self._note(f"as {mode}")
        group.counts_from_start = False
        self._hurry(group)
        self.pipelines.create(group, mode)
        self._hurry(group)

    def recreate(self, group: Stage) -> None:
        deleted = Period(self.pipelines.caught_up_at)
        for stage in self._bridged():
            if stage.parent is group:
                promises.group_is_deleted_under_bridge(stage, deleted)
        readers = [each for each in self.pipelines.readers if each.stage is group]
        ending = [each for each in readers if each.kind in promises.MEMBERS]
        for reader in readers:
            promises.group_is_deleted_under_reader(reader)
        self._hurry(group)
        group.mode = "joined"
        group.host.daemon.query("delete", group.name)
        for reader in ending:
            self.pipelines.remove_reader(reader)
        time.sleep(self.random.choice([0, 2]))
        self.create(group)
        deleted.end = now()
        for _ in ending:
            self.pipelines.add_reader(group)

    def migrate(self, queue: Stage) -> None:
        query = queue.host.daemon.query
        if self.testbed.database:
            pool = POOLS[query("queue", "where", queue.name)["pool"] == POOLS[0]]
        else:
            queue.host = self.random.choice([each for each in self.testbed.gateways
                                             if each is not queue.host])
            pool = f"peer:{queue.host.name}"
        self._note(f"to {pool}")
        self._load(queue, 0.3)
        query("queue", "migrate", queue.name, "--to", pool)

    def drain(self, pool: str) -> None:
        query = self.random.choice(self.testbed.gateways).daemon.query
        self._reset_topic_counters()
        self._hurry()
        query("storage", "drain", pool)
        query("storage", "weight", pool, 1)

    def pause_database(self, server: Server) -> None:
        ways: list[Sequence[Callable[[], None]]] = [(server.pause, server.resume),
                                                    (server.stop, server.start)]
        pause, resume = self.random.choice(ways)
        seconds = self.random.choice([1, 4, 12, 40])
        self._note(f"{pause.__name__} for {seconds} s")
        self._reset_topic_counters()
        self._hurry()
        away = Period(self.pipelines.caught_up_at)
        for reader in self.pipelines.readers:
            promises.storage_is_away(reader, away, seconds)
        pause()
        time.sleep(seconds)
        resume()
        away.end = now()
        self.testbed.wait_until_ready()

    def watch(self, group: Stage) -> None:
        kind = self.random.choice(["join", "pattern", "events", "nats-wildcard"])
        self._note(f"with {kind}")
        self._hurry(group)
        onlooker, = self.pipelines.add_reader(group, kind)
        for command in ("tree", "members"):
            onlooker.host.daemon.succeeds(command, group.name)
        self.settle()
        self._hurry(group)
        self.pipelines.remove_reader(onlooker)

    def rerun(self, reader: Reader) -> None:
        """Stops a consumer or a worker, and starts it again after a while."""
        stopped = Period(self.pipelines.caught_up_at)
        if reader.kind in ("worker", "consumer-exec"):  # an interrupted job runs again
            reader.subscription.repeats.append(stopped)
        self._load(reader.stage, 0.3)
        reader.stop()
        stopped.end = now()
        time.sleep(2)
        if reader.kind in CONSUMERS:
            reader.host = self.random.choice(self.testbed.client_hosts)
            self._run_by_hand(reader, self.random.choice(["", *reader.stage.subjects]))
        reader.start()
        self.pipelines.wait_until_joined(reader, stopped.end)

    def _run_by_hand(self, consumer: Reader, subject: str) -> None:
        """With another filter than the usual one, the run may fail, or commit nothing."""
        self._note(f"once with the filter '{subject}'")
        run = subprocess.run(consumer.host.daemon.client(
            "join", consumer.stage.name, "--consumer", consumer.name, "--until-end", "--json",
            *(["--filter", subject] if subject else [])), capture_output=True, timeout=PATIENCE_S)
        if subject != consumer.subscription.subject:
            consumer.subscription.repeats.append(Period(self.pipelines.caught_up_at, now()))
        for event in map(json.loads, run.stdout.splitlines()):
            if event.get("event") == "message" and consumer.subscription.subject in (
                    "", event["group"]):
                consumer.handle(event)

    def slow_down(self, reader: Reader) -> None:
        flood = Period(self.pipelines.caught_up_at)
        for each in self.pipelines.readers:
            if each.stage.publishes is reader.stage.publishes:
                promises.reader_is_flooded(each, flood)
        # Only a running command shows that a reader which takes nothing is still working.
        seconds = self.random.choice([1, FLOW_WAIT_S + 4]) if reader.kind in JOB_READERS else 1
        self._note(f"to {seconds} s for a message")
        reader.slow_flag.write_text(f"{seconds}\n")
        self.random.choice(self._publishers(reader.stage)).burst(
            FLOOD_MESSAGES * (1 + len(self._colleagues(reader))), FLOOD_MESSAGE_BYTES)
        time.sleep(FLOW_WAIT_S + 3)
        reader.slow_flag.unlink()
        self.settle()
        flood.end = now()
