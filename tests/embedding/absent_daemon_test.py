"""Clients whose daemon is down, is silent, or refuses their token."""

import asyncio
import signal
import socket
import subprocess
import time
import unittest

from embedding_case import FROM_SOURCE, PACKAGE_PYTHON
from harness.full_run import full_only
from harness.paths import BIN
from python_case import TOKENS, WAIT, PythonCase, canopy
from support.certificates import self_signed

Code = canopy.Code
WITHDRAWN = "timed out before the message was sent, so it was withdrawn"
STATUS = "import sys, canopy_p2p; print(canopy_p2p.Node(server=sys.argv[1]).status()['name'])"


def take(subscription, count):
    return [subscription.receive(WAIT).data for _ in range(count)]


class Withdrawing(PythonCase):
    def setUp(self):
        super().setUp()
        self.daemon = self.start_daemon("a")
        self.node = self.enterContext(canopy.Node(control=self.daemon.control))
        self.node.create("g")

    def kill_daemon(self):
        self.daemon.kill()
        self.assertRaises(canopy.Error, self.node.request, "g", timeout=0.2)

    def test_a_publish_that_has_timed_out_is_not_sent_later(self):
        messages = self.node.subscribe("g", on_loss=lambda _: None)
        self.kill_daemon()
        for number in range(5):
            self.node.publish("g", f"kept {number}")
            self.assert_fails(Code.TIMED_OUT, WITHDRAWN, self.node.publish_confirmed, "g", "late",
                              timeout=0.05)
        self.daemon.start()
        self.node.publish_confirmed("g", "last", timeout=WAIT)
        self.assertEqual(take(messages, 6), [b"kept %d" % n for n in range(5)] + [b"last"])

    def test_only_the_cancelled_ones_of_a_burst_are_withdrawn(self):
        async def main():
            async with canopy.AsyncNode(control=self.daemon.control) as node:
                messages = await node.subscribe("g", on_loss=lambda _: None)
                self.kill_daemon()
                calls = [asyncio.create_task(node.publish_confirmed(
                    "g", str(number), timeout=0.3 if number % 3 == 1 else WAIT))
                    for number in range(300)]
                for error in await asyncio.gather(*calls[1::3], return_exceptions=True):
                    self.assertIn(WITHDRAWN, str(error))
                for call in calls[2::3]:
                    call.cancel()
                await asyncio.wait(calls[2::3])
                self.daemon.start()
                await asyncio.gather(*calls[::3])
                await node.publish_confirmed("g", "300")
                self.assertEqual(list(map(int, take(messages, 101))), list(range(0, 301, 3)))

        asyncio.run(main())

    def test_withdrawn_messages_leave_room_for_others(self):
        self.daemon.signal(signal.SIGSTOP)
        for _ in range(150):  # twice the client's memory
            self.assertRaises(canopy.Timeout, self.node.publish_confirmed, "g", bytes(900_000),
                              timeout=0.01)
        self.daemon.signal(signal.SIGCONT)

    def test_closing_does_not_wait_for_a_withdrawn_message(self):
        self.kill_daemon()
        self.assert_fails(Code.TIMED_OUT, WITHDRAWN, self.node.publish_confirmed, "g", timeout=0)
        started = time.monotonic()
        self.node.close(WAIT)
        self.assertLess(time.monotonic() - started, 5)

    def test_a_message_that_the_daemon_may_have_is_not_called_withdrawn(self):
        messages = self.node.subscribe("g")
        self.daemon.signal(signal.SIGSTOP)
        error = self.assert_fails(Code.TIMED_OUT, "timed out", self.node.publish_confirmed, "g",
                                  "sent", timeout=1)
        self.daemon.signal(signal.SIGCONT)
        self.assertNotIn("withdrawn", str(error))
        self.assertEqual(take(messages, 1), [b"sent"])


