"""Describes the --http listener of any version: routes, JSON fields, events and metrics."""

import http.client
import json
import re
import socket
import urllib.parse
from contextlib import closing

from compat_support import (FIFTH_RELEASE, FOURTH_RELEASE, GATEWAY, NATS, SIXTH_RELEASE,
                            THIRD_RELEASE, TIMEOUT_S, field_types, is_at_least, run, start_peer,
                            temporary_ring)
from databases import Databases

HTTP = ["--http", "127.0.0.1:0", "--http-allow-anonymous"]
TOPIC = {"TopicArn": "arn:aws:sns:us-east-1:000000000000:t"}
QUEUE = {"QueueUrl": "/queue/q"}
REDRIVE = '{"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:q", "maxReceiveCount": 1}'

# Sent in this order, each with its body.
REQUESTS = {
    "GET /healthz": None, "GET /readyz": None, "GET /": None, "GET /assets/main.js": None,
    "GET /openapi.yaml": None, "GET /missing": None, "GET /v1/status": None, "GET /v1/ring": None,
    "POST /v1/groups/d/create?mode=durable&max_age=1d&max_size=1MiB": "",
    "POST /v1/groups/d/messages": "text",
    "POST /v1/groups/g/messages?ack=members&timeout_ms=60000": "text",
    "POST /v1/groups/g/messages?to=one": "text",
    "POST /v1/groups/g/batch?ack=root": {
        "messages": [{"payload": "text", "headers": {"Key": "value"}}, {"payload_base64": "/wA="}]},
    "POST /v1/groups/missing/messages": "text",
    "POST /v1/groups/missing/messages?allow_empty=true": "text",
    "POST /v1/groups/g/messages?unknown=1": "text",
    "GET /v1/groups/g/messages": None, "GET /v1/groups?prefix=g": None,
    "GET /v1/groups/g/tree": None,
    "POST /v1/groups/d/commit?consumer=c&position={epoch}-1": "",
    "GET /v1/groups/d/history": None, "POST /v1/groups/d/forget?consumer=c": "",
    "POST /v1/gateway/SendMessage": {**QUEUE, "MessageBody": "text"},
    "POST /v1/gateway/PeekMessage": QUEUE, "GET /v1/queues": None,
    "POST /v1/gateway/PurgeQueue": QUEUE, "POST /v1/gateway/SNS.ListTopics": {},
    "POST /v1/gateway/SNS.ListSubscriptionsByTopic": TOPIC,
    "POST /v1/gateway/SNS.GetTopicStats": TOPIC,
    "GET /v1/storage": None, "GET /v1/placement?queue=q": None,
    "POST /v1/storage/weight": {"pool": "default", "weight": 2},
}
THIRD_RELEASE_REQUESTS = {
    "POST /v1/groups/s/create?mode=durable&subjects=s.*&publish=anyone": "",
    "POST /v1/groups/s.eu/messages?id=1&key=k": "text", "POST /v1/groups/s.eu/messages?id=1": "",
    "POST /v1/groups/s/add-bridge?queue=q&filter=s.eu": "",
    "POST /v1/groups/s/remove-bridge?queue=q&filter=s.eu": "", "GET /v1/bridges": None,
    "POST /v1/groups/s/set-retention?max_age=2d": "", "POST /v1/groups/s/purge?before=2": "",
    "POST /v1/groups/g/purge": "", "GET /v1/groups/s/access": None,
    "POST /v1/groups/o/create?manage=anyone": "", "POST /v1/groups/o/set-access?join=anyone": "",
    "POST /v1/groups/o/delete": "", "GET /v1/groups/g/members": None,
    "GET /v1/groups?all=true&prefix=s": None, "GET /v1/peers": None, "GET /v1/rates": None,
    "GET /v1/clients": None, "GET /v1/health": None, "GET /v1/doctor": None,
    "POST /v1/forget-peer?name=missing": "",
    "POST /v1/groups/d/commit?consumer=measured&position={epoch}-1": "",
}
FOURTH_RELEASE_REQUESTS = {
    "POST /v1/groups/s.eu/messages?require_storage=true": "text",
    "POST /v1/groups/live/create": "", "POST /v1/groups/live/messages?require_storage=true": "text",
    "POST /v1/groups/f._files.status/report-transfer?id=1&instance=2&role=send&state=running"
    "&label=l&sender=a&problem=p&files=1&bytes=2&done_bytes=1&moved_bytes=1&receivers=1"
    "&receivers_complete=0": "",
    "GET /v1/transfers": None,
}
FIFTH_RELEASE_REQUESTS = {
    "GET /v1/top?limit=1&window_ms=1000&pattern=nothing.*": None,
    "GET /v1/groups/s.eu/path": None, "GET /v1/groups/g/restriction": None,
}
SIXTH_RELEASE_REQUESTS = {
    "GET /readyz?seeds=majority": None, "POST /v1/groups/k/create?flow=drop": "",
    "POST /v1/groups/k/messages": "unheard", "GET /v1/groups/k/access": None,
    "POST /v1/gateway/CreateQueue": {"QueueName": "k.fifo", "Attributes": {"FifoQueue": "true"}},
    "POST /v1/groups/k/add-bridge?queue=k.fifo&by_key=true": "",
    "POST /v1/groups/k/remove-bridge": {"queue": "k.fifo"},
    "POST /v1/storage/forget-empty": {"pool": "peer:missing"},
}
STREAMS = ["d/events?from=earliest&consumer=e", "g/events?last=true&flow=wait&name=n",
           "g/events?presence=true"]
