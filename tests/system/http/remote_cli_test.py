"""`canopy --server`: tokens, access lists, TLS, proxies and broken connections."""

import contextlib
import json
import os
import re
import select
import signal
import socket
import subprocess
import threading
import unittest

from harness.full_run import FULL
from harness.paths import BIN
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, HOLDERS, TOKENS, WebCase

DENIED = 16
SCOPED = "scoped-0123456789abcdef"
SPARE = "spare-0123456789abcdef"

# Each command, with the right that it needs, in an order in which all of them succeed.
COMMANDS = [
    ("inspect", "status"), ("inspect", "ring"), ("inspect", "groups"),
    ("inspect", "route --name x"),
    ("inspect", "doctor"), ("admin", "create log --mode durable"), ("publish", "publish log one"),
    ("watch", "join log --from earliest --count 1"), ("inspect", "tree log"),
    ("inspect", "members log"), ("inspect", "access log"), ("inspect", "history log"),
    ("work", "join log --consumer c --from earliest --count 1"),
    ("admin", "history log --forget c"),
    ("admin", "retention log --max-age 1h"), ("admin", "access log --allow-join anyone"),
    ("admin", "queue create jobs"), ("inspect", "queue ls"), ("admin", "queue send jobs x"),
    ("admin", "queue receive jobs"), ("inspect", "storage ls"), ("admin", "topic create news"),
    ("inspect", "topic ls"), ("admin", "topic publish news x"), ("admin", "bridge add log jobs"),
    ("inspect", "bridge ls"), ("admin", "bridge rm log jobs"), ("admin", "queue rm jobs"),
    ("admin", "delete log"),
]


def command_line(url, words, token):
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("CANOPY_")}
    if token:
        environment["CANOPY_SERVER_TOKEN"] = TOKENS.get(token, token)
    words = words.split() if isinstance(words, str) else list(map(str, words))
    return [str(BIN / "canopy"), *(["--server", url] if url else []), *words], environment


def canopy(url, words, token="admin", data="", **variables):
    command, environment = command_line(url, words, token)
    return subprocess.run(command, env=environment | variables, input=data, capture_output=True,
                          text=True, timeout=DEADLINE_S)


class Proxy:
    """Passes TCP connections on to a port, and can cut them or drop their bytes."""

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.sockets = []
        self.silenced = set()
        threading.Thread(target=self.accept, args=(port,), daemon=True).start()

    def accept(self, port):
        while True:
            near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            self.sockets += [near, far]
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target):
        try:
            while (data := source.recv(1000)) and source not in self.silenced:
                target.sendall(data)
            if source not in self.silenced:
                target.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    def silence(self):
        self.silenced.update(self.sockets)

    def cut(self):
        for end in self.sockets[-2:]:
            with contextlib.suppress(OSError):  # the end of the first may have closed the second
                end.shutdown(socket.SHUT_RDWR)


