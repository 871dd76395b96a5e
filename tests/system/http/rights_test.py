"""Each right against each action in each protocol, the daemons' own groups, and typed lists."""

import asyncio
import contextlib
import itertools
import json
import os
import select
import signal
import subprocess
import unittest
import urllib.parse
from typing import NamedTuple

from harness.clients.nats import Message, RawNats, pub
from harness.full_run import FULL
from harness.paths import BIN
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, WebCase, group_path, require

websockets = require("websockets")

RIGHTS = ("watch", "work", "inspect", "publish", "admin", "watch,publish", "inspect,publish",
          "watch:app.>", "work:app.>", "watch,work:other.>", "admin:other.>")

ADMINS = {"admin"}
SENDERS = ADMINS | {"publish", "watch,publish", "inspect,publish"}
INSPECTORS = ADMINS | {"inspect", "inspect,publish"}
WORKERS = ADMINS | {"work", "work:app.>"}
WATCHERS = WORKERS | INSPECTORS | {"watch", "watch,publish", "watch:app.>", "watch,work:other.>"}
INBOX_WATCHERS = WATCHERS - {"watch:app.>", "work:app.>"}


class Action(NamedTuple):
    holders: set
    group: str  # a # in it becomes a new number for each attempt
    api: str  # the WebSocket command, with its fields as a query
    server: str  # the words of `canopy --server`
    nats: str = ""
    exceptions: dict = {}  # other holders, by protocol


# An empty text means that the protocol has no such action.
ACTIONS = [
    Action(WATCHERS, "app.#", "subscribe", "join {}", "SUB {} 1"),
    Action(WATCHERS, "app.#.*", "subscribe?pattern=true", "join {} --pattern", "SUB {} 1"),
    Action(WATCHERS, "app.log", "subscribe?from=1", "join {} --from 1"),
    Action(INBOX_WATCHERS, "_INBOX.#", "subscribe", "join {}", "SUB {} 1",
           dict.fromkeys(("nats", "server"), INBOX_WATCHERS | {"publish"})),
    Action(WORKERS, "app.#", "subscribe?queue_group=q&at_most_once=true",
           "join {} --queue-group q", "SUB {} q 1"),
    Action(WORKERS, "app.#.*", "subscribe?queue_group=q&pattern=true&at_most_once=true",
           "join {} --pattern --queue-group q", "SUB {} q 1"),
    Action(WORKERS, "app.anycast#", "subscribe?anycast=true&at_most_once=true", "join {}"),
    Action(WORKERS, "app.#", "subscribe?requests=1", "reply {} pong"),
    Action(WORKERS, "app.log", "subscribe?consumer=c", "join {} --consumer c"),
    Action(WORKERS, "app.log", "commit?consumer=c&position={at}",
           "call commit {} --set consumer=c --set position={at}"),
    Action(SENDERS, "app.log", "publish", "publish {} x", "PUB {} 0\r\n"),
    Action(SENDERS, "app.served", "publish?to=one", "publish {} x --to-one"),
    Action(SENDERS, "app.served", "request", "request {} x", "PUB {} _INBOX.r 0\r\n"),
    *(Action(INSPECTORS, "", verb, verb) for verb in ("status", "ring", "groups", "peers")),
    *(Action(INSPECTORS, "", verb, f"call {verb}")
      for verb in ("health", "doctor", "rates", "clients", "bridges")),
    *(Action(INSPECTORS, "app.log", verb, verb + " {}")
      for verb in ("tree", "members", "subscribers", "access", "history")),
    Action(INSPECTORS, "", "/v1/queues", "queue ls"),
    Action(INSPECTORS, "", "/v1/storage", "storage ls"),
    Action(ADMINS, "", "/v1/gateway/SNS.ListTopics", "topic ls", "", {"server": INSPECTORS}),
    Action(ADMINS, "", "", "queue send jobs x"),
    Action(ADMINS, "", "", "queue receive jobs"),
    Action(ADMINS, "app.#", "create", "create {}"),
    Action(ADMINS, "app.log", "set-access?join=anyone", "access {} --allow-join anyone"),
    Action(ADMINS, "app.log", "set-retention?max_age=1d", "retention {} --max-age 1d"),
    Action(ADMINS, "app.log", "purge?before=1", "call purge {} --set before=1"),
    Action(ADMINS, "app.log", "forget?consumer=c", "history {} --forget c"),
    Action(ADMINS, "app.log", "add-bridge?queue=jobs", "bridge add {} jobs"),
    Action(ADMINS, "app.log", "remove-bridge?queue=jobs", "bridge rm {} jobs"),
    Action(ADMINS, "app.#", "delete", "delete {}"),
]
PREPARATIONS = {"forget": "commit?consumer=c&position={at}", "delete": "create",
                "remove-bridge": "add-bridge?queue=jobs"}
