"""Event streams that resume or replay."""
import unittest

from harness.full_run import FULL
from support.waiting import until
from support.web_case import GATEWAY, WebCase, group_path

UNKNOWN_LOSS = {"event": "lost", "count": 0, "cause": "not_subscribed"}


class Resume(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start("b", "--join", cls.a.address)

    def resume(self, peer, group, after, query=""):
        return self.events(peer, group, query, headers={"Last-Event-ID": after})

    def test_a_refused_replay_creates_no_group(self):
        for query in ("from=earliest", "consumer=c", "until_end"):
            self.assert_refused(self.b.call(group_path("none", f"events?{query}")), 404, "no such")
            self.assert_refused(self.a.call(group_path("none", "messages"), "x"), 404, "no such")

    def test_resuming_a_deleted_log_is_refused_for_good(self):
        self.a.cli("create", "deleted", "--mode", "durable")
        stream = self.events(self.b, "deleted")
        self.a.cli("delete", "deleted")
        self.assertEqual(stream.next()["error"], "no_such_group")
        status, _ = self.b.call(group_path("deleted", "events"),
                                headers={"Last-Event-ID": stream.last_id})
        self.assertEqual(status, 404)

    def test_a_position_that_was_never_issued_is_an_unknown_loss(self):
        self.a.cli("create", "prices", "--mode", "ordered")
        for peer in (self.a, self.b):
            for ahead in (1, 999):
                sent = self.a.publish("prices", "old", "?ack=members")
                epoch, position = sent["epoch"], sent["position"]
                stream = self.resume(peer, "prices", f"{epoch}-{position + ahead}")
                self.assertEqual(stream.next(), UNKNOWN_LOSS)
                self.assertEqual(stream.last_id, f"{epoch}-{position}")
                self.a.publish("prices", "live")
                self.assertEqual(stream.next()["payload"], "live")
        stream = self.resume(self.b, "prices", f"{epoch + 2**40}-1")
        self.assertEqual(stream.next()["event"], "gap")
        self.a.publish("prices", "live")
        self.assertEqual(stream.next()["payload"], "live")

    def test_a_cursor_resumes_a_best_effort_group_or_a_pattern_at_any_daemon(self):
        for name, query in ("live.x", "?cursor=true"), ("live.*", "?cursor=true&pattern=true"):
            stream = self.events(self.a, name, query)
            self.b.publish("live.x", "seen")
            self.assertEqual(stream.next()["payload"], "seen")
            stream.close()
            for peer, text in (self.a, "1"), (self.b, "2"):
                peer.publish("live.x", text)
            stream = self.resume(self.b, name, stream.last_id, query)
            self.b.publish("live.x", "3")
            self.assertCountEqual([stream.next().get("payload") for _ in range(3)], "123")
            stream.close()
        damaged = self.b.call(group_path("live.x", "events?after=0-1.x"))
        self.assert_refused(damaged, 400, "damaged cursor")

    def test_last_event_id_as_a_parameter_overrides_after(self):
        self.a.cli("create", "polyfill", "--mode", "durable")
        epoch = [self.a.publish("polyfill", text) for text in "1234"][0]["epoch"]
        both = f"?after={epoch}-1&lastEventId={epoch}-2"
        for stream, expected in [(self.events(self.b, "polyfill", both), "3"),
                                 (self.resume(self.b, "polyfill", f"{epoch}-3", both), "4"),
                                 (self.events(self.b, "polyfill", "?from=1&lastEventId="), "1")]:
            self.assertEqual(stream.next()["payload"], expected)

    def test_the_last_message_follows_a_loss_and_nothing_else(self):
        keeper = self.events(self.a, "gauge")
        self.a.publish("gauge", "old")
        keeper.next()
        stream = self.events(self.b, "gauge", "?last=true")
        self.assertEqual(stream.next()["payload"], "old")
        stream.close()
        self.a.publish("gauge", "current", "?ack=members")
        resumed = self.resume(self.b, "gauge", stream.last_id, "?last=true")
        self.assertEqual(resumed.next()["payload"], "current")
        without_cursor = stream.last_id.partition(".")[0]
        resumed = self.resume(self.b, "gauge", without_cursor, "?last=true")
        self.assertEqual(resumed.next(), UNKNOWN_LOSS)
        last = resumed.next()
        self.assertEqual((last["payload"], last["last"]), ("current", True))
        current = self.resume(self.b, "gauge", resumed.last_id, "?last=true")
        self.a.publish("gauge", "live")
        self.assertEqual(current.next()["payload"], "live")

    def test_an_ordered_group_gives_the_last_message_only_if_it_replays_none(self):
        self.a.cli("create", "level", "--mode", "ordered")
        keeper = self.events(self.b, "level")
        epoch = [self.a.publish("level", text) for text in "123"][0]["epoch"]
        self.assertEqual([keeper.next()["payload"] for _ in range(3)], ["1", "2", "3"])
        replayed = self.resume(self.b, "level", f"{epoch}-1", "?last=true")
        streams = [self.resume(self.b, "level", after, "?last=true")
                   for after in (f"{epoch}-99", f"{epoch + 2**40}-1")]
        for stream, report in zip(streams, ("lost", "gap")):
            self.assertEqual([stream.next()["event"], stream.next()["payload"]], [report, "3"])
        self.a.publish("level", "4")
        self.assertEqual([replayed.next()["payload"] for _ in range(3)], ["2", "3", "4"])
        self.assertEqual([stream.next()["payload"] for stream in streams], ["4", "4"])

    @unittest.skipUnless(FULL, "the history lasts 30 s")
    def test_the_last_message_follows_the_gap_of_an_expired_history(self):
        self.a.cli("create", "slow", "--mode", "ordered")
        self.events(self.b, "slow")
        epoch = [self.a.publish("slow", text) for text in "12"][0]["epoch"]

        def expired():
            stream = self.resume(self.b, "slow", f"{epoch}-1", "?last=true")
            return stream if stream.next()["event"] == "gap" else stream.close()

        last = until(expired).next()
        self.assertEqual((last["payload"], last["last"]), ("2", True))

    def test_until_end_closes_the_stream(self):
        self.a.cli("create", "log", "--mode", "durable")
        epoch = [self.a.publish("log", text) for text in "12"][0]["epoch"]
        stream = self.events(self.b, "log", "?from=earliest&until_end=true&announce=true")
        self.a.publish("log", "late")
        self.assertEqual((stream.next(), stream.last_id), ({"event": "subscribed"}, f"{epoch}-0"))
        self.assertEqual([stream.next()["payload"] for _ in range(2)], ["1", "2"])
        self.assertEqual(stream.next(), {"event": "ended", "complete": True, "after": f"{epoch}-2"})
        self.assertEqual(stream.response.read(), b"")


if __name__ == "__main__":
    unittest.main()
