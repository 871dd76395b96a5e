"""`groups --all` and `peers`, and operators who manage groups that were created elsewhere."""

import concurrent.futures
import json
import os
import subprocess
import unittest

from harness.full_run import FULL, full_only
from harness.paths import BIN
from harness.process import suspend
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, TOKENS, WebCase, group_path


def remotely(peer, *words):
    return subprocess.run([BIN / "canopy", "--server", f"http://127.0.0.1:{peer.port}", *words],
                          env=os.environ | {"CANOPY_SERVER_TOKEN": TOKENS["admin"]},
                          capture_output=True, text=True, timeout=DEADLINE_S, check=False)


def listed(peer, prefix="", **options):
    """A gateway that needs long to scan its logs ends a page early, even an empty one."""
    path = f"/v1/groups?all=true&prefix={prefix}"
    pages = [peer.ok(path, **options)]
    while after := pages[-1].get("next"):
        pages.append(peer.ok(f"{path}&after={after}", **options))
    return {row["group"]: row for page in pages for row in page["groups"]}


def fill(peer, group, count, *more):
    """Creates a durable group whose consumer `slow` has read the first message."""
    peer.cli("create", group, "--mode", "durable", *more)
    subprocess.run(peer.client("publish", group, "--lines"), input="x\n" * count, text=True,
                   check=True, stdout=subprocess.DEVNULL, timeout=DEADLINE_S)
    peer.cli("join", group, "--from", "earliest", "--consumer", "slow", "--count", "1")


class Lists(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # With two leaves each, most peers are found only through the answers of others.
        small = ("--leaf-set", "2")
        cls.a = cls.start("a", *GATEWAY, *small)
        cls.b = cls.start("b", *GATEWAY, *small, "--join", cls.a.address)
        cls.c, cls.d, cls.e = (cls.start(name, *small, "--join", cls.a.address) for name in "cde")

    def test_a_daemon_without_a_gateway_lists_created_groups_with_their_logs(self):
        fill(self.a, "x.log", 5)
        self.b.cli("create", "x.empty@them", "--mode", "durable", "--max-size", "1MiB")
        self.d.cli("create", "x.ordered", "--mode", "ordered")
        self.d.cli("create", "x.deleted")
        self.d.cli("delete", "x.deleted")
        self.events(self.e, "x.joined")

        def root(group):
            hops = json.loads(self.c.cli("--json", "route", "--group", group))["hops"]
            return hops[-1]["name"] if hops else "c"

        size = self.a.ok(group_path("x.log", "history"))["bytes"]
        expected = {"complete": True, "missing": [], "reasons": {}, "groups": [
            {"group": "x.empty@them", "mode": "durable", "root": root("x.empty@them"),
             "place": "peer:b", "gateway": "b", "max_age_ms": 0, "max_size": 1 << 20,
             "keep_last": False,
             "bytes": 0, "first": 1, "last": 0, "consumers": {}},
            {"group": "x.log", "mode": "durable", "root": root("x.log"), "place": "peer:a",
             "gateway": "a", "max_age_ms": 0, "max_size": 0, "bytes": size, "first": 1,
             "keep_last": False,
             "last": 5, "consumers": {"slow": {"behind": 4, "expired": 0}}},
            {"group": "x.ordered", "mode": "ordered", "root": root("x.ordered")}]}
        self.assertEqual(self.c.ok("/v1/groups?all=true&prefix=x.", token="inspect"), expected)
        self.assertEqual(json.loads(self.c.cli("--json", "groups", "--all", "x.")), expected)
        row = rf"x.log +durable +\w +peer:a +5 +{size} B +slow \(4 behind\)"
        self.assertRegex(self.c.cli("groups", "--all", "x.l"), rf"^GROUP .*\n{row}\n$")
        self.assertIn("x.joined", self.e.cli("groups", "x.j"))
        self.assertNotIn("x.joined", self.e.cli("groups", "y"))

    def test_the_contents_of_a_log_need_the_right_to_join(self):
        token, entry = self.group_token("reader")
        other, _ = self.group_token("other")
        fill(self.a, "secret", 3, "--allow-join", "peer:a", "--allow-join", entry)

        def local(peer, *more):
            answer = json.loads(peer.cli("--json", "groups", "--all", "secret", *more))
            return answer["groups"][0]

        def remote(peer, given=None):
            return listed(peer, "secret", headers={"Canopy-Group-Token": given} if given else {})[
                "secret"]

        for row in (local(self.a), local(self.c, "--token-file", entry[6:]), remote(self.c, token)):
            self.assertEqual(row["consumers"], {"slow": {"behind": 2, "expired": 0}})
        for row in (local(self.c), remote(self.a), remote(self.c, other)):
            self.assertEqual(row.keys() - {"group", "mode", "root", "place", "gateway"},
                             {"max_age_ms", "max_size", "keep_last", "restricted"})
        self.assertNotIn('"secret', self.a.ok("/metrics"))

    def test_bad_parameters_are_refused(self):
        self.assert_refused(self.c.call("/v1/groups?all=true&after=zz"), 400, "previous page")
        self.assert_refused(self.c.call("/v1/groups?all=true&prefix=" + "p" * 256), 400, "255")

    def test_pages_hold_every_group_once(self):
        names = [f"many.{number:05}" for number in range(10_000 if FULL else 1_100)]

        def create(number):
            peer = (self.a, self.a, self.a, self.b)[number % 4]
            peer.ok(group_path(names[number], "create?mode=durable"), "")

        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(create, range(len(names))))
        first = self.c.ok("/v1/groups?all=true&prefix=many.")
        self.assertLessEqual(len(first["groups"]), 1000)
        self.assertEqual((first["complete"], first["page_complete"]), (False, True))
        rows = json.loads(self.c.cli("--json", "groups", "--all", "many."))["groups"]
        self.assertEqual([(row["group"], row["place"]) for row in rows],
                         [(name, "peer:" + "aaab"[i % 4]) for i, name in enumerate(names)])
        few = json.loads(self.c.cli("--json", "groups", "--all", "many.0007"))["groups"]
        self.assertEqual([row["group"] for row in few], names[70:80])

    def test_peers_report_their_versions_and_resources(self):
        report = self.c.ok("/v1/peers", token="inspect")
        self.assertEqual((report["complete"], report["missing"]), (True, []))
        peers = (self.a, self.b, self.c, self.d, self.e)
        self.assertEqual([row["name"] for row in report["peers"]], list("abcde"))
        for row, peer in zip(report["peers"], peers):
            status = peer.ok("/v1/status")
            self.assertEqual((row["id"], row["version"]), (status["id"], status["version"]))
            self.assertEqual(row.get("gateway"), status.get("gateway", {}).get("url"))
            self.assertAlmostEqual(row["open_files"],
                                   len(os.listdir(f"/proc/{peer.process.pid}/fd")), delta=20)
            self.assertGreater(row["memory_bytes"], 1 << 20)
        self.assertRegex(self.e.cli("peers"), r"^NAME +VERSION .*\na +\d.* MiB .* http://")


