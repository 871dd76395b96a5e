"""The cluster's secret: its file, and the peers that are admitted with and without one."""

import json
import os
import re
import shutil
import signal
import stat
import time
import unittest

from harness.paths import BIN, SOURCE, temporary_folder
from harness.process import Process
from support.cluster_case import joins
from support.daemon import run
from support.defaults_case import TWO_LINES, DefaultsCase, new_secret
from support.namespaces import main_in_namespaces

NOBODY = 65534
LOG_LINES_PER_S = 10
ONLY_ODD = "differs: [^,]*, peer 'odd' [^,]*$"
TOKEN = "a-token-0123456789abcdef"


def has_other_users():
    """Root in a user namespace has only its own id."""
    with open("/proc/self/uid_map", encoding="ascii") as ranges:
        return os.geteuid() == 0 and int(ranges.read().split()[2]) > NOBODY


class SecretCase(DefaultsCase):
    def ring(self, names, *arguments):
        peers = self.peers(names)
        for peer in peers:
            peer.launch(*arguments, *joins([] if peer is peers[0] else peers[:1]))
        self.wait_for_ring(*peers)
        return peers

    def subscribe(self, peer, *words):
        log = self.folder / f"subscriber-{peer.name}.log"
        subscriber = self.enterContext(Process(log, peer.client("join", *words, "--json")))
        subscriber.wait_for_log("joined")
        return subscriber

    def reload(self, peer):
        before = peer.counter("tls.reloads")
        peer.signal(signal.SIGHUP)
        self.wait(lambda: peer.counter("tls.reloads") > before, "the reload")

    def assert_doctor_says(self, peer, check, text):
        self.wait(lambda: text in peer.findings(check), f"the doctor of {peer.name} to say {text}")


class Files(SecretCase):
    def test_the_command_prints_a_new_secret_each_time(self):
        printed = json.loads(run(BIN / "canopy", "secret", "--json").stdout)["secret"]
        secrets = {printed, new_secret(), new_secret()}
        self.assertEqual([len(secret) for secret in secrets], [43] * 3)

    def test_other_users_cannot_read_a_redirected_secret(self):
        for umask, mode in (0o022, 0o640), (0o000, 0o660), (0o077, 0o600):
            path = self.folder / f"{umask}.secret"
            run("sh", "-c", '"$0" secret > "$1"', BIN / "canopy", path, umask=umask, check=True)
            self.assertEqual(stat.S_IMODE(path.stat().st_mode), mode)
        self.ring("ab", "--secret-file", self.folder / f"{0o022}.secret")

    def test_an_appended_secret_gets_its_own_line(self):
        path = self.file("appended", new_secret())
        run("sh", "-c", '"$0" secret >> "$1"', BIN / "canopy", path, check=True)
        self.assertEqual([len(secret) for secret in path.read_text().split()], [43, 43])

    def test_the_manuals_rotation_works_on_files_from_any_editor(self):
        section = (SOURCE / "docs/maintenance.md").read_text().split("## Changing the secret")[1]
        commands = section.split("```")[1].splitlines()[1:]
        (self.folder / "etc").mkdir()
        old = new_secret()
        for content in old, f"# production\n{old}\n", f"\n{old}\n\n", f"\ufeff{old}\r\n":
            path, steps = self.file("etc/cluster.secret", content), []
            for command in commands:
                run("sh", "-c", f'PATH="$0:$PATH"; {command}', BIN, cwd=self.folder, check=True)
                steps.append(re.findall(r"[\w-]{43,}", path.read_text()))
            new = steps[-1][0]
            self.assertNotEqual(new, old)
            self.assertEqual(steps, [[old, new], [new, old], [new]], content)

    def test_unusable_files_are_refused_without_showing_a_secret(self):
        good = new_secret()
        cases = [("", "no secret"), ("\n \r\n# comment\n", "no secret"), ("hunter2\n", "32"),
                 (good[:31], "32"), ("ab" * 32, "different characters"),
                 (f"{good}\nshort\n", "line 2"), (f"{good} {good}", "one word"),
                 (f'"{good}"', "quotes"), (f"'{good}'\n", "quotes"), (f"SECRET={good}", "NAME="),
                 (f"{good}é", "ASCII"), (good.encode("utf-16"), "UTF"),
                 ("".join(f"{good}{number}\n" for number in range(9)), "more than 8"),
                 (f"{good}\n" + "#\n" * 9000, "16384 bytes")]
        for content, text in cases:
            with self.subTest(text=text, size=len(content)):
                errors = self.refusal("--secret-file", self.file("bad", content), status=1)
                self.assertRegex(errors, f"--secret-file .*bad.*{text}")
                self.assertNotIn(good[:31], errors)
        os.mkfifo(self.folder / "pipe")
        for name in "missing", "pipe", ".":
            with self.subTest(name):
                errors = self.refusal("--secret-file", self.folder / name, status=1)
                self.assertIn("--secret-file", errors)

    def test_a_secret_and_certificates_exclude_each_other(self):
        errors = self.refusal(*self.secret_option("s"), *self.certify("refused"), status=2)
        self.assertIn("either --secret-file or the --tls options", errors)

    def test_files_from_any_editor_give_the_same_secret(self):
        secret = new_secret()
        contents = {"bare": secret, "bom": f"\ufeff{secret}\n", "crlf": f"\r\n{secret}\r\n\r\n",
                    "comments": f"\ufeff# production\r\n\t{secret}  # since May\r\n#{secret}x\r\n"}
        peers = self.peers(contents)
        for peer in peers:
            peer.launch("--secret-file", self.file(peer.name, contents[peer.name]), *joins(peers))
        self.wait_for_ring(*peers)
        for peer in peers:
            self.assertEqual(peer.counter("tls.links"), 3)
            self.assertEqual(peer.findings("settings") + peer.findings("certificate"), "")

    def test_the_configuration_file_and_the_environment_name_the_file(self):
        option = self.secret_option("s")
        flag, configured = self.peers(["flag", "configured"])
        variable = self.peer("variable", env=os.environ | {"CANOPY_SECRET_FILE": str(option[1])})
        flag.launch(*option)
        configured.launch("--config", self.file("canopyd.toml", f'secret-file = "{option[1]}"\n'),
                          *joins([flag]))
        variable.launch(*joins([flag]))
        self.wait_for_ring(flag, configured, variable)
        self.assertEqual(flag.counter("tls.links"), 2)
        shown = run(*flag.command_with(*option, "--check-config"), check=True)
        for text in shown.stdout + shown.stderr, flag.output(), flag.cli("status", "--json"):
            self.assertNotIn(option[1].read_text().strip(), text)

    def test_an_unusable_change_keeps_the_previous_secret(self):
        secret = new_secret()
        a, b = self.peers("ab")
        a.launch(*self.secret_option("a", secret))
        self.wait_for_ring(a)
        self.secret_option("a", "short")
        self.wait_for_log(a, "keeping the previous secrets")
        b.launch(*self.secret_option("b", secret), *joins([a]))
        self.wait_for_ring(a, b)


