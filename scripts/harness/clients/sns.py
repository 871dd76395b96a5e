"""A small unsigned client for SNS and SQS, for loads that an SDK would be too slow for."""

import http.client
import json
import urllib.parse
from typing import Any, Iterator
from xml.etree import ElementTree

TIMEOUT_S = 60
ARN_SCOPE = "us-east-1:000000000000"


class Refused(Exception):
    """An error response."""

    def __init__(self, status: int, body: bytes) -> None:
        super().__init__(f"{status} {body.decode(errors='replace')}")
        self.status = status


def queue_arn(name: str) -> str:
    return f"arn:aws:sqs:{ARN_SCOPE}:{name}"


def flatten(name: str, value: Any) -> Iterator[tuple[str, str]]:
    """Yields the query parameters for a value in the shape that boto3 takes."""
    if name == "Attributes":
        for number, (key, text) in enumerate(value.items(), 1):
            yield from flatten(f"{name}.entry.{number}", {"key": key, "value": text})
    elif isinstance(value, dict):
        for key, member in value.items():
            yield from flatten(f"{name}.{key}" if name else key, member)
    elif isinstance(value, list):
        for number, item in enumerate(value, 1):
            yield from flatten(f"{name}.member.{number}", item)
    else:
        yield name, value


def form_of(action: str, **members: Any) -> bytes:
    members |= {"Action": action, "Version": "2010-03-31"}
    return urllib.parse.urlencode(list(flatten("", members))).encode()


class Client:
    """One persistent connection, which is opened again after an error. Not thread-safe."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.queue_urls: dict[str, str] = {}
        self.http = http.client.HTTPConnection(url.removeprefix("http://"), timeout=TIMEOUT_S)

    def close(self) -> None:
        self.http.close()

    def post(self, body: bytes, sqs_action: str = "") -> bytes:
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        if sqs_action:
            headers = {"Content-Type": "application/x-amz-json-1.0",
                       "X-Amz-Target": f"AmazonSQS.{sqs_action}"}
        try:
            self.http.request("POST", "/", body, headers)
            response = self.http.getresponse()
            text = response.read()
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise ConnectionError(error) from error
        if response.status != 200:
            raise Refused(response.status, text)
        return text

    def sns(self, action: str, **members: Any) -> dict[str, str]:
        """Returns the text of the response's elements by name. The last one of a name wins."""
        root = ElementTree.fromstring(self.post(form_of(action, **members)))
        return {element.tag.rpartition("}")[2]: element.text or "" for element in root.iter()}

    def sqs(self, action: str, queue: str, **members: Any) -> Any:
        members["QueueUrl"] = self.queue_urls.get(queue, f"/000000000000/{queue}")
        return json.loads(self.post(json.dumps(members).encode(), action) or b"{}")

    def create_topic(self, name: str) -> str:
        attributes = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
        return self.sns("CreateTopic", Name=name,
                        Attributes=attributes if name.endswith(".fifo") else {})["TopicArn"]

    def create_queue(self, name: str) -> None:
        attributes = {"FifoQueue": "true"} if name.endswith(".fifo") else {}
        created = self.sqs("CreateQueue", name, QueueName=name, Attributes=attributes)
        self.queue_urls[name] = created["QueueUrl"]

    def subscribe_new_queue(self, topic: str, name: str, raw: bool) -> None:
        self.create_queue(name)
        self.sns("Subscribe", TopicArn=topic, Protocol="sqs", Endpoint=queue_arn(name),
                 Attributes={"RawMessageDelivery": json.dumps(raw)})

    def take(self, queue: str, count: int = 10, wait_s: int = 0) -> list[Any]:
        """Receives and deletes up to `count` messages."""
        messages: list[Any] = self.sqs(
            "ReceiveMessage", queue, MaxNumberOfMessages=count, WaitTimeSeconds=wait_s,
            AttributeNames=["All"], MessageAttributeNames=["All"]).get("Messages", [])
        if messages:
            self.sqs("DeleteMessageBatch", queue, Entries=[
                {"Id": str(number), "ReceiptHandle": message["ReceiptHandle"]}
                for number, message in enumerate(messages)])
        return messages

    def undelivered(self, topic: str) -> int:
        """Only Canopy has this action."""
        stats = self.sns("GetTopicStats", TopicArn=topic)
        return int(stats["jobs"]) + int(stats["backlog"])
