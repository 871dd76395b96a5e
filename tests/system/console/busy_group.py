"""A group on real daemons that has a relay plan while it is being published to."""

import contextlib
import subprocess
import threading

from support.waiting import DEADLINE_S, until
from support.web_case import group_path

STRIPES = 4


class BusyGroup:
    """Six members in two zones. Between zones, a plan is worthwhile even at a low rate."""

    name = "busy"

    def __init__(self, case):
        """Starts the daemons for a test class, and finds the root and the peers of each zone."""
        self.peers = {}
        for zone in ("east", "west"):
            for number in range(3):
                seed = ("--join", self.peers["east0"].address) if self.peers else ()
                peer = case.start(f"{zone}{number}", "--zone", zone, *seed)
                self.peers[peer.name] = peer
        for peer in self.peers.values():
            subscriber = case.enterClassContext(self.run(peer, "join", stderr=subprocess.PIPE))
            case.addClassCleanup(subscriber.kill)
            assert b"joined" in subscriber.stderr.readline()
        self.first = self.peers["east0"]
        until(lambda: sum(node["member"] for node in self.tree()["nodes"]) == 6, self.tree)
        self.root = self.peers[self.tree()["nodes"][0]["name"]]

    def run(self, peer, *command, **options):
        return subprocess.Popen(peer.client(*command, self.name), stdout=subprocess.DEVNULL,
                                **options)

    def tree(self):
        return self.first.ok(group_path(self.name, "tree"))

    def sources(self):
        """The names of each peer's sources, once all peers are in a consistent plan."""
        nodes = self.tree()["nodes"]
        if len(nodes) < 6 or not all(node["sources"] and None not in node["sources"]
                                     for node in nodes[1:]):
            return None
        return {node["name"]: [nodes[source]["name"] for source in node["sources"]]
                for node in nodes}

    @contextlib.contextmanager
    def publishing(self):
        """Publishes about 200 kB a second, and waits for the plan."""
        stop = threading.Event()

        def feed():
            while not stop.wait(0.02):
                publisher.stdin.write(b"x" * 4000 + b"\n")
                publisher.stdin.flush()

        with self.run(self.root, "publish", "--lines", stdin=subprocess.PIPE) as publisher:
            feeder = threading.Thread(target=feed)
            feeder.start()
            try:
                until(self.sources, self.tree)
                yield
            finally:
                stop.set()
                feeder.join(DEADLINE_S)
        assert publisher.returncode == 0

    def during_one_plan(self, observe):
        """Returns the sources and what observe() saw while they held: a plan may still change."""
        def attempt():
            before, seen, after = self.sources(), observe(), self.sources()
            return before and before == after and (before, seen)

        return until(attempt, self.tree)


def edges_of(sources):
    """Sender, receiver and the number of the stripe, which counts from 1 where people see it."""
    return sorted((sender, receiver, stripe) for receiver, senders in sources.items()
                  for stripe, sender in enumerate(senders, 1))


def copies_of(sources):
    senders = [sender for sender, _, _ in edges_of(sources)]
    return {name: senders.count(name) / STRIPES for name in sources}
