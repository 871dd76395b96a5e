"""With default options, nothing is lost silently, and status 0 means that the work was done."""

import gzip
import json
import os
import signal
import socket
import subprocess
import time
import unittest

from harness.full_run import FULL
from harness.paths import BIN
from harness.process import Process
from support.defaults_case import DefaultsCase
from support.waiting import DEADLINE_S
from support.web_case import Events, group_path

GATEWAY = ("--gateway", "127.0.0.1:0", "--allow-anonymous")
HTTP = ("--http", "127.0.0.1:0", "--http-allow-anonymous")
ORIGIN = "https://app.example"


class NoLossCase(DefaultsCase):
    def daemon(self, name, *arguments):
        seeds = [word for peer in self.all_peers[:1] for word in ("--join", peer.address)]
        peer = self.peer(name)
        peer.launch(*peer.data_flag, *seeds, *arguments)
        self.wait_for_ring(*self.all_peers)
        if "--http" in arguments:
            peer.wait_until_listening()
        return peer

    def spawn(self, command, **options):
        """Returns a `canopy join` once it has joined. Its output is in the file `out`."""
        out, log = (self.folder / f"{kind}{time.monotonic_ns()}" for kind in ("out", "log"))
        with out.open("wb") as output, log.open("wb") as errors:
            process = subprocess.Popen(command, **{"stdout": output, "stderr": errors, **options})
        self.enterContext(process)
        self.addCleanup(process.kill)
        process.out, process.log = out, log
        self.wait(lambda: "joined" in log.read_text(), "the subscriber to join")
        return process

    def join(self, peer, *words, **options):
        return self.spawn(peer.client("join", *words), **options)

    def assert_ends(self, process, status):
        self.assertEqual(process.wait(2 * DEADLINE_S), status, process.log.read_text())

    def depth(self, peer, queue):
        attributes = peer.sqs("GetQueueAttributes", AttributeNames=["All"],
                              QueueUrl=peer.sqs("GetQueueUrl", QueueName=queue)["QueueUrl"])
        return sum(int(attributes["Attributes"][f"ApproximateNumberOfMessages{kind}"])
                   for kind in ("", "NotVisible"))


