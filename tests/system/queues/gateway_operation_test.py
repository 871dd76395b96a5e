"""The gateway's request limits, emulator features, TLS, reloading and file limit."""
import json
import signal
import socket
import ssl
import unittest

from harness.clients.sqs import ACCOUNT
from support.gateway_case import OTHER_ACCOUNT, QUEUE_PATH, GatewayCase, outcome, policy, statement
from support.gateway_daemon import Gateway
from support.protocols import ARN, Json, Query, text
from support.waiting import DEADLINE_S


def redrive(target):
    return "RedrivePolicy=" + json.dumps(
        {"deadLetterTargetArn": ARN + target, "maxReceiveCount": 3})


class Requests(GatewayCase):
    def setUp(self):
        super().setUp()
        self.start()

    def ask(self, action, **members):
        return Json(self.daemon.port).ask(action, QueueUrl="q", **members)

    def test_a_form_with_a_target_header_is_a_query_request(self):
        for target in ("AmazonSQSv20121105.ListQueues", "AmazonSQS.ListQueues"):
            answer = self.http("POST", "/", "Action=ListQueues", {
                "Content-Type": "application/x-www-form-urlencoded;charset=utf-8",
                "X-Amz-Target": target})
            self.assertIn(QUEUE_PATH + "</QueueUrl>", answer.text)

    def test_an_odd_key_keeps_its_region(self):
        for key in ("", "a,b", "a b", "a/b", "Credential=", "${KEY}"):
            answer = self.http("GET", "/?Action=CreateQueue&QueueName=q", headers={
                "X-Amz-Date": "20260101T000000Z",
                "Authorization": f"AWS4-HMAC-SHA256 Credential={key}/20260101/eu-west-1/sqs/"
                                 "aws4_request, SignedHeaders=host, Signature=0"})
            self.assertIn("/000000000000_eu-west-1/q", answer.text, key)
        form = f"Action=SendMessage&MessageBody=AWSAccessKeyId={OTHER_ACCOUNT}"
        self.assertEqual(self.http("POST", QUEUE_PATH, form).status, 200)

    def test_safe_methods_change_nothing(self):
        self.ask("SendMessage", MessageBody="hi")
        for method in ("HEAD", "OPTIONS", "TRACE"):
            for query in ("ReceiveMessage&QueueUrl=q", "CreateQueue&QueueName=new"):
                answer = self.http(method, "/?Action=" + query)
                self.assertEqual((answer.status, answer.headers["allow"]), (405, "GET, POST"))
        self.assertEqual(self.http("HEAD", "/?Action=ListQueues").status, 200)
        self.assertEqual(len(self.ask("ListQueues").result["QueueUrls"]), 1)
        self.assertEqual(self.ask("ReceiveMessage").result["Messages"][0]["Body"], "hi")

    def test_tags_are_counted_in_characters(self):
        for key, value, status in ((128, 256, 200), (129, 1, 400), (1, 257, 400)):
            self.assertEqual(self.ask("TagQueue", Tags={"鍵" * key: "値" * value}).status, status)
        form = "Action=TagQueue&Tag.1.Key=k&Tag.1.Value=%80"
        self.assertEqual(self.http("POST", QUEUE_PATH, form).status, 400)
        self.assertEqual(self.ask("ListQueueTags").result["Tags"], {"鍵" * 128: "値" * 256})

    def test_stored_values_are_bounded(self):
        large = policy(statement("Allow", Sid="s" * 9_000))
        for name, value, limit in (("Policy", large, "8192 (--sqs-policy-size)"),
                                   ("KmsMasterKeyId", "k" * 2_049, "2048 bytes"),
                                   ("DelaySeconds", "0" * 4_097, "4096 bytes")):
            for action in ("CreateQueue", "SetQueueAttributes"):
                self.assertIn(limit,
                              self.ask(action, QueueName="new", Attributes={name: value}).message)
        trace = {"AWSTraceHeader": text("t" * 4_097)}
        self.assertIn("4096 bytes", self.ask("SendMessage", MessageBody="m",
                                             MessageSystemAttributes=trace).message)
        self.start("--sqs-policy-size", "16KiB")
        self.assertEqual(self.ask("SetQueueAttributes", Attributes={"Policy": large}).status, 200)

    def test_numbers_have_amazons_range(self):
        for number, status in (("9" * 38, 200), ("1e126", 200), ("9" * 50, 400), ("1e400", 400)):
            answer = self.ask("SendMessage", MessageBody="m",
                              MessageAttributes={"n": text(number, "Number.x")})
            self.assertEqual(answer.status, status, number)

    def test_errors_name_the_limit(self):
        answer = Query(self.daemon.port).ask("SendMessageBatch", QueueUrl="q", Entries=[
            {"Id": n, "MessageBody": "m"} for n in range(20_000)])
        self.assertEqual(answer.message, "Maximum number of entries per request are 10. "
                                         "A query request can have at most 2000 parameters.")
        answer = self.http("POST", "/", headers={"Content-Length": 10 << 20})
        self.assertEqual(answer.status, 413)
        self.assertIn("8388608 bytes (--limit-request)", answer.text)
        self.assert_logged("refused 127.0.0.1: the body is too long")


