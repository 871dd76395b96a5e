"""Real clients of every protocol notice no more of a failure than docs/reference/failures.md says.

The daemons are in network namespaces. The clients are outside, so a cut does not affect them.
Delays are checked only in the simulator.
"""

import http.client
import itertools
import signal
import threading
import time
import urllib.parse
from collections import Counter

import front_ends
from harness.cluster import network
from harness.full_run import FULL, full_only
from harness.waiting import poll_gently
from support.cluster_case import ClusterCase, joins
from support.namespaces import main_in_namespaces, make_network

WEB = (front_ends.CommandLine, front_ends.Http, front_ends.WebSocket)
FRONT_ENDS = {"plain": WEB, "bridge": (front_ends.Bridge,), "ordered": (*WEB, front_ends.Bridge),
              "durable": (*WEB, front_ends.Bridge), "nats": (front_ends.Nats,),
              "pattern": WEB, "queue": (front_ends.CommandLine, front_ends.Nats)}
ROLES = ("subscriber", "publisher", "second", "root", "bystander")
SAMPLE = [("root", "pause", 5), ("subscriber", "cut", 5)]
OTHERS = [("root", "stop", 2), ("root", "kill", 2), ("root", "cut", 5), ("bystander", "kill", 2),
          ("bystander", "pause", 5), ("bystander", "stop", 2), ("publisher", "pause", 5),
          ("publisher", "cut", 5), ("subscriber", "pause", 2), ("subscriber", "pause", 5),
          ("subscriber", "cut", 20), ("publisher", "pause", 20), ("publisher", "cut", 20)]


class Publisher(threading.Thread):
    """Publishes to one name over HTTP, one message at a time."""

    def __init__(self, daemon, name):
        super().__init__(daemon=True)
        self.label, self.path = daemon.name, f"/v1/groups/{name}/messages"
        self.http = http.client.HTTPConnection(urllib.parse.urlsplit(daemon.console_url()).netloc)
        self.acknowledged = []
        self.errors = []
        self.ending = threading.Event()
        self.start()

    def run(self):
        for number in itertools.count():
            if self.ending.wait(0.1):
                return self.http.close()
            self.http.request("POST", self.path, f"{self.label} {number}")
            with self.http.getresponse() as response:
                body = response.read()
                if response.status == 200:
                    self.acknowledged.append(f"{self.label} {number}")
                else:
                    self.errors.append(body)


def outcome_of(subscriber, publishers):
    subscriber.poll()
    copies = Counter(subscriber.payloads)
    numbers = [[int(each.split()[1]) for each in copies if each.startswith(publisher.label)]
               for publisher in publishers]
    return {"lost": sum(each not in copies for one in publishers for each in one.acknowledged),
            "repeated": copies.total() - len(copies), "reports": subscriber.reports,
            "reordered": sum(each != sorted(each) for each in numbers)}


def exceptions(kind, role, event):
    """The fields of an outcome that need not be zero."""
    if kind == "queue":
        return {"repeated", "reports"} if role in ("subscriber", "publisher") else set()
    if kind == "ordered":
        return {"reports"} if role == "root" and event != "stop" else set()
    kills_root = event == "kill" and (role == "root" or kind == "pattern")
    return {"reports"} if kills_root and kind in ("plain", "bridge", "pattern") else set()


class FrontEnds(ClusterCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.network = make_network(len(ROLES))
        network.run("ip", "address", "add", "10.77.9.9/16", "dev", network.BRIDGE)

    def start_ring(self):
        daemons = self.peers(ROLES)
        for host, daemon in enumerate(daemons):
            address = self.network.address(host)
            daemon.before = self.network.before(host)
            daemon.address = daemon.listen = f"{address}:7400"
            daemon.launch(*daemon.data_flag, *joins(daemons[:host][:1]),
                          "--http", f"{address}:7480", "--http-allow-anonymous",
                          "--nats", f"{address}:4222", "--nats-allow-anonymous",
                          *(["--gateway", f"{address}:9324", "--allow-anonymous"] * (host == 0)))
        self.wait_for_ring(*daemons)
        self.daemons = dict(zip(ROLES, daemons))

    def name_at_root(self, kind):
        """A pattern's tree has a root of its own, which is left to chance."""
        for number in itertools.count():
            name = f"{kind}.{number}"
            if self.daemons["root"].query("route", "--group", name)["root"]["name"] == "root":
                return name

    def subscribe(self, kind, name, clients):
        home = self.daemons["subscriber"]
        if kind in ("ordered", "durable"):
            home.query("create", name, "--mode", kind)
        return [front_end(self, home, kind, "pattern.*" if kind == "pattern" else name)
                for front_end in clients]

    def strike(self, role, event, seconds):
        daemon = self.daemons[role]
        if event == "pause":
            daemon.signal(signal.SIGSTOP)
            time.sleep(seconds)
            daemon.signal(signal.SIGCONT)
        elif event == "cut":
            for splits in ([{ROLES.index(role)}], []):
                self.network.splits = splits
                self.network.apply()
                time.sleep(seconds * len(splits))
        else:
            daemon.stop(signal.SIGKILL if event == "kill" else signal.SIGTERM)
            time.sleep(seconds)
            daemon.launch(*daemon.arguments)
        self.wait_for_ring(*self.all_peers)

    def check(self, role, event, seconds, clients=FRONT_ENDS):
        self.start_ring()
        streams = {}
        for kind in clients:
            name = self.name_at_root(kind)
            subscribers = self.subscribe(kind, name, clients[kind])
            streams[kind] = subscribers, [Publisher(self.daemons[each], name)
                                          for each in ("publisher", "second")]
        time.sleep(3)
        self.strike(role, event, seconds)
        time.sleep(3)
        publishers = [one for _, both in streams.values() for one in both]
        for publisher in publishers:
            publisher.ending.set()
        for publisher in publishers:
            publisher.join()
            self.assertGreater(len(publisher.acknowledged), 20)
            self.assertEqual(publisher.errors, [])

        def violations():
            for kind, (subscribers, both) in streams.items():
                allowed = exceptions(kind, role, event)
                for one in [front_ends.Team(subscribers)] if kind == "queue" else subscribers:
                    outcome = outcome_of(one, both)
                    if any(outcome[effect] for effect in outcome.keys() - allowed):
                        yield kind, type(one).__name__, outcome

        poll_gently(lambda: not list(violations()), 30, 0.5)  # for late messages and reports
        self.assertEqual(list(violations()), [])

    @full_only
    def test_a_queue_group_without_nats_members_loses_nothing_in_a_long_cut(self):
        self.check("subscriber", "cut", 20, {"queue": (front_ends.CommandLine,) * 2})


for failure in SAMPLE + OTHERS * FULL:
    setattr(FrontEnds, "test_{}_{}_{}".format(*failure),
            lambda self, failure=failure: self.check(*failure))

if __name__ == "__main__":
    main_in_namespaces()
