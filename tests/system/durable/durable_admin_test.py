"""Managing durable groups: retention, purging, takeover by create, and the causes of errors."""
import datetime
import json
import pathlib
import shutil
import subprocess
import time
import unittest

from durable_case import Follower, Peers, numbers, publish, take
from support.cluster_case import ClusterCase, PostgresCase
from support.waiting import DEADLINE_S

DAY_MS = 86_400_000
# The numbers of canopy::errc.
NO_SUCH_GROUP, UNSUPPORTED, NO_STORAGE, BAD_POSITION = 5, 20, 32, 33


def run(peer, *words):
    return subprocess.run(peer.client("--json", *words), capture_output=True, text=True,
                          timeout=DEADLINE_S, check=False)


def replay(peer, count, *more):
    result = peer.try_cli("--json", "join", "g", "--count", count, *more)
    events = [json.loads(line) for line in result.stdout.splitlines()[1:]]
    assert result.returncode == any(event["event"] == "gap" for event in events), result
    return events


def iso(unix_ms):
    return datetime.datetime.fromtimestamp(unix_ms / 1000, datetime.timezone.utc).isoformat()


def stop(peer):
    peer.process.terminate()
    peer.process.wait(DEADLINE_S)


class Managing(Peers):
    """The cases for both kinds of store. `plain` manages the group g."""

    def pair(self, *settings):
        store, plain = self.start_store(), self.peer("plain")
        plain.cli("create", "g", "--mode", "durable", *settings)
        return store, plain

    def refusal(self, peer, *words):
        """Returns the error's number, cause and text."""
        result = run(peer, *words)
        self.assertEqual(result.returncode, 1, result)
        answer = json.loads(result.stdout.splitlines()[-1])
        if "event" in answer:
            return answer["error"], answer.get("cause"), answer["text"]
        return answer["error"]["code"], answer["error"].get("cause"), answer["error"]["message"]

    def test_a_purge_is_exact_keeps_consumers_and_survives_a_restart(self):
        store, plain = self.pair()
        publish(plain, numbers(1, 100))
        self.assertEqual(take(plain, 10, "--consumer", "c", "--from", 1), numbers(1, 10))
        self.assertEqual(plain.cli("purge", "g", "--before", 41),
                         "removed 40 messages; #41 to #100 remain\n")
        self.assertIn("c: at #10, 60 behind, 30 expired unread", plain.cli("history", "g"))
        self.assertIn("denied", store.cli("purge", "g", status=1))
        self.assertEqual(self.refusal(plain, "purge", "g", "--before", 102)[0], BAD_POSITION)
        self.assertEqual(self.refusal(plain, "purge", "g", "--before", "2999-01-31")[:2],
                         (BAD_POSITION, "future_time"))
        stop(store)
        self.restart(store)
        self.assertEqual(take(plain, 60, "--from", "earliest"), numbers(41, 100))
        gap, message = replay(plain, 1, "--consumer", "c")
        self.assertEqual((gap["first"], gap["last"], message["payload"]), (11, 40, "41"))

        live = Follower(self, plain, "live", "g")
        before = time.time()
        publish(plain, ["101"])
        stored = replay(plain, 1, "--from", 101)[0]["stored_at_ms"]
        self.assertTrue(before - 0.05 <= stored / 1000 <= time.time() + 0.05, (before, stored))
        self.assertEqual(plain.query("purge", "g", "--before", iso(stored))["removed"], 60)
        purged = plain.query("purge", "g")
        self.assertEqual((purged["removed"], purged["first"], purged["last"]), (1, 102, 101))
        history = plain.query("history", "g")
        self.assertEqual((history["bytes"], history["consumers"], history["lag"]),
                         (0, {"c": 41}, {"c": {"behind": 0, "expired": 60}}))
        self.assertEqual(plain.query("publish", "g", "102")["position"], 102)
        self.wait(lambda: live.payloads() == ["101", "102"])

    def test_retention_changes_at_once_and_spares_the_newest_batch(self):
        store, plain = self.pair("--max-age", "2d")
        for line in numbers(1, 5, 1000):
            plain.cli("publish", "g", line)
        take(plain, 1, "--consumer", "c", "--from", 1)
        self.assertIn("denied", store.cli("retention", "g", "--max-size", 1, status=1))
        self.assertEqual(plain.cli("retention", "g", "--max-size", "3KiB").split()[-1], "3KiB")
        history = plain.query("history", "g")
        self.assertEqual([history[name] for name in ("first", "max_age_ms", "consumers")],
                         [3, 2 * DAY_MS, {"c": 1}])
        plain.cli("publish", "g", "x" * 5000)
        self.assertEqual(plain.query("history", "g")["first"], 6)
        self.assertEqual(take(plain, 1, "--from", "earliest"), ["x" * 5000])
        self.assertEqual(plain.query("retention", "g", "--max-age", "1ms")["max_size"], 3072)
        self.assertEqual(plain.query("history", "g")["first"], 7)
        plain.cli("retention", "g", "--max-age", 0, "--max-size", 1)
        publish(plain, lines := numbers(1, 500, 50))
        self.assertEqual(take(plain, 1, "--last"), lines[-1:])
        plain.cli("retention", "g", "--max-size", 0)
        stop(store)
        self.restart(store)
        history = plain.query("history", "g")
        self.assertEqual((history["max_age_ms"], history["max_size"]), (0, 0))

    def test_a_peer_does_not_wait_for_a_gateway_that_has_restarted(self):
        store, plain = self.pair()
        publish(plain, ["1"])
        stop(store)
        self.restart(store)
        self.wait(lambda: store.succeeds("history", "g"))
        # A call to the former process would be given up after 2 s.
        self.assertEqual(plain.query("--timeout", 1.9, "publish", "g", 2)["position"], 2)
        plain.cli("--timeout", 1.9, "create", "h", "--mode", "durable")


