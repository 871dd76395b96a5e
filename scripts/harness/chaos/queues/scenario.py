"""Injects faults into three gateways and their PostgreSQL servers, and checks the queues.

Clients use standard, FIFO, sharded and dead-letter queues, topics and a durable group. Meanwhile
gateways are killed, paused and cut off, queues migrate, Patroni replaces the primary, and the
database fills up or goes back in time. Only what the surviving database lacks may be lost, and that
must be reported. No deleted message may return, FIFO order and deduplication must hold, and only
owners may write.

The exit status is 0 if all checks pass, 1 if not, and 77 without root or network namespaces.
"""

import argparse
import itertools
import json
import sys
import time
from collections import Counter
from collections.abc import Callable

from harness.chaos.frame import prepare_for_databases, run_scenario, scenario_parser
from harness.chaos.queues.faults import FAILOVERS, GATEWAY_FAULTS
from harness.chaos.queues.group_load import DurableGroup
from harness.chaos.queues.history import Violation, check
from harness.chaos.queues.load import QUEUES, SOURCES, Load, create_queues_and_topics
from harness.chaos.queues.storage_faults import STORAGE_FAULTS, StorageFaults
from harness.chaos.queues.testbed import GATEWAYS, Testbed
from harness.clients.sns import SnsClient
from harness.clients.sqs import Json, SqsClient, Unavailable
from harness.command import COUNT, between, parse_options, say, show
from harness.errors import Failure
from harness.tables import format_figures
from harness.waiting import poll, wait_until


FAULTS: dict[str, Callable[[StorageFaults, int], None]] = {**GATEWAY_FAULTS, **STORAGE_FAULTS}
CALM_S = 3
EXAMPLES_PER_KIND = 5


class Experiment:
    def __init__(self, options: argparse.Namespace, testbed: Testbed) -> None:
        self.options = options
        self.testbed = testbed
        create_queues_and_topics(SnsClient(testbed.urls[0]))
        self.group = DurableGroup(testbed.ring)
        self.load = Load(testbed.urls, options.rate, options.seed, self.group.publish)
        self.faults = StorageFaults(testbed, self.load, options.seed)
        self.injected: list[Json] = []

    def run(self) -> Json:
        failures = []
        try:
            self._inject_faults()
            self._drain()
        except Failure as failure:
            failures.append(Violation("no recovery", str(failure)))
        self.load.stop()
        history = self.load.history
        history.claims = [at - self.load.epoch for at in self.testbed.claim_times()]
        if self.options.keep:
            (self.options.folder / "history.json").write_text(
                json.dumps(vars(history), default=list))
        # Unless the queues were emptied, a missing message may still be in one of them.
        found = [each for each in check(history) + self.group.check(history)
                 if not (failures and each.kind in ("lost", "skipped"))]
        return self._report(failures + found + self.load.errors + self.testbed.unfenced_writes())

    def _inject_faults(self) -> None:
        """Spreads the failovers evenly, and fills the time between them with the other faults."""
        names = self.options.fault or list(FAULTS)
        others = itertools.cycle(self.faults.random.sample(names, len(names)))
        failovers = itertools.cycle(FAILOVERS)
        database = self.testbed.database
        periods = self.options.failovers + 1
        self._wait_for_service()
        for period in range(1, periods + 1):
            while self.load.now() < self.options.seconds * period / periods:
                host = self.faults.random.choice(GATEWAYS)
                self._inject(next(others), host, self.testbed.ring.daemons[host].name)
            if period < periods:
                database.wait_until_healthy()
                host = database.primary()
                self._inject(next(failovers), host, database.name(host))

    def _inject(self, fault: str, host: int, target: str) -> None:
        time.sleep(CALM_S)
        start = self.load.now()
        self.injected.append({"at_s": round(start, 1), "fault": fault, "target": target})
        say("")
        print(f"{start:4.0f} s of {self.options.seconds}: {fault} {target}", file=sys.stderr)
        {**FAULTS, **FAILOVERS}[fault](self.faults, host)
        self._wait_for_service()
        self.injected[-1]["recovered_at_s"] = round(self.load.now(), 1)

    def _wait_for_service(self) -> None:
        self.testbed.wait_until_recovered()
        sends = self.load.history.sends
        first = len(sends)
        wait_until(lambda: {send.message.queue for send in sends[first:] if send.identity}
                   == set(SOURCES), "every queue to accept a message")

    def _drain(self) -> None:
        say("replacing all gateways and emptying the queues")
        self.faults.kill_all()
        self._wait_for_service()
        self.load.drain()
        client = SqsClient(self.testbed.urls[0])
        wait_until(lambda: not any(client.depth(queue) for queue in reversed(QUEUES)),
                   "the queues to become empty", 120 + self.options.seconds,
                   ignoring=(Unavailable,))
        # Dead letters that are between two partitions are counted in neither queue.
        poll(lambda: not self.load.history.outstanding(), 30)
        self.testbed.wait_until_recovered()

    def _report(self, violations: list[Violation]) -> Json:
        history = self.load.history
        counts = Counter(violation.kind for violation in violations)
        return {
            "passed": not violations, "faults": self.injected, "violations": counts,
            "examples": {kind: [each.detail for each in violations
                                if each.kind == kind][:EXAMPLES_PER_KIND] for kind in counts},
            "totals": {
                "seconds": round(self.load.now()),
                "faults": len(self.injected),
                "promotions": self.testbed.database.timeline() - 1,
                "rollbacks": len(history.rollbacks),
                "partition_claims": sum(at > 0 for at in history.claims),
                "acknowledged_sends": sum(bool(send.identity) for send in history.sends),
                "sends_with_unknown_outcome": sum(not send.identity for send in history.sends),
                "deletes": len(history.deletes),
                "deletes_known_to_be_final": sum(map(history.is_final, history.deletes)),
                "dead_letters": len({delete.message for delete in history.deletes
                                     if delete.receive.queue != delete.message.queue})}}


def format_report(report: Json) -> str:
    totals = {name.replace("_", " "): value for name, value in report["totals"].items()}
    found = ["\n  ".join([f"{kind}: {count}", *report["examples"][kind]])
             for kind, count in report["violations"].items()]
    return "\n".join([format_figures(totals, "8"), *found, "FAILED" if found else "passed"])


def parse_arguments() -> argparse.Namespace:
    parser = scenario_parser("queues", __doc__)
    add = parser.add_argument
    add("--seconds", type=between(int, 0, 36_000), default=600, help="duration of the faults (600)")
    add("--failovers", type=between(int, 0), default=3, help="failovers of the primary (3)")
    add("--rate", type=COUNT, default=50, help="maximum sends per second (50)")
    add("--fault", action="append", choices=list(FAULTS),
        help="inject only this fault besides failovers (repeatable)")
    add("--remove-fencing", action="store_true",
        help="let former owners append to the log; the run should then fail")
    add("--canopyd", action="append", default=[], metavar="OPTION",
        help="extra daemon argument, as in --canopyd=--log-level=debug")
    return parse_options(parser, "canopyd", "canopy")


def run_in_namespaces(options: argparse.Namespace) -> bool:
    prepare_for_databases(options.folder)
    say("starting etcd, Patroni and the gateways")
    testbed = Testbed(options.bin, options.folder, options.canopyd)
    testbed.start(options.remove_fencing)
    report = Experiment(options, testbed).run()
    show(options, report, format_report)
    return report["passed"]


if __name__ == "__main__":
    run_scenario(parse_arguments(), run_in_namespaces, needs_root=True)
