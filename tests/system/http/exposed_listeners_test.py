"""Beyond loopback, tokens need TLS and metrics need a token, unless the network is trusted."""

import contextlib
import ssl

from harness.clients.nats import RawNats
from support.certificates import self_signed
from support.daemon import run
from support.defaults_case import DefaultsCase
from support.namespaces import main_in_namespaces
from support.web_case import GATEWAY, TOKENS

OWN_ADDRESS = "10.77.0.1"  # exists only in this test's network namespace


class Exposed(DefaultsCase):
    @classmethod
    def setUpClass(cls):
        run("ip", "address", "add", f"{OWN_ADDRESS}/32", "dev", "lo", check=True)

    def setUp(self):
        super().setUp()
        self.tokens = self.file("tokens", "".join(f"{token} {right}\n"
                                                  for right, token in TOKENS.items()))
        self.with_tokens = ["--http-token-file", self.tokens]

    def serve(self, *arguments):
        """A daemon whose metrics name the queue `salaries`."""
        peer = self.peer(f"p{len(self.all_peers)}")
        peer.launch(*GATEWAY, "--queue", "salaries", *arguments)
        peer.wait_until_listening()
        self.wait_for_ring(peer)
        return peer

    def tls_options(self, kind):
        certificate, key = self_signed(self.folder / "cert.pem", self.folder / "key.pem")
        self.trust = ssl.create_default_context(cafile=certificate)
        return [f"--{kind}-certificate", certificate, f"--{kind}-key", key]

    def assert_metrics(self, peer, token):
        self.wait(lambda: "salaries" in peer.ok("/metrics", token=token), "the queue's metrics")

    def assert_metrics_need_a_token(self, peer):
        for token, status in (None, 401), ("unknown-0123456789abcdef", 401), ("publish", 403):
            answer = peer.call("/metrics", token=token)
            self.assertEqual(answer[0], status, answer)
            self.assertNotIn("salaries", str(answer))
        for path in "/healthz", "/readyz":
            self.wait(lambda: peer.call(path, token=None)[0] == 200, path)

    def test_tokens_without_tls_are_refused(self):
        for host in "0.0.0.0", "[::]", OWN_ADDRESS:
            for kind, arguments in (
                    ("http", self.with_tokens), ("nats", ["--nats-token-file", self.tokens]),
                    ("nats", ["--http", "127.0.0.1:0", *self.with_tokens])):
                with self.subTest(host=host, arguments=arguments):
                    errors = self.refusal(f"--{kind}", f"{host}:0", *arguments, status=2)
                    self.assertRegex(errors, f"--{kind}-certificate.*--trusted-network")

    def test_a_cluster_secret_does_not_protect_tokens(self):
        self.assertIn("--http-certificate", self.refusal(
            "--http", "0.0.0.0:0", *self.with_tokens, *self.secret_option("s"), status=2))

    def test_over_tls_tokens_work_and_metrics_need_one(self):
        peer = self.serve("--http", "0.0.0.0:0", *self.with_tokens, *self.tls_options("http"))
        peer.tls = self.trust
        self.assert_metrics_need_a_token(peer)
        for token in "inspect", "admin":
            self.assert_metrics(peer, token)

    def test_nats_takes_tokens_over_tls(self):
        peer = self.serve("--http", "127.0.0.1:0", "--nats", "0.0.0.0:4222",
                          "--nats-token-file", self.tokens, *self.tls_options("nats"))
        with contextlib.closing(RawNats("nats://127.0.0.1:4222", self.trust)) as client:
            self.assertEqual(client.connect(auth_token=TOKENS["admin"]), [], peer.output())

    def test_a_listener_without_tokens_shows_no_metrics(self):
        peer = self.serve("--http", f"{OWN_ADDRESS}:0")
        status, answer = peer.call("/metrics", token=None)
        self.assertEqual(status, 401)
        self.assertIn("--trusted-network", answer["message"])
        self.assertEqual(peer.call("/healthz", token=None)[0], 200)

    def test_a_trusted_network_needs_neither(self):
        peer = self.serve("--http", f"{OWN_ADDRESS}:0", "--nats", f"{OWN_ADDRESS}:4222",
                          *self.with_tokens, "--trusted-network")
        self.assert_metrics(peer, None)
        self.assertEqual([peer.call("/v1/status", token=token)[0] for token in (None, "inspect")],
                         [401, 200])
        with contextlib.closing(RawNats(f"nats://{OWN_ADDRESS}:4222")) as client:
            self.assertEqual(client.connect(auth_token=TOKENS["admin"]), [])

    def test_loopback_and_anonymous_listeners_show_their_metrics(self):
        self.assert_metrics(self.serve("--http", "127.0.0.1:0", *self.with_tokens), None)
        self.assert_metrics(self.serve("--http", f"{OWN_ADDRESS}:0", "--http-allow-anonymous"),
                            None)


if __name__ == "__main__":
    main_in_namespaces()
