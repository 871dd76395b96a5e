"""Released and current daemons keep one interest table while daemons join, idle and leave.

Every subscriber has each kind of entry, and every daemon publishes to all of them. Nothing is sent
twice, so a table that is wrong for a moment fails the test.
"""

import hashlib
import time
import unittest
from contextlib import ExitStack, closing

from compat_support import (CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, GATEWAY, NATS, SIXTH_RELEASE,
                            TIMEOUT_S, start_peer, temporary_ring)
from harness.clients.nats import Message, RawNats, pub
from mixed_case import MixedCase, main, programs_or_skip

# Peers forget the entries of an owner that has been silent for 55 to 60 s.
EXPIRY_S = 65
# The test's NATS connections do not answer PING.
ARGUMENTS = [*GATEWAY, *NATS, "--nats-ping-interval", "1h"]
TABLE_GROUP = "interest-table@$canopy-internal"


def distance_from_table(name):
    peer, table = (int(hashlib.sha1(text.encode()).hexdigest(), 16)
                   for text in (name, TABLE_GROUP.replace("@", "")))
    return min((peer - table) % 2**160, (table - peer) % 2**160)


# The peer with the first name is the root of the group that carries the table's changes.
ROOT, *OTHERS = sorted((f"peer-{number}" for number in range(5)), key=distance_from_table)


def connect(client):
    connection = RawNats(client.daemon.nats_url())
    assert connection.connect() == []
    return connection


class Subscriber(ExitStack):
    """The subscriptions at one daemon. Only they match the names that contain `label`."""

    def __init__(self, case, name):
        super().__init__()
        case.addCleanup(self.close)
        self.name, self.label = name, f"s{next(case.numbers)}"

        def join(*arguments):
            return self.enter_context(case.member(name, "join", *arguments))

        self.pattern = join("--pattern", "orders.>")
        self.plain = join("orders.plain")
        self.worker = join("--pattern", f"*.{self.label}", "--queue-group", "own")
        self.shared = join("shared", "--queue-group", "all")
        self.nats = self.enter_context(closing(connect(case.clients[name])))
        case.assertEqual(self.nats.flush("SUB prices subject", "SUB orders.* wildcard",
                                         f"SUB jobs.{self.label} nats queue",
                                         f"SUB {self.label}.service service"), [])
        self.lines_read = dict.fromkeys((self.pattern, self.plain, self.worker, self.shared), 0)

    def new_lines(self, output, count):
        """Waits for `count` further lines, and returns all that have not been returned yet."""
        lines = output(self.lines_read[output] + count)[self.lines_read[output]:]
        self.lines_read[output] += len(lines)
        return lines


