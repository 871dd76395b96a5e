"""A change of rights succeeds only when no daemon can go on serving the name without it."""

import json
import signal

from created_names_cut_test import CutCase
from harness.process import Process
from support.namespaces import main_in_namespaces
from support.web_case import GATEWAY

# How long a test watches a call that must wait.
WAITS = ("--timeout", "1")


class Confirmations(CutCase):
    """The first of three hosts stores logs, and the last is cut off."""

    def setUp(self):
        super().setUp()
        self.a, self.b, self.lone = self.hosts = self.cluster(3, first=GATEWAY)
        self.revoked_file, self.revoked_key = self.group_token("revoked")
        self.as_holder = ["--token-file", self.token_file]
        self.as_revoked = ["--token-file", self.revoked_file]
        self.earlier_create = ["create", "earlier", "--allow-join", self.key]
        self.a.cli(*self.earlier_create)
        self.a.cli("create", "staff", "--allow-join", f"{self.key},{self.revoked_key}")
        self.changes = [["create", "payroll", "--allow-join", self.key],
                        ["create", "ledger", "--mode", "durable"],
                        ["access", "staff", "--deny-join", self.revoked_key]]

    def start(self, host, *words):
        log = self.folder / f"command{next(self.numbers)}.log"
        return self.enterContext(Process(log, host.client(*words)))

    def outcomes(self, host, commands):
        """Runs the commands side by side. Returns the status and the output of each."""
        running = [self.start(host, *words) for words in commands]
        self.wait(lambda: not any(each.is_running() for each in running), "the commands to end")
        return [(each.process.returncode, each.output()) for each in running]

    def assert_unconfirmed(self):
        for status, output in self.outcomes(self.a, self.changes):
            self.assertEqual(status, 1, output)
            self.assertRegex(output, f"unconfirmed.*: {self.lone.name}\\. .*"
                                     f"`canopy ring --forget {self.lone.name}`")

    def assert_confirmed(self):
        for status, output in self.outcomes(self.a, self.changes):
            self.assertEqual(status, 0, output)

    def assert_in_force(self, host):
        self.assertIn("denied", host.cli("join", "payroll", status=1))
        self.assertIn("denied", host.cli("join", "staff", *self.as_revoked, status=1))
        self.assertTrue(host.query("publish", "ledger", "entry")["stored"])
        self.assert_delivers(self.a, host, "staff", *self.as_holder)

    def assert_not_served(self, host):
        """Nobody joins, and no durable message is acknowledged."""
        commands = [["join", "payroll", "--json", *WAITS], ["publish", "ledger", "entry", *WAITS],
                    ["join", "staff", "--json", *self.as_revoked, *WAITS]]
        payroll, ledger, staff = self.outcomes(host, commands)
        self.assertNotIn('"joined"', payroll[1] + staff[1])
        self.assertEqual(ledger[0], 1, ledger)

    def cut_off(self):
        self.cut([self.lone])
        self.wait_for_sides()

    def wait_for_sides(self):
        self.wait_for_ring(self.a, self.b)
        self.wait_for_ring(self.lone)

    def test_changes_are_unconfirmed_until_the_cut_heals(self):
        self.cut([self.lone])
        self.assert_unconfirmed()  # before anyone has noticed the cut
        self.wait_for_sides()
        self.assert_unconfirmed()
        status, answer = self.call(self.b, "payroll", f"create?join={self.key}").result()
        self.assertEqual((status, answer["cause"]), (503, "out_of_reach"))
        self.assertIn("unconfirmed", answer["message"])
        for host in self.hosts:
            host.cli(*self.earlier_create)
        self.a.cli("create", "open")
        self.heal()
        self.wait_for_one_ring(self.hosts)
        self.assert_confirmed()
        self.assert_in_force(self.lone)

    def test_restarts_do_not_confirm_a_change_but_forgetting_does(self):
        self.cut_off()
        self.assert_unconfirmed()
        for number in signal.SIGTERM, signal.SIGKILL:
            for host in self.a, self.b:
                host.stop(number)
            for host in self.a, self.b:
                host.restart()
            self.wait_for_ring(self.a, self.b)
            # They may have missed a change on the other side, so they do not even try.
            for status, output in self.outcomes(self.a, self.changes):
                self.assertEqual(status, 1, output)
                self.assertIn("out of reach", output)
        self.lone.kill()
        self.b.cli("ring", "--forget", self.lone.name)
        self.assert_confirmed()
        self.assert_in_force(self.b)

    def test_a_lone_daemon_admits_nobody_new_and_serves_open_names(self):
        member = self.member(self.lone, ["earlier"], *self.as_holder)
        self.assert_delivers(self.lone, self.lone, "staff", *self.as_revoked)
        self.cut_off()
        self.assertIn("unconfirmed", self.a.cli(*self.changes[-1], status=1))
        for group, token in ("earlier", self.as_holder), ("staff", self.as_revoked):
            for words in [], ["--queue-group", "q"]:
                self.assertIn("majority", self.lone.cli("join", group, *words, *token, status=1))
            status, answer = self.call(self.lone, group, "events", None,
                                       token[1].read_text()).result()
            self.assertEqual((status, answer.get("cause")), (503, "out_of_reach"))
        # A pattern subscription always begins, and each message's group is checked later.
        reader = self.member(self.lone, [">"], "--pattern", *self.as_revoked)
        self.lone.cli("publish", "staff", "secret", *WAITS, status=1)
        self.assert_delivers(self.b, self.a, "staff", *self.as_holder)
        for side in [self.a, self.b], [self.lone]:
            self.assert_delivers(side[0], side[-1], f"news-{len(side)}")
            self.assert_answers_requests(side[0], side[-1], f"service-{len(side)}")
        self.heal()
        self.wait_for_one_ring(self.hosts)
        self.a.cli("publish", "earlier", "healed")
        self.wait(lambda: "healed" in member.payloads(), "the existing subscription")
        self.assertEqual(reader.groups("message") & {"staff", "earlier"}, set())

    def test_no_receiver_is_current_on_a_lone_daemon(self):
        release = self.folder / "release"

        def receive(host, *more):
            return ["file", "receive", "app", "--into", self.folder / f"{host.name}.files", *more]

        def send(version, receivers):
            release.write_text(version)
            self.a.cli("file", "send", "app", release, "--require", receivers)

        self.start(self.b, *receive(self.b))
        receiver = self.start(self.lone, *receive(self.lone))
        send("old", 2)
        self.lone.cli("file", "status", "app", "--verify")
        self.cut_off()
        send("new", 1)
        status = self.lone.try_cli("file", "status", "app", "--verify", "--json")
        self.assertEqual((status.returncode, json.loads(status.stdout)["current"]), (1, False))
        receiver.kill()
        self.lone.cli(*receive(self.lone, "--until-current", "--timeout", "3"), status=1)
        self.heal()
        self.wait_for_one_ring(self.hosts)
        self.lone.cli(*receive(self.lone, "--until-current"))
        self.assertEqual((self.folder / f"{self.lone.name}.files/release").read_text(), "new")

    def test_a_stopped_daemon_blocks_no_change_and_waits_when_it_restarts_alone(self):
        self.assertEqual(self.lone.stop(), 0)
        self.assert_confirmed()
        self.cut([self.lone])
        for number in signal.SIGTERM, signal.SIGKILL:
            self.lone.restart(number)
            self.wait_for_ring(self.lone)
            self.assert_not_served(self.lone)
            self.assertTrue(self.lone.status()["rights_may_be_stale"])
        self.assertRegex(self.lone.problems()["majority", "error"], "h0.*h1")
        self.assertIn("canopy doctor", self.lone.cli("access", "staff", status=1))
        self.heal()
        self.wait_until_ready(self.hosts)
        self.assert_in_force(self.lone)

    def test_a_cluster_that_was_stopped_cleanly_works_again(self):
        self.assert_confirmed()
        for is_at_once in True, False:
            for host in self.hosts if is_at_once else []:
                host.signal(signal.SIGTERM)
            for host in self.hosts:
                self.assertEqual(host.wait() if is_at_once else host.stop(), 0)
            for host in self.hosts:
                host.restart()
            self.wait_until_ready(self.hosts)
            self.assert_in_force(self.lone)
            self.assert_delivers(self.lone, self.b, "news")
            self.b.cli("create", f"later-{is_at_once}", "--allow-join", self.key)


if __name__ == "__main__":
    main_in_namespaces()
