"""Shared work, queues, migration and `canopy --server` over a long link.

Host 0 is the near side. The others have the members of a group, or the distant gateway. By default,
there are two hosts, with links of 50 Mbit/s and a round trip of 100 ms.
"""

import base64
import random
import subprocess
import time
from argparse import ArgumentParser
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.network import SCRATCH, test_bed
from harness.bench.links.options import add_row_options, changed_row
from harness.bench.links.rows import Row, group_name, host_name
from harness.bench.links.systems import endpoint
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.network import Network
from harness.errors import Failure
from harness.process import Process, Words
from harness.waiting import wait_until

HTTP_PORT = 7480
TIMEOUT_S = 120
QUEUE = "jobs"
NEAR, FAR = 0, 1


class Site:
    """The daemons and the input of one transfer, which `cleanup` ends."""

    def __init__(self, case: Case, row: Row) -> None:
        self.programs, self.logs, self.cleanup = case.programs, case.logs, case.cleanup
        self.group = group_name(row, 0, 1)
        size, rng = row.message_bytes, random.Random(1)
        self.lines = [base64.b64encode(rng.randbytes(size))[:size]
                      for _ in range(max(1, int(row.stream_bytes() / size)))]
        self.bytes = size * len(self.lines)  # that have to cross the link
        self.input = SCRATCH / "input"
        self.input.write_bytes(b"\n".join(self.lines) + b"\n")
        self.daemons = [self.start_peer(host) for host in range(row.hosts)]
        wait_until(lambda: all(each.query("status")["state"] == "active" for each in self.daemons),
                   "every daemon to enter the ring")

    def start_peer(self, host: int) -> Daemon:
        return self.start_daemon(host, SCRATCH / host_name(host), [
            "--queue-scope", "ring", "--http", endpoint(host, HTTP_PORT), "--http-allow-anonymous",
            *(["--join", endpoint(NEAR)] if host != NEAR else [])])

    def start_daemon(self, host: int, data: Path, flags: Words) -> Daemon:
        daemon = self.cleanup.enter_context(Daemon(
            host_name(host), SCRATCH, self.programs,
            ["--data", data, "--gateway", ANY_PORT, "--allow-anonymous", *flags], endpoint(host),
            Network.before(host), logs=self.logs))
        daemon.wait_for_log("control socket")
        wait_until(lambda: daemon.succeeds("status"), "a daemon to start")
        return daemon

    def canopy(self, host: int | None) -> Words:
        """The command for a host's daemon. None reaches the far one from the near host."""
        if host is None:
            return [*Network.before(NEAR), self.programs / "canopy", "--server",
                    f"http://{endpoint(FAR, HTTP_PORT)}"]
        return self.daemons[host].client()

    def run(self, host: int | None, *words: str | Path) -> float:
        """Runs a command from the input to the file `output`, and returns its seconds."""
        with self.input.open("rb") as source, (SCRATCH / "output").open("wb") as output:
            start = time.monotonic()
            try:
                result = subprocess.run([*self.canopy(host), *words], stdin=source, stdout=output,
                                        stderr=subprocess.PIPE, text=True, timeout=TIMEOUT_S)
            except subprocess.TimeoutExpired as error:
                raise Failure(f"`{words[0]} {words[1]}` took over {TIMEOUT_S:g} s") from error
        if result.returncode != 0:
            raise Failure(result.stderr.strip())
        return time.monotonic() - start

    def check(self, outputs: Sequence[Path], ordered: bool) -> None:
        lines = [line for output in outputs for line in output.read_bytes().splitlines()]
        if lines != self.lines and (ordered or sorted(lines) != sorted(self.lines)):
            raise Failure(f"the {len(lines)} lines differ from the {len(self.lines)} of the input")

    def fill_queue(self, sender: int) -> float:
        self.run(FAR, "queue", "create", QUEUE)
        wait_until(lambda: all(each.succeeds("queue", "stats", QUEUE) for each in self.daemons),
                   "every gateway to find the queue")
        return self.run(sender, "queue", "send", QUEUE, "-", "--lines")

    def empty_queue(self, host: int | None) -> float:
        seconds = self.run(host, "queue", "receive", QUEUE, "--delete", "--wait", "10",
                           "--max", str(len(self.lines)))
        self.check([SCRATCH / "output"], ordered=False)
        (left,) = self.daemons[FAR].query("queue", "ls", QUEUE)["queues"]
        if left["available"] or left["in_flight"]:
            raise Failure(f"the queue is not empty: {left}")
        return seconds


