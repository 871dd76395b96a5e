"""A minimal SQS client that never retries, so that its caller sees the outcome of every request."""

import http.client
import json
from typing import Any

from harness.errors import Failure


ACCOUNT = "000000000000"

Json = dict[str, Any]


class Unavailable(Failure):
    """The request got a 503 or no answer. It may have taken effect, or may still do so."""


class Rejected(Failure):
    """The request got any other error."""


class SqsClient:
    """One connection, which is reopened after a failure. Not thread-safe."""

    def __init__(self, url: str, timeout_s: float = 30) -> None:
        self.http = http.client.HTTPConnection(url.removeprefix("http://"), timeout=timeout_s)

    def call(self, action: str, queue: str = "", **members: object) -> Json:
        if queue:
            members["QueueUrl"] = f"http://localhost/{ACCOUNT}/{queue}"
        try:
            self.http.request("POST", "/", json.dumps(members).encode(), {
                "X-Amz-Target": f"AmazonSQS.{action}",
                "Content-Type": "application/x-amz-json-1.0"})
            answer = self.http.getresponse()
            body = answer.read()
        except (OSError, http.client.HTTPException) as error:
            self.http.close()
            raise Unavailable(f"{action} {queue}: {error}") from error
        if answer.status != 200:
            kind = Unavailable if answer.status == 503 else Rejected
            raise kind(f"{action} {queue}: {answer.status} {body.decode(errors='replace')}")
        return json.loads(body or b"{}")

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

    def depth(self, queue: str) -> int:
        """Counts visible, in-flight and delayed messages."""
        names = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
        counts = self.call("GetQueueAttributes", queue, AttributeNames=names)["Attributes"]
        return sum(int(counts[name]) for name in names)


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
