"""One reader for each kind of client. Each enters what it gets in an account."""

import base64
import contextlib
import http.client
import json
import re
import shlex
import socket
import subprocess
import threading
import time
from typing import IO

from harness.chaos.everyday.ledger import Account, Report
from harness.chaos.everyday.payloads import HEADER, identify
from harness.chaos.everyday.stages import Stage
from harness.chaos.everyday.testbed import PATIENCE_S, Host, Testbed, now
from harness.clients import nats
from harness.clients.sns import SnsClient
from harness.clients.sns_endpoint import Endpoint
from harness.clients.sqs import Json, SqsClient
from harness.errors import Failure
from harness.process import Process

SLOW_MESSAGE_S = 1
RECONNECT_S = 0.2
VISIBILITY_S = 8


class Reader:
    """The members of a queue group, and the runs of a consumer, share one account."""

    def __init__(self, testbed: Testbed, kind: str, name: str, stage: Stage, host: Host,
                 account: Account) -> None:
        self.testbed = testbed
        self.kind = kind
        self.name = name
        self.stage = stage
        self.host = host
        self.account = account
        self.subscription = account.path[-1]
        self.joined_at = 0.0
        self.error = ""
        self.slow_flag = testbed.folder / f"{name}.slow"  # if it exists, the seconds of a job
        self.queue_ids: set[str] = set()

    def start(self) -> None:
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError

    def check_running(self) -> None:
        """Raises Failure if the reader has given up."""

    def record(self, data: bytes, header: str, queue_id: str = "") -> None:
        """A queue may deliver one entry again. Only a second entry counts as a duplicate."""
        if queue_id not in self.queue_ids:
            self.account.deliveries.append(identify(data, header, now()))
        if queue_id:
            self.queue_ids.add(queue_id)

    def record_text(self, body: str, attributes: dict[str, str], queue_id: str = "") -> None:
        encoding = attributes.get("canopy.encoding")
        data = base64.b64decode(body) if encoding == "base64" else body.encode()
        self.record(data, attributes.get(HEADER, ""), queue_id)

    def work(self) -> None:
        if self.slow_flag.exists():
            time.sleep(SLOW_MESSAGE_S)

    def handle(self, event: Json) -> None:
        kind = event.get("event")
        if kind == "message":
            headers = {each["key"]: each.get("value") for each in event.get("headers", [])}
            self.record(event["payload"].encode() if "payload" in event
                        else base64.b64decode(event["payload_base64"]), headers.get(HEADER, ""))
            self.work()
            return
        with (self.testbed.folder / f"{self.name}.events").open("a") as log:
            print(f"{now():.3f} {self.host.name} {json.dumps(event)}", file=log)
        if kind in ("joined", "subscribed"):
            self.joined_at = now()
        elif kind == "lost":
            self.subscription.reports.append(Report(now(), event["count"] or 0))
        elif kind == "gap":
            count = event["last"] - event["first"] + 1 if event.get("last") else 0
            self.subscription.reports.append(Report(now(), count))


class ProgramReader(Reader):
    """`canopy join`, `canopy queue work` or the Python peer."""

    def command(self) -> list[str]:
        name, client = self.stage.name, self.host.daemon.client
        if self.kind == "python":
            return self.testbed.python_peer("join", self.name, name)
        if self.kind == "queue-work":
            return client("queue", "work", name, "--decode", "--visibility", VISIBILITY_S,
                          "--reconnect=forever", *self._exec("ATTRIBUTE", "$CANOPY_MESSAGE_ID"))
        consumer = [name, "--consumer", self.name]
        words = {"join": [name], "dropping": [name], "exec": [name, *self._exec("HEADER")],
                 "pattern": ["--pattern", self.stage.pattern],
                 "consumer": consumer, "consumer-exec": [*consumer, *self._exec("HEADER")],
                 "worker": [name, "--queue-group", self.name, *self._exec("HEADER")]}[self.kind]
        if self.subscription.subject:
            words += ["--filter", self.subscription.subject]
        return client("join", *words, "--json", "--reconnect=forever",
                      "--flow", "drop" if self.kind == "dropping" else "wait")

    def _exec(self, variables: str, queue_id: str = "") -> list[str]:
        folder = shlex.quote(str(self.testbed.folder))
        return ["--exec", f"cat > {folder}/job.$$; "
                          f"read s 2> /dev/null < {folder}/{self.slow_flag.name} && sleep $s; "
                          f"echo job.$$,$CANOPY_{variables}_{HEADER.upper()},{queue_id}"]

    def start(self) -> None:
        log = self.testbed.folder / f"{self.name}-{self.host.name}.log"
        self.program = Process(log, self.command(), log.with_suffix(".errors"),
                               stdout=subprocess.PIPE)
        self.program.start()
        self.thread = threading.Thread(target=self._read, args=(self.program.process.stdout,),
                                       daemon=True)
        self.thread.start()

    def _read(self, output: IO[bytes]) -> None:
        with output:
            for line in output:
                if line.startswith(b"job."):
                    file, header, queue_id = line.decode().strip().split(",")
                    self.record((self.testbed.folder / file).read_bytes(), header, queue_id)
                    (self.testbed.folder / file).unlink()
                elif line.endswith(b"\n"):
                    self.handle(json.loads(line))

    def stop(self) -> None:
        if not self.program.terminate(PATIENCE_S):
            raise self.program.failure("ignored SIGTERM")
        self.thread.join(PATIENCE_S)

    def check_running(self) -> None:
        self.program.check_running()


