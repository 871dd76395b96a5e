"""A base class for tests of topics, with boto3 and a raw client."""

import base64
import json

from harness.clients.sns import SnsClient, queue_arn
from harness.clients.sqs import ACCOUNT
from support import sdk
from support.gateway_case import SECRET, GatewayCase
from support.waiting import eventually

TOPICS = f"arn:aws:sns:us-east-1:{ACCOUNT}:"
TOPIC = TOPICS + "t"
FIFO = TOPICS + "t.fifo"
SIGNED_FIELDS = ("Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token",
                 "TopicArn", "Type")


def attribute(value, kind="String"):
    return {"DataType": kind, "BinaryValue" if isinstance(value, bytes) else "StringValue": value}


def redrive(queue):
    return json.dumps({"deadLetterTargetArn": queue_arn(queue)})


class TopicCase(GatewayCase):
    maxDiff = None

    def start(self, *arguments, **more):
        """The daemon has the queue q and the topics t and t.fifo."""
        super().start("--topic", "t", "--topic", "t.fifo", *arguments, **more)
        self.sns = self.sns_client()
        self.raw = SnsClient(self.daemon.url)
        self.addCleanup(self.raw.close)

    def sns_client(self, key="ROOT", region="us-east-1", secret=SECRET):
        client = self.session.client(
            "sns", endpoint_url=self.daemon.url, region_name=region, aws_access_key_id=key,
            aws_secret_access_key=secret, config=sdk.botocore.config.Config(
                retries={"max_attempts": 0}, proxies={}, parameter_validation=False))
        self.addCleanup(client.close)
        return client

    def subscribe(self, queue="q", topic=TOPIC, **attributes):
        return self.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue_arn(queue),
                                  Attributes=attributes)["SubscriptionArn"]

    def publish(self, message="m", topic=TOPIC, **more):
        return self.sns.publish(TopicArn=topic, Message=message, **more)

    def set_topic(self, name, value, topic=TOPIC):
        self.sns.set_topic_attributes(TopicArn=topic, AttributeName=name, AttributeValue=value)

    def set_subscription(self, arn, name, value):
        self.sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName=name,
                                             AttributeValue=value)

    def attributes(self, arn):
        if arn.count(":") == 5:
            return self.sns.get_topic_attributes(TopicArn=arn)["Attributes"]
        return self.sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]

    def stats(self, topic=TOPIC):
        return json.loads(self.canopy("topic", "stats", topic, "--json"))

    def wait_for_count(self, name, value, topic=TOPIC):
        self.assertTrue(eventually(lambda: self.stats(topic)[name] == value), self.stats(topic))

    def settle(self, topic=TOPIC):
        self.assertTrue(eventually(lambda: self.raw.undelivered(topic) == 0), self.daemon.errors())

    def delivered(self, queue="q", topic=TOPIC):
        """Takes all of the queue's messages, once the topic has nothing left to deliver."""
        self.settle(topic)
        messages = []
        while batch := self.raw.take(queue):
            messages += batch
        return messages

    def bodies(self, queue="q", topic=TOPIC):
        return [message["Body"] for message in self.delivered(queue, topic)]

    def refused(self, expected, call, *arguments, **keywords):
        """`expected` is (status, code) or (status, code, message)."""
        error = sdk.error_of(lambda: call(*arguments, **keywords))
        actual = (error["ResponseMetadata"]["HTTPStatusCode"], error["Error"]["Code"],
                  error["Error"]["Message"])
        self.assertEqual(actual[:len(expected)], expected, actual)

    def invalid(self, text, call, *arguments, **keywords):
        self.refused((400, "InvalidParameter", f"Invalid parameter: {text}"), call, *arguments,
                     **keywords)

    def verify_signature(self, envelope):
        certificate, key, signature, text = (self.folder / name for name in "ckst")
        certificate.write_text(self.http("GET", envelope["SigningCertURL"]).text)
        signature.write_bytes(base64.b64decode(envelope["Signature"]))
        text.write_bytes("".join(f"{name}\n{envelope[name]}\n"
                                 for name in SIGNED_FIELDS if name in envelope).encode())
        self.openssl("x509", "-in", certificate, "-pubkey", "-noout", "-out", key)
        self.openssl("dgst", {"1": "-sha1", "2": "-sha256"}[envelope["SignatureVersion"]],
                     "-verify", key, "-signature", signature, text)