class Emulator(GatewayCase):
    def test_localstack_endpoints(self):
        self.start_signed()
        self.assertIn('"sqs": "running"', self.http("GET", "/_localstack/health").text)
        self.assertEqual(self.http("GET", "/_localstack/init/ready").text,
                         '{"completed": true, "scripts": []}')
        stages = json.loads(self.http("GET", "/_localstack/init").text)["completed"]
        self.assertEqual((stages["READY"], stages["SHUTDOWN"]), (True, False))

    def test_queues_are_declared_in_any_order_with_ordinary_json(self):
        document = policy(statement("Allow", Sid='a; "} b'))
        queues = (f"a {redrive('b')} Policy={document} DelaySeconds=1; b {redrive('a')};"
                  "c.fifo ContentBasedDeduplication=True")
        self.daemon = self.enterContext(
            Gateway(self.folder, data=False, environment={"CANOPY_QUEUE": queues}))
        shown = self.client().get_queue_attributes(QueueUrl="a",
                                                   AttributeNames=["All"])["Attributes"]
        self.assertEqual(json.loads(shown["RedrivePolicy"])["deadLetterTargetArn"], ARN + "b")
        self.assertEqual((shown["Policy"], shown["DelaySeconds"]), (document, "1"))

    def test_check_config_agrees_with_a_start_about_dead_letter_queues(self):
        declaration = ("--queue", "a " + redrive("q"))
        self.assert_refused_at_start("Dead letter target does not exist", *declaration, data=True)
        self.assert_refused_at_start("does not allow this source", *declaration, "--queue",
                                     'q RedriveAllowPolicy={"redrivePermission": "denyAll"}')
        self.start(data=True)
        self.daemon.stop()
        check = Gateway(self.folder, *declaration, "--check-config")
        self.assertEqual(check.run(), 0, check.errors())
        self.assertRegex(check.output(), r"in.flight.fifo = 120000")

    def test_the_log_says_where_a_missing_queue_exists(self):
        self.start()
        for region, account in (("eu-west-1", ACCOUNT), ("us-east-1", OTHER_ACCOUNT)):
            self.assertEqual(
                outcome(self.client(account, region=region).get_queue_url, QueueName="q"),
                "AWS.SimpleQueueService.NonExistentQueue")
            self.assert_logged(f"region {region} of account {account}, but it exists in "
                               f"region us-east-1 of account {ACCOUNT}")
        self.assert_logged("--region and --account")

    def test_cors_is_off_by_default_and_lists_origins(self):
        allowed = "access-control-allow-origin"
        origin = {"Origin": "http://app.test"}
        preflight = origin | {"Access-Control-Request-Method": "POST",
                              "Access-Control-Request-Headers": "authorization,x-amz-target"}
        self.start_signed()
        self.assertNotIn(allowed, self.http("OPTIONS", "/", headers=preflight).headers)
        self.start_signed("--cors-origin", "http://App.test:80/")
        answer = self.http("OPTIONS", "/", headers=preflight)
        self.assertEqual((answer.status, answer.headers[allowed]), (200, origin["Origin"]))
        self.assertEqual(answer.headers["access-control-allow-headers"],
                         "authorization,x-amz-target")
        for answer in (self.submit(self.sign("GET", "/?Action=ListQueues"), origin),
                       self.http("GET", "/?Action=ListQueues", headers=origin)):
            self.assertEqual(answer.headers[allowed], origin["Origin"])
            self.assertIn("x-amzn-query-error", answer.headers["access-control-expose-headers"])
        answer = self.http("OPTIONS", "/", headers=preflight | {"Origin": "http://app.test:81"})
        self.assertEqual((answer.status, answer.headers.get(allowed)), (403, None))


