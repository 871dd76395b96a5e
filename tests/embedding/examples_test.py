"""The example files of the manual, with only the rights that they say they need."""

import unittest
import urllib.error
import urllib.request

from embedding_case import ENVIRONMENT, FROM_SOURCE, LIBRARY, SYSTEM_PYTHON, examples
from harness.paths import BIN, MANUAL
from harness.process import Process
from harness.waiting import wait_until
from python_case import STORAGE, TOKENS, WAIT, PythonCase

EXAMPLES = MANUAL / "docs/examples"


class Examples(PythonCase):
    def start(self, *command, **variables):
        return self.enterContext(Process(self.folder / "example.log", command, cwd=self.folder,
                                         env=ENVIRONMENT | FROM_SOURCE | variables))

    def test_the_browsers_of_all_web_workers_get_a_message(self):
        def has_a_browser_at_each_worker():
            stream = self.enterContext(direct.open(url + "/events", timeout=WAIT))
            if browsers.setdefault(stream.headers["X-Worker"], stream) is not stream:
                stream.close()
            return len(browsers) == 2

        server = self.start(SYSTEM_PYTHON, "-m", "gunicorn", "web_events:app", "--workers", "2",
                            "--worker-class", "aiohttp.GunicornWebWorker", "--bind", "127.0.0.1:0",
                            "--pythonpath", EXAMPLES / "python", "--graceful-timeout", "1",
                            CANOPY_SERVER=self.start_daemon("a").console_url(),
                            CANOPY_SERVER_TOKEN=TOKENS["publish,watch"])
        self.addCleanup(server.terminate)
        url = server.wait_for_log(r"Listening at: (\S+) ")[1]
        direct, browsers = urllib.request.build_opener(urllib.request.ProxyHandler({})), {}
        wait_until(has_a_browser_at_each_worker, "both workers")
        self.assertIn(b"EventSource", direct.open(url, timeout=WAIT).read())
        direct.open(url + "/messages", b"two\nlines", WAIT).close()
        for stream in browsers.values():
            self.assertEqual(next(line for line in stream if line.startswith(b"data")),
                             b'data: "two\\nlines"\n')

    def test_a_forked_wsgi_worker_succeeds_only_if_it_has_published(self):
        daemon = self.start_daemon("a")
        server = self.start(SYSTEM_PYTHON, "-m", "gunicorn", "wsgi_app:app", "--workers", "2",
                            "--threads", "2", "--preload", "--bind", "127.0.0.1:0",
                            "--pythonpath", EXAMPLES / "python", "--graceful-timeout", "1",
                            CANOPY_SERVER=daemon.console_url(),
                            CANOPY_SERVER_TOKEN=TOKENS["publish:orders"])
        self.addCleanup(server.terminate)
        url = server.wait_for_log(r"Listening at: (\S+) ")[1]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
            direct.open(url, b"nobody has joined", WAIT)
        orders = self.client(daemon).subscribe("orders")
        direct.open(url, b"order 1", WAIT).close()
        self.assertEqual(orders.receive(WAIT).data, b"order 1")

    def test_the_guide_quotes_the_web_applications(self):
        excerpts = examples("docs/python.md", "py")
        for excerpt, name in zip(excerpts, ("wsgi_app.py", "web_events.py"), strict=True):
            for definition in excerpt.split("\n\n\n"):
                self.assertIn(definition, (EXAMPLES / "python" / name).read_text())

    def test_the_pytest_fixture(self):
        self.assertIn("2 passed", self.run_program(
            SYSTEM_PYTHON, "-m", "pytest", "-p", "no:cacheprovider",
            EXAMPLES / "python/sqs_fixture.py", **FROM_SOURCE))

    def test_the_durable_consumer_continues_after_it_was_killed(self):
        daemon = self.start_daemon("a", *STORAGE)
        node = self.client(daemon)
        node.create("orders", mode="durable")
        # The last order of the first run may not have been committed.
        for orders, printed in ("123", "1\n2\n3\n"), ("45", "(3\n)?4\n5\n"):
            for order in orders:
                self.assertTrue(node.publish_confirmed("orders", order).persisted)
            consumer = self.start(SYSTEM_PYTHON, EXAMPLES / "python/durable_consumer.py",
                                  self.secret_file("token", TOKENS["work"]), daemon.console_url())
            consumer.wait_for_log(orders[-1] + "\n")
            consumer.kill()
            self.assertRegex(consumer.output(), f"^{printed}$")

    def test_a_second_release_replaces_the_first(self):
        printed = self.run_program(SYSTEM_PYTHON, EXAMPLES / "python/deploy_files.py",
                                   **FROM_SOURCE)
        self.assertEqual(printed, "web-1 has ['app.py', 'old.py']\nweb-1 has ['app.py']\n")

    def test_the_c_worker_as_a_client_and_as_a_peer(self):
        self.run_program("cc", "-std=c23", "-Wall", "-Wextra", "-pedantic", "-Werror", "-I",
                         MANUAL / "include", EXAMPLES / "c/worker.c", LIBRARY,
                         f"-Wl,-rpath,{LIBRARY.parent}", "-o", "worker")
        for mode in "client", "peer":
            daemon = self.start_daemon(mode)
            node = self.client(daemon)
            results = node.subscribe("results")
            options = [f"join={daemon.peer_address()}"] if mode == "peer" else [
                f"server={daemon.console_url()}", "server-token=" + TOKENS["publish,work"]]
            self.start("./worker", *options).wait_for_log("waiting for jobs")
            for size in range(3):
                node.publish_confirmed("jobs", bytes(size))
                self.assertEqual(results.receive(WAIT).data, b"%d bytes" % size)

    def test_the_cpp_programs_as_clients_and_as_peers(self):
        token = self.secret_file("token", TOKENS["publish,work"])
        for arguments in [self.start_daemon("a").console_url(), token], []:
            for name, printed in ("coroutines", "hello, world\n"), ("embedding", "ACME 12.50\n"):
                self.assertEqual(self.run_program(BIN / f"{name}_example", *arguments), printed)


if __name__ == "__main__":
    unittest.main()
