"""NATS clients share names with the `canopy` command, durable groups and the HTTP API."""

import json
import os
import subprocess
import unittest
import urllib.request

from harness.clients.nats import Message, pub
from nats_case import ANONYMOUS, NO_RESPONDERS, NatsCase
from support.waiting import DEADLINE_S, until

BLOCK = b"NATS/1.0\r\ntrace: 7\r\n\r\n"


class Namespace(NatsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_ring(ANONYMOUS, first=[
            "--gateway", "127.0.0.1:0", "--allow-anonymous", "--data", cls.folder / "data",
            "--http", "127.0.0.1:0", "--http-allow-anonymous"])

    def http(self, path, body=None):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(self.daemons[0].console_url() + path, body, DEADLINE_S) as response:
            return response.read().decode()

    def test_the_name_of_a_deleted_restricted_group_is_refused(self):
        for number, option in enumerate(("--allow-join", "--allow-publish", "--allow-join")):
            name, client = f"closed{number}", self.client(number)
            self.canopy(0, "create", name, option, "peer:somebody")
            self.canopy(0, "delete", name)
            error = f"-ERR 'Permissions Violation for Subscription to \"{name}\""
            self.assertEqual(client.flush(f"SUB {name} 1"), [error + "'"])
            self.assertEqual(client.flush(f"SUB {name} w 2"), [error + " using queue \"w\"'"])
            self.canopy(0, "create", name)
            self.assertEqual(client.flush(f"SUB {name} w 3"), [])
            self.canopy(0, "publish", name, "again")
            self.assertEqual(client.next(), Message(name, "3", b"again"))

    def test_a_publish_reaches_joins_patterns_and_queue_groups(self):
        joins = [self.background(1, "join", "--json", "--count", "1", *words) for words in (
            ["prices.eu"], ["--pattern", "prices.*"], ["prices.eu", "--queue-group", "q"])]
        self.client(0, pub("prices.eu", b"42", headers=BLOCK))
        for join in joins:
            self.assertEqual(join.process.wait(DEADLINE_S), 0)
            message = json.loads(join.output().splitlines()[-1])
            self.assertEqual((message["group"], message["payload"], message["headers"]),
                             ("prices.eu", "42", [{"key": "trace", "value": "7"}]))

    def test_native_publishes_reach_subscriptions(self):
        client = self.client(2, "SUB news.eu 1", "SUB news.> 2", "SUB *.eu q 3")
        self.canopy(1, "publish", "news.eu", "hi", "--header", "trace=7")
        self.assertCountEqual([client.next() for _ in range(3)],
                              [Message("news.eu", sid, b"hi", "", BLOCK) for sid in "123"])
        self.canopy(1, "publish", "news.a name with spaces", "skipped")
        self.http("/v1/groups/news.us/messages", b"web")
        self.assertEqual(client.next(), Message("news.us", "2", b"web"))

    def test_a_queue_group_has_members_of_both_kinds(self):
        join = self.background(1, "join", "mixed", "--queue-group", "q")
        member = self.client(2, "SUB mixed q 1")
        self.client(0, *(pub("mixed", b"%d" % n) for n in range(200)))
        taken = [int(message.payload) for message in member.flush()]
        until(lambda: len(join.output().split()) + len(taken) >= 200, "every message")
        self.assertCountEqual([*map(int, join.output().split()), *taken], range(200))
        self.assertTrue(0 < len(taken) < 200)

    def test_the_backlog_of_a_queue_member_goes_to_another(self):
        # More than the sockets hold, so that the rest waits in the daemon.
        jobs = [(b"%d" % number).ljust(100_000) for number in range(200)]
        for subject in "unsubscribing", "hanging-up":
            leaver = self.client(1, f"SUB {subject} q 1")
            self.client(0, *(pub(subject, job) for job in jobs))
            other = self.client(2, f"SUB {subject} q 1")
            leaver.send("UNSUB 1") if subject == "unsubscribing" else leaver.close()
            first = int(other.next().payload)
            rest = range(first + 1, len(jobs))
            self.assertEqual([int(other.next().payload) for _ in rest], list(rest))
            if subject == "unsubscribing":
                self.assertEqual([int(each.payload) for each in leaver.flush()], list(range(first)))

    def test_a_request_reaches_one_native_responder(self):
        runs = self.folder / "runs"
        for number in (1, 2):
            self.background(number, "reply", "upper", "--exec", f"echo >> {runs}; tr a-z A-Z")
        client = self.client(0, "SUB _INBOX.r.* 1")
        for number in range(5):
            client.send(pub("upper", b"hello", f"_INBOX.r.{number}"))
            self.assertEqual(client.next(), Message(f"_INBOX.r.{number}", "1", b"HELLO"))
        self.assertEqual(runs.read_text(), "\n" * 5)

    def test_a_failed_native_reply_is_a_service_error(self):
        self.background(1, "reply", "failing", "--exec", "echo sorry; exit 3")
        client = self.client(0, "SUB _INBOX.f 1")
        client.send(pub("failing", reply="_INBOX.f"))
        reply = client.next()
        self.assertEqual(reply.payload, b"sorry\n")
        self.assertIn(b"\r\nNats-Service-Error-Code: 3\r\n", reply.headers)

    def test_a_native_request_reaches_subscriptions(self):
        for number, subscription in enumerate(["ask.0", "*.1", "ask.2 q", "*.3 q"]):
            responder = self.client(1, f"SUB {subscription} 1")
            with subprocess.Popen(self.daemons[2].client("request", f"ask.{number}", "question"),
                                  stdout=subprocess.PIPE) as asking:
                request = responder.next()
                self.assertEqual(request[:3], (f"ask.{number}", "1", b"question"))
                self.assertEqual(responder.flush(pub(request.reply, b"answer")), [])
                self.assertEqual(asking.stdout.read().strip(), b"answer")
            self.assertEqual(asking.returncode, 0)

    def test_a_native_request_still_fails_at_once_beside_native_subscribers(self):
        join = self.background(1, "join", "--pattern", "plain.*")
        self.assertIn("canopy reply", self.canopy(2, "request", "plain.x", "question", status=1))
        self.canopy(2, "publish", "plain.x", "first")
        self.assertEqual(until(join.output, "a message"), "plain.x\tfirst\n")

    def test_a_native_request_waits_for_a_responder_while_the_group_has_members(self):
        self.background(1, "join", "later")
        self.assertIn("deadline", self.canopy(2, "request", "later", "x", "--timeout", "0.2",
                                              status=1))
        with subprocess.Popen(self.daemons[2].client("request", "later", "x", "--timeout", 60),
                              stdout=subprocess.PIPE) as asking:
            self.background(0, "reply", "later", "--exec", "echo here")
            self.assertEqual(asking.stdout.read(), b"here\n")

    def test_a_durable_group_acknowledges_its_commit(self):
        self.canopy(0, "create", "orders", "--mode", "durable")
        client = self.client(1, "SUB _INBOX.d 1")
        for position in (1, 2):
            (stored,) = client.flush(pub("orders", b"order %d" % position, "_INBOX.d"))
            self.assertEqual(json.loads(stored.payload), {"stream": "orders", "seq": position})
        self.assertEqual(self.canopy(2, "join", "orders", "--from", "earliest", "--count", "2"),
                         "order 1\norder 2\n")

    def test_a_log_acknowledges_its_subjects_and_stores_a_message_id_once(self):
        self.canopy(0, "create", "EVENTS", "--mode", "durable", "--subjects", "events.>")
        long_name = "events." + "x" * 300
        for number, (subject, key, answer) in enumerate([
                ("events.a", b"one", {"seq": 1}), (long_name, b"2" * 2000, {"seq": 2}),
                ("events.b", b"one", {"seq": 1, "duplicate": True}),
                ("events.b", b"2" * 2000, {"seq": 2, "duplicate": True})]):
            block = b"NATS/1.0\r\nNats-Msg-Id: %s\r\n\r\n" % key
            client = self.client(number, f"SUB _INBOX.m{number} 1")
            (stored,) = client.flush(pub(subject, b"x", f"_INBOX.m{number}", block))
            self.assertEqual(json.loads(stored.payload), {"stream": "EVENTS"} | answer)
        self.assertEqual(self.canopy(1, "publish", "events.a", "x", "--id", "one"),
                         "EVENTS already has a message with this id, at #1\n")
        lines = [(f"events.{number % 700}", str(number)) for number in range(5000)]
        self.client(2, *(pub(name, text.encode()) for name, text in lines))
        lines = [("events.a", "x"), (long_name, "x"), *lines]
        self.assertEqual(self.canopy(1, "join", "EVENTS", "--from", "1", "--count", "5002"),
                         "".join(f"{name}\t{text}\n" for name, text in lines))

    def test_a_log_applies_the_expectations_of_a_publish(self):
        def expecting(subject, header, reply):
            return pub(subject, b"x", reply, f"NATS/1.0\r\nNats-{header}\r\n\r\n".encode())

        def result(message):
            answer = json.loads(message.payload)
            return answer["error"]["err_code"] if "error" in answer else answer["seq"]

        self.canopy(0, "create", "IF", "--mode", "durable", "--subjects", "if.>")
        self.client(2, "SUB if.b 1")
        of_subject = "Expected-Last-Subject-Sequence"
        steps = [("IF", "Expected-Last-Sequence: 0", 1), ("IF", "Expected-Last-Sequence: 0", 10071),
                 ("if.a", "Expected-Last-Sequence: 99", 10071), ("IF", f"{of_subject}: 0", 10071),
                 ("if.b", "Expected-Last-Sequence: x", 10071), ("if.a", f"{of_subject}: 0", 2),
                 ("if.b", "Msg-Id: m", 3), ("if.a", "Expected-Last-Msg-Id: n", 10070),
                 ("if.b", "Expected-Last-Msg-Id: m", 4), ("if.b", "Expected-Last-Msg-Id: m", 10070),
                 ("if.a", "Msg-Id: m\r\nNats-Expected-Last-Sequence: 2", 3),
                 ("if.a", "Expected-Stream: ELSE", 10060), ("if.b", "Expected-Stream: IF", 5),
                 ("if.c", f"{of_subject}: 2\r\nNats-{of_subject}-Subject: if.a", 6),
                 ("if.c", f"{of_subject}: 6\r\nNats-{of_subject}-Subject: if.*", 10003),
                 ("if." + "x" * 300, f"{of_subject}: 1", 10071), ("if.a", "Expected-X: 1", 10003),
                 ("if.a", "Rollup: sub", 10003)]
        clients = [self.client(number, f"SUB _INBOX.if{number} 1") for number in range(3)]
        for subject, header, expected in steps:
            (answer,) = clients[1].flush(expecting(subject, header, "_INBOX.if1"))
            self.assertEqual(result(answer), expected, (subject, header))
        for subject in ("IF", "if.a", "if.b"):
            (answer,) = clients[1].flush(expecting(subject, steps[0][1], "_INBOX.if1"))
            self.assertIn(b"wrong last sequence: 6", answer.payload)
        for number, client in enumerate(clients):
            client.send(*(expecting(f"if.{key}", f"{of_subject}: 0", f"_INBOX.if{number}")
                          for key in range(20)))
        self.assertEqual(sorted(result(each) for client in clients for each in client.flush()),
                         [*range(7, 27), *40 * [10071]])

    def test_a_log_keeps_the_order_across_created_joined_and_other_names(self):
        self.canopy(0, "create", "mixed.0", "--mode", "durable")
        self.canopy(0, "create", "mixed.1", "--mode", "ordered")
        self.background(0, "join", "mixed.2")
        self.canopy(0, "create", "MIXED", "--mode", "durable", "--subjects", "mixed.*,*.3")
        lines = [(f"mixed.{number % 5}", str(number)) for number in range(3000)]
        self.client(1, *(pub(name, text.encode()) for name, text in lines))
        self.assertEqual(self.canopy(2, "join", "MIXED", "--from", "1", "--count", "3000"),
                         "".join(f"{name}\t{text}\n" for name, text in lines))
        self.assertIn("#1 to #600,", self.canopy(2, "history", "mixed.0"))

    def test_subscriptions_outlast_the_deletion_of_their_group(self):
        for mode in "durable", "ordered", "best-effort":
            name = f"lives.{mode}"
            readers = [(0, self.client(1, f"SUB {text} 1"))
                       for text in (name, f"*.{mode}", f"{name} q")]
            steps = 2 * [("create", name, "--mode", mode), ("delete", name)]
            for number, step in enumerate(steps):
                self.canopy(0, *step)
                readers.append((number, self.client(number, f"SUB {name} 1")))
                self.client(2, pub(name, b"nats %d" % number))
                self.canopy(0, "publish", name, f"native {number}")
                for since, reader in readers:
                    self.assertCountEqual([reader.next()[2], reader.next()[2]],
                                          [b"nats %d" % number, b"native %d" % number], since)
            for _, reader in readers:
                self.assertEqual(reader.flush(), [])

    def test_a_stream_loses_nothing_while_its_group_is_deleted_and_created(self):
        for mode in "durable", "ordered", "best-effort":
            name, sent = f"stream-{mode}", 0
            self.canopy(0, "create", name, "--mode", mode)
            reader, sender = self.client(1, f"SUB {name} 1"), self.client(2)
            for step in ("tree", name), ("delete", name), ("create", name, "--mode", mode):
                with subprocess.Popen(self.daemons[0].client(*step),
                                      stdout=subprocess.DEVNULL) as change:
                    while change.poll() is None:
                        sender.flush(pub(name, b"%d" % sent))
                        sent += 1
                self.assertEqual(change.returncode, 0)
            sender.flush(pub(name, b"end"))
            self.assertEqual([*map(int, iter(lambda: reader.next().payload, b"end"))],
                             [*range(sent)])

    def test_a_publish_says_when_nobody_got_it(self):
        def notice():
            return subprocess.run(self.daemons[1].client("publish", "unheard", "x"), check=True,
                                  capture_output=True, text=True).stderr

        self.canopy(0, "create", "unheard")
        self.assertEqual(notice(), "canopy: unheard has no subscribers: nobody got the message\n")
        self.assertTrue(self.daemons[1].query("publish", "unheard", "x")["no_subscribers"])
        self.assertIn("no_subscribers", self.http("/v1/groups/unheard/messages", b"x"))
        self.client(2, "SUB unheard q 1")
        self.assertEqual(notice(), "")

    def test_a_request_outlasts_the_default_deadline(self):
        self.background(1, "reply", "report", "--exec", "sleep 11; echo done")
        client = self.client(0, "SUB _INBOX.slow 1", pub("report", reply="_INBOX.slow"))
        self.assertEqual(client.next().payload, b"done\n")

    def test_a_request_ends_when_its_caller_stops_listening(self):
        pid = self.folder / "pid"
        self.background(1, "reply", "endless", "--exec", f"echo $$ > {pid}; exec sleep 600")
        for leave in lambda: client.send("UNSUB 1"), lambda: client.close():
            pid.write_text("")
            client = self.client(0, "SUB _INBOX.gone 1", pub("endless", reply="_INBOX.gone"))
            process = f"/proc/{int(until(pid.read_text, 'the command'))}"
            leave()
            until(lambda: not os.path.exists(process), "the end of the command")

    def test_a_stored_request_reaches_its_responder(self):
        self.canopy(0, "create", "CALLS", "--mode", "durable", "--subjects", "calls.>")
        client = self.client(2, "SUB _INBOX.c 1")
        for position, name in enumerate(["calls.upper", "CALLS"], 1):
            self.background(1, "reply", name, "--exec", "tr a-z A-Z")
            client.send(pub(name, b"hello", "_INBOX.c"))
            self.assertEqual(json.loads(client.next().payload)["seq"], position)
            self.assertEqual(client.next().payload, b"HELLO")

    def test_workers_and_last_messages_cover_the_subjects_of_a_log(self):
        self.canopy(0, "create", "sales", "--mode", "durable", "--subjects", "sales.>")
        worker = self.background(1, "join", "sales", "--queue-group", "w", "--count", "3")
        self.client(2, pub("sales.north", b"1"), pub("sales.north", b"2"), pub("sales.south", b"3"))
        self.assertEqual(worker.process.wait(DEADLINE_S), 0)
        self.assertEqual(worker.output(), "1\n2\n3\n")
        self.assertEqual(self.canopy(1, "join", "sales.north", "--last", "--count", "1"), "2\n")

    def test_a_created_group_without_members_has_no_responders(self):
        self.canopy(0, "create", "empty", "--mode", "ordered")
        self.assertEqual(self.client(1, "SUB _INBOX.e 1").flush(pub("empty", reply="_INBOX.e")),
                         [Message("_INBOX.e", "1", b"", headers=NO_RESPONDERS)])

    def test_a_flush_of_nats_py_covers_the_commands_behind_its_ping(self):
        python, sender = self.client(1, lang="python3"), self.client(2, "SUB _INBOX.p 1")
        for number in range(20):
            python.send("PING", f"SUB python.{number} 1", pub(f"python.{number}"))
            self.assertEqual([python.next(), python.next()],
                             [Message(f"python.{number}", "1", b""), "PONG"])
            self.assertEqual(sender.flush(pub(f"python.{number}", reply="_INBOX.p")), [])
            self.assertEqual(python.next().reply, "_INBOX.p")
            python.send("UNSUB 1")

    def test_clients_are_listed_and_counted(self):
        def published():
            return int(self.http("/metrics").split("\ncanopy_nats_messages_published_total ")[1]
                       .split()[0])

        before = published()
        client = self.client(0, "SUB counted 1", name="billing", lang="c", version="3")
        client.flush(pub("counted"), pub("elsewhere"))
        (listed,) = (each for each in json.loads(self.http("/v1/clients"))["clients"]
                     if each["id"] == client.info["client_id"])
        self.assertEqual([listed[key] for key in ("name", "language", "subscriptions", "published",
                                                  "delivered")], ["billing", "c", 1, 2, 1])
        self.assertEqual(published(), before + 2)


if __name__ == "__main__":
    unittest.main()
