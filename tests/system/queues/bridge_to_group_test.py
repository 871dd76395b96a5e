"""A queue feeds a group, and keeps each message until the group has acknowledged it."""
import signal
import subprocess
import unittest

from bridge_case import BridgeCase, bridge, column, message_at, publish
from support.cluster_case import PostgresCase, redrive_to

LARGE_BATCHES = ["--sqs-batch-entries", 1000]
NOBODY = "no subscriber or log has got the message, so it waits in the queue"


def fill(gateway, queue, count, message_groups=5):
    """Sends numbers, which take turns among the message groups of a FIFO queue."""
    for first in range(0, count, 1000):
        entries = [{"Id": str(number), "MessageBody": str(number)}
                   | ({"MessageGroupId": str(number % message_groups)} if ".fifo" in queue else {})
                   for number in range(first, min(first + 1000, count))]
        assert not gateway.call("SendMessageBatch", queue, Entries=entries).get("Failed")


def stored(daemon, group):
    return daemon.cli("join", group, "--until-end", "--raw").split()


def waiting(gateway, queue):
    names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    found = gateway.call("GetQueueAttributes", queue, AttributeNames=names)["Attributes"]
    return sum(map(int, found.values()))


class FeedingCase(BridgeCase):
    def feed(self, gateway, queue, group="g"):
        gateway.cli("bridge", "add", queue, f"group:{group}")

    def subscribe(self, daemon, *words):
        """Returns the subscriber's process, and a function that gives its lines so far."""
        path = self.folder / f"subscriber-{len(list(self.folder.iterdir()))}"
        with path.open("w") as out, path.with_suffix(".err").open("w") as errors:
            process = self.enterContext(
                subprocess.Popen(daemon.client("join", *words, "--raw"), stdout=out, stderr=errors))
        self.addCleanup(process.kill)
        self.wait(lambda: "joined" in path.with_suffix(".err").read_text(), "the subscriber")
        return process, lambda: path.read_text().split()

    def wait_until_empty(self, gateway, queue):
        self.wait(lambda: waiting(gateway, queue) == 0, f"{queue} to be empty")

    def wait_for_problem(self, gateway, text):
        self.wait(lambda: text in gateway.cli("bridge", "list"), f"the problem '{text}'")

    def assert_each_once(self, bodies, count):
        self.assertEqual(len(bodies), count)
        self.assertEqual(set(map(int, bodies)), set(range(count)))

    def assert_in_order(self, bodies, message_groups=5):
        for group in range(message_groups):
            numbers = [int(body) for body in bodies if int(body) % message_groups == group]
            self.assertTrue(numbers == sorted(numbers), f"message group {group} is reordered")

    def kill_in_mid_stream(self, gateway, arrived):
        self.wait(lambda: arrived() > 1000, "the first messages")
        print(f"killing the gateway after {arrived()} messages")
        gateway.kill()


