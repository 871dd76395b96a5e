"""What a gateway refuses by default: web pages, features that it lacks, and dropped settings."""

import json
import unittest

from harness.clients.sns import queue_arn
from harness.clients.sns_endpoint import Endpoint
from support.gateway_case import QUEUE_PATH, SECRET, GatewayCase, outcome
from support.topic_case import TOPIC, TopicCase

PAGE = "https://page.example"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
DELETE = "Action=DeleteQueue"
PROFILE = f"[ci]\naws_access_key_id = CI\naws_secret_access_key = {SECRET}\n"
PROTECTION = json.dumps({"Name": "p", "Version": "2021-06-01", "Statement": [{
    "DataDirection": "Inbound", "Principal": ["*"], "Operation": {"Deny": {}},
    "DataIdentifier": ["arn:aws:dataprotection::aws:data-identifier/EmailAddress"]}]})
ENDPOINTS = {"email": "a@example.com", "email-json": "a@example.com", "sms": "+15555550100",
             "lambda": "arn:aws:lambda:us-east-1:000000000000:function:f",
             "firehose": "arn:aws:firehose:us-east-1:000000000000:deliverystream/s",
             "application": "arn:aws:sns:us-east-1:000000000000:endpoint/GCM/app/1"}


class WebPages(GatewayCase):
    def deletions(self, headers):
        """Tries to delete the queue in each protocol, and returns the statuses."""
        as_json = {"X-Amz-Target": "AmazonSQS.DeleteQueue",
                   "Content-Type": "application/x-amz-json-1.0"}
        return [self.http("POST", "/", json.dumps({"QueueUrl": QUEUE_PATH}),
                          as_json | headers).status,
                self.http("POST", QUEUE_PATH, DELETE, FORM | headers).status,
                self.http("GET", f"{QUEUE_PATH}?{DELETE}", None, headers).status]

    def test_a_foreign_origin_is_refused(self):
        self.start("--topic", "t")
        for origin in PAGE, "null", "http://localhost:3000":
            headers = {"Origin": origin}
            self.assertEqual(self.deletions(headers), [403] * 3, origin)
            answer = self.http("POST", "/", f"Action=DeleteTopic&TopicArn={TOPIC}", FORM | headers)
            self.assertEqual(answer.status, 403)
            self.assertEqual(self.http("GET", "/health", None, headers).status, 200)
        self.assertEqual(self.daemon.names(), ["q"])
        self.assertIn(TOPIC, self.canopy("topic", "ls", "--json"))

    def test_only_the_listed_origins_are_served(self):
        self.start("--cors-origin", PAGE)
        for origin in f"{PAGE}.other.example", f"{PAGE}:8443", PAGE.replace("https", "http"):
            self.assertEqual(self.deletions({"Origin": origin}), [403] * 3, origin)
        answer = self.http("POST", QUEUE_PATH, DELETE, FORM | {"Origin": PAGE})
        self.assertEqual((answer.status, answer.headers["access-control-allow-origin"]),
                         (200, PAGE))
        self.assertEqual(self.daemon.names(), [])

    def test_a_signature_does_not_admit_a_foreign_origin(self):
        self.start_signed(data=True)
        request = self.sign("POST", QUEUE_PATH, DELETE, FORM)
        self.assertEqual(self.submit(request, {"Origin": PAGE}).status, 403)
        self.assertEqual(self.submit(request).status, 200)

    def test_a_link_or_a_rebound_name_cannot_use_an_anonymous_gateway(self):
        self.start()
        for headers in ({"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"},
                        {"Host": f"page.example:{self.daemon.port}"}):
            self.assertEqual(self.http("GET", f"{QUEUE_PATH}?{DELETE}", None, headers).status, 403)
            self.assertEqual(self.http("GET", "/health", None, headers).status, 200)
        for headers in ({}, {"Sec-Fetch-Site": "none"}, {"Host": "localhost"}, {"Host": "canopy"},
                        {"Host": "sqs.localhost:9324"}):
            self.assertIn(QUEUE_PATH, self.http("GET", "/?Action=ListQueues", None, headers).text)