class RemoteCase(WebCase):
    def ok(self, url, words, *arguments, **options):
        result = canopy(url, words, *arguments, **options)
        self.assertEqual(result.returncode, 0, result)
        return result.stdout

    def refused(self, url, words, text, token="admin", status=1, **options):
        result = canopy(url, words, token, **options)
        self.assertEqual(result.returncode, status, result)
        self.assertIn(text, result.stderr)
        return result

    def joined(self, url, words, token="admin"):
        command, environment = command_line(url, words, token)
        process = self.enterContext(subprocess.Popen(
            command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        self.assertTrue(select.select([process.stderr], [], [], DEADLINE_S)[0])
        self.assertRegex(process.stderr.readline(), "joined|answering|replying")
        return process


class Rights(RemoteCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.tokens = cls.token_file.read_text() + f"{SCOPED} admin:mine.>\n"
        cls.token_file.write_text(cls.tokens + f"{SPARE} inspect\n")
        cls.peer = cls.start("a", *GATEWAY)
        cls.url = cls.peer.url

    def test_each_command_needs_its_right(self):
        for right, words in COMMANDS:
            with self.subTest(words):
                for token in TOKENS.keys() - HOLDERS[right]:
                    result = self.refused(self.url, words + " --json", "needs a token with", token)
                    self.assertRegex(result.stdout, f'"(code|error)":{DENIED},')
                self.refused(self.url, words, "needs a token with", SCOPED)
                self.ok(self.url, words, right)

    def test_only_an_admin_copies_the_data_or_stops_the_daemon(self):
        for token in ("watch", "inspect", "work", "publish", SCOPED):
            self.refused(self.url, ["backup", self.folder / "no"], "the admin right", token)
            self.refused(self.url, "shutdown", "the admin right", token)
        self.ok(self.url, ["backup", self.folder / "copy"])
        subprocess.run([BIN / "canopyd", "--check-store", self.folder / "copy"],
                       check=True, capture_output=True)
        other = self.start("stopped")
        self.assertEqual(self.ok(other.url, "shutdown"), "stopped has stopped\n")
        until(lambda: other.process.poll() == 0)

    def test_every_verb_of_the_table_refuses_a_token_without_its_right(self):
        listed = self.refused(self.url, "call nothing", "must be one of").stderr
        verbs = listed.split("one of: ")[1].strip().split(", ")
        described = self.peer.ok("/openapi.yaml")
        self.assertGreaterEqual(len(verbs), 15)
        for verb in verbs:
            path, right = re.search(rf"^  (/v1/(?:groups/{{name}}/)?{verb}):$.*?x-right: (\w+)",
                                    described, re.MULTILINE | re.DOTALL).groups()
            words = f"call {verb}" + (" g" if "{name}" in path else "")
            # top_test.py shows that `top` gives a token with a pattern only the matching names.
            for token in TOKENS.keys() - HOLDERS[right] | (set() if verb == "top" else {SCOPED}):
                with self.subTest(verb=verb, token=token):
                    self.refused(self.url, words, f"the {right} right", token)

    def test_a_token_with_patterns_reaches_only_its_names(self):
        with self.joined(self.url, "join --pattern mine.* --count 1", SCOPED) as subscriber:
            self.ok(self.url, "publish mine.x hello", SCOPED)
            self.assertEqual(subscriber.communicate(timeout=DEADLINE_S)[0], "mine.x\thello\n")
        self.ok(self.url, "create mine.y", SCOPED)
        self.refused(self.url, "bridge add mine.y jobs", "not limited to a pattern", SCOPED)
        self.refused(self.url, "create mine.z --mode durable --subjects other.*", "other.*", SCOPED)
        self.refused(self.url, "join --pattern >", "needs a token with", SCOPED)
        self.refused(self.url, "publish mine.x@other hello", "needs a token with", SCOPED)

    def test_a_subscriber_takes_no_work_from_others(self):
        self.refused(self.url, "join work --queue-group q", "the work right", "inspect")
        self.refused(self.url, "reply work pong", "the work right", "inspect")
        self.joined(self.url, "join work", "inspect")
        self.refused(self.url, "publish work x --to-one", "no member")

    def test_access_lists_hold_although_the_daemon_is_listed(self):
        token, entry = self.group_token("secret")
        grants = [word for right in ("publish", "join", "manage") for who in (entry, "peer:a")
                  for word in (f"--allow-{right}", who)]
        self.peer.cli("create", "secret", "--mode", "durable", *grants)
        self.peer.cli("queue", "create", "leak")
        self.peer.cli("topic", "create", "inject")
        for words in ("publish secret x", "join secret --from earliest --count 1", "tree secret",
                      "members secret", "history secret", "access secret", "bridge add secret leak",
                      "topic subscribe inject canopy secret", "access secret --allow-join peer:b",
                      "delete secret"):
            with self.subTest(words):
                self.refused(self.url, words, "access denied")
                self.ok(self.url, words, CANOPY_TOKEN=token)

    def test_a_pattern_without_wildcards_is_checked_like_its_group(self):
        self.peer.cli("create", "literal", "--allow-join", "peer:a")
        self.refused(self.url, "join --pattern literal", "access denied")
        self.joined(self.url, "join --pattern open")

    def test_a_revoked_token_ends_its_commands(self):
        subscriber = self.joined(self.url, "join news --reconnect forever", SPARE)
        self.token_file.write_text(self.tokens)
        self.peer.process.send_signal(signal.SIGHUP)
        self.assertIn("the token has been revoked", subscriber.communicate(timeout=DEADLINE_S)[1])
        self.assertEqual(subscriber.returncode, 1)

    def test_a_missing_or_unknown_token_is_explained(self):
        self.refused(self.url, "status", "give --server-token-file or CANOPY_SERVER_TOKEN", None)
        self.refused(self.url, "status", "not listed in this daemon's", "unknown-0123456789abcdef")

    def test_the_token_comes_from_a_file(self):
        path = self.folder / "token"
        for text in ("{}", "{}\r\n", "\ufeff {}\n\n"):
            path.write_text(text.format(TOKENS["inspect"]))
            self.ok(self.url, ["--server-token-file", path, "status"], "publish")
        for data, problem in ((b"", "is empty"), (b"a-token watch\n", "expected one token"),
                              (b"a\nHost: b", "expected one token"), (b"x" * 5000, "4096"),
                              ("token".encode("utf-16"), "not UTF-8 text")):
            path.write_bytes(data)
            self.refused(self.url, ["--server-token-file", path, "status"], problem, status=2)

    def test_options_override_variables(self):
        control = str(self.peer.control)
        self.ok(None, "status", CANOPY_SERVER=self.url + "/")
        self.ok(None, ["--control", control, "status"], CANOPY_SERVER="nonsense")
        self.ok(self.url, "status", CANOPY_CONTROL="/nowhere")
        self.ok(None, "token", CANOPY_SERVER="nonsense")
        self.refused(None, "status", "both", status=2, CANOPY_SERVER=self.url,
                     CANOPY_CONTROL=control)
        self.refused(self.url, ["--control", control, "status"], "either", status=2)
        self.refused(None, ["--control", self.url, "status"], "with --server")

    def test_a_wrong_url_is_explained(self):
        for url in ("host:7480", "ftp://host", "http://", "http://host:0", "http://host:99999",
                    "http://a b", "http://user:secret@host", "http://host?x", "http://::1"):
            self.assertNotIn("secret", self.refused(url, "status", "--server: ", status=2).stderr)
        self.refused(self.url + "/console", "status", "check the URL")
        self.refused(self.url.replace("http", "https"), "status", "needs http://")
        self.refused(self.peer.queues_url(), "status", "--http listener")
        self.refused(f"http://{self.peer.address}", "status", "--http listener")
        with socket.create_server(("127.0.0.1", 0)) as silent:
            url = f"http://127.0.0.1:{silent.getsockname()[1]}"
            self.refused(url, "status --timeout 0.3", "no answer in time")
        self.refused(url, "status", "Connection refused")


class Connections(RemoteCase):
    def test_tls_is_verified(self):
        certificate, key = self.certificate(2)
        peer = self.start("tls", "--http-certificate", certificate, "--http-key", key, ready=False)
        until(lambda: peer.succeeds("ring"))
        self.refused(peer.url, "status", "not trusted")
        self.refused(peer.url.replace("https", "http"), "status", "with https://")
        self.refused(peer.url, ["--server-ca", key, "status"], "no certificate", status=2)
        self.refused(peer.url.replace("127.0.0.1", "localhost"), "status", "is not for localhost",
                     CANOPY_SERVER_CA=str(certificate))
        trusted = ["--server-ca", certificate]
        self.assertEqual(json.loads(self.ok(peer.url, [*trusted, "status", "--json"]))["name"],
                         "tls")
        count = 20_000 if FULL else 5_000
        lines = "".join(f"{number:07} {'x' * (number % 7 * 300)}\n" for number in range(count))
        self.ok(peer.url, [*trusted, "create", "g", "--mode", "ordered"])
        subscriber = self.joined(peer.url,
                                 [*trusted, "join", "g", "--flow", "wait", "--count", count])
        publisher = threading.Thread(target=self.ok, kwargs={"data": lines},
                                     args=(peer.url, [*trusted, "publish", "g", "-", "--lines"]))
        publisher.start()
        self.assertTrue(subscriber.stdout.read() == lines)
        publisher.join()

    def resumes_after(self, name, fault):
        peer = self.start(name, *GATEWAY)
        proxy = Proxy(peer.port)
        peer.cli("create", "g", "--mode", "ordered")
        subscriber = self.joined(proxy.url, "join g --count 2 --fail-on-loss")
        peer.cli("publish", "g", "one")
        self.assertEqual(subscriber.stdout.readline(), "one\n")
        fault(proxy)
        peer.cli("publish", "g", "two")
        return peer, subscriber

    def test_a_subscriber_resumes_after_a_cut(self):
        _, subscriber = self.resumes_after("cut", Proxy.cut)
        self.assertEqual(subscriber.communicate(timeout=DEADLINE_S)[0], "two\n")
        self.assertEqual(subscriber.returncode, 0)

    @unittest.skipUnless(FULL, "takes a minute")
    def test_both_sides_notice_a_silent_link_but_not_a_slow_reader(self):
        peer, subscriber = self.resumes_after("silent", Proxy.silence)
        self.ok(peer.url, "create slow --mode durable")
        self.ok(peer.url, "publish slow - --lines", data=("x" * 99_999 + "\n") * 300)
        slow = self.joined(peer.url, "join slow --from earliest --until-end --reconnect 0")
        self.assertIn("reconnected", subscriber.communicate(timeout=2 * DEADLINE_S)[1])
        with self.assertRaises(subprocess.TimeoutExpired):
            slow.wait(30)
        self.assertEqual(peer.metrics()["canopy_http_websockets"], 1)
        self.assertEqual(len(slow.stdout.read()), 300 * 100_000)


if __name__ == "__main__":
    unittest.main()
