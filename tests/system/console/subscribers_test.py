"""Who gets a name, and who is behind: `subscribers`, and the reports that must agree with it."""

import json
import os
import signal
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.clients.nats import RawNats
from harness.process import suspend
from support.waiting import until
from support.web_case import GATEWAY, WebCase, group_path


class SubscribersCase(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with cls.token_file.open("a") as tokens:
            tokens.write("narrow-0123456789abcdef inspect:r.a\n")
        cls.a = cls.start("a", *GATEWAY, "--nats", "127.0.0.1:0", "--nats-allow-anonymous")
        cls.b, cls.c = (cls.start(name, "--join", cls.a.peer_address()) for name in "bc")
        until(lambda: all(peer.sees([cls.a, cls.b, cls.c]) for peer in (cls.a, cls.b, cls.c)))

    def join(self, peer, name, *words, out=subprocess.DEVNULL):
        process = self.enterContext(subprocess.Popen(
            peer.client("join", *words, "--name", name), text=True, stdout=out,
            stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        self.assertIn("joined", process.stderr.readline())
        return process

    def rows(self, name, *words):
        answer = self.a.query("subscribers", name, *words)
        self.assertTrue(answer["complete"], answer)
        return {row["name"]: row for row in answer["subscribers"]}

    def publish_lines(self, name, count):
        self.a.cli("publish", name, "--lines", input="x\n" * count)


class Subscribers(SubscribersCase):
    def test_every_kind_is_listed(self):
        self.a.cli("create", "k-log", "--mode", "durable", "--subjects", "k.>")
        self.a.cli("queue", "create", "k-queue")
        self.a.cli("bridge", "add", "k.a", "k-queue")
        self.a.cli("queue", "create", "k-all")
        self.a.cli("bridge", "add", "k-log", "k-all")
        self.join(self.b, "plain", "k.a")
        self.join(self.c, "wide", "k.>", "--pattern")
        self.join(self.c, "narrow", "k.b.*", "--pattern")
        self.join(self.b, "worker", "k.*", "--pattern", "--queue-group", "w")
        self.join(self.c, "reader", "k-log")
        self.join(self.c, "filtered", "k-log", "--filter", "k.b")
        self.join(self.b, "billing-1", "k-log", "--consumer", "billing")
        self.a.cli("join", "k-log", "--consumer", "away", "--until-end")
        self.a.cli("join", "k-log", "--consumer", "other", "--until-end", "--filter", "k.b")
        nats = RawNats(self.a.nats_url())
        self.addCleanup(nats.close)
        nats.connect(name="sensor")
        nats.flush("SUB *.a 1")
        self.publish_lines("k.a", 3)
        until(lambda: self.rows("k.a")["billing-1"]["unread"] == 0)
        rows = self.rows("k.a")
        self.assertEqual(
            sorted((row["kind"], row.get("host"), row["subscription"]) for row in rows.values()
                   if row["name"] != "away"),
            [("bridge", "a", "k-log"), ("bridge", "a", "k.a"), ("consumer", "b", "k-log"),
             ("log", "a", "k-log"),
             ("pattern", "a", "*.a"), ("pattern", "c", "k.>"), ("queue_group", "b", "k.*"),
             ("reader", "c", "k-log"), ("subscriber", "b", "k.a")])
        self.assertLess(rows["away"].pop("oldest_unread_ms"), 60_000)
        self.assertEqual(rows["away"], {"name": "away", "kind": "consumer", "consumer": "away",
                                        "subscription": "k-log", "unread": 3, "connected": False})
        self.assertEqual(set(self.rows("k-log")),
                         {"reader", "filtered", "billing-1", "away", "other", "bridge to k-all"})
        self.assertEqual(rows["sensor"]["subscription"], "*.a")
        self.assertRegex(self.c.cli("subscribers", "k.a"), r"worker +b +queue group w +k\.\* +0")
        self.assertEqual(self.b.cli("members", "k.a"), "3 members\n")
        self.assertEqual(self.b.cli("subscribers", "unused"), "no subscribers\n")

    def test_members_counts_the_hosts_of_workers(self):
        for name in "one", "two":
            self.join(self.b, name, "jobs", "--queue-group", "w")
        self.assertEqual(self.a.cli("members", "jobs"), "1 member\n")

    def test_those_that_an_access_list_refuses_are_marked(self):
        token, entry = self.group_token("secret")
        with_token = ("--token-file", entry.removeprefix("token:"))
        self.a.cli("create", "x.secret", "--allow-join", f"{entry},peer:c")
        self.a.cli("create", "x-log", "--mode", "durable", "--subjects", "x.>")
        self.join(self.b, "outsider", "x.>", "--pattern")
        self.join(self.b, "idle", "x.secret", "--queue-group", "idle")
        self.join(self.b, "holder", "x.*", "--pattern", *with_token)
        self.join(self.c, "listed", "*.secret", "--pattern")
        self.assertEqual({name: "refused" in row for name, row in self.rows("x.secret").items()},
                         {"outsider": True, "idle": True, "holder": False, "listed": False,
                          "x-log": True})
        path = self.a.query("call", "path", "x.secret")
        self.assertEqual((sorted(path["tree_patterns"] + path["routed_patterns"]),
                          path["queue_groups"]), (["*.secret", "x.*"], []))
        self.assertIn("access denied", self.b.cli("subscribers", "x.secret", status=1))
        self.assertIn("outsider", self.b.cli("subscribers", "x.secret", *with_token))
        route = group_path("x.secret", "subscribers")
        self.assertEqual(self.c.call(route, token="inspect")[0], 403)
        self.assertEqual(len(self.c.ok(route, token="inspect", headers={
            "Canopy-Group-Token": token})["subscribers"]), 5)

    def test_only_its_token_admits_a_log_to_a_restricted_name(self):
        _, entry = self.group_token("logged")
        for name, words in ("y", ()), ("z", ("--token-file", entry.removeprefix("token:"))):
            self.a.cli("create", f"{name}.secret", "--allow-join", f"{entry},peer:a,peer:b,peer:c")
            self.a.cli("create", f"{name}-log", "--mode", "durable", "--subjects", f"{name}.>",
                       *words)
        self.assertIn("refused", self.rows("y.secret")["y-log"])
        self.assertNotIn("refused", self.rows("z.secret")["z-log"])

    def test_the_readers_of_a_log_need_the_right_to_that_log(self):
        token, entry = self.group_token("audit")
        self.a.cli("create", "audit", "--mode", "durable", "--subjects", "r.>", "--allow-join",
                   f"{entry},peer:a")
        self.join(self.a, "auditor", "audit")
        self.join(self.b, "live", "r.a")

        def seen(peer, **options):
            answer = peer.ok(group_path("r.a", "subscribers"), **options)
            return sorted(row["name"] for row in answer["subscribers"]), answer["complete"]

        holder = {"Canopy-Group-Token": token}
        self.assertEqual(seen(self.b, token="inspect", headers=holder),
                         (["audit", "auditor", "live"], True))
        self.assertEqual(seen(self.a, token="inspect"), (["live"], False))
        self.assertEqual(seen(self.a, token="narrow-0123456789abcdef", headers=holder),
                         (["live"], False))
        self.assertIn("not listed", self.b.cli("subscribers", "r.a", status=1))

    def test_a_backlog_shows_in_every_report(self):
        self.a.cli("create", "inv-log", "--mode", "durable", "--subjects", "inv")
        self.join(self.b, "stuck", "inv", "--exec", "sleep 1")
        self.join(self.b, "worker", "inv", "--queue-group", "w", "--exec", "sleep 1")
        self.join(self.b, "quick", "inv")
        self.a.cli("create", "vip", "--allow-join", "peer:b")
        self.join(self.b, "hidden", "vip", "--exec", "sleep 1")
        self.publish_lines("vip", 500)
        stopped = self.join(self.c, "stopped", "inv-log")
        suspend(stopped)
        self.publish_lines("inv", 5000)
        slow = {"stuck", "worker", "stopped"}
        until(lambda: {name for name, row in self.rows("inv").items()
                       if row.get("far_behind")} == slow)
        rows = self.rows("inv")
        self.assertEqual((rows["stopped"]["unread"], rows["quick"]["unread"]), (5000, 0))
        self.assertIn(rows["stuck"]["unread"], range(4900, 5000))
        self.assertIn(rows["worker"]["unread"], range(4900, 5000))
        until(lambda: {row["subscriber"] for row in self.a.query("top")["slow"]
                       if row["state"] == "behind"} == slow | {"hidden"})
        health = json.dumps([self.b.ok("/v1/doctor", token="inspect"), self.b.metrics()])
        self.assertIn("a subscriber of a restricted group", health)
        self.assertNotRegex(health, "hidden|vip")
        self.assertIn("'stopped' of 'inv-log' has 5000 unread",
                      self.c.problems()["backlog", "warning"])
        self.assertEqual(self.c.metrics()[
            'canopy_subscriber_unread_messages{group="inv-log",subscriber="stopped"}'], 5000)
        self.assertIn('"unread": 5000', json.dumps(self.c.query("call", "clients")))
        os.kill(stopped.pid, signal.SIGCONT)
        until(lambda: self.c.metrics()["canopy_subscribers_far_behind"] == 0)
        self.assertEqual(self.rows("inv")["stopped"]["unread"], 0)

    def test_running_commands_outlast_the_rotation_of_their_token(self):
        old, new = (self.group_token(name)[1] for name in ("old", "new"))
        file = self.folder / "present.token"
        file.touch(0o600)
        file.write_text("old-group-0123456789abcdef")
        self.a.cli("create", "rotated", "--mode", "durable", "--allow-join", old, "--allow-publish",
                   old)
        reader, writer = (self.enterContext(subprocess.Popen(
            self.b.client(*words, "--token-file", file), text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE)) for words in (("join", "rotated", "--consumer", "c"),
                                                   ("publish", "rotated", "--lines")))
        for process in reader, writer:
            self.addCleanup(process.kill)

        def pass_line(text):
            print(text, file=writer.stdin, flush=True)
            self.assertEqual(reader.stdout.readline(), text + "\n")

        pass_line("before")
        file.write_text("new-group-0123456789abcdef")
        self.a.cli("access", "rotated", "--allow-join", new, "--allow-publish", new)
        self.a.cli("access", "rotated", "--deny-join", old, "--deny-publish", old)
        pass_line("after")
        until(lambda: self.a.query("history", "rotated", "--token-file", file)["consumers"]
              == {"c": 2})
        self.a.cli("access", "rotated", "--deny-join", new)
        self.assertEqual(reader.wait(30), 1)

    def test_patterns_and_workers_lose_nothing_in_a_rotation(self):
        old, new = (self.group_token(name)[1] for name in ("old", "new"))
        file = self.folder / "worker.token"
        file.touch(0o600)
        file.write_text("old-group-0123456789abcdef")
        self.a.cli("create", "t.jobs", "--allow-join", old)
        readers = []
        for words in (("t.*", "--pattern"), ("t.jobs", "--queue-group", "all"),
                      ("t.jobs", "--queue-group", "one", "--prefetch", 1, "--exec", "cat; echo")):
            path = self.folder / f"rotation-{len(readers)}"
            with path.open("w") as out:
                readers.append((self.join(self.b, path.name, *words, "--token-file", file, out=out),
                                path))
        sent = []

        def send(count):
            for _ in range(count):
                sent.append(str(len(sent)))
                self.a.publish("t.jobs", sent[-1])

        send(20)
        self.a.cli("access", "t.jobs", "--allow-join", new)
        file.write_text("new-group-0123456789abcdef")
        with ThreadPoolExecutor(1) as pool:
            notices = pool.submit(lambda: [each.stderr.readline() for each, _ in readers])
            while not notices.done():
                send(1)
        self.assertTrue(all("rejoined" in line for line in notices.result()), notices.result())
        self.a.cli("access", "t.jobs", "--deny-join", old)
        send(20)
        for process, path in readers:
            until(lambda: len(path.read_text().splitlines()) >= len(sent), path.read_text)
            lines = path.read_text().splitlines()
            self.assertCountEqual([line.split()[-1] for line in lines], sent)
            process.terminate()
            self.assertEqual((process.wait(30), process.stderr.read()), (0, ""))


class SilentHost(SubscribersCase):
    def test_it_is_named_and_the_others_are_listed(self):
        self.join(self.b, "here", "news")
        self.join(self.c, "there", "news")
        self.c.signal(signal.SIGSTOP)
        self.addCleanup(self.c.signal, signal.SIGCONT)
        result = self.a.try_cli("subscribers", "news")
        self.assertEqual(result.returncode, 1)
        self.assertEqual([line.split()[0] for line in result.stdout.splitlines()], ["NAME", "here"])
        self.assertIn("incomplete: c ", result.stderr)


if __name__ == "__main__":
    unittest.main()
