"""Daemons with --http, and clients for them."""

import http.client
import importlib.util
import json
import os
import re
import sys
import time
import unittest
import urllib.parse

from harness.clients.sqs import ask_queues
from harness.paths import temporary_folder
from support.certificates import self_signed
from support.daemon import Daemon
from support.waiting import DEADLINE_S, until

TOKENS = {right: f"{right}-0123456789abcdef"
          for right in ("watch", "inspect", "work", "publish", "admin")}
# The tokens that have each right.
HOLDERS = {right: {right, "admin"} for right in TOKENS} | {"watch": TOKENS.keys() - {"publish"}}
GATEWAY = ("--gateway", "127.0.0.1:0", "--allow-anonymous")
MARKUP = '<img src=x onerror="document.title=1">'


def require(name):
    """Imports a module of a Debian package, restarting under Debian's Python if necessary."""
    debian = "/usr/bin/python3"
    if sys.executable != debian and os.path.exists(debian):
        os.execv(debian, [debian, "-B", *sys.argv])
    if not importlib.util.find_spec(name.split(".")[0]):
        print(f"skipped: {name} is not installed")
        sys.exit(77)
    return importlib.import_module(name)


def group_path(group, route):
    return f"/v1/groups/{urllib.parse.quote(group, safe='')}/{route}"


class Events:
    """A server-sent event stream."""

    def __init__(self, response):
        assert response.status == 200, response.read()
        self.response = response
        self.last_id = self.block()["id"]

    def block(self):
        fields = {}
        while (line := self.response.readline().decode()) != "\n":
            assert len(line.splitlines()) == 1, repr(line)
            name, _, value = line[:-1].partition(": ")
            fields[name] = value
        return fields

    def next(self, ignored="skipped"):
        """An idle subscription can get `skipped` at any time, which only renews its cursor."""
        deadline = time.monotonic() + DEADLINE_S
        while "data" not in (fields := self.block()) or fields.get("event", "message") == ignored:
            self.last_id = fields.get("id", self.last_id)
            assert time.monotonic() < deadline, "only heartbeats arrived"
        self.last_id = fields.get("id", self.last_id)
        event = json.loads(fields["data"])
        assert event["event"] == fields.get("event", "message")
        return event

    def close(self):
        self.response.close()


class Peer(Daemon):
    tls = None

    def wait_until_listening(self):
        self.wait_for_log(r"metrics at .*\n")
        assert self.has_announced_its_address(), self.log_tail()
        self.url = self.console_url()
        self.host = urllib.parse.urlsplit(self.url).hostname
        self.port = urllib.parse.urlsplit(self.url).port

    def open(self, path, body=None, *, token="admin", headers=(), method=None):
        if self.tls:
            client = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=DEADLINE_S,
                                                 context=self.tls)
        else:
            client = http.client.HTTPConnection(self.host, self.port, timeout=DEADLINE_S)
        sent = {"Connection": "close", **dict(headers)}
        if token:
            sent["Authorization"] = f"Bearer {TOKENS.get(token, token)}"
        body = json.dumps(body) if isinstance(body, dict) else body
        client.request(method or ("GET" if body is None else "POST"), path,
                       body.encode() if isinstance(body, str) else body, sent)
        return client.getresponse()

    def call(self, path, body=None, **options):
        with self.open(path, body, **options) as response:
            text = response.read().decode()
            is_json = response.headers["Content-Type"] == "application/json"
            return response.status, json.loads(text) if is_json else text

    def ok(self, path, body=None, **options):
        status, result = self.call(path, body, **options)
        assert status == 200, result
        return result

    def publish(self, group, payload, query="", **options):
        return self.ok(group_path(group, "messages") + query, payload, **options)

    def metrics(self):
        samples = re.findall(r"^([^#].*) (\S+)$", self.ok("/metrics", token=None), re.MULTILINE)
        return {name: float(value) for name, value in samples}

    def sqs(self, action, **parameters):
        until(lambda: "queues at" in self.output())
        return ask_queues(self.queues_url(), action, **parameters)

    def make_dead_letter(self, name, body):
        """Creates a queue and NAME-dead, which gets the message. Returns the first one's URL."""
        dead = self.sqs("CreateQueue", QueueName=f"{name}-dead")["QueueUrl"]
        policy = {"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:000000000000:{name}-dead",
                  "maxReceiveCount": 1}
        url = self.sqs("CreateQueue", QueueName=name,
                       Attributes={"RedrivePolicy": json.dumps(policy)})["QueueUrl"]
        self.sqs("SendMessage", QueueUrl=url, MessageBody=body)
        until(lambda: not self.sqs("ReceiveMessage", QueueUrl=url, VisibilityTimeout=0)
              .get("Messages") and self.sqs("PeekMessage", QueueUrl=dead).get("Messages"))
        return url


class WebCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(temporary_folder())
        cls.token_file = cls.folder / "tokens"
        cls.token_file.write_text("".join(f"{token} {right}\n" for right, token in TOKENS.items()))

    @classmethod
    def start(cls, name, *arguments, web="127.0.0.1:0", tokens=True, ready=True, **options):
        access = ["--http-token-file", cls.token_file] if tokens else []
        peer = cls.enterClassContext(Peer(
            name, cls.folder, ["--data", cls.folder / name, "--http", web, *access, *arguments],
            start_new_session=True, **options))
        peer.wait_until_listening()
        if ready:
            until(lambda: peer.call("/readyz")[0] == 200, peer.log_tail)
        return peer

    def events(self, peer, group, query="", **options):
        stream = Events(peer.open(group_path(group, "events") + query, **options))
        self.addCleanup(stream.close)
        return stream

    def group_token(self, name):
        """Returns a token and its entry for an access list."""
        token = f"{name}-group-0123456789abcdef"
        path = self.folder / f"{name}.token"
        path.touch(0o600)
        path.write_text(token)
        return token, f"token:{path}"

    def certificate(self, days):
        return self_signed(self.folder / "cert.pem", self.folder / "key.pem", days=days)

    def assert_refused(self, outcome, status, text):
        self.assertEqual(outcome[0], status, outcome)
        self.assertIn(text, outcome[1]["message"])
