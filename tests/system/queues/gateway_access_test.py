"""What signatures and queue policies allow, checked with boto3 against canopyd."""
import json
import unittest

from harness.clients.sqs import ACCOUNT
from support.gateway_case import OTHER_ACCOUNT, QUEUE_PATH, GatewayCase, outcome, statement
from support.protocols import ARN
from support.sdk import botocore, error_of
from support.waiting import eventually

ALLOW = statement("Allow")
DENY_PLAIN_HTTP = statement("Deny", Condition={"Bool": {"aws:SecureTransport": False}})
ALICE = {"AWS": f"arn:aws:iam::{ACCOUNT}:user/alice"}
UNSUPPORTED = {"StringLike": {"aws:UserAgent": "x*"}}
# Policies that deny BOB, a user of another account, under IAM's rules only.
DENYING = [
    [ALLOW, DENY_PLAIN_HTTP],
    [ALLOW, statement("Deny", Condition={"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}})],
    [ALLOW, statement("Deny", Condition={"ArnNotEquals": {"aws:SourceArn": ARN + "other"}})],
    [statement("Allow", NotResource=ARN + "q")],
    [statement("Allow", NotResource="*", Condition={"ArnLike": {"aws:PrincipalAccount": "*"}})],
    [statement("Allow", Resource=ARN + "Q")],
    [statement("Allow", Principal={"Service": "*"})]]


class Signatures(GatewayCase):
    def setUp(self):
        super().setUp()
        self.start_signed("--queue", "other")

    def assert_mismatch(self, answer, text):
        self.assertEqual(answer.status, 403, answer.text)
        self.assertIn(text, answer.text)

    def bodies(self, queue="q"):
        answer = self.client().receive_message(QueueUrl=queue, MaxNumberOfMessages=10)
        return [message["Body"] for message in answer.get("Messages", [])]

    def test_a_presigned_url_allows_only_its_own_action(self):
        request = self.sign("GET", QUEUE_PATH + "?Action=SendMessage&MessageBody=hi", presign=True)
        self.assertEqual(self.submit(request).status, 200)
        for action in ("ReceiveMessage", "ListQueues", "PurgeQueue", "DeleteQueue"):
            self.assert_mismatch(self.submit(request, {"X-Amz-Target": "AmazonSQS." + action}),
                                 "'X-Amz-Target' must be a 'SignedHeader'")
        self.assertEqual(self.bodies(), ["hi"])

    def test_paths_with_the_same_signature_name_the_same_queue(self):
        url = self.sign("GET", QUEUE_PATH + "?Action=SendMessage&MessageBody=hi", presign=True).url
        self.assertEqual(self.http("GET", url.replace("/q?", "/other#/../q?")).status, 200)
        self.assertEqual((self.bodies("other"), self.bodies()), ([], ["hi"]))

    def test_a_signed_peek_never_receives(self):
        self.client().send_message(QueueUrl="q", MessageBody="hi")
        url = self.sign("GET", "/_aws/sqs/messages?Action=ReceiveMessage&QueueUrl=q",
                        presign=True).url
        self.assertIn("<Body>hi<", self.http("GET", url.replace("/_aws/", "/_aws/./")).text)
        self.assertEqual(self.bodies(), ["hi"])

    def test_an_unsigned_content_type_does_not_change_the_action(self):
        text = "&Action=DeleteQueue&QueueUrl=q&"
        request = self.sign("POST", "/", json.dumps({"QueueUrl": "q", "MessageBody": text}),
                            {"X-Amz-Target": "AmazonSQS.SendMessage"})
        self.submit(request, {"Content-Type": "application/x-www-form-urlencoded"})
        self.assertEqual(self.bodies(), [text])

    def test_the_body_and_the_choice_among_parameters_must_be_signed(self):
        request = self.sign("POST", "/", "Action=DeleteQueue&QueueUrl=q",
                            {"X-Amz-Content-SHA256": "UNSIGNED-PAYLOAD"})
        self.assert_mismatch(self.submit(request), "body must be signed")
        request = self.sign("GET", "/?Action=PurgeQueue&QueueUrl=q&QueueUrl=other")
        self.assert_mismatch(self.submit(request), "different values")

    def test_only_a_header_signature_over_tls_may_leave_out_the_body(self):
        self.start_signed("--trusted-proxy", "127.0.0.1")
        for presign, status in ((True, 403), (False, 200)):
            request = self.sign("POST", "/", headers={"X-Amz-Content-SHA256": "UNSIGNED-PAYLOAD"},
                                presign=presign)
            request.data = "Action=PurgeQueue&QueueUrl=q"
            self.assertEqual(self.submit(request, {"X-Forwarded-Proto": "https"}).status, status)

    def test_the_scope_names_the_service_of_the_action(self):
        for action, right, wrong in (("ListQueues", "sqs", "sts"),
                                     ("GetCallerIdentity", "sts", "sqs")):
            url = "/?Action=" + action
            self.assertEqual(self.submit(self.sign("GET", url, service=right)).status, 200)
            self.assert_mismatch(self.submit(self.sign("GET", url, service=wrong)),
                                 f"correct service: '{right}'")

    def test_a_refusal_says_what_has_changed_since_the_signing(self):
        stripped = self.sign("GET", "/?Action=ListQueues", headers={"X-Trace": "1"})
        del stripped.headers["X-Trace"]
        altered = self.sign("POST", "/", "Action=ListQueues", {
            "Content-Type": "application/x-www-form-urlencoded", "X-Amz-Content-SHA256": "0" * 64})
        for request, reason in ((stripped, "x-trace.* did not arrive"),
                                (altered, "not the hash of the body")):
            answer = self.submit(request)
            self.assertEqual(answer.status, 403)
            self.assertRegex(answer.text, f"SignatureDoesNotMatch.*{reason}")

    def test_date_can_replace_x_amz_date(self):
        request = self.sign("GET", "/?Action=ListQueues", headers={"Date": "set by botocore"})
        self.assertNotIn("X-Amz-Date", request.headers)
        self.assertEqual(self.submit(request).status, 200)

    def test_refusals_are_logged_at_a_limited_rate_and_counted(self):
        client = self.client(secret="wrong")
        for _ in range(50):
            self.assertEqual(outcome(client.list_queues), "SignatureDoesNotMatch")
        self.daemon.stop()
        log = self.daemon.errors()
        lines = log.count("refused 127.0.0.1: ListQueues with key ROOT: SignatureDoesNotMatch")
        self.assertIn(lines, range(10, 50))
        self.assertIn("50 requests were refused", log)
        self.assertNotIn("Canonical", log)

    def test_a_key_id_is_escaped_in_the_log(self):
        url = self.sign("GET", "/?Action=ListQueues", presign=True).url
        self.assertEqual(self.http("GET", url.replace("ROOT", "a%0Ab%FF")).status, 403)
        self.assert_logged(r"key a\\x0ab\\xff: InvalidClientTokenId")


class Policies(GatewayCase):
    def send(self, key):
        return outcome(self.client(key).send_message, QueueUrl=QUEUE_PATH, MessageBody="m")

    def test_a_deny_applies_within_the_owners_account(self):
        self.start_signed()
        self.set_policy(statement("Deny", Principal=ALICE))
        self.assertEqual((self.send("ALICE"), self.send("ROOT")), ("AccessDenied", "ok"))
        self.assert_logged(f"refused 127.0.0.1: SendMessage: AccessDenied: User: {ALICE['AWS']}")
        self.set_policy(statement("Deny"))
        self.assertEqual(self.send("ROOT"), "AccessDenied")

    def test_conditions_and_resources_follow_iam(self):
        self.start_signed()
        for statements in DENYING:
            self.set_policy(*statements)
            self.assertEqual(self.send("BOB"), "AccessDenied", statements)
        self.client().tag_queue(QueueUrl="q", Tags={"Team": "a"})
        self.set_policy(statement("Allow", Condition={
            "IpAddress": {"aws:SourceIp": "127.0.0.0/8"},
            "NumericGreaterThan": {"aws:EpochTime": 1_600_000_000},
            "StringEquals": {"aws:ResourceTag/Team": "a", "aws:username": "bob"}}))
        self.assertEqual(self.send("BOB"), "ok")

    def test_tls_is_a_secure_transport(self):
        self.start_signed(*self.make_certificate())
        self.set_policy(DENY_PLAIN_HTTP)
        self.assertEqual(self.send("ALICE"), "ok")

    def test_anonymous_mode_is_relaxed(self):
        self.start()
        for statements in DENYING:
            self.set_policy(*statements)
            self.assertEqual((self.send("any"), self.send(OTHER_ACCOUNT)), ("ok", "ok"), statements)
        self.set_policy(ALLOW, statement("Deny"))
        self.assertEqual((self.send("any"), self.send(OTHER_ACCOUNT)), ("ok", "AccessDenied"))

    def test_an_unsupported_policy_is_refused_but_a_stored_one_loads_and_fails_closed(self):
        statements = [statement("Allow", Condition=UNSUPPORTED),
                      statement("Deny", Principal=ALICE, Condition=UNSUPPORTED)]
        self.start(data=True)
        self.set_policy(*statements)
        self.start_signed(data=True)
        self.assertEqual([self.send(key) for key in ("ROOT", "ALICE", "BOB")],
                         ["ok", "AccessDenied", "AccessDenied"])
        self.assert_logged("The condition key aws:UserAgent is not supported.")
        with self.assertRaisesRegex(botocore.exceptions.ClientError,
                                    "InvalidAttributeValue.*aws:UserAgent"):
            self.set_policy(*statements)

    def test_the_root_user_and_the_operator_cannot_be_locked_out(self):
        self.start_signed()
        self.set_policy(statement("Deny", Action="*"))
        self.canopy("bridge", "add", "news", "q")
        self.canopy("publish", "news", "bridged")
        self.assertTrue(eventually(lambda: "bridged" in self.canopy("queue", "peek", "q")))
        self.assertEqual(outcome(self.client().create_queue, QueueName="q"), "AccessDenied")
        for key, more, expected in (("ALICE", {}, "AccessDenied"), ("BOB", {}, "AccessDenied"),
                                    ("ROOT", {"DelaySeconds": "1"}, "AccessDenied"),
                                    ("ROOT", {}, "ok")):
            self.assertEqual(outcome(self.client(key).set_queue_attributes, QueueUrl=QUEUE_PATH,
                                     Attributes={"Policy": ""} | more), expected)
        self.assertEqual(self.send("ALICE"), "ok")

    def test_a_move_task_needs_the_rights_to_receive_and_send(self):
        redrive = json.dumps({"deadLetterTargetArn": ARN + "q", "maxReceiveCount": 1})
        self.start_signed("--queue", "source RedrivePolicy=" + redrive)
        for queue, action, more in (("source", "SendMessage", ""),
                                    ("source", "SendMessage", f"&DestinationArn={ARN}source"),
                                    ("q", "ReceiveMessage", "")):
            self.set_policy(statement("Deny", Action="sqs:" + action), queue=queue)
            form = f"Action=StartMessageMoveTask&SourceArn={ARN}q{more}"
            self.assertIn(f"sqs:{action} on resource: {ARN}{queue} with an explicit deny",
                          self.submit(self.sign("POST", "/", form)).text)

    def test_add_permission_respects_the_size_limit(self):
        self.start_signed()
        error = error_of(self.client().add_permission, QueueUrl="q", Label="many",
                         AWSAccountIds=[f"{n:012}" for n in range(300)], Actions=["SendMessage"])
        self.assertIn("the limit is 8192", error["Error"]["Message"])


if __name__ == "__main__":
    unittest.main()
