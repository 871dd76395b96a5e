"""Daemons, publishers and subscribers for the tests of durable groups."""

import json
import subprocess

from harness.process import free_port
from support.gateway_daemon import Gateway
from support.waiting import DEADLINE_S

OUTAGE_EVENTS = ("daemon_unreachable", "log_unreachable", "no_majority", "caught_up")


def numbers(first, last, width=0):
    return [str(number).zfill(width) for number in range(first, last + 1)]


def publish(peer, lines, *more, group="g"):
    subprocess.run(peer.client("publish", group, "--lines", *more), text=True, check=True,
                   input="\n".join(lines) + "\n", stdout=subprocess.DEVNULL, timeout=DEADLINE_S)


def take(peer, count, *more, group="g"):
    return peer.cli("join", group, "--count", count, *more).split()


class Follower:
    """`canopy join --json`, writing to a file."""

    def __init__(self, case, peer, name, *words):
        self.path = case.folder / name
        with self.path.open("w") as out:
            self.process = case.spawn(
                peer.client("--json", "--reconnect", "forever", "join", *words), stdout=out)
        case.wait(self.events)

    def events(self):
        return [json.loads(line) for line in self.path.read_text().split("\n")[:-1]]

    def has_had(self, name):
        return any(event["event"] == name for event in self.events())

    def payloads(self):
        return [event.get("payload", event["event"])
                for event in self.events() if event["event"] not in ("joined", *OUTAGE_EVENTS)]


class Peers:
    def peer(self, name, *more, gateway=False, data=False):
        """A daemon that keeps its address across restarts."""
        peer = Gateway(self.folder, *more, name=name, data=data)
        peer.command[peer.command.index("--listen") + 1] = f"127.0.0.1:{free_port()}"
        if not gateway:
            del peer.command[peer.command.index("--gateway"):]
        for other in self.gateways.values():
            peer.command += ["--join", other.peer_address()]
        self.gateways[name] = peer
        self.addCleanup(peer.kill)
        self.restart(peer)
        return peer

    def restart(self, peer):
        peer.kill()
        peer.launch()
        self.wait(peer.peer_address)  # reading the log costs much less than starting a command
        self.wait(lambda: peer.succeeds("groups"))
        if "--gateway" in peer.command:
            self.wait(peer.find_url)

    def create_definitions(self, peer):
        for group in ("g", "closed", "deleted"):
            peer.cli("create", group, "--mode", "durable")
        publish(peer, ["1"])
        peer.cli("access", "closed", "--allow-join", "peer:nobody")
        peer.cli("delete", "deleted")

    def check_definitions(self, peer):
        """A plain join would create a forgotten group anew."""
        self.assertIn("denied", peer.cli("join", "closed", status=1))
        follower = Follower(self, peer, "follower", "g")
        self.assertEqual(peer.query("publish", "g", 2)["position"], 2)
        self.wait(lambda: follower.payloads() == ["2"])
        self.assertFalse(peer.query("create", "deleted")["existed"])

    def spawn(self, words, **streams):
        process = self.enterContext(subprocess.Popen(words, text=True, **streams))
        self.addCleanup(process.kill)
        return process
