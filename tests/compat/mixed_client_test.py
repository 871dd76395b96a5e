"""The library as the client of a released daemon."""

import os
import sys
import unittest

from compat_support import CURRENT, FIFTH_RELEASE, SIXTH_RELEASE, TIMEOUT_S
from harness.paths import SOURCE
from mixed_case import SKIPPED, MixedCase, main

if os.environ.get("CANOPY_SANITIZE"):
    sys.exit(SKIPPED)
os.environ["CANOPY_LIBRARY"] = str(CURRENT.parent / "lib/libcanopy.so.1")
sys.path.insert(0, str(SOURCE / "src/python"))
import canopy_p2p as canopy  # noqa: E402


class ClientCases(MixedCase):
    def setUp(self):
        self.node = self.enterContext(canopy.Node(control=self.clients["old-1"].daemon.control))

    def test_every_kind_of_subscription_receives(self):
        kinds = {}, {"pattern": True}, {"queue_group": "w"}, {"no_positions": True}
        for index, kind in enumerate(kinds):
            with self.subTest(kind), self.node.subscribe(f"g{index}", **kind) as messages:
                for number in range(1000):
                    self.node.publish(f"g{index}", str(number))
                for number in range(1000):
                    self.assertEqual(int(messages.receive(TIMEOUT_S).data), number)

    def test_a_consumer_continues(self):
        self.node.create("orders", mode="durable")
        for order in "112":
            self.node.publish_confirmed("orders", order, id=order, require_storage=True)
        for order in b"1", b"2":
            with self.node.subscribe("orders", consumer="c", from_="earliest") as orders:
                orders.commit(message := orders.receive(TIMEOUT_S))
            self.assertEqual(message.data, order)

    def test_files_arrive(self):
        with self.node.receive_files("files", self.ring.folder / "into"):
            self.assertEqual(self.node.send_files("files", __file__)["state"], "complete")


class FifthReleaseTest(ClientCases, unittest.TestCase):
    release = FIFTH_RELEASE

    def test_it_refuses_what_the_daemon_cannot_honour(self):
        self.node.create("log", mode="durable")
        for options in {"queue_group": "w", "at_most_once": True}, {"from_": 1, "until": 5}:
            with self.subTest(options):
                with self.assertRaises(canopy.Error) as raised:
                    self.node.subscribe("log", **options)
                self.assertIs(raised.exception.code, canopy.Code.UNSUPPORTED)
        with self.node.subscribe("live"), self.assertRaises(canopy.Error) as raised:
            self.node.publish_confirmed("live", require_storage=True)
        self.assertIs(raised.exception.code, canopy.Code.NO_STORAGE)


class SixthReleaseTest(ClientCases, unittest.TestCase):
    release = SIXTH_RELEASE

    def test_the_daemon_honours_the_options_of_the_library(self):
        with self.node.subscribe("jobs", queue_group="w", at_most_once=True, prefetch=1) as jobs:
            self.node.publish("jobs", "job")
            self.assertEqual(jobs.receive(TIMEOUT_S).data, b"job")
        self.node.create("log", mode="durable")
        for text in "123":
            self.node.publish_confirmed("log", text, timeout=TIMEOUT_S)
        with self.node.subscribe("log", from_=1, until=2) as messages:
            self.assertEqual([message.data for message in messages], [b"1", b"2"])


if __name__ == "__main__":
    main()
