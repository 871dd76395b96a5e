"""Queue URLs: behind a real nginx that terminates TLS, by forwarding headers, across regions."""
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import unittest
import urllib.request

from harness.clients.sqs import ACCOUNT
from harness.process import free_port, stop_with_parent
from support.gateway_case import QUEUE_PATH, GatewayCase, outcome, statement
from support.protocols import Json, Query
from support.sdk import error_of
from support.waiting import DEADLINE_S, eventually

HERE = pathlib.Path(__file__).resolve().parent

NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
DOCUMENTED_HEADERS = "".join(re.findall(
    r"proxy_set_header .*;", (HERE.parents[2] / "docs/gateway.md").read_text(encoding="utf-8")))
# nginx connects from this address, so that the gateway can tell it from its clients.
PROXY_ADDRESS = "127.0.0.2"


@unittest.skipUnless(NGINX, "nginx is not installed")
class BehindNginx(GatewayCase):
    def setUp(self):
        super().setUp()
        self.make_certificate()
        self.port = free_port()
        self.origin = f"https://127.0.0.1:{self.port}"

    def start_nginx(self, location="/", settings=DOCUMENTED_HEADERS):
        paths = "".join(f"{kind}_temp_path {kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ access_log off; {paths}
              server {{
                listen 127.0.0.1:{self.port} ssl;
                ssl_certificate {self.certificate}; ssl_certificate_key {self.tls_key};
                location {location} {{
                  proxy_bind {PROXY_ADDRESS}; {settings} proxy_pass {self.daemon.url};
                }} }} }}""", encoding="utf-8")
        nginx = self.enterContext(subprocess.Popen(
            [NGINX, "-p", self.folder, "-c", "nginx.conf", "-e", "stderr"],
            preexec_fn=stop_with_parent))
        self.addCleanup(nginx.kill)
        eventually(lambda: (self.folder / "nginx.pid").exists() or nginx.poll() is not None)
        self.assertIsNone(nginx.poll())

    def assert_round_trip(self, base):
        client = self.client(url=base)
        url = client.create_queue(QueueName="jobs")["QueueUrl"]
        self.assertEqual(url, f"{base}/{ACCOUNT}/jobs")
        self.assertEqual(outcome(self.client(url=base, secret="wrong").list_queues),
                         "SignatureDoesNotMatch")
        client.send_message(QueueUrl=url, MessageBody="first")
        worker = self.client(url=url)
        self.assertEqual(worker.receive_message(QueueUrl=url)["Messages"][0]["Body"], "first")
        self.canopy("queue", "send", url, "second")
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
                context=ssl.create_default_context(cafile=self.certificate)))
        presigned = self.sign("GET", url + "?Action=ReceiveMessage", presign=True).url
        with opener.open(presigned, timeout=DEADLINE_S) as answer:
            self.assertIn(b"<Body>second</Body>", answer.read())
        self.canopy("bridge", "add", "news", url + "/")

    def test_the_returned_url_works_without_configuration(self):
        self.start_signed()
        self.start_nginx()
        self.assert_round_trip(self.origin)

    def test_a_prefix_that_the_proxy_keeps(self):
        self.start_signed("--public-url", self.origin + "/sqs/")
        self.start_nginx("/sqs")
        self.assert_round_trip(self.origin + "/sqs")
        self.assertIn(f"{self.origin}/sqs/{ACCOUNT}/new", self.canopy("queue", "create", "new"))

    def test_a_prefix_that_the_proxy_removes(self):
        self.start_signed("--public-url", self.origin + "/sqs")
        self.start_nginx("/sqs", DOCUMENTED_HEADERS + "rewrite ^/sqs/?(.*) /$1 break;")
        self.assert_round_trip(self.origin + "/sqs")

    def test_a_prefix_that_a_trusted_proxy_announces(self):
        self.start_signed("--trusted-proxy", PROXY_ADDRESS)
        self.start_nginx("/a/b", DOCUMENTED_HEADERS + "proxy_set_header X-Forwarded-Prefix /a/b;"
                         "rewrite ^/a/b/?(.*) /$1 break;")
        self.assert_round_trip(self.origin + "/a/b")

    def test_a_replaced_host_shows_in_the_error(self):
        self.start_signed()
        self.start_nginx(settings="")
        error = error_of(self.client(url=self.origin).list_queues)["Error"]
        self.assertEqual(error["Code"], "SignatureDoesNotMatch")
        self.assertIn(f"\nhost:127.0.0.1:{self.daemon.port}\n", error["Message"])

    def test_policies_believe_only_a_trusted_proxy(self):
        self.start_signed("--trusted-proxy", PROXY_ADDRESS)
        self.start_nginx()

        def claim(request, **_):
            request.headers.update({"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "https"})

        clients = [self.client("BOB", self.origin), self.client("BOB")]
        for client in clients:
            client.meta.events.register("before-send", claim)
        for condition, expected in (
                ({"Bool": {"aws:SecureTransport": "true"}}, ["ok", "AccessDenied"]),
                ({"IpAddress": {"aws:SourceIp": "127.0.0.1"}}, ["ok", "ok"]),
                ({"IpAddress": {"aws:SourceIp": "192.0.2.1"}}, ["AccessDenied"] * 2)):
            self.set_policy(statement("Allow", Condition=condition))
            self.assertEqual([outcome(client.send_message, QueueUrl=QUEUE_PATH, MessageBody="m")
                              for client in clients], expected, condition)


class QueueUrls(GatewayCase):
    def setUp(self):
        super().setUp()
        self.start()

    def test_a_trailing_slash_is_ignored(self):
        url = self.daemon.url + QUEUE_PATH + "/"
        self.client().send_message(QueueUrl=url, MessageBody="hi")
        self.assertIn("<Body>hi<", self.http("GET", url + "?Action=ReceiveMessage").text)
        self.assertEqual(self.canopy("queue", "purge", url), "purged q\n")

    def test_a_url_without_a_path(self):
        for protocol, expected in ((Json, (400, "AWS.SimpleQueueService.NonExistentQueue")),
                                   (Query, (404, "InvalidAddress"))):
            answer = protocol(self.daemon.port).ask("GetQueueAttributes", QueueUrl="http://nowhere")
            self.assertEqual((answer.status, answer.code), expected)

    def test_urls_name_other_regions_and_short_urls_keep_working(self):
        for region in ("eu-west-1", "local", "us-east-1"):
            client = self.client(region=region)
            url = client.create_queue(QueueName="q")["QueueUrl"]
            suffix = "" if region == "us-east-1" else "_" + region
            self.assertEqual(url, f"{self.daemon.url}/{ACCOUNT}{suffix}/q")
            self.assertEqual(client.get_queue_url(QueueName="q")["QueueUrl"], url)
            self.assertEqual(client.list_queues()["QueueUrls"], [url])
            client.send_message(QueueUrl=self.daemon.url + QUEUE_PATH, MessageBody=region)
            self.assertIn(f"<Body>{region}<", self.http("GET", url + "?Action=ReceiveMessage").text)

    def test_a_peek_finds_the_only_region_or_lists_the_regions(self):
        peek = f"/_aws/sqs/messages?QueueUrl={self.daemon.url}/{ACCOUNT}/jobs"
        client = self.client(region="eu-west-1")
        client.create_queue(QueueName="jobs")
        client.send_message(QueueUrl="jobs", MessageBody="hi")
        self.assertIn("<Body>hi<", self.http("GET", peek).text)
        self.assertIn("NonExistentQueue",
                      self.http("GET", f"/_aws/sqs/messages/us-east-1/{ACCOUNT}/jobs").text)
        self.client(region="ap-south-1").create_queue(QueueName="jobs")
        self.assertIn("several regions: ap-south-1, eu-west-1.", self.http("GET", peek).text)
        self.assertIn("NonExistentQueue",
                      self.http("GET", peek + "&AWSAccessKeyId=111122223333").text)

    def test_an_absolute_target_overrides_host(self):
        for target in ("http://outer:1?Action=ListQueues", "HTTP://outer:1/?Action=ListQueues"):
            self.assertIn(f">http://outer:1{QUEUE_PATH}<",
                          self.http("GET", target, headers={"Host": "inner"}).text)


if __name__ == "__main__":
    unittest.main()
