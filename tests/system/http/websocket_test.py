"""The WebSocket protocol, with the websockets library against real daemons."""

import asyncio
import json
import shutil
import signal
import ssl
import time
import unittest
from unittest import mock

from harness.full_run import FULL
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, TOKENS, WebCase, require

websockets = require("websockets")


class Client:
    def __init__(self, socket):
        self.socket = socket

    async def send(self, op, **fields):
        await self.socket.send(json.dumps({"op": op, **fields}))

    async def next(self):
        """An idle subscription can get `skipped` at any time, which only renews its cursor."""
        async with asyncio.timeout(DEADLINE_S):
            while isinstance(frame := await self.socket.recv(), str):
                if (event := json.loads(frame))["event"] != "skipped":
                    return event
        line, _, payload = frame.partition(b"\n")
        return json.loads(line) | {"payload": payload}

    async def call(self, op, **fields):
        await self.send(op, ref="call", **fields)
        answer = await self.next()
        assert answer.get("ref") == "call", answer
        return answer

    async def ok(self, op, **fields):
        answer = await self.call(op, **fields)
        assert answer["event"] == "ok", answer
        return answer

    async def closed(self):
        await asyncio.wait_for(self.socket.wait_closed(), DEADLINE_S)
        return self.socket.close_code


class WebSocket(WebCase, unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a")
        cls.b = cls.start("b", "--join", cls.a.address)

    async def connect(self, peer, token="admin"):
        asyncio.get_running_loop().set_debug(False)
        return Client(await self.enterAsyncContext(websockets.connect(
            f"{peer.url.replace('http', 'ws')}/v1/ws?access_token={TOKENS[token]}", ssl=peer.tls,
            max_size=None, max_queue=1, ping_interval=None)))

    async def test_a_table_is_read_and_changed(self):
        store = self.start("table", *GATEWAY)
        writer, reader = await self.connect(store), await self.connect(store)
        await writer.ok("create", group="t", mode="durable", subjects="t.>", keep_last=True)
        await writer.ok("publish", group="t.a", payload="1", if_position=0)
        refused = await writer.call("publish", group="t.a", payload="2", if_position=0)
        self.assertEqual(refused["cause"], "wrong_last_position")
        await reader.ok("subscribe", group="t", last=True)
        self.assertEqual((await reader.next())["payload"], "1")
        self.assertEqual((await reader.next())["event"], "caught_up")
        await writer.ok("publish", group="t.a", payload="", remove=True)
        self.assertTrue((await reader.next())["removed"])

    async def test_a_stopping_daemon_recalls_work_and_passes_on_what_is_unconfirmed(self):
        leaving = self.start("leaving", "--join", self.a.address)
        first, second = await self.connect(leaving), await self.connect(self.a)
        await first.ok("subscribe", group="recalled", queue_group="w", confirm=True, prefetch=2)
        for job in ("done", "open"):
            self.a.publish("recalled", job)
            self.assertEqual((await first.next())["payload"], job)
        await second.ok("subscribe", group="recalled", queue_group="w", at_most_once=True)
        leaving.process.terminate()
        self.assertEqual(await first.next(), {"event": "recall", "subscription": "recalled"})
        await first.send("confirm", subscription="recalled", count=1)
        await first.send("unsubscribe", subscription="recalled")
        self.assertEqual((await second.next())["payload"], "open")
        # Unread frames would delay the closing. The daemon may exit before it has been answered.
        with self.assertRaises(websockets.ConnectionClosed) as closed:
            while True:
                await first.socket.recv()
        self.assertEqual(closed.exception.rcvd.code, 1001)

    async def test_many_subscriptions_and_unsubscribe(self):
        reader, writer = await self.connect(self.b), await self.connect(self.a)
        for i in range(20):
            await reader.ok("subscribe", group=f"g{i}", subscription=f's"{i}')
        await reader.ok("unsubscribe", subscription='s"0')
        await writer.ok("publish", group="g0", payload="unwanted", allow_empty=True)
        for i in range(1, 20):
            sent = await writer.ok("publish", group=f"g{i}", payload="é", headers={"K": "v"})
            self.assertEqual(await reader.next(), {
                "after": mock.ANY, "event": "message", "subscription": f's"{i}',
                "group": f"g{i}", "id": sent["id"],
                "headers": [{"key": "K", "value": "v"}], "payload": "é"})
        await reader.socket.close()
        self.assertEqual(await reader.closed(), 1000)
        until(lambda: self.b.ok("/v1/status")["subscriptions"] == 0)

    async def test_a_consumer_reads_to_the_end_and_commits(self):
        peer = self.start("consumed", *GATEWAY)
        client = await self.connect(peer, "work")
        subscription = {"group": "g", "consumer": "c", "from": "earliest", "until_end": True}
        self.assertEqual((await client.call("subscribe", **subscription))["error"], "no_such_group")
        self.assertEqual(peer.call("/v1/groups/g/messages", "x")[0], 404)
        peer.cli("create", "g", "--mode", "durable")
        epoch = [peer.publish("g", text) for text in "abc"][0]["epoch"]
        for expected, position in (("abc", 1), ("bc", 3), ("", 3)):
            await client.ok("subscribe", **subscription)
            self.assertEqual([(await client.next())["payload"] for _ in expected], [*expected])
            self.assertEqual(await client.next(), {"event": "ended", "complete": True,
                                                   "after": f"{epoch}-3", "subscription": "g"})
            await client.ok("commit", group="g", consumer="c", position=f"{epoch}-{position}")

    async def test_a_client_resumes_exactly_after_any_message_of_a_batch(self):
        peer = self.start("resuming", *GATEWAY)
        sent = [str(number) for number in range(200)]
        for mode in "best-effort", "ordered", "durable":
            peer.cli("create", mode, "--mode", mode)
            reader = await self.connect(peer)
            await reader.ok("subscribe", group=mode)
            peer.publish(mode, sent[0])
            peer.ok(f"/v1/groups/{mode}/batch",
                    {"messages": [{"payload": text} for text in sent[1:]]})
            events = [await reader.next() for _ in sent]
            for stop in 0, 1, 127, 128, 198:
                again = await self.connect(peer)
                await again.ok("subscribe", group=mode, after=events[stop]["after"])
                self.assertEqual([(await again.next())["payload"] for _ in sent[stop + 1:]],
                                 sent[stop + 1:], mode)

    async def test_subscribers_of_one_batch_keep_their_own_cursors(self):
        peer = self.start("cursors")
        early, late = await self.connect(peer), await self.connect(peer)
        await early.ok("subscribe", group="run")
        time.sleep(0.01)  # a cursor has its subscription's start in milliseconds
        await late.ok("subscribe", group="run")
        peer.ok("/v1/groups/run/batch", {"messages": [{"payload": text} for text in "abc"]})
        for payload in "abc":
            events = [await reader.next() for reader in (early, late)]
            self.assertEqual([event["payload"] for event in events], [payload] * 2)
            self.assertNotEqual(events[0]["after"], events[1]["after"])

    async def test_replays_leave_room_for_a_live_subscription(self):
        peer = self.start("replaying", *GATEWAY)
        peer.cli("create", "log", "--mode", "durable")
        for _ in range(6):
            peer.publish("log", "x" * 10**6)
        client = await self.connect(peer)
        await client.ok("subscribe", group="live", flow="drop")
        others = peer.ok("/v1/status")["subscriptions"]
        for replay in range(40):
            await client.send("subscribe", group="log", subscription=f"r{replay}",
                              **{"from": "earliest"})
        # The daemon may still be making subscriptions of its own.
        until(lambda: peer.ok("/v1/status")["subscriptions"] >= others + 40)
        time.sleep(1)  # the client reads nothing, while the replays fill their queues
        for _ in range(20):
            peer.publish("live", "y" * 20_000, "?ack=members")
        live = []
        while len(live) < 20 and "lost" not in live:
            if (event := await client.next())["subscription"] == "live":
                live.append(event["event"])
        self.assertEqual(live, ["message"] * 20)
        client.socket.transport.abort()

    async def test_a_resumed_subscription_is_told_of_a_restored_durable_group(self):
        peer = self.start("restored", *GATEWAY)
        peer.cli("create", "g", "--mode", "durable")
        peer.cli("backup", self.folder / "backup")
        lost = peer.publish("g", "lost")
        peer.kill()
        shutil.rmtree(self.folder / "restored")
        (self.folder / "backup").rename(self.folder / "restored")
        peer = self.start("restored", *GATEWAY)
        self.assertEqual(peer.publish("g", "new")["position"], lost["position"])
        reader = await self.connect(peer, "watch")
        await reader.ok("subscribe", group="g", after=f"{lost['epoch']}-{lost['position']}")
        self.assertEqual((await reader.next())["cause"], "restored")
        self.assertEqual((await reader.next())["payload"], "new")

    async def test_a_batch_reaches_each_subscriber_in_its_own_form(self):
        forms = [("s", False), ("s", False), ("t", False), ("s", True)]
        clients = [await self.connect(self.b) for _ in forms]
        for client, (name, binary) in zip(clients, forms):
            await client.ok("subscribe", group="forms", subscription=name, binary=binary)
        self.a.ok("/v1/groups/forms/batch", {"messages": [{"payload": str(i)} for i in range(500)]})
        for client, (name, binary) in zip(clients, forms):
            events = [await client.next() for _ in range(500)]
            self.assertEqual([(event["subscription"], event["payload"]) for event in events],
                             [(name, b"%d" % i if binary else str(i)) for i in range(500)])

    async def test_a_log_keeps_the_order_while_access_lists_are_fetched(self):
        peer = self.start("log", *GATEWAY)
        for group in ("kept.0", "kept.1"):
            peer.cli("create", group)
        peer.cli("create", "kept", "--mode", "durable", "--subjects", "kept.*")
        reader, writer = await self.connect(peer), await self.connect(peer)
        await reader.ok("subscribe", group="kept")
        sent = [(f"kept.{number % 4}", str(number)) for number in range(1000)]
        for group, payload in sent:
            await writer.send("publish", group=group, payload=payload, id=payload)
        events = [await reader.next() for _ in sent]
        self.assertEqual([(event["group"], event["payload"]) for event in events], sent)
        again = await writer.ok("publish", group="kept.3", payload="7", id="7")
        self.assertEqual([again["position"], again["duplicate"]], [8, True])
        self.assertEqual((await writer.ok("purge", group="kept", before=11))["removed"], 10)

    async def test_a_pattern(self):
        client = await self.connect(self.b)
        await client.ok("subscribe", group="shop.>", pattern=True)
        await client.send("publish", group="shop.eu.paid", payload="x")
        event = await client.next()
        self.assertEqual((event["subscription"], event["group"]), ("shop.>", "shop.eu.paid"))

    async def test_a_pattern_keeps_the_order_across_many_names(self):
        reader, writer = await self.connect(self.b), await self.connect(self.a)
        await reader.ok("subscribe", group="many.>", pattern=True)
        sent = [(f"many.{number // 3}", str(number)) for number in range(3000 if FULL else 900)]
        for group, payload in sent:
            await writer.send("publish", group=group, payload=payload)
        events = [await reader.next() for _ in sent]
        self.assertEqual([(event["group"], event["payload"]) for event in events], sent)

    async def test_a_key_keeps_to_one_member_of_a_queue_group(self):
        reader, writer = await self.connect(self.b), await self.connect(self.a)
        for name in "abc":
            await reader.ok("subscribe", group="work.*", pattern=True, queue_group="q",
                            at_most_once=True,
                            subscription=name)
        for number in range(600):
            key = str(number % 40)
            await writer.send("publish", group=f"work.{key}", key=key, payload=str(number))
        by_key = {}
        for _ in range(600):
            event = await reader.next()
            by_key.setdefault(event["group"], []).append((event["subscription"], event["payload"]))
        for key in range(40):
            got = by_key[f"work.{key}"]
            self.assertEqual(got, [(got[0][0], str(number)) for number in range(key, 600, 40)])
        self.assertEqual({got[0][0] for got in by_key.values()}, set("abc"))

    async def test_unconfirmed_work_goes_to_another_member(self):
        leaver, other = await self.connect(self.b), await self.connect(self.a)
        await leaver.ok("subscribe", group="tasks", queue_group="q", confirm=True)
        await other.ok("publish", group="tasks", messages=[{"payload": str(n)} for n in range(50)])
        await other.ok("subscribe", group="tasks", queue_group="q", at_most_once=True)
        for _ in range(50):
            await leaver.next()
        self.assertEqual((await leaver.call("confirm", subscription="tasks"))["event"], "error")
        await leaver.ok("confirm", subscription="tasks", count=20)
        await leaver.socket.close()
        self.assertCountEqual([int((await other.next())["payload"]) for _ in range(30)],
                              range(20, 50))

    async def test_named_members_keep_their_keys_on_another_daemon(self):
        writer, owners = await self.connect(self.a), []
        for peer in self.a, self.b:
            reader = await self.connect(peer)
            for name in "xyz":
                await reader.ok("subscribe", group="keyed", queue_group="q", subscription=name,
                                at_most_once=True,
                                name=name)
            for key in map(str, range(40)):
                await writer.send("publish", group="keyed", key=key, payload=key)
            events = [await reader.next() for _ in range(40)]
            owners.append({event["payload"]: event["subscription"] for event in events})
            for name in "xyz":
                await reader.ok("unsubscribe", subscription=name)
        self.assertEqual(*owners)

    async def test_binary_payloads_in_fragments(self):
        client = await self.connect(self.a)
        await client.ok("subscribe", group="b", binary=True)
        for size in [*range(20), *range(65400, 65430), 2**20]:  # around the frame length formats
            payload = (b"\n\xff\0\x88" * size)[:size]
            await client.socket.send([b'{"op": "publish", ', b'"group": "b"}\n' + payload])
            self.assertEqual((await client.next())["payload"], payload)
        await asyncio.wait_for(await client.socket.ping(), DEADLINE_S)

    async def test_pipelined_publishes_keep_their_order(self):
        reader, writer = await self.connect(self.b), await self.connect(self.a)
        await reader.ok("subscribe", group="order")
        count = 6000 if FULL else 1500
        for i in range(0, count, 3):
            await writer.send("publish", group="order", payload=str(i))
            await writer.send("publish", group="order",
                              messages=[{"payload": str(i + 1)}, {"payload": str(i + 2)}])
        await writer.socket.close()
        self.assertEqual([int((await reader.next())["payload"]) for _ in range(count)],
                         list(range(count)))

    async def test_a_waiting_subscriber_slows_the_publisher_and_loses_nothing(self):
        reader, writer = await self.connect(self.a), await self.connect(self.a)
        await reader.ok("subscribe", group="paced", flow="wait", binary=True, name="sluggish")

        async def publish():
            for i in range(120):
                await writer.socket.send(b'{"op":"publish","group":"paced"}\n' + bytes([i]) * 2**20)

        publishing = asyncio.create_task(publish())
        await asyncio.to_thread(
            until, lambda: "sluggish" in str(self.a.ok("/v1/groups/paced/tree")))
        self.assertFalse(publishing.done())
        self.assertEqual([(await reader.next())["payload"][0] for _ in range(120)],
                         list(range(120)))
        await publishing

    async def test_request_reply_and_decline(self):
        client = await self.connect(self.b)
        await client.ok("subscribe", group="rpc", requests=2)
        await client.send("request", ref=7, group="rpc", payload="ping")
        request = await client.next()
        await client.send("reply", subscription="rpc", id=request["id"], payload_base64="/w==")
        answer = await client.next()
        self.assertEqual((answer["ref"], answer["replies"]),
                         (7, [{"peer": "b", "status": 0, "payload_base64": "/w=="}]))
        again = await client.call("reply", subscription="rpc", id=request["id"], payload="")
        self.assertEqual(again["error"], "not_awaited")

        posted = asyncio.create_task(asyncio.to_thread(self.a.ok, "/v1/groups/rpc/requests", "x"))
        await client.ok("reply", subscription="rpc", id=(await client.next())["id"], payload="y")
        self.assertEqual((await posted)["replies"][0]["payload"], "y")

        await client.send("request", group="rpc", payload="", to="all")
        await client.send("decline", subscription="rpc", id=(await client.next())["id"])
        self.assertEqual((await client.next())["error"], "no_member")

    async def test_a_burst_of_requests_waits_in_line(self):
        responder, asker = await self.connect(self.a), await self.connect(self.b)
        await responder.ok("subscribe", group="line", requests=1)
        for number in range(200):
            await asker.send("request", ref=number, group="line", payload=str(number))
        for number in range(200):
            while (request := await responder.next()).get("event") != "message":
                self.assertNotIn("error", request)
            self.assertEqual(request["payload"], str(number))
            await responder.send("reply", subscription="line", id=request["id"], payload="done")
            answer = await asker.next()
            self.assertEqual((answer["ref"], answer["replies"][0]["payload"]), (number, "done"))

    async def test_disconnecting_cancels_the_open_requests(self):
        responder, asker = await self.connect(self.a), await self.connect(self.b)
        await responder.ok("subscribe", group="abandoned", requests=3)
        for _ in range(3):
            await asker.send("request", group="abandoned", payload="", timeout_ms=600_000)
        taken = [(await responder.next())["id"] for _ in range(3)]
        await asker.socket.close()
        ended = [await responder.next() for _ in taken]
        self.assertCountEqual([(event["event"], event["id"]) for event in ended],
                              [("request_ended", request) for request in taken])

    async def test_each_command_needs_its_rights(self):
        self.a.cli("create", "own", "--allow-join", "peer:a", "--allow-publish", "peer:a")
        for token, op, fields, error in [
            ("inspect", "publish", {"payload": ""}, "forbidden"),
            ("inspect", "request", {"payload": ""}, "forbidden"),
            ("inspect", "subscribe", {"requests": 1}, "forbidden"),
            ("inspect", "subscribe", {"anycast": True, "confirm": True}, "forbidden"),
            ("publish", "subscribe", {}, "forbidden"),
            ("admin", "subscribe", {}, "denied"),
            ("admin", "publish", {"payload": ""}, "denied"),
            ("admin", "request", {"payload": ""}, "denied"),
        ]:
            client = await self.connect(self.a, token)
            self.assertEqual((await client.call(op, group="own", **fields))["error"], error)

    async def test_a_bad_command_leaves_the_connection_usable(self):
        client = await self.connect(self.a)
        await client.ok("subscribe", group="g")
        for frame, text in [("", "not JSON"), (b"\xff", "not JSON"), ("1", "object"),
                            ("{}", "'op'"), ('{"op":"x"}', "'op'"), ('{"ref":[]}', "'ref'"),
                            ('{"op":"publish","group":"g"}', "'payload'"),
                            ('{"op":"subscribe","group":"g"}', "already"),
                            ('{"op":"unsubscribe","subscription":"x"}', "does not exist")]:
            await client.socket.send(frame)
            self.assertIn(text, (await client.next())["message"])
        await client.ok("unsubscribe", subscription="g")

    async def test_tls_and_a_revoked_token(self):
        certificate, key = self.certificate(days=1)
        tokens = self.folder / "revocable"
        tokens.write_text(f"{TOKENS['admin']} admin\n")
        peer = self.start("tls", "--http-certificate", certificate, "--http-key", key,
                          "--http-token-file", tokens, tokens=False, ready=False)
        peer.tls = ssl.create_default_context(cafile=certificate)
        until(lambda: peer.call("/readyz")[0] == 200)
        client = await self.connect(peer)
        await client.ok("subscribe", group="g")
        await client.send("publish", group="g", payload="x" * 500000)
        self.assertEqual((await client.next())["payload"], "x" * 500000)
        tokens.write_text("")
        peer.process.send_signal(signal.SIGHUP)
        self.assertEqual(await client.closed(), 1008)

    async def test_close_codes(self):
        peer = self.start("small", "--limit-http-request", "1KiB")
        large, invalid, idle = [await self.connect(peer) for _ in range(3)]
        await large.socket.send("x" * 1025)
        self.assertEqual(await large.closed(), 1009)
        self.assertIn("1024 bytes (--limit-http-request)", large.socket.close_reason)
        invalid.socket.transport.write(b"\x81\x01x")  # not masked
        self.assertEqual(await invalid.closed(), 1002)
        peer.process.terminate()
        self.assertEqual(await idle.closed(), 1001)
        self.assertEqual(peer.process.wait(DEADLINE_S), 0)


if __name__ == "__main__":
    unittest.main()