class MissingPeers(WebCase):
    def test_a_silent_and_then_dead_gateway_is_named(self):
        a = self.start("a")
        b = self.start("b", *GATEWAY, "--join", a.address)
        fill(b, "log", 2)
        suspend(b.process)
        self.addCleanup(b.process.kill)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            peers, groups = pool.map(a.ok, ("/v1/peers", "/v1/groups?all=true"))
        for answer in (peers, groups):
            self.assertEqual((answer["complete"], answer["missing"], answer["reasons"]),
                             (False, ["b"], {"b": "no_answer"}))
        b.process.kill()
        until(lambda: a.ok("/v1/ring")["gone"])
        self.assertEqual(a.ok("/v1/peers")["reasons"], {"b": "no_answer"})
        a.cli("ring", "--forget", "b")
        self.assertTrue(a.ok("/v1/peers")["complete"])
        result = a.try_cli("--json", "groups", "--all")
        self.assertEqual(result.returncode, 1)
        self.assertIn("incomplete: b is not in the ring", result.stderr)
        self.assertEqual(json.loads(result.stdout), {
            "complete": False, "missing": ["b"], "reasons": {"b": "not_in_ring"},
            "groups": [{"group": "log", "mode": "durable", "root": "a",
                        "problem": "log_unavailable"}]})


