"""Durable groups through the HTTP API."""
import asyncio
import json
import shutil
import time
import unittest

from support.waiting import DEADLINE_S
from support.web_case import GATEWAY, TOKENS, WebCase, group_path, require

websockets = require("websockets")


class Durable(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)

    def test_a_consumer_replays_commits_and_resumes(self):
        self.a.ok(group_path("g", "create") + "?mode=durable&max_age=2d", "")
        self.assertEqual([self.a.publish("g", text)["position"] for text in "abc"], [1, 2, 3])
        stream = self.events(self.a, "g", "?from=earliest&consumer=c")
        self.assertEqual(stream.next()["payload"], "a")
        commit = group_path("g", "commit") + "?consumer=c&position="
        self.a.ok(commit + stream.last_id, "", token="work")
        self.assert_refused(self.a.call(commit + stream.last_id + "0", ""), 400, "position")
        stream.next()
        stream.close()
        self.assertEqual(self.events(self.a, "g", "?consumer=c").next()["payload"], "b")
        resumed = self.events(self.a, "g", "?from=1", headers={"Last-Event-ID": stream.last_id})
        self.assertEqual(resumed.next()["payload"], "c")
        history = self.a.ok(group_path("g", "history"))
        self.assertEqual([history["last"], history["max_age_ms"], history["consumers"]],
                         [3, 172_800_000, {"c": 1}])
        self.a.ok(group_path("g", "forget") + "?consumer=c", "")
        self.assertEqual(self.a.ok(group_path("g", "history"))["consumers"], {})

    def test_event_streams_are_told_of_a_restore_and_continue_with_the_new_messages(self):
        peer = self.start("restored", *GATEWAY)
        peer.cli("create", "g", "--mode", "durable")
        stream = self.events(peer, "g")
        peer.publish("g", "kept")
        peer.cli("backup", self.folder / "backup")
        peer.publish("g", "lost")
        self.assertEqual([stream.next()["payload"] for _ in range(2)], ["kept", "lost"])
        peer.kill()
        shutil.rmtree(self.folder / "restored")
        (self.folder / "backup").rename(self.folder / "restored")
        peer = self.start("restored", *GATEWAY)
        self.assertEqual([peer.publish("g", text)["position"] for text in "ab"], [2, 3])
        resumed = self.events(peer, "g", headers={"Last-Event-ID": stream.last_id})
        self.assertEqual(resumed.last_id, stream.last_id)
        self.assertEqual(resumed.next(), {"event": "lost", "count": 1, "cause": "restored"})
        again = self.events(peer, "g", headers={"Last-Event-ID": resumed.last_id})
        for events in (resumed, again):
            self.assertEqual([events.next()["payload"] for _ in range(2)], ["a", "b"])
        commit = group_path("g", "commit") + "?consumer=c&position="
        self.assert_refused(peer.call(commit + stream.last_id, ""), 400, "position")

    def test_a_token_that_may_only_watch_cannot_touch_consumers(self):
        self.a.cli("create", "watched", "--mode", "durable")
        self.a.publish("watched", "a")
        stream = self.events(self.a, "watched", "?from=1", token="watch")
        self.assertEqual(stream.next()["payload"], "a")
        for route, body in [("events?consumer=c", None),
                            (f"commit?consumer=c&position={stream.last_id}", "")]:
            self.assert_refused(self.a.call(group_path("watched", route), body, token="watch"),
                                403, "work right")
        self.assertEqual(self.a.ok(group_path("watched", "history"))["consumers"], {})

    def test_an_id_is_stored_once_also_within_a_batch(self):
        self.a.cli("create", "once", "--mode", "durable")
        self.assertNotIn("duplicate", self.a.publish("once", "a", "?id=a"))
        self.assertTrue(self.a.publish("once", "a", "?id=a")["duplicate"])
        self.assert_refused(self.a.call(group_path("once", "messages") + "?id=a", "other"), 409,
                            "another message")
        messages = [{"payload": text, "id": text} for text in "babc"] + [{"payload": "d"}]
        results = self.a.ok(group_path("once", "batch"), {"messages": messages})["results"]
        self.assertEqual([(one["position"], "duplicate" in one) for one in results],
                         [(2, False), (1, True), (2, True), (3, False), (4, False)])
        stream = self.events(self.a, "once", "?from=1")
        self.assertEqual([stream.next()["payload"] for _ in range(4)], [*"abcd"])
        for route, body, text in [("batch?id=x", {"messages": messages}, "its own"),
                                  ("messages?id=" + "x" * 1025, "a", "1024"),
                                  ("messages?id=x&to=one", "a", "stored")]:
            self.assert_refused(self.a.call(group_path("once", route), body), 400, text)

    def test_a_filtered_stream_of_a_log_with_subjects_resumes(self):
        self.a.ok(group_path("shop", "create") + "?mode=durable&subjects=shop.*,cart.*", "")
        self.assertEqual(self.a.ok(group_path("shop", "history"))["subjects"], ["cart.*", "shop.*"])
        for name in ("shop.a", "cart.a", "shop.b", "shop.c", "cart.b"):
            self.assertEqual(self.a.publish(name, "x")["stored_in"], "shop")
        stream = self.events(self.a, "shop", "?from=1&filter=shop.*")
        events = [stream.next(), stream.next()]
        self.assertEqual([(one["group"], one["position"]) for one in events],
                         [("shop.a", 1), ("shop.b", 3)])
        first = stream.last_id
        self.assertEqual(stream.next()["position"], 4)
        self.assertEqual(stream.next(ignored=None),
                         {"event": "skipped", "after": first[:-1] + "5"})
        resumed = self.events(self.a, "shop", headers={"Last-Event-ID": first})
        self.assertEqual([resumed.next()["group"] for _ in range(2)], ["shop.c", "cart.b"])
        self.assert_refused(self.a.call(group_path("shop", "events?filter=a..b")), 400, "filter")

    def test_clients_cannot_write_to_a_log_with_the_rights_of_the_daemon(self):
        self.a.cli("create", "own", "--mode", "durable", "--subjects", "own.*",
                   "--allow-publish", "peer:a")
        self.assert_refused(self.a.call(group_path("own.x", "messages"), "x"), 403, "in 'own'")

    def test_a_replay_has_the_time_that_a_live_stream_of_the_same_message_lacked(self):
        async def over_websocket():
            url = f"ws://127.0.0.1:{self.a.port}/v1/ws?access_token={TOKENS['work']}"
            async with websockets.connect(url) as socket:
                await socket.send(json.dumps({"op": "subscribe", "group": "timed", "from": "1"}))
                while "payload" not in (event := json.loads(await socket.recv())):
                    self.assertNotIn("error", event)
                return event

        self.a.cli("create", "timed", "--mode", "durable")
        live = self.events(self.a, "timed")
        before = time.time()
        self.a.publish("timed", "a")
        after = time.time()
        self.assertEqual(live.next()["payload"], "a")
        stored = self.events(self.a, "timed", "?from=earliest").next()["stored_at_ms"]
        self.assertTrue(before - 0.05 <= stored / 1000 <= after + 0.05, (before, stored, after))
        event = asyncio.run(asyncio.wait_for(over_websocket(), DEADLINE_S))
        self.assertEqual(event["stored_at_ms"], stored)

    def test_a_publish_can_require_storage(self):
        async def over_websocket():
            url = f"ws://127.0.0.1:{self.a.port}/v1/ws?access_token={TOKENS['admin']}"
            async with websockets.connect(url) as socket:
                await socket.send(json.dumps({"op": "publish", "group": "unkept", "payload": "x",
                                              "require_storage": True}))
                while "error" not in (event := json.loads(await socket.recv())):
                    pass
                return event

        self.a.cli("create", "kept", "--mode", "durable")
        self.a.cli("create", "unkept")
        kept, unkept = (group_path(name, "messages") + "?require_storage=true"
                        for name in ("kept", "unkept"))
        self.assertEqual(self.a.ok(kept, "x")["position"], 1)
        self.assert_refused(self.a.call(unkept, "x"), 503, "was not stored")
        self.assert_refused(self.a.call(kept + "&ack=none", "x"), 400, "require_storage")
        self.assertEqual(asyncio.run(asyncio.wait_for(over_websocket(), DEADLINE_S))["cause"],
                         "not_stored")

    def test_errors_keep_their_status_and_name_their_cause(self):
        self.a.cli("create", "sorted", "--mode", "ordered")
        for group in ("gone", "log"):
            self.a.cli("create", group, "--mode", "durable")
        self.a.cli("delete", "gone")
        self.events(self.a, "joined")
        for group, route, expected, text in [
                ("gone", "events", (404, "no_such_group", "deleted"), "canopy create"),
                ("gone", "events?from=1", (404, "no_such_group", "deleted"), "canopy create"),
                ("gone", "history", (404, "no_such_group", "deleted"), "canopy create"),
                ("joined", "delete", (404, "no_such_group", "only_subscribers"), "canopy tree"),
                ("sorted", "events?from=1", (400, "unsupported", "not_durable"), "is ordered"),
                ("joined", "purge", (400, "unsupported", "not_durable"), "is best-effort"),
                ("a.*", "events?pattern=true&from=1", (400, "unsupported", "live_only"), "`from`"),
                ("log", "events?from=2999-01-31", (400, "bad_position", "future_time"), "future")]:
            status, error = self.a.call(group_path(group, route),
                                        "" if route in ("delete", "purge") else None)
            self.assertEqual((status, error["error"], error.get("cause")), expected, route)
            self.assertIn(text, error["message"])

    def test_the_513th_consumer_is_told_not_to_retry(self):
        self.a.cli("create", "crowded", "--mode", "durable")
        epoch = self.a.publish("crowded", "a")["epoch"]
        commit = group_path("crowded", "commit") + f"?position={epoch}-1&consumer="
        for number in range(512):
            self.a.ok(commit + str(number), "")
        for path, body in [(commit + "new", ""),
                           (group_path("crowded", "events?consumer=x"), None)]:
            with self.a.open(path, body) as response:
                error = json.load(response)
                self.assertEqual((response.status, error["error"], error["cause"]),
                                 (429, "limit", "too_many_consumers"))
                self.assertRegex(error["message"], "512 consumers.*--forget")
                self.assertNotIn("Retry-After", response.headers)

    def test_the_hidden_queue_of_a_log_cannot_be_addressed(self):
        self.a.cli("create", "hidden", "--mode", "durable")
        name = "0" * 40
        self.assert_refused(self.a.call("/v1/gateway/PurgeQueue?region=durable%2Fgroups",
                                        {"QueueUrl": name}), 400, "region")
        url = f"http://localhost/queue/durable%2Fgroups/000000000000/{name}"
        self.assertIn("InvalidAddress",
                      str(self.a.call("/v1/gateway/PurgeQueue", {"QueueUrl": url})))
        self.assertNotEqual(
            self.a.try_cli("queue", "ls", "--region", "durable/groups").returncode, 0)

    def test_clients_do_not_inherit_the_rights_of_the_daemon(self):
        self.a.cli("create", "closed", "--mode", "durable", "--allow-join", "peer:a")
        for route, body in [("events?from=1", None), ("history", None),
                            ("commit?consumer=c&position=1-0", ""), ("forget?consumer=c", "")]:
            self.assertEqual(self.a.call(group_path("closed", route), body)[0], 403)


if __name__ == "__main__":
    unittest.main()
