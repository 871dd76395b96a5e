"""A gateway with embedded queues attaches PostgreSQL while it runs."""
import socket
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from support.cluster_case import PostgresCase, arn_of, redrive_to
from support.gateway_daemon import url_of


class Attach(PostgresCase):
    def embedded(self, *more, name="a", data=True):
        return self.start(name, *more, data=data, arguments=[])

    def attach(self, gateway, **expected):
        return gateway.cli("storage", "attach", self.cluster.url(self.database), "--partitions", 2,
                           "--storage-allow-unreplicated", **expected)

    def test_clients_work_on_through_the_move_to_the_database(self):
        a = self.embedded()
        a.create("q.fifo")
        a.create("idle")
        stop, sent, created = threading.Event(), [], []

        def send():
            with a.connect() as connection:
                while not stop.is_set():
                    connection.send("q.fifo", str(len(sent)), MessageGroupId="g")
                    sent.append(str(len(sent)))

        def create():
            while "attached the database" not in a.errors() and not stop.is_set():
                a.create(f"new{len(created)}")
                created.append(f"new{len(created)}")

        def poll():
            with a.connect() as connection:
                while not (messages := connection.receive("idle", WaitTimeSeconds=20)):
                    self.assertFalse(stop.is_set())
            return messages[0]["Body"]

        with ThreadPoolExecutor() as threads:
            clients = [threads.submit(client) for client in (send, create, poll)]
            try:
                self.wait(lambda: sent and created)
                self.assertIn("drain peer:a", self.attach(a))
                clients[1].result()
                self.assertEqual(a.query("storage", "drain", "peer:a")["pool"], "peer:a")
                a.cli("storage", "rm", "peer:a")
                a.send("idle", "woken")
                self.assertEqual(clients[2].result(), "woken")
            finally:
                stop.set()
            clients[0].result()
        b = self.start("b")
        a.stop()
        self.wait_for_owners(b, "bbbb")
        self.assertEqual(b.take_all("q.fifo"), sent)
        self.assertEqual(b.names(), sorted([*created, "idle", "q.fifo"]))

    def test_handles_bridges_topics_groups_and_dead_letters_carry_over(self):
        a = self.embedded("--create-on-first-use")
        for name in ("dead", "copies", "held"):
            a.create(name)
        a.create("source", RedrivePolicy=redrive_to("dead"))
        a.cli("topic", "create", "t")
        a.cli("topic", "subscribe", "t", "sqs", "copies", "--raw")
        a.cli("create", "g", "--mode", "durable")
        a.cli("bridge", "add", "g", "copies")
        a.cli("publish", "g", "before")
        a.send("held", "in flight")
        (held,) = a.receive("held", VisibilityTimeout=600)

        self.attach(a)
        self.assertEqual(a.receive("held"), [])
        a.cli("queue", "migrate", "dead", "--to", "default")
        a.cli("queue", "migrate", "copies", "--to", "default")
        a.send("source", "poison")
        self.wait(lambda: not a.receive("source", VisibilityTimeout=0) and a.depth("dead") == 1)
        self.assertEqual([url.split("/")[-1] for url in a.call(
            "ListDeadLetterSourceQueues", "dead")["queueUrls"]], ["source"])
        a.cli("topic", "publish", "t", "topic")
        self.assertEqual(a.query("publish", "g", "after")["position"], 2)
        a.cli("create", "h", "--mode", "durable")
        a.send("unknown", "creates it")
        self.assertEqual(a.where("unknown")["pool"], "default")

        a.cli("storage", "drain", "peer:a")
        a.cli("storage", "rm", "peer:a")
        a.call("DeleteMessage", QueueUrl=url_of("held"), ReceiptHandle=held["ReceiptHandle"])
        self.wait(lambda: a.depth("copies") == 3)
        a.kill()
        a = self.embedded()
        self.assertEqual(a.take_all("held"), [])
        self.assertEqual(sorted(a.take_all("copies")), ["after", "before", "topic"])
        self.assertEqual(a.cli("join", "g", "--from", 1, "--count", 2).split(), ["before", "after"])

    def attach_twins(self):
        a = self.embedded("--queue", "jobs")
        b = self.embedded("--queue", "jobs", "--queue", "other", "--queue-scope", "local", name="b")
        a.send("jobs", "of a")
        b.send("jobs", "of b")
        b.stop()
        b = self.embedded(name="b")
        self.attach(a)
        self.attach(b)
        self.wait(lambda: b.depth("jobs") == 1 and a.where("other")["pool"] == "peer:b")
        return a, b

    def test_a_gateway_keeps_its_twin_however_the_other_one_moves(self):
        a, b = self.attach_twins()
        for driver, words in [(a, ["storage", "drain", "peer:a"]),
                              (a, ["queue", "migrate", "jobs", "--to", "peer:a"]),
                              (b, ["storage", "drain", "peer:a"])]:
            self.assertEqual(driver.query(*words)["moved"], 1)
            self.assertEqual(b.where("jobs")["pool"], "peer:b")
            self.assertEqual(b.query("storage", "ls")["twins"], [arn_of("jobs")])
        self.assertEqual(b.take_all("jobs"), ["of b"])
        b.call("DeleteQueue", "jobs")
        self.wait(lambda: not b.query("storage", "ls")["twins"])
        self.assertEqual(b.take_all("jobs"), ["of a"])

    def test_a_drain_leaves_only_the_twin_behind(self):
        a, b = self.attach_twins()
        self.assertRegex(b.cli("storage", "drain", "peer:b", status=1),
                         "Moved 1 of 2. 'jobs' stays in peer:b.* delete it there")
        self.assertEqual(a.where("other")["pool"], "default")
        self.assertIn("'jobs' stays in peer:b",
                      b.cli("queue", "migrate", "jobs", "--to", "default", status=1))
        a.cli("storage", "drain", "peer:a")
        self.assertIn("Moved 0 of 1. 'jobs' stays", a.cli("storage", "drain", "peer:b", status=1))
        self.assertEqual((a.take_all("jobs"), b.take_all("jobs")), (["of a"], ["of b"]))

    def test_the_database_is_remembered_by_restarts_and_backups(self):
        a = self.embedded()
        self.assertEqual(self.attach(a), self.attach(a))
        self.assertIn("another database", a.cli(
            "storage", "attach", self.cluster.url(self.new_database()), status=1))
        a.create("q")
        a.send("q", "x")
        a.cli("backup", self.folder / "copy")
        a.stop()
        self.assertRaisesRegex(AssertionError, "remove --queue-scope local",
                               self.embedded, "--queue-scope", "local")
        (a.data / "storage.json").write_text('{"url": 7}')
        self.assertRaisesRegex(AssertionError, "cannot use .*storage.json", self.embedded)
        self.assertEqual(self.embedded(data=self.folder / "copy").take_all("q"), ["x"])

    def test_the_same_steps_succeed_with_an_empty_store(self):
        a = self.embedded()
        self.attach(a)
        self.assertEqual(a.query("storage", "drain", "peer:a")["moved"], 0)
        a.cli("storage", "rm", "peer:a")
        for command in ("drain", "rm"):
            self.assertIn("no pool", a.cli("storage", command, "peer:typo", status=1))

    def test_a_failure_leaves_the_gateway_as_it_was(self):
        a = self.embedded()
        a.create("q")
        self.assertIn("no pool", a.cli("queue", "migrate", "q", "--to", "x", status=1))
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for words, cause in [
                    (["mysql://x"], "Invalid URL"),
                    ([self.cluster.url(user="u:hunter")], "must not contain a password"),
                    ([self.cluster.url(self.database), "--partitions", 257], "0 to 256"),
                    ([self.cluster.url(self.database)], "unreplicated"),
                    ([f"postgresql://127.0.0.1:{closed.getsockname()[1]}/x"], "cannot use")]:
                self.assertIn(cause, a.cli("storage", "attach", *words, status=1))
        self.assertFalse((a.data / "storage.json").exists())
        self.assertEqual(a.where("q")["pool"], "peer:a")
        for name, data, more, cause in [("b", False, [], "no data directory"),
                                        ("c", True, ["--queue-scope", "local"], "Restart")]:
            self.assertIn(cause, self.attach(self.embedded(*more, name=name, data=data), status=1))


if __name__ == "__main__":
    unittest.main()
