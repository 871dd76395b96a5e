"""Every listener and option refuses malformed or oversized input with its cause and place."""

import json
import os
import signal
import socket
import struct
import subprocess
import threading
import unittest
import urllib.error
import urllib.request

from harness.full_run import FULL
from harness.paths import BIN
from support.waiting import DEADLINE_S, until
from support.web_case import TOKENS, WebCase

BOM = b"\xef\xbb\xbf"
STATEMENT = {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage"}
GATEWAY = ("--gateway=127.0.0.1:0", "--allow-anonymous")


class InputCase(WebCase):
    def file(self, content, name="file"):
        path = self.folder / name
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def errors_of(self, command, status, data=b""):
        result = subprocess.run(command, input=data, capture_output=True, timeout=DEADLINE_S,
                                check=False)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stderr.decode()

    def check(self, status, *arguments):
        return self.errors_of([BIN / "canopyd", "--check-config", *arguments], status)


class Options(InputCase):
    def test_keys_that_are_too_deep_or_too_long(self):
        deep = "a." * 50_000 + "a"
        for text in (f"{deep} = 1", f"[{deep}]", f"x = {{ {deep} = 1 }}",
                     f'x = {{ y = """"a"""", {deep} = 1 }}', f"x = {{ y = '\\', {deep} = 1 }}",
                     "'#' . " * 50_000 + "a = 1"):
            self.assertIn("file:2: a key or unquoted value has more than 8 dotted parts",
                          self.check(2, "--config", self.file("# it's\n" + text)))
        self.assertIn("file:1: a key has more than 255 bytes",
                      self.check(2, "--config", self.file("a" * 900_000 + " = 1")))
        dots = "a." * 20
        self.check(0, "--config",
                   self.file(f"# {dots}\nname = '{dots}'\nzone = \"\"\"{dots}\"\"\""))

    def test_complaints_stay_short(self):
        keys = "".join(f"k{number} = 1\n" for number in range(50_000))
        lines = self.check(2, "--config", self.file(keys)).splitlines()
        self.assertEqual(len(lines), 51)
        self.assertIn("further problems are not shown", lines[-1])
        self.assertRegex(self.check(2, "--config", self.file(f"name = '{'a' * 900_000}'")),
                         r"file:1: name: 'a{1,500}\.\.\.a{1,500}' is not allowed")

    def test_every_text_file_names_a_wrong_encoding_and_a_directory(self):
        certificate, key = self.certificate(1)
        options = {"--config": (), "--credentials": GATEWAY, "--sns-http-ca": GATEWAY,
                   "--http-token-file": ("--http=127.0.0.1:0",)}
        for name, more in (("gateway", GATEWAY), ("http", ("--http=127.0.0.1:0",)),
                           ("nats", ("--nats=127.0.0.1:0", "--nats-allow-anonymous")),
                           ("tls", (f"--tls-ca={certificate}",))):
            options[f"--{name}-certificate"] = (*more, f"--{name}-key={key}")
            options[f"--{name}-key"] = (*more, f"--{name}-certificate={certificate}")
        for option, more in options.items():
            status = 2 if option == "--config" else 1
            with self.subTest(option):
                for encoding in ("utf-16", "utf-16-be", "utf-32"):
                    path = self.file(certificate.read_text().encode(encoding))
                    self.assertRegex(self.check(status, option, path, *more),
                                     f"{path}.*line 1, column 1: not UTF-8 text")
                self.assertIn("it is a directory", self.check(status, option, self.folder, *more))

    def test_certificates_of_listeners(self):
        def check(status, certificate, key):
            return self.check(status, *GATEWAY, "--gateway-certificate", self.file(certificate),
                              "--gateway-key", self.file(key, "key"))

        other_key = self.certificate(1)[1].read_bytes()
        paths = self.certificate(1)
        certificate, key = (path.read_bytes() for path in paths)
        der = subprocess.check_output(["openssl", "x509", "-in", paths[0], "-outform", "DER"])
        encrypted = subprocess.check_output(
            ["openssl", "pkey", "-in", paths[1], "-aes128", "-passout", "pass:secret"])
        for *pair, cause in ((der, key, "it is DER"), (b"", key, "it is empty"),
                             (key, certificate, "no CERTIFICATE block"),
                             (certificate, certificate, "no PRIVATE KEY block"),
                             (certificate, encrypted, "the key is encrypted"),
                             (certificate, other_key, "mismatch"),
                             (certificate[:-40], key, "block that starts in line 1")):
            self.assertIn(cause, check(1, *pair))
        self.assertEqual(check(0, BOM + certificate.replace(b"\n", b"\r\n  "), BOM + key), "")
        self.assertIn("is ignored: line ", check(0, certificate + certificate[1:], key))

    def test_a_secret_can_come_from_a_pipe(self):
        pipe = self.folder / "credentials"
        os.mkfifo(pipe)
        writer = threading.Thread(target=pipe.write_text, args=("[a]\nnonsense\n",), daemon=True)
        writer.start()
        self.assertIn("line 2", self.check(1, *GATEWAY, "--credentials", pipe))
        writer.join()

    @unittest.skipUnless(FULL, "waits for 10 s")
    def test_a_reload_gives_up_on_a_pipe_without_a_writer(self):
        path = self.file("[a]\naws_access_key_id = A\naws_secret_access_key = s\n", "keys")
        peer = self.start("piped", *GATEWAY, "--credentials", path)
        path.unlink()
        os.mkfifo(path)
        peer.process.send_signal(signal.SIGHUP)
        peer.wait_for_log("nothing opened for writing in 10 s.*keeping the previous")
        self.assertEqual(peer.call("/readyz")[0], 200)

    def test_json_attributes(self):
        self.assertRegex(self.check(2, *GATEWAY, "--queue", 'q Policy={"a": 1,}'),
                         "line 1, column 9.*trailing comma")
        self.assertRegex(self.check(1, *GATEWAY, "--topic=t", "--queue=q", "--subscription",
                                    't sqs q FilterPolicy={"a": /* b */ [1]}'),
                         "line 1, column 7.*no comments")
        self.assertRegex(self.check(2, *GATEWAY, "--queue", f"q Policy=file://{self.file('')}"),
                         "Policy: cannot read .*file: it is empty")


class Requests(InputCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        policy = cls.folder / "declared.json"
        policy.write_text(json.dumps({"Statement": [STATEMENT]}, indent=2))
        cls.peer = cls.start("a", *GATEWAY, "--queue", f"declared Policy=file://{policy}",
                             "--nats=127.0.0.1:0", "--nats-allow-anonymous")
        until(lambda: "queues at" in cls.peer.output())

    def refusal(self, *arguments, data=b""):
        return self.errors_of(self.peer.client(*arguments), 1, data)

    def policy_of(self, queue):
        stats = json.loads(self.peer.cli("queue", "stats", queue, "--json"))
        return json.loads(stats["attributes"]["Policy"])

    def post_to_gateway(self, body, action=None):
        headers = {"X-Amz-Target": f"AmazonSQS.{action}",
                   "Content-Type": "application/x-amz-json-1.0"} if action else {}
        request = urllib.request.Request(self.peer.queues_url(), body, headers)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            response = opener.open(request, timeout=DEADLINE_S)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.read().decode()

    def test_the_cli_locates_errors_in_every_json_attribute(self):
        self.peer.cli("topic", "create", "t")
        subscribe = ("topic", "subscribe", "t", "sqs", "declared")
        bad = '{"a": [1],\n}'
        commands = [(*subscribe, "--filter", bad),
                    ("queue", "call", "CreateQueue",
                     json.dumps({"QueueName": "q", "Attributes": {"Policy": bad}}))]
        for words, names in ((("queue", "create", "q"), ("", "Redrive", "RedriveAllow")),
                             (("topic", "create", "u"), ("", "Delivery", "DataProtection")),
                             (subscribe, ("Filter", "Redrive"))):
            commands += [(*words, "--attribute", f"{name}Policy={bad}") for name in names]
        for command in commands:
            self.assertRegex(self.refusal(*command), "Policy: .*line 2, column 1.*trailing comma")
        self.assertIn("give file://PATH", self.refusal(*subscribe, "--filter", "f.json"))

    def test_a_malformed_statement_is_named(self):
        policy = json.dumps({"Statement": [STATEMENT, STATEMENT | {"Effect": "allow"}]})
        for kind in ("queue", "topic"):
            self.assertIn("Statement 2: Effect must be Allow or Deny",
                          self.refusal(kind, "create", "bad", "--attribute", f"Policy={policy}"))

    def test_json_is_read_from_files(self):
        policy = {"Statement": [STATEMENT]}
        self.assertEqual(self.policy_of("declared"), policy)
        path = self.file(BOM + json.dumps(policy, indent=2).replace("\n", "\r\n").encode())
        self.peer.cli("queue", "create", "filed", "--attribute", f"Policy=file://{path}")
        self.assertEqual(self.policy_of("filed"), policy)
        self.file('{"QueueName": "filed"}')
        self.assertIn("/filed", self.peer.cli("queue", "call", "GetQueueUrl", f"file://{path}"))
        self.file("{\n// comment\n}")
        self.assertRegex(self.refusal("topic", "subscribe", "t", "sqs", "q", "--filter",
                                      f"file://{path}"), f"{path}: .*line 2, column 1")

    def test_text_that_is_not_utf8(self):
        self.assertIn("Message: line 2, column 2: not UTF-8 text",
                      self.refusal("topic", "publish", "t", "-", data=b"a\nb\xff"))
        self.assertIn("the attribute a is no array", self.refusal(
            "topic", "publish", "missing", "x", "--attribute", 'a:String.Array=["a",]'))

    def test_body_filters_match_however_deep_the_body_is(self):
        self.peer.cli("topic", "create", "deep")
        self.peer.cli("queue", "create", "deep")
        self.peer.cli("topic", "subscribe", "deep", "sqs", "deep", "--raw", "--filter",
                      "file://" + str(self.file('{"k": ["x"]}')),
                      "--attribute", "FilterPolicyScope=MessageBody")
        arrays = "[" * 20_000 + '"x"' + "]" * 20_000
        objects = '{"k":' * 10_000 + '"x"' + "}" * 10_000
        matching = [f'{{"a": {arrays}, "k": "x"}}', f'{{"a": {objects}, "k": "x"}}',
                    f'{{"k": {arrays}}}', '{"a": "\\ud83d", "k": "x"}', '\ufeff{"k": "x"}']
        others = [f'{{"a": {arrays}, "k": "y"}}', objects, f'{{"a": {arrays}, "k": "x",}}']
        for body in others + matching:
            self.errors_of(self.peer.client("topic", "publish", "deep", "-"), 0, body.encode())

        def outcomes():
            stats = json.loads(self.peer.cli("topic", "stats", "deep", "--json"))
            return stats["delivered"] + stats["filtered"]

        until(lambda: outcomes() == len(others + matching))
        lines = self.peer.cli("queue", "receive", "deep", "--max", "10", "--json").splitlines()
        self.assertCountEqual([json.loads(line)["body"] for line in lines], matching)

    def test_a_batch_is_refused_at_its_first_excess(self):
        def refuse(body, cause):
            self.assert_refused(self.peer.call("/v1/groups/g/batch", body), 400, cause)

        # The syntax errors at the end are never reached.
        refuse('{"messages":[' + "0," * 3_000_000 + "!",
               "column 2014: 'messages' must have at most 1000 elements")
        refuse('{"messages":[{' + '"a":0,' * 1_000_000 + "!", "at most 250000 values")
        refuse("[" * 100, "column 33: too deep (the limit is 32 levels)")
        refuse(b"\x1f\x8b\x08\x00", "not UTF-8 text")
        headers = [{"key": f"k{number}", "value": ""} for number in range(64)]
        self.peer.ok("/v1/groups/g/batch?allow_empty=true",
                     {"messages": [{"payload": "", "id": "i", "headers": headers}] * 1000})

    def test_sqs_requests(self):
        for body, action, text in (
                (b'{"Entries":[' + b"{}," * 1_000_000, "SendMessageBatch", "TooManyEntries"),
                (b'{"AttributeNames":[' + b"0," * 1_000_000, "ReceiveMessage", "60000 values"),
                (b'{"a": 1,\n}', "ListQueues", "line 2, column 1"),
                (b"[" * 9, "ListQueues", "the limit is 8 levels"),
                ("{}".encode("utf-16"), "ListQueues", "not UTF-8 text"),
                ("Action=ListQueues".encode("utf-16"), None, "not UTF-8 text"),
                (BOM + b"{}", "ListQueues", "/declared"),
                (BOM + b"Action=ListQueues", None, "/declared")):
            self.assertIn(text, self.post_to_gateway(body, action))

    def close_frame_after(self, frames):
        with socket.create_connection(("127.0.0.1", self.peer.port), DEADLINE_S) as client:
            client.sendall(
                f"GET /v1/ws?access_token={TOKENS['admin']} HTTP/1.1\r\nHost: localhost\r\n"
                "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
            with client.makefile("rb") as stream:
                self.assertIn(b" 101 ", b"".join(iter(stream.readline, b"\r\n")))
                client.sendall(frames)
                opcode, size, code = struct.unpack("!BBH", stream.read(4))
                self.assertEqual(opcode, 0x88)
                return code, stream.read(size - 2).decode()

    def test_a_websocket_frame_is_refused_by_its_header(self):
        def header(first_byte, size):
            return struct.pack("!BBQI", first_byte, 0xff, size, 0)

        refusal = (1009, "the message is too long: the limit is 8388608 bytes "
                         "(--limit-http-request)")
        self.assertEqual(self.close_frame_after(header(0x81, 1 << 40)), refusal)
        fragment = header(0x02, 1 << 16) + bytes(1 << 16)
        self.assertEqual(self.close_frame_after(fragment + header(0x80, 8 << 20)), refusal)
        self.assertRegex(str(self.close_frame_after(b"\x81\x01x")), "1002.*unmasked")
        self.assertEqual(self.close_frame_after(b"\x88\x82\0\0\0\0\x03\xe8"), (1000, ""))

    def test_a_malformed_nats_connect_is_logged_with_its_cause(self):
        port = int(self.peer.nats_url().rpartition(":")[2])
        for text, cause in (('{"a":1,}', "line 1, column 8"),
                            ('{"verbose":1}', "'verbose' has the wrong type")):
            with socket.create_connection(("127.0.0.1", port), DEADLINE_S) as client:
                client.sendall(f"CONNECT {text}\r\n".encode())
                self.peer.wait_for_log(f"CONNECT with invalid arguments: .*{cause}")


if __name__ == "__main__":
    unittest.main()