class Strangers(SecretCase):
    def check_stranger(self, arguments, member_logs, stranger_logs, member_doctor):
        """The stranger dials a member, and another member dials the stranger."""
        option = self.secret_option("cluster")
        member, dialler, stranger = self.peers(["member", "dialler", "stranger"])
        member.launch(*option)
        stranger.launch(*arguments, *joins([member]))
        self.wait_for_log(member, member_logs)
        self.wait_for_log(stranger, stranger_logs)
        self.assert_doctor_says(member, "certificate", member_doctor)
        self.wait(lambda: "secret" in "".join(stranger.problems().values()), "the cause")
        stranger.kill()
        stranger.launch(*arguments)
        self.wait_for_ring(stranger)
        dialler.launch(*option, *joins([stranger]))
        for peer in stranger, dialler:
            self.wait(lambda: "secret" in peer.output(), f"the cause in the log of {peer.name}")
        self.wait(lambda: "secret" in "".join(dialler.problems().values()), "the cause")
        self.assertEqual([peer.counter("link.established") for peer in self.all_peers], [0, 0, 0])

    def test_a_peer_without_a_secret_gets_nothing(self):
        self.check_stranger([], "without the cluster's secret", "--secret-file", "no secret")

    def test_allowing_any_peer_gets_a_stranger_nothing(self):
        self.check_stranger(["--allow-any-peer"], "without the cluster's secret", "--secret-file",
                            "no secret")

    def test_a_peer_with_another_secret_gets_nothing(self):
        self.check_stranger(self.secret_option("wrong"), "secret", "secret", "secret")

    def test_removing_a_secret_closes_the_links_that_relied_on_it(self):
        old, new = new_secret(), new_secret()
        a, b, left = self.peers(["a", "b", "left"])
        both = self.secret_option("cluster", new, old)
        a.launch(*both)
        b.launch(*both, *joins([a]))
        left.launch(*self.secret_option("left", old, new), *joins([a]))
        self.wait_for_ring(a, b, left)
        subscribers = [self.subscribe(peer, "news") for peer in (b, left)]
        a.cli("publish", "news", "before")
        for subscriber in subscribers:
            subscriber.wait_for_log("before")
        self.secret_option("cluster", new)
        self.wait(lambda: a.sees([a, b]) and b.sees([a, b]), "the eviction, without a signal")
        a.cli("publish", "news", "after")
        subscribers[0].wait_for_log("after")
        self.wait_for_log(a, "secret is not in this peer's --secret-file")
        self.wait_for_log(left, "does not accept this peer's secret")
        self.assert_doctor_says(a, "certificate", "secret or CA is unknown")
        self.assert_doctor_says(left, "certificate", "did not accept this peer's secret")
        self.assertNotIn("after", subscribers[1].output())
        self.assertEqual(left.counter("tls.links"), 0)

    def test_both_sides_log_refusals_at_a_limited_rate(self):
        """Each address of the member is a seed, so the refusals come in bursts."""
        seeds = [f"--join=127.0.0.{number}:7400" for number in range(1, 41)]
        for arguments in [], self.secret_option("wrong"):
            member, stranger = self.peer("member", "0.0.0.0:7400"), self.peer("stranger")
            member.launch(*self.secret_option("cluster"), "--advertise", "127.0.0.1:7400")
            self.wait_for_ring(member)
            started = time.monotonic()
            stranger.launch(*arguments, *seeds)

            def refusals():
                return sum(count for name, count in member.status()["counters"].items()
                           if name.startswith("tls.refused"))

            self.wait(lambda: refusals() >= 3 * len(seeds), "three rounds of refusals")
            for peer in stranger, member:
                peer.kill()
            allowed = LOG_LINES_PER_S * (int(time.monotonic() - started) + 1)
            # The stranger also reports each seed once.
            for peer, limit in (stranger, allowed + len(seeds)), (member, allowed):
                lines = [line for line in peer.output().splitlines()
                         if "--secret-file" in line and "rose by" not in line]
                self.assertIn(len(lines), range(1, limit + 1), peer.output())

    def test_clusters_with_the_same_seeds_and_different_secrets_never_merge(self):
        def start(environment):
            folder = self.folder / environment
            folder.mkdir()
            peers = [self.peer(name, f"{self.host}:{7400 + number}", folder=folder)
                     for number, name in enumerate("abc")]
            option = self.secret_option(environment)
            for peer in peers:
                peer.launch(*option, *peer.data_flag, *joins(peers))
            self.wait_for_ring(*peers)
            return peers

        staging = start("staging")
        for number in signal.SIGSTOP, signal.SIGKILL:
            for peer in staging:
                peer.signal(number)
        for peer in staging:
            peer.wait()
        a, b, c = start("production")
        subscriber = self.subscribe(a, "orders")
        c.kill()
        intruder = staging[2]
        intruder.restart()
        self.wait_for_ring(intruder)
        self.wait_for_ring(a, b)
        for peer in a, intruder:
            self.assert_doctor_says(peer, "certificate", "secret")
        intruder.cli("publish", "orders", "from staging", "--allow-empty")
        b.cli("publish", "orders", "from production")
        subscriber.wait_for_log("from production")
        self.assertNotIn("from staging", subscriber.output())
        self.assertEqual(intruder.counter("link.established"), 0)


