"""Tokens, TLS, access lists and limits of --nats."""

import os
import signal
import ssl
import subprocess
import time
import unittest

from harness.clients.nats import Message, pub
from harness.paths import BIN
from nats_case import ANONYMOUS, NatsCase
from support.certificates import self_signed
from support.waiting import DEADLINE_S, until

RIGHTS = {"all": "publish,work", "member": "publish,work", "reader": "watch",
          "writer": "publish", "orders": "publish:orders.>,watch:orders.*",
          "changing": "publish,work"}
REFUSED = ["-ERR 'Authorization Violation'", ""]


def token(name):
    return f"{name}-0123456789abcdef"


def violation(action, subject, rest=""):
    return f"-ERR 'Permissions Violation for {action} to \"{subject}\"{rest}'"


class Tokens(NatsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.write_tokens(RIGHTS)
        cls.start_ring("--http", "127.0.0.1:0", "--http-token-file", cls.folder / "tokens",
                       first=("--data", cls.folder / "a"))
        (cls.folder / "member").touch(0o600)
        (cls.folder / "member").write_text(token("member"))

    @classmethod
    def write_tokens(cls, rights):
        (cls.folder / "tokens").write_text(
            "".join(f"{token(name)} {each}\n" for name, each in rights.items()))

    def holder(self, name, number=0, *commands):
        return self.client(number, *commands, auth_token=token(name))

    def test_a_token_is_required(self):
        silent = self.raw()
        self.assertTrue(silent.info["auth_required"])
        self.assertEqual(self.raw().flush("SUB a 1"), REFUSED)
        self.assertEqual(self.raw().connect(), REFUSED)
        self.assertEqual(self.raw().connect(auth_token=token("wrong")), REFUSED)
        self.assertEqual(self.raw().connect(user="app", **{"pass": token("all")}), [])
        self.assertEqual([silent.next(), silent.next()], ["-ERR 'Authentication Timeout'", ""])

    def test_rights(self):
        self.assertEqual(self.holder("reader").flush("SUB a 1", pub("a")),
                         [violation("Publish", "a")])
        self.assertEqual(
            self.holder("writer").flush("SUB a q 1", "SUB _INBOX.> 2", "SUB _INBOX.mine.* 3"),
            [violation("Subscription", "a", ' using queue "q"'),
             violation("Subscription", "_INBOX.>")])

    def test_rights_with_patterns(self):
        self.assertEqual(
            self.holder("orders").flush("SUB > 1", "SUB orders.> 2", "SUB orders.* 3",
                                        pub("prices"), pub("orders.eu")),
            [violation("Subscription", ">"), violation("Subscription", "orders.>"),
             violation("Publish", "prices"), Message("orders.eu", "3", b"")])

    def test_a_reload_applies_to_connected_clients(self):
        def reload(rights):
            self.write_tokens(rights)
            self.daemons[2].signal(signal.SIGHUP)

        client = self.holder("changing", 2, "SUB kept 1", "SUB taken 2")
        reload(RIGHTS | {"changing": "watch:kept,publish:kept"})
        self.assertEqual(client.next(), violation("Subscription", "taken"))
        self.assertEqual(client.flush(pub("taken"), pub("kept")),
                         [violation("Publish", "taken"), Message("kept", "1", b"")])
        reload({name: each for name, each in RIGHTS.items() if name != "changing"})
        self.assertEqual([client.next(), client.next()], REFUSED)

    def test_wildcards_and_queues_get_nothing_from_a_closed_group(self):
        grant = f"token:{self.folder / 'member'}"
        filters = ["SUB > 1", "SUB > q 2", "SUB secret.* 3"]
        early = self.holder("all", 1, *filters)
        self.canopy(0, "create", "secret.plans", "--allow-join", grant, "--allow-publish", grant)
        member = self.holder("member", 1, "SUB secret.plans 1", "SUB > 2")
        late = self.holder("all", 1, *(each.replace(" q ", " r ") for each in filters))
        self.assertEqual(self.holder("all", 2).flush("SUB secret.plans 1", pub("secret.plans")),
                         [violation("Subscription", "secret.plans"),
                          violation("Publish", "secret.plans")])
        sender = self.holder("member", 0, pub("secret.plans", b"hidden"))
        self.assertEqual([member.next().payload for _ in range(2)], [b"hidden"] * 2)
        sender.flush(pub("secret.open", b"public"))
        for outsider in (early, late):
            received = [outsider.next() for _ in filters] + outsider.flush()
            self.assertEqual([message.payload for message in received], [b"public"] * 3)

    def test_a_changed_access_list_ends_a_subscription(self):
        self.canopy(0, "create", "closing")
        client = self.holder("all", 1, "SUB closing 1")
        member = self.holder("member", 1, "SUB closing 1")
        self.canopy(0, "access", "closing", "--deny-join", "anyone", "--allow-join",
                    f"token:{self.folder / 'member'}")
        until(lambda: member.flush(pub("closing")), "a message for the member")
        self.assertEqual(client.next(), violation("Subscription", "closing"))

    def test_a_subscription_outlasts_the_token_that_its_daemon_has_joined_with(self):
        (self.folder / "all").touch(0o600)
        (self.folder / "all").write_text(token("all"))
        first, second = (f"token:{self.folder / name}" for name in ("all", "member"))
        self.canopy(0, "create", "shared", "--allow-join", first, "--allow-join", second)
        leaver = self.holder("all", 1, "SUB shared 1")
        member = self.holder("member", 1, "SUB shared 1")
        self.canopy(0, "access", "shared", "--deny-join", first)
        self.assertEqual(leaver.next(), violation("Subscription", "shared"))
        until(lambda: member.flush(pub("shared")), "a message for the member")


class Listener(NatsCase):
    def alone(self, *arguments):
        self.daemons = [self.start(self.id().rsplit(".")[-1][-20:], ANONYMOUS, *arguments)]
        self.urls = [self.daemons[0].nats_url()]

    def test_access_must_be_chosen(self):
        result = subprocess.run([BIN / "canopyd", "--nats", "127.0.0.1:0", "--check-config"],
                                capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(result.returncode, 2)
        self.assertIn(ANONYMOUS, result.stderr)

    def test_tls_follows_the_plain_greeting(self):
        certificate, key = self.folder / "cert.pem", self.folder / "key.pem"
        self_signed(certificate, key)
        self.alone("--nats-certificate", certificate, "--nats-key", key)
        client = self.raw(tls=ssl.create_default_context(cafile=certificate))
        self.assertTrue(client.info["tls_required"])
        self.assertEqual(client.connect() + client.flush("SUB a 1", pub("a", b"x" * 100_000)),
                         [Message("a", "1", b"x" * 100_000)])
        self.raw().send("CONNECT {}", "PING")
        self.daemons[0].wait_for_log("the TLS handshake with the NATS client .* failed")

    def test_the_time_for_connect_starts_after_the_tls_handshake(self):
        certificate, key, tokens = (self.folder / name for name in ("slow.pem", "slow.key", "slow"))
        self_signed(certificate, key)
        password = "p@ss!word-0123456789"
        tokens.write_text(f"{password} publish\n")
        self.urls = [self.start("slow", "--nats-certificate", certificate, "--nats-key", key,
                                "--nats-token-file", tokens, "--nats-connect-timeout", "2s")
                     .nats_url()]
        client = self.raw()
        time.sleep(3)
        tls = ssl.create_default_context(cafile=certificate)
        client.socket = tls.wrap_socket(client.socket, server_hostname="127.0.0.1")
        client.input = client.socket.makefile("rb")
        self.assertEqual(client.connect(user="app", **{"pass": password}), [])

    def test_a_clients_name_need_not_be_utf_8(self):
        self.alone()
        self.assertEqual(self.raw().flush(b'CONNECT {"verbose":false,"name":"caf\xe9"}'), [])

    def test_connections_are_limited(self):
        self.alone("--limit-nats-connections", "2")
        first, _ = self.client(), self.client()
        self.assertEqual(self.raw().connect(), ["-ERR 'maximum connections exceeded'", ""])
        self.assertEqual(first.flush(), [])

    def test_a_daemon_can_advertise_nothing(self):
        self.alone("--nats-no-advertise")
        others = [self.start(name, ANONYMOUS, "--join", self.daemons[0].address) for name in "bc"]
        self.urls += [other.nats_url() for other in others]
        advertised = sorted(url.removeprefix("nats://") for url in self.urls[1:])
        until(lambda: self.raw(2).info.get("connect_urls") == advertised, "the addresses")
        self.assertNotIn("connect_urls", self.client().info)

    def test_a_gradual_shutdown_serves_a_client_until_its_turn(self):
        self.alone("--nats-shutdown-notice", "0s", "--nats-shutdown-spread", "600s")
        first, second = self.client(), self.client(0, "SUB a 1")
        self.daemons[0].signal(signal.SIGTERM)
        self.assertEqual(first.next(), "")
        self.assertEqual(second.flush(pub("a")), [Message("a", "1", b"")])
        first.close()
        second.close()
        self.assertEqual(self.daemons[0].process.wait(DEADLINE_S), 0)

    def test_bursts_around_the_limits_on_lookups_and_starting_subscriptions(self):
        self.alone()
        for count in (127, 129, 255, 257, 2560):
            names = [f"burst{count}.{number}" for number in range(count)]
            client = self.client(0, *(f"SUB {name} {name}" for name in names))
            self.client(0, *map(pub, names))
            self.assertCountEqual([client.next().subject for _ in names], names)
        self.assertEqual(self.daemons[0].counters()["nats.publishes_failed"], 0)

    def test_a_publish_to_a_deleted_group_fails_only_if_that_was_restricted(self):
        self.alone("--data", self.folder / "deletions")
        for name in "gone", "wanted.a":
            self.canopy(0, "create", name, "--allow-join", "peer:somebody")
            self.canopy(0, "delete", name)
        self.canopy(0, "create", "open")
        self.canopy(0, "delete", "open")
        reader = self.client(0, "SUB wanted.* workers 1", "SUB wanted.* 2")
        self.client(0, pub("unknown"), pub("open"), pub("gone"), pub("wanted.a"))
        self.assertEqual(reader.flush(), [])
        until(lambda: self.daemons[0].counters()["nats.publishes_failed"] == 2, "two failures")

    def test_a_silent_client_is_stale(self):
        self.alone("--nats-ping-interval", "500ms")
        client = self.client()
        self.assertEqual([client.next() for _ in range(4)],
                         ["PING", "PING", "-ERR 'Stale Connection'", ""])

    def test_a_client_that_does_not_read_is_dropped_without_a_text(self):
        self.alone()
        stuck, sender = self.client(0, "SUB flood 1"), self.client()
        for _ in range(300):
            sender.send(pub("flood", b"x" * 2**20))
        self.assertEqual(sender.flush(), [])
        if not os.environ.get("CANOPY_SANITIZE"):  # which keeps freed memory for a while
            self.assertLess(self.daemons[0].memory_mib("VmHWM"), 200)
        while isinstance(event := stuck.next(), Message):
            pass
        self.assertEqual(event, "")


if __name__ == "__main__":
    unittest.main()
