"""canopy-bench queue, http-echo and log: what they measure and notice."""

import http.server
import itertools
import json
import os
import pathlib
import subprocess
import tempfile
import threading
import unittest

from harness.full_run import FULL
from harness.paths import BIN
from support.gateway_server import Server

TIMEOUT_S = 60
MEASURED_S = 0.5 if FULL else 0.2
KEYS = {"messages", "errors", "messages_per_second", "requests_per_second", "p50_ms", "p95_ms",
        "p99_ms", "p999_ms", "max_ms"}
KEY_ID = "AKIDEXAMPLE"
SECRET = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"


def run(*arguments, before=()):
    return subprocess.run([*before, BIN / "canopy-bench", *map(str, arguments)],
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


class ForgetfulHandler(http.server.BaseHTTPRequestHandler):
    """An endpoint that acknowledges every message and keeps none."""

    protocol_version = "HTTP/1.1"
    ANSWERS = {"CreateQueue": {"QueueUrl": "http://localhost/000000000000/forgetful"},
               "SendMessage": {"MessageId": "1", "MD5OfMessageBody": "2"},
               "GetQueueAttributes": {"Attributes": {
                   "ApproximateNumberOfMessages": "0", "ApproximateNumberOfMessagesNotVisible": "0",
                   "ApproximateNumberOfMessagesDelayed": "0"}}}

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        action = self.headers["X-Amz-Target"].split(".")[1]
        body = json.dumps(self.ANSWERS.get(action, {})).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class ClosingHandler(ForgetfulHandler):
    """Answers in chunks, and closes each connection. Every other send gets no answer."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        action = self.headers["X-Amz-Target"].split(".")[1]
        self.close_connection = True
        if action == "SendMessage" and next(self.server.sends) % 2:
            return
        body = json.dumps(self.ANSWERS.get(action, {})).encode()
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Connection", "close")
        self.end_headers()
        for chunk in (body[:1], body[1:], b""):
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))


class QueueTest(unittest.TestCase):
    def load(self, url, *arguments, connections=8, seconds=MEASURED_S, status=0):
        result = run("queue", "--endpoint", url, "--connections", connections, "--warm-up", 0.1,
                     "--seconds", seconds, "--json", *arguments)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr)
        return json.loads(result.stdout)

    def assert_is_a_good_run(self, report):
        self.assertLessEqual(KEYS, report.keys())
        self.assertEqual(report["errors"], 0, report)
        self.assertEqual(report["duplicates"] + report["foreign"] + report["out_of_order"], 0)
        self.assertGreater(report["messages"], 0)
        self.assertGreater(report["p50_ms"], 0)
        self.assertLessEqual(report["p50_ms"], report["p99_ms"])
        self.assertLessEqual(report["p999_ms"], report["max_ms"])

    def test_every_mode_measures_messages_and_latencies(self):
        with Server("--anonymous") as server:
            single = self.load(server.url)
            self.assert_is_a_good_run(single)
            self.assertEqual(single["messages"], single["requests"])
            tens = self.load(server.url, "--batch", 10, "--threads", 2)
            self.assert_is_a_good_run(tens)
            self.assertEqual(tens["messages"], 10 * tens["requests"])
            for arguments in (["--mode", "receive", "--backlog", 200],
                              ["--mode", "receive", "--batch", 10, "--backlog", 100, "--prefetch"],
                              ["--mode", "mixed", "--batch", "1..10", "--queues", 2],
                              ["--mode", "mixed", "--fifo"]):
                report = self.load(server.url, *arguments)
                self.assert_is_a_good_run(report)
                self.assertLessEqual(report["messages"], report["receive"]["messages"])

    def test_a_signal_ends_the_run_with_a_report(self):
        sends = threading.Semaphore(0)

        class Handler(ForgetfulHandler):
            def do_POST(self):
                super().do_POST()
                if self.headers["X-Amz-Target"].endswith(".SendMessage"):
                    sends.release()

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        bench = self.enterContext(subprocess.Popen(
            [BIN / "canopy-bench", "queue", f"--endpoint=http://127.0.0.1:{server.server_port}",
             "--connections=1", "--warm-up=0", "--seconds=600", "--json"], stdout=subprocess.PIPE))
        self.addCleanup(bench.kill)
        for _ in range(2):  # the second send shows that the answer to the first has been counted
            self.assertTrue(sends.acquire(timeout=TIMEOUT_S))
        bench.terminate()
        self.assert_is_a_good_run(json.loads(bench.communicate(timeout=TIMEOUT_S)[0]))
        self.assertEqual(bench.returncode, 1)  # it has still checked for lost messages

    def test_a_lack_of_descriptors_is_named(self):
        with Server("--anonymous") as server:
            errors = ""
            # Each thread opens an epoll instance and a socket, so either can be one too many.
            for files in 20, 21:
                result = run("queue", "--endpoint", server.url, "--threads", 32,
                             "--connections", 32, before=["prlimit", f"--nofile={files}"])
                self.assertEqual(result.returncode, 1)
                errors += result.stderr
        self.assertIn("epoll: Too many open files", errors)

    def test_a_rate_is_kept_and_requests_held_back_count(self):
        with Server("--anonymous") as server:
            slow = self.load(server.url, "--rate", 500, seconds=0.5)
            self.assertAlmostEqual(slow["messages"], 250, delta=60)
            # Nothing can be so fast: most requests have waited for most of the time.
            flood = self.load(server.url, "--rate", 1_000_000, connections=1, seconds=0.5)
            self.assertGreater(flood["unsent"], flood["messages"])
            self.assertGreater(flood["p50_ms"], 100)

    def test_signs_so_that_the_gateway_believes_it(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        credentials = pathlib.Path(folder.name) / "credentials"
        credentials.write_text(f"[default]\naws_access_key_id = {KEY_ID}\n"
                               f"aws_secret_access_key = {SECRET}\n", encoding="utf-8")
        sign = ["--signed", "--access-key", KEY_ID, "--secret"]
        with Server("--credentials", credentials) as server:
            self.assert_is_a_good_run(self.load(server.url, *sign, SECRET, "--batch", "1..10",
                                                "--mode", "mixed"))
            refused = run("queue", "--endpoint", server.url, *sign, "another")
            self.assertEqual(refused.returncode, 1)
            self.assertIn("InvalidSignature", refused.stderr)

    def test_a_server_that_loses_messages_fails(self):
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), ForgetfulHandler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            report = self.load(f"http://127.0.0.1:{server.server_address[1]}", status=1)
            server.shutdown()
        self.assertFalse(report["right"])
        self.assertEqual(report["messages_left_reported"], 0)
        self.assertGreater(report["messages_left"], 0)

    def test_the_text_report_counts_unanswered_requests_as_errors(self):
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), ClosingHandler) as server:
            server.sends = itertools.count()
            threading.Thread(target=server.serve_forever, daemon=True).start()
            result = run("queue", "--endpoint", f"http://127.0.0.1:{server.server_address[1]}",
                         "--connections", 2, "--warm-up", 0, "--seconds", 1, "--rate", 40)
            server.shutdown()
        self.assertEqual(result.returncode, 1, result)
        self.assertRegex(result.stdout, r"\nall +[1-9].*\nerror connection closed: [1-9]")

    def test_mistakes_are_told(self):
        for arguments, text in ((["--endpoint", "localhost"], "http://HOST:PORT"),
                                (["--endpoint", "http://127.0.0.1:1"], "Connection refused"),
                                (["--endpoint", "http://a:1", "--batch", "11"], "1 to 10"),
                                (["--endpoint", "http://a:1", "--mode", "fast"], "--mode"),
                                (["--endpoint", "http://a:1", "--blocked", "9"], "--fifo"),
                                (["--endpoint", "http://a:1", "--signed"], "--access-key")):
            result = run("queue", *arguments)
            self.assertIn(result.returncode, (1, 2), arguments)
            self.assertIn(text, result.stdout + result.stderr)


class EchoTest(unittest.TestCase):
    def test_the_bare_server_is_measured_in_the_same_terms(self):
        result = run("http-echo", "--seconds", MEASURED_S, "--warm-up", 0, "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        report = json.loads(result.stdout)
        self.assertLessEqual(KEYS, report.keys())
        self.assertEqual(report["errors"], 0)
        self.assertGreater(report["messages"], 0)


class LogTest(unittest.TestCase):
    def test_compares_the_log_with_the_bare_disk_and_leaves_no_files(self):
        with tempfile.TemporaryDirectory() as folder:
            result = run("log", "--directory", folder, "--seconds", 0.2, "--batch", 4, "--json")
            self.assertEqual(os.listdir(folder), [])
        self.assertEqual(result.returncode, 0, result.stderr)
        report = json.loads(result.stdout)
        self.assertEqual(report["batch"], 4)
        self.assertGreater(report["raw_records_per_second"], 0)
        self.assertGreater(report["log_records_per_second"], 0)


if __name__ == "__main__":
    unittest.main()