class Subscribers(NoLossCase):
    def test_an_event_stream_resumes_without_a_loss(self):
        a = self.daemon("a", *HTTP)
        a.cli("create", "g")
        events = Events(a.open(group_path("g", "events"), token=None))
        a.cli("publish", "g", "first")
        self.assertEqual(events.next()["payload"], "first")
        events.close()
        a.cli("publish", "g", "missed", "--allow-empty")
        events = Events(a.open(group_path("g", "events"), token=None,
                               headers={"Last-Event-ID": events.last_id}))
        self.addCleanup(events.close)
        self.assertEqual(events.next()["payload"], "missed")

    def test_an_event_stream_gets_jobs_only_if_it_accepts_their_loss(self):
        a = self.daemon("a", *HTTP)
        path = group_path("jobs", "events") + "?queue_group=w"
        status, refusal = a.call(path, token=None)
        self.assertEqual(status, 400)
        self.assertIn("at_most_once", str(refusal))
        Events(a.open(path + "&at_most_once=true", token=None)).close()

    def test_a_client_leaves_a_silent_server_in_time_to_resume(self):
        a, b, c = (self.daemon(name, *HTTP) for name in "abc")
        subscriber = self.spawn([BIN / "canopy", "--server", f"{b.url},{c.url}", "join", "g",
                                 "--count", "3"])
        b.signal(signal.SIGSTOP)
        a.cli("publish", "g", "--lines", "--timeout", "30s", input="1\n2\n3\n")
        self.assert_ends(subscriber, 0)
        self.assertEqual(subscriber.out.read_text(), "1\n2\n3\n")

    @unittest.skipIf(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") < 4 << 30,
                     "needs 4 GiB of memory")
    def test_a_restart_loses_none_of_a_fast_stream(self):
        a, b, c = (self.daemon(name) for name in "abc")
        count = 15_000 if FULL else 8_000  # even this is more than 64 MiB
        for mode in "best-effort", "ordered":
            a.cli("create", mode, "--mode", mode)
            subscriber = self.join(c, mode, "--count", count)
            c.stop()
            a.cli("publish", mode, "--lines", input=("x" * 9_999 + "\n") * count)
            c.launch(*c.arguments)
            self.assert_ends(subscriber, 0)
            self.assertEqual(subscriber.out.stat().st_size, count * 10_000)
            self.wait_for_ring(a, b, c)

    def test_join_goes_on_after_a_loss_and_ends_with_status_1(self):
        a = self.daemon("a")
        subscriber = self.join(a, "g", "--flow", "drop")
        subscriber.send_signal(signal.SIGSTOP)
        a.cli("publish", "g", "--lines", input=("x" * 999 + "\n") * 60_000 + "last\n")
        subscriber.send_signal(signal.SIGCONT)
        self.wait(lambda: subscriber.out.read_bytes().endswith(b"last\n"))
        subscriber.terminate()
        self.assert_ends(subscriber, 1)
        self.assertIn("lost", subscriber.log.read_text())

    def test_a_failed_job_goes_to_other_workers_until_it_has_failed_three_times(self):
        a = self.daemon("a")
        failing = [self.join(a, "jobs", "--queue-group", "w", "--exec", "exit 1")
                   for _ in range(3)]
        a.cli("publish", "jobs", "poison")
        for worker in failing:
            self.assert_ends(worker, 1)
        self.assertEqual(sum("is dropped" in worker.log.read_text() for worker in failing), 1)

    def test_lines_are_text_unless_they_are_declared_binary(self):
        a = self.daemon("a")
        a.cli("create", "g")
        packed = gzip.compress(bytes(range(256)) * 99)
        for options, status in ((), 1), (("--binary",), 0):
            result = subprocess.run(a.client("publish", "g", "--lines", *options), input=packed,
                                    capture_output=True)
            self.assertEqual(result.returncode, status, result.stderr)

    def test_no_wildcard_matches_the_blocks_of_a_transfer(self):
        a = self.daemon("a", *GATEWAY)
        a.cli("create", "log", "--mode", "durable", "--subjects", "app.>", "--max-size", "2MiB")
        a.cli("publish", "app.one", "kept")
        watcher = self.join(a, ">", "--pattern", "--count", "1")
        receiver = subprocess.Popen(a.client("file", "receive", "app", "--into",
                                             self.folder / "into"), stderr=subprocess.DEVNULL)
        self.enterContext(receiver)
        self.addCleanup(receiver.kill)
        a.cli("file", "send", "app", self.file("large", os.urandom(3 << 20)), "--require", "1")
        a.cli("publish", "app.two", "next")
        self.assert_ends(watcher, 0)
        self.assertEqual(watcher.out.read_text(), "app.two\tnext\n")
        self.assertEqual(a.cli("join", "log", "--until-end"), "app.one\tkept\napp.two\tnext\n")

    def test_a_receiver_that_keeps_its_own_file_in_place_of_a_sent_one_fails(self):
        a = self.daemon("a")
        (self.folder / "into").mkdir()
        own = self.file("into/conf", "the host's")
        receiver = self.spawn(a.client("file", "receive", "app", "--into", own.parent, "--count=1"))
        a.cli("file", "send", "app", self.file("conf", "sent"), "--require", "1", status=1)
        self.assert_ends(receiver, 1)
        self.assertIn("not current", receiver.log.read_text())
        self.assertEqual(own.read_text(), "the host's")

    def test_a_refused_request_can_be_read_by_its_page(self):
        a = self.daemon("a", *HTTP, *GATEWAY, "--http-origin", ORIGIN,
                        "--cors-origin", ORIGIN)
        for url in a.url, a.queues_url():
            host, port = url.removeprefix("http://").split(":")
            for header, status in ("Content-Length: 999999999", 413), ("X: " + "x" * 70_000, 431):
                with socket.create_connection((host, int(port)), DEADLINE_S) as connection:
                    connection.sendall(f"POST / HTTP/1.1\r\nHost: {host}\r\nOrigin: {ORIGIN}\r\n"
                                       f"{header}\r\n\r\n".encode())
                    answer = connection.recv(4096).decode()
                self.assertRegex(answer, f"(?s)^HTTP/1.1 {status}.*Allow-Origin: {ORIGIN}\r")

    def test_an_access_list_names_its_limit(self):
        a = self.daemon("a")
        entries = [f"peer:host{number}" for number in range(65)]
        self.assertIn("64", a.try_cli("create", "g", "--allow-join", ",".join(entries)).stderr)
        a.cli("create", "g", "--allow-join", ",".join(entries[:63]), "--allow-manage", "peer:a")
        for entry in entries[63], ",".join(entries[63:]):
            self.assertIn("64", a.cli("access", "g", "--allow-join", entry, status=1))


