"""One publisher for each kind of client. Each has a thread, and never sends a message twice."""

import base64
import contextlib
import http.client
import itertools
import json
import random
import subprocess
import threading
import zlib
from typing import Any

from harness.chaos.everyday import payloads
from harness.chaos.everyday.ledger import Publish
from harness.chaos.everyday.payloads import Message
from harness.chaos.everyday.stages import Stage
from harness.chaos.everyday.testbed import PATIENCE_S, Host, Testbed, now
from harness.clients import nats
from harness.clients.sns import SnsClient
from harness.errors import Failure
from harness.process import Process

CALM_PAUSE_S = 0.3
HURRIED_PAUSE_S = 0.005
HURRIED_MESSAGES = 20
USUAL_BYTES = 40
BATCH_BYTES_MAX = 1_000_000
NUMBERS = itertools.count(1)


class Publisher:
    kind = ""
    batch_max = 4000
    retry_s = 0.05

    def __init__(self, testbed: Testbed, stage: Stage, host: Host, payload_kinds: list[str],
                 seed: int) -> None:
        self.testbed = testbed
        self.stage = stage
        self.host = host
        self.payload_kinds = payload_kinds
        self.random = random.Random(seed)
        self.name = f"{self.kind}{seed}"
        self.subject = stage.subjects[seed % len(stage.subjects)] if stage.subjects else stage.name
        self.connection: Any = None
        self.succeeded_at = 0.0  # the start of the latest acknowledged publish
        self.error = ""
        self.hurried = 0
        self.calm_pause_s = CALM_PAUSE_S
        self.burst_left = 0
        self.burst_bytes = 0
        self.wake = threading.Event()

    def start(self) -> None:
        self.stopping = False
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.stopping = True
        self.wake.set()
        self.thread.join(PATIENCE_S)
        if self.thread.is_alive():
            raise Failure(f"{self.name} got no answer to a publish in {PATIENCE_S} s")

    def hurry(self) -> None:
        """Dense traffic finds short gaps, but costs too much to keep up all the time."""
        self.hurried = HURRIED_MESSAGES
        self.wake.set()

    def burst(self, count: int, size: int) -> None:
        self.burst_bytes, self.burst_left = size, count
        self.wake.set()

    def send(self, messages: list[Message]) -> None:
        """Raises an error unless all are acknowledged."""
        raise NotImplementedError

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def _run(self) -> None:
        while not self.stopping:
            if self.burst_left:
                count = min(self.burst_left, self.batch_max, BATCH_BYTES_MAX // self.burst_bytes)
                self._publish("text", count, self.burst_bytes)
                self.burst_left -= count
                continue
            weights = [payloads.WEIGHTS[kind] for kind in self.payload_kinds]
            kind = "text" if self.error else self.random.choices(self.payload_kinds, weights)[0]
            self._publish(kind, 1, USUAL_BYTES)
            self.hurried = HURRIED_MESSAGES if self.error else max(0, self.hurried - 1)
            pause_s = HURRIED_PAUSE_S if self.hurried else self.calm_pause_s
            self.wake.wait(self.retry_s if self.error else self.random.uniform(0, 2 * pause_s))
            self.wake.clear()
        self.disconnect()

    def _publish(self, kind: str, count: int, size: int) -> None:
        messages = [payloads.make(next(NUMBERS), kind, size) for _ in range(count)]
        start, mode = now(), self.stage.mode
        records = [Publish(each.number, self.name, self.subject, kind, zlib.crc32(each.data), start)
                   for each in messages]
        self.stage.publishes.extend(records)
        try:
            self.send(messages)
        except (Failure, OSError, ValueError, http.client.HTTPException) as error:
            self.error = repr(error)
            self.disconnect()
            return
        for record in records:
            record.end = now()
            record.publisher = f"{self.name}@{self.host.daemon.name}"  # order is kept per daemon
            record.mode = mode if mode == self.stage.mode else ""
        self.succeeded_at, self.error = start, ""


def as_batch(messages: list[Message]) -> list[dict[str, object]]:
    return [{"payload_base64": base64.b64encode(each.data).decode(), "headers": each.headers}
            for each in messages]


class LineProgram(Process):
    """A program that answers each line of its input with a line of JSON."""

    def __init__(self, testbed: Testbed, name: str, command: list[str]) -> None:
        super().__init__(testbed.folder / f"{name}.log", command, testbed.folder / f"{name}.errors",
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, pipesize=BATCH_BYTES_MAX)
        self.start()

    def ask(self, lines: list[bytes]) -> list[dict[str, Any]]:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(b"\n".join([*lines, b""]))
        self.process.stdin.flush()
        return [json.loads(self.process.stdout.readline()) for _ in lines]

    def close(self) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired, OSError):
            self.process.communicate(timeout=PATIENCE_S)
        self.kill()