FOURTH_RELEASE_STREAMS = ["r/events?no_positions=true&presence=true"]
SIXTH_RELEASE_STREAMS = ["d/events?from=earliest&until=1"]


class Listener:
    def __init__(self, daemon):
        self.port = urllib.parse.urlsplit(daemon.console_url()).port

    def send(self, request, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)
        connection.request(*request.split(), json.dumps(body) if isinstance(body, dict) else body,
                           {"Connection": "close"})
        return connection

    def text(self, request, body=None):
        with closing(self.send(request, body)) as connection, connection.getresponse() as response:
            return response.read().decode()

    def first_event(self, path):
        with (closing(self.send(f"GET /v1/groups/{path}")) as connection,
              connection.getresponse() as response):
            data = next(line for line in response if line.startswith(b"data: "))
            return field_types(json.loads(data.removeprefix(b"data: ")))


class WebSocket:
    """Only short, unfragmented text messages."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(b"GET /v1/ws HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\n"
                            b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                            b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
        while self.input.readline().strip():
            pass

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, **command):
        text = json.dumps(command, separators=(",", ":")).encode()
        assert len(text) < 126
        self.socket.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text)

    def next(self):
        kind, size = self.input.read(2)
        data = self.input.read(int.from_bytes(self.input.read(2), "big") if size == 126 else size)
        return json.loads(data) if kind == 0x81 else self.next()


def describe_response(connection):
    with closing(connection), connection.getresponse() as response:
        content_type = response.headers.get_content_type()
        text = response.read()
        value = json.loads(text) if "json" in content_type else {}
        if "findings" in value:
            del value["findings"][1:]  # their number depends on the machine
        return {"status": response.status, "type": content_type, "fields": field_types(value)}


def describe_websocket(listener, release):
    with closing(WebSocket(listener.port)) as client, closing(WebSocket(listener.port)) as server:
        server.send(op="subscribe", ref=1, group="w", subscription="s", requests=1)
        events = {"subscribed": server.next()}
        client.send(op="publish", ref=2, group="w", payload="text", headers={"k": "v"})
        events |= {"published": client.next(), "message": server.next()}
        client.send(op="request", ref=3, group="w", payload="text")
        events["request"] = server.next()
        server.send(op="reply", subscription="s", id=events["request"]["id"], payload="text")
        events["replies"] = client.next()
        pending = listener.send("POST /v1/groups/w/requests", "text")
        server.send(op="reply", subscription="s", id=server.next()["id"], payload="text")
        over_http = describe_response(pending)
        server.send(op="unsubscribe", ref=4, subscription="s")
        client.send(op="unknown", ref=5)
        events |= {"unsubscribed": server.next(), "error": client.next()}
        if is_at_least(release, SIXTH_RELEASE):
            server.send(op="subscribe", ref=6, group="j", queue_group="w", prefetch=1,
                        at_most_once=True)
            events["subscribed worker"] = server.next()
    return {"POST /v1/groups/w/requests": over_http,
            **{name: {**field_types(event), "/event": event["event"]}
               for name, event in events.items()}}


def describe_metrics(text):
    """Maps each metric to its type, and each of its labels, as NAME{LABEL}, to "label"."""
    metrics = dict(re.findall(r"^# TYPE (\S+) (\w+)$", text, re.MULTILINE))
    for name, labels in re.findall(r"^(\w+)\{(.*)\} \S+$", text, re.MULTILINE):
        metrics |= {f"{name}{{{label}}}": "label" for label in re.findall(r'(\w+)="[^"]*"', labels)}
    return dict(sorted(metrics.items()))


def certify(programs, folder, name):
    """Returns the arguments for TLS between peers, which adds metrics."""
    run(programs / "canopy", "ca", "issue", folder, name)
    return ["--tls-ca", folder / "ca.pem", "--tls-crl", folder / "crl.pem",
            "--tls-certificate", folder / f"{name}.pem", "--tls-key", folder / f"{name}.key"]


def describe_http(programs, release):
    requests = REQUESTS | (THIRD_RELEASE_REQUESTS if is_at_least(release, THIRD_RELEASE) else {})
    paths, listeners = STREAMS, GATEWAY + HTTP
    if is_at_least(release, FOURTH_RELEASE):
        requests |= FOURTH_RELEASE_REQUESTS
        paths, listeners = paths + FOURTH_RELEASE_STREAMS, listeners + NATS
    if is_at_least(release, FIFTH_RELEASE):
        requests |= FIFTH_RELEASE_REQUESTS
    if is_at_least(release, SIXTH_RELEASE):
        requests |= SIXTH_RELEASE_REQUESTS
        paths = paths + SIXTH_RELEASE_STREAMS
    with Databases() as databases, temporary_ring() as ring:
        authority = ring.folder / "ca"
        run(programs / "canopy", "ca", "init", authority)
        arguments = [*listeners, *databases.storage_arguments(), "--storage-partitions", "1",
                     "--queue", "q", "--topic", "t", "--subscription", "t sqs q",
                     *certify(programs, authority, "a"),
                     "--gateway-certificate", authority / "a.pem",
                     "--gateway-key", authority / "a.key"]
        client = start_peer(ring, programs, "a", arguments)
        start_peer(ring, programs, "b",
                   ["--join", client.daemon.address, *certify(programs, authority, "b")])
        listener = Listener(client.daemon)
        client.run("create", "g", "--mode", "ordered")
        client.run("queue", "create", "bridged", "--attribute", f"RedrivePolicy={REDRIVE}")
        client.run("bridge", "add", "g", "bridged")
        ring.wait_for(lambda: describe_response(listener.send("GET /readyz"))["status"] == 200,
                      TIMEOUT_S, "the daemon to be ready")
        routes = {}
        with closing(listener.send("GET /v1/groups/g/events?anycast=true")) as subscriber:
            with subscriber.getresponse():
                for request, body in requests.items():
                    epoch = client.json("history", "d")["epoch"] if "{epoch}" in request else None
                    routes[request] = describe_response(
                        listener.send(request.format(epoch=epoch), body))
        streams = {path: listener.first_event(path) for path in paths}
        return {"routes": routes, "streams": streams,
                "websocket": describe_websocket(listener, release),
                "metrics": describe_metrics(listener.text("GET /metrics"))}