ROUTES = {"subscribe": "events", "publish": "messages", "request": "requests"}
READING = {"subscribe", "tree", "members", "subscribers", "access", "history"}
PLACEMENT = "canopy.placement"


def token(rights):
    return "0123456789abcdef-" + rights.encode().hex()


class RightsCase(WebCase):
    """Each try_ method returns whether the action succeeded, or None if the protocol lacks it."""

    rights = RIGHTS
    refusal = "needs a token with"
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with cls.token_file.open("a") as file:
            file.writelines(f"{token(each)} {each}\n" for each in cls.rights)
        cls.peer = cls.start("a", *GATEWAY, "--queue-scope", "ring", "--nats", "127.0.0.1:0")
        cls.peer.cli("queue", "create", "jobs")
        cls.peer.cli("create", "app.log", "--mode", "durable")
        cls.position = "{epoch}-{position}".format(**cls.peer.publish("app.log", "first"))

    @contextlib.contextmanager
    def command(self, rights, words):
        """Runs `canopy`, through the control socket if there are no rights."""
        start = [BIN / "canopy", "--server", self.peer.url] if rights else self.peer.client()
        with subprocess.Popen([*start, *words.split()], stdout=subprocess.PIPE, text=True,
                              env=os.environ | {"CANOPY_SERVER_TOKEN": token(rights)},
                              stderr=subprocess.PIPE) as process:
            try:
                self.assertTrue(select.select([process.stderr], [], [], DEADLINE_S)[0])
                yield process, process.stderr.readline()
            finally:
                process.kill()

    def nats(self, rights, *commands):
        client = self.enterContext(contextlib.closing(RawNats(self.peer.nats_url())))
        self.assertEqual(client.connect(auth_token=token(rights)) + client.flush(*commands), [])
        return client

    def judge(self, succeeded, answer):
        if not succeeded:
            self.assertIn(self.refusal, str(answer))
        return succeeded

    def try_http(self, rights, action, group):
        op, _, query = action.api.format(at=self.position).partition("?")
        if not op or "requests" in query:
            return None
        path = group_path(group, ROUTES.get(op, op)) if group else urllib.parse.urljoin("/v1/", op)
        body = "{}" if "gateway" in op or group and op not in READING else None
        with self.peer.open(f"{path}?{query}", body, token=token(rights)) as response:
            return response.status == 200 or self.judge(False, response.read())

    def try_websocket(self, rights, action, group):
        op, _, query = action.api.format(at=self.position).partition("?")
        if not op or op.startswith("/"):
            return None
        fields = {"op": op, "ref": 1, **dict(urllib.parse.parse_qsl(query))}
        fields |= {"group": group} if group else {}
        fields |= {"payload": "x"} if op in ("publish", "request") else {}

        async def ask():
            url = f"ws://127.0.0.1:{self.peer.port}/v1/ws?access_token={token(rights)}"
            async with websockets.connect(url, max_queue=None) as socket:
                await socket.send(json.dumps(fields))
                return json.loads(await asyncio.wait_for(socket.recv(), DEADLINE_S))

        answer = asyncio.run(ask())
        return self.judge(answer["event"] == "ok", answer)

    def try_nats(self, rights, action, group):
        if not action.nats or "@" in group:
            return None
        with contextlib.closing(self.nats(rights)) as client:
            errors = client.flush(action.nats.format(group))
        for error in errors:
            self.assertIn("Permissions Violation", error)
        return not errors

    def try_server(self, rights, action, group):
        with self.command(rights, action.server.format(group, at=self.position)) as (process, line):
            if "joined" not in line:
                return self.judge(process.wait(DEADLINE_S) == 0, line + process.stderr.read())
            # `canopy join` takes anycasts if it may, without asking for them.
            return "anycast" not in group or self.peer.call(
                group_path(group, "messages?to=one"), "x")[0] == 200

    def try_local(self, _, action, group):
        return self.try_server("", action, group)


