"""`canopy file` ends with the right version, loses no data, and reports no false success."""

import os
import re
import shutil
import signal
import subprocess
import sys
import unittest

from file_case import BLOCK, FileCase, overwrite, snapshot
from harness.full_run import FULL
from support.waiting import until

LINK_CURRENT = 'ln -sfn "$CANOPY_NAMES" "$CANOPY_INTO/current"; echo "ran $CANOPY_NAMES"'


def commands_of(receiver):
    return re.findall(r"^ran (.*)", receiver.output(), re.MULTILINE)


class Order(FileCase):
    def send_releases(self, *sizes):
        for number, size in enumerate(sizes, 1):
            self.send(self.make(f"rel-{number}/data", size).parent)

    def catch_up(self, into, *flags, command=LINK_CURRENT, status=0):
        receiver = self.receiver(self.last, into, "--exec", command,
                                 *(flags or ["--until-current"]))
        self.assert_exits(receiver, status)
        return commands_of(receiver)

    def test_new_hosts_install_and_run_commands_in_the_order_of_sending(self):
        self.receiver(self.second, "b")
        self.send_releases(40 * BLOCK, 1, 9 * BLOCK, 1, 1)
        for into in "cdef" if FULL else "cd":
            self.assertEqual(self.catch_up(into), [f"rel-{number}" for number in range(1, 6)])
            self.assertEqual(os.readlink(self.work / into / "current"), "rel-5")

    def test_the_newest_command_follows_a_repair_and_a_withdrawn_transfer_stays_away(self):
        self.receiver(self.second, "b")
        self.send_releases(1, 1, 1)
        self.catch_up("c")
        for name in ("rel-1", "rel-2"):
            shutil.rmtree(self.work / "c" / name)
        self.assertTrue(self.ask(self.first, "file", "withdraw", self.group, "rel-1")["withdrawn"])
        self.assertEqual(self.catch_up("c"), ["rel-2", "rel-3"])
        self.assertEqual(self.catch_up("d"), ["rel-2", "rel-3"])
        self.assertFalse((self.work / "c/rel-1").exists())
        self.assertTrue((self.work / "b/rel-1/data").exists())
        self.canopy(self.first, "file", "withdraw", self.group, "rel-9", status=1)
        self.assertIn("no transfer with the id or name 'rel-9'", self.complaint)

    def test_the_newest_command_follows_one_that_had_failed(self):
        self.receiver(self.second, "b")
        self.send_releases(1, 1)
        self.catch_up("c", command=f'test "$CANOPY_NAMES" = rel-2 || exit; {LINK_CURRENT}',
                      status=1)
        self.assertEqual(self.catch_up("c"), ["rel-1", "rel-2"])
        self.assertEqual(self.catch_up("c"), [])

    def test_a_count_takes_the_newest(self):
        self.receiver(self.second, "b")
        self.send_releases(1, 64 * BLOCK)
        self.assertEqual(self.catch_up("c", "--count", "1"), ["rel-2"])
        self.assertFalse((self.work / "c/rel-1").exists())

    def test_the_sender_can_wait_for_the_commands_and_names_where_they_fail(self):
        self.receiver(self.first, "a")
        self.receiver(self.second, "b", "--exec", 'sleep 1; touch "$CANOPY_INTO/done"')
        sent = self.send(self.make("x"), "--wait-exec", "--require", "2")
        self.assertTrue((self.work / "b/done").exists())
        self.assertEqual([each["command"] for each in sent["receivers"]], ["none", "succeeded"])
        self.receiver(self.last, "c", "--exec", "exit 3")
        self.send(self.make("x"), "--wait-exec", "--require", "3", status=1)
        self.assertIn("peer-3 has the files, but --exec exited with status 3", self.complaint)
        self.assertNotIn("peer-2", self.complaint)


