"""Measures what a large backlog costs on PostgreSQL, and how fast another gateway takes it over."""

import argparse
import contextlib
import json
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.bench.storage.gateways import MB, Measurement, format_series
from harness.bench.storage.traffic import SAMPLE_INTERVAL_S, QueueTraffic
from harness.clients.sqs import Json, SqsClient, Unavailable
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster
from harness.command import say
from harness.waiting import wait_until

LIMITS = {"wal_per_payload_byte": 6, "steady_wal_per_payload_byte": 6, "lease_losses": 0,
          "peak_memory_mib": 1024, "resume_s": 5, "missing_messages": 0}


def wait_for_service(url: str, queue: str) -> None:
    """Waits until the queue delivers a message of its backlog and commits a change."""
    client = SqsClient(url)

    def is_served() -> bool:
        client.call("TagQueue", queue, Tags={"probe": str(time.time())})
        return bool(client.receive(queue, 1, VisibilityTimeout=0))

    wait_until(is_served, f"{queue} to be served again", ignoring=(Unavailable,))


class Backlog(Measurement):
    def __init__(self, options: argparse.Namespace, cluster: Cluster, ring: GatewayRing) -> None:
        super().__init__(options, cluster, ring)
        self.phases: dict[str, Json] = {}
        self.sizes_mb: dict[str, list[int]] = {}
        self.current_phase = ""
        self.peak_mib = 0
        self.resume_s = 0.0

    def run(self) -> Json:
        self._connect_to_owners()
        with self._phase("fill"):
            self.fill(1, self._sample)
        with self._phase("steady"):
            goal = self.messages * self.options.turnover
            self.traffic.run(QueueTraffic.turn_over,
                             lambda: self._sample() and self.traffic.total("deleted") < goal)
        with self._phase("takeover"):
            self._take_over()
        with self._phase("drain"):
            self.traffic.run(QueueTraffic.drain, self._sample)
        total = self.traffic.total
        missing = max(0, total("sent") - total("deleted") - total("uncertain_deletes"))
        with self._phase("idle"):
            deadline = time.monotonic() + self.options.idle
            while time.monotonic() < deadline and self._sample():
                time.sleep(SAMPLE_INTERVAL_S)
        self._connect_to_owners()
        with self._phase("refill"):
            self.fill(self.options.refill, self._sample)
        return self._report(missing)

    def _connect_to_owners(self) -> None:
        for queue in self.traffic.queues:
            queue.use(self.ring.owner_of(queue.name).queues_url())

    def _take_over(self) -> None:
        """Kills an owner under load, and probes one queue in each of its partitions."""
        victim = self.ring.owner_of(self.traffic.queues[0].name)
        survivor = next(daemon for daemon in self.ring.daemons if daemon is not victim)
        probes = {}
        for queue in self.traffic.queues:
            place = self.ring.query("queue", "where", queue.name)
            if place["owner"] == victim.name:
                probes[place["partition"]] = queue.name

        def kill() -> bool:
            self._sample()
            self.urls.remove(victim.queues_url())
            killed_at = time.monotonic()
            victim.process.kill()
            with ThreadPoolExecutor(len(probes)) as pool:
                list(pool.map(wait_for_service, [survivor.queues_url()] * len(probes),
                              probes.values()))
            self.resume_s = round(time.monotonic() - killed_at, 2)
            return False

        self.traffic.run(QueueTraffic.turn_over, kill)
        victim.process.wait()
        self.ring.daemons.remove(victim)
        self.ring.wait_until_balanced()
        self._connect_to_owners()

    def _sample(self) -> bool:
        size_mb = self.database_mb()
        self.sizes_mb.setdefault(self.current_phase, []).append(size_mb)
        self.peak_mib = max(self.peak_mib,
                            *(int(one.memory_mib("VmHWM")) for one in self.ring.daemons))
        say(f"{self.current_phase}: {self.traffic.total('sent')} sent, "
            f"{self.traffic.total('deleted')} deleted, database {size_mb} MB")
        return True

    def _counters(self) -> dict[str, float]:
        return {"seconds": time.monotonic(),
                "sent_mb": self.traffic.total("sent") * self.options.message_size / MB,
                "wal_mb": int(self.cluster.sql("select pg_current_wal_lsn() - '0/0'")) / MB,
                "epoch_changes": sum(int(each["epoch"]) for each in self.ring.partitions()),
                "failed_calls": self.traffic.total("failures")}

    @contextlib.contextmanager
    def _phase(self, name: str) -> Iterator[None]:
        self.current_phase = name
        before = self._counters()
        yield
        self._sample()
        row = {key: round(value - before[key], 2) for key, value in self._counters().items()}
        self.phases[name] = row | {
            "live_mb": sum(int(each["bytes"]) for each in self.ring.partitions()) // MB,
            "database_mb": self.sizes_mb[name][-1], "peak_memory_mib": self.peak_mib}
        say("")
        print(f"{name}: {json.dumps(self.phases[name])}", file=sys.stderr)

    def _report(self, missing: int) -> Json:
        def amplification(*rows: Json) -> float:
            sent_mb = max(0.01, sum(row["sent_mb"] for row in rows))
            return round(sum(row["wal_mb"] for row in rows) / sent_mb, 2)

        steady = self.sizes_mb["steady"]
        summary: Json = {
            "wal_per_payload_byte": amplification(*self.phases.values()),
            "steady_wal_per_payload_byte": amplification(self.phases["steady"]),
            "steady_database_mb": [steady[(len(steady) - 1) * step // 8] for step in range(9)],
            "lease_losses": sum(row["epoch_changes"] for name, row in self.phases.items()
                                if name != "takeover"),
            "peak_memory_mib": self.peak_mib, "resume_s": self.resume_s,
            "missing_messages": missing}
        missed = [f"{name} > {limit}" for name, limit in LIMITS.items() if summary[name] > limit]
        growth_mb = self.phases["refill"]["database_mb"] - max(self.sizes_mb["drain"])
        if growth_mb > max(1, self.phases["refill"]["sent_mb"] / 2):
            missed.append(f"the refill grew the database by {growth_mb} MB")
        return {"phases": self.phases, "summary": summary, "missed": missed, "passed": not missed}


def run(options: argparse.Namespace, cluster: Cluster, folder: Path) -> Json:
    with contextlib.closing(GatewayRing(options.bin, folder)) as ring:
        return Backlog(options, cluster, ring).run()


def format_report(report: Json) -> str:
    return format_series([{"phase": name, **row} for name, row in report["phases"].items()], report)
