"""Daemons that form one ring, with their data, sockets and logs in one folder."""

import contextlib
import signal
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.cluster.daemon import ANY_PORT, Daemon
from harness.errors import Failure
from harness.process import Words
from harness.waiting import poll

UP_TIMEOUT_S = 10
RING_TIMEOUT_S = 60
STOP_TIMEOUT_S = 10
POLL_S = 0.05


class Ring:
    """contextlib.closing() stops its daemons."""

    def __init__(self, programs: Path, folder: Path) -> None:
        self.programs = programs
        self.folder = folder
        self.daemons: list[Daemon] = []
        self.console: str | None = None  # the address for the first daemon's web console
        self.nats: str | None = None  # the first daemon's address for NATS clients

    def launch(self, name: str, arguments: Words, listen: str = ANY_PORT,
               before: Words = ()) -> Daemon:
        """Starts a daemon in a session of its own, so that Ctrl-C reaches only this program."""
        daemon = Daemon(name, self.folder, self.programs,
                        ["--data", self.folder / name, *arguments], listen, before,
                        start_new_session=True)
        daemon.start()
        self.daemons.append(daemon)
        return daemon

    def add(self, number: int, arguments: Words) -> Daemon:
        if number == 1 and self.console:
            arguments = [*arguments, "--http", self.console, "--http-allow-anonymous"]
        if self.nats:
            arguments = [*arguments, "--nats", self.nats if number == 1 else ANY_PORT,
                         "--nats-allow-anonymous"]
        return self.launch(f"peer-{number}", arguments)

    def start(self, peers: int, gateway: str | None = None) -> None:
        """Forms a ring. If `gateway` is an address, the first daemon serves queues there."""
        first = self.add(1, ["--gateway", gateway, "--allow-anonymous"] if gateway else [])
        self.wait_for(first.has_announced_its_address, UP_TIMEOUT_S, "the first daemon to listen")
        for number in range(2, peers + 1):
            self.add(number, ["--join", first.address])
        self.wait_for(lambda: all(daemon.has_announced_its_address() for daemon in self.daemons),
                      UP_TIMEOUT_S + peers, "every daemon to listen")
        self.wait_for(self.is_complete, RING_TIMEOUT_S + peers, f"a ring of {peers} peers")

    def is_complete(self) -> bool:
        """Whether every daemon sees every other in the ring."""
        return all(self.peers_seen_by(daemon) == len(self.daemons) for daemon in self.daemons)

    def peers_seen_by(self, daemon: Daemon) -> int:
        answer = self.ask(daemon, "ring")
        return len(answer["peers"]) if answer and answer["complete"] else 0

    def ask(self, daemon: Daemon, *command: str) -> Any:
        """The JSON that `canopy` prints, or None if the command fails."""
        with contextlib.suppress(Failure):
            return daemon.query(*command, timeout_s=UP_TIMEOUT_S)

    def wait_for(self, condition: Callable[[], object], timeout_s: float, what: str) -> None:
        """Fails at once if a daemon exits before the condition holds."""
        def holds() -> bool:
            if condition():
                return True
            for daemon in self.daemons:
                if not daemon.is_running():
                    raise daemon.failure(f"ended with status {daemon.process.returncode} "
                                         f"while waiting for {what}")
            return False

        if not poll(holds, timeout_s, POLL_S):
            tails = "\n".join(daemon.log_tail() for daemon in self.daemons[:5])
            raise Failure(f"waited {timeout_s} s for {what}; the logs end:\n{tails}")

    def stop(self) -> list[str]:
        """Sends SIGTERM to all daemons. Returns the names of those that then had to be killed."""
        for daemon in self.daemons:
            daemon.signal(signal.SIGTERM)
        deadline = time.monotonic() + STOP_TIMEOUT_S
        return [daemon.name for daemon in self.daemons
                if not daemon.wait_or_kill(max(0.0, deadline - time.monotonic()))]

    def close(self) -> None:
        self.stop()
