"""`canopy file` replaces, keeps and activates versions, and chooses what it sends."""

import contextlib
import itertools
import json
import os
import shutil
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from file_case import BLOCK, FileCase, snapshot
from harness.full_run import FULL
from support.waiting import until


def moved_by(receiver):
    events = [json.loads(line) for line in receiver.output().splitlines() if line.startswith("{")]
    return [event["moved_bytes"] for event in events if event["event"] == "received"]


class Replacing(FileCase):
    def test_a_directory_becomes_exactly_what_was_sent(self):
        model = self.make("model/model.safetensors").parent
        same = self.make("model/config.json")
        self.make("model/turns/inner")
        self.receiver(self.second, "b", "--allow-replace")
        self.send(model)
        self.write("b/model/stray", "")
        self.write("b/neighbour", "stays")
        inode = (self.work / "b/model" / same.name).stat().st_ino
        (model / "model.safetensors").unlink()
        shutil.rmtree(model / "turns")
        for name in ("model-1.safetensors", "model-2.safetensors", "turns", "model.safetensors/x"):
            self.make(f"model/{name}")
        self.send(model, "--replace", "--discard-changes")
        self.assert_copied(model, "b")
        self.assertEqual((self.work / "b/model" / same.name).stat().st_ino, inode)
        self.assertEqual((self.work / "b/neighbour").read_text(), "stays")
        directory = (self.work / "b/model").stat().st_ino
        self.send(model, "--replace")
        self.assertEqual((self.work / "b/model").stat().st_ino, directory)

    def test_nothing_is_deleted_without_the_options_of_both_ends(self):
        app = self.make("app/file").parent
        for into, flags in (("b", ["--allow-replace"]), ("c", [])):
            self.write(f"{into}/app/own", "mine")
            self.receiver(self.second, into, "--keep", "1", *flags)
        self.send(app, "--require", "2", "--times", "--sparse", "--copy-links", "--exclude", "x")
        self.assertTrue((self.work / "b/app/own").exists())
        before = snapshot(self.work / "c/app")
        self.send(self.make("app/file").parent, "--replace", "--require", "2", status=1)
        self.assertIn("lacks --allow-replace", self.complaint)
        self.assertTrue(snapshot(self.work / "c/app") == before)
        self.assertCountEqual(os.listdir(self.work / "b/app"), ["file", "own"])

    def test_excluded_entries_stay_in_place_with_their_programs(self):
        self.receiver(self.second, "b", "--allow-replace")
        flags = ["--replace", "--discard-changes", "--exclude", "/data/", "--exclude", "*.log"]
        self.write("app/data/sender", "is not sent")
        self.send(self.make("app/lib/code").parent.parent, *flags)
        for name in ("data/db", "lib/x.log", "lib/data/stray"):
            self.write(f"b/app/{name}", "local")
        data = (self.work / "b/app/data").stat().st_ino
        self.send(self.make("app/lib/code").parent.parent, *flags)
        self.assertEqual((self.work / "b/app/data").stat().st_ino, data)
        self.assertEqual(os.listdir(self.work / "b/app/data"), ["db"])
        self.assertCountEqual(os.listdir(self.work / "b/app/lib"), ["code", "x.log"])

    def test_excluded_entries_stay_in_directories_that_were_not_sent_as_with_rsync(self):
        app = self.make("app/public/index").parent.parent
        self.receiver(self.second, "b", "--allow-replace")
        self.send(app)
        kept = ("public/uploads/a.jpg", "var/data/x/y", "db/prod.sqlite", "a/b/c/test.sqlite")
        for name in (*kept, "var/cache/x", "db/dump", "a/b/other/x", "old/x"):
            self.write(f"b/app/{name}", name)
        installed = self.work / "b/app"
        (installed / "db").chmod(0o750)
        inodes = [(installed / name).stat().st_ino for name in kept]
        reference = shutil.copytree(installed, self.work / "reference")
        flags = ["--exclude=public/uploads/*", "--exclude=/var/data", "--exclude=*.sqlite"]
        for _ in range(3):
            self.make("app/public/index")
            self.send(app, "--replace", "--discard-changes", *flags)
            self.assertEqual([(installed / name).stat().st_ino for name in kept], inodes)
        self.assertCountEqual([str(path.relative_to(installed)) for path in installed.rglob("*")
                               if path.is_file()], [*kept, "public/index"])
        directory = installed.stat().st_ino
        self.send(app, "--replace", "--discard-changes", *flags)
        self.assertEqual(installed.stat().st_ino, directory)
        if shutil.which("rsync"):
            self.output_of(["rsync", "-acq", "--delete", *flags, f"{app}/", reference])
            self.assertTrue(snapshot(installed) == snapshot(reference))

    def test_a_file_does_not_replace_a_directory_with_excluded_data(self):
        self.write("b/app/db/inner/prod.sqlite", "rows")
        self.receiver(self.second, "b", "--allow-replace")
        for pattern in ("*.sqlite", "db/"):
            self.send(self.make("app/db").parent, "--replace", "--exclude", pattern, status=1)
            self.assertIn("'app/db' holds entries that were not sent", self.complaint)
            self.assertEqual((self.work / "b/app/db/inner/prod.sqlite").read_text(), "rows")

    def test_excluded_files_that_come_and_go_during_the_swaps_are_not_lost(self):
        def work():
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                path = self.work / "b/app" / f"{('', 'lib/', 'data/')[number % 3]}{number}.log"
                path.touch()
                # A rename can fail in the instant of a swap, but it must say so.
                with contextlib.suppress(FileNotFoundError):
                    path = path.rename(path.with_name(f"old-{path.name}")) if number % 2 else path
                made.append(path.name)
                # Each file slows the swaps, so a slow receiver would fall ever further behind.
                time.sleep(0.001 * (1 + number // 1000))

        self.receiver(self.second, "b", "--allow-replace")
        flags = ["--replace", "--exclude", "/data/", "--exclude", "*.log"]
        self.send(self.make("app/lib/code").parent.parent, *flags)
        (self.work / "b/app/data").mkdir()
        made, done = [], threading.Event()
        with ThreadPoolExecutor(1) as pool:
            worker = pool.submit(work)
            try:
                for _ in range(8):
                    self.send(self.make("app/lib/code").parent.parent, *flags)
            finally:
                done.set()
            worker.result()
        # A call that began before a swap can end in the old tree, which is searched at its removal.
        self.send(self.make("app/lib/code").parent.parent, *flags)
        until(lambda: len(self.old_trees("b")) == 1, "old trees to go")
        found = [path.name for path in (self.work / "b/app").rglob("*.log")]
        self.assertGreater(len(made), 100)
        self.assertEqual(set(made) - set(found), set())

    def test_excluded_directories_are_moved_or_refused_but_never_copied(self):
        plain = ["setpriv", "--bounding-set", "-all"] if os.geteuid() == 0 else []
        self.receiver(self.second, "b", "--allow-replace", before=plain)
        flags = ["--replace", "--exclude", "data"]
        self.send(self.make("app/lib/code").parent.parent, *flags)
        data = self.make("b/app/lib/data/db").parent
        for folder in (data, data.parent):
            folder.chmod(0o555)
        before = data.stat().st_ino, snapshot(data)
        self.send(self.make("app/lib/code").parent.parent, *flags)
        self.assertEqual((data.stat().st_ino, snapshot(data)), before)
        if plain:
            os.chown(data, 1, 1)
            self.send(self.make("app/lib/code").parent.parent, *flags, status=1)
            self.assertIn("may not move it", self.complaint)

    def test_nothing_is_written_or_deleted_through_a_link(self):
        self.write("outside/file", "untouched")
        before = snapshot(self.work / "outside")
        self.receiver(self.second, "b", "--allow-replace", "--allow-unsafe-links", "--keep", "1")
        (self.work / "app").mkdir()
        door = self.work / "app/door"
        flags = ["--unsafe-links", "--times", "--sparse", "--exclude", "kept"]
        for replace in ([], ["--replace"]):
            door.symlink_to(self.work / "outside")
            self.send(self.work / "app", "--replace", *flags)
            door.unlink()
            self.make("app/door/file")
            self.send(self.work / "app", *flags, *replace, status=0 if replace else 1)
            shutil.rmtree(door)
        (self.work / "b/top").symlink_to(self.work / "outside")
        self.send(self.make("top/file").parent, "--replace", "--discard-changes")
        self.assert_copied(self.work / "top", "b")
        self.assertTrue(snapshot(self.work / "outside") == before)


class Versions(FileCase):
    def deploy(self, receivers=1, *flags):
        self.make("app/code", 20 * BLOCK)
        sent = self.send(self.work / "app", "--replace", "--require", str(receivers), *flags)
        return sent["id"], snapshot(self.work / "app")

    def keeper(self, into, keep="2", *flags):
        return self.receiver(self.ring.daemons[len(into) % 3], into, "--json", "--allow-replace",
                             "--keep", keep, *flags)

    def activate(self, *words, status=0):
        return self.ask(self.first, "file", "activate", self.group, *words, status=status)

    def test_going_back_on_many_hosts_moves_no_file_data(self):
        hosts = 16 if FULL else 4
        keepers = {"h" * number: self.keeper("h" * number) for number in range(1, hosts + 1)}
        first, old = self.deploy(hosts)
        self.write("h/app/code", "changed in place by the application")
        self.make("app/added")
        _, new = self.deploy(hosts, "--discard-changes")
        (kept,) = self.status()["versions"]
        self.assertEqual((kept["id"], len(kept["receivers"])), (first, hosts))
        for count, wanted in enumerate((old, new), 3):
            self.assertEqual(self.activate("--require", str(hosts))["moved_bytes"], 0)
            for into, keeper in keepers.items():
                self.assertTrue(snapshot(self.work / into / "app") == wanted)
                until(lambda: len(moved_by(keeper)) == count, "the event")
                self.assertEqual(moved_by(keeper)[-1], 0)
        self.verify()

    def test_only_the_last_versions_are_kept_and_a_repeated_one_counts_once(self):
        self.keeper("b", "3", "--exec", 'echo >> "$CANOPY_INTO/runs"')
        versions = [self.deploy() for _ in range(4)]
        for _ in range(3):
            self.send(self.work / "app", "--replace")
        self.assertEqual([each["id"] for each in self.status()["versions"]],
                         [versions[2][0], versions[1][0]])
        self.assertEqual(len(list((self.work / "b").glob("*/*/kept/files/*"))), 3)
        self.assertIn("no running receiver keeps",
                      self.activate(versions[0][0], status=1)["error"]["message"])
        self.assertEqual(self.activate("app")["version"], versions[2][0])
        self.activate(versions[1][0], "--wait-exec")
        self.assertTrue(snapshot(self.work / "b/app") == versions[1][1])
        self.assertEqual((self.work / "b/runs").read_text(), "\n" * 9)

    def test_hosts_without_the_version_fetch_it_from_the_others(self):
        keeper = self.receiver(self.second, "b", "--allow-replace")
        _, old = self.deploy()
        keeper.kill()
        self.keeper("b")
        self.deploy()
        self.assert_exits(self.keeper("away", "2", "--until-current"))
        self.receiver(self.last, "plain", "--allow-replace")
        self.activate("--require", "2")
        for into in ("away", "new"):
            self.assert_exits(self.keeper(into, "2", "--until-current"))
        for into in ("b", "plain", "away", "new"):
            self.assertTrue(snapshot(self.work / into / "app") == old, into)

    def test_going_back_after_a_transfer_that_reached_nobody_needs_a_version(self):
        self.keeper("b", "2", "--max-size", "2MiB")
        self.assertIn("no transfer", self.activate(status=1)["error"]["message"])
        first, _ = self.deploy()
        self.assertIn("no earlier version", self.activate(status=1)["error"]["message"])
        latest, installed = self.deploy()
        self.send(self.make("app/large", 3 << 20).parent, "--replace", status=1)
        self.assertRegex(self.activate(status=1)["error"]["message"],
                         f"{latest} was the last to be installed, and {first} came before")
        self.assertTrue(snapshot(self.work / "b/app") == installed)
        withdrawn = self.ask(self.first, "file", "withdraw", self.group, "app")["withdrawn_ids"]
        self.assertEqual(withdrawn[1:], [latest])

    def test_a_second_attempt_to_go_back_does_so(self):
        self.keeper("b")
        _, good = self.deploy()
        self.deploy()
        self.activate("--require", "2", "--timeout", "2", status=1)
        self.activate()
        self.assertTrue(snapshot(self.work / "b/app") == good)

    def test_going_back_deletes_and_protects_what_the_installed_version_does(self):
        self.keeper("b")
        self.write("app/uploads/seed", "was sent once")
        self.write("app/conf", "a file")
        self.send(self.make("app/version").parent)
        old = (self.work / "app/version").read_bytes()
        (self.work / "app/conf").unlink()
        for name in ("conf/new", "plugin", "version"):
            self.make(f"app/{name}")
        self.send(self.work / "app", "--replace", "--exclude", "/uploads")
        for name in ("seed", "photo"):
            self.write(f"b/app/uploads/{name}", "the host's")
        uploads = snapshot(self.work / "b/app/uploads")
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        self.assertEqual(self.activate()["moved_bytes"], 0)
        self.assertCountEqual(os.listdir(self.work / "b/app"), ["conf", "uploads", "version"])
        self.assertEqual((self.work / "b/app/version").read_bytes(), old)
        self.verify()
        self.assertEqual(snapshot(self.work / "b/app/uploads"), uploads)

    def test_a_refused_activation_or_withdrawal_names_the_group(self):
        self.canopy(self.first, "create", self.group, "--allow-join", "peer:peer-1")
        for verb in ("activate", "withdraw"):
            self.canopy(self.second, "file", verb, self.group, "app", status=1)
            self.assertIn(f"{self.group}: access denied", self.complaint)

    def test_withdrawing_stops_a_running_sender(self):
        self.receiver(self.second, "b")
        sender = self.start_send(self.make("data", 100 * BLOCK), "--bwlimit", "64")
        self.wait_for_a_download()
        self.canopy(self.last, "file", "withdraw", self.group, "data")
        self.assert_exits(sender, 1)
        self.assertIn("withdrawn", sender.output())
        until(lambda: not list((self.work / "b").glob("*/*/*.partial")), "its files to go")
        self.assert_nothing_in("b")


class Content(FileCase):
    def test_a_snapshot_of_links_arrives_as_files(self):
        blob = self.make("hub/blobs/abc")
        revision = self.work / "hub/snapshots/1"
        revision.mkdir(parents=True)
        (revision / "model.bin").symlink_to("../../blobs/abc")
        (revision / "all").symlink_to("../../blobs")
        self.receiver(self.second, "b")
        self.assertIn("--copy-links", self.send(revision, status=1)["error"]["message"])
        self.send(revision, "--copy-links")
        for name in ("model.bin", "all/abc"):
            self.assertTrue(snapshot(self.work / "b/1" / name) == snapshot(blob))
        for target, text in ((".", "a directory that contains it"), ("nothing", "No such file")):
            (revision / "odd").unlink(missing_ok=True)
            (revision / "odd").symlink_to(target)
            self.assertIn(text, self.send(revision, "--copy-links", status=1)["error"]["message"])
        self.send(revision, "--copy-links", "--exclude", "odd")

    def test_absolute_links_need_the_options_of_both_ends(self):
        venv = self.make("venv/bin/activate").parent.parent
        (venv / "bin/python").symlink_to("/usr/bin/python3")
        self.receiver(self.second, "b", "--allow-unsafe-links")
        self.receiver(self.last, "c")
        self.send(venv, "--unsafe-links", "--require", "2", status=1)
        self.assertRegex(self.complaint, "peer-3 lacks .* lacks --allow-unsafe-links")
        self.assert_copied(venv, "b")
        self.assert_nothing_in("c")

    def test_what_is_excluded_need_not_be_readable(self):
        tree = self.make("tree/file").parent
        (tree / "lost+found").mkdir(0)
        os.mkfifo(tree / "pipe")
        self.receiver(self.second, "b")
        plain = ["setpriv", "--bounding-set", "-all"] if os.geteuid() == 0 else []
        self.output_of([*plain, *self.first.client("file", "send", self.group, tree, "--exclude",
                                                   "lost+found/", "--exclude", "p?pe")])
        self.assertEqual(os.listdir(self.work / "b/tree"), ["file"])

    def test_renamed_and_shifted_blocks_are_found_on_the_host(self):
        source = self.make("tree/one", (8 if FULL else 4) << 20)
        self.receiver(self.second, "b", "--allow-replace")
        self.send(source.parent)
        source = source.rename(self.work / "tree/two")
        self.assertEqual(self.send(source.parent, "--replace")["moved_bytes"], 0)
        for edit, blocks in ((lambda data: b"x" + data, 1), (lambda data: data[1000:], 1),
                             (lambda data: data[:3 << 20] + b"y" * 77 + data[3 << 20:], 2)):
            source.write_bytes(edit(source.read_bytes()))
            self.assertLess(self.send(source.parent)["moved_bytes"], blocks * BLOCK + 16)
            self.assert_copied(source.parent, "b")
        self.assertEqual(self.send(source.rename(self.work / "elsewhere"))["moved_bytes"], 0)

    def test_holes_are_neither_sent_nor_stored(self):
        image = self.make("image", BLOCK)
        with image.open("r+b") as file:
            os.pwrite(file.fileno(), b"middle", (100 if FULL else 10) << 20)
            file.truncate(((256 if FULL else 24) << 20) + 5)
        self.receiver(self.second, "b", "--keep", "1")
        self.assertLess(self.send(image, "--sparse")["moved_bytes"], 3 * BLOCK)
        self.assert_copied(image, "b")
        self.assertLess(sum(path.stat().st_blocks for path in (self.work / "b").rglob("*")), 4096)

    def test_a_dry_run_lists_the_differences_and_changes_nothing(self):
        def changes(*flags):
            return [(each["change"], each["path"])
                    for each in self.send(self.work / "app", "--dry-run", *flags)["changes"]]

        for name in ("changed", "gone/file", "kept.log", "same"):
            self.make(f"app/{name}")
        self.assertEqual([change for change, _ in changes()], ["added"] * 6)
        self.receiver(self.second, "b", "--allow-replace")
        sent = self.send(self.work / "app")["id"]
        before = snapshot(self.work / "b/app")
        shutil.rmtree(self.work / "app/gone")
        for name in ("added", "changed"):
            self.make(f"app/{name}")
        self.assertEqual(changes(), [("added", "app/added"), ("changed", "app/changed")])
        self.assertEqual(changes("--replace", "--exclude", "*.log")[2:],
                         [("deleted", "app/gone/"), ("deleted", "app/gone/file")])
        self.assertEqual(changes("--replace", "--exclude", "file")[2:], [])
        os.utime(self.work / "app/same", (0, 0))
        self.assertIn(("changed", "app/same"), changes("--times"))
        self.assertTrue(snapshot(self.work / "b/app") == before)
        self.assertEqual([each["id"] for each in self.status()["transfers"]], [sent])

    def test_bad_values_are_refused(self):
        for words in (("send", "x", "--bwlimit", "1"), ("send", "x", "--bwlimit", "fast"),
                      ("receive", "--into", self.work, "--keep", "33")):
            self.canopy(self.first, "file", words[0], self.group, *words[1:], status=2)
        for pattern, text in (("/", "256 patterns"), ("*", "every path is excluded")):
            self.assertIn(text, self.send(self.make("x"), "--exclude", pattern,
                                          status=1)["error"]["message"])


if __name__ == "__main__":
    unittest.main()