class Logs(NoLossCase):
    def setUp(self):
        super().setUp()
        self.a = self.daemon("a", *GATEWAY, "--nats", "127.0.0.1:0", "--nats-allow-anonymous")
        self.created = json.loads(self.a.cli("create", "log", "--mode", "durable", "--json"))

    def test_a_new_consumer_starts_at_the_earliest_message_and_has_one_reader(self):
        self.a.cli("publish", "log", "--lines", input="a\nb\n")
        reader = self.join(self.a, "log", "--consumer", "c")
        self.wait(lambda: reader.out.read_text() == "a\nb\n")
        self.assertIn("another subscriber is reading",
                      self.a.cli("join", "log", "--consumer", "c", "--until-end", status=1))
        reader.terminate()
        self.assert_ends(reader, 0)
        self.a.cli("publish", "log", "c")
        self.assertEqual(self.a.cli("join", "log", "--consumer", "c", "--until-end"), "c\n")

    def test_a_reader_that_has_been_replaced_stops_at_its_next_commit(self):
        b = self.daemon("b")
        self.a.cli("publish", "log", "--lines", input="job\n" * 600)
        words = "log", "--consumer", "c", "--until-end", "--exec", "echo; sleep 0.2"
        first = self.join(b, *words)
        self.wait(first.out.read_text)
        b.signal(signal.SIGSTOP)
        self.wait(lambda: self.a.succeeds("join", "log", "--consumer", "c", "--count", "1"))
        second = self.join(self.a, *words)
        b.signal(signal.SIGCONT)
        self.assert_ends(first, 1)
        self.assertIn("another subscriber is reading", first.log.read_text())
        self.assertIsNone(second.poll())

    def test_an_id_with_another_payload_is_refused(self):
        def publish(lines, status):
            return self.a.cli("publish", "log", "--lines", "--id", "x", input=lines, status=status)

        publish("a\nb\n", 0)
        self.assertIn("another message with this id", publish("c\nd\ne\n", 1))
        publish("a\nb\nc\n", 0)
        self.assertEqual(self.a.cli("join", "log", "--until-end"), "a\nb\nc\n")

    def test_headers_of_missing_jetstream_features_are_refused(self):
        host, port = self.a.nats_url().removeprefix("nats://").split(":")
        with socket.create_connection((host, int(port)), DEADLINE_S) as connection:
            connection.sendall(b'CONNECT {"headers":true,"verbose":false}\r\nSUB _INBOX.r 1\r\n')
            lines = self.enterContext(connection.makefile())
            for header, code in (("TTL: 1s", 10166), ("Incr: +1", 10168), ("Batch-Id: b", 10174),
                                 ("Schedule: @hourly", 10188)):
                block = f"NATS/1.0\r\nNats-{header}\r\n\r\n"
                connection.sendall(f"HPUB log _INBOX.r {len(block)} {len(block)}\r\n{block}\r\n"
                                   .encode())
                answer = json.loads(next(line for line in lines if line.startswith("{")))
                self.assertEqual(answer["error"]["err_code"], code)
        self.assertEqual(self.a.cli("join", "log", "--until-end"), "")

    def test_a_deleted_log_takes_no_publish_for_its_bridge(self):
        self.a.cli("queue", "create", "q")
        self.a.cli("bridge", "add", "log", "q")
        self.a.cli("delete", "log")
        self.wait(lambda: "no such group" in self.a.cli("bridge", "list"))
        time.sleep(1)  # the bridge tries to join twice a second
        self.a.cli("publish", "log", "lost", status=1)
        self.assertEqual(self.depth(self.a, "q"), 0)

    def test_a_bridge_passes_over_no_large_message(self):
        self.a.cli("queue", "create", "q")
        self.a.cli("topic", "create", "t")
        self.a.cli("topic", "subscribe", "t", "sqs", "q", "--raw")
        self.a.cli("bridge", "add", "log", "topic:t")
        self.a.cli("publish", "log", "--lines", input="x" * 300_000 + "\n")
        self.assertEqual(len(self.a.cli("queue", "receive", "q", "--wait", "20s", "--delete")),
                         300_001)


