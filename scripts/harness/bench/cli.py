"""The canopy command at one local daemon: its start, publish --lines, join, and file send.

The start-up rows and small-file run one command after the other. The other rows publish lines from
a file, and end when the subscriber, if there is one, has written them all.
"""

import os
import subprocess
import time
from argparse import ArgumentParser
from pathlib import Path
from typing import NamedTuple

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.cluster.daemon import Daemon
from harness.command import COUNT
from harness.errors import Failure
from harness.process import Process
from harness.waiting import wait_until

STARTS = 100
SMALL_FILE_SENDS = 20
SMALL_FILE_BYTES = 10_000
TIMEOUT_S = 300


class Stream(NamedTuple):
    title: str
    line_bytes: int
    megabytes: int
    join: tuple[str, ...] | None = ()  # the subscriber's options; None without a subscriber
    publish: tuple[str, ...] = ()
    into_pipe: bool = False


START_UPS = {"start-status": ("status",), "start-publish": ("publish", "g", "hello")}
STREAMS = {
    "publish": Stream("100-byte lines, without a subscriber", 100, 1000, None),
    "publish-large": Stream("16 kB lines, without a subscriber", 16_000, 1000, None),
    "join": Stream("100-byte lines, into a file", 100, 600),
    "join-large": Stream("16 kB lines, into a file", 16_000, 600),
    "join-pipe": Stream("100-byte lines, into a pipe", 100, 400, into_pipe=True),
    "join-queue-group": Stream("100-byte jobs of a queue group, into a file", 100, 200,
                               ("--queue-group", "workers")),
    "join-to-one": Stream("100-byte anycasts, into a file", 100, 40, (), ("--to-one", "--wait")),
}


def run(daemon: Daemon, *words: str, source: Path = Path("/dev/null")) -> None:
    with source.open("rb") as lines:
        subprocess.run(daemon.client(*words), stdin=lines, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, check=True)


def measure_start_up(daemon: Daemon, words: tuple[str, ...]) -> Figures:
    run(daemon, "create", "g")
    start = time.monotonic()
    for _ in range(STARTS):
        run(daemon, *words)
    seconds = time.monotonic() - start
    return {"per_s": STARTS / seconds, "each_ms": 1000 * seconds / STARTS}


def measure_small_file(case: Case, daemon: Daemon) -> Figures:
    source, into = case.folder / "settings", case.folder / "copies"
    command = ["rsync", "-ac", "--fsync", str(source), f"{into}/"]
    if case.system == "canopy":
        case.cleanup.enter_context(Process(case.folder / "receive.log",
                                           daemon.client("file", "receive", "g", "--into", into)))
        command = daemon.client("file", "send", "g", source)

    def timed_send() -> float:
        source.write_bytes(os.urandom(SMALL_FILE_BYTES))
        start = time.monotonic()
        subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        seconds = time.monotonic() - start
        if (into / source.name).read_bytes() != source.read_bytes():
            raise Failure("the copy differs from its source")
        return seconds

    timed_send()  # This one waits for the receiver to start.
    each_s = sum(timed_send() for _ in range(SMALL_FILE_SENDS)) / SMALL_FILE_SENDS
    return {"per_s": 1 / each_s, "each_ms": 1000 * each_s}


def start_subscriber(case: Case, daemon: Daemon, stream: Stream, count: int) -> Process:
    command = daemon.client("join", "g", "--count", count, "--timeout", TIMEOUT_S,
                            *(stream.join or ()))
    if stream.into_pipe:
        command = ["sh", "-c", '"$@" | cat', "sh", *command]
    notices = case.folder / "join.log"
    subscriber = case.cleanup.enter_context(Process(case.folder / "output", command, notices))
    wait_until(lambda: "joined" in notices.read_text(), "the subscriber")
    return subscriber


def measure_stream(case: Case, daemon: Daemon, stream: Stream) -> Figures:
    count = (case.options.megabytes or stream.megabytes) * 1_000_000 // stream.line_bytes
    source = case.folder / "input"
    source.write_bytes((b"x" * (stream.line_bytes - 1) + b"\n") * count)
    subscriber = None
    if stream.join is None:
        run(daemon, "create", "g")
    else:
        subscriber = start_subscriber(case, daemon, stream, count)
    start = time.monotonic()
    run(daemon, "publish", "g", "--lines", *stream.publish, source=source)
    if subscriber and subscriber.process.wait() != 0:
        raise Failure("canopy join did not get all lines")
    rate = count / (time.monotonic() - start)
    written = (case.folder / "output").stat().st_size if subscriber else source.stat().st_size
    return {"per_s": rate, "lost": count - written // stream.line_bytes}


def measure(case: Case) -> Figures:
    daemon = case.cleanup.enter_context(Daemon("a", case.folder, case.programs))
    daemon.wait_for_log("active in the ring")
    if case.row in START_UPS:
        return measure_start_up(daemon, START_UPS[case.row])
    if case.row == "small-file":
        return measure_small_file(case, daemon)
    return measure_stream(case, daemon, STREAMS[case.row])


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--megabytes", type=COUNT, help="replaces the size of each row's input")


BENCHMARK = Benchmark(
    __doc__,
    {row: f"{STARTS} runs of canopy {words[0]}" for row, words in START_UPS.items()}
    | {row: stream.title for row, stream in STREAMS.items()}
    | {"small-file": "a new version of a 10 kB file to one receiver, beside rsync --fsync"},
    measure, add_options, compared="per_s",
    systems=lambda row: ["rsync", "canopy"] if row == "small-file" else ["canopy"])
