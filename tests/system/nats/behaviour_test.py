"""What a NATS client sees. The same tests run against nats-server and against three daemons."""

import socket
import unittest

from harness.clients.nats import Message, pub
from harness.full_run import FULL, full_only
from harness.paths import MANUAL
from nats_case import ANONYMOUS, HERE, NO_RESPONDERS, NatsCase

SUBSCRIPTIONS_MAX = 2000


class Behaviour:
    def test_with_libnats(self):
        subjects = "2000" if FULL else "180"
        output = self.run_program(self.compile(HERE / "behaviour.c"), *(self.urls * 3)[:3],
                                  subjects)
        self.assertIn(f"{subjects} of {subjects} requests found their new subscriber", output)

    def test_with_the_node_client(self):
        self.run_program(*self.node(HERE / "behaviour.mjs"), *(self.urls * 3)[:3])

    def test_the_examples_of_the_manual(self):
        manual = (MANUAL / "docs/nats.md").read_text()
        c, node = (MANUAL / "docs/examples/nats" / name for name in ("hello.c", "workers.mjs"))
        self.assertIn(node.read_text(), manual)
        self.assertEqual(self.run_program(self.compile(c), self.urls[0]), "prices.eu: 42\n")
        self.assertEqual(self.run_program(*self.node(node), self.urls[-1]), "HELLO\n")

    def test_defaults_are_verbose_and_pedantic(self):
        self.assertEqual(self.raw().flush("SUB d..x 1", "sub\td.a  1", "SUB d.b 1", "UNSUB 9",
                                          pub("d.*"), "PONG", "+OK"),
                         ["-ERR 'Invalid Subject'", "+OK", "+OK", "+OK",
                          "-ERR 'Invalid Publish Subject'", "+OK"])

    def test_errors_that_end_the_connection(self):
        for command, error in [
                ("FOO", "Unknown Protocol Operation"),
                ("PUB a 1\r\nab", "Unknown Protocol Operation"),
                ("PUB a 1048577", "Maximum Payload Violation"),
                (f"SUB {'a' * 5000} 1", "maximum control line exceeded"),
                ('CONNECT {"protocol":2}', "invalid client protocol"),
                ('CONNECT {"no_responders":true}', "no responders requires headers support"),
                ('CONNECT {"account":"x"}', "Authorization Violation"),
                ("PUB a x", None), ("SUB a", None), ("CONNECT x", None),
                ('CONNECT {"verbose":1}', None), ("HPUB a 1 1\r\nx", None)]:
            with self.subTest(command[:40]):
                self.assertEqual(self.raw().flush(command), [f"-ERR '{error}'", ""][not error:])

    def test_subscriptions_are_limited(self):
        client = self.client(0, *(f"SUB limit.{n} {n}" for n in range(SUBSCRIPTIONS_MAX)))
        self.assertEqual(client.flush("SUB limit.more x"),
                         ["-ERR 'maximum subscriptions exceeded'"])
        self.assertEqual(client.flush("UNSUB 0", "SUB limit.more x", pub("limit.more")),
                         [Message("limit.more", "x", b"")])

    def test_own_messages_precede_the_pong_and_the_unsubscription(self):
        for number in range(30):
            client, name = self.client(number), f"own.{number}"
            for subscription in (name, "own.*", f"{name} queue"):
                self.assertEqual(
                    client.flush(f"SUB {subscription} s", pub(name, b"1"), "UNSUB s",
                                 pub(name, b"2")), [Message(name, "s", b"1")], subscription)

    def test_a_maximum_counts_from_the_start(self):
        client = self.client(0, "SUB max.a 1", "SUB max.b 2")
        self.assertEqual(len(client.flush(*[pub("max.a")] * 3, "UNSUB 1 2", pub("max.a"))), 3)
        self.assertEqual(len(client.flush(pub("max.b"), "UNSUB 2 2", *[pub("max.b")] * 3)), 2)

    def test_each_of_many_subjects_keeps_its_order(self):
        count = 20_000 if FULL else 4_000
        receiver = self.client(1, *(f"SUB many.{n} {n}" for n in range(200)))
        self.raw(2).flush('CONNECT {"verbose":false}',
                          *(pub(f"many.{n % 200}", b"%d" % n) for n in range(count)))
        received = sorted((receiver.next() for _ in range(count)), key=lambda each: int(each.sid))
        self.assertEqual([int(message.payload) for message in received],
                         sorted(range(count), key=lambda n: n % 200))

    def test_each_sid_gets_a_copy(self):
        client = self.client(1, "SUB copy.a x", "SUB copy.a y", "SUB *.a z", "SUB copy.b x")
        self.assertCountEqual(client.flush(pub("copy.a"), pub("copy.b")),
                              [Message("copy.a", sid, b"") for sid in "xyz"])

    def test_unusual_subjects(self):
        sender = self.client(0)
        for subject, matching in [("a@b", "a@b"), ('{"cmd":"sum"}', '{"cmd":"sum"}'),
                                  ("a*b.c>", "a*b.*"), ("ü.x", "ü.>"), ("l" * 3000, "l" * 3000),
                                  ("long." + "x" * 1000, "long.*"), ("_INBOX.a.b", "_INBOX.a.*"),
                                  ("$SRV.PING", "$SRV.PING")]:
            for queue in ("", "workers"):
                receiver = self.client(1, f"SUB {matching} {queue} 1")
                sender.send(pub(subject, b"x", "r" * 1000))
                self.assertEqual(receiver.next(), Message(subject, "1", b"x", "r" * 1000))
                receiver.flush("UNSUB 1")

    def test_header_blocks_pass_unchanged_or_are_stripped(self):
        modern = self.client(1, "SUB blocks 1")
        old = self.client(2, "SUB blocks 1", headers=False, no_responders=False)
        sender = self.client(0)
        for block in [b"NATS/1.0\r\nA: 1\r\nA: 2\r\n\r\n", b"NATS/1.0\r\nA:1\r\n\r\n", b"junk",
                      b"NATS/1.0 408 Timeout\r\n\r\n", b"NATS/1.0\r\n" + b"K: v\r\n" * 99 + b"\r\n",
                      b"NATS/1.0\r\nK: " + b"v" * (2**20 - 18) + b"\r\n\r\n"]:
            sender.send(pub("blocks", b"x", "r", block))
            self.assertEqual(modern.next(), Message("blocks", "1", b"x", "r", block))
            self.assertEqual(old.next(), Message("blocks", "1", b"x", "r"))

    def test_no_responders(self):
        request = pub("nobody", reply="inbox.1")
        self.assertEqual(self.client(0, "SUB inbox.* 7").flush(request),
                         [Message("inbox.1", "7", b"", headers=NO_RESPONDERS)])
        self.assertEqual(self.client(1, "SUB inbox.* 7", no_responders=False).flush(request), [])

    def test_no_echo_also_counts_for_no_responders(self):
        for number, subscription in enumerate(["_INBOX.quiet", "quiet.1.> queue", "quiet.2 queue"]):
            name = subscription.split()[0].replace(">", "x")
            client = self.client(number, f"SUB {subscription} 1", "SUB _INBOX.q 2", echo=False)
            self.assertEqual(client.flush(pub(name, reply="_INBOX.q")),
                             [Message("_INBOX.q", "2", b"", headers=NO_RESPONDERS)], subscription)

    def test_a_queue_group_passes_over_a_sender_that_wants_no_echo(self):
        sender, other = self.client(0, "SUB skip q 1", echo=False), self.client(1, "SUB skip q 1")
        self.assertEqual(sender.flush(*(pub("skip", b"%d" % n) for n in range(50))), [])
        self.assertCountEqual([int(other.next().payload) for _ in range(50)], range(50))

    def test_a_queue_member_with_a_maximum_loses_no_message(self):
        limited = self.client(1, "SUB most q 1", "UNSUB 1 3")
        other = self.client(2, "SUB most q 1")
        self.client(0, *(pub("most", b"%d" % n) for n in range(2000)))
        received = [limited.next() for _ in range(3)] + [other.next() for _ in range(1997)]
        self.assertCountEqual([int(message.payload) for message in received], range(2000))
        self.assertEqual(limited.flush() + other.flush(), [])

    def test_input_before_a_close_is_published(self):
        receiver = self.client(1, "SUB last 1")
        for number in range(20):
            sender = self.client(number)
            sender.send(f"SUB unread.{number} 1", *[pub("last", b"%d" % number)] * 100)
            sender.close()
            self.assertEqual({receiver.next().payload for _ in range(100)}, {b"%d" % number})

    def test_commands_may_arrive_byte_by_byte(self):
        client = self.client(2)
        for byte in b"SUB bytes 1\n" + pub("bytes", b"a\r\nb", "r", b"NATS/1.0\r\n\r\n") + b"\r\n":
            client.socket.sendall(bytes([byte]))
        self.assertEqual(client.next(), Message("bytes", "1", b"a\r\nb", "r", b"NATS/1.0\r\n\r\n"))
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(client.next(), "")


@full_only
class AgainstNatsServer(Behaviour, NatsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_nats_server(f"max_subscriptions: {SUBSCRIPTIONS_MAX}\n")


class AgainstCanopy(Behaviour, NatsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_ring(ANONYMOUS, "--limit-nats-subscriptions", str(SUBSCRIPTIONS_MAX))


if __name__ == "__main__":
    unittest.main()