class Ending(PythonCase):
    def test_no_way_of_ending_hides_a_failed_publish(self):
        daemon = self.start_daemon("a")
        start = "import asyncio, sys, canopy_p2p as c\nat = {'control': sys.argv[1]}\n"
        for status, script in (
                (1, "with c.Node(**at) as n: n.publish('missing'); sys.exit(0)"),
                (3, "with c.Node(**at) as n: n.publish('missing'); sys.exit(3)"),
                (1, "with c.Node(**at) as n, n.batch() as b: b.publish('missing'); sys.exit()"),
                (1, "async def main():\n async with c.AsyncNode(**at) as n:\n"
                    "  await n.publish('missing'); sys.exit(0)\nasyncio.run(main())"),
                (120, "c.Node(**at).publish('missing')"),
                (0, "c.Node(**at).publish('missing', allow_empty=True)")):
            with self.subTest(script):
                self.run_python(start + script, daemon.control, status=status)

    def test_the_later_of_open_and_close_counts(self):
        async def main():
            node = canopy.AsyncNode(control=daemon.control)
            await asyncio.gather(node.open(), node.close())
            with self.assertRaises(canopy.Closed):
                await node.status()
            await node.open()
            await asyncio.gather(node.close(), node.open())
            await node.create("g")
            daemon.signal(signal.SIGSTOP)
            await node.publish("g")
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(node.close(), 0.2)
            daemon.signal(signal.SIGCONT)
            async with node:
                await node.publish_confirmed("g")

        daemon = self.start_daemon("a")
        asyncio.run(main())


class Tokens(PythonCase):
    def subscribe_and_revoke(self):
        self.daemon = self.start_daemon("a")
        self.token_file = self.secret_file("token", TOKENS["publish,watch"])
        node = self.node = self.enterContext(canopy.Node(server=self.daemon.console_url(),
                                             server_token_file=self.token_file))
        messages = node.subscribe("g")
        self.secret_file("a.tokens", f"{TOKENS['admin']} admin\n")
        self.daemon.signal(signal.SIGHUP)
        self.daemon.wait_for_log("refused an HTTP request")
        self.assert_fails(Code.DENIED, "token", node.subscribe, "other")
        return messages

    def test_a_subscription_resumes_when_the_token_file_changes_after_the_revocation(self):
        messages = self.subscribe_and_revoke()
        self.assertTrue(self.daemon.succeeds("publish", "g", "meanwhile", "--allow-empty"))
        self.node.publish("g", "own")
        self.assertRaises(canopy.Timeout, messages.receive, 1.5)
        self.token_file.write_text(TOKENS["admin"])
        self.assertEqual(take(messages, 2), [b"meanwhile", b"own"])

    @full_only
    def test_it_ends_if_the_file_does_not_change(self):
        self.assert_fails(Code.DENIED, "token", self.subscribe_and_revoke().receive, 2 * WAIT)


class SilentServers(PythonCase):
    def test_the_wait_for_a_silent_daemon_is_an_option(self):
        first = self.start_daemon("a")
        second = self.start_daemon("b", "--join", first.peer_address())
        node = self.client(first, second, server_silence_timeout=2)
        time.sleep(3)  # an idle daemon is not silent
        self.assertEqual(node.status()["name"], "a")
        first.signal(signal.SIGSTOP)
        node.publish_confirmed("g", allow_empty=True, timeout=WAIT)
        self.assertEqual(node.status()["name"], "b")
        for wrong in 0.999, "61min", "soon":
            self.assertRaisesRegex(canopy.Error, "silence.timeout", self.client, second,
                                   server_silence_timeout=wrong)

    def check_a_name_whose_first_address_is_silent(self, *flags, **variables):
        if subprocess.run(["unshare", "--map-root-user", "--mount", "true"]).returncode != 0:
            self.skipTest("needs a mount namespace")
        daemon = self.start_daemon("a", "--http-host", "daemons.test", *flags, address="127.0.0.2")
        url = daemon.console_url()
        silent = self.enterContext(socket.create_server(("127.0.0.1", int(url.split(":")[2]))))
        hosts = self.secret_file("hosts", "127.0.0.1 daemons.test\n127.0.0.2 daemons.test\n")
        inside = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                  'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
        url = url.replace("127.0.0.2", "daemons.test")
        variables |= FROM_SOURCE | {"RESOLV_MULTI": "on", "CANOPY_SERVER_TOKEN": TOKENS["admin"]}
        self.assertEqual(self.run_program(*inside, PACKAGE_PYTHON, "-c", STATUS, url, **variables),
                         "a\n")
        self.run_program(*inside, BIN / "canopy", "--server", url, "--timeout", "4s", "status",
                         **variables)
        silent.settimeout(0)
        for _ in "library", "command":
            silent.accept()[0].close()

    def test_the_second_address_of_a_name_is_tried(self):
        self.check_a_name_whose_first_address_is_silent()

    def test_the_second_address_of_a_name_is_tried_with_tls(self):
        certificate, key = self_signed(self.folder / "web.pem", self.folder / "web.key",
                                       hosts="DNS:daemons.test")
        self.check_a_name_whose_first_address_is_silent(
            "--http-certificate", certificate, "--http-key", key, CANOPY_SERVER_CA=str(certificate))


if __name__ == "__main__":
    unittest.main()
