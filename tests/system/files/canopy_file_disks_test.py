"""`canopy file` on mounts, FUSE, exFAT and failing disks."""

import itertools
import os
import subprocess
import unittest

from file_case import FileCase, snapshot
from support.waiting import until

NOBODY = 65534


class Mounts(FileCase):
    def make_app(self):
        for name in ("a.py", "data/seed", "data/deep/more", "z.py"):
            self.make(f"app/{name}")
        return self.work / "app"

    def check_updates_through(self, mount):
        for name in ("b/app/data", "volume"):
            (self.work / name).mkdir(parents=True)
        receiver = self.receiver(self.second, "b", "--allow-replace", "--keep", "2",
                                 before=self.isolated(f"{mount} b/app/data"))
        copy = self.seen_by(receiver) / "b/app"
        for _ in range(2):
            self.send(self.make_app())
            self.assertTrue(snapshot(copy)[1]["data"][1] == snapshot(self.work / "app/data")[1])
            self.assertEqual((copy / "z.py").read_bytes(), (self.work / "app/z.py").read_bytes())
        before = snapshot(copy)
        self.send(self.make_app(), "--replace", status=1)
        self.assertIn("app/data' is a mount", self.complaint)
        self.assertTrue(snapshot(copy) == before)

    def test_a_bind_mount_below_the_destination_is_updated(self):
        self.check_updates_through("mount --bind volume")

    def test_so_is_another_file_system(self):
        self.check_updates_through("mount -t tmpfs tmpfs")

    def check_refused_after(self, script):
        first = self.receiver(self.second, "b", "--count", "1")
        self.send(self.make_app())
        self.assert_exits(first)
        receiver = self.receiver(self.second, "b", before=script())
        before = snapshot(self.seen_by(receiver) / "b/app")
        self.make("app/added/file")
        self.send(self.make_app(), status=1)
        self.assertRegex(self.complaint, "cannot install 'app/z.py': it (is a mount|belongs to)")
        self.assertTrue(snapshot(self.seen_by(receiver) / "b/app") == before)

    def test_a_file_that_cannot_be_replaced_leaves_the_earlier_version(self):
        self.check_refused_after(lambda: self.isolated("mount --bind b/app/z.py b/app/z.py"))

    @unittest.skipUnless(os.geteuid() == 0, "only root can give files away")
    def test_so_does_the_file_of_another_user_in_a_sticky_directory(self):
        def give_away():
            for name in ("b/app", "b/app/z.py"):
                os.chown(self.work / name, NOBODY, NOBODY)
            (self.work / "b/app").chmod(0o1777)
            return ["setpriv", "--bounding-set", "-all"]

        self.check_refused_after(give_away)


