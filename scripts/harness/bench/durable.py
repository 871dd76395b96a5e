"""Pipelined publishing and replay of a durable group, beside NATS JetStream.

Canopy syncs every commit. JetStream's file store keeps its default, and does not.
"""

import base64
import random
import subprocess
import time
from argparse import ArgumentParser
from collections.abc import Callable
from pathlib import Path

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.clients.jetstream import MARKER, JetStream
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.nats import RAISED_LIMITS, Nats
from harness.command import COUNT
from harness.errors import Failure
from harness.waiting import wait_until

BLOCK_BYTES = 1_000_000
MESSAGE_BYTES = {"small": 100, "large": 1000}
MEGABYTES = {"small": 1500, "large": 2500}


class Canopy(Daemon):
    def __init__(self, programs: Path, folder: Path) -> None:
        super().__init__("a", folder, programs, ["--data", folder / "data", "--gateway", ANY_PORT])

    def start(self) -> None:
        super().start()
        self.wait_for_log("queues at")
        wait_until(lambda: self.succeeds("create", "g", "--mode", "durable"), "the group")

    def publish(self, payloads: list[bytes], repeats: int) -> None:
        with subprocess.Popen(self.client("publish", "g", "--lines"), stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL) as process:
            assert process.stdin
            process.stdin.writelines([b"\n".join(payloads) + b"\n"] * repeats)
        if process.returncode:
            raise Failure("canopy publish failed")

    def replay(self, count: int) -> None:
        subprocess.run(self.client("join", "g", "--from", 1, "--count", count, "--raw",
                                   "--fail-on-loss"), stdout=subprocess.DEVNULL, check=True)


def rate(count: int, work: Callable[[], None]) -> float:
    start = time.monotonic()
    work()
    return count / (time.monotonic() - start)


def measure(case: Case) -> Figures:
    size = MESSAGE_BYTES[case.row]
    payloads = [(MARKER + base64.b64encode(random.randbytes(size)))[:size]
                for _ in range(BLOCK_BYTES // size)]
    repeats = case.options.megabytes or MEGABYTES[case.row]
    count = len(payloads) * repeats
    system: Canopy | JetStream
    if case.system == "canopy":
        system = case.cleanup.enter_context(Canopy(case.programs, case.folder))
    else:
        settings = f'{RAISED_LIMITS}jetstream {{ store_dir: "{case.folder}" }}'
        system = JetStream(case.cleanup.enter_context(Nats(case.folder, settings)).port())
    return {"publish_per_s": rate(count, lambda: system.publish(payloads, repeats)),
            "replay_per_s": rate(count, lambda: system.replay(count))}


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--megabytes", type=COUNT, help="replaces each row's size")


BENCHMARK = Benchmark(
    __doc__, {row: f"{MEGABYTES[row]:,} MB in messages of {size:,} bytes"
              for row, size in MESSAGE_BYTES.items()},
    measure, add_options, systems=lambda row: ["canopy", "jetstream"])