class Table(RightsCase):
    def rights_to_try(self, action, protocol):
        """Commands are slow to start, so a quick run gives them only a sample of the rights.

        It has one right that suffices, one that does not, and those that differ in this protocol.
        """
        if FULL or protocol != "server":
            return self.rights
        holders = action.exceptions.get(protocol, action.holders)
        sides = sorted(holders), sorted(set(self.rights) - holders)
        turn = ACTIONS.index(action)
        return sorted({side[turn % len(side)] for side in sides} | (holders ^ action.holders))

    def test_each_right_against_each_action_in_each_protocol(self):
        self.enterContext(self.command("admin", "reply app.served pong"))
        self.events(self.peer, "app.served", "?anycast&at_most_once")
        attempts = [(action, protocol, rights) for action in ACTIONS
                    for protocol in ("http", "websocket", "nats", "server")
                    for rights in self.rights_to_try(action, protocol)]
        for action, protocol, rights in attempts:
            group = action.group.replace("#", str(next(self.numbers)))
            expected = rights in action.exceptions.get(protocol, action.holders)
            if expected and (route := PREPARATIONS.get(action.api.partition("?")[0])):
                self.peer.ok(group_path(group, route.format(at=self.position)), "")
            with self.subTest(action.server, group=group, protocol=protocol, rights=rights):
                self.assertIn(getattr(self, f"try_{protocol}")(rights, action, group),
                              (expected, None))


class Work(RightsCase):
    rights = (*RIGHTS, "work:demoted")

    def test_a_worker_gets_every_job_beside_a_watcher(self):
        worker, watcher = self.nats("work", "SUB jobs q 1"), self.nats("watch", "SUB jobs 1")
        self.assertIn("Permissions Violation", watcher.flush("SUB jobs q 2")[0])
        jobs = [b"%d" % number for number in range(200)]
        self.nats("publish", *(pub("jobs", job) for job in jobs))
        for client in (worker, watcher):
            self.assertEqual([client.next().payload for _ in jobs], jobs)

    def test_a_nats_worker_replies_once_and_publishes_nothing_else(self):
        worker = self.nats("work:app.>", "SUB app.ask q 1")
        watcher = self.nats("watch", "SUB app.ask 1")
        asker = self.nats("admin", "SUB _INBOX.a 1", pub("app.ask", reply="_INBOX.a"),
                          pub("app.ask", reply="orders"))
        for client in (worker, watcher):
            self.assertEqual([client.next().reply for _ in range(2)], ["_INBOX.a", "orders"])
        self.assertEqual(len(watcher.flush(pub("_INBOX.a", b"watcher"))), 1)
        refused = ["_INBOX.a", "_INBOX.b", "orders"]
        self.assertEqual(worker.flush(pub("_INBOX.a", b"done"), *map(pub, refused)),
                         [f"-ERR 'Permissions Violation for Publish to \"{name}\"'"
                          for name in refused])
        self.assertEqual(asker.next(), Message("_INBOX.a", "1", b"done"))

    def test_a_request_goes_to_a_worker_and_never_waits_for_a_watcher(self):
        watcher = self.nats("watch", "SUB service.* 1")
        self.assertEqual(self.peer.call(group_path("service.a", "requests"), "x")[1]["error"],
                         "no_member")
        self.assertEqual(watcher.flush(), [])
        with self.command("work", "reply service.a pong"):
            self.assertEqual(self.peer.cli("request", "service.a", "x"), "pong")

    def test_requests_beyond_the_limit_for_nats_workers_wait_and_are_counted(self):
        self.peer.cli("create", "busy")  # a stalled daemon drops searches for an unknown group
        worker = self.nats("work", "SUB busy q 1")

        async def ask(count):
            url = f"ws://127.0.0.1:{self.peer.port}/v1/ws?access_token={token('publish')}"
            request = {"op": "request", "group": "busy", "payload": "", "timeout_ms": 60_000}
            async with websockets.connect(url, max_queue=None) as socket:
                for _ in range(count):
                    await socket.send(json.dumps(request))
                return [json.loads(await socket.recv()).get("error") for _ in range(count)]

        def answer(count):
            worker.send(*[pub(worker.next().reply) for _ in range(min(count, 1024))])
            while reply := worker.next().reply:
                worker.send(pub(reply))

        async def exchange(counts):
            answering = asyncio.create_task(asyncio.to_thread(answer, sum(counts)))
            errors = await asyncio.gather(*map(ask, counts))
            self.peer.publish("busy", "stop")
            await answering
            return set(itertools.chain(*errors))

        for counts in ([1023], [1000, 25], *([[1024] * 10] if FULL else [])):
            # Ten times the limit exceeds the requests that a node lets wait.
            self.assertLessEqual(asyncio.run(exchange(counts)),
                                 {None, "overloaded"} if len(counts) == 10 else {None})
            self.assertEqual(self.peer.counters()["nats.request_limit_reached"] > 0,
                             sum(counts) > 1023)

    def test_a_worker_consumes_a_log_to_its_end(self):
        with self.command("work", "join app.log --consumer w --from 1 --until-end") as (process, _):
            self.assertEqual((process.stdout.read(), process.wait(DEADLINE_S)), ("first\n", 0))
        self.assertEqual(self.peer.ok(group_path("app.log", "history"))["consumers"], {"w": 1})

    def test_a_token_that_becomes_a_watcher_leaves_its_queue_groups(self):
        client = self.nats("work:demoted", "SUB demoted 1", "SUB demoted q 2")
        tokens = self.token_file.read_text()
        self.token_file.write_text(tokens.replace(" work:demoted\n", " watch\n"))
        self.peer.signal(signal.SIGHUP)
        self.assertIn('using queue "q"', client.next())
        self.peer.publish("demoted", "x")
        self.assertEqual([client.next(), *client.flush()], [Message("demoted", "1", b"x")])

    def test_the_console_learns_the_rights(self):
        for rights, listed in (("inspect", ["inspect"]),
                               ("inspect,publish", ["inspect", "publish"]),
                               ("admin", ["inspect", "work", "publish", "admin"])):
            self.peer.ok("/", token=token(rights))
            self.assertEqual(self.peer.ok("/v1/status", token=token(rights))["rights"], listed)


