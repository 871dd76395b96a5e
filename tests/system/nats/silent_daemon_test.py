"""New subscriptions start for the daemons that answer, while another is paused or dead."""

import signal
import unittest

from harness.clients.nats import Message, pub
from harness.full_run import FULL
from harness.process import suspend
from nats_case import ANONYMOUS, NatsCase

# The others do not give up on the silent daemon, so whatever waits for it outlasts the test.
PATIENT = ("--scribe-heartbeat", "40s", "--pastry-probe-timeout", "40s", "--pastry-lease", "1min")
RENEWED = [*(f"svc.{n}" for n in range(9)), "host.>", "alerts.*", "jobs workers"]


def subject_for(subscription):
    return subscription.split()[0].replace("*", "x").replace(">", "x")


class SilentDaemon(NatsCase):
    """Each daemon takes its turn as the silent one, so that it is every kind of root once."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_ring(ANONYMOUS, *PATIENT, first=("--data", cls.folder / "a"))

    def roles(self):
        for silent in range(3):
            self.addCleanup(self.daemons[silent].signal, signal.SIGCONT)
            yield silent, (silent + 1) % 3, (silent + 2) % 3
            self.daemons[silent].signal(signal.SIGCONT)

    def ask(self, asker, responder, service, inbox):
        asker.send(pub(service, b"ping", inbox))
        self.assertEqual(responder.next(), Message(service, "1", b"ping", inbox))
        responder.send(pub(inbox, b"pong"))
        self.assertEqual(asker.next().subject, inbox)

    def test_a_client_that_moves_is_served_at_once(self):
        for silent, here, there in self.roles():
            filters = [f"r{silent}.{each}" for each in RENEWED]
            commands = [f"SUB {each} {sid}" for sid, each in enumerate(filters)]
            self.client(silent, *commands)
            responder = self.client(there, f"SUB time{silent} 1")
            moved = self.client(here)
            suspend(self.daemons[silent].process)
            moved.send(*commands, f"SUB _INBOX.r{silent}.* 99")
            self.ask(moved, responder, f"time{silent}", f"_INBOX.r{silent}.1")
            subjects = [subject_for(each) for each in filters]
            # Of two jobs in turn, one is for the member at the silent daemon.
            responder.send(*(pub(subject) for subject in subjects), pub(subjects[-1]))
            self.assertEqual([moved.next().subject for _ in subjects], subjects)

    def test_a_reply_reaches_a_new_inbox_with_any_prefix(self):
        for silent, here, there in self.roles():
            responder, asker = self.client(there, f"SUB date{silent} 1"), self.client(here)
            suspend(self.daemons[silent].process)
            inboxes = [f"replies.{silent}.mux.*", *(f"replies.{silent}.{n}" for n in range(4))]
            for sid, inbox in enumerate(inboxes):
                asker.send(f"SUB {inbox} {sid}")
                self.ask(asker, responder, f"date{silent}", subject_for(inbox))

    def test_a_flush_still_waits_for_every_daemon(self):
        for silent, here, there in self.roles():
            responder, asker = self.client(there, f"SUB year{silent} 1"), self.client(here)
            writer = self.client(silent)
            suspend(self.daemons[silent].process)
            asker.send(f"SUB news.{silent}.> 1")
            self.ask(asker, responder, f"year{silent}", f"news.{silent}.first")
            asker.send("PING")
            self.daemons[silent].signal(signal.SIGCONT)
            self.assertEqual(asker.next(), "PONG")
            writer.send(pub(f"news.{silent}.second"))
            self.assertEqual(asker.next().subject, f"news.{silent}.second")

    def test_a_group_with_an_access_list_is_not_opened(self):
        for silent, here, there in self.roles():
            secret = f"secret.{silent}.x"
            self.canopy(there, "create", secret, "--allow-join", f"peer:{'abc'[there]}")
            responder, spy = self.client(there, f"SUB hour{silent} 1"), self.client(here)
            honest = self.client(here)
            suspend(self.daemons[silent].process)
            spy.send(f"SUB secret.{silent}.> 1", f"SUB {secret} 2")
            # By the time that a later subscription has had its head start, so have these.
            honest.send(f"SUB open.{silent} 1")
            self.ask(honest, responder, f"hour{silent}", f"open.{silent}")
            responder.send(pub(secret, b"hidden"))
            self.daemons[silent].signal(signal.SIGCONT)
            responder.flush()
            self.assertEqual([each for each in spy.flush() if isinstance(each, Message)], [])


@unittest.skipUnless(FULL, "starts 35 daemons")
class LargeRing(NatsCase):
    """With subscribers on more than 32 daemons, only a request's receivers learn of its inbox."""

    def test_a_reply_reaches_a_new_inbox_while_a_daemon_is_silent(self):
        self.start_ring(ANONYMOUS, *PATIENT, names=[f"d{number}" for number in range(35)])
        clients = [self.client(number) for number in range(35)]
        for number, client in enumerate(clients):
            client.send(f"SUB svc.{number}.* 1")
        for client in clients:
            client.flush()
        asker, responder = clients[:2]
        suspend(self.daemons[-1].process)
        asker.send("SUB _INBOX.a.* 2", pub("svc.1.x", b"ping", "_INBOX.a.1"))
        self.assertEqual(responder.next(), Message("svc.1.x", "1", b"ping", "_INBOX.a.1"))
        responder.send(pub("_INBOX.a.1", b"pong"))
        self.assertEqual(asker.next(), Message("_INBOX.a.1", "2", b"pong"))


if __name__ == "__main__":
    unittest.main()
