"""Delivery to HTTP and HTTPS subscribers, which are loopback servers of this test."""
import hashlib
import json
import os
import pathlib
import shutil
import signal
import ssl
import time
import unittest
import urllib.request

from harness.clients.sns_endpoint import ENDLESS_BODY, HANG, Endpoint, Handler
from harness.full_run import FULL
from harness.paths import temporary_folder
from support.topic_case import TOPIC, TopicCase, redrive
from support.waiting import eventually


def immediate_retries(count):
    return json.dumps({"healthyRetryPolicy": {"numRetries": count, "numNoDelayRetries": count}})


class DigestHandler(Handler):
    """Admits user:secret by digest authentication (RFC 2617)."""

    def is_authenticated(self):
        def md5(*parts):
            return hashlib.md5(":".join(parts).encode()).hexdigest()

        method, _, rest = self.headers.get("Authorization", "").partition(" ")
        if method != "Digest":
            return False
        given = urllib.request.parse_keqv_list(urllib.request.parse_http_list(rest))
        return given["response"] == md5(md5("user", "r", "secret"), "n", given["nc"],
                                        given["cnonce"], "auth", md5("POST", self.path))

    def do_POST(self):
        if self.is_authenticated():
            super().do_POST()
            return
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(401)
        self.send_header("WWW-Authenticate", 'Digest realm="r", nonce="n", qop="auth"')
        self.send_header("Content-Length", "0")
        self.end_headers()