class Feeding(FeedingCase):
    def setUp(self):
        super().setUp()
        self.a = self.start("a", *LARGE_BATCHES, data=True)
        self.a.create("q")

    def test_a_queue_feeds_a_durable_group_until_the_bridge_is_removed(self):
        a = self.a
        a.cli("create", "g", "--mode", "durable")
        fill(a, "q", 2000)
        self.assertRegex(a.cli("bridge", "add", "q", "group:g"), r"bridged http.*/q to group:g\n")
        self.wait_until_empty(a, "q")
        self.assert_each_once(stored(a, "g"), 2000)
        self.assertEqual(a.cli("bridge", "list").splitlines()[1].split(),
                         ["q", "group:g", "2000", "0", "0", "0", "0", "0", "running"])
        self.assertEqual(column(a, "direction"), ["to_group"])
        self.assertEqual(a.counters()["bridge.sent"], 2000)

        self.assertEqual(a.stop(), 0)
        a.start()
        a.send("q", "2000")
        self.wait(lambda: column(a, "sent") == [2001])
        self.assertIn("no bridge from g to q", a.cli("bridge", "remove", "g", "q", status=1))
        self.assertEqual(a.cli("bridge", "remove", "q", "group:g"),
                         "removed the bridge from q to group:g\n")
        a.send("q", "stays")
        self.assertEqual(a.take_all("q"), ["stays"])
        self.assert_each_once(stored(a, "g"), 2001)

    def test_attributes_become_headers_and_payloads_are_decoded(self):
        a = self.a
        a.create("q.fifo")
        a.cli("create", "g", "--mode", "durable")
        self.feed(a, "q.fifo")
        a.send("q.fifo", "text", MessageGroupId="order-7",
               MessageAttributes={"n": {"DataType": "Number", "StringValue": "5"}})
        message = message_at(a, "g", 1)
        self.assertEqual({header["key"]: header["value"] for header in message["headers"]},
                         {"n": "5", "canopy-key": "order-7"})
        a.cli("bridge", "add", "source", "q.fifo")
        publish(a, "source", b"\x00\xff")
        result = subprocess.run(a.client("join", "g", "--from", 2, "--count", 1, "--raw"),
                                capture_output=True, check=True)
        self.assertEqual(result.stdout.rstrip(b"\n"), b"\x00\xff")

    def test_messages_wait_for_any_kind_of_subscriber_and_make_no_dead_letters(self):
        a, b = self.a, self.start("b", arguments=[])
        a.cli("create", "created")
        a.cli("create", "ordered", "--mode", "ordered")
        for group, words in {"plain": ["plain"], "created": ["created"], "ordered": ["ordered"],
                             "p.x": ["p.*", "--pattern"],
                             "jobs": ["jobs", "--queue-group", "w", "--at-most-once"]}.items():
            with self.subTest(group):
                queue = group.replace(".", "") + ".fifo"
                a.create("dead.fifo")
                a.create(queue, RedrivePolicy=redrive_to("dead.fifo"))
                fill(a, queue, 1000)
                self.feed(a, queue, group)
                self.wait_for_problem(a, NOBODY)
                self.assertEqual(waiting(a, queue), 1000)
                _, lines = self.subscribe(b, *words)
                self.wait(lambda: len(set(lines())) == 1000, "all messages")
                self.assert_in_order(dict.fromkeys(lines()))
                self.wait_until_empty(a, queue)
                self.wait(lambda: NOBODY not in a.cli("bridge", "list"))
                self.assertEqual(waiting(a, "dead.fifo"), 0)

    def test_messages_wait_while_the_group_is_deleted(self):
        a = self.a
        a.cli("create", "g", "--mode", "durable")
        a.cli("delete", "g")
        a.send("q", "kept")
        self.feed(a, "q")
        self.wait_for_problem(a, "deleted")
        self.assertEqual(column(a, "backlog"), [1])
        self.wait(lambda: "'q' to the group 'g'" in a.problems().get(("bridge", "warning"), ""))
        a.cli("create", "g", "--mode", "durable")
        self.wait_until_empty(a, "q")
        self.assertEqual(stored(a, "g"), ["kept"])

    def test_a_new_queue_of_the_same_name_has_no_bridge(self):
        a = self.a
        a.send("q", "old")
        self.feed(a, "q")
        self.wait_for_problem(a, NOBODY)
        a.call("DeleteQueue", "q")
        a.create("q")
        a.cli("create", "g", "--mode", "durable")
        a.send("q", "new")
        self.assertEqual(column(a, "queue"), [])
        self.assertEqual([one["Body"] for one in a.receive("q", WaitTimeSeconds=20)], ["new"])
        self.assertNotIn("new", stored(a, "g"))

    def test_wrong_bridges_are_refused(self):
        a = self.a
        a.cli("topic", "create", "t")
        self.feed(a, "q")
        self.feed(a, "q")
        for words, text in ((["q", "group:other"], "already feeds the group g"),
                            (["missing", "group:g"], "there is no queue missing"),
                            (["topic:t", "group:g"], "canopy topic subscribe"),
                            (["q", "group:a.*"], "no wildcard"),
                            (["q", "group:g", "--by-key"], "for a bridge from a group"),
                            (["q", "group:g", "--filter", "a"], "for a bridge from a group"),
                            (["q", "group:g", "--from", 1], "for a bridge from a group")):
            self.assertIn(text, a.cli("bridge", "add", *words, status=1))
        self.assertIn("not a valid group name", a.cli("bridge", "add", "q", "group:", status=2))
        self.assertEqual(column(a, "queue"), ["q"])


class Refusals(FeedingCase):
    def test_a_restricted_group_needs_the_token(self):
        presented, wanted = self.folder / "presented", self.folder / "wanted"
        presented.write_text("a token that the group does not know")
        a = self.start("a", "--bridge-token-file", presented, data=True, arguments=[])
        wanted.write_text(a.cli("token"))
        a.cli("create", "g", "--mode", "durable", "--allow-publish", f"token:{wanted}")
        a.create("q")
        a.send("q", "kept")
        self.feed(a, "q")
        self.wait_for_problem(a, "--bridge-token-file")
        self.assertEqual(stored(a, "g"), [])
        presented.write_text(wanted.read_text())
        a.signal(signal.SIGHUP)
        self.wait_until_empty(a, "q")
        self.assertEqual(stored(a, "g"), ["kept"])

    def test_a_message_that_is_too_large_holds_up_only_its_message_group(self):
        a = self.start("a", "--limit-payload", "8KiB", "--queue-scope", "local", data=True)
        a.cli("create", "g", "--mode", "durable")
        a.create("dead.fifo")
        a.create("q.fifo", RedrivePolicy=redrive_to("dead.fifo"))
        for body, group in (("a1", "a"), ("a2", "a"), ("x" * 9000, "a"), ("a3", "a"), ("b1", "b")):
            a.send("q.fifo", body, MessageGroupId=group)
        self.feed(a, "q.fifo")
        self.wait_for_problem(a, "too large for the group")
        self.wait_until_empty(a, "q.fifo")
        bodies = stored(a, "g")
        self.assertEqual([body for body in bodies if body != "b1"], ["a1", "a2", "a3"])
        self.assertLess(bodies.index("b1"), bodies.index("a3"))
        self.assertEqual(a.take_all("dead.fifo"), ["x" * 9000])
        self.assertEqual(column(a, "refused"), [1])