class FileSystems(FileCase):
    def traced(self, kind):
        lines = (self.work / "trace").read_text().splitlines()
        return [line.removeprefix(kind + " ") for line in lines
                if line.startswith(kind)]

    def test_new_entries_come_first_then_changed_files_then_links(self):
        self.receiver(self.second, "b", before=self.with_faults(f"TRACE={self.work}/trace"))
        site = self.work / "site"
        for number in ("8", "9"):
            self.make(f"site/weights/blob-{number}")
            self.make(f"site/releases/{number}/page")
            (site / f"releases/{number}/link").symlink_to(f"../../weights/blob-{number}")
            self.write("site/refs/main", number)
            (site / "current").unlink(missing_ok=True)
            (site / "current").symlink_to(f"releases/{number}")
            self.send(site)
        renamed = [name for name, _ in itertools.groupby(self.traced("rename"))]
        self.assertEqual(renamed[-6:-2], ["blob-9", "9", "main", "current"])

    @unittest.skipUnless(os.geteuid() == 0, "only root can choose any group")
    def test_the_group_and_the_default_acl_are_inherited(self):
        def acl(path):
            return subprocess.run(["getfacl", "-cnp", path], capture_output=True, text=True).stdout

        app = self.work / "b/app"
        app.mkdir(parents=True)
        os.chown(app, 0, 33)
        app.chmod(0o2755)
        if subprocess.run(["setfacl", "-dm", "u:34:r", app]).returncode:
            self.skipTest("this file system has no ACLs")
        self.receiver(self.second, "b", "--allow-replace")
        for flags in ([], ["--replace"], ["--replace"]):
            for name in ("app/file", "app/inner/file", "plain/file"):
                self.make(name).chmod(0o640)
            self.send(self.work / "app", self.work / "plain", *flags)
            for name in ("file", "inner/file"):
                self.assertEqual((app / name).stat().st_gid, 33)
                self.assertEqual((app / name).stat().st_mode & 0o7777, 0o640)
                self.assertIn("user:34:r--\n", acl(app / name))
            self.assertEqual((app.stat().st_mode & 0o7777, app.stat().st_gid), (0o2755, 33))
            self.assertNotIn("34", acl(self.work / "b/plain/file"))

    def on_fuse(self, into, *flags):
        for name in ("real", into):
            (self.work / name).mkdir(exist_ok=True)
        return self.isolated(f"bindfs {' '.join(flags)} real {into}")

    def test_each_file_is_synced_on_fuse_and_a_swap_is_refused(self):
        self.receiver(self.second, "b", "--allow-replace",
                      before=[*self.on_fuse("b"), *self.with_faults(f"TRACE={self.work}/trace")])
        names = {self.make(f"tree/file-{number}", 10).name for number in range(100)}
        self.send(self.work / "tree")
        self.assertLessEqual(names, {os.path.basename(path) for path in self.traced("sync")})
        self.assert_copied(self.work / "tree", "real")
        self.send(self.work / "tree", "--replace", status=1)
        self.assertIn("cannot swap directories", self.complaint)

    def test_a_directory_of_a_container_image_is_refused_before_the_download(self):
        self.write("image/app/file", "old")
        for name in ("layer", "b"):
            (self.work / name).mkdir()
        receiver = self.receiver(self.second, "b", "--allow-replace", before=self.isolated(
            "mount -t tmpfs tmpfs layer; mkdir layer/upper layer/work; mount -t overlay overlay "
            "-o lowerdir=image,upperdir=layer/upper,workdir=layer/work,redirect_dir=off b"))
        self.send(self.make("app/new").parent, "--replace", status=1)
        self.assertRegex(self.complaint, "app' is part of a container's image.*volume")
        self.assertEqual(list((self.seen_by(receiver) / "b").rglob("new")), [])
        for _ in range(2):
            self.send(self.make("other/new").parent, "--replace")

    def test_a_failed_close_fails_the_transfer(self):
        self.receiver(self.second, "b", before=self.with_faults("CLOSE_FAILS=data"))
        self.send(self.make("data"), status=1)
        self.assertIn("cannot close 'data'", self.complaint)
        self.assert_nothing_in("b")

    def test_a_failed_swap_leaves_each_name_whole_and_is_finished_by_sending_again(self):
        self.receiver(self.second, "b", "--allow-replace", before=self.with_faults("SWAP_FAILS=z"))
        self.send(*(self.make(f"{name}/file").parent for name in ("app", "z")))
        self.write("b/app/uploads/own", "kept")
        before = snapshot(self.work / "b/z")
        trees = [self.make(f"{name}/file").parent for name in ("app", "new", "z")]
        self.send(*trees, "--replace", "--exclude", "uploads", status=1)
        self.assertRegex(self.complaint, "cannot replace 'z'.*only a part")
        self.assertTrue(snapshot(self.work / "b/z") == before)
        self.assert_copied(trees[1], "b")
        self.assertEqual((self.work / "b/app/uploads/own").read_text(), "kept")
        self.send(*trees, "--replace", "--exclude", "uploads")
        self.write("app/uploads/own", "kept")
        for tree in trees:
            self.assert_copied(tree, "b")

    def test_names_that_differ_in_case_are_an_error_where_they_collide(self):
        (self.work / "b").mkdir()
        receiver = self.receiver(self.second, "b", "--no-perms", before=self.isolated(
            "truncate -s 32M image; mkfs.exfat image >/dev/null; "
            "mount -o loop -t exfat-fuse image b >/dev/null"))
        # A driver that is killed with its mount waits for itself, and blocks every sync().
        self.addCleanup(subprocess.run, ["nsenter", "--mount", f"--target={receiver.process.pid}",
                                         "umount", "--lazy", self.work / "b"], check=True)
        for name in ("tree/Readme", "other/Docs/a"):
            self.write(name, "first")
            self.send(self.work / name.split("/")[0])
        for name in ("tree/readme", "other/docs/b", "new/readme"):
            self.write(name, "other")
            self.write("new/Readme", "first")
            self.send(self.work / name.split("/")[0], status=1)
            self.assertIn("differs in case", self.complaint)
        self.assertEqual((self.seen_by(receiver) / "b/tree/Readme").read_text(), "first")
        (self.work / "tree/readme").unlink()
        self.write("tree/Readme", "again")
        self.send(self.work / "tree")
        self.assertEqual((self.seen_by(receiver) / "b/tree/Readme").read_text(), "again")

    def test_directories_that_cannot_be_synced_are_tolerated(self):
        self.receiver(self.second, "b", "--exec", "true", "--keep", "1",
                      before=self.with_faults("DIRECTORY_SYNC=1"))
        for source in (self.make("tree/file").parent, self.make("single")):
            self.send(source)
            self.assert_copied(source, "b")

    def test_modes_can_be_skipped(self):
        tree = self.make("tree/inner/file").parent.parent
        before = self.on_fuse("b", "--chmod-deny")
        refusing = self.receiver(self.second, "b", "--count", "1", before=before)
        self.send(tree, status=1)
        self.assertIn("--no-perms", self.complaint)
        self.assert_exits(refusing, 1)
        self.receiver(self.second, "b", "--no-perms", before=before)
        self.send(tree)
        self.assert_copied(tree, "real")

    def test_of_two_receivers_that_share_no_lock_the_earlier_one_ends(self):
        earlier = self.receiver(self.second, "b", before=self.on_fuse("b"))
        self.receiver(self.last, "c", before=self.on_fuse("c"))
        self.assert_exits(earlier, 1)
        self.assertIn("another receiver of this group has started", earlier.output())
        until(lambda: len(self.status()["hosts"]) == 1, "it to leave")
        self.send(self.make("data"))
        self.assert_copied(self.work / "data", "real")


if __name__ == "__main__":
    unittest.main()
