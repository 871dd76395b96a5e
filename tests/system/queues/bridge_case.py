"""Publishers that remember what was acknowledged, and checks of what bridges made of it."""

import contextlib
import http.client
import itertools
import json
import subprocess
import threading
from urllib.parse import urlsplit

from harness.clients.nats import RawNats, pub
from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S

LISTENERS = ["--http", "127.0.0.1:0", "--http-allow-anonymous",
             "--nats", "127.0.0.1:0", "--nats-allow-anonymous"]


def by_http(daemon, group, bodies):
    address = urlsplit(daemon.console_url()).netloc
    if not address:
        return False
    with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE_S)) as client:
        client.request("POST", f"/v1/groups/{group}/batch",
                       json.dumps({"messages": [{"payload": body} for body in bodies]}),
                       {"Content-Type": "application/json"})
        return client.getresponse().status == 200


def by_nats(daemon, group, bodies):
    url = daemon.nats_url()
    if not url:
        return False
    with contextlib.closing(RawNats(url)) as client:
        return not client.connect() and not client.flush(
            *(pub(group, body.encode()) for body in bodies))


class Stream(threading.Thread):
    """Publishes numbers steadily through the daemon that `daemon()` returns."""

    def __init__(self, daemon, group, send=by_http, batch=5):
        super().__init__()
        self.group, self.batch = group, batch
        self.send = lambda bodies: send(daemon(), group, bodies)
        self.ending = threading.Event()
        self.acknowledged = []

    def run(self):
        for first in itertools.count(step=self.batch):
            if self.ending.wait(0.02):
                return
            bodies = [str(number) for number in range(first, first + self.batch)]
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                if self.send(bodies):
                    self.acknowledged += bodies

    def end(self):
        self.ending.set()
        self.join()


def publish(daemon, group, data, *options):
    subprocess.run(daemon.client("publish", group, "-", *options), input=data, check=True,
                   stdout=subprocess.DEVNULL, timeout=DEADLINE_S)


def publish_numbers(daemon, group, count):
    bodies = [str(number) for number in range(count)]
    publish(daemon, group, "\n".join(bodies).encode(), "--lines")
    return bodies


def message_at(daemon, group, position):
    lines = daemon.cli("--json", "join", group, "--from", position, "--count", 1).splitlines()
    return json.loads(lines[-1])


def bridge(gateway, group, mode=None, queue=None):
    """By default, the queue has the group's name."""
    if mode:
        gateway.cli("create", group, "--mode", mode)
    gateway.create(queue or group)
    gateway.cli("bridge", "add", group, queue or group)


def column(gateway, name):
    result = gateway.try_cli("--json", "bridge", "list")
    assert result.returncode == ("may be missing" in result.stderr), result
    return [row[name] for row in json.loads(result.stdout)["bridges"]]


class BridgeCase(ClusterCase):
    arguments = []

    def stream(self, name, group, **options):
        stream = Stream(lambda: self.gateways[name], group, **options)
        stream.start()
        self.addCleanup(stream.end)
        return stream

    def let_flow(self, streams, count):
        for stream, before in [(stream, len(stream.acknowledged)) for stream in streams]:
            self.wait(lambda: len(stream.acknowledged) >= before + count)

    def assert_arrived(self, gateway, streams):
        """Each queue has every acknowledged message once and in order, and no loss is reported."""
        for stream in streams:
            stream.end()
        for stream in streams:
            gateway.cli("publish", stream.group, "end")
            bodies = []
            self.wait(lambda: bodies.extend(gateway.take_all(stream.group)) or "end" in bodies)
            bodies.remove("end")
            missing = sorted(set(stream.acknowledged) - set(bodies), key=int)
            print(f"{stream.group}: {len(missing)} of {len(stream.acknowledged)} are missing")
            with self.subTest(stream.group):
                self.assertEqual(missing[:10], [])
                self.assertTrue(bodies == sorted(set(bodies), key=int), "repeated or reordered")
        self.assertEqual(set(column(gateway, "lost") + column(gateway, "late")), {0},
                         gateway.cli("bridge", "list"))