class Queues(NoLossCase):
    def test_one_name_is_one_queue(self):
        a, b = self.daemon("a", *GATEWAY), self.daemon("b", *GATEWAY)
        for gateway in a, b:
            gateway.cli("queue", "create", "jobs")
        a.cli("queue", "send", "jobs", "one")
        self.assertEqual(b.cli("queue", "receive", "jobs", "--delete"), "one\n")

    def test_a_gateway_that_was_away_learns_the_queues_of_one_that_is_away(self):
        a, b, c = (self.daemon(name, *GATEWAY) for name in "abc")
        c.stop()
        b.cli("queue", "create", "jobs")
        b.stop()
        a.cli("queue", "create", "other")
        for listing in ("bridge", "list"), ("topic", "ls"):
            self.assertIn("in peer:b may be missing", a.cli(*listing, status=1))
        c.restart()
        self.wait(lambda: "jobs" in c.try_cli("queue", "ls").stdout)
        c.cli("queue", "create", "jobs", status=1)

    def test_sending_lines_outlasts_a_restart_of_the_gateway_that_stores_the_queue(self):
        a, b = self.daemon("a", *GATEWAY), self.daemon("b", *GATEWAY)
        b.cli("queue", "create", "jobs")
        log = self.folder / "sender.log"
        sender = self.enterContext(Process(log, a.client("queue", "send", "jobs", "--lines",
                                                         "--reconnect", DEADLINE_S),
                                           stdin=subprocess.PIPE, bufsize=0))
        sender.process.stdin.write(b"before\n")
        self.wait(lambda: self.depth(a, "jobs") == 1)
        b.stop()
        sender.process.stdin.write(b"during\n")
        sender.process.stdin.close()
        sender.wait_for_log("line 2 again")
        b.restart()
        self.assertEqual(sender.process.wait(DEADLINE_S), 0, sender.output())
        self.assertEqual(self.depth(a, "jobs"), 2)

    def test_receive_deletes_only_what_has_left_the_pipe(self):
        a = self.daemon("a", *GATEWAY, "--queue", "q")
        a.cli("queue", "send", "q", "--lines", input="job\n" * 100)
        with subprocess.Popen(a.client("queue", "receive", "q", "--max", "100", "--delete"),
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as receiver:
            time.sleep(1)  # as a reader that fails before it reads
            receiver.stdout.close()
        self.assertEqual(self.depth(a, "q"), 100)

    def test_a_worker_gets_the_published_bytes(self):
        a = self.daemon("a", *GATEWAY, "--queue", "q")
        a.cli("bridge", "add", "g", "q")
        payload = bytes(range(256))
        subprocess.run(a.client("publish", "g", "-"), input=payload, capture_output=True,
                       check=True)
        a.cli("queue", "work", "q", "--count", "1", "--exec", f"cat > {self.folder}/got")
        self.assertEqual((self.folder / "got").read_bytes(), payload)

    def test_a_line_break_and_its_escape_are_written_differently(self):
        a = self.daemon("a", *GATEWAY, "--queue", "q")
        for body in "a\nb", "a\\nb":
            a.cli("queue", "send", "q", body)
        self.assertCountEqual(a.cli("queue", "receive", "q", "--max", "2", "--delete").splitlines(),
                              ["a\\nb", "a\\\\nb"])


if __name__ == "__main__":
    unittest.main()
