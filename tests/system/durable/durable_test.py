"""Durable groups on real daemons: replay, consumers, retention, access, bridges and crashes."""
import concurrent.futures
import datetime
import json
import pathlib
import shutil
import subprocess
import unittest

from durable_case import Follower, Peers, numbers, publish, take
from harness.full_run import FULL
from support.cluster_case import ClusterCase, PostgresCase
from support.waiting import DEADLINE_S


class Embedded(Peers, ClusterCase):
    def pair(self, *settings):
        store, plain = self.peer("store", gateway=True, data=True), self.peer("plain")
        plain.cli("create", "g", "--mode", "durable", *settings)
        return store, plain

    def test_replay_starts_where_asked_and_continues_live(self):
        store, plain = self.pair()
        publish(plain, numbers(1, 3000))
        middle = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(milliseconds=1)
        self.assertEqual(store.query("tree", "g")["mode"], "durable")
        self.assertEqual(store.query("publish", "g", 3001, "--header", "k=v")["position"], 3001)
        for start, first in [("earliest", 1), (1500, 1500), ("1h", 1), (middle.isoformat(), 3001)]:
            self.assertEqual(take(plain, 3002 - first, "--from", start), numbers(first, 3001))
        self.assertEqual(take(plain, 1, "--last"), ["3001"])
        self.assertIn("beyond", plain.cli("join", "g", "--from", 3003, status=1))
        live = Follower(self, store, "live", "g")
        replay = Follower(self, plain, "replay", "g", "--from", "earliest")
        publish(plain, numbers(3002, 6000), "--require", 2)
        for follower, first in [(live, 3002), (replay, 1)]:
            self.wait(lambda: "6000" in follower.payloads())
            self.assertEqual(follower.payloads(), numbers(first, 6000))
        self.assertEqual([event["position"] for event in replay.events()[1:]], [*range(1, 6001)])
        self.assertIn('"v"', json.dumps(replay.events()[3001]["headers"]))

    def test_a_stalled_subscriber_neither_loses_messages_nor_delays_the_publisher(self):
        store, plain = self.pair()
        lines = numbers(1, 20000, 1000) + numbers(1, 3, 2**20)
        stalled = self.spawn(plain.client("join", "g", "--count", len(lines), "--flow", "wait"),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertIn("joined g, durable", stalled.stderr.readline())
        publish(store, lines)
        self.assertTrue(stalled.communicate(timeout=DEADLINE_S)[0].split() == lines)

    def test_a_stream_that_the_gateway_passes_on_reaches_members_and_patterns(self):
        relay = ("--relay", "always")
        store = self.peer("store", *relay, gateway=True, data=True)
        others = [self.peer(name, *relay) for name in ("a", "b", "c")]
        store.cli("create", "g", "--mode", "durable")
        followers = [Follower(self, peer, f"member-{index}", "g")
                     for index, peer in enumerate([store, *others])]
        followers.append(Follower(self, store, "pattern", "--pattern", "*"))
        lines = numbers(1, 900, 1000)
        for index, peer in enumerate(others):
            publish(peer, lines[300 * index:300 * (index + 1)], "--require", 4)
        for follower in followers:
            self.wait(lambda: lines[-1] in follower.payloads())
            self.assertTrue(follower.payloads() == lines)

    def test_a_consumer_continues_through_any_peer(self):
        store, plain = self.pair()
        publish(plain, numbers(1, 500), "--ack", "none")
        for peer, first in [(plain, 1), (store, 151), (plain, 301)]:
            self.assertEqual(take(peer, 150, "--consumer", "c", "--from", "earliest"),
                             numbers(first, first + 149))
        self.assertIn("c: at #450, 50 behind", plain.cli("history", "g"))
        self.assertEqual(plain.query("history", "g", "--forget", "c")["consumers"], {})

    def test_expired_positions_are_reported_as_a_gap(self):
        store, plain = self.pair("--max-size", "3KiB")
        for line in numbers(1, 10, 1000):
            plain.cli("publish", "g", line)
        result = plain.try_cli("--json", "join", "g", "--from", 2, "--count", 1)
        self.assertEqual(result.returncode, 1)
        _, gap, message = map(json.loads, result.stdout.splitlines())
        self.assertEqual([gap["first"], gap["last"], gap["cause"], message["position"]],
                         [2, 7, "expired", 8])
        store.cli("create", "brief", "--mode", "durable", "--max-age", "200ms")
        publish(store, numbers(1, 5), group="brief")
        self.wait(lambda: store.query("history", "brief")["first"] == 6)
        self.assertIn("5 messages lost",
                      plain.cli("join", "brief", "--from", 1, "--fail-on-loss", status=1))

    def test_access_lists_apply_to_replay_and_deletion_removes_the_log(self):
        secret = self.folder / "secret"
        secret.write_text("0123456789abcdef0123456789abcdef\n")
        secret.chmod(0o600)
        token = ["--token-file", secret]
        store, plain = self.pair("--allow-join", f"token:{secret}",
                                 "--allow-publish", f"token:{secret}")
        publish(plain, ["one"], *token)
        member = Follower(self, plain, "member", "g", "--from", 1, *token)
        for peer in (plain, store):
            for words in (["join", "g", "--from", 1], ["history", "g"], ["publish", "g", "two"]):
                self.assertIn("denied", peer.cli(*words, status=1))
        self.wait(member.payloads)
        plain.cli("delete", "g")
        self.assertEqual(member.process.wait(DEADLINE_S), 1)
        self.assertEqual(member.payloads(), ["one", "detached"])
        self.assertIn("no such group", plain.cli("publish", "g", "x", *token, status=1))
        store.cli("create", "g", "--mode", "durable")
        publish(plain, ["new"])
        self.assertEqual(take(plain, 1, "--from", "earliest"), ["new"])
        store.cli("delete", "g")
        store.cli("create", "g", "--mode", "ordered")
        publish(plain, ["not stored"])

    def test_patterns_and_requests_work_and_only_one_gateway_keeps_the_log(self):
        store, plain = self.pair()
        other = self.peer("other", gateway=True, data=True)
        store.cli("create", "a.b", "--mode", "durable")
        self.assertTrue(other.query("create", "a.b", "--mode", "durable")["existed"])
        pattern = Follower(self, plain, "pattern", "--pattern", "a.*")
        for number, peer in enumerate((other, store, plain), 1):
            self.assertEqual(peer.query("publish", "a.b", number)["position"], number)
        self.wait(lambda: pattern.payloads() == numbers(1, 3))
        self.spawn(plain.client("reply", "g", "--exec", "cat"), stdout=subprocess.DEVNULL)
        self.wait(lambda: other.succeeds("request", "g", "x", "--all"))
        self.assertEqual(other.query("history", "g")["last"], 0)

    def test_definitions_apply_at_once_if_the_gateway_was_not_among_their_replicas(self):
        store = self.peer("store", gateway=True, data=True)
        self.create_definitions(store)
        store.kill()
        data = pathlib.Path(store.command[store.command.index("--data") + 1])
        shutil.rmtree(data / "groups")
        # This file may lack the deletion, which only the tombstone in groups/ would restore.
        (data / "names.log").unlink()
        self.restart(store)
        self.check_definitions(store)

    def test_creating_a_group_again_while_its_gateway_is_away_makes_no_second_log(self):
        store, plain = self.pair()
        publish(plain, ["1"])
        other = self.peer("other", gateway=True, data=True)
        store.process.terminate()
        store.process.wait(DEADLINE_S)
        again = self.spawn(other.client("create", "g", "--mode", "durable"),
                           stdout=subprocess.DEVNULL)
        self.assertRaises(subprocess.TimeoutExpired, again.wait, 1.5)
        self.restart(store)
        self.assertEqual(again.wait(DEADLINE_S), 0)
        self.assertEqual(other.query("publish", "g", 2)["position"], 2)

    def test_mistakes_are_explained(self):
        peer = self.peer("memory", gateway=True)
        self.assertIn("--data", peer.cli("create", "g", "--mode", "durable", status=1))
        self.assertFalse(peer.query("create", "g")["existed"])
        self.assertIn("mode", peer.cli("join", "g", "--from", "earliest", status=1))
        self.assertIn("no such group", peer.cli("join", "unknown", "--from", "earliest", status=1))
        for start in ("0", "yesterday", "2030-02-30", "9" * 30):
            self.assertIn("give earliest", peer.cli("join", "g", "--from", start, status=2))
        self.assertIn("--mode durable", peer.cli("create", "h", "--max-age", "1d", status=2))

    def test_kills_of_the_owner_the_root_and_subscribers_lose_nothing(self):
        source = self.peer("source", data=True)
        owner = self.peer("owner", gateway=True, data=True)
        root, reader = self.peer("root"), self.peer("reader", gateway=True, data=True)
        group = next(name for name in numbers(1, 999)
                     if not root.query("route", "--group", name)["hops"])
        owner.cli("create", group, "--mode", "durable")
        reader.create("copy.fifo")
        reader.cli("bridge", "add", group, "copy.fifo")
        steady = Follower(self, reader, "steady", group)
        runs = [Follower(self, source, "run", group, "--consumer", "c")]
        share, kills = (600, 50) if FULL else (200, 3)
        lines = numbers(1, share * kills)
        for kill, first in enumerate(range(0, len(lines), share)):
            publisher = self.spawn(source.client("publish", group, "--lines"),
                                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
            victim = (owner, root, reader)[kill % 3]
            for index, line in enumerate(lines[first:first + share]):
                print(line, file=publisher.stdin, flush=True)
                if index == 0:
                    self.wait(lambda: source.query("history", group)["last"] > first)
                if index == share // 2:
                    victim.kill()
                    runs[-1].process.kill()
            publisher.stdin.close()
            self.restart(victim)
            self.assertEqual(publisher.wait(DEADLINE_S), 0)
            runs.append(Follower(self, source, f"run{kill}", group, "--consumer", "c"))

        self.assertEqual(source.query("history", group)["last"], len(lines))
        self.wait(lambda: lines[-1] in steady.payloads())
        self.assertEqual(steady.payloads(), lines)
        self.wait(lambda: source.query("history", group)["consumers"].get("c") == len(lines))
        self.assertEqual({line for run in runs for line in run.payloads()}, set(lines))
        self.wait(lambda: reader.depth("copy.fifo") >= len(lines))
        self.assertEqual(reader.take_all("copy.fifo"), lines)


class OnPostgres(Peers, PostgresCase):
    def test_a_group_survives_a_drain_a_takeover_and_the_loss_of_every_peer(self):
        a, b = self.start_pair()
        plain = self.peer("plain")
        a.cli("storage", "add", "old", self.cluster.url(self.new_database()), "--partitions", 1)
        a.cli("storage", "weight", "default", 0)
        a.cli("create", "g", "--mode", "durable", "--allow-publish", "peer:plain")
        follower = Follower(self, plain, "follower", "g")
        publish(plain, numbers(1, 100))
        self.assertEqual(take(b, 40, "--from", 1, "--consumer", "c"), numbers(1, 40))
        a.cli("storage", "weight", "default", 1)
        a.cli("storage", "rm", "old", status=1)
        drain = self.spawn(a.client("storage", "drain", "old"), stdout=subprocess.DEVNULL)
        last = 100
        while drain.poll() is None:
            publish(plain, numbers(last + 1, last := last + 10))
        self.assertEqual(drain.returncode, 0)
        a.cli("storage", "rm", "old")
        a.kill()
        publish(plain, numbers(last + 1, last := last + 10))
        self.wait(lambda: str(last) in follower.payloads())
        self.assertEqual(follower.payloads(), numbers(1, last))

        b.kill()
        plain.kill()
        fresh = self.start("fresh")
        self.assertEqual(take(fresh, last - 40, "--consumer", "c"), numbers(41, last))
        self.assertIn("denied", fresh.cli("publish", "g", "x", status=1))

    def test_definitions_apply_before_the_partitions_have_been_taken_over(self):
        a = self.start("a")
        self.create_definitions(a)
        self.gateways.pop("a").kill()
        fresh = self.peer("fresh", *self.arguments, "--storage-forward-only", gateway=True)
        self.assertEqual(fresh.query("access", "g")["mode"], "durable")
        self.assertIn("denied", fresh.cli("join", "closed", status=1))
        self.start("owner")
        self.check_definitions(fresh)

    def test_changes_of_a_definition_wait_for_a_slow_database(self):
        a = self.start("a")
        a.cli("create", "g", "--mode", "durable")
        copies = "select * from canopy.definition"
        stall = "begin; lock canopy.definition in exclusive mode; select pg_sleep(3.5); commit"
        locks = ("select 1 from pg_locks where relation = 'canopy.definition'::regclass "
                 "and mode = 'ExclusiveLock' and granted")
        for change in (["access", "g", "--allow-join", "peer:nobody"], ["delete", "g"]):
            with self.subTest(change[0]), concurrent.futures.ThreadPoolExecutor() as pool:
                before = self.sql(copies)
                stalled = pool.submit(self.sql, stall)
                self.wait(lambda: self.sql(locks) or stalled.done())
                a.cli(*change)
                self.assertNotEqual(self.sql(copies), before)
                stalled.result()

    def test_lost_copies_of_definitions_are_written_again(self):
        a = self.start("a")
        self.create_definitions(a)
        copies = "select * from canopy.definition order by id"
        before = self.sql(copies)
        self.assertEqual(len(before.splitlines()), 2)
        a.process.terminate()
        a.process.wait(DEADLINE_S)
        self.sql("drop table canopy.definition")
        self.start("b")
        self.wait(lambda: self.sql(copies) == before)

    def test_repeating_an_interrupted_creation_completes_it(self):
        plain = self.peer("plain", data=True)
        a = self.start("a")
        group = next(name for name in numbers(1, 999)
                     if not plain.query("route", "--group", name)["hops"])
        create = ["create", group, "--mode", "durable"]
        self.sql("alter table canopy.entry add constraint stuck check (false) not valid")
        self.spawn(a.client(*create), stderr=subprocess.DEVNULL)
        self.wait(lambda: plain.succeeds("access", group))
        a.kill()
        self.sql("alter table canopy.entry drop constraint stuck")
        b = self.start("b")
        self.assertIn("ring --forget a", b.cli(*create, status=1))
        b.cli("ring", "--forget", "a")
        self.assertTrue(b.query(*create)["existed"])
        self.assertEqual(plain.query("publish", group, "x")["position"], 1)


if __name__ == "__main__":
    unittest.main()
