"""Runs one seed, inside its namespaces."""

import argparse
import dataclasses
import json
import random
import subprocess
import threading
import time
import traceback

from harness.chaos.everyday import memory, payloads
from harness.chaos.everyday.counters import check_counters
from harness.chaos.everyday.ledger import Violation, check
from harness.chaos.everyday.operations import OPERATIONS, Operator
from harness.chaos.everyday.pipelines import STALL_S, Pipelines
from harness.chaos.everyday.publishers import CALM_PAUSE_S
from harness.chaos.everyday.testbed import Host, Testbed, now
from harness.clients.sqs import Json
from harness.errors import Failure
from harness.waiting import poll

STORES = ("embedded", "postgresql")
PIPELINES = 3
REPLACEMENT_PAUSE_S = 10
# Under light traffic, even the smallest storage cache takes most of an hour to fill. A long run
# therefore publishes faster in its first sixth.
WARM_UP_PAUSE_S = 0.02
LONG_RUN_ARGUMENTS = ["--limit-storage-memory", "8MiB"]


class Experiment:
    def __init__(self, options: argparse.Namespace, seed: int) -> None:
        self.options = options
        self.seed = seed
        choices = random.Random(seed)
        daemons, store = choices.randint(1, 6), choices.choices(STORES, (2, 1))[0]
        daemons = options.daemons or (6 if options.minutes else daemons)
        self.store = options.store or store
        gateways = choices.randint(1, min(3, daemons))
        # With fewer replicas, some peers lack a group's definition, as in a larger cluster.
        arguments = ["--scribe-root-replicas", choices.choice(["3", "5"]), *options.canopyd]
        self.testbed = Testbed(
            options.bin, options.folder, [Host(each, each < gateways) for each in range(daemons)],
            self.store, arguments + (LONG_RUN_ARGUMENTS if options.minutes else []))
        self.pipelines = Pipelines(self.testbed, choices)
        self.operator = Operator(self.pipelines, (daemons + 1) // 2 if options.minutes else 1)
        self.memory_mib: dict[str, list[float]] = {}
        self.violations: list[Violation] = []

    def run(self) -> Json:
        threading.excepthook = lambda failed: self.violations.append(
            Violation("client failed", "".join(traceback.format_exception(failed.exc_value))))
        try:
            self._start()
            if self.options.minutes:
                self._replace_hosts()
            else:
                for _ in range(self.options.steps):
                    self.operator.act(self.options.operation or OPERATIONS)
            self._finish()
        except (Failure, OSError, subprocess.TimeoutExpired) as failure:
            self.violations.append(Violation("no recovery", str(failure)))
            for account in self.pipelines.accounts:  # later messages may still be under way
                active = account.path[-1].active
                active.end = min(active.end, self.pipelines.caught_up_at)
        self.violations += check(self.pipelines.accounts, self.operator.log)
        if self.options.keep:
            self._save_ledger()
        return self._report()

    def _start(self) -> None:
        self.testbed.start()
        kinds = self.options.payload or [kind for kind in payloads.WEIGHTS
                                         if not (self.options.minutes and "largest" in kind)]
        for _ in range(PIPELINES):
            self.pipelines.add_pipeline(kinds)
        for publisher in self.pipelines.publishers:
            publisher.start()
        self.operator.settle()

    def _replace_hosts(self) -> None:
        while now() < 60 * self.options.minutes:
            warms_up = now() < 10 * self.options.minutes
            for publisher in self.pipelines.publishers:
                publisher.calm_pause_s = WARM_UP_PAUSE_S if warms_up else CALM_PAUSE_S
            for _ in range(REPLACEMENT_PAUSE_S):
                time.sleep(1)
                for host in self.testbed.hosts[:self.operator.staying]:
                    self.memory_mib.setdefault(host.name, []).append(
                        host.daemon.memory_mib("RssAnon"))
            self.pipelines.catch_up()
            self.operator.act(["replace"])
        self.violations += [Violation("growing memory", f"{name}: {memory.quarters(samples)} MiB")
                            for name, samples in self.memory_mib.items()
                            if not memory.levels_off(samples)]

    def _finish(self) -> None:
        for publisher in self.pipelines.publishers:
            publisher.stop()
        self.pipelines.catch_up()
        if not poll(lambda: not check_counters(self.pipelines), STALL_S, 2, (Failure,)):
            self.violations += check_counters(self.pipelines)
        self.testbed.wait_until_ready()

    def _save_ledger(self) -> None:
        sources = {each.name: each.publishes for each in self.pipelines.stages if not each.parent}
        readers = {each.name: {"path": each.path, "deliveries": each.deliveries}
                   for each in self.pipelines.accounts}
        (self.options.folder / "ledger.json").write_text(json.dumps(
            {"started_at": time.time() - now(), "publishes": sources, "readers": readers,
             "memory_mib": self.memory_mib}, default=dataclasses.asdict))

    def _report(self) -> Json:
        accounts = self.pipelines.accounts
        return {
            "seed": self.seed, "passed": not self.violations, "seconds": round(now()),
            "daemons": len(self.testbed.hosts), "gateways": len(self.testbed.gateways),
            "store": self.store, "operations": self.operator.log,
            "publishers": [f"{each.name}@{each.host.name} to {each.subject}"
                           for each in self.pipelines.publishers],
            "readers": [each.name for each in accounts],
            "acknowledged": sum(each.acknowledged for stage in self.pipelines.stages
                                if not stage.parent for each in stage.publishes),
            "delivered": sum(len(each.deliveries) for each in accounts),
            "excused": sum(len(each.missing()) - len(each.owed()) for each in accounts),
            "memory_mib": {name: memory.quarters(samples)
                           for name, samples in self.memory_mib.items() if len(samples) >= 4},
            "violations": [each._asdict() for each in self.violations],
            "folder": str(self.options.folder) if self.options.keep else None}
