"""Subscriptions that come and go use nothing up, and a limit that is reached is named."""

import unittest

from harness.clients.nats import Message, pub
from harness.full_run import FULL
from nats_case import ANONYMOUS, NatsCase
from support.waiting import until

GROUPS_MAX = 4096 + 1  # the empty ones, and that of the listeners
AT_A_TIME = 250
REFUSAL = "-ERR 'maximum subscriptions exceeded'"
KINDS = ("session.{0}", "user.{0}.>", "job.{0} workers{0}", "tenant{0}.*")


class Churn(NatsCase):
    def come_and_go(self, client, kinds, first, end):
        for start in range(first, end, AT_A_TIME):
            numbers = range(start, start + AT_A_TIME)
            events = client.flush(*(f"SUB {kinds[n % len(kinds)].format(n)} {n}" for n in numbers))
            for event in events + client.flush(*(f"UNSUB {n}" for n in numbers)):
                self.assertEqual(event, "PING")
                client.send("PONG")

    def test_empty_groups_do_not_pile_up(self):
        self.start_ring(ANONYMOUS, names="ab")
        self.come_and_go(self.client(1), KINDS[:1], 0, 12_000 if FULL else 6_000)
        for daemon in self.daemons:
            until(lambda: daemon.query("status")["groups"] <= GROUPS_MAX, "the eviction")

    @unittest.skipUnless(FULL, "takes minutes")
    def test_a_million_need_no_more_memory_than_a_tenth(self):
        self.start_ring(ANONYMOUS, names="cde")
        client = self.client(2)
        peaks = []
        for first, end in (0, 100_000), (100_000, 1_000_000):
            self.come_and_go(client, KINDS, first, end)
            peaks.append([daemon.memory_mib("VmHWM") for daemon in self.daemons])
            print(f"peak MiB after {end} subscriptions:", *(f"{mib:.1f}" for mib in peaks[-1]))
        self.canopy(0, "create", "afterwards")
        for before, after in zip(*peaks):
            self.assertLess(after, 1.2 * before)


class Limits(NatsCase):
    def test_a_client_may_have_only_patterns_and_leaves_room_for_others(self):
        count = 65_536 if FULL else 10_240
        self.start_ring(ANONYMOUS, "--limit-nats-subscriptions", str(count), names="ab")
        client = self.client(0)
        for start in range(0, count, 1024):
            self.assertEqual(
                client.flush(*(f"SUB device.{n}.> {n}" for n in range(start, start + 1024))), [])
        self.assertEqual(client.flush("SUB more.> x"), [REFUSAL])
        self.client(0, "SUB other.* 1", "SUB _INBOX_shop.a.* 2", "SUB plain 3")
        self.canopy(1, "create", "device.7.created")
        for subject, sid in ("device.7.created", "7"), (f"device.{count - 1}.x", str(count - 1)):
            self.client(1, pub(subject, b"on"))
            self.assertEqual(client.next(), Message(subject, sid, b"on"))
        self.assertIn("--limit-nats-subscriptions", self.canopy(0, "doctor"))

    def test_the_error_the_log_and_doctor_name_the_limit(self):
        self.start_ring(ANONYMOUS, "--limit-groups", "21", names="c")  # one is for the listener
        subscriptions = [f"SUB {KINDS[n % 2].format(n)} {n}" for n in range(200)]
        client = self.client(0, *subscriptions[:20])
        self.assertNotIn("--limit-groups", self.canopy(0, "doctor"))
        self.assertEqual(client.flush(*subscriptions[20:]), 180 * [REFUSAL])
        for words in ["more"], ["--pattern", "more.*"]:
            self.assertIn("--limit-groups", self.canopy(0, "join", *words, status=1))
        self.assertIn("--limit-groups", self.canopy(0, "doctor"))
        self.daemons[0].wait_for_log("--limit-groups")
        self.assertEqual(client.flush("UNSUB 0") + client.flush("SUB more 0"), [])


if __name__ == "__main__":
    unittest.main()
