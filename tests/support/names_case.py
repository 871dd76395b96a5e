"""Clusters with restricted groups, and the clients that try to use them without the token."""

import contextlib
import http.client
import itertools
import json

from harness.clients.nats import Message, RawNats, pub
from harness.paths import BIN
from harness.process import Process
from support.cluster_case import ClusterCase, joins
from support.daemon import run
from support.waiting import DEADLINE_S
from support.web_case import Peer, group_path

GROUPS = [f"pay.{number}" for number in range(20)]
# Nobody creates this name. A message to it shows that a subscriber without messages does work.
UNCREATED = "pay.open"


class Host(Peer):
    """Has a data directory, and listeners for HTTP and NATS that need no API token."""

    def boot(self, *arguments):
        any_port = self.listen.split(":")[0] + ":0"
        self.launch(*self.data_flag, "--http", any_port, "--http-allow-anonymous",
                    "--nats", any_port, "--nats-allow-anonymous", *arguments)

    def ring_names(self):
        ring = self.call("/v1/ring", token=None)[1]
        return {peer["name"] for peer in ring["peers"]} if ring.get("complete") else set()

    def created(self):
        """Returns None if the list is incomplete."""
        listed = json.loads(self.try_cli("groups", "--all", "--json").stdout)
        return {each["group"] for each in listed["groups"]} if listed.get("complete") else None

    def root_of(self, group):
        return self.query("route", "--group", group)["root"]["name"]


class Subscriber(Process):
    """A `canopy join --json`."""

    def events(self, *kinds):
        lines = self.output().splitlines(keepends=True)
        events = [json.loads(line) for line in lines if line.endswith("}\n")]
        return [event for event in events if event.get("event") in kinds]

    def groups(self, *kinds):
        return {event["group"] for event in self.events(*kinds)}

    def payloads(self):
        return [event["payload"] for event in self.events("message")]


class Call:
    """An HTTP request for a group, which has been sent and may wait for its answer."""

    def __init__(self, host, group, route, body=b"", token=None):
        self.group = group
        self.body = body
        self.connection = http.client.HTTPConnection(host.host, host.port, timeout=DEADLINE_S)
        self.connection.request("GET" if body is None else "POST", group_path(group, route), body,
                                {"Canopy-Group-Token": token} if token else {})
        self.answer = None

    def result(self):
        """Returns the status and the JSON, which is empty for an event stream."""
        if not self.answer:
            with contextlib.closing(self.connection):
                response = self.connection.getresponse()
                is_json = response.headers["Content-Type"] == "application/json"
                self.answer = response.status, json.loads(response.read()) if is_json else {}
        return self.answer

    def succeeded(self):
        return self.result()[0] == 200


class Strangers:
    """Tries every way into the groups on one host. No attempt waits for its answer."""

    def __init__(self, case, host, groups=GROUPS, token_file=None):
        self.case = case
        self.host = host
        self.groups = groups
        self.token = token_file.read_text() if token_file else None
        self.options = ["--token-file", token_file] if token_file else []
        self.number = next(case.numbers)
        self.by_pattern = [self.subscribe("pay.>", "--pattern"),
                           self.subscribe("pay.>", "--pattern", "--queue-group", f"p{self.number}")]
        self.by_name = [self.subscribe(*groups, UNCREATED, *options) for options in (
            [], ["--queue-group", f"n{self.number}"])]
        self.nats = [self.send_nats("SUB pay.> all", f"SUB pay.> w{self.number} shared"),
                     self.send_nats(*(f"SUB {group} {group}" for group in groups))]
        self.publishes = []
        self.creates = []

    def subscribe(self, *words):
        return self.case.subscribe(self.host, *words, *self.options, remote=True)

    def send_nats(self, *commands):
        client = self.case.nats(self.host, **({"auth_token": self.token} if self.token else {}))
        client.send(*commands)
        return client

    def publish_and_create(self):
        self.publishes += [self.case.call(self.host, group, "messages", b"forged", self.token)
                           for group in self.groups]
        self.nats.append(self.send_nats(*(pub(group, b"forged") for group in self.groups)))
        self.creates += [self.case.call(self.host, group, "create", b"", self.token)
                         for group in self.groups]

    def wait_for_answers(self):
        self.case.wait(lambda: all(each.events("joined") for each in self.by_pattern), "patterns")
        self.case.wait(lambda: all(len(each.groups("joined", "failed")) == len(self.groups) + 1
                                   for each in self.by_name), "the answers to all joins")

    def opened(self):
        """Waits for all answers. Returns the groups that each kind of attempt got into."""
        self.wait_for_answers()
        events = [event for client in self.nats for event in client.flush()]
        subscribers = self.by_pattern + self.by_name
        self.host.publish(UNCREATED, "public", token=None)
        self.case.wait(lambda: all(UNCREATED in each.groups("message") for each in subscribers),
                       "the message that anyone may read")
        found = {
            "join": self.by_name[0].groups("joined"),
            "read": set().union(*(each.groups("message") for each in subscribers)),
            "read by NATS": {event.subject for event in events if isinstance(event, Message)},
            "publish": {call.group for call in self.publishes if call.succeeded()},
            "create": {call.group for call in self.creates
                       if call.succeeded() and not call.result()[1]["existed"]}}
        return {kind: sorted(groups - {UNCREATED}) for kind, groups in found.items()
                if groups - {UNCREATED}}


