"""A base class for tests that configure their own gateway and control how requests are signed."""

import json
import pathlib
import subprocess
import tempfile
import unittest
import urllib.parse

from harness.clients.sqs import ACCOUNT
from harness.paths import temporary_folder
from support import sdk
from support.certificates import self_signed
from support.gateway_daemon import Gateway
from support.protocols import exchange
from support.waiting import DEADLINE_S

OTHER_ACCOUNT = "444455556666"
SECRET = "test-secret"
KEYS = {"ROOT": "", "ALICE": "user = alice\n", "BOB": f"user = bob\naccount = {OTHER_ACCOUNT}\n"}
QUEUE_PATH = f"/{ACCOUNT}/q"


def statement(effect, **elements):
    return {"Effect": effect, "Principal": "*", "Action": "sqs:SendMessage"} | elements


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def outcome(call, **arguments):
    """Returns "ok" or the error code."""
    try:
        call(**arguments)
    except sdk.botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return "ok"


class GatewayCase(unittest.TestCase):
    session = sdk.boto3.Session()

    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.keys = self.folder / "keys"
        self.keys.write_text("".join(
            f"[{key}]\naws_access_key_id = {key}\naws_secret_access_key = {SECRET}\n{more}"
            for key, more in KEYS.items()), encoding="utf-8")
        self.certificate, self.tls_key = self.folder / "cert.pem", self.folder / "key.pem"
        self.daemon = None

    def start(self, *arguments, data=False, **more):
        """Replaces the running daemon, if any, with one that has the queue q."""
        if self.daemon:
            self.daemon.kill()
        self.daemon = self.enterContext(
            Gateway(self.folder, "--queue", "q", *arguments, data=data, **more))

    def fresh_data(self):
        return pathlib.Path(tempfile.mkdtemp(dir=self.folder))

    def start_signed(self, *arguments, **more):
        self.start("--credentials", self.keys, *arguments, **{"data": self.fresh_data(), **more})

    def assert_refused_at_start(self, text, *arguments, data=False, **more):
        for name, mode in (("check", ["--check-config"]), ("start", [])):
            daemon = Gateway(self.folder, *arguments, *mode, data=data or self.fresh_data(),
                             name=name, **more)
            self.addCleanup(daemon.close)
            daemon.error_log.unlink(missing_ok=True)
            self.assertIn(daemon.run(), (1, 2), daemon.errors())
            self.assertIn(text, daemon.errors())

    def assert_logged(self, text):
        self.assertTrue(self.daemon.says(text), self.daemon.errors())

    def client(self, key="ROOT", url=None, region="us-east-1", secret=SECRET):
        client = self.session.client(
            "sqs", endpoint_url=url or self.daemon.url, region_name=region, aws_access_key_id=key,
            aws_secret_access_key=secret,
            verify=str(self.certificate) if self.certificate.exists() else None,
            config=sdk.botocore.config.Config(retries={"max_attempts": 0}, proxies={}))
        self.addCleanup(client.close)
        return client

    def sign(self, method, url, body="", headers=None, service="sqs", presign=False):
        request = sdk.botocore.awsrequest.AWSRequest(
            method, urllib.parse.urljoin(self.daemon.url, url), headers, body)
        signer = sdk.botocore.auth.SigV4QueryAuth if presign else sdk.botocore.auth.SigV4Auth
        signer(sdk.botocore.credentials.Credentials("ROOT", SECRET), service,
               "us-east-1").add_auth(request)
        return request

    def http(self, method, url, body=None, headers=None):
        return exchange(self.daemon.port, method, url.removeprefix(self.daemon.url), body, headers)

    def submit(self, request, unsigned_headers=None):
        return self.http(request.method, request.url, request.data,
                         dict(request.headers) | (unsigned_headers or {}))

    def set_policy(self, *statements, queue="q"):
        self.client().set_queue_attributes(QueueUrl=queue,
                                           Attributes={"Policy": policy(*statements)})

    def canopy(self, *arguments):
        return self.daemon.cli(*arguments)

    def openssl(self, *arguments):
        subprocess.run(["openssl", *arguments], check=True, capture_output=True, timeout=DEADLINE_S)

    def make_certificate(self, name="first"):
        """Writes a new certificate and key, and returns the daemon's options for them."""
        self_signed(self.certificate, self.tls_key, "ec", name)
        return "--gateway-certificate", self.certificate, "--gateway-key", self.tls_key
