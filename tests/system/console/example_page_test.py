"""The example page in Chromium, across restarts of its daemon, directly and behind nginx."""

import functools
import http.server
import signal
import threading
import unittest

from browser_case import BrowserCase
from harness.full_run import full_only
from harness.paths import MANUAL
from harness.process import free_port
from support.nginx import NGINX, WEB_SETTINGS, nginx
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, TOKENS, Peer

GREETING = "hello from a browser"


class ExamplePage(BrowserCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        files = functools.partial(http.server.SimpleHTTPRequestHandler,
                                  directory=MANUAL / "docs/examples/http")
        site = cls.enterClassContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), files))
        threading.Thread(target=site.serve_forever, args=[0.05]).start()
        cls.addClassCleanup(site.shutdown)
        cls.origin = f"http://127.0.0.1:{site.server_port}"

    def start_ring(self, name):
        self.store = self.start(f"{name}-store", *GATEWAY)
        self.store.cli("create", "greetings", "--mode", "durable")
        self.daemon = self.enterContext(Peer(name, self.folder, [
            "--http", f"127.0.0.1:{free_port()}", "--http-token-file", self.token_file,
            "--http-origin", self.origin, "--join", self.store.address]))
        self.daemon.wait_until_listening()
        until(lambda: self.daemon.succeeds("history", "greetings"))
        self.sent = []

    def start_nginx(self):
        port = free_port()
        self.enterContext(nginx(self.folder, f"""
            listen 127.0.0.1:{port};
            location / {{ proxy_pass {self.daemon.url}; {WEB_SETTINGS} }}"""))
        return f"http://127.0.0.1:{port}"

    def open_page(self, url, token):
        self.browser.get(
            f"{self.origin}/pubsub.html?{self.daemon.name}#url={url}&token={TOKENS[token]}")

    def lines(self):
        return self.select("#log")[0].splitlines()

    def publish(self, count=50):
        texts = [f"message {len(self.sent) + number}" for number in range(count)]
        self.store.ok("/v1/groups/greetings/batch",
                      {"messages": [{"payload": text} for text in texts]})
        self.sent += texts

    def restart(self, how):
        """Publishes while the daemon is away, and keeps it away until a reconnection has failed."""
        failures = self.lines().count("not connected")
        self.daemon.signal(how)
        self.daemon.process.wait(DEADLINE_S)
        until(lambda: self.lines().count("not connected") >= failures + 2, self.lines)
        self.publish()
        self.daemon.start()
        self.publish()
        until(lambda: self.sent[-1] in self.lines(), self.lines)

    def check_restarts(self):
        for how in (signal.SIGKILL, signal.SIGTERM):
            self.restart(how)
        shown = [line for line in self.lines() if line.startswith("message")]
        self.assertEqual(shown, self.sent)
        self.assertEqual([line for line in self.lines() if '"cause"' in line], [])
        print(f"{self.daemon.name}: {len(shown)} of {len(self.sent)} messages across two restarts")
        self.browser.get("about:blank")
        self.browser.get_log("browser")  # discards the errors of the failed connections

    @full_only
    def test_directly(self):
        self.start_ring("direct")
        self.open_page(self.daemon.url, "admin")
        self.see(GREETING, "#log")
        self.check_restarts()

    @unittest.skipUnless(NGINX, "nginx is not installed")
    def test_behind_nginx_and_before_the_first_message(self):
        self.start_ring("proxied")
        self.open_page(self.start_nginx(), "watch")
        self.see("publish right", "#log")
        self.check_restarts()
        self.assertIn(" 502 ", (self.folder / "access.log").read_text())


if __name__ == "__main__":
    unittest.main()
