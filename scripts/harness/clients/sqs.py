"""A minimal SQS client that never retries, so that its caller sees the outcome of every request."""

from __future__ import annotations

import contextlib
import http.client
import json
from typing import Any

from harness.errors import Failure


ACCOUNT = "000000000000"

Json = dict[str, Any]


class Unavailable(Failure):
    """The request got a 503 or no answer. It may have taken effect, or may still do so."""


class Unanswered(Unavailable):
    """The connection failed."""


class Rejected(Failure):
    """The request got any other error."""


class SqsClient:
    """One connection, which is reopened after a failure. Not thread-safe."""

    def __init__(self, url: str, timeout_s: float = 30) -> None:
        self.url = url
        self.queue_urls: dict[str, str] = {}  # of the queues that create_queue() has created
        self.http = http.client.HTTPConnection(url.removeprefix("http://"), timeout=timeout_s)

    def close(self) -> None:
        self.http.close()

    def post(self, what: str, body: bytes, headers: dict[str, str]) -> bytes:
        try:
            self.http.request("POST", "/", body, headers)
            answer = self.http.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise Unanswered(f"{what}: {error}") from error
        if answer.status != 200:
            kind = Unavailable if answer.status == 503 else Rejected
            raise kind(f"{what}: {answer.status} {text.decode(errors='replace')}")
        return text

    def call(self, action: str, queue: str = "", **members: object) -> Json:
        if queue:
            members["QueueUrl"] = self.queue_urls.get(queue, f"http://localhost/{ACCOUNT}/{queue}")
        return json.loads(self.post(f"{action} {queue}", json.dumps(members).encode(), {
            "X-Amz-Target": f"AmazonSQS.{action}",
            "Content-Type": "application/x-amz-json-1.0"}) or b"{}")

    def create_queue(self, name: str, **attributes: str) -> str:
        """Returns its URL. The name decides whether it is a FIFO queue."""
        if name.endswith(".fifo"):
            attributes["FifoQueue"] = "true"
        created = self.call("CreateQueue", QueueName=name, Attributes=attributes)
        self.queue_urls[name] = created["QueueUrl"]
        return self.queue_urls[name]

    def batch(self, action: str, queue: str, entries: list[Json]) -> dict[int, Json]:
        """Returns the results of the successful entries by their index."""
        answer = self.call(action, queue, Entries=[
            {"Id": str(index), **entry} for index, entry in enumerate(entries)])
        return {int(entry["Id"]): entry for entry in answer.get("Successful", [])}

    def receive(self, queue: str, limit: int = 10, **members: object) -> list[Json]:
        answer = self.call("ReceiveMessage", queue, MaxNumberOfMessages=limit, **members)
        return answer.get("Messages", [])

    def delete(self, queue: str, messages: list[Json]) -> dict[int, Json]:
        entries = [{"ReceiptHandle": message["ReceiptHandle"]} for message in messages]
        return self.batch("DeleteMessageBatch", queue, entries) if entries else {}

    def take(self, queue: str, count: int = 10, wait_s: int = 0) -> list[Json]:
        """Receives and deletes up to `count` messages."""
        messages = self.receive(queue, count, WaitTimeSeconds=wait_s, AttributeNames=["All"],
                                MessageAttributeNames=["All"])
        self.delete(queue, messages)
        return messages

    def depth(self, queue: str) -> int:
        """Counts visible, in-flight and delayed messages."""
        names = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
        counts = self.call("GetQueueAttributes", queue, AttributeNames=names)["Attributes"]
        return sum(int(counts[name]) for name in names)


def ask_queues(url: str, action: str, **members: Any) -> Json:
    """Makes one call on a connection of its own."""
    with contextlib.closing(SqsClient(url)) as client:
        return client.call(action, **members)


def http_get(url: str, path: str) -> bytes | None:
    """Returns the body, or None unless the status is 200."""
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=3)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.read() if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()