class Crashes(FeedingCase):
    COUNT = 40_000

    def test_a_durable_group_gets_each_message_once_and_in_order(self):
        a = self.start("a", *LARGE_BATCHES, data=True)
        a.cli("create", "g", "--mode", "durable")
        a.create("q.fifo")
        fill(a, "q.fifo", self.COUNT)
        self.feed(a, "q.fifo")
        self.kill_in_mid_stream(a, lambda: a.query("history", "g")["last"])
        a.start()
        self.wait_until_empty(a, "q.fifo")
        bodies = stored(a, "g")
        self.assert_each_once(bodies, self.COUNT)
        self.assert_in_order(bodies)

    def test_a_subscriber_of_a_best_effort_group_gets_every_message(self):
        b = self.start("b", "--queue-scope", "local", data=True)
        a = self.start("a", *LARGE_BATCHES, "--queue-scope", "local", data=True)
        group = next(name for name in (f"g{number}" for number in range(1000))
                     if a.query("route", "--group", name)["root"]["name"] == "a")
        _, lines = self.subscribe(b, group)
        a.create("q")
        fill(a, "q", self.COUNT)
        self.feed(a, "q", group)
        self.kill_in_mid_stream(a, lambda: len(lines()))
        a.start()
        self.wait_until_empty(a, "q")
        self.wait(lambda: set(map(int, lines())) == set(range(self.COUNT)), "every message")


class OnPostgres(PostgresCase, FeedingCase):
    def setUp(self):
        super().setUp()
        self.arguments += LARGE_BATCHES
        self.a, self.b = self.start("a", data=True), self.start("b", data=True)
        self.wait_for_owners(self.a, "aabb")
        self.a.cli("create", "g", "--mode", "durable")

    def test_another_gateway_takes_over_after_a_kill(self):
        queue = self.queue_of("a", ".fifo")
        fill(self.a, queue, 30_000)
        self.feed(self.b, queue)
        self.kill_in_mid_stream(self.a, lambda: self.b.query("history", "g")["last"])
        self.wait_for_owners(self.b, "bbbb")
        self.wait_until_empty(self.b, queue)
        bodies = stored(self.b, "g")
        self.assert_each_once(bodies, 30_000)
        self.assert_in_order(bodies)

    def test_all_shards_feed_the_group(self):
        self.a.create("q", NumberOfShards="4")
        fill(self.a, "q", 8000)
        self.feed(self.a, "q")
        self.wait_until_empty(self.a, "q")
        self.assert_each_once(stored(self.a, "g"), 8000)


class Loops(BridgeCase):
    def assert_loop(self, gateway, source, target, loop):
        before = column(gateway, "queue")
        self.assertIn(f"would close a loop: {loop}\n",
                      gateway.cli("bridge", "add", source, target, status=1))
        self.assertEqual(column(gateway, "queue"), before)

    def test_a_loop_is_refused_across_gateways(self):
        a, b = self.start("a"), self.start("b")
        bridge(a, "g", queue="q")
        self.assert_loop(a, "q", "group:g", "queue q -> group g -> queue q")
        b.create("r")
        self.assertEqual([a.where("q")["owner"], b.where("r")["owner"]], ["a", "b"])
        a.cli("bridge", "add", "q", "group:h")
        b.cli("bridge", "add", "r", "group:g")
        self.assert_loop(b, "h", "r", "group h -> queue r -> group g -> queue q -> group h")

    def test_a_loop_through_subjects_is_refused_unless_a_filter_breaks_it(self):
        a = self.start("a", data=True)
        a.cli("create", "sales", "--mode", "durable", "--subjects", "sales.>")
        a.create("q")
        a.cli("bridge", "add", "q", "group:sales.done")
        self.assert_loop(a, "sales", "q",
                         "group sales -> queue q -> group sales.done -> group sales")
        a.cli("bridge", "add", "sales", "q", "--filter", "sales.new")
        a.cli("publish", "sales.new", "x")
        self.wait(lambda: column(a, "sent") == [1, 1])
        self.assertEqual(stored(a, "sales"), ["x", "x"])

    def test_a_subscription_that_closes_a_loop_stops_the_bridge(self):
        a = self.start("a", data=True)
        loop = "queue q -> group g -> topic t -> queue q"
        a.create("q")
        a.cli("topic", "create", "t")
        a.cli("bridge", "add", "g", "topic:t")
        a.cli("bridge", "add", "q", "group:g")
        a.cli("topic", "subscribe", "t", "sqs", "q", "--raw")
        a.send("q", "x")
        self.wait(lambda: f"part of a loop: {loop}" in a.cli("bridge", "list"))
        self.wait(lambda: a.depth("q") == 1)
        a.cli("bridge", "remove", "g", "topic:t")
        self.assert_loop(a, "g", "topic:t", "group g -> topic t -> queue q -> group g")
        self.wait(lambda: "part of a loop" not in a.cli("bridge", "list"))


if __name__ == "__main__":
    unittest.main()