def join_all(site: Site, members: Sequence[int], flags: Words) -> list[Process]:
    joins = [site.cleanup.enter_context(Process(
        SCRATCH / f"join-{host}.out", [*site.canopy(host), "join", site.group, *flags],
        SCRATCH / f"join-{host}.log")) for host in members]
    wait_until(lambda: all("joined" in each.log_tail() for each in joins), "the members to join")
    return joins


def share_log(site: Site) -> float:
    """The near host has the log. Each of the others publishes a part, and subscribes."""
    site.run(NEAR, "create", site.group, "--mode", "durable")
    hosts = range(FAR, len(site.daemons))
    joins = join_all(site, hosts, ["--count", str(len(site.lines))])
    start = time.monotonic()
    for index, host in enumerate(hosts):
        part = SCRATCH / f"part-{host}"
        part.write_bytes(b"".join(line + b"\n" for line in site.lines[index::len(hosts)]))
        site.cleanup.enter_context(Process(
            SCRATCH / f"publish-{host}.log", [*site.canopy(host), "publish", site.group, "--lines"],
            stdin=site.cleanup.enter_context(part.open("rb"))))
    wait_until(lambda: not any(map(Process.is_running, joins)), "the last line", TIMEOUT_S)
    seconds = time.monotonic() - start
    for each in joins:
        site.check([each.log], ordered=False)
    return seconds


def share_work(site: Site, join: Words = (), publish: Words = ()) -> float:
    joins = join_all(site, range(FAR, len(site.daemons)), join)
    start = time.monotonic()
    site.run(NEAR, "publish", site.group, "--lines", *publish)
    wait_until(lambda: sum(each.log.stat().st_size for each in joins) >= site.input.stat().st_size,
               "the last line", TIMEOUT_S, 0.01)
    seconds = time.monotonic() - start
    site.check([each.log for each in joins], ordered=len(joins) == 1 and not publish)
    return seconds


def send(site: Site) -> float:
    seconds = site.fill_queue(NEAR)
    site.empty_queue(FAR)
    return seconds


def receive(site: Site, receiver: int | None) -> float:
    site.fill_queue(FAR)
    return site.empty_queue(receiver)


def migrate(site: Site) -> float:
    site.fill_queue(FAR)
    seconds = site.run(NEAR, "queue", "migrate", QUEUE, "--to", f"peer:{host_name(NEAR)}")
    site.empty_queue(NEAR)
    return seconds


def back_up(site: Site) -> float:
    site.fill_queue(FAR)
    copy = SCRATCH / "backup"
    seconds = site.run(None, "backup", copy)
    site.bytes = sum(file.stat().st_size for file in copy.rglob("*") if file.is_file())
    site.daemons[FAR].kill()
    site.start_daemon(FAR, copy, ["--queue-scope", "ring"])
    site.empty_queue(FAR)
    return seconds


# Each transfer checks its data, and returns its seconds.
ROWS: dict[str, tuple[str, Callable[[Site], float]]] = {
    "shared-log": ("distant hosts publish to one durable group, and subscribe", share_log),
    "queue-group": ("a queue group", partial(share_work, join=["--queue-group", "workers"])),
    "to-one": ("publish --to-one", partial(share_work, publish=["--to-one"])),
    "to-one-wait": ("the same with --wait", partial(share_work, publish=["--to-one", "--wait"])),
    "forwarded-send": ("sending to a distant queue through the near gateway", send),
    "forwarded-receive": ("receiving in the same way", partial(receive, receiver=NEAR)),
    "migrate-here": ("migrating a distant queue to the near gateway", migrate),
    "server-receive": ("receiving with --server", partial(receive, receiver=None)),
    "server-backup": ("a backup with --server", back_up),
}


def measure(case: Case) -> Figures:
    title, transfer = ROWS[case.row]
    row = changed_row(Row(case.row, title, hosts=2, round_trip=100), case.options)
    case.cleanup.enter_context(test_bed(row, case.programs))
    site = Site(case, row)
    seconds = transfer(site)
    return {"share": site.bytes / seconds / row.link_bytes_per_s(), "seconds": seconds,
            "bytes": site.bytes}


def add_options(parser: ArgumentParser) -> None:
    add_row_options(parser, "message_bytes", "seconds")


BENCHMARK = Benchmark(__doc__, {name: title for name, (title, _) in ROWS.items()}, measure,
                      add_options, uses_test_bed=True)