class Operators(WebCase):
    def ring(self, prefix, *operators):
        """A gateway and two other daemons. The groups' creator has left for good."""
        options = [word for entry in operators for word in ("--group-operators", entry)]
        store = self.start(f"{prefix}-store", *GATEWAY, *options)
        creator, one, other = (self.start(f"{prefix}-{name}", "--join", store.address, *options)
                               for name in ("creator", "one", "other"))
        fill(creator, "open", 3)
        fill(creator, "closed", 3, "--allow-join", f"peer:{prefix}-creator")
        creator.cli("shutdown")
        return store, one, other

    def assert_denied(self, peer, **options):
        for group in ("open", "closed"):
            for route in ("delete", "purge", "set-retention?max_age=1d", "set-access?join=anyone"):
                self.assert_refused(peer.call(group_path(group, route), "", **options), 403,
                                    "--group-operators")

    def assert_denied_locally(self, peer):
        for words in (("delete",), ("purge",), ("retention", "--max-age", "1d"),
                      ("access", "--allow-join", "anyone")):
            result = peer.try_cli(words[0], "closed", *words[1:])
            self.assertEqual(result.returncode, 1)
            self.assertRegex(result.stderr, "access denied.*--group-operators")

    def take_over(self, store, peer, **options):
        self.assertEqual(listed(peer, **options)["closed"]["last"], 3)
        self.assertEqual(peer.ok(group_path("closed", "purge"), "", **options)["removed"], 3)
        self.assertEqual(peer.ok(group_path("closed", "set-access?manage=peer:x"), "", **options),
                         peer.ok(group_path("closed", "access"), **options))
        for group in ("open", "closed"):
            peer.ok(group_path(group, "delete"), "", **options)
        self.assertEqual(listed(peer), {})
        self.assertEqual(store.metrics()["canopy_durable_groups"], 0)

    def test_by_default_there_are_none_and_the_creator_is_named(self):
        _, one, _ = self.ring("default")
        self.assert_denied(one)
        self.assert_denied_locally(one)
        late = self.start("default-late", "--join", one.address)
        self.assertRegex(late.cli("access", "open"), "manage +peer:default-creator\n")

    def test_a_named_daemon_manages_and_may_not_read(self):
        store, one, other = self.ring("named", "peer:named-one")
        self.assert_denied(other)
        self.assert_denied_locally(other)
        self.assertEqual(one.call(group_path("open", "delete"), "", token="inspect")[0], 403)
        self.assertIn("restricted", listed(one, token="inspect")["closed"])
        self.assertIn("restricted", listed(other)["closed"])
        self.assertIn("denied", one.try_cli("join", "closed").stderr)
        one.cli("retention", "closed", "--max-age", "1d")
        self.take_over(store, one)

    def test_a_token_manages_through_any_daemon(self):
        token, entry = self.group_token("operator")
        store, one, other = self.ring("token", entry)
        self.assert_denied(one, headers={"Canopy-Group-Token": self.group_token("wrong")[0]})
        other.cli("retention", "closed", "--max-age", "1d", "--token-file", entry[6:])
        self.take_over(store, one, headers={"Canopy-Group-Token": token})

    def test_with_anyone_an_admin_token_manages_through_any_daemon(self):
        store, one, other = self.ring("anyone", "anyone")
        headers = {"Canopy-Group-Token": self.group_token("wrong")[0]}
        self.assertIn("restricted", listed(one, token="inspect", headers=headers)["closed"])
        self.take_over(store, other)

    @full_only
    def test_a_remote_command_manages_through_a_named_daemon(self):
        _, one, other = self.ring("remote", "peer:remote-one")
        for words in (("access", "closed", "--allow-manage", "peer:x"), ("delete", "closed")):
            self.assertRegex(remotely(other, *words).stderr, "denied.*--group-operators")
            self.assertEqual(remotely(one, *words).returncode, 0)
        self.assertRegex(remotely(other, "groups", "--all").stdout, r"^GROUP .*\nopen .*\n$")

    def test_a_daemon_cannot_make_itself_an_operator(self):
        store = self.start("self-store", *GATEWAY)
        proud = self.start("self-proud", "--join", store.address, "--group-operators", "anyone")
        group = next(name for name in (f"g{number}" for number in range(100))
                     if not json.loads(store.cli("--json", "route", "--group", name))["hops"])
        fill(store, group, 1, "--allow-join", "peer:self-store")
        self.assertIn("restricted", listed(proud)[group])
        for route in ("delete", "purge", "set-access?join=anyone"):
            self.assert_refused(proud.call(group_path(group, route), ""), 403, "every daemon")


if __name__ == "__main__":
    unittest.main()