class Differences(SecretCase):
    def test_the_doctor_names_a_host_with_other_secrets(self):
        first, second = new_secret(), new_secret()
        a, b, odd = peers = self.peers(["a", "b", "odd"])
        for peer in peers:
            peer.launch(*self.secret_option(peer.name, first, second), *joins(peers))
        self.wait_for_ring(*peers)
        for secrets in [first], [second, first]:
            self.assertEqual(a.findings("settings"), "")
            self.secret_option("odd", *secrets)
            self.reload(odd)
            self.assertRegex(a.findings("settings"), f"^--secret-file {ONLY_ODD}")
            self.assertNotIn(first, a.try_cli("doctor").stdout)
            self.secret_option("odd", first, second)
            self.reload(odd)

    def test_the_doctor_names_a_host_with_other_api_tokens(self):
        same = f"{TOKEN} watch\n{TOKEN}2 admin\n"
        a, _, odd = peers = self.peers(["a", "b", "odd"])
        for peer in peers:
            peer.launch(*joins(peers), *(
                word for kind in ("http", "nats")
                for word in (f"--{kind}", "127.0.0.1:0", f"--{kind}-token-file",
                             self.file(f"{peer.name}.{kind}", same))))
        self.wait_for_ring(*peers)
        for kind, tokens in ("http", f"{TOKEN} watch\n"), ("nats", same.replace("watch", "admin")):
            self.file(f"odd.{kind}", tokens)
            odd.signal(signal.SIGHUP)
            self.assert_doctor_says(a, "settings", f"--{kind}-token-file differs")
            self.assertRegex(a.findings("settings"), f"^--{kind}-token-file {ONLY_ODD}")
            self.file(f"odd.{kind}", f"# the same tokens\n{TOKEN}2 admin\n{TOKEN} watch\n")
            odd.signal(signal.SIGHUP)
            self.wait(lambda: not a.findings("settings"), "the warning to end")