class LocalChanges(FileCase):
    def make_package(self):
        self.write("app/module.py", "value = 1\n")
        os.utime(self.work / "app/module.py", (1e9, 1e9))
        self.run_package(self.work)
        return self.work / "app"

    def run_package(self, folder):
        subprocess.run([sys.executable, "-E", "-c", "import module"], cwd=folder / "app",
                       check=True)

    def test_with_times_python_leaves_its_files_alone(self):
        self.receiver(self.second, "b")
        self.send(self.make_package(), "--times")
        self.run_package(self.work / "b")
        self.assertTrue(self.verify()["current"])
        self.assertEqual(*((self.work / name).stat().st_mtime_ns
                           for name in ("app/module.py", "b/app/module.py")))

    def test_a_kept_copy_is_served_whatever_the_application_does(self):
        self.receiver(self.second, "b", "--keep", "1")
        self.send(self.make_package())
        self.run_package(self.work / "b")
        self.assertFalse(self.verify(status=1)["current"])
        self.assert_exits(self.receiver(self.last, "c", "--until-current"))
        self.assert_copied(self.work / "app", "c")

    def test_doctor_reports_a_stalled_host(self):
        self.receiver(self.second, "b")
        self.send(self.make_package())
        self.run_package(self.work / "b")
        self.see(self.receiver(self.last, "c"), "no running host has an intact copy of 'app/")
        until(lambda: f"a receiver of {self.group} is stalled on 'app'"
              in self.canopy(self.last, "doctor"), "the warning")


class Status(FileCase):
    def problems(self, found):
        return [each.get("problem") for each in found["transfers"][0]["receivers"]]

    def test_names_and_sizes_are_checked_each_time_and_contents_on_request(self):
        self.receiver(self.second, "b")
        self.receiver(self.last, "c")
        self.send(self.make("app/data", 200 * BLOCK).parent, "--require", "2")
        self.assertTrue(self.verify("--require", "2")["current"])
        self.verify("--require", "3", status=1)
        overwrite(self.work / "c/app/data", 150 * BLOCK)
        self.assertTrue(self.status()["current"])
        self.assertRegex(self.problems(self.verify(status=1))[1], "'app/data' has changed")
        (self.work / "b/app").rename(self.work / "away")
        found = self.status()
        self.assertEqual((found["complete"], found["current"]), (True, False))
        self.assertEqual(self.problems(found)[0], "'app' is missing")
        self.assertRegex(self.canopy(self.first, "file", "status", self.group),
                         r"peer-2 +failed +0 %")
        (self.work / "away").rename(self.work / "b/app")
        self.assertIsNone(self.problems(self.status())[0])
        self.send(self.work / "app", "--require", "2", "--discard-changes")
        self.verify()

    def test_a_failed_command_is_shown(self):
        self.receiver(self.second, "b", "--exec", "exit 7")
        self.send(self.make("x"), "--wait-exec", status=1)
        found = self.status()
        self.assertEqual(self.problems(found), ["--exec exited with status 7"])
        self.assertEqual(found["transfers"][0]["receivers"][0]["command"], "failed")
        self.assertFalse(found["current"])

    def test_a_transfer_that_failed_everywhere_is_not_current_until_it_is_withdrawn(self):
        self.receiver(self.second, "b", "--max-size", "1KiB")
        self.send(self.make("small", 1))
        failed = self.send(self.make("large"), status=1)
        found = self.status()
        self.assertEqual((found["complete"], found["current"]), (True, False))
        self.canopy(self.first, "file", "withdraw", self.group, failed["id"])
        self.verify()


