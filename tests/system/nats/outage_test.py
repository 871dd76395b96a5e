"""What NATS clients notice when a daemon pauses or stops."""

import signal
import threading
import time
import unittest
from contextlib import suppress

from harness.clients.nats import Message, pub
from nats_case import ANONYMOUS, NatsCase
from support.waiting import DEADLINE_S, until

PATIENT = ("--scribe-heartbeat", "40s", "--pastry-probe-timeout", "40s", "--pastry-lease", "1min")


class Reader(threading.Thread):
    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.numbers = []
        self.start()

    def run(self):
        with suppress(OSError, ValueError):
            while event := self.client.next():
                if isinstance(event, Message):
                    self.numbers.append(int(event.payload))


class OutageCase(NatsCase):
    def reader(self, number, *commands):
        reader = Reader(self.client(number, *commands))
        self.addCleanup(self.stop_reading, reader)
        return reader

    @staticmethod
    def stop_reading(reader):
        with suppress(OSError):
            reader.client.socket.shutdown(0)
        reader.join()

    def publish_during_pause(self, seconds, *subjects, size=0):
        """Pauses the last daemon. Returns the numbers that were published to each subject."""
        writer, count = self.client(0), (seconds + 2) * 20
        for number in range(count):
            if number in (20, count - 20):
                self.daemons[-1].signal(signal.SIGSTOP if number == 20 else signal.SIGCONT)
            writer.send(*(pub(subject, b"%*d" % (size, number)) for subject in subjects))
            time.sleep(0.05)
        return list(range(count))


class ShortPause(OutageCase):
    def test_everything_arrives_once(self):
        self.start_ring(ANONYMOUS)
        subscriber = self.reader(2, "SUB event 1")
        alone = self.reader(2, "SUB job workers 1")
        members = [self.reader(number, "SUB charge workers 1") for number in (1, 2)]
        sent = self.publish_during_pause(8, "event", "job", "charge")
        until(lambda: len({*members[0].numbers, *members[1].numbers}) == len(sent)
              and len(subscriber.numbers) >= len(sent) <= len(alone.numbers), "all messages")
        self.assertEqual(subscriber.numbers, sent)
        self.assertCountEqual(alone.numbers, sent)
        self.assertCountEqual(members[0].numbers + members[1].numbers, sent)
        self.assertTrue(subscriber.is_alive())


class LongPause(OutageCase):
    def test_a_client_is_disconnected_for_dropped_messages_unless_its_daemon_opts_out(self):
        self.start_ring(ANONYMOUS, "--limit-kept-messages=64MiB", names="ab")
        lenient = self.start("c", "--join", self.daemons[0].address, ANONYMOUS,
                             "--nats-disconnect-on-loss=false")
        self.urls.append(lenient.nats_url())
        closed, kept = (self.reader(number, "SUB event 1") for number in (1, 2))
        unconcerned = self.reader(1, "SUB other 1")
        lenient.signal(signal.SIGSTOP)
        # That is more than a publisher keeps.
        sent = self.publish_during_pause(6, "event", size=900_000)
        lenient.signal(signal.SIGCONT)
        until(lambda: not closed.is_alive(), "the end of the connection")
        until(lambda: sum(value for name, value in lenient.counters().items()
                          if name in ("nats.messages_lost", "nats.unknown_losses")), "the counter")
        self.assertLess(len(closed.numbers), len(sent))
        self.client(0, pub("event", b"-1"), pub("other", b"-1"))
        until(lambda: -1 in kept.numbers and -1 in unconcerned.numbers, "later messages")


class GracefulStop(OutageCase):
    def test_a_client_is_served_until_it_is_disconnected(self):
        self.start_ring(ANONYMOUS, names="ab")
        self.daemons[1].signal(signal.SIGUSR1)
        writer = self.client(0)
        client = self.client(1, "SUB e 1", "SUB _INBOX.y.* 2", "SUB j workers 3")
        self.daemons[1].signal(signal.SIGUSR2)
        # While the connection answers a PING, it has got what was flushed a round earlier.
        received, rounds = 0, 0
        with suppress(ConnectionError):
            while "" not in (events := client.flush()):
                received += len(events)
                self.assertGreaterEqual(received, 3 * (rounds - 1))
                writer.flush(pub("e"), pub("_INBOX.y.1"), pub("j"))
                rounds += 1
                time.sleep(0.02)
        self.assertGreater(rounds, 1)
        self.assertEqual(self.daemons[1].process.wait(DEADLINE_S), 0)


class MovingWorker(OutageCase):
    def test_the_only_member_gets_the_jobs_of_the_moment_in_which_it_reconnects(self):
        self.start_ring(ANONYMOUS, names="ab")
        worker, writer, moved = self.client(1, "SUB job workers 1"), self.client(0), self.client(0)
        self.daemons[1].signal(signal.SIGTERM)
        self.assertEqual(worker.next(), "")
        writer.flush(pub("job", b"1"))
        moved.send("SUB job workers 1")
        self.assertEqual(moved.next(), Message("job", "1", b"1"))


class WaitingFlush(OutageCase):
    def test_later_commands_pass_a_flush_that_waits_for_storage(self):
        self.start_ring(ANONYMOUS, *PATIENT, first=("--data", self.folder / "a"), names="ab")
        store = self.start("c", "--join", self.daemons[0].address, ANONYMOUS, *PATIENT,
                           "--gateway", "127.0.0.1:0", "--allow-anonymous",
                           "--data", self.folder / "c")
        store.query("create", "orders", "--mode", "durable", "--subjects", "orders.>")
        responder, asker = self.client(0, pub("orders.0")), self.client(1, "SUB reply 1")
        store.signal(signal.SIGSTOP)
        responder.send(pub("orders.1"), "PING", pub("reply", b"1"), "SUB more 2", "PING",
                       pub("reply", b"2"), pub("more"))
        self.assertEqual([asker.next().payload for _ in range(2)], [b"1", b"2"])
        self.assertEqual(responder.next(), Message("more", "2", b""))
        store.signal(signal.SIGCONT)
        self.assertEqual([responder.next() for _ in range(2)], ["PONG", "PONG"])


if __name__ == "__main__":
    unittest.main()
