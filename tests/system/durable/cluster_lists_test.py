"""`groups --all` with logs in PostgreSQL, and with logs that have outlived their definitions."""

import shutil
import unittest

from durable_case import Peers, numbers, publish
from support.cluster_case import ClusterCase, PostgresCase


def rows(peer, *fields):
    return [tuple(row.get(field) for field in fields)
            for row in peer.query("groups", "--all")["groups"]]


class InPostgres(Peers, PostgresCase):
    def test_each_log_is_listed_once_across_a_takeover(self):
        a, b = self.start_pair()
        c = self.peer("c")
        names = [f"g{number:02}" for number in range(24)]
        for name in names:
            c.cli("create", name, "--mode", "durable")
        publish(c, numbers(1, 4), group="g00")
        c.cli("join", "g00", "--from", "earliest", "--consumer", "slow", "--count", 1)
        expected = [("g00", "default", 4, {"slow": {"behind": 3, "expired": 0}})]
        expected += [(name, "default", 0, {}) for name in names[1:]]
        self.assertEqual(rows(c, "group", "place", "last", "consumers"), expected)
        self.assertEqual(set(rows(c, "gateway")), {("a",), ("b",)})
        b.cli("shutdown")
        self.wait_for_owners(a, "aaaa")
        self.assertEqual(rows(c, "group", "place", "last", "consumers"), expected)
        self.assertEqual(set(rows(c, "gateway")), {("a",)})

    def test_the_place_follows_a_move(self):
        a = self.start("a", data=True, arguments=[])
        a.cli("create", "g", "--mode", "durable")
        publish(a, numbers(1, 3))
        a.cli("storage", "attach", self.arguments[1], "--partitions", 2,
              "--storage-allow-unreplicated")
        self.assertEqual(rows(a, "group", "place", "last"), [("g", "peer:a", 3)])
        a.cli("storage", "drain", "peer:a")
        self.assertEqual(rows(a, "group", "place", "last"), [("g", "default", 3)])


class Embedded(Peers, ClusterCase):
    def test_a_log_whose_group_was_replaced_is_listed_beside_it(self):
        a = self.peer("a", data=True)
        b = self.peer("b", gateway=True, data=True)
        a.cli("create", "g", "--mode", "durable")
        publish(a, numbers(1, 3))
        b.cli("backup", self.folder / "copy")
        a.cli("delete", "g")
        a.cli("create", "g", "--mode", "ordered")
        b.kill()
        shutil.rmtree(b.data)
        shutil.copytree(self.folder / "copy", b.data)
        self.restart(b)
        self.wait(lambda: "another group has that name now" in b.errors())
        self.assertEqual(rows(a, "group", "mode", "problem", "place", "last"),
                         [("g", "durable", "orphaned", "peer:b", 3),
                          ("g", "ordered", None, None, None)])

    def test_a_log_is_listed_after_the_ring_has_forgotten_its_group(self):
        a = self.peer("a", gateway=True, data=True)
        a.cli("create", "g", "--mode", "durable")
        publish(a, numbers(1, 3))
        a.kill()
        shutil.rmtree(a.data / "groups")
        self.restart(a)
        self.assertEqual(rows(a, "group", "problem", "place", "last"), [("g", None, "peer:a", 3)])


if __name__ == "__main__":
    unittest.main()