class OpenPorts(SecretCase):
    """The other addresses exist only in this test's network namespace."""

    @classmethod
    def setUpClass(cls):
        run("ip", "address", "add", "10.77.0.1/32", "dev", "lo", check=True)

    def test_a_peer_without_a_secret_does_not_listen_beyond_loopback(self):
        for address in "0.0.0.0:7400", "[::]:7400", "10.77.0.1:7400":
            with self.subTest(address):
                errors = self.refusal(status=1, listen=address)
                self.assertIn(f"--listen {address} is not a loopback address", errors)
                self.assertRegex(errors, TWO_LINES)
                self.assertIn("--allow-any-peer", errors)

    def test_a_peer_without_a_secret_does_not_join_beyond_loopback(self):
        for seeds in ["10.77.0.1:7400"], ["127.0.0.1:7400", "10.77.0.1:7400"]:
            errors = self.refusal(*(f"--join={seed}" for seed in seeds), status=1)
            self.assertIn("--join 10.77.0.1:7400 is not a loopback address", errors)
            self.assertRegex(errors, TWO_LINES)

    def test_loopback_needs_no_secret(self):
        a, b = self.peer("a", "127.0.0.1:7400"), self.peer("b")
        a.launch()
        b.launch("--join", "localhost:7400")
        self.wait_for_ring(a, b)
        self.assertEqual(a.findings("certificate"), "")

    def test_the_doctor_warns_of_a_peer_that_admits_anyone(self):
        a, b = self.peer("a", "10.77.0.1:7400"), self.peer("b", "10.77.0.1:7401")
        a.launch("--allow-any-peer")
        b.launch("--allow-any-peer", *joins([a]))
        self.wait_for_ring(a, b)
        self.assertIn("anyone who can reach the peer port", a.findings("certificate"))


@unittest.skipUnless(has_other_users(), "only root can start a daemon as another user")
class OtherUser(SecretCase):
    @classmethod
    def setUpClass(cls):
        cls.home = cls.enterClassContext(temporary_folder())
        shutil.copy(BIN / "canopyd", cls.home)  # the build may be in a private folder
        os.chown(cls.home, NOBODY, NOBODY)

    def setUp(self):
        super().setUp()
        self.own = self.peer("own")
        self.other = self.peer("other", folder=self.home, user=NOBODY, group=NOBODY,
                               extra_groups=[], cwd=self.home)
        self.other.programs = self.home

    def check_refusal(self, founder, joiner, *, lenient=None):
        def options(peer):
            return ["--allow-any-peer"] if peer is lenient else []

        founder.launch(*options(founder))
        self.wait_for_log(founder, "active in the ring")
        joiner.launch(*options(joiner), *joins([founder]))
        for peer in founder, joiner:
            self.wait_for_log(peer, "admits only processes of its own user")
        self.assertNotIn("active in the ring", joiner.output())
        self.assertEqual(self.own.status()["leaves"], [])
        for peer in founder, joiner:
            peer.kill()

    def test_another_user_cannot_join(self):
        for lenient in None, self.other:
            self.check_refusal(self.own, self.other, lenient=lenient)

    def test_a_peer_does_not_join_another_user(self):
        for lenient in None, self.other:
            self.check_refusal(self.other, self.own, lenient=lenient)

    def test_not_even_root_can_join_another_user(self):
        self.check_refusal(self.other, self.own, lenient=self.own)

    def test_a_secret_admits_another_user(self):
        option = self.secret_option("cluster")
        copy = shutil.copy(option[1], self.home)
        os.chown(copy, NOBODY, NOBODY)
        self.own.launch(*option)
        self.other.launch("--secret-file", copy, *joins([self.own]))
        self.wait(lambda: self.own.succeeds("status") and self.own.sees([self.own, self.other]))


if __name__ == "__main__":
    main_in_namespaces()
