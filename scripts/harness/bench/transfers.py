"""The transfers of scripts/bench-transfers. Each checks its data, and returns its seconds.

Host 0 is the near side. The others have the members of a group, or the distant gateway.
"""

import base64
import random
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from harness.bench.links.network import SCRATCH
from harness.bench.links.rows import Row, group_name, host_name
from harness.bench.links.systems import endpoint
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.network import Network
from harness.errors import Failure
from harness.process import Process, Words
from harness.waiting import wait_until

HTTP_PORT = 7480
QUEUE = "jobs"
NEAR, FAR = 0, 1


class Site:
    """The daemons and the input of one transfer, which `cleanup` ends."""

    def __init__(self, row: Row, programs: Path, client: Path, timeout_s: float,
                 cleanup: ExitStack) -> None:
        self.programs, self.client = programs, client
        self.timeout_s, self.cleanup = timeout_s, cleanup
        self.group = group_name(row, "subscriber", 0, 1)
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
            Network.before(host), logs=SCRATCH))
        daemon.wait_for_log("control socket")
        wait_until(lambda: daemon.succeeds("status"), "a daemon to start")
        return daemon

    def canopy(self, host: int | None) -> Words:
        """The command for a host's daemon. None reaches the far one from the near host."""
        if host is None:
            return [*Network.before(NEAR), self.client, "--server",
                    f"http://{endpoint(FAR, HTTP_PORT)}"]
        return [self.client, "--control", self.daemons[host].control]

    def run(self, host: int | None, *words: str | Path) -> float:
        """Runs a command from the input to the file `output`, and returns its seconds."""
        with self.input.open("rb") as source, (SCRATCH / "output").open("wb") as output:
            start = time.monotonic()
            try:
                result = subprocess.run([*self.canopy(host), *words], stdin=source, stdout=output,
                                        stderr=subprocess.PIPE, text=True, timeout=self.timeout_s)
            except subprocess.TimeoutExpired as error:
                raise Failure(f"`{words[0]} {words[1]}` took over {self.timeout_s:g} s") from error
        if result.returncode != 0:
            raise Failure(result.stderr.strip())
        return time.monotonic() - start

    def check(self, outputs: Sequence[Path], ordered: bool) -> None:
        lines = [line for output in outputs for line in output.read_bytes().splitlines()]
        if lines != self.lines and (ordered or sorted(lines) != sorted(self.lines)):
            raise Failure(f"the {len(lines)} lines differ from the {len(self.lines)} of the input")

    def fill_queue(self, owner: int, sender: int | None) -> float:
        self.run(owner, "queue", "create", QUEUE)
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


def join_all(site: Site, members: Sequence[int | None], flags: Words) -> list[Process]:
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
    wait_until(lambda: not any(map(Process.is_running, joins)), "the last line", site.timeout_s)
    seconds = time.monotonic() - start
    for each in joins:
        site.check([each.log], ordered=False)
    return seconds


def stream(site: Site, publisher: int | None = NEAR, members: Sequence[int | None] = (FAR,),
           join: Words = (), publish: Words = ()) -> float:
    joins = join_all(site, members, join)
    start = time.monotonic()
    site.run(publisher, "publish", site.group, "--lines", *publish)
    wait_until(lambda: sum(each.log.stat().st_size for each in joins) >= site.input.stat().st_size,
               "the last line", site.timeout_s, 0.01)
    seconds = time.monotonic() - start
    site.check([each.log for each in joins], ordered=len(joins) == 1 and not publish)
    return seconds


def share_work(site: Site, join: Words = (), publish: Words = ()) -> float:
    return stream(site, NEAR, range(FAR, len(site.daemons)), join, publish)


def send(site: Site, sender: int | None) -> float:
    seconds = site.fill_queue(FAR, sender)
    site.empty_queue(FAR)
    return seconds


def receive(site: Site, receiver: int | None) -> float:
    site.fill_queue(FAR, FAR)
    return site.empty_queue(receiver)


def migrate(site: Site, source: int, target: int) -> float:
    site.fill_queue(source, source)
    seconds = site.run(NEAR, "queue", "migrate", QUEUE, "--to", f"peer:{host_name(target)}")
    site.empty_queue(target)
    return seconds


def back_up(site: Site) -> float:
    site.fill_queue(FAR, FAR)
    copy = SCRATCH / "backup"
    seconds = site.run(None, "backup", copy)
    site.bytes = sum(file.stat().st_size for file in copy.rglob("*") if file.is_file())
    site.daemons[FAR].kill()
    site.start_daemon(FAR, copy, ["--queue-scope", "ring"])
    site.empty_queue(FAR)
    return seconds


TRANSFERS: dict[str, Callable[[Site], float]] = {
    "publish": stream,
    "publish-members": partial(stream, publish=["--ack", "members"]),
    "shared-log": share_log,
    "queue-group": partial(share_work, join=["--queue-group", "workers"]),
    "to-one": partial(share_work, publish=["--to-one"]),
    "to-one-wait": partial(share_work, publish=["--to-one", "--wait"]),
    "forwarded-send": partial(send, sender=NEAR),
    "forwarded-receive": partial(receive, receiver=NEAR),
    "migrate-away": partial(migrate, source=NEAR, target=FAR),
    "migrate-here": partial(migrate, source=FAR, target=NEAR),
    "server-publish": partial(stream, publisher=None),
    "server-join": partial(stream, publisher=FAR, members=[None]),
    "server-send": partial(send, sender=None),
    "server-receive": partial(receive, receiver=None),
    "server-backup": back_up,
}
