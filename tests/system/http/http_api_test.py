"""Publishing, event streams and the read-only routes, through real daemons."""

import base64
import os
import shutil
import socket
import subprocess
import sys
import unittest

from harness.paths import MANUAL
from support.waiting import DEADLINE_S, until
from support.web_case import MARKUP, TOKENS, WebCase


def batch(payloads):
    return {"messages": [{"payload": str(payload)} for payload in payloads]}


class HttpApi(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a")
        cls.b = cls.start("b", "--join", cls.a.address)

    def raw(self, request):
        with socket.create_connection(("127.0.0.1", self.a.port), DEADLINE_S) as client:
            client.sendall(request.encode())
            client.shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: client.recv(65536), b"")).decode()

    def test_a_message_crosses_the_ring(self):
        events = self.events(self.b, "prices")
        receipt = self.a.publish("prices", "12.50", "?ack=members",
                                 headers={"Canopy-Header-Symbol": "ACME"})
        self.assertEqual(receipt["members_reached"], 1)
        self.assertEqual(events.next(), {
            "event": "message", "group": "prices", "id": receipt["id"], "payload": "12.50",
            "headers": [{"key": "symbol", "value": "ACME"}]})

    def test_markup_line_breaks_and_bytes_stay_data(self):
        group = f"{MARKUP}/é %?#\u2028"
        text = f"{MARKUP}\n\nevent: lost\r\nid: 1-1\rdata: x\0\x85\u2028\u2029"
        events = self.events(self.b, group)
        self.a.cli("publish", group, "x", "--header", "a\nb=c\n\ndata: d")
        self.assertEqual(events.next()["headers"], [{"key": "a\nb", "value": "c\n\ndata: d"}])
        for payload in (text, ""):
            self.a.publish(group, payload)
            event = events.next()
            self.assertEqual((event["group"], event["payload"]), (group, payload))
        largest = bytes(range(256)) * 4096
        self.a.publish(group, largest)
        self.assertEqual(base64.b64decode(events.next()["payload_base64"]), largest)

    def test_an_ordered_group_resumes_within_a_batch(self):
        self.a.cli("create", "orders", "--mode", "ordered")
        events = self.events(self.b, "orders")
        ids = [events.last_id]
        results = self.a.ok("/v1/groups/orders/batch", batch(range(100)))["results"]
        self.assertEqual([result["position"] for result in results], list(range(1, 101)))
        ids += [events.next() and events.last_id for _ in range(100)]
        events.close()
        self.a.publish("orders", "100")
        for peer, seen in ((self.b, 37), (self.a, 0), (self.a, 100)):
            resumed = self.events(peer, "orders", headers={"Last-Event-ID": ids[seen]})
            self.assertEqual([int(resumed.next()["payload"]) for _ in range(seen, 101)],
                             list(range(seen, 101)))

    def test_without_a_cursor_a_best_effort_group_reports_an_unknown_loss(self):
        events = self.events(self.b, "news", "?cursor=false")
        self.a.ok("/v1/groups/news/batch?ack=members", batch(range(10)))
        for _ in range(3):
            events.next()
        resumed = self.events(self.b, "news", headers={"Last-Event-ID": events.last_id})
        self.assertEqual(resumed.next(), {"event": "lost", "count": 0, "cause": "not_subscribed"})

    def test_a_stalled_subscriber_is_told_its_exact_loss(self):
        events = self.events(self.a, "flood")
        for _ in range(48):
            self.a.publish("flood", "x" * 2**20, "?ack=members")
        received = lost = 0
        while received + lost < 48:
            event = events.next()
            received += event["event"] == "message"
            lost += event.get("count", 0)
        self.assertEqual(received + lost, 48)
        self.assertGreater(lost, 0)

    def test_only_a_willing_subscriber_takes_an_anycast(self):
        self.events(self.a, "jobs")
        self.assert_refused(self.a.call("/v1/groups/jobs/messages?to=one", "x"), 503, "no member")
        worker = self.events(self.b, "jobs", "?anycast=true&at_most_once=true")
        self.assertEqual(self.a.publish("jobs", "job", "?to=one")["member"], "b")
        self.assertEqual(worker.next()["payload"], "job")

    def test_patterns(self):
        one, many = [self.events(self.b, name, "?pattern=true&cursor=false")
                     for name in ("shop.*", "shop.>")]
        for group in ("shop.eu.paid", "shop.us"):
            self.a.publish(group, "x")
            self.assertEqual(many.next()["group"], group)
        self.assertEqual(one.next()["group"], "shop.us")
        resumed = self.events(self.a, "shop.*", "?pattern", headers={"Last-Event-ID": one.last_id})
        self.assertEqual(resumed.next(), {"event": "lost", "count": 0, "cause": "not_subscribed"})

    def test_a_group_without_subscribers(self):
        self.assert_refused(self.a.call("/v1/groups/nobody/messages", "x"), 404, "allow_empty")
        self.assertEqual(self.a.publish("nobody", "x", "?allow_empty=true"), {"discarded": True})

    def test_ring_groups_and_tree(self):
        events = self.events(self.b, "shape")
        self.a.ok("/v1/groups/shape/batch?ack=members", batch("abc"))
        peers = self.a.ok("/v1/ring?probe=true")["peers"]
        self.assertEqual({peer["name"]: peer["health"] for peer in peers}, {"a": "ok", "b": "ok"})
        nodes = self.a.ok("/v1/groups/shape/tree")["nodes"]
        self.assertEqual([node["name"] for node in nodes if node["member"]], ["b"])
        self.assertEqual({node["messages"] for node in nodes}, {3})

        def subscriptions():
            return sum(g["subscriptions"] for g in self.b.ok("/v1/groups?prefix=shape")["groups"])

        self.assertEqual(subscriptions(), 1)
        events.close()
        until(lambda: subscriptions() == 0)

    def test_errors_name_the_field_or_limit_and_publish_nothing(self):
        events = self.events(self.a, "g")
        good = {"payload": "x"}
        many_headers = {str(i): "" for i in range(65)}
        for route, body, status, text in [
            ("g/messages?ack=all", "x", 400, "'ack'"),
            ("g/messages?akc=none", "x", 400, "'akc'"),
            ("g/messages?ack=none&ack=root", "x", 400, "twice"),
            ("g/messages?timeout_ms=-1", "x", 400, "'timeout_ms'"),
            ("g/messages?%ff=1", "x", 400, "\\xff"),
            ("g/messages", "x" * (2**20 + 1), 413, "1048576 bytes (--limit-payload)"),
            ("g/messages", None, 405, "POST"),
            ("a%0Ab/messages", "x", 400, "group name"),
            ("/messages", "x", 400, "group name"),
            ("n" * 256 + "/events", None, 400, "255"),
            ("g/events?after=x", None, 400, "Last-Event-ID"),
            ("%3E.x/events?pattern", None, 400, "last segment"),
            ("x.*/events?pattern&last", None, 400, "'last'"),
            ("g/batch", "{", 400, "line 1"),
            ("g/batch", "[" * 100000, 400, "too deep"),
            ("g/batch", "[]", 400, "object"),
            ("g/batch", batch(range(1001)), 400, "1000"),
            ("g/batch", {"messages": [good, {"payload": 1}]}, 400, "messages[1].payload"),
            ("g/batch", {"messages": [good, {"payload_base64": "!"}]}, 400, "payload_base64"),
            ("g/batch", {"messages": [good | {"headers": many_headers}]}, 400, "64 headers"),
        ]:
            with self.subTest(route=route, text=text):
                self.assert_refused(self.a.call(f"/v1/groups/{route}", body), status, text)
        self.a.publish("g", "first")
        self.assertEqual(events.next()["payload"], "first")

    def test_http_framing(self):
        start = "/healthz HTTP/1.1\r\nHost: localhost\r\n"
        self.assertRegex(self.raw(f"POST {start}Content-Length: 9999999999\r\n\r\n"),
                         "(?s) 413 .*--limit-http-request")
        self.assertRegex(self.raw(f"GET {start}X: {'x' * 20000}"), "(?s) 431 .*16384")
        self.assertIn(" 400 ", self.raw("\0nonsense\r\n\r\n"))
        pipelined = self.raw(f"GET {start}\r\nHEAD {start}\r\n" * 50)
        self.assertEqual((pipelined.count("200 OK"), pipelined.count('"ok"')), (100, 50))
        chunked = self.a.publish("none", iter([b"a", b"b"]), "?allow_empty")
        self.assertEqual(chunked, {"discarded": True})

    def test_the_stream_limit_and_shutdown(self):
        peer = self.start("small", "--limit-http-streams", "1")
        events = self.events(peer, "g")
        self.assert_refused(peer.call("/v1/groups/g/events"), 429, "--limit-http-streams")
        peer.publish("g", "last", "?ack=members")
        peer.process.terminate()
        self.assertEqual(events.next()["payload"], "last")
        self.assertEqual(events.next()["error"], "shutting_down")
        self.assertEqual(events.response.read(), b"")
        self.assertEqual(peer.process.wait(DEADLINE_S), 0)

    def test_connections_beyond_the_limit_on_open_files_are_refused_and_logged(self):
        peer = self.start("few-files", before=["prlimit", "--nofile=200"])
        events = self.events(peer, "g")
        for _ in range(100):
            last = self.enterContext(socket.create_connection((peer.host, peer.port), DEADLINE_S))
        self.assertEqual(last.recv(1), b"")
        self.assertTrue(peer.says("refused an HTTP connection"))
        self.assertGreater(peer.counter("http.connections_refused"), 0)
        peer.cli("publish", "g", "still served")
        self.assertEqual(events.next()["payload"], "still served")

    def test_the_examples(self):
        for program, suffix, name in (("bash", "sh", "curl"), (sys.executable, "py", "Python"),
                                      ("node", "mjs", "Node")):
            with self.subTest(name):
                if not shutil.which(program):
                    self.skipTest(f"{program} is not installed")
                self.assertIn(f"hello from {name}", subprocess.check_output(
                    [program, MANUAL / f"docs/examples/http/pubsub.{suffix}", self.a.url],
                    env=os.environ | {"API_TOKEN": TOKENS["admin"]}, text=True, timeout=DEADLINE_S))


if __name__ == "__main__":
    unittest.main()