class Containers(FileCase):
    def test_two_receivers_with_one_name_and_path_count_as_two(self):
        (self.work / "in").mkdir()
        for log, size in (("small", "100k"), ("large", "10m")):
            before = self.isolated(f"mount -t tmpfs -o size={size} tmpfs in")
            self.see(self.start(log, [*before, *self.second.client(
                "file", "receive", self.group, "--into", self.work / "in")]), "joined")
        sent = self.send(self.make("data"), "--require", "2", status=1)
        self.assertCountEqual([(each["state"], each["machine"]) for each in sent["receivers"]],
                              [("complete", os.uname().nodename), ("failed", os.uname().nodename)])

    def test_kept_versions_need_no_more_space_than_the_manual_says(self):
        """Twice the current version, twice the earlier one, and twice the changing files."""
        (self.work / "b").mkdir()
        receiver = self.receiver(self.second, "b", "--allow-replace", "--keep", "2",
                                 before=self.isolated("mount -t tmpfs -o size=25m tmpfs b"))
        for _ in range(4):
            self.send(self.make("model/weights", 4 << 20).parent, "--replace")
        self.assertNotIn("warning", receiver.output())

    def interrupt_halfway(self, number):
        (self.work / "b").mkdir()
        receiver = self.receiver(self.second, "b",
                                 before=self.isolated("mount -t tmpfs -o size=8m tmpfs b"))
        into = self.seen_by(receiver) / "b"
        sender = self.start_send(self.make("rel-1", 6 << 20), "--bwlimit", "4M")
        until(lambda: sum(path.stat().st_size for path in into.glob("*/*/*.partial/*"))
              > 3 << 20, "half of the file")
        sender.signal(number)
        self.assert_exits(sender, 1 if number == signal.SIGINT else -number)
        return into

    def test_abandoned_partial_files_give_way_when_space_is_short(self):
        into = self.interrupt_halfway(signal.SIGINT)
        self.send(self.make("rel-2", 6 << 20))
        self.assertEqual(list(into.glob("*/*/*.partial")), [])

    def test_so_do_those_of_a_sender_that_was_just_killed(self):
        into = self.interrupt_halfway(signal.SIGKILL)
        self.send(self.make("rel-2", 6 << 20))
        self.assertEqual(list(into.glob("*/*/*.partial")), [])

    def test_partial_files_go_when_their_transfer_leaves_the_catalog(self):
        into = self.interrupt_halfway(signal.SIGINT)
        for number in range(32):
            self.assertTrue(list(into.glob("*/*/*.partial/rel-1")))
            self.send(self.make(f"later-{number}", 1))
        until(lambda: not list(into.glob("*/*/*.partial")), "the partial files to go")


class Outage(FileCase):
    def restart_all(self):
        for daemon in self.ring.daemons:
            daemon.kill()
            shutil.rmtree(self.ring.folder / daemon.name)
        for daemon in self.ring.daemons:
            daemon.command[daemon.command.index("--listen") + 1] = daemon.address
            daemon.start()
            until(lambda: daemon.succeeds("status"), "the daemon to start")
        until(self.ring.is_complete, "a complete ring")

    def test_a_lost_list_of_peers_opens_no_directory(self):
        self.check_outage("peer:peer-1")

    def test_nor_does_a_lost_list_of_tokens(self):
        self.write("token", self.canopy(self.first, "token"))
        (self.work / "token").chmod(0o600)
        self.check_outage(f"token:{self.work}/token", "--token-file", self.work / "token")

    def check_outage(self, publisher, *credentials):
        create = ("create", self.group, "--allow-publish", publisher)
        self.canopy(self.first, *create)
        receiver = self.receiver(self.second, "b", "--reconnect", "60")
        self.send(self.make("app"), *credentials)
        good = snapshot(self.work / "app")
        self.restart_all()
        self.see(receiver, "transfers are refused")
        receiver.kill()
        self.receiver(self.second, "b")
        self.canopy(self.last, "file", "send", self.group, self.make("evil/app"), status=1)
        self.assertIn("has lost its access list", self.complaint)
        until(lambda: f"a receiver of {self.group} did not receive 'app': the group has lost"
              in self.canopy(self.second, "doctor"), "the warning")
        # A host that has never seen the list takes the files, and could serve them.
        self.receiver(self.last, "c")
        self.canopy(self.last, "file", "send", self.group, self.work / "evil/app",
                    "--require", "2", status=1)
        self.assert_copied(self.work / "evil/app", "c")

        self.canopy(self.first, *create)
        for daemon in self.ring.daemons:
            self.canopy(daemon, "file", "receive", self.group, "--into", self.work / daemon.name,
                        "--count", "1", "--timeout", "1", status=1)
            self.assertIn("0 of 1 transfers were received", self.complaint)
            self.assert_nothing_in(daemon.name)
        self.assertTrue(snapshot(self.work / "b/app") == good)
        self.send(self.make("app"), "--require", "2", *credentials)
        self.assert_copied(self.work / "app", "b", "c")


if __name__ == "__main__":
    unittest.main()