class Http(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.template = cls.enterClassContext(temporary_folder()) / "data"

    def start(self, *arguments, **more):
        """Generating the signing key is slow, so a quick run copies a directory that has one."""
        if FULL or os.environ.get("CANOPY_TEST_POSTGRES"):
            super().start(*arguments, **more)
            return
        if not self.template.exists():
            self.make_template()
        data = shutil.copytree(self.template, self.enterContext(temporary_folder()) / "data")
        self.addCleanup(lambda: self.daemon.kill())  # before its directory is removed
        super().start(*arguments, **more | {"data": data})

    def make_template(self):
        super().start(data=self.template)
        arn = self.subscribe()
        self.publish()
        self.delivered()
        self.sns.unsubscribe(SubscriptionArn=arn)
        self.assertEqual(self.daemon.stop(), 0)

    def setUp(self):
        super().setUp()
        self.endpoint = self.enterContext(Endpoint())

    def request_subscription(self, url, **attributes):
        return self.sns.subscribe(TopicArn=TOPIC, Protocol=url.partition(":")[0], Endpoint=url,
                                  ReturnSubscriptionArn=True,
                                  Attributes=attributes)["SubscriptionArn"]

    def confirmed(self, path, *statuses, **attributes):
        arn = self.endpoint.subscribe(self.raw, TOPIC, path, RawMessageDelivery="true",
                                      **attributes)
        self.endpoint.statuses[path] = list(statuses or [200])
        return arn

    def test_the_life_of_a_subscription_through_unsigned_links(self):
        self.start_signed("--sns-http-allow", "127.0.0.1")
        arn = self.request_subscription(
            self.endpoint.url + "/a", RawMessageDelivery="true",
            DeliveryPolicy='{"requestPolicy": {"headerContentType": "application/json"}}')
        post = self.endpoint.take("/a")
        invitation = post.document()
        self.assertEqual(list(invitation), [
            "Type", "MessageId", "Token", "TopicArn", "Message", "SubscribeURL", "Timestamp",
            "SignatureVersion", "Signature", "SigningCertURL"])
        self.assertEqual(invitation["Message"],
                         f"You have chosen to subscribe to the topic {TOPIC}.\nTo confirm the "
                         "subscription, visit the SubscribeURL included in this message.")
        self.assertEqual(invitation["SubscribeURL"], f"{self.daemon.url}/?Action=Confirm"
                         f"Subscription&TopicArn={TOPIC}&Token={invitation['Token']}")
        self.verify_signature(invitation)
        common = {"host": post.headers["host"], "x-amz-sns-topic-arn": TOPIC,
                  "user-agent": "Amazon Simple Notification Service Agent",
                  "accept-encoding": "gzip,deflate"}
        self.assertEqual(post.headers, common | {
            "x-amz-sns-message-type": "SubscriptionConfirmation",
            "x-amz-sns-message-id": invitation["MessageId"],
            "content-type": "text/plain; charset=UTF-8", "content-length": str(len(post.body))})
        shown = self.attributes(arn)
        self.assertEqual((shown["PendingConfirmation"], shown["ConfirmationWasAuthenticated"]),
                         ("true", "false"))
        self.assertEqual(json.loads(shown["EffectiveDeliveryPolicy"]) | {"healthyRetryPolicy": 0}, {
            "healthyRetryPolicy": 0, "sicklyRetryPolicy": None, "throttlePolicy": None,
            "requestPolicy": {"headerContentType": "application/json"}, "guaranteed": False})

        self.publish("while pending")
        for _ in range(2):
            self.assertIn(arn, self.http("GET", invitation["SubscribeURL"]).text)
        published = self.publish("raw")
        post = self.endpoint.take("/a")
        self.assertEqual((post.body, post.headers), ("raw", common | {
            "x-amz-sns-message-type": "Notification", "x-amz-sns-subscription-arn": arn,
            "x-amz-sns-message-id": published["MessageId"], "x-amz-sns-rawdelivery": "true",
            "content-type": "application/json", "content-length": "3"}))
        self.set_subscription(arn, "RawMessageDelivery", "false")
        self.publish()
        notification = self.endpoint.take("/a").document()
        self.verify_signature(notification)

        self.assertEqual(self.http("HEAD", notification["UnsubscribeURL"]).status, 405)
        self.assertEqual(self.http("GET", notification["UnsubscribeURL"]).status, 200)
        farewell = self.endpoint.take("/a").document()
        self.assertEqual(farewell["Type"], "UnsubscribeConfirmation")
        self.verify_signature(farewell)
        self.assertEqual(self.sns.list_subscriptions()["Subscriptions"], [])
        self.publish("while unsubscribed")
        self.assertEqual(self.http("GET", invitation["SubscribeURL"]).status, 400)
        self.sns.confirm_subscription(TopicArn=TOPIC, Token=farewell["Token"],
                                      AuthenticateOnUnsubscribe="true")
        self.assertEqual(self.http("GET", notification["UnsubscribeURL"]).status, 403)
        self.publish("restored")
        self.assertEqual(self.endpoint.take("/a").document()["Message"], "restored")

    def test_which_responses_are_retried(self):
        self.start()
        cases = {"/ok": ([204], 1), "/recovers": ([500, 429, 200], 3), "/down": ([503], 3),
                 "/final": ([404], 1), "/moved": ([307], 1), "/endless": ([ENDLESS_BODY], 1)}
        arns = {path: self.confirmed(path, *statuses, DeliveryPolicy=immediate_retries(2),
                                     RedrivePolicy=redrive("q"))
                for path, (statuses, _) in cases.items()}
        self.publish()
        self.assertEqual(self.bodies(), ["m"] * 3)
        self.assertEqual({path: len(posts) for path, posts in self.endpoint.posts.items()},
                         {path: attempts for path, (_, attempts) in cases.items()})
        self.raw.sns("Unsubscribe", SubscriptionArn=arns["/final"])
        self.assertEqual(self.bodies(), [])
        self.assertEqual(self.stats()["dropped"], 1)

    def test_a_request_that_hangs_times_out_and_is_retried(self):
        self.start("--sns-http-timeout=1s")
        self.confirmed("/a", HANG, 200, DeliveryPolicy=immediate_retries(5))
        self.publish()
        self.settle()
        self.assertGreaterEqual([post.body for post in self.endpoint.posts["/a"]].count("m"), 2)

    def test_a_failing_endpoint_is_suspended_and_loses_nothing(self):
        self.start("--sns-suspension=1h")
        self.confirmed("/a", 500, DeliveryPolicy=json.dumps({"healthyRetryPolicy": {
            "numRetries": 50, "minDelayTarget": 1, "maxDelayTarget": 1}}))
        self.confirmed("/b")
        texts = [str(number) for number in range(11)]
        for text in texts[:10]:
            self.publish(text)
        self.wait_for_count("suspensions", 1)
        self.publish(texts[10])
        self.assertCountEqual([self.endpoint.take("/b").body for _ in texts], texts)
        self.assertEqual({post.body for post in self.endpoint.posts.pop("/a")}, set(texts[:10]))
        self.endpoint.statuses["/a"] = [200]
        self.raw.sns("ManageService", Task="ClearCache")
        self.settle()
        self.assertCountEqual([post.body for post in self.endpoint.posts["/a"]], texts)

    def test_one_refused_message_does_not_suspend_the_endpoint(self):
        self.start("--sns-suspension=1h")
        self.confirmed("/a", *[500] * 21, 200, DeliveryPolicy=immediate_retries(20))
        self.publish("bad")
        self.wait_for_count("dropped", 1)
        self.publish("good")
        self.settle()
        self.assertEqual([post.body for post in self.endpoint.posts["/a"]], ["bad"] * 21 + ["good"])
        self.assertEqual(self.stats()["suspensions"], 0)

    def test_a_good_message_ends_a_suspension_that_refused_ones_caused(self):
        self.start("--sns-suspension=30s")
        self.confirmed("/a", 500, DeliveryPolicy=immediate_retries(0))
        for _ in range(10):
            self.publish("bad")
        self.wait_for_count("suspensions", 1)
        self.endpoint.statuses["/a"] = [200]
        self.publish("older")
        self.publish("newest")
        self.settle()
        self.assertEqual([post.body for post in self.endpoint.posts["/a"]],
                         ["bad"] * 10 + ["newest", "older"])

    def test_a_message_passes_one_whose_retry_hangs(self):
        self.start("--sns-http-timeout=5min")
        self.confirmed("/a", 500, HANG, 200, DeliveryPolicy=immediate_retries(5))
        self.publish("bad")
        self.assertEqual([self.endpoint.take("/a").body for _ in range(2)], ["bad", "bad"])
        self.publish("good")
        self.assertEqual(self.endpoint.take("/a").body, "good")

    def test_a_refused_raw_message_is_kept_as_an_envelope_if_it_must(self):
        self.start()
        self.confirmed("/a", 400, RedrivePolicy=redrive("q"))
        self.publish("red \x1b[31m")
        self.assertEqual([json.loads(body)["Message"] for body in self.bodies()], ["red \x1b[31m"])

    def test_digest_authentication(self):
        self.start()
        self.endpoint.RequestHandlerClass = DigestHandler
        self.request_subscription(self.endpoint.url.replace("//", "//user:wrong@") + "/b")
        self.wait_for_count("dropped", 1)
        self.request_subscription(self.endpoint.url.replace("//", "//user:secret@") + "/a",
                                  RawMessageDelivery="true")
        token = self.endpoint.take("/a").document()["Token"]
        self.sns.confirm_subscription(TopicArn=TOPIC, Token=token)
        self.publish()
        self.settle()
        self.assertEqual({path: [post.body for post in posts]
                          for path, posts in self.endpoint.posts.items()}, {"/a": ["m"]})

    def test_throttling(self):
        self.start()
        self.confirmed("/a", DeliveryPolicy='{"throttlePolicy": {"maxReceivesPerSecond": 20}}')
        start = time.monotonic()
        for _ in range(11):
            self.publish()
        self.assertGreater(max(self.endpoint.take("/a").arrived for _ in range(11)) - start, 0.45)

    def test_https_verifies_the_certificate_and_hides_the_password(self):
        self.make_certificate()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.tls_key)
        secure = self.enterContext(Endpoint(context))
        for options, host in (([], "127.0.0.1"),
                              (["--sns-http-ca", self.certificate], "localhost")):
            self.start(*options, "--sns-http-deny=::1")
            self.request_subscription(secure.url.replace("127.0.0.1", host) + "/a")
            self.wait_for_count("retried", 1)
        self.assert_logged("certificate")
        self.assertFalse(secure.posts)
        arn = self.request_subscription(secure.url.replace("//", "//user:secret@") + "/a")
        self.assertEqual(secure.take("/a").headers["authorization"], "Basic dXNlcjpzZWNyZXQ=")
        self.assertIn("//user:****@", self.attributes(arn)["Endpoint"])
        self.assert_refused_at_start("--sns-http-ca", "--sns-http-ca", self.keys)

    def test_sighup_reloads_the_trusted_certificates_unless_they_are_broken(self):
        def endpoint():
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(self.certificate, self.tls_key)
            return self.enterContext(Endpoint(context))

        def assert_reached(secure):
            self.request_subscription(secure.url + "/a")
            secure.take("/a")

        self.make_certificate()
        self.start("--sns-http-ca", self.certificate)
        distrusted = endpoint()
        assert_reached(distrusted)  # which leaves a connection open
        self.make_certificate("second")
        poster = getattr(self.daemon, "owner", self.daemon)  # on PostgreSQL, a second gateway
        poster.signal(signal.SIGHUP)
        self.assert_logged("reloaded the certificates in")
        assert_reached(endpoint())
        self.request_subscription(distrusted.url + "/b")
        self.wait_for_count("retried", 1)
        self.assertFalse(any(distrusted.posts.values()))
        later = endpoint()
        pathlib.Path(self.certificate).write_text("broken")
        poster.signal(signal.SIGHUP)
        self.assert_logged("cannot read PEM certificates")
        assert_reached(later)

    def test_the_trusted_certificates_are_read_once_for_all_connections(self):
        self.make_certificate()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, self.tls_key)
        secure = self.enterContext(Endpoint(context))
        self.start()
        counters = pathlib.Path(f"/proc/{self.daemon.process.pid}/io")
        read_bytes = []
        for attempts in (1, 11):
            for number in range(len(read_bytes), attempts):
                self.request_subscription(f"{secure.url}/{number}")
            self.assertTrue(eventually(lambda: self.stats()["retried"] >= attempts))
            read_bytes.append(int(counters.read_text().split()[1]))
        bundle = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
        self.assertLess(read_bytes[1] - read_bytes[0], bundle.stat().st_size)

    def test_address_rules_apply_to_the_resolved_address(self):
        deny = ("--sns-http-deny=127.0.0.0/8", "--sns-http-deny=::1")
        url = self.endpoint.url.replace("127.0.0.1", "localhost") + "/a"
        self.start(*deny)
        self.request_subscription(url)
        self.assert_logged("is denied (see --sns-http-allow)")
        self.assertFalse(self.endpoint.posts)
        self.start(*deny, "--sns-http-allow=127.0.0.1")
        self.request_subscription(url)
        self.endpoint.take("/a")


if __name__ == "__main__":
    unittest.main()
