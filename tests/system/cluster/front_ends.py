"""Subscribers of each client protocol. They collect numbers, and count reports of loss."""

import json
import socket
import subprocess
import threading
import urllib.parse
import urllib.request
from contextlib import suppress

from harness.clients.nats import Message, RawNats
from support import sdk

# The parameters of each kind of subscriber in HTTP and WebSocket, and its flags.
PARAMETERS = {"pattern": {"pattern": True}, "queue": {"queue_group": "w"}}
FLAGS = {"pattern": ["--pattern"], "queue": ["--queue-group", "w"]}


class Subscriber:
    def __init__(self):
        self.payloads = []
        self.reports = 0

    def follow(self, events):
        def read():
            with suppress(OSError, ValueError):
                for event in events:
                    if event["event"] == "message":
                        self.payloads.append(event["payload"])
                    self.reports += event["event"] in ("lost", "gap")
        threading.Thread(target=read, daemon=True).start()

    def poll(self):
        """Brings the results up to date."""


class CommandLine(Subscriber):
    def __init__(self, case, daemon, kind, name):
        super().__init__()
        process = case.enterContext(subprocess.Popen(
            daemon.client("join", name, "--json", *FLAGS.get(kind, ())), stdout=subprocess.PIPE))
        case.addCleanup(process.kill)
        assert json.loads(process.stdout.readline())["event"] == "joined"
        self.follow(map(json.loads, process.stdout))


class Http(Subscriber):
    def __init__(self, _case, daemon, kind, name):
        super().__init__()
        query = urllib.parse.urlencode(PARAMETERS.get(kind, {})).replace("True", "true")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        path = f"/v1/groups/{urllib.parse.quote(name)}/events?{query}"
        stream = opener.open(daemon.console_url().rstrip("/") + path)
        self.follow(json.loads(line[6:]) for line in stream if line.startswith(b"data: "))


class WebSocket(Subscriber):
    """Speaks just enough of the protocol to subscribe. Its frames are masked with zeros."""

    def __init__(self, case, daemon, kind, name):
        super().__init__()
        url = urllib.parse.urlsplit(daemon.console_url())
        self.socket = case.enterContext(socket.create_connection((url.hostname, url.port)))
        self.input = self.socket.makefile("rb")
        self.socket.sendall(
            f"GET /v1/ws HTTP/1.1\r\nHost: {url.netloc}\r\nUpgrade: websocket\r\nConnection: "
            f"Upgrade\r\nSec-WebSocket-Key: {'A' * 22}==\r\nSec-WebSocket-Version: 13\r\n\r\n"
            .encode())
        assert b" 101 " in self.input.readline()
        while self.input.readline() != b"\r\n":
            pass
        self.send(1, json.dumps({"op": "subscribe", "ref": 1, "group": name,
                                 **PARAMETERS.get(kind, {})}).encode())
        events = self.events()
        assert next(events)["event"] == "ok"
        self.follow(events)

    def send(self, opcode, data):
        self.socket.sendall(bytes([0x80 | opcode, 0x80 | len(data), 0, 0, 0, 0]) + data)

    def events(self):
        while head := self.input.read(2):
            size = head[1] if head[1] < 126 else int.from_bytes(self.input.read(2), "big")
            data = self.input.read(size)
            if head[0] & 15 == 9:
                self.send(10, data)
            elif head[0] & 15 == 1:
                yield json.loads(data)


class Nats(Subscriber):
    """Its report is the end of the connection."""

    def __init__(self, case, daemon, kind, name):
        super().__init__()
        self.client = RawNats(daemon.nats_url())
        case.addCleanup(self.client.socket.close)
        self.client.socket.settimeout(None)
        self.client.connect()
        self.client.flush(f"SUB {name} {'w ' * (kind == 'queue')}1")
        self.follow(self.events())

    def events(self):
        while event := self.client.next():
            if isinstance(event, Message):
                yield {"event": "message", "payload": event.payload.decode()}
        yield {"event": "lost"}


class Bridge(Subscriber):
    def __init__(self, _case, daemon, _kind, name):
        super().__init__()
        self.daemon, self.name = daemon, name
        self.sqs = sdk.boto3.Session().client(
            "sqs", endpoint_url=daemon.queues_url(), region_name="us-east-1",
            aws_access_key_id="test", aws_secret_access_key="test")
        queue = name.replace(".", "-") + ".fifo"
        self.url = self.sqs.create_queue(QueueName=queue,
                                         Attributes={"FifoQueue": "true"})["QueueUrl"]
        daemon.query("bridge", "add", name, queue)

    def poll(self):
        while messages := self.sqs.receive_message(QueueUrl=self.url,
                                                   MaxNumberOfMessages=10).get("Messages"):
            self.payloads += [message["Body"] for message in messages]
            self.sqs.delete_message_batch(QueueUrl=self.url, Entries=[
                {"Id": str(number), "ReceiptHandle": message["ReceiptHandle"]}
                for number, message in enumerate(messages)])
        bridges = self.daemon.query("bridge", "list")["bridges"]
        self.reports = sum(each["lost"] for each in bridges if each["group"] == self.name)


class Team(Subscriber):
    """The members of a queue group, which keep no order among themselves."""

    def __init__(self, members):
        super().__init__()
        self.payloads = sorted((each for member in members for each in member.payloads),
                               key=lambda payload: int(payload.split()[1]))
        self.reports = sum(member.reports for member in members)
