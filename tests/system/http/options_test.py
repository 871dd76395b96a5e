"""One set of cases for the options of join, publish and create, run through every client."""

import contextlib
import datetime
import os
import subprocess
import time
import unittest

import option_clients as clients
from option_clients import Refused
from support.waiting import DEADLINE_S
from support.web_case import GATEWAY, WebCase, group_path

EARLIEST = {"from": "earliest"}
DURABLE = {"mode": "durable"}


def numbers(first, last):
    return [str(number) for number in range(first, last + 1)]


def time_in(seconds):
    moment = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


class Cases:
    mode = ()

    @classmethod
    def setUpClass(cls):
        if os.environ.get("CANOPY_SANITIZE") and cls.kind in (clients.C, clients.Python):
            raise unittest.SkipTest("Python cannot load an instrumented library")
        super().setUpClass()
        cls.daemon = cls.start("a", *GATEWAY)
        cls.daemon.sqs("ListQueues")
        stack = cls.enterClassContext(contextlib.ExitStack())
        cls.client = cls.kind(stack, cls.daemon, *cls.mode)
        cls.http = clients.Http(stack, cls.daemon)

    def publish_batch(self, group, lines):
        subprocess.run(self.daemon.client("publish", group, "--lines"), input="\n".join(lines),
                       text=True, check=True, capture_output=True, timeout=DEADLINE_S)

    def read(self, group, options):
        with self.client.join(group, options) as receive:
            return list(iter(receive, None))

    def test_until_a_position_cuts_a_batch(self):
        self.client.create("cut", DURABLE)
        self.publish_batch("cut", numbers(1, 9))
        for first, last in (1, 1), (1, 4), (3, 3), (3, 8), (1, 9):
            self.assertEqual(self.read("cut", {"from": first, "until": last}), numbers(first, last))
        self.assertEqual(self.read("cut", {"from": 8, "until": 99, "until_end": True}), ["8", "9"])
        with self.client.join("cut", {"until": 12}) as receive:
            self.publish_batch("cut", numbers(10, 20))
            self.assertEqual(list(iter(receive, None)), numbers(10, 12))

    def test_until_a_time(self):
        self.client.create("timed", DURABLE)
        self.http.publish("timed", "early", {})
        options = EARLIEST | {"until": time_in(0.3)}
        with self.client.join("timed", options) as receive:
            time.sleep(0.35)
            self.http.publish("timed", "late", {})
            self.assertEqual(list(iter(receive, None)), ["early"])
        self.assertEqual(self.read("timed", options), ["early"])
        with self.client.join("timed", {"until": time_in(3600)}) as receive:
            self.http.publish("timed", "live", {})
            self.assertEqual(receive(), "live")

    def test_subjects_and_a_filter(self):
        self.client.create("sales", DURABLE | {"subjects": "sales.>", "max_size": 1 << 30})
        self.assertEqual(self.daemon.ok(group_path("sales", "history"))["max_size"], 1 << 30)
        self.publish_batch("sales.eu", numbers(1, 3))
        self.publish_batch("sales.us", numbers(4, 6))
        for end, name, expected in (1, "eu", "1"), (2, "eu", "12"), (5, "eu", "123"), (2, "us", ""):
            options = EARLIEST | {"filter": f"sales.{name}", "until": end}
            self.assertEqual(self.read("sales", options), list(expected))

    def test_a_worker_with_prefetch_gets_every_job(self):
        options = {"queue_group": "w", "prefetch": 1, "at_most_once": True}
        with (self.client.join("six", options) as receive,
              clients.running(self.daemon.client("publish", "six", "--lines"),
                              stdin=subprocess.PIPE) as publisher):
            publisher.stdin.write("\n".join(numbers(1, 6)).encode())
            publisher.stdin.close()
            self.assertEqual([receive() for _ in range(6)], numbers(1, 6))
            self.assertEqual(publisher.wait(DEADLINE_S), 0)

    def test_a_running_job_counts_towards_prefetch(self):
        if self.kind is clients.Http:
            self.skipTest("an event stream cannot say when a job is finished")
        with self.client.join("jobs", {"queue_group": "w", "prefetch": 1}) as busy:
            self.http.publish("jobs", "slow", {})
            self.assertEqual(busy(), "slow")
            with self.http.join("jobs", {"queue_group": "w"}) as idle:
                for job in numbers(1, 4):
                    self.http.publish("jobs", job, {})
                    self.assertEqual(idle(), job)
        with self.client.join("one", {"anycast": True, "prefetch": 2}) as busy:
            self.http.publish("one", "slow", {"to": "one"})
            self.assertEqual(busy(), "slow")
            self.http.publish("one", "next", {"to": "one"})
            with self.assertRaises(Refused):
                self.http.publish("one", "too many", {"to": "one"})
            self.assertEqual(busy(), "next")
            self.http.publish("one", "fits", {"to": "one", "timeout_ms": 30_000})

    def test_id_key_and_required_storage(self):
        self.client.create("once", DURABLE)
        events = self.events(self.daemon, "once")
        for text in "aab":
            self.client.publish("once", text, {"id": text, "key": "k", "require_storage": True})
        self.assertIn({"key": "canopy-key", "value": "k"}, events.next()["headers"])
        self.assertEqual(self.read("once", EARLIEST | {"until_end": True}), ["a", "b"])
        self.client.create("unstored", {})
        with self.assertRaisesRegex(Refused, "stored"):
            self.client.publish("unstored", "x", {"require_storage": True})

    def test_the_flow_of_a_group(self):
        self.client.create("lossy", {"flow": "drop"})
        self.assertEqual(self.http.create("lossy", {"flow": "drop"}), {"existed": True})
        self.assert_refused(self.daemon.call(group_path("lossy", "create") + "?flow=auto", ""),
                            409, "another flow setting")

    def test_conflicts(self):
        self.client.create("plain", {})
        for options, reason in (({"queue_group": "w", "last": True}, "queue.group.*last"),
                                ({"pattern": True, "presence": True}, "pattern.*presence"),
                                ({"until": 3, "last": True}, "until.*last"),
                                ({"until": 3, "queue_group": "w"}, "queue.group"),
                                ({"until": 3, "from": 4}, "until.* lies before .*from"),
                                ({"until": "earliest"}, "until.*a position"),
                                ({"until": 3}, "durable")):
            with self.subTest(options), self.assertRaisesRegex(Refused, reason):
                self.read("plain", options)

    def test_wrong_values(self):
        if self.kind is clients.Cpp:
            self.skipTest("its options are typed")
        for call, options, reason in (
                (self.read, {"prefetch": 0}, "prefetch.*a number from 1"),
                (self.read, {"flow": "fast"}, "flow.*auto, wait or drop"),
                (self.read, {"at_most_once": True}, "at.most.once.* needs .*queue.group"),
                (self.client.create, {"max_age": "1d"}, "max.age.* needs .*durable")):
            with self.subTest(options), self.assertRaisesRegex(Refused, reason):
                call("plain", options)


class Command(Cases, WebCase):
    kind = clients.Command


class Http(Cases, WebCase):
    kind = clients.Http


class WebSocket(Cases, WebCase):
    kind = clients.WebSocket


class CppPeer(Cases, WebCase):
    kind, mode = clients.Cpp, ["join"]


class CPeer(Cases, WebCase):
    kind, mode = clients.C, ["join"]


class PythonPeer(Cases, WebCase):
    kind, mode = clients.Python, ["join"]


class CClient(Cases, WebCase):
    kind, mode = clients.C, ["control"]


class PythonClient(Cases, WebCase):
    kind, mode = clients.Python, ["server"]


class CppClient(Cases, WebCase):
    kind, mode = clients.Cpp, ["server"]

    def test_a_direct_subscription_lacks_the_rights_of_its_daemon(self):
        self.http.create("news.secret", {"join": "peer:a"})
        with self.client.join("news.*", {"direct": True, "pattern": True}) as receive:
            self.http.publish("news.secret", "secret", {})
            self.http.publish("news.open", "open", {})
            self.assertEqual(receive(), "open")


if __name__ == "__main__":
    unittest.main()
