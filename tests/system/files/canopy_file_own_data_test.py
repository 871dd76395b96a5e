"""A receiver changes or removes only the files that it has put there, and that are unchanged."""

import contextlib
import os
import shutil
import socket
import sqlite3
import unittest

from file_case import FileCase, overwrite, snapshot
from support.waiting import until

EXCLUDE = ("--exclude", "/uploads")
DISCARD = "--discard-changes"


def lost(result):
    return [each.get("lost", []) for each in result["receivers"]]


def run_sql(path, script):
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.executescript(script)
        return database.execute("select count(*) from t").fetchone()[0]


class OwnData(FileCase):
    def start_host(self, keep="3", before=()):
        self.live = self.work / "b/app"
        self.host = self.receiver(self.second, "b", "--allow-replace", "--keep", keep,
                                  before=before)

    def restart(self, *flags, status=0):
        self.host.kill()
        once = self.receiver(self.second, "b", "--allow-replace", "--until-current", *flags)
        self.assert_exits(once, status)
        output = once.output()
        self.start_host()
        return output

    def release(self, *flags, status=0):
        return self.send(self.make("app/code", 100).parent, "--replace", *flags, status=status)

    def activate(self, *words, status=0):
        return self.transfer("activate", *words, status=status)

    def assert_texts(self, texts):
        self.assertEqual({name: (self.live / name).read_text() for name in texts}, texts)

    def test_undoing_a_hotfix_leaves_added_entries_in_place(self):
        self.start_host()
        self.release()
        own = {".env": "secret", "uploads/a.jpg": "a"}
        for name, text in own.items():
            self.write(f"b/app/{name}", text)
        (self.live / "empty").mkdir()
        self.send(self.make("hotfix/app/fix").parent)
        self.assertEqual(lost(self.activate()), [[]])
        self.assertIn("keeps what was not sent: 'app/.env', 'app/empty/', 'app/uploads/'",
                      self.complaint)
        self.assert_texts(own)
        self.assertCountEqual(os.listdir(self.live), [".env", "code", "empty", "uploads"])
        self.verify()

    def test_a_forgotten_exclude_loses_nothing_however_many_releases_follow(self):
        self.start_host("1")
        self.release(*EXCLUDE, "--exclude", "db.sqlite3")
        own = {"uploads/a.jpg": "a", "db.sqlite3": "rows"}
        for name, text in own.items():
            self.write(f"b/app/{name}", text)
        inodes = [(self.live / name).stat().st_ino for name in own]
        for number in range(12):
            self.write(f"b/app/__pycache__/{number}.pyc", "")
            self.release()
            self.assert_texts(own)
        self.assertEqual([(self.live / name).stat().st_ino for name in own], inodes)
        until(lambda: len(self.old_trees("b")) == 1, "the old trees to go")

    def test_a_host_that_misses_a_rollback_and_a_send_keeps_its_entries(self):
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace", "--keep", "3")
        self.release(*EXCLUDE, "--require", "2")
        self.write("b/app/uploads/a.jpg", "a")
        self.release("--require", "2")
        self.host.kill()
        self.activate()
        self.release(*EXCLUDE)
        self.restart()
        self.assert_texts({"uploads/a.jpg": "a"})

    def test_a_change_is_found_whatever_its_size_and_time(self):
        self.start_host()
        for is_removed, flags in ((False, []), (False, ["--replace"]), (True, ["--replace"])):
            source = self.make("app/large", 2 << 20)
            self.release(DISCARD)
            older = self.make("older", 2 << 20)
            os.utime(older, (1e9, 1e9))
            own = snapshot(older)
            older.rename(self.live / "large")
            source.unlink() if is_removed else overwrite(source, 0)
            self.send(source.parent, *flags)
            self.assertIn("'app/large'", self.complaint)
            self.assertTrue(snapshot(self.live / "large") == own)
            self.assertEqual(self.status()["current"], is_removed)

    def test_own_files_and_links_keep_the_places_of_sent_ones(self):
        self.start_host()
        self.release()
        self.write("b/app/.env", "mine")
        (self.live / "conf").symlink_to(".env")
        for name in (".env", "conf"):
            self.write(f"app/{name}", "sent")
        for flags in ([], ["--replace"]):
            self.send(self.make("app/code").parent, *flags, status=1)
            self.assertIn("is not current: 'app/.env', 'app/conf' differ", self.complaint)
            self.assert_texts({".env": "mine", "conf": "mine"})
            self.assertTrue(snapshot(self.live / "code") == snapshot(self.work / "app/code"))
            self.verify(status=1)
        self.release("--exclude", ".env", "--exclude", "conf")
        self.verify()

    def test_a_single_file_that_the_host_has_changed_stays(self):
        self.start_host()
        self.send(self.make("single"))
        self.write("b/single", "mine")
        for flags in ([], ["--replace"]):
            self.send(self.make("single"), *flags)
            self.assertEqual((self.work / "b/single").read_text(), "mine")
        self.assertEqual(lost(self.send(self.make("single"), DISCARD)), [["single"]])
        self.assert_copied(self.work / "single", "b")

    def test_a_first_transfer_adopts_equal_files_and_leaves_the_others(self):
        for name in (".env", "code", "lib/same"):
            self.write(f"b/app/{name}", name)
        original = snapshot(self.work / "b/app")
        for name in ("lib/same", "lib/new", "bin/new"):
            self.write(f"app/{name}", name)
        self.start_host()
        self.release()
        self.assert_texts({".env": ".env", "code": "code", "bin/new": "bin/new"})
        for flags in ([], [DISCARD]):
            self.activate(*flags)
            self.assertEqual(snapshot(self.live), original)
            self.activate()
            self.assert_texts({"code": "code", "lib/new": "lib/new"})
        self.write("app/lib/same", "newer")
        self.release()
        self.assert_texts({"code": "code", "lib/same": "newer"})

    def test_a_host_without_its_original_directory_cannot_go_back_to_it(self):
        self.write("b/app/own", "mine")
        self.start_host()
        self.release(DISCARD)
        self.assertIn("cannot go back", self.activate(status=1)["receivers"][0]["problem"])
        self.assert_copied(self.work / "app", "b")

    def test_until_current_finds_a_change_of_the_same_size_and_time(self):
        self.start_host()
        (self.make("app/data").parent / "link").symlink_to("data")
        self.release()
        before = (self.live / "data").stat()
        overwrite(self.live / "data", 70000)
        os.utime(self.live / "data", ns=(before.st_atime_ns, before.st_mtime_ns))
        self.restart("--no-repair")
        self.assertIn("'app/data'", self.restart(status=1))
        self.release(DISCARD)
        self.restart()
        (self.live / "data").chmod(0o711)
        self.assertIn("has the mode 711", self.restart(status=1))
        self.restart("--no-perms")
        (self.live / "link").unlink()
        (self.live / "link").symlink_to("code")
        self.assertIn("'app/link'", self.restart(status=1))

    def test_until_current_reads_the_files_that_a_missed_hotfix_leaves_alone(self):
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace")
        self.make("app/data")
        self.release("--require", "2")
        self.host.kill()
        overwrite(self.live / "data", 0)
        self.send(self.make("hotfix/app/fix").parent)
        self.assertIn("'app/data'", self.restart(status=1))
        self.assertTrue((self.live / "fix").exists())

    def test_a_difference_ends_when_another_transfer_replaces_its_name(self):
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace")
        conf = self.make("conf/stays").parent
        for damages_app in (False, True):
            self.make("conf/goes")
            self.release(conf, DISCARD, "--require", "2")
            self.host.kill()
            self.write("b/conf/goes", "mine")
            if damages_app:
                overwrite(self.live / "code", 0)
            (conf / "goes").unlink()
            self.send(conf, "--replace")
            self.restart(status=int(damages_app))

    def test_status_forgets_a_difference_that_another_transfer_has_overwritten(self):
        self.start_host()
        conf = self.make("conf/c").parent
        self.release(conf)
        overwrite(self.work / "b/conf/c", 0)
        self.verify(status=1)
        self.send(conf, DISCARD)
        self.assertTrue(self.status()["current"])

    def test_until_current_fails_if_count_leaves_a_name_missing(self):
        self.start_host()
        self.release()
        self.send(self.make("conf"))
        for status in (1, 0):
            late = self.receiver(self.last, "c", "--allow-replace", "--until-current", "--count=1")
            self.assert_exits(late, status)

    def test_a_restart_overwrites_nothing(self):
        self.start_host()
        run_sql(self.make("app/db.sqlite3", 0), "create table t(x)")
        self.release()
        run_sql(self.live / "db.sqlite3", "insert into t values (1);" * 50)
        self.verify(status=1)
        (self.live / "code").unlink()
        self.assertIn("'app/db.sqlite3' differs", self.restart(status=1))
        self.assertTrue((self.live / "code").exists())
        self.assertIn("'app/db.sqlite3' differs", str(self.status()))
        self.restart("--no-repair")
        self.assertEqual(run_sql(self.live / "db.sqlite3", ""), 50)

    def test_known_damage_is_remembered_until_it_has_gone(self):
        self.start_host()
        large = self.make("app/large", 2 << 20)
        self.release()
        overwrite(self.live / "large", 0)
        self.verify(status=1)
        self.assertIn("'app/large' differs", self.restart(status=1))
        self.send(self.make("hotfix/app/fix").parent)
        self.assertIn("'app/large' differs", self.complaint)
        self.restart(status=1)
        shutil.copyfile(large, self.live / "large")
        self.restart()

    def test_a_database_stays_with_its_journal(self):
        self.start_host()
        run_sql(self.make("app/data", 0), "pragma journal_mode=wal; create table t(x)")
        self.release()
        database = sqlite3.connect(self.live / "data")
        self.addCleanup(database.close)
        database.executescript("insert into t values (1)")
        run_sql(self.work / "app/data", "create table other(x)")
        self.write("app/data-journal", "a mistake")
        for flags in ([], [DISCARD], ["--replace"]):
            self.send(self.make("app/code").parent, *flags)
            self.assertEqual(run_sql(self.live / "data", ""), 1)
            self.assertFalse((self.live / "data-journal").exists())

    def test_a_directory_does_not_replace_an_own_file_or_link(self):
        self.write("volume/app/uploads/a.jpg", "a")
        self.start_host()
        self.live.symlink_to(self.work / "volume/app")
        for flags in ([], [DISCARD]):
            self.release(*EXCLUDE, *flags, status=1)
            self.assertIn("'app' is a link", self.complaint)
        self.live.unlink()
        self.write("b/app/lib", "mine")
        self.make("app/lib/x")
        self.release(status=1)
        self.assertIn("'app/lib' is a file of the host's own", self.complaint)
        self.assertEqual(os.listdir(self.live), ["lib"])

    def test_what_earlier_transfers_have_put_there_stays_known(self):
        self.start_host("1")
        self.write("app/conf/a", "1")
        self.release()
        for _ in range(2):
            self.release("--exclude", "/conf")
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        self.send(self.make("hotfix/app/fix").parent)
        self.restart()
        self.write("app/conf/a", "2")
        self.release()
        self.assert_copied(self.work / "app", "b")

    def test_one_option_discards_the_changes(self):
        self.start_host()
        self.write("app/db", "seed")
        self.release()
        for name in ("db", "cache/x", "cache/kept.log", "uploads/a.jpg"):
            self.write(f"b/app/{name}", "mine")
        self.assertEqual(lost(self.send(self.work / "app", DISCARD)), [["app/db"]])
        self.write("b/app/db", "mine again")
        self.restart(status=1)
        self.assertEqual(lost(self.release(DISCARD, "--exclude", "*.log")),
                         [["app/cache/x", "app/db", "app/uploads/"]])
        self.assert_texts({"db": "seed", "cache/kept.log": "mine"})
        self.write("b/app/own", "mine")
        self.assertEqual(lost(self.activate(DISCARD)), [["app/own"]])
        shutil.rmtree(self.live)
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        until(lambda: not self.old_trees("b"), "the old trees to go")

    def test_a_host_that_comes_after_the_sender_has_ended_discards_nothing(self):
        self.start_host()
        self.release(DISCARD)
        self.write("c/app/.env", "provisioned")
        self.assert_exits(self.receiver(self.last, "c", "--allow-replace", "--until-current"))
        self.assertCountEqual(os.listdir(self.work / "c/app"), [".env", "code"])

    def test_a_sent_directory_with_many_own_entries_moves_whole(self):
        self.start_host()
        self.write("app/uploads/inner/.gitignore", "*")
        self.release()
        for number in range(100):
            self.write(f"b/app/uploads/{number}", "")
        inode = (self.live / "uploads").stat().st_ino
        (self.work / "app/uploads/inner").chmod(0o750)
        self.release()
        self.assertEqual((self.live / "uploads").stat().st_ino, inode)
        self.assertTrue(snapshot(self.live / "uploads/inner")
                        == snapshot(self.work / "app/uploads/inner"))
        self.write("app/uploads/inner/.gitignore", "!")
        self.release()
        self.assertEqual(len(os.listdir(self.live / "uploads")), 101)
        self.verify()

    def test_an_entry_is_canopys_again_once_the_host_has_undone_its_change(self):
        self.start_host()
        for name in ("conf", "old/code"):
            self.write(f"app/{name}", "1")
        self.release()
        for name in ("conf", "old/own"):
            self.write(f"b/app/{name}", "mine")
        shutil.rmtree(self.work / "app/old")
        for text in "23":
            self.write("app/conf", text)
            self.release()
        self.write("b/app/conf", "1")
        (self.live / "old/own").unlink()
        self.release()
        self.assert_copied(self.work / "app", "b")

    def test_a_dry_run_warns_only_of_a_discard(self):
        self.write("b/app/.env", "mine")
        self.start_host()
        self.assertEqual(lost(self.release("--dry-run")), [[]])
        self.assertEqual(self.complaint, "")
        self.release("--dry-run", DISCARD)
        self.assertIn("cannot say what would be lost", self.complaint)

    def test_a_long_list_is_counted(self):
        for number in range(70):
            self.write(f"b/app/own-{number}", "")
        self.start_host()
        self.release()
        self.assertIn("and 65 more", self.complaint)
        (host,) = self.release(DISCARD)["receivers"]
        self.assertEqual((host["lost_count"], len(host["lost"])), (70, 50))

    def test_nothing_that_is_written_into_an_old_tree_is_deleted(self):
        self.start_host("1")
        for _ in range(2):
            self.release()
        (old,) = self.old_trees("b")
        (old / "upload").write_text("late")
        overwrite(old / "code", 0)
        os.utime(old / "code", (1e9, 1e9))
        self.release()
        self.see(self.host, "'app/code' cannot move")
        until((self.live / "upload").exists, "the new file to move")
        shutil.rmtree(self.live)
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        until(lambda: self.old_trees("b") == [old], "the other trees to go")
        self.assertTrue((old / "code").is_file())

    def test_withdrawing_and_deleting_frees_the_old_trees(self):
        self.start_host()
        for _ in range(3):
            self.release()
        self.assertEqual(len(self.old_trees("b")), 2)
        shutil.rmtree(self.live)
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        until(lambda: not self.old_trees("b"), "the old trees to go")

    def start_host_beside_another_user(self):
        if os.geteuid() != 0:
            self.skipTest("only root can create another user's files")
        self.start_host("1", before=["setpriv", "--bounding-set", "-all"])

    def test_the_excluded_entries_of_another_user_move_unread(self):
        self.start_host_beside_another_user()
        self.release()
        paths = [self.make(f"b/app/{name}") for name in ("uploads/private/a", "uploads/b", ".env")]
        for name in ("uploads/socket", "app.sock"):
            self.enterContext(socket.socket(socket.AF_UNIX)).bind(str(self.live / name))
            paths.append(self.live / name)
        paths += [self.live / "uploads/private", self.live / "uploads"]
        for path in paths:
            os.chown(path, 1, 0)
            path.chmod(0o770 if path.name == "uploads" else 0o600)
        before = [path.lstat()[:6] for path in paths]
        for pattern in ("/uploads", "uploads/*"):
            self.release("--exclude", pattern, "--exclude", ".env", "--exclude", "*.sock")
            self.assertEqual([path.lstat()[:6] for path in paths], before)
            self.assertEqual([path for tree in self.old_trees("b") for path in tree.glob("uploads")
                              if not path.is_symlink()], [])

    def test_a_directory_that_cannot_move_is_refused(self):
        self.start_host_beside_another_user()
        self.release()
        os.chown(self.make("b/app/cache/page").parent, 1, 1)
        before = snapshot(self.live)
        self.release(status=1)
        self.assertIn("app/cache' was not sent", self.complaint)
        self.assertTrue(snapshot(self.live) == before)


if __name__ == "__main__":
    unittest.main()
