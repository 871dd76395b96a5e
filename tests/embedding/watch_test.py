"""The mapping of a group with keep_last, in Python and C++, and its events over HTTP."""

import asyncio
import contextlib
import json
import queue
import subprocess
import time
import unittest
import urllib.request

from embedding_case import examples
from harness.paths import BIN, MANUAL
from harness.waiting import wait_until
from python_case import STORAGE, TOKENS, WAIT, PythonCase, canopy

Code = canopy.Code


class Watches(PythonCase):
    def setUp(self):
        super().setUp()
        self.daemon = self.start_daemon("a", *STORAGE)
        self.admin = self.client(self.daemon)
        self.admin.create("flags", mode="durable", subjects="flags.>", keep_last=True, max_size=1)
        for data in "off", "on":
            self.admin.publish_confirmed("flags.checkout", data)

    def check_changes(self, node):
        changes = queue.Queue()
        flags = self.enterContext(node.watch("flags", on_change=lambda *each: changes.put(each)))
        self.assertEqual((dict(flags), flags.is_current), ({"flags.checkout": b"on"}, True))
        _, position = flags.entry("flags.checkout")
        self.assert_fails(Code.CONFLICT, "position", node.publish_confirmed, "flags.checkout", "x",
                          if_position=position - 1)
        node.publish_confirmed("flags.checkout", "off", if_position=position)
        self.assertEqual(changes.get(timeout=WAIT), ("flags.checkout", b"off"))
        node.publish_confirmed("flags.checkout", remove=True)
        self.assertEqual(changes.get(timeout=WAIT), ("flags.checkout", None))
        self.assertEqual((flags.entry("flags.checkout"), len(flags)), ((None, 0), 0))
        return flags

    def test_a_client_follows_the_changes_until_the_group_is_deleted(self):
        flags = self.check_changes(self.admin)
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            self.assertTrue(self.daemon.succeeds("delete", "flags"))
            wait_until(lambda: any("stale" in line for line in logs.output), "the warning")
        self.assertEqual((flags.is_current, flags.error.code), (False, Code.NO_SUCH_GROUP))

    def test_a_peer_is_not_current_without_its_log(self):
        flags = self.check_changes(self.enterContext(canopy.Node(join=self.daemon.peer_address())))
        self.admin.close()
        self.daemon.kill()
        wait_until(lambda: not flags.is_current, "the outage to show")

    def test_any_subscription_is_told_of_an_outage(self):
        states = []
        node = self.enterContext(canopy.Node(control=self.daemon.control))
        told = node.subscribe("news", on_sync=states.append)
        logged = node.subscribe("other")

        def await_state(subscription, state):
            def has_state():
                with contextlib.suppress(canopy.Timeout, canopy.Lost):
                    subscription.receive(timeout=0)
                return subscription.state == state
            wait_until(has_state, state)

        self.admin.close()
        self.daemon.kill()
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            await_state(logged, "daemon_unreachable")
        self.assertIn("other: out of touch", "".join(logs.output))
        await_state(told, "daemon_unreachable")
        self.daemon.start()
        await_state(told, "caught_up")
        self.assertEqual(states, ["daemon_unreachable", "caught_up"])

    def test_a_message_has_its_id_and_storage_time(self):
        printed = self.daemon.query("publish", "flags", "x")["id"]
        with self.admin.subscribe("flags", last=True, filter="flags") as values:
            message = values.receive(WAIT)
        self.assertEqual(message.id, "{publisher}-{incarnation}-{sequence}".format(**printed))
        self.assertLess(abs(message.stored_at.timestamp() - time.time()), 600)

    def test_many_names_and_a_filter(self):
        for number in range(20_000):
            self.admin.publish(f"flags.{number % 2}.{number % 10_000}", str(number))
        self.admin.flush()
        with self.client(self.daemon, rights="watch").watch("flags", "flags.1.*") as odd:
            self.assertEqual(odd, {f"flags.1.{number}": b"%d" % (number + 10_000)
                                   for number in range(1, 10_000, 2)})
        self.assertFalse(odd.is_current)

    def test_it_needs_a_group_with_the_table(self):
        self.admin.create("plain", mode="durable")
        self.assert_fails(Code.UNSUPPORTED, "--keep-last", self.admin.watch, "plain")
        self.assert_fails(Code.NO_SUCH_GROUP, "missing", self.admin.watch, "missing")

    def test_asyncio_gets_the_changes_in_its_loop(self):
        async def follow():
            changes = asyncio.Queue()
            async with canopy.AsyncNode(control=self.daemon.control) as node:
                flags = await node.watch("flags", on_change=lambda *each: changes.put_nowait(each))
                await node.publish_confirmed("flags.search", "on")
                return await asyncio.wait_for(changes.get(), WAIT), len(flags)

        self.assertEqual(asyncio.run(follow()), (("flags.search", b"on"), 2))

    def test_an_event_stream_resumes_after_its_position_has_expired(self):
        def read(query):
            url = f"{self.daemon.console_url()}/v1/groups/flags/events?last=true&until_end=true"
            request = urllib.request.Request(url + query, headers={
                "Authorization": "Bearer " + TOKENS["watch"]})
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            lines = direct.open(request, timeout=WAIT).read().decode().splitlines()
            events = [json.loads(line[6:]) for line in lines if line.startswith("data: ")]
            return events, [line[4:] for line in lines if line.startswith("id: ")][-1]

        events, after = read("")
        self.assertEqual([each.get("payload", each["event"]) for each in events],
                         ["on", "caught_up", "ended"])
        self.admin.publish_confirmed("flags.checkout", remove=True)
        for data in "123":
            self.admin.publish_confirmed("flags.search", data)
        events, _ = read("&after=" + after)
        summary = [(each["event"], each.get("group"), each.get("removed")) for each in events]
        self.assertEqual(summary,
                         [("behind", None, None), ("message", "flags.checkout", True),
                          ("message", "flags.search", None), ("caught_up", None, None),
                          ("ended", None, None)])

    def test_the_examples_of_the_guide(self):
        token = self.secret_file("app.token", TOKENS["watch"])
        script, = examples("docs/configuration.md", "python")
        script = script.replace("https://host1:7480", self.daemon.console_url())
        self.assertEqual(self.run_python(script.replace("app.token", str(token))),
                         "checkout is open\n")
        excerpt, = examples("docs/configuration.md", "cpp")
        self.assertIn(excerpt, (MANUAL / "docs/examples/embedding/feature_flags.cpp").read_text())
        command = [BIN / "feature_flags_example", self.daemon.console_url(), token]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as program:
            self.assertEqual(program.stdout.readline(), "flags.checkout: on\n")
            self.admin.publish_confirmed("flags.checkout", remove=True)
            self.assertEqual(program.stdout.readline(), "flags.checkout: removed\n")
            self.assertEqual((program.communicate(timeout=WAIT)[0], program.returncode), ("", 0))


if __name__ == "__main__":
    unittest.main()
