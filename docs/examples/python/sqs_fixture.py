"""A pytest fixture that gives each test its own empty SQS endpoint, without a daemon.

    pytest sqs_fixture.py

It needs pytest and boto3. Copy the fixture into your conftest.py.
"""

from collections.abc import Iterator
from typing import Any

import boto3
import pytest

import canopy_p2p as canopy


@pytest.fixture
def sqs() -> Iterator[Any]:
    with canopy.Node() as node:
        url = node.open_gateway("127.0.0.1:0", allow_anonymous=True)
        yield boto3.client("sqs", endpoint_url=url, region_name="us-east-1",
                           aws_access_key_id="any", aws_secret_access_key="any")


def test_a_job_arrives(sqs: Any) -> None:
    jobs = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    sqs.send_message(QueueUrl=jobs, MessageBody="order 17")
    (message,) = sqs.receive_message(QueueUrl=jobs, WaitTimeSeconds=20)["Messages"]
    assert message["Body"] == "order 17"


def test_each_test_starts_without_queues(sqs: Any) -> None:
    assert not sqs.list_queues().get("QueueUrls")
