"""One run on the test bed of `scripts/bench links`, in which host 0 sends to all others."""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

from harness.bench.benchmark import Figures, Skipped
from harness.bench.links.network import device_counters, on_host
from harness.bench.links.systems import SETTLE_S, Deployment, start_daemons
from harness.bench.workers import Worker, ask_all
from harness.cluster.network import Network
from harness.errors import Failure
from harness.process import Process
from harness.waiting import wait_until

GROUP = "models"
TIMEOUT_S = 900
SYSTEM_PYTHON = "/usr/bin/python3"  # which has Debian's python3-libtorrent


def write_random(path: Path, size: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        for start in range(0, size, 1 << 20):
            file.write(os.urandom(min(1 << 20, size - start)))


def bytes_received_by(host: int) -> int:
    with on_host(host):
        return device_counters()["eth0"][0]


class Trial:
    def __init__(self, run: Deployment, folder: Path, source: Path) -> None:
        self.run = run
        self.folder = folder
        self.source = source
        self.size = source.stat().st_size
        self.hosts = range(1, run.row.hosts)
        self.receivers: dict[int, Process] = {}
        self.started = 0.0
        self.receive_flags: list[str] = []

    def share(self, seconds: float) -> Figures:
        return {"seconds": seconds, "share": self.size / seconds / self.run.row.link_bytes_per_s()}

    def into(self, host: int) -> Path:
        return self.folder / str(host)

    def compare(self, hosts: Iterable[int]) -> None:
        for host in hosts:
            copy = self.into(host) / self.source.name
            if subprocess.run(["diff", "-rq", self.source, copy], capture_output=True).returncode:
                raise Failure(f"the copy of host {host} differs")

    def run_libtorrent(self) -> Figures:
        if subprocess.run([SYSTEM_PYTHON, "-c", "import libtorrent"],
                          capture_output=True).returncode:
            raise Skipped("python3-libtorrent is not installed")
        workers = []
        for host in (0, *self.hosts):
            self.into(host).mkdir()
            workers.append(self.run.add(host, Worker(self.run.logs / f"peer-{host}.log", [
                SYSTEM_PYTHON, "-I", Path(__file__).with_name("peer.py"),
                Network.address(host), self.into(host) / self.source.name if host else self.source,
                self.folder / "torrent", *map(Network.address, range(host))], {}, [])))
            if host == 0:
                workers[0].answer(TIMEOUT_S)
        for worker in workers[1:]:
            worker.answer()
        started = time.monotonic()
        ask_all(workers, "start", TIMEOUT_S)
        seconds = time.monotonic() - started
        self.compare(self.hosts)
        return self.share(seconds)

    def start_ring(self) -> None:
        start_daemons(self.run, range(self.run.row.hosts))
        self.start_receivers(self.hosts)
        time.sleep(SETTLE_S)

    def start_receivers(self, hosts: Iterable[int]) -> None:
        for host in hosts:
            self.receivers[host] = self.run.spawn(
                host, f"receive-{host}", self.run.daemons[host].client(
                    "file", "receive", GROUP, "--into", self.into(host), "--json",
                    *self.receive_flags))
        for receiver in self.receivers.values():
            receiver.wait_for_log("joined")

    def empty(self, host: int) -> None:
        """Stops a receiver, and deletes all that it has."""
        self.receivers[host].kill()
        shutil.rmtree(self.into(host))

    def start_send(self, *flags: str) -> Process:
        for receiver in self.receivers.values():
            receiver.log.write_text("joined\n")
        self.started = time.monotonic()
        return self.run.spawn(0, "send", self.run.daemons[0].client(
            "file", "send", GROUP, self.source, "--json", *flags))

    def wait_for(self, hosts: Iterable[int], sender: Process | None = None) -> float:
        """Returns the time from the start until these hosts have installed their copies."""
        waiting = [self.receivers[host] for host in hosts]

        def is_done() -> bool:
            if sender and sender.process.poll():
                raise sender.failure("failed")
            while waiting and '"received"' in waiting[-1].output():
                waiting.pop()
            return not waiting

        wait_until(is_done, "the copies", TIMEOUT_S, 0.01)
        return time.monotonic() - self.started

    def finish(self, sender: Process) -> Figures:
        figures = self.share(self.wait_for(self.hosts, sender))
        if not sender.wait_or_kill(60) or sender.process.returncode:
            raise sender.failure("failed")
        self.compare(self.hosts)
        moved = json.loads(sender.output().splitlines()[-1])["moved_bytes"]
        return figures | {"sent_copies": moved / self.size}

    def send(self) -> Figures:
        return self.finish(self.start_send())
