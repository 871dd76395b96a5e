"""Checks that a broadcast, a request and a file reach every live host. Each is sent only once."""

import filecmp
import time
from pathlib import Path

from harness.bench.benchmark import Figures
from harness.bench.files.trial import write_random
from harness.bench.links.network import SCRATCH
from harness.bench.links.rows import host_name
from harness.bench.links.systems import Deployment
from harness.bench.ring.clients import Clients
from harness.bench.ring.testbed import start_commands
from harness.clients.nats import pub
from harness.command import say

SHARED_SUBJECT = "all"
FILE_GROUP = "files"
FILE_BYTES = 3_000_000


def inbox(host: int) -> str:
    return f"_INBOX.h{host}"


def folder_of(host: int) -> Path:
    return SCRATCH / f"{host_name(host)}.files"


class Delivery:
    """The agents must have subscribed. The last one that is ready sends everything."""

    def __init__(self, run: Deployment, agents: Clients, timeout_s: float) -> None:
        self.run, self.agents, self.timeout_s = run, agents, timeout_s
        self.sender = (agents.ready() or [agents.by_host[0]])[-1]
        say("starting the receivers of files")
        self.receivers = start_commands(run, "receive", {
            host: ["file", "receive", FILE_GROUP, "--into", folder_of(host), "--json"]
            for host in run.daemons})
        agents.serve_until(lambda: self.joined_receivers() == len(self.receivers), timeout_s)

    def live_hosts(self) -> list[int]:
        return [host for host in self.run.daemons if host not in self.run.dead]

    def joined_receivers(self) -> int:
        return sum('"joined"' in self.receivers[host].output() for host in self.live_hosts())

    def check(self, name: str) -> Figures:
        """The name tells this check's messages and file from those of earlier ones."""
        return {"hosts": len(self.live_hosts()), **self.broadcast(name), **self.request(name),
                **self.send_file(name)}

    def broadcast(self, name: str) -> Figures:
        say("broadcasting")
        payload = f"broadcast {name}".encode()
        agents = [self.agents.by_host[host] for host in self.live_hosts()]
        self.sender.send(pub(SHARED_SUBJECT, payload))
        seconds = self.agents.serve_until(
            lambda: all(payload in agent.payloads[SHARED_SUBJECT] or agent.problem
                        for agent in agents), self.timeout_s)
        return {"broadcast_s": round(seconds, 3), "broadcast_missed": sum(
            payload not in agent.payloads[SHARED_SUBJECT] for agent in agents)}

    def request(self, name: str) -> Figures:
        say("asking all agents")
        reply = f"{inbox(self.sender.host)}.{name}"
        answers = self.sender.payloads[reply]
        agents = {b"%d" % host: self.agents.by_host[host] for host in self.live_hosts()}
        self.sender.send(pub(SHARED_SUBJECT, b"request", reply))
        seconds = self.agents.serve_until(
            lambda: all(answer in answers or agent.problem for answer, agent in agents.items()),
            self.timeout_s)
        return {"request_s": round(seconds, 3), "request_missed": len(agents.keys() - answers)}

    def send_file(self, name: str) -> Figures:
        say("sending a file")
        source, host = SCRATCH / f"{name}.bin", self.sender.host
        write_random(source, FILE_BYTES)
        start = time.monotonic()
        sender = self.run.spawn(host, f"send-{name}", self.run.daemons[host].client(
            "file", "send", FILE_GROUP, source, "--require", max(1, self.joined_receivers())))
        self.agents.serve_until(lambda: not sender.is_running(), self.timeout_s)
        seconds = time.monotonic() - start
        sender.kill()
        copies = [folder_of(each) / source.name for each in self.live_hosts()]
        return {"file_s": round(seconds, 1),
                "file_missed": sum(not (copy.exists() and filecmp.cmp(source, copy, shallow=False))
                                   for copy in copies),
                "file_send_failed": int(sender.process.returncode != 0)}
