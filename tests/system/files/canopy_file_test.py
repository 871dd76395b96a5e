"""`canopy file` with real daemons and disks."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import unittest
import urllib.request

from file_case import BLOCK, FileCase, overwrite
from harness.full_run import full_only
from harness.process import free_port
from support.waiting import DEADLINE_S, until


class Files(FileCase):
    def test_an_interrupted_command_runs_again_once(self):
        first = self.receiver(self.second, "b", "--exec", "echo begun; exec sleep 60")
        self.send(self.make("x"))
        self.see(first, "begun")
        first.signal(signal.SIGTERM)
        self.assert_exits(first)
        for name, expected in (("y", ["x", "y"]), ("z", ["z"])):
            again = self.receiver(self.second, "b", "--count", "1", "--exec",
                                  'echo "ran $CANOPY_NAMES"')
            self.send(self.make(name))
            self.assert_exits(again)
            self.assertEqual([line[4:] for line in again.output().splitlines()
                              if line.startswith("ran ")], expected)

    def test_the_output_of_a_command_stays_out_of_the_json(self):
        self.receiver(self.last, "c")
        self.send(self.make("x"))
        result = subprocess.run(
            self.second.client("--json", "file", "receive", self.group, "--into", self.work / "b",
                               "--count", "1", "--exec", "echo plain"),
            capture_output=True, text=True, timeout=DEADLINE_S, check=True)
        self.assertEqual(json.loads(result.stdout.splitlines()[-1])["event"], "received")
        self.assertIn("plain", result.stderr)

    def test_an_interrupted_installation_ends_without_any_other_host(self):
        self.make("tree/moved")
        self.make("tree/staged").chmod(0o444)
        first = self.receiver(self.second, "b", "--count", "1")
        self.send(self.work / "tree")
        self.assert_exits(first)
        (receipt,) = (self.work / "b").glob(".canopy-files/*/*.receipt")
        os.renames(self.work / "b/tree/staged", receipt.with_suffix(".partial") / "tree/staged")
        receipt.rename(receipt.with_suffix(".draft"))
        self.assert_exits(self.receiver(self.second, "b", "--count", "1"))
        self.assert_copied(self.work / "tree", "b")

    def test_a_tree_with_odd_names_arrives_and_only_changes_are_sent_again(self):
        large, single = self.make("tree/deep/er/large", 40 * BLOCK), self.make("$(x) \x1b[1m", 1)
        tree = self.work / "tree"
        for name in ("-rf", "line\nbreak", os.fsdecode(b"\xff"), "é" * 127, "...", *"abcdefgh"):
            for number in range(6):
                self.make(f"tree/{number}/{name}", 100 * number).chmod((0o755, 0o444)[number % 2])
        (tree / "empty").mkdir()
        (tree / "deep/link").symlink_to("../1/a")
        (tree / "dangling").symlink_to("nothing")
        first = self.receiver(self.second, "b", "--count", "2", "--exec",
                              'printf %s "$CANOPY_NAMES" > "$CANOPY_INTO/names"')
        self.receiver(self.last, "c")
        sent = self.send(f"{tree}/", single, "--require", "2")
        self.assertEqual([(each["host"], each["state"]) for each in sent["receivers"]],
                         [("peer-2", "complete"), ("peer-3", "complete")])
        self.assert_copied(tree, "b", "c")
        self.assert_copied(single, "b", "c")
        (listed,) = self.status()["transfers"]
        self.assertEqual((listed["id"], listed["receivers"]), (sent["id"], sent["receivers"]))
        self.assertNotIn("\x1b", self.canopy(self.first, "file", "status", self.group))

        overwrite(large, 7 * BLOCK)
        untouched = (self.work / "c/tree/1/a").stat().st_ino
        self.assertEqual(self.send(tree, single, "--require", "2")["moved_bytes"], BLOCK)
        self.assert_copied(tree, "b", "c")
        self.assertEqual((self.work / "c/tree/1/a").stat().st_ino, untouched)
        self.assert_exits(first)
        self.assertEqual((self.work / "b/names").read_text(), f"{single.name}\ntree")
        self.assertNotIn("\x1b", first.output())
        with urllib.request.urlopen(self.first.console_url().rstrip("/") + "/metrics") as page:
            self.assertRegex(page.read().decode(), r'file_moved_bytes_total{role="send"} [1-9]')

    def test_a_late_host_gets_the_newest_of_each_name_from_a_restarted_receiver(self):
        one, two = self.make("one"), self.make("two")
        sender = self.start_send(one, two)
        until(lambda: self.status()["transfers"], "the announcement")
        holder = self.receiver(self.second, "b")
        self.assert_exits(sender)
        self.send(self.make("one"))
        holder.kill()
        self.canopy(self.first, "publish", self.group, "displaces the catalog", "--allow-empty")
        self.receiver(self.second, "b")
        self.assert_exits(self.receiver(self.last, "c", "--count", "2"))
        self.assert_copied(one, "c")
        self.assert_copied(two, "c")

    def test_a_corrupt_copy_is_reported_and_not_passed_on(self):
        source = self.make("data")
        holder = self.receiver(self.second, "b")
        self.send(source)
        overwrite(self.work / "b/data", BLOCK)
        self.receiver(self.last, "c")
        self.see(holder, "'data' has changed or is corrupt")
        self.assertIn(("peer-2", "failed"), [(each["host"], each["state"]) for each
                                             in self.status()["transfers"][0]["receivers"]])
        self.assert_nothing_in("c")
        self.send(source, "--require", "2", "--discard-changes")
        self.assert_copied(source, "b", "c")

    @full_only
    def test_a_late_host_passes_over_a_nearer_holder_that_hangs(self):
        source = self.make("data", 100 * BLOCK)
        self.receiver(self.first, "a")
        hung = self.receiver(self.second, "b")
        self.send(source)
        hung.signal(signal.SIGSTOP)
        late = self.receiver(self.second, "c", "--count", "1")
        self.assertFalse(self.status()["complete"])
        self.assert_exits(late)
        self.assert_copied(source, "c")

    def test_a_file_that_changes_is_installed_nowhere(self):
        source = self.make("data")
        receiver = self.receiver(self.second, "b")
        sender = self.start_send(source, "--require", "2")
        self.wait_for_a_download()
        overwrite(source, 0)
        self.receiver(self.last, "c")
        self.assert_exits(sender, 1)
        for process in (sender, receiver):
            self.see(process, "'data' changed while it was being sent")
        self.assert_nothing_in("b")

    def test_what_cannot_be_sent_is_refused_at_once(self):
        for name in ("pipe", "absolute", "climbing"):
            (self.work / name).mkdir()
        os.mkfifo(self.work / "pipe/x")
        (self.work / "absolute/x").symlink_to(self.work)
        (self.work / "climbing/x").symlink_to("../..")
        for names, text in [("missing", "No such file"), ("pipe", "cannot be sent"),
                            ("absolute", "lead outside"), ("climbing", "lead outside"),
                            ("pipe pipe", "both arrive")]:
            result = self.send(*(self.work / name for name in names.split()), status=1)
            self.assertIn(text, result["error"]["message"])
        secret = self.make("secret")
        secret.chmod(0)
        plain = ["setpriv", "--bounding-set", "-all"] if os.geteuid() == 0 else []
        self.output_of([*plain, *self.first.client("file", "send", self.group, secret)], status=1)
        self.assertIn("secret': Permission denied", self.complaint)

    def test_hosts_that_refuse_are_named_and_the_others_get_the_files(self):
        tree = self.make("tree/data").parent
        for name in ("outside", "c"):
            (self.work / name).mkdir()
        (self.work / "c/tree").symlink_to(self.work / "outside")
        self.receiver(self.first, "a")
        small = self.receiver(self.second, "b", "--max-size", "1KiB", "--count", "1")
        self.receiver(self.last, "c")
        self.send(tree, "--require", "3", status=1)
        self.assertRegex(self.complaint, "peer-2 lacks.*--max-size.*\n.*peer-3 lacks.*is a link")
        self.assert_exits(small, 1)
        self.assert_copied(tree, "a")
        self.assertEqual(os.listdir(self.work / "outside"), [])

    def test_a_full_disk_is_an_error_at_both_ends_and_keeps_the_earlier_version(self):
        (self.work / "b").mkdir()
        small = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                 'mount -t tmpfs -o size=1m tmpfs "$0" && exec "$@"', self.work / "b"]
        if subprocess.run([*small, "true"], capture_output=True).returncode:
            self.skipTest("cannot mount a small file system")
        receiver = self.receiver(self.second, "b", before=small)
        earlier = self.make("data", 700_000).read_bytes()
        self.send(self.work / "data")
        for size, text in [(2_000_000, "not enough disk space"), (700_000, "No space left")]:
            self.send(self.make("data", size), status=1)
            self.assertIn(text, self.complaint)
            self.see(receiver, text)
        copy = pathlib.Path(f"/proc/{receiver.process.pid}/root{self.work}/b/data")
        self.assertTrue(copy.read_bytes() == earlier)

    def test_the_access_list_decides_who_sends_and_who_can_read(self):
        self.canopy(self.first, "create", self.group, "--allow-publish", "peer:peer-1",
                    "--allow-join", "peer:peer-2")
        source = self.work / "payroll"
        source.write_text("confidential" * 1000)
        watcher = self.start("watcher", self.last.client("join", "--pattern", f"{self.group}.>"))
        self.see(watcher, "joined")
        self.receiver(self.second, "b")
        self.send(source)
        self.assert_copied(source, "b")
        self.assertEqual(self.status()["transfers"][0]["state"], "complete")
        self.see(self.receiver(self.second, "late"), "warning: earlier transfers arrive only if")
        self.assertLess(len(watcher.output()), 1000)
        self.canopy(self.second, "file", "send", self.group, source, status=1)
        self.assertIn("denied", self.complaint)
        self.canopy(self.last, "file", "receive", self.group, "--into", self.work / "c", status=1)
        self.assertIn("denied", self.complaint)

    def test_remote_commands_need_only_the_documented_rights(self):
        def remote(role, daemon, *words):
            return ["env", f"CANOPY_SERVER_TOKEN={role}-0123456789abcdef", daemon.client()[0],
                    "--server", daemon.console_url(), "--json", "file", *words]

        source = self.make("data")
        receive = ["receive", "remote", "--into", self.work / "b", "--count", "1"]
        self.output_of(remote("watcher", self.second, *receive), status=1)
        self.assertRegex(self.complaint, "(work|publish) right")
        receiver = self.start("b", remote("receiver", self.second, *receive))
        self.output_of(remote("receiver", self.first, "send", "remote", source), status=1)
        self.assertIn("publish right", self.complaint)
        self.output_of(remote("sender", self.first, "send", "remote", source))
        self.assert_exits(receiver)
        self.assertEqual([json.loads(line)["event"] for line in receiver.output().splitlines()],
                         ["joined", "started", "received"])
        self.assert_copied(source, "b")

    def test_a_directory_has_one_receiver_and_may_be_deleted_under_it(self):
        receiver = self.receiver(self.second, "b")
        self.canopy(self.last, "file", "receive", self.group, "--into", self.work / "b", status=1)
        self.assertIn("another receiver", self.complaint)
        shutil.rmtree(self.work / "b")
        self.send(self.make("empty", 0))
        self.assert_copied(self.work / "empty", "b")
        receiver.signal(signal.SIGTERM)
        self.assert_exits(receiver)


class RestartedDaemons(FileCase):
    def test_both_commands_outlast_their_daemons(self):
        source = self.make("data")
        self.receiver(self.second, "b", "--reconnect", "60")
        sender = self.start_send(source, "--require", "2", "--reconnect", "60")
        self.wait_for_a_download()
        for daemon in (self.second, self.first):
            daemon.terminate()
            daemon.start()
            until(self.ring.is_complete, "a complete ring")
        self.receiver(self.last, "c")
        self.assert_exits(sender)
        self.assert_copied(source, "b", "c")


@full_only
class LoneDaemon(FileCase):
    def test_a_receiver_says_that_it_waits_for_the_ring(self):
        lone = self.ring.add(4, ["--join", f"127.0.0.1:{free_port()}"])
        until(lone.has_announced_its_address, "the daemon to listen")
        self.see(self.start("b", lone.client("file", "receive", "g", "--into", self.work / "b")),
                 "still waiting to join g")


class RestrictedDaemons(FileCase):
    flags = ("--group-creators", "peer:peer-1", "--limit-payload", "4KiB")

    def test_the_sender_creates_the_companion_groups_and_removes_the_old_ones(self):
        self.canopy(self.first, "create", self.group)
        self.receiver(self.second, "b")
        self.send(self.make("data"))
        latest = self.send(self.make("data"))["id"]
        self.assert_exits(self.receiver(self.last, "c", "--count", "1"))
        self.assert_copied(self.work / "data", "b", "c")
        listed = self.canopy(self.first, "groups", "--all").splitlines()[1:]
        self.assertCountEqual([line.split()[0].removeprefix(self.group) for line in listed],
                              ["", "._files.status", f"._files.{latest}"])
        self.canopy(self.last, "file", "send", self.group, self.work / "data", status=1)
        self.assertIn("--group-creators", self.complaint)


if __name__ == "__main__":
    unittest.main()
