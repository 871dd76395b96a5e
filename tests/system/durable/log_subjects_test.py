"""Durable groups with --subjects on real daemons: one log for a family of names."""
import subprocess
import unittest

from durable_case import Follower, Peers, numbers, publish, take
from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S


class Subjects(Peers, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store, self.plain = self.peer("store", gateway=True, data=True), self.peer("plain")

    def create(self, name="g", subjects="o.>", *more):
        self.plain.cli("create", name, "--mode", "durable", "--subjects", subjects, *more)

    def token(self, name):
        path = self.folder / name
        path.write_text(name.ljust(32, "0") + "\n")
        path.chmod(0o600)
        return path

    def test_matching_messages_are_stored_with_their_names_and_still_delivered(self):
        exact = Follower(self, self.store, "exact", "o.eu")
        self.create()
        everything = Follower(self, self.store, "everything", "--pattern", ">")
        worker = Follower(self, self.plain, "worker", "--pattern", "o.*", "--queue-group", "q")
        reader = Follower(self, self.plain, "reader", "g")
        self.assertIn("stored in g at #1", self.plain.cli("publish", "o.eu", 1, "--header", "k=v"))
        self.assertEqual(self.store.query("publish", "o.us", 2)["stored_in"], "g")
        publish(self.plain, numbers(3, 4000), group="o.eu")
        self.assertFalse(self.plain.query("publish", "other", "4001")["stored"])
        self.assertEqual(self.plain.query("publish", "g", "direct")["position"], 4001)
        for follower, expected in [(exact, ["1", *numbers(3, 4000)]), (worker, numbers(1, 4000)),
                                   (everything, [*numbers(1, 4001), "direct"]),
                                   (reader, [*numbers(1, 4000), "direct"])]:
            self.wait(lambda: len(follower.payloads()) >= len(expected))
            self.assertEqual(follower.payloads(), expected)
        events = reader.events()[1:]
        self.assertEqual([event["position"] for event in events], [*range(1, 4002)])
        self.assertEqual([events[i]["group"] for i in (0, 1, 2, -1)], ["o.eu", "o.us", "o.eu", "g"])
        self.assertIn("'v'", str(events[0]["headers"]))
        self.assertEqual(take(self.store, 2, "--from", 4000), ["o.eu", "4000", "g", "direct"])
        self.assertIn("subject    o.>", self.store.cli("history", "g"))

    def test_consumers_and_bridges_filter_by_name(self):
        self.create()
        self.store.create("eu.fifo")
        self.store.cli("bridge", "add", "g", "eu.fifo", "--filter", "o.eu.*")
        for number, name in enumerate(["o.eu.a", "o.us.a", "o.eu.b", "o.us.b", "o.eu.c"]):
            publish(self.plain, numbers(10 * number + 1, 10 * number + 10), group=name)
            if number == 2:
                self.restart(self.store)
        expected = numbers(1, 10) + numbers(21, 30) + numbers(41, 50)
        words = ["--from", 1, "--consumer", "c", "--filter", "o.eu.*", "--raw"]
        self.assertEqual(take(self.plain, 15, *words) + take(self.store, 15, *words), expected)
        self.wait(lambda: self.store.depth("eu.fifo") == 30)
        (bridge,) = self.store.query("bridge", "list")["bridges"]
        self.assertEqual([bridge["group"], bridge["filter"], bridge["lost"]], ["g", "o.eu.*", 0])
        (first,) = self.store.receive("eu.fifo", MessageAttributeNames=["All"], VisibilityTimeout=0,
                                      MaxNumberOfMessages=1)
        self.assertEqual(first["MessageAttributes"]["canopy.group"]["StringValue"], "o.eu.a")
        self.assertEqual(self.store.take_all("eu.fifo"), expected)
        self.assertIn("no bridge", self.store.cli("bridge", "remove", "g", "eu.fifo", status=1))
        self.store.cli("bridge", "remove", "g", "eu.fifo", "--filter", "o.eu.*")

    def test_filtered_readers_move_past_what_they_skip(self):
        self.create()
        self.store.create("rare")
        self.store.cli("bridge", "add", "g", "rare", "--filter", "o.rare")
        reader = Follower(self, self.plain, "reader", "g", "--consumer", "c", "--filter", "o.rare")
        self.spawn(
            self.plain.client("join", "g", "--consumer", "e", "--from", 1,
                              "--exec", "true", "--filter", "o.rare"),
            stderr=subprocess.DEVNULL)
        publish(self.plain, ["1"], group="o.rare")
        for last in (501, 1001):  # the bridge has passed the first 500 long before the purge
            publish(self.plain, numbers(1, 500), group="o.common")
            self.wait(lambda: list(self.plain.query("history", "g")["consumers"].values())
                      == [last] * 3)  # the bridge is a consumer too
        self.plain.cli("purge", "g", "--before", 502)
        self.restart(self.store)
        publish(self.plain, ["2"], group="o.rare")
        self.wait(lambda: self.store.depth("rare") == 2 and len(reader.payloads()) >= 2)
        self.assertEqual(reader.payloads(), ["1", "2"])
        self.assertEqual(self.store.query("bridge", "list")["bridges"][0]["lost"], 0)

    def test_a_publisher_can_require_storage(self):
        self.create()
        Follower(self, self.plain, "live", "--pattern", ">")
        for name in ("g", "o.a"):
            self.assertIn("stored", self.plain.cli("publish", name, "x", "--require-storage"))
        words = ["publish", "other", "x", "--require-storage"]
        self.assertIn("was not stored", self.plain.cli(*words, status=1))
        self.assertIn("cannot be combined", self.plain.cli(*words, "--allow-empty", status=2))

    def test_join_says_when_it_creates_a_consumer(self):
        self.create()
        publish(self.plain, numbers(1, 3))
        first, second = (
            subprocess.run(self.plain.client("join", "g", "--consumer", "c", "--until-end"),
                           capture_output=True, text=True, check=True).stderr for _ in range(2))
        self.assertRegex(first, "created the consumer 'c' of g, starting at #1")
        self.assertNotIn("created", second)

    def test_an_error_names_the_log(self):
        self.create("g", "o.>", "--allow-publish", f"token:{self.token('writer')}")
        self.assertRegex(self.plain.cli("publish", "o.a", "x", status=1),
                         "not stored in 'g'.*denied")
        self.plain.cli("publish", "o.a", "x", "--token-file", self.token("writer"))

    def test_a_log_captures_only_the_groups_that_its_token_may_join(self):
        secret, writer = self.token("secret"), self.token("writer")
        self.plain.cli("create", "o.early", "--allow-join", f"token:{secret}")
        self.create()
        self.create("trusted", "o.*", "--token-file", secret)
        self.plain.cli("create", "o.peers", "--allow-join", "peer:store",
                       "--allow-join", "peer:plain")
        self.plain.cli("create", "o.late")
        self.plain.cli("create", "o.closed", "--allow-publish", f"token:{writer}")
        self.store.cli("publish", "o.late", "open")
        self.plain.cli("access", "o.late", "--allow-join", f"token:{secret}")
        for name in ("o.early", "o.peers", "o.late"):
            self.store.cli("publish", name, name)
        self.assertIn("denied", self.store.cli("publish", "o.closed", "refused", status=1))
        self.store.cli("publish", "o.closed", "end", "--token-file", writer)
        # A reader with the token is shown all that was captured, and others only open groups.
        replay = ("--from", 1, "--raw")
        self.assertEqual(take(self.plain, 2, *replay, "--token-file", secret), ["open", "end"])
        self.assertEqual(take(self.plain, 4, *replay, "--token-file", secret, group="trusted"),
                         ["open", "o.early", "o.late", "end"])
        self.assertEqual(take(self.plain, 1, *replay, group="trusted"), ["end"])

    def test_a_publish_waits_for_an_absent_gateway_although_it_has_a_subscriber(self):
        self.create()
        live = Follower(self, self.plain, "live", "--pattern", "o.*")
        self.store.process.terminate()
        self.store.process.wait(DEADLINE_S)
        late = self.peer("late")
        publisher = self.spawn(late.client("publish", "o.a", "x"), stdout=subprocess.PIPE)
        self.wait(lambda: "x" in live.payloads())
        self.assertIsNone(publisher.poll())
        self.restart(self.store)
        self.assertIn("stored in g at #1", publisher.communicate(timeout=DEADLINE_S)[0])

    def test_the_subjects_hold_from_the_first_moment_after_a_restart_and_end_with_the_log(self):
        self.create("g", "o.>", "--allow-manage", f"token:{self.token('manager')}")
        self.plain.kill()
        self.restart(self.store)
        self.assertEqual(self.store.query("publish", "o.a", "x")["position"], 1)
        self.store.cli("delete", "g", "--token-file", self.token("manager"))
        self.assertIn("no such group", self.store.cli("publish", "o.a", "x", status=1))

    def test_mistakes_are_explained(self):
        for words, text in [(["--subjects", "a.>"], "--mode durable"),
                            (["--mode", "durable", "--subjects", "a.>.b"], "invalid --subjects"),
                            (["--mode", "durable", "--subjects", "a.*,"], "invalid --subjects"),
                            (["--mode", "durable", "--subjects", ",".join(numbers(1, 17))], "16")]:
            self.assertIn(text, self.plain.cli("create", "g", *words, status=2))
        self.assertIn("empty segment", self.plain.cli("join", "g", "--filter", "a..b", status=2))
        self.create("g", "o.*.paid,p.>")
        for pattern, warns in [("typo.>", True), ("o.*", True), ("o.eu.paid.>", True), ("p", True),
                               ("*.eu.*", False), ("o.>", False), ("p.a.b", False), ("g", False)]:
            result = subprocess.run(
                self.plain.client("join", "g", "--filter", pattern, "--until-end"),
                capture_output=True, text=True)
            self.assertEqual((result.returncode, "matches no message" in result.stderr), (0, warns))


class RestrictedCreators(Peers, ClusterCase):
    def test_the_subjects_of_a_log_count_as_created(self):
        option = ("--group-creators", "peer:a")
        a, b = self.peer("a", *option, gateway=True, data=True), self.peer("b", *option)
        a.cli("create", "g", "--mode", "durable", "--subjects", "o.>")
        self.assertEqual([peer.query("publish", "o.eu", 1)["position"] for peer in (a, b)], [1, 2])
        exact = Follower(self, b, "exact", "o.us")
        pattern = Follower(self, b, "pattern", "--pattern", "o.*")
        for name in ("o.us", "o.eu"):
            a.cli("publish", name, name, "--require-storage")
        self.wait(lambda: exact.payloads() == ["o.us"] and pattern.payloads() == ["o.us", "o.eu"])
        self.assertIn("no such group", b.cli("publish", "other", "x", status=1))
        self.assertIn("no such group", b.cli("join", "other", status=1))


if __name__ == "__main__":
    unittest.main()