class DaemonGroups(RightsCase):
    refusal = "reserved for the daemons"

    def test_no_action_disturbs_them(self):
        harmless = ("create", "set-access", "remove-bridge", "tree", "members", "subscribers",
                    "access", "history")
        actions = [each for each in ACTIONS if each.group and not each.api.startswith(harmless)]
        actions += [Action(ADMINS, "", api, server) for api, server in (
            ("create?mode=durable", "create {} --mode durable"),
            ("create?join=nobody", "create {} --allow-join nobody"),
            ("set-access?publish=nobody", "call set-access {} --set publish=nobody"))]
        for action, protocol, group in itertools.product(
                actions, ("http", "websocket", "nats", "server", "local"),
                (PLACEMENT, "canopy@.placementcanopy", "nats.requests@$canopy-daemon")):
            if protocol in ("server", "local") and group != PLACEMENT and not FULL:
                continue
            with self.subTest(action.server, group=group, protocol=protocol):
                self.assertFalse(getattr(self, f"try_{protocol}")("admin", action, group))
        self.peer.cli("topic", "create", "news")
        for words in (f"access {PLACEMENT} --allow-join nobody", "create canopy@.placementcanopy",
                      f"create copy --mode durable --subjects {PLACEMENT}",
                      "topic subscribe news canopy canopy@.placementcanopy",
                      "topic subscribe news canopy storage.places@$canopy-daemon"):
            self.assertFalse(self.try_local("", Action(ADMINS, "", "", words), ""), words)

    def test_an_operator_creates_the_group_where_creation_is_restricted(self):
        peer = self.start("strict", *GATEWAY, "--queue-scope", "ring", "--group-creators",
                          "peer:strict", ready=False)
        until(lambda: peer.ok("/v1/status")["state"] == "active")
        peer.cli("create", PLACEMENT)
        until(lambda: peer.call("/readyz")[0] == 200, peer.log_tail)

    def test_patterns_and_logs_skip_the_notices_but_no_similar_name(self):
        self.peer.cli("create", "all", "--mode", "durable", "--subjects", "canopy.>")
        clients = [self.nats("admin", words) for words in ("SUB > 1", "SUB canopy.* q 1")]
        for name in "bc":
            other = self.start(name, *GATEWAY, "--queue-scope", "ring", "--join", self.peer.address)
            other.cli("queue", "create", f"at-{name}")
            until(lambda: f"at-{name}" in self.peer.cli("queue", "ls"))
            self.assertEqual(other.publish("canopy.placements", name)["stored_in"], "all")
            for client in clients:
                self.assertEqual(client.next(), Message("canopy.placements", "1", name.encode()))
            self.peer.ok(group_path(PLACEMENT, "create"), "")
        self.assertEqual(self.peer.ok(group_path("all", "history"))["last"], 2)
        self.peer.cli("access", PLACEMENT, "--allow-join", "anyone")
        events = self.events(self.peer, "canopy.*@shop", "?pattern")
        self.peer.publish(f"{PLACEMENT}@shop", "mine")
        self.assertEqual(events.next()["payload"], "mine")


