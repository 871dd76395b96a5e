"""`canopy top` and the verb behind it, on a ring of three daemons."""

import json
import subprocess
import threading
import time
import unittest

from harness.clients.nats import RawNats
from support.waiting import DEADLINE_S, until
from support.web_case import TOKENS, WebCase

NATS = ("--nats", "127.0.0.1:0", "--nats-allow-anonymous")
SCOPED = "scoped-0123456789abcdef"


class Top(WebCase):
    def setUp(self):
        self.setUpClass()
        self.addCleanup(self.doClassCleanups)
        with self.token_file.open("a") as tokens:
            tokens.write(f"{SCOPED} inspect:orders.>\n")
        self.a = self.start("a")
        self.b, self.c = (self.start(name, "--join", self.a.address, *NATS) for name in "bc")

    def spawn(self, peer, *words, **options):
        process = subprocess.Popen(peer.client(*words), **options)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def join(self, peer, *words, stdout=subprocess.DEVNULL):
        process = self.spawn(peer, "join", *words, stdout=stdout, stderr=subprocess.PIPE)
        self.assertIn(b"joined", process.stderr.readline())

    def publish(self, peer, name, lines, size=10, *flags):
        """Publishes so many lines every 20 ms, until the test ends."""
        process = self.spawn(peer, "publish", name, "--lines", "--allow-empty", *flags,
                             stdin=subprocess.PIPE, bufsize=0)

        def feed():
            try:
                while True:
                    process.stdin.write((b"x" * size + b"\n") * lines)
                    time.sleep(0.02)
            except (BrokenPipeError, ValueError):
                pass

        threading.Thread(target=feed, daemon=True).start()

    def names(self, query="", **options):
        return [row["group"] for row in self.c.ok("/v1/top" + query, **options)["names"]]

    def test_ranks_the_names_with_their_publishers_and_subscribers(self):
        self.join(self.b, "prices")
        self.join(self.c, "--pattern", "orders.*")
        self.join(self.a, "orders.eu", "--queue-group", "workers")
        for peer, name, lines in ((self.a, "prices", 40), (self.b, "prices", 4),
                                  (self.b, "orders.eu", 8), (self.c, "unheard", 1)):
            self.publish(peer, name, lines)
        top = json.loads(self.c.cli("top", "--json"))
        shown = [(row["group"], row["publisher_names"], row["subscriber_names"])
                 for row in top["names"]]
        self.assertEqual(shown, [("prices", ["a", "b"], ["b"]), ("orders.eu", ["b"], ["a", "c"]),
                                 ("unheard", ["c"], [])])
        self.assertEqual((top["peers"], top["complete"]), (3, True))
        self.assertAlmostEqual(sum(row["messages_per_s"] for row in top["names"]),
                               top["messages_per_s"], delta=1)
        self.assertRegex(self.a.cli("top", "orders.>"),
                         r"^3 peers, \d+ messages/s, .*/s\n\nNAME +MESSAGES/S +BYTES/S +PUBLISHERS "
                         r"+SUBSCRIBERS\norders.eu +[\d.]+ +[\d.]+ \w+ +b +a, c\n$")
        self.assertEqual(self.names("?limit=1"), ["prices"])

    def test_names_who_is_slow_and_who_loses(self):
        self.join(self.b, "video", "--name", "dropper", "--flow", "drop", stdout=subprocess.PIPE)
        self.join(self.c, "audit", "--name", "waiter", "--flow", "wait", stdout=subprocess.PIPE)
        for name in ("video", "audit"):
            self.publish(self.a, name, 10, 60_000)

        def slow():
            rows = self.a.ok("/v1/top")["slow"]
            return len(rows) == 2 and rows

        losing, limiting = until(slow)
        self.assertGreater(losing.pop("lost"), 0)
        self.assertEqual(losing, {"group": "video", "peer": "b", "subscriber": "dropper",
                                  "state": "losing"})
        self.assertEqual(limiting, {"group": "audit", "peer": "c", "subscriber": "waiter",
                                    "state": "limiting", "lost": 0})
        self.assertEqual(self.a.ok("/v1/top", token=SCOPED)["slow"], [])

    def test_a_lagging_nats_client_stays_listed(self):
        client = RawNats(self.b.nats_url())
        self.addCleanup(client.close)
        client.connect()
        client.flush("SUB stuck 1", "SUB wild.* 2")
        for name in ("stuck", "wild.card"):
            self.publish(self.a, name, 4, 60_000)

        def are_behind():
            rows = self.a.ok("/v1/top")["slow"]
            behind = {row["group"] for row in rows if row["state"] != "limiting"}
            return behind == {"stuck", "wild.*"}

        until(are_behind)
        self.assertTrue(are_behind() and are_behind())

    def test_each_measurement_covers_its_own_interval(self):
        watcher = self.spawn(self.b, "top", "--watch", "--json", stdout=subprocess.PIPE)
        long = self.spawn(self.a, "top", "--interval", "5s", "--json", stdout=subprocess.PIPE)
        watcher.stdout.readline()
        subprocess.run(self.c.client("publish", "burst", "--lines", "--allow-empty"), check=True,
                       input=b"x\n" * 1000, capture_output=True, timeout=DEADLINE_S)
        (row,) = json.load(long.stdout)["names"]
        self.assertEqual(row["group"], "burst")
        self.assertTrue(100 < row["messages_per_s"] <= 200, row)

    def test_shows_only_what_the_token_may_see(self):
        secret, entry = self.group_token("insider")
        self.a.cli("create", "orders.secret", "--allow-join", entry)
        for name, lines in (("payroll", 20), ("orders.secret", 8), ("orders.us", 1)):
            self.publish(self.a, name, lines)
        self.assertEqual(self.names(token="inspect"), ["payroll", "orders.us"])
        self.assertEqual(self.names(token=SCOPED), ["orders.us"])
        self.assertEqual(self.names(f"?group_token={secret}", token=SCOPED),
                         ["orders.secret", "orders.us"])
        limited = self.c.ok("/v1/top?pattern=payroll", token=SCOPED)
        self.assertEqual(limited["names"], [])
        self.assertNotIn("messages_per_s", limited)
        for token, status in (("publish", 403), ("watch", 403), (None, 401)):
            self.assertEqual(self.c.call("/v1/top", token=token)[0], status)
        remote = subprocess.check_output(
            [self.c.client()[0], "--server", self.c.url, "top", "--json"], timeout=DEADLINE_S,
            env={"CANOPY_SERVER_TOKEN": TOKENS["inspect"]})
        self.assertEqual([row["group"] for row in json.loads(remote)["names"]],
                         ["payroll", "orders.us"])

    def test_refuses_bad_input(self):
        for query in ("limit=0", "limit=101", "window_ms=10", "pattern=a.>.b", "other=1"):
            self.assertEqual(self.c.call("/v1/top?" + query)[0], 400, query)
        for words in (["a.>.b"], ["--interval", "5ms"], ["--limit", "0"], ["--once", "--watch"]):
            result = subprocess.run(self.a.client("top", *words), capture_output=True, check=False)
            self.assertEqual(result.returncode, 2, words)


if __name__ == "__main__":
    unittest.main()
