"""Extends the SQS client with SNS, for loads that an SDK would be too slow for."""

import json
import urllib.parse
from typing import Any, Iterator
from xml.etree import ElementTree

from harness.clients.sqs import ACCOUNT, SqsClient

TIMEOUT_S = 60
ARN_SCOPE = f"us-east-1:{ACCOUNT}"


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


class SnsClient(SqsClient):
    def __init__(self, url: str, timeout_s: float = TIMEOUT_S) -> None:
        super().__init__(url, timeout_s)

    def post_form(self, form: bytes) -> bytes:
        return self.post("SNS", form, {"Content-Type": "application/x-www-form-urlencoded"})

    def sns(self, action: str, **members: Any) -> dict[str, str]:
        """Returns the text of the response's elements by name. The last one of a name wins."""
        root = ElementTree.fromstring(self.post_form(form_of(action, **members)))
        return {element.tag.rpartition("}")[2]: element.text or "" for element in root.iter()}

    def create_topic(self, name: str) -> str:
        attributes = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
        return self.sns("CreateTopic", Name=name,
                        Attributes=attributes if name.endswith(".fifo") else {})["TopicArn"]

    def subscribe_new_queue(self, topic: str, name: str, raw: bool) -> None:
        self.create_queue(name)
        self.sns("Subscribe", TopicArn=topic, Protocol="sqs", Endpoint=queue_arn(name),
                 Attributes={"RawMessageDelivery": json.dumps(raw)})

    def undelivered(self, topic: str) -> int:
        """Only Canopy has this action."""
        stats = self.sns("GetTopicStats", TopicArn=topic)
        return int(stats["jobs"]) + int(stats["backlog"])
