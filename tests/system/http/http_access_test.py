"""Tokens, group access lists, the Origin and Host checks, and TLS on --http."""

import re
import signal
import socket
import ssl
import subprocess
import time
import unittest

from harness.paths import BIN, SOURCE
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, HOLDERS, TOKENS, WebCase, group_path, require

yaml = require("yaml")


class Access(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a")
        cls.b = cls.start("b", "--join", cls.a.address)

    def test_every_route_is_described_and_checks_the_token(self):
        described = yaml.safe_load(self.a.ok("/openapi.yaml"))["paths"]
        router = (SOURCE / "src/clients/web/routes/router.cpp").read_text()
        routes = re.findall(r'"(GET|POST)", "(/v1/.*?)"', router)
        verbs = (SOURCE / "src/clients/session/verbs.cpp").read_text()
        for verb, kind in re.findall(r'"([a-z-]+)", Verb::Kind::(\w+)', verbs):
            routes.append(("POST" if kind.startswith("changes") else "GET",
                           "/v1/" + ("groups/{name}/" if kind.endswith("group") else "") + verb))
        self.assertCountEqual([path for _, path in routes], [p for p in described if "/v1/" in p])
        for method, path in routes:
            right = described[path][method.lower()].get("x-right")
            for token in (None, "wrong-0123456789abcdef", *TOKENS):
                with self.subTest(path=path, token=token), self.a.open(
                        path.format(name="g") + "?unknown", method=method, token=token) as response:
                    if token not in TOKENS:
                        self.assertEqual(response.status, 401)
                    elif right and token not in HOLDERS[right]:
                        self.assertEqual(response.status, 403)
                    else:
                        self.assertIn(response.status, (400, 404))
        self.assertEqual([self.a.call("/", token=token)[0] for token in (None, "inspect")],
                         [401, 200])

    def test_only_streams_take_the_token_in_the_query(self):
        query = f"?access_token={TOKENS['inspect']}"
        self.events(self.a, "g", query, token=None)
        self.assertEqual(self.a.call(f"/v1/ring{query}", token=None)[0], 401)
        self.assertNotIn(TOKENS["inspect"], self.a.log.read_text())

    def test_a_right_can_be_limited_to_a_pattern(self):
        token, path = "limited-0123456789abcdef", self.folder / "limited"
        path.write_text(f"{token} publish:orders.>,watch:orders.*\n")
        peer = self.start("limited-peer", "--http-token-file", path, tokens=False)
        events = self.events(peer, "orders.*", "?pattern", token=token)
        peer.publish("orders.eu", "paid", token=token)
        self.assertEqual(events.next()["payload"], "paid")
        for name, route, body in (("prices", "messages", "x"), ("orders.eu@shop", "messages", "x"),
                                  ("prices", "requests", "x"), ("orders.eu.1", "members", None),
                                  ("orders.>", "events?pattern", None)):
            self.assert_refused(peer.call(group_path(name, route), body, token=token), 403, name)
        self.assert_refused(peer.call("/v1/groups", token=token), 403, "not limited to a pattern")
        path.write_text(f"{token} publish:orders.>,watch:orders.eu\n")
        peer.signal(signal.SIGHUP)
        self.assertNotIn(b"paid", events.response.read())

    def test_the_api_is_closed_by_default(self):
        peer = self.start("closed", tokens=False)
        self.assert_refused(peer.call("/v1/ring"), 401, "--http-allow-anonymous")

    def test_other_sites_cannot_use_an_anonymous_daemon(self):
        peer = self.start("open", "--http-allow-anonymous", "--http-host", "Canopy.test",
                          "--http-origin", "https://app.test", tokens=False)
        for headers in ({"Origin": "http://other.test"}, {"Origin": "null"},
                        {"Origin": "http://127.0.0.1:1"}, {"Sec-Fetch-Site": "cross-site"},
                        {"Host": "other.test", "Origin": "http://other.test"},
                        {"Host": "127.0.0.1.other.test"}, {"Host": "localhost.other.test"}):
            for path, body in (("/v1/ws", None), ("/v1/groups/g/messages", "x")):
                self.assertEqual(peer.call(path, body, headers=headers)[0], 403, headers)
        for headers in ({"Origin": peer.url}, {"Host": "canopy.test:80"}, {"Host": "[::1]:80"}):
            peer.ok("/v1/ring", token=None, headers=headers)
        preflight = {"Origin": "https://app.test", "Access-Control-Request-Headers": "x-a"}
        with peer.open("/v1/ring", method="OPTIONS", headers=preflight) as response:
            self.assertEqual(response.headers["Access-Control-Allow-Origin"], "https://app.test")
            self.assertEqual(response.headers["Access-Control-Allow-Headers"], "x-a")

    def test_a_client_has_neither_the_daemons_rights_nor_another_clients(self):
        token, entry = self.group_token("payroll")
        self.a.call("/v1/groups/payroll/messages", "before the list exists")
        self.a.cli("create", "payroll", "--allow-join", "peer:a", "--allow-join", entry,
                   "--allow-publish", "peer:a", "--allow-publish", entry)
        holder = {"Canopy-Group-Token": token}
        for peer in (self.a, self.b):
            events = self.events(peer, "payroll", headers=holder)
            for route, body in (("events", None), ("tree", None), ("messages", "x"),
                                ("messages?to=one", "x"), ("requests", "x"),
                                ("events?group_token=wrong", None),
                                ("batch", {"messages": [{"payload": "x"}]})):
                for name in ("payroll", "payroll@canopy"):
                    self.assert_refused(peer.call(f"/v1/groups/{name}/{route}", body), 403, "list")
            peer.publish("payroll", peer.name, "?ack=members", headers=holder)
            self.assertEqual(events.next()["payload"], peer.name)

    def test_a_changed_list_ends_exactly_the_affected_streams(self):
        tokens = [self.group_token(name) for name in ("first", "second")]
        for peer, revoked in ((self.a, 0), (self.a, 1), (self.b, 0), (self.b, 1)):
            group = f"changed-{peer.name}-{revoked}"
            self.a.cli("create", group, "--mode", "ordered",
                       "--allow-join", tokens[0][1], "--allow-join", tokens[1][1])
            streams = [self.events(peer, group, f"?group_token={token}") for token, _ in tokens]
            self.a.publish(group, "before")
            self.assertEqual([stream.next()["payload"] for stream in streams], ["before"] * 2)
            self.a.cli("access", group, "--deny-join", tokens[revoked][1])
            self.a.publish(group, "after")
            self.assertEqual(streams[revoked].next().get("error"), "denied")
            self.assertEqual(streams[1 - revoked].next().get("payload"), "after")

    def test_a_pattern_skips_groups_that_only_the_daemon_may_join(self):
        token, entry = self.group_token("hr")
        self.a.cli("create", "hr.pay", "--allow-join", "peer:b", "--allow-join", entry)
        holder = self.events(self.b, "hr.*", f"?pattern&group_token={token}")
        other = self.events(self.b, "hr.*", "?pattern")
        self.assertEqual(self.b.call("/v1/groups/hr.pay/events?pattern")[0], 403)
        self.a.publish("hr.pay", "secret")
        self.assertEqual(holder.next()["payload"], "secret")
        self.a.cli("access", "hr.pay", "--deny-join", entry)
        self.a.publish("hr.pay", "revoked", "?ack=members")
        self.a.publish("hr.news", "public")
        self.assertEqual([stream.next().get("payload") for stream in (holder, other)],
                         ["public"] * 2)

    def test_reloading_tokens(self):
        path = self.folder / "reloaded"
        path.write_text(f"{TOKENS['admin']} admin\n")
        peer = self.start("reload", "--http-token-file", path, tokens=False)
        events = self.events(peer, "g")
        path.write_text("broken\n")
        peer.process.send_signal(signal.SIGHUP)
        until(lambda: "line 1" in peer.log.read_text())
        peer.ok("/v1/ring")
        path.write_text(f"{TOKENS['inspect']} inspect\n")
        peer.process.send_signal(signal.SIGHUP)
        self.assertEqual(events.next()["error"], "unauthorized")
        self.assertEqual([peer.call("/v1/ring", token=t)[0] for t in ("admin", "inspect")],
                         [401, 200])

    def test_tls_and_certificate_expiry(self):
        certificate, key = self.certificate(days=2)
        peer = self.start("tls", "--http-certificate", certificate, "--http-key", key, *GATEWAY,
                          "--gateway-certificate", certificate, "--gateway-key", key, ready=False)
        peer.tls = ssl.create_default_context(cafile=certificate)
        until(lambda: peer.call("/readyz")[0] == 200)
        events = self.events(peer, "g")
        self.certificate(days=9)
        peer.process.send_signal(signal.SIGHUP)
        until(lambda: "for --http" in peer.log.read_text())
        peer.tls = ssl.create_default_context(cafile=certificate)
        peer.publish("g", "x" * 500000)
        self.assertEqual(events.next()["payload"], "x" * 500000)
        for listener in ("http", "gateway"):
            expiry = peer.metrics()[f"canopy_{listener}_certificate_expiry_timestamp_seconds"]
            self.assertAlmostEqual(expiry, time.time() + 9 * 86400, delta=600)

    def test_an_orderly_close_ends_tls(self):
        certificate, key = self.certificate(days=2)
        peer = self.start("notify", "--http-certificate", certificate, "--http-key", key,
                          ready=False)
        peer.tls = ssl.create_default_context(cafile=certificate)
        peer.tls.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        until(lambda: peer.call("/readyz")[0] == 200)

        def send(request):
            client = self.enterContext(peer.tls.wrap_socket(
                socket.create_connection(("127.0.0.1", peer.port), DEADLINE_S),
                server_hostname="127.0.0.1", suppress_ragged_eofs=False))
            client.sendall(request.encode())
            return self.enterContext(client.makefile("rb"))

        head = " HTTP/1.1\r\nHost: 127.0.0.1\r\n"
        self.assertIn(b" 200 ", send(f"GET /healthz{head}Connection: close\r\n\r\n").read())
        self.assertIn(b" 400 ", send("nonsense\r\n\r\n" + "x" * 100_000).read())
        idle = send(f"GET /healthz{head}\r\n")
        stream = send(f"GET /v1/groups/g/events?access_token={TOKENS['inspect']}{head}\r\n")
        for response in (idle, stream):
            self.assertIn(b" 200 ", response.readline())
        peer.process.terminate()
        self.assertIn(b"shutting_down", stream.read())
        self.assertIn(b"Content-Length", idle.read())

    def test_a_resuming_event_source_is_not_turned_away_for_good(self):
        seed = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        joining = self.start("joining", "--join", f"127.0.0.1:{seed.getsockname()[1]}", ready=False)
        full = self.start("full", "--limit-http-streams", "1")
        self.events(full, "g")
        path, resume = "/v1/groups/g/events", {"Last-Event-ID": "0-1"}
        for peer, status, error in [(joining, 503, "not_active"), (full, 429, "limit")]:
            self.assertEqual(peer.call(path)[0], status)
            self.assertRegex(peer.ok(path, headers=resume),
                             f'^retry: 1000\nevent: ended\ndata: {{"error":"{error}".*}}\n\n$')
            self.assertEqual(peer.ok(path + "?lastEventId=0-1"), peer.ok(path, headers=resume))
            self.assertEqual(peer.call(path, headers=resume, token="publish")[0], 403)

    def test_names_that_share_an_id_with_an_internal_group_are_refused(self):
        for name in ("x@$canopy-internal", "x$@canopy-internal", "x$canopy-interna@l",
                     "x@y$canopy-internal"):
            self.assertEqual(self.a.call(group_path(name, "events"), token="inspect")[0], 400, name)
            self.assertEqual(self.a.call(group_path(name, "messages"), "m")[0], 400, name)
        self.a.publish("x@canopy-internal", "m", "?allow_empty=true")

    def test_check_config_finds_mistakes(self):
        for arguments, text in [
            (["--http-token-file", self.folder / "missing"], "--http-token-file"),
            (["--http-token-file", self.token_file, "--http-allow-anonymous"], "not both"),
            (["--http-key", self.token_file], "together"),
            (["--listen", "127.0.0.1:7480"], "--listen and --http both use port 7480"),
        ]:
            result = subprocess.run(
                [BIN / "canopyd", "--check-config", "--http", "127.0.0.1:7480", *arguments],
                capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(text, result.stderr)


if __name__ == "__main__":
    unittest.main()