class NamesCase(ClusterCase):
    numbers = itertools.count()
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.token_file, self.key = self.group_token("secret")
        self.token = self.token_file.read_text()

    def group_token(self, name):
        """Returns the token's file and its entry for an access list."""
        path = self.folder / f"{name}.token"
        path.touch(0o600)
        path.write_text(f"{name}-group-0123456789abcdef")
        return path, run(BIN / "canopy", "token", path).stdout.strip()

    def place(self, number):
        """The options of a Host that say where it runs."""
        return {"listen": f"{self.host}:{17400 + number}"}

    def cluster(self, size, *arguments, first=()):
        """The first three hosts are the seeds."""
        hosts = [Host(f"h{number}", self.folder, **self.place(number)) for number in range(size)]
        self.all_peers += hosts
        for host in hosts:
            host.address = host.listen
            self.addCleanup(host.kill)
        for host in hosts:
            host.boot(*joins(hosts[:3]), *arguments, *(first if host is hosts[0] else ()))
        self.wait_until_ready(hosts)
        return hosts

    def wait_until_ready(self, hosts):
        for host in hosts:
            host.wait_until_listening()
            self.wait(lambda: host.call("/readyz", token=None)[0] == 200, f"{host.name} to start")
        self.wait_for_one_ring(hosts)

    def wait_for_one_ring(self, hosts):
        for host in hosts[0], hosts[-1]:
            self.wait(lambda: host.ring_names() == {each.name for each in hosts}, "one ring")

    def call(self, *arguments):
        call = Call(*arguments)
        self.addCleanup(call.connection.close)
        return call

    def create(self, host, groups, query=""):
        for call in [self.call(host, group, f"create?{query}") for group in groups]:
            self.assertTrue(call.succeeded(), (call.group, call.result()))

    def restrict(self, host, groups=GROUPS):
        self.create(host, groups, f"join={self.key}&publish={self.key}")

    def subscribe(self, host, *words, remote=False):
        """Does not wait. A remote client does not share the rights of its daemon."""
        name = self.folder / f"subscriber{next(self.numbers)}"
        daemon = ["--server", host.url] if remote else ["--control", host.control]
        command = [BIN / "canopy", *daemon, "join", "--json", *words]
        return self.enterContext(Subscriber(name, command, name.with_suffix(".errors")))

    def member(self, host, groups, *options):
        subscriber = self.subscribe(host, *groups, *options)
        self.wait(lambda: len(subscriber.events("joined", "failed")) == len(groups), "the joins")
        self.assertEqual(subscriber.events("failed"), [])
        return subscriber

    def nats(self, host, **options):
        client = RawNats(host.nats_url())
        self.addCleanup(client.close)
        self.assertEqual(client.connect(**options), [])
        return client

    def assert_delivers(self, source, target, group, *options):
        subscriber = self.member(target, [group], *options)
        source.cli("publish", group, "hello", *options)
        self.wait(lambda: "hello" in subscriber.payloads(), f"a message of {group}")
        subscriber.kill()

    def assert_answers_requests(self, asking, answering, subject):
        responder, requester = self.nats(answering), self.nats(asking)
        inbox = f"_INBOX.client{next(self.numbers)}"
        self.assertEqual(responder.flush(f"SUB {subject} 1"), [])
        requester.send(f"SUB {inbox}.* 1", pub(subject, b"question", f"{inbox}.1"))
        request = responder.next()
        self.assertEqual(request, Message(subject, "1", b"question", f"{inbox}.1"))
        responder.flush("UNSUB 1", pub(request.reply, b"answer"))
        self.assertEqual(requester.next(), Message(f"{inbox}.1", "1", b"answer"))