class CommandPublisher(Publisher):
    kind = "command"
    retry_s = 0.5

    def send(self, messages: list[Message]) -> None:
        command = self.host.daemon.client("publish", self.subject, "-", "--json",
                                          *(["--require-storage"] if self.stage.subjects else []))
        if messages[0].kind == "text":
            self.connection = self.connection or LineProgram(self.testbed, self.name,
                                                             [*command, "--lines"])
            receipts = self.connection.ask([each.data for each in messages])
        else:
            headers = [f"--header={key}={value}" for key, value in messages[0].headers.items()]
            receipts = [json.loads(subprocess.run(command + headers, input=messages[0].data,
                                                  capture_output=True).stdout)]
        if errors := [each["error"] for each in receipts if "error" in each]:
            raise Failure(errors[0])


class PythonPublisher(Publisher):
    kind = "python"
    retry_s = 0.3

    def send(self, messages: list[Message]) -> None:
        self.connection = self.connection or LineProgram(
            self.testbed, self.name, self.testbed.python_peer("publish", self.name))
        batch = {"subject": self.subject, "require_storage": bool(self.stage.subjects),
                 "messages": as_batch(messages)}
        if answer := self.connection.ask([json.dumps(batch).encode()])[0]:
            raise Failure(answer["error"])

    def disconnect(self) -> None:
        """An application keeps its node after a failed publish."""
        if self.stopping:
            super().disconnect()


class HttpPublisher(Publisher):
    kind = "http"
    batch_max = 1000

    def send(self, messages: list[Message]) -> None:
        self.connection = self.connection or http.client.HTTPConnection(self.host.http,
                                                                        timeout=PATIENCE_S)
        route, body = "messages", messages[0].data
        if len(messages) > 1:
            route, body = "batch", json.dumps({"messages": as_batch(messages)}).encode()
        query = "?require_storage=true" if self.stage.subjects else ""
        headers = {f"Canopy-Header-{key}": value for key, value in messages[0].headers.items()}
        self.connection.request("POST", f"/v1/groups/{self.subject}/{route}{query}", body, headers)
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise Failure(text[:200])


class NatsPublisher(Publisher):
    """The acknowledgement is a flush or, in a durable group, the reply of JetStream's publish."""

    kind = "nats"
    reply_wait_s = 5

    def send(self, messages: list[Message]) -> None:
        if not self.connection:
            self.connection = nats.RawNats(f"nats://{self.host.nats}")
            self.inbox = f"_INBOX.{messages[0].number}"
            self.connection.connect()
            self.connection.send(f"SUB {self.inbox} 1")
        # While its log is deleted, a subject has no reader, so a flush acknowledges nothing.
        reply = self.inbox if self.stage.mode == "durable" or self.stage.subjects else ""
        self.connection.socket.settimeout(PATIENCE_S)
        self.connection.send(*(nats.pub(self.subject, each.data, reply, self._block(each))
                               for each in messages), "PING")
        flushed, replies_left = False, len(messages) if reply else 0
        while replies_left or not flushed:
            event = self.connection.next()
            if event == "PING":
                self.connection.send("PONG")
            elif event == "PONG":
                flushed = True
                self.connection.socket.settimeout(self.reply_wait_s)
            elif isinstance(event, nats.Message) and json.loads(event.payload).get("seq"):
                replies_left -= 1
            else:
                raise Failure(event or "disconnected")

    @staticmethod
    def _block(message: Message) -> bytes:
        lines = "".join(f"{key}: {value}\r\n" for key, value in message.headers.items())
        return f"NATS/1.0\r\n{lines}\r\n".encode() if lines else b""


class SnsPublisher(Publisher):
    kind = "sns"
    batch_max = 10

    def send(self, messages: list[Message]) -> None:
        self.connection = self.connection or SnsClient(self.host.gateway)
        group = {"MessageGroupId": self.name} if self.stage.is_fifo else {}
        if len(messages) == 1:
            self.connection.sns("Publish", TopicArn=self.stage.topic_arn,
                                Message=messages[0].data.decode(), **group)
            return
        entries = [{"Id": each.number, "Message": each.data.decode(), **group} for each in messages]
        answer = self.connection.sns("PublishBatch", TopicArn=self.stage.topic_arn,
                                     PublishBatchRequestEntries=entries)
        if "Code" in answer:
            raise Failure(answer["Code"])