class Embedded(Managing, ClusterCase):
    def start_store(self):
        return self.peer("store", gateway=True, data=True)

    def test_create_takes_over_from_subscribers_patterns_and_bridges(self):
        store, plain = self.start_store(), self.peer("plain")
        store.create("copy.fifo")
        store.cli("bridge", "add", "o.durable", "copy.fifo")
        pattern = Follower(self, plain, "pattern", "--pattern", "o.>")
        for mode in ("durable", "ordered"):
            group = f"o.{mode}"
            member = Follower(self, plain, mode, group)
            publish(store, ["early"], group=group)
            for words in (["delete", group], ["access", group, "--allow-join", "peer:plain"]):
                code, cause, text = self.refusal(store, *words)
                self.assertEqual((code, cause), (NO_SUCH_GROUP, "only_subscribers"))
                self.assertRegex(text, "only through its subscribers.*canopy tree")
                self.assertNotIn("no such group", text)
            self.assertFalse(store.query("create", group, "--mode", mode)["existed"])
            self.assertEqual(plain.query("publish", group, "late")["position"], 1)
            self.wait(lambda: member.payloads() == ["early", "late"])
            later = Follower(self, plain, f"later-{mode}", group)
            self.assertEqual(later.events()[0]["mode"], mode)
        self.wait(lambda: sorted(pattern.payloads()) == ["early", "early", "late", "late"])
        publish(plain, numbers(1, 50), group="o.durable")
        self.assertEqual(take(plain, 1, "--from", "earliest", group="o.durable"), ["late"])
        self.wait(lambda: store.depth("copy.fifo") >= 52)
        self.assertEqual(store.take_all("copy.fifo"), ["early", "late", *numbers(1, 50)])

    def test_those_who_subscribed_before_the_create_resume_after_their_last_message(self):
        store, plain = self.start_store(), self.peer("plain")
        store.create("copy.fifo")
        store.cli("bridge", "add", "g", "copy.fifo")
        member = Follower(self, plain, "member", "g")
        store.cli("create", "g", "--mode", "durable")
        publish(store, numbers(1, 10))
        self.wait(lambda: len(member.payloads()) == 10 and store.depth("copy.fifo") == 10)
        store.cli("purge", "g")
        plain.kill()
        self.restart(store)
        publish(store, ["11"])
        self.restart(plain)
        self.wait(lambda: "11" in member.payloads() and store.depth("copy.fifo") == 11)
        self.assertEqual(member.payloads(), numbers(1, 11))
        (bridge,) = store.query("bridge", "list")["bridges"]
        self.assertEqual([bridge["lost"], bridge["duplicates"]], [0, 0])

    def test_create_fails_if_a_given_setting_differs(self):
        store, _ = self.pair("--max-size", "1MiB", "--allow-join", "peer:plain")
        create = ["create", "g", "--mode", "durable"]
        store.cli(*create, "--max-size", "1MiB", "--flow", "auto")
        for *setting, text in (("--max-age", "90d", "maximum age"), ("--flow", "drop", "flow"),
                               ("--max-size", "0", "maximum size"),
                               ("--allow-join", "anyone", "access list")):
            self.assertIn(f"exists with another {text}", store.cli(*create, *setting, status=1))
        kept = store.query(*create)
        self.assertEqual((kept["max_age_ms"], kept["max_size"]), (0, 1 << 20))

    def test_a_time_that_has_not_come_is_awaited_briefly_or_refused(self):
        _, plain = self.pair()
        publish(plain, ["old"])
        for more in ([], ["--consumer", "new"]):
            self.assertEqual(self.refusal(plain, "join", "g", "--from", "2999-01-31", *more)[:2],
                             (BAD_POSITION, "future_time"))
        self.assertEqual(plain.query("history", "g")["consumers"], {})
        take(plain, 1, "--from", 1, "--consumer", "known")
        start = int(time.time() * 1000) + 700
        reader = self.spawn(plain.client("join", "g", "--from", iso(start), "--count", 1),
                            stdout=subprocess.PIPE)
        last = 1
        while reader.poll() is None:
            last = plain.query("publish", "g", last + 1)["position"]
        due = [message["payload"] for message in
               replay(plain, last - 1, "--consumer", "known", "--from", "2999-01-31")
               if message["stored_at_ms"] >= start]
        self.assertEqual(reader.stdout.read().split(), due[:1])

    def test_mistakes_name_their_cause(self):
        store, plain = self.pair()
        plain.cli("delete", "g")
        for words in (["join", "g"], ["join", "g", "--consumer", "c"], ["history", "g"],
                      ["delete", "g"], ["access", "g"], ["purge", "g"]):
            code, cause, text = self.refusal(store, *words)
            self.assertEqual((code, cause), (NO_SUCH_GROUP, "deleted"), words)
            self.assertRegex(text, "it was deleted.*canopy create")
        plain.cli("create", "g", "--mode", "ordered")
        for words in (["join", "g", "--from", 1], ["history", "g"], ["purge", "g"],
                      ["retention", "g", "--max-age", "1d"]):
            code, cause, text = self.refusal(plain, *words)
            self.assertEqual((code, cause), (UNSUPPORTED, "not_durable"), words)
            self.assertRegex(text, "mode is ordered.*from.*--mode durable")
        for words in (["retention", "g"], ["retention", "g", "--max-age", "-1d"],
                      ["purge", "g", "--before", "earliest"], ["purge", "g", "--before", ""]):
            self.assertIn("give", plain.cli(*words, status=2))
        store.create("jobs")
        self.assertRegex(run(store, "bridge", "add", "orders.*", "jobs").stderr,
                         "no wildcard.*--subjects")
        self.assertEqual(store.query("bridge", "list")["bridges"], [])

    def test_a_gateway_that_is_away_or_has_lost_its_data_is_named(self):
        def finding(peer):
            result = run(peer, "doctor")
            return [one["remedy"] for one in json.loads(result.stdout)["findings"]
                    if one["check"] == "durable"]

        store, plain = self.pair()
        publish(plain, ["1"])
        self.assertEqual(finding(plain), [])
        stop(store)
        self.assertRegex(finding(plain)[0], "gateway 'store' must be running.*canopy delete")
        code, cause, text = self.refusal(plain, "create", "g", "--mode", "durable")
        self.assertEqual((code, cause), (NO_STORAGE, "gateway_away"))
        self.assertIn("'store'", text)

        shutil.rmtree(pathlib.Path(store.command[store.command.index("--data") + 1]))
        store.command += ["--join", plain.peer_address()]
        self.restart(store)
        for peer, words in [(plain, ["publish", "g", "x"]), (store, ["history", "g"]),
                            (plain, ["create", "g", "--mode", "durable"])]:
            code, cause, text = self.refusal(peer, "--timeout", 10, *words)
            self.assertEqual((code, cause), (NO_STORAGE, "log_missing"), words)
            self.assertRegex(text, "gateway 'store' is running.*canopy delete.*canopy create")
        self.assertIn("does not have the group", finding(store)[0])
        plain.cli("delete", "g")
        plain.cli("create", "g", "--mode", "durable")
        self.assertEqual((plain.query("publish", "g", "x")["position"], finding(plain)), (1, []))


class OnPostgres(Managing, PostgresCase):
    def start_store(self):
        store = self.peer("store", *self.arguments, gateway=True)
        self.wait(store.is_ready)
        return store


if __name__ == "__main__":
    unittest.main()