class Tls(GatewayCase):
    def connect(self):
        """Trusts only the current certificate file, and insists on close_notify."""
        context = ssl.create_default_context(cafile=self.certificate)
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        return self.enterContext(context.wrap_socket(
            socket.create_connection(("127.0.0.1", self.daemon.port), DEADLINE_S),
            server_hostname="127.0.0.1", suppress_ragged_eofs=False))

    def assert_healthy(self, connection):
        connection.sendall(b"HEAD /health HTTP/1.1\r\nHost: h\r\n\r\n")
        self.assertIn(b"200 OK", connection.recv(4096))
        return connection

    def test_a_key_of_another_type_is_refused(self):
        options = self.make_certificate()
        self.openssl("genpkey", "-algorithm", "ed25519", "-out", self.tls_key)
        self.assert_refused_at_start("not the certificate's key", *options)

    def test_every_orderly_close_sends_close_notify(self):
        self.start(*self.make_certificate())
        too_long = b"POST / HTTP/1.0\r\nContent-Length: 9000000\r\n\r\n" + b"x" * 1_000_000
        for request, status in ((b"GET /?Action=ListQueues HTTP/1.0\r\n\r\n", b" 200 "),
                                (too_long, b" 413 ")):
            with self.connect() as connection, connection.makefile("rb") as stream:
                connection.sendall(request)
                self.assertIn(status, stream.read())
        self.assert_healthy(self.connect()).unwrap()
        idle = self.assert_healthy(self.connect())
        self.assertEqual(self.daemon.stop(), 0)
        self.assertEqual(idle.recv(1), b"")

    def test_sighup_reloads_the_certificate_unless_it_is_broken(self):
        self.start(*self.make_certificate())
        earlier = self.connect()
        self.make_certificate("second")
        self.daemon.signal(signal.SIGHUP)
        self.assert_logged("reloaded the certificate")
        self.assert_healthy(self.connect())
        self.tls_key.write_text("broken")
        self.daemon.signal(signal.SIGHUP)
        self.assert_logged("keeping the previous certificate and key")
        self.assert_healthy(self.connect())
        self.assert_healthy(earlier)

    def test_a_failed_handshake_is_logged(self):
        self.start(*self.make_certificate())
        self.assertRaises(ConnectionError, self.http, "GET", "/health")
        self.assert_logged("refused 127.0.0.1: the TLS handshake failed")


class Operation(GatewayCase):
    def test_a_reload_counts_the_keys_even_if_the_certificate_is_broken(self):
        self.start_signed(*self.make_certificate())
        self.daemon.signal(signal.SIGHUP)
        self.assert_logged("3 keys")
        self.keys.write_text("")
        self.tls_key.write_text("broken")
        self.daemon.signal(signal.SIGHUP)
        self.assert_logged("0 keys")
        self.assert_logged("the gateway has no access key")

    def test_connections_leave_descriptors_for_the_store_and_the_operator(self):
        self.start("--gateway-threads", 1, data=True, prefix=("prlimit", "--nofile=900:900"))
        self.assert_logged("from 20000 to 257 connections")
        with self.daemon.connect() as early:
            early.send("q", "first")
            for _ in range(920):
                self.enterContext(
                    socket.create_connection(("127.0.0.1", self.daemon.port), DEADLINE_S))
            self.assert_logged("the limit of 257 connections is reached")
            for _ in range(35):
                early.send("q", "x" * 1_000_000)
        self.assertRegex(self.canopy("queue", "ls"), r"q\s+36\s")

    def test_openssl_without_md5_is_a_start_up_error(self):
        config = self.folder / "openssl.cnf"
        config.write_text("openssl_conf = init\n[init]\nalg_section = algorithms\n"
                          "[algorithms]\ndefault_properties = fips=yes\n")
        self.assert_refused_at_start("OpenSSL does not provide MD5", data=True,
                                     environment={"OPENSSL_CONF": str(config)})

    def test_malformed_options_are_refused(self):
        for option, value in (("--public-url", "example.test"), ("--public-url", "http://h/a?b"),
                              ("--public-url", "http://h/queue"), ("--public-url", "http://h:x"),
                              ("--trusted-proxy", "10.0.0.0/33"), ("--cors-origin", "http://h/a")):
            self.assert_refused_at_start(option, option, value)


if __name__ == "__main__":
    unittest.main()