class ConnectedReader(Reader):
    """Connects again whenever its connection ends, as a client library would."""

    link: socket.socket | None = None

    def read(self) -> None:
        raise NotImplementedError

    def start(self) -> None:
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self) -> None:
        while not self.stopping.is_set():
            try:
                self.read()
            except (Failure, OSError, ValueError, http.client.HTTPException) as error:
                self.error = repr(error)
            self.stopping.wait(RECONNECT_S)

    def stop(self) -> None:
        self.stopping.set()
        if self.link:
            with contextlib.suppress(OSError):
                self.link.shutdown(socket.SHUT_RDWR)


class EventStreamReader(ConnectedReader):
    event_id = ""

    def read(self) -> None:
        query = "announce=true&flow=wait&cursor=true"
        query += f"&after={self.event_id}" if self.event_id else ""
        with contextlib.closing(http.client.HTTPConnection(self.host.http,
                                                           timeout=PATIENCE_S)) as connection:
            connection.request("GET", f"/v1/groups/{self.stage.name}/events?{query}")
            self.link = connection.sock
            event_id = self.event_id
            for line in connection.getresponse():
                if self.stopping.is_set():
                    return
                if line.startswith(b"id: "):
                    event_id = line[4:].decode().strip()
                elif line.startswith(b"data: "):
                    self.handle(json.loads(line[6:]))
                    self.event_id = event_id


class NatsReader(ConnectedReader):
    def read(self) -> None:
        subject = self.stage.pattern if self.kind == "nats-wildcard" else self.stage.name
        queue = f" {self.name}" if self.kind == "nats-queue" else ""
        with contextlib.closing(nats.RawNats(f"nats://{self.host.nats}")) as connection:
            self.link = connection.socket
            connection.connect()
            connection.send(f"SUB {subject}{queue} 1", "PING")
            self.link.settimeout(None)
            while (event := connection.next()) and not self.stopping.is_set():
                if isinstance(event, nats.Message):
                    header = re.search(rf"\n{HEADER}: *(\d+)", event.headers.decode())
                    self.record(event.payload, header[1] if header else "")
                elif event == "PING":
                    connection.send("PONG")
                else:
                    self.handle({"event": "joined" if event == "PONG" else event})


class SqsReader(ConnectedReader):
    def read(self) -> None:
        with contextlib.closing(SqsClient(self.host.gateway)) as client:
            while not self.stopping.is_set():
                messages = client.receive(self.stage.name, WaitTimeSeconds=5,
                                          VisibilityTimeout=VISIBILITY_S,
                                          MessageAttributeNames=["All"])
                for each in messages:
                    attributes = {name: value.get("StringValue")
                                  for name, value in each.get("MessageAttributes", {}).items()}
                    self.record_text(each["Body"], attributes, each["MessageId"])
                self.work()
                client.delete(self.stage.name, messages)
                if len(messages) < 10:
                    self.stopping.wait(RECONNECT_S)  # fuller batches take less CPU time


class EndpointReader(ConnectedReader):
    """An HTTP subscriber of a topic."""

    def start(self) -> None:
        self.endpoint = Endpoint()
        with contextlib.closing(SnsClient(self.stage.host.gateway)) as client:
            self.endpoint.subscribe(client, self.stage.topic_arn, "/")
        super().start()

    def read(self) -> None:
        while not self.stopping.is_set():
            post = self.endpoint.take("/").document()
            if post["Type"] == "Notification":
                typed = post.get("MessageAttributes", {})
                self.record_text(post["Message"], {name: typed[name]["Value"] for name in typed})


def reader_class(kind: str) -> type[Reader]:
    if kind.startswith("nats"):
        return NatsReader
    classes: dict[str, type[Reader]] = {"events": EventStreamReader, "sqs": SqsReader,
                                        "endpoint": EndpointReader}
    return classes.get(kind, ProgramReader)