class Promises(TopicCase):
    def encryption(self, queue):
        found = self.client().get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])
        return [found["Attributes"].get(name)
                for name in ("SqsManagedSseEnabled", "KmsMasterKeyId")]

    def subscriptions(self):
        return {protocol: outcome(self.sns.subscribe, TopicArn=TOPIC, Protocol=protocol,
                                  Endpoint=endpoint, Attributes={
                                      "SubscriptionRoleArn": "arn:aws:iam::000000000000:role/r"
                                  } if protocol == "firehose" else {})
                for protocol, endpoint in ENDPOINTS.items()}

    def test_subscriptions_that_would_deliver_nothing_are_refused(self):
        self.start_signed(data=True)
        self.assertEqual(self.subscriptions(), dict.fromkeys(ENDPOINTS, "InvalidParameter"))
        self.subscribe()
        listed = self.sns.list_subscriptions_by_topic(TopicArn=TOPIC)["Subscriptions"]
        self.assertEqual([each["Endpoint"] for each in listed], [queue_arn("q")])

    def test_a_data_protection_policy_is_refused(self):
        self.start_signed("--storage-encrypted", data=True)
        self.refused((400, "InvalidParameter"), self.sns.put_data_protection_policy,
                     ResourceArn=TOPIC, DataProtectionPolicy=PROTECTION)
        self.refused((400, "InvalidParameter"), self.sns.create_topic, Name="new",
                     DataProtectionPolicy=PROTECTION)
        self.assertNotIn("DataProtectionPolicy",
                         self.sns.get_data_protection_policy(ResourceArn=TOPIC))

    def test_encryption_is_refused_and_reported_as_off(self):
        self.start_signed(data=True)
        sqs, key = self.client(), {"KmsMasterKeyId": "alias/key"}
        calls = [(self.sns.create_topic, {"Name": "new", "Attributes": key}),
                 (self.set_topic, {"name": "KmsMasterKeyId", "value": "alias/key"})]
        for attributes in key, {"SqsManagedSseEnabled": "true"}:
            calls += [(sqs.create_queue, {"QueueName": "new", "Attributes": attributes}),
                      (sqs.set_queue_attributes, {"QueueUrl": "q", "Attributes": attributes})]
        for call, arguments in calls:
            with self.assertRaisesRegex(sqs.exceptions.ClientError, "--storage-encrypted"):
                call(**arguments)
        sqs.create_queue(QueueName="plain", Attributes={"SqsManagedSseEnabled": "false"})
        self.assertEqual([self.encryption(queue) for queue in ("q", "plain")],
                         [["false", None]] * 2)
        self.assertEqual(len(sqs.list_queues()["QueueUrls"]), 2)

    def test_an_operator_can_declare_the_disk_encrypted(self):
        self.start_signed("--storage-encrypted", data=True)
        self.client().create_queue(QueueName="kms", Attributes={"KmsMasterKeyId": "alias/key"})
        self.set_topic("KmsMasterKeyId", "alias/key")
        self.assertEqual((self.encryption("q")[0], self.encryption("kms")[1],
                          self.attributes(TOPIC)["KmsMasterKeyId"]),
                         ("true", "alias/key", "alias/key"))
        self.start_signed(data=True)
        self.assertEqual([self.encryption(queue) for queue in ("q", "kms")], [["false", None]] * 2)
        self.assertNotIn("KmsMasterKeyId", self.attributes(TOPIC))

    def test_an_anonymous_gateway_accepts_all_of_it(self):
        self.start()
        self.assertEqual(self.subscriptions(), dict.fromkeys(ENDPOINTS, "ok"))
        self.sns.put_data_protection_policy(ResourceArn=TOPIC, DataProtectionPolicy=PROTECTION)
        self.client().create_queue(QueueName="kms", Attributes={"KmsMasterKeyId": "alias/key"})
        self.assertEqual(self.encryption("q")[0], "true")


class LoopbackSubscribers(TopicCase):
    def setUp(self):
        super().setUp()
        self.endpoint = self.enterContext(Endpoint())

    def request(self, host="127.0.0.1"):
        self.sns.subscribe(TopicArn=TOPIC, Protocol="http",
                           Endpoint=f"http://{host}:{self.endpoint.server_port}/hook")

    def test_a_key_holder_cannot_reach_loopback(self):
        """Each of these names leads to the test's own endpoint."""
        for host in "127.0.0.1", "localhost", "[::ffff:127.0.0.1]", "0.0.0.0":
            with self.subTest(host):
                self.start_signed(data=self.folder / f"{host}.data", name=f"g{len(host)}")
                self.request(host)
                self.assert_logged("is denied (see --sns-http-allow)")
                self.assertFalse(self.endpoint.posts)

    def test_the_operator_can_allow_loopback(self):
        self.start_signed("--sns-http-allow", "127.0.0.1", data=True)
        self.request()
        self.assertEqual(self.endpoint.take("/hook").document()["TopicArn"], TOPIC)

    def test_an_anonymous_gateway_reaches_loopback(self):
        self.start()
        self.request()
        self.assertEqual(self.endpoint.take("/hook").document()["TopicArn"], TOPIC)


class Credentials(GatewayCase):
    def test_a_setting_is_used_or_refused(self):
        cases = [(PROFILE + "user =\n", "line 4: user is empty"),
                 (PROFILE + "user = \t\r\n", "line 4: user is empty"),
                 (PROFILE + "account =\n", "line 4: account is empty"),
                 (PROFILE + "username = ci\n", "did you mean user?"),
                 (PROFILE + "account_id = 444455556666\n", "did you mean account?"),
                 (PROFILE + "user = ci\nuser = admin\n", "line 5: user has another value"),
                 (PROFILE + "[other]\nuser = ci\n", "line 5: user applies to no key")]
        for content, text in cases:
            with self.subTest(content=content):
                self.keys.write_text(content)
                self.assert_refused_at_start(text, "--credentials", self.keys, data=True)

    def test_a_reload_does_not_make_a_user_the_root_user(self):
        self.keys.write_text(PROFILE + "user = ci\n")
        self.start_signed("--auto-reload", data=True)
        self.canopy("queue", "call", "SetQueueAttributes", json.dumps({
            "QueueUrl": QUEUE_PATH, "Attributes": {"Policy": json.dumps({"Statement": [{
                "Effect": "Deny", "Action": "sqs:SendMessage",
                "Principal": {"AWS": "arn:aws:iam::000000000000:user/ci"}}]})}}))
        self.keys.write_text(PROFILE + "user =\n")
        self.assert_logged("user is empty")
        self.assertIn("AccessDenied",
                      outcome(self.client("CI").send_message, QueueUrl="q", MessageBody="x"))


if __name__ == "__main__":
    unittest.main()