class FourthReleaseTest(MixedCase, unittest.TestCase):
    release = FOURTH_RELEASE
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.released = programs_or_skip(cls.release)

    def setUp(self):
        self.ring = self.enterContext(temporary_ring())
        self.clients, self.subscribers = {}, []

    def add(self, programs, name):
        """Starts a daemon, which must serve the existing subscribers before it has its own."""
        seeds = [word for daemon in self.ring.daemons[-1:] for word in ("--join", daemon.address)]
        client = self.clients[name] = start_peer(self.ring, programs, name, ARGUMENTS + seeds)
        if name == ROOT:
            self.assertEqual(client.json("route", "--group", TABLE_GROUP)["hops"], [])
        if seeds:
            self.exchange()
        else:
            client.run("create", "log", "--mode", "durable", "--subjects", "log.>")
        self.subscribe(name)

    def subscribe(self, name):
        self.subscribers.append(Subscriber(self, name))
        self.exchange()

    def unsubscribe(self, name):
        leaving = [each for each in self.subscribers if each.name == name]
        for subscriber in leaving:
            self.subscribers.remove(subscriber)
            subscriber.close()
        return leaving

    def remove(self, name, stop):
        daemon = self.clients.pop(name).daemon
        stop(daemon)
        self.ring.daemons.remove(daemon)
        self.ring.wait_for(self.ring.is_complete, TIMEOUT_S, f"the ring to close without {name}")
        return self.unsubscribe(name)

    def check_messages(self, publish):
        """`publish` takes a name and a text."""
        text = str(next(self.numbers))
        orders = [f"orders.{text}", "orders.plain"]  # only the second has a group
        for name in ("prices", "shared", *orders, *(f"jobs.{s.label}" for s in self.subscribers)):
            publish(name, text)
        for each in self.subscribers:
            job, context = f"jobs.{each.label}", f"at {each.name}"
            for output, lines in ((each.pattern, [f"{name}\t{text}" for name in orders]),
                                  (each.plain, [text]), (each.worker, [f"{job}\t{text}"])):
                self.assertCountEqual(each.new_lines(output, len(lines)), lines, context)
            messages = [Message(name, sid, text.encode()) for name, sid in (
                ("prices", "subject"), (job, "queue"), *((name, "wildcard") for name in orders))]
            self.assertCountEqual([each.nats.next() for _ in messages], messages, context)
        taken = []

        def is_taken():
            taken.extend(line for s in self.subscribers for line in s.new_lines(s.shared, 0))
            return taken

        self.ring.wait_for(is_taken, TIMEOUT_S, "a member to take the shared job")
        self.assertEqual(taken, [text])

    def check_requests(self, requester):
        for each in self.subscribers:
            service, inbox = f"{each.label}.service", f"_INBOX.{next(self.numbers)}"
            requester.send(f"SUB {inbox}.* {inbox}", pub(service, b"ask", f"{inbox}.1"))
            self.assertEqual(each.nats.next(), Message(service, "service", b"ask", f"{inbox}.1"))
            each.nats.send(pub(f"{inbox}.1", b"answer"))
            self.assertEqual(requester.next(), Message(f"{inbox}.1", inbox, b"answer"))

    def exchange(self):
        """Each daemon publishes with its command and over NATS, and asks each responder."""
        for name, client in self.clients.items():
            try:
                with closing(connect(client)) as nats:
                    self.check_messages(lambda group, text: client.run("publish", group, text))
                    self.check_messages(lambda group, text: nats.send(pub(group, text.encode())))
                    self.check_requests(nats)
                client.run("publish", "log.eu", "text", "--require-storage")
            except Exception as error:
                error.add_note(f"the publisher was {name}, which runs {client.daemon.programs}")
                raise

    def exchange_until_expiry(self):
        deadline = time.monotonic() + EXPIRY_S
        while time.monotonic() < deadline:
            self.exchange()
            time.sleep(1)
        self.check_table_is_used()

    def idle_until_expiry(self):
        time.sleep(EXPIRY_S)
        self.check_table_is_used()

    def check_table_is_used(self):
        """Most messages would also arrive through trees, if daemons bypassed the table."""
        before = {name: client.daemon.counters() for name, client in self.clients.items()}
        self.exchange()
        for name, client in self.clients.items():
            counters = client.daemon.counters()
            self.assertEqual(counters["pattern.table_bypassed"], 0, name)
            self.assertGreater(counters["route.messages_direct"],
                               before[name]["route.messages_direct"], name)
            self.assertEqual(client.json("tree", "prices")["routes"], "direct", name)

    def check_no_responders(self, gone):
        for name, client in self.clients.items():
            with closing(connect(client)) as nats:
                nats.send("SUB _INBOX.gone 1")
                for each in gone:
                    nats.send(pub(f"{each.label}.service", reply="_INBOX.gone"))
                    self.assertRegex(nats.next().headers, rb"^NATS/1.0 503", name)

    def test_new_daemons_join_a_ring_of_old_ones(self):
        for programs, name in zip((self.released, self.released, CURRENT, CURRENT),
                                  (*OTHERS[:3], ROOT)):
            self.add(programs, name)
        self.idle_until_expiry()
        gone = self.unsubscribe(OTHERS[0]) + self.unsubscribe(ROOT)
        self.exchange_until_expiry()
        self.check_no_responders(gone)

    def test_an_old_daemon_joins_as_the_root_of_the_table_and_leaves(self):
        for name in OTHERS[:3]:
            self.add(CURRENT, name)
        self.idle_until_expiry()
        self.add(self.released, ROOT)
        self.exchange_until_expiry()
        gone = self.remove(ROOT, lambda daemon: self.assertTrue(daemon.terminate()))
        self.exchange_until_expiry()
        self.check_no_responders(gone)
        self.add(CURRENT, OTHERS[3])

    def test_an_old_daemon_joins_below_a_new_root_and_crashes(self):
        for name in (ROOT, *OTHERS[:2]):
            self.add(CURRENT, name)
        self.add(self.released, OTHERS[2])
        self.idle_until_expiry()
        gone = self.remove(OTHERS[2], lambda daemon: daemon.kill())
        self.idle_until_expiry()
        self.check_no_responders(gone)
        self.subscribe(ROOT)


class FifthReleaseTest(FourthReleaseTest):
    release = FIFTH_RELEASE


class SixthReleaseTest(FifthReleaseTest):
    release = SIXTH_RELEASE


if __name__ == "__main__":
    main()