class Lists(RightsCase):
    def run_program(self, *words, status=0):
        result = subprocess.run(words, capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(result.returncode, status, result.stderr)
        return result

    def check_config(self, *words, status=0):
        return self.run_program(BIN / "canopyd", "--check-config", *words, status=status)

    def test_commas_separate_principals(self):
        result = self.run_program(*self.peer.client("create", "pay", "--allow-publish",
                                                    "peer:b,peer:a, peer:c"))
        self.assertEqual(result.stderr, "")
        self.assertRegex(self.peer.cli("access", "pay", "--deny-publish", "peer:b,peer:c"),
                         r"publish +peer:a\n")
        file = self.folder / "canopy.toml"
        file.write_text('group-creators = "peer:a, peer:b"\n')
        shown = self.check_config("--config", file, "--group-operators", "peer:a,peer:b").stdout
        self.assertEqual(shown.count('= ["peer:a", "peer:b"]'), 2)
        self.assertIn("cannot be part of a list",
                      self.check_config("--group-operators", "peer:a,anyone", status=2).stderr)

    def test_a_list_that_becomes_one_name_gets_a_warning(self):
        for words in (["create", "l1", "--allow-join", "peer:a peer:b"],
                      ["create", "l2", "--mode", "durable", "--subjects", "a;b"],
                      ["queue", "send", "jobs", "x", "--attribute", "a=1,b=2"]):
            self.assertIn("is taken as one", self.run_program(*self.peer.client(*words)).stderr)
        self.assertIn("one header or several",
                      self.peer.cli("publish", "app.log", "x", "--header", "a=1,b=2", status=2))
        with self.command("", "join a,b") as (_, line):
            self.assertIn("is taken as one", line)
        for words in (["--group-operators", "peer:a;peer:b"],
                      ["--join", "a,b:7400", "--allow-any-peer"]):
            self.assertIn("is taken as one", self.check_config(*words).stderr)
        for route in ("create?mode=durable&subjects=c+d", "set-access?join=peer:a+peer:b"):
            self.assertIn("is taken as one", self.peer.ok(group_path("l3", route), "")["warning"])

    def test_token_files(self):
        file = self.folder / "typed"
        line = self.run_program(BIN / "canopy", "token", "--rights", "watch,work:jobs.>").stdout
        self.assertRegex(line, r"^\S{43} watch,work:jobs.>\n$")
        self.run_program(BIN / "canopy", "token", "--rights", "watch;work", status=2)
        for text, warning in ((line, "^$"), ("", "has no tokens"),
                              ("0123456789abcdef-web=work,publish", "line 1: the token ends in =")):
            file.write_text(text)
            for option in ("--http", "--nats"):
                result = self.check_config(option, "127.0.0.1:0", f"{option}-token-file", file)
                self.assertRegex(result.stderr, warning)

    def test_a_token_file_with_subscribe_or_read_is_refused_with_the_replacement(self):
        file = self.folder / "outdated"
        for right, replacement in (("subscribe:orders.>", "use watch"), ("read", "use inspect")):
            file.write_text(f"{token('admin')} admin\n{token('other')} publish,{right}\n")
            result = self.check_config("--http", "127.0.0.1:0", "--http-token-file", file, status=1)
            self.assertRegex(result.stderr, f"line 2: .*{replacement}")


if __name__ == "__main__":
    unittest.main()
