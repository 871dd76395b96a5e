"""Runs steady traffic at a constant backlog, and checks that disk and memory use level off."""

import argparse
import contextlib
import json
import sys
import time
from pathlib import Path

from harness.bench.storage.gateways import MB, Measurement, format_series
from harness.bench.storage.traffic import QueueTraffic
from harness.clients.sqs import Json
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.postgres import Cluster

INTERVALS = 60
GROWTH_MAX = 1.1  # of the peak in the last quarter of the run, over the peak before it
PREDICTION_ERROR_MAX = 2
RATE_SHARE_MIN = 0.9


def predicted_mb(backlog_mb: float, mb_per_minute: float, partitions: int) -> int:
    """The sizing rule of docs/reference/storage.md."""
    reserves_mb = (8 * partitions + 24) * 2**20 / MB
    return round(2 * backlog_mb + 8 * mb_per_minute + reserves_mb)


def growth(series: list[int]) -> float:
    split = max(1, len(series) * 3 // 4)
    return round(max(series[split:], default=0) / max(series[:split]), 2)


class Steady(Measurement):
    def __init__(self, options: argparse.Namespace, cluster: Cluster, ring: GatewayRing) -> None:
        super().__init__(options, cluster, ring)
        self.samples: list[Json] = []
        self.started = 0.0

    def run(self) -> Json:
        self.fill(1, lambda: True)
        self.started = time.monotonic()
        self.traffic.run(self._turn_over, self._sample)
        return self._report()

    def _minutes(self) -> float:
        return (time.monotonic() - self.started) / 60

    def _replaced_mb(self) -> float:
        return self.traffic.total("deleted") * self.options.message_size / MB

    def _turn_over(self, queue: QueueTraffic) -> bool:
        time.sleep(60 * max(0, self._replaced_mb() / self.options.rate - self._minutes()))
        return queue.turn_over()

    def _sample(self) -> bool:
        """Takes a sample if one is due. Returns whether the run goes on."""
        minutes = self._minutes()
        if minutes >= self.options.minutes * len(self.samples) / INTERVALS:
            self.samples.append({
                "minute": round(minutes, 1), "replaced_mb": round(self._replaced_mb()),
                "database_mb": self.database_mb(),
                **{f"{one.name}_mib": int(one.memory_mib()) for one in self.ring.daemons}})
            print(json.dumps(self.samples[-1]), file=sys.stderr, flush=True)
        return minutes < self.options.minutes

    def _report(self) -> Json:
        series = {name: [sample[name] for sample in self.samples] for name in self.samples[0]
                  if name not in ("minute", "replaced_mb")}
        rate = round(self._replaced_mb() / self._minutes(), 1)
        peak = max(series["database_mb"])
        predicted = predicted_mb(self.options.gigabytes * 1e3, rate, len(self.ring.partitions()))
        growths = {f"growth of {name}": growth(values) for name, values in series.items()}
        missed = [f"{name} > {GROWTH_MAX}" for name, value in growths.items() if value > GROWTH_MAX]
        if max(peak / predicted, predicted / peak) > PREDICTION_ERROR_MAX:
            missed.append(f"the sizing rule is off by more than a factor of {PREDICTION_ERROR_MAX}")
        if rate < RATE_SHARE_MIN * self.options.rate:
            missed.append(f"the rate is below {self.options.rate:g} MB a minute")
        summary = {"mb_per_minute": rate, "failed_calls": self.traffic.total("failures"),
                   "peak_database_mb": peak, "predicted_database_mb": predicted, **growths}
        return {"samples": self.samples, "summary": summary, "missed": missed, "passed": not missed}


def run(options: argparse.Namespace, cluster: Cluster, folder: Path) -> Json:
    with contextlib.closing(GatewayRing(options.bin, folder)) as ring:
        return Steady(options, cluster, ring).run()


def format_report(report: Json) -> str:
    return format_series(report["samples"], report)
