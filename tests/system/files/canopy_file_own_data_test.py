"""A transfer names and saves what hosts lose that was never sent, and going back restores it."""

import os
import shutil
import socket
import sqlite3
import unittest

from file_case import FileCase, snapshot
from support.waiting import until

EXCLUDE = ("--exclude", "/uploads")


def lost(result):
    return [each.get("lost", []) for each in result["receivers"]]


class OwnData(FileCase):
    def start_host(self, keep="3", before=()):
        self.live = self.work / "b/app"
        self.host = self.receiver(self.second, "b", "--allow-replace", "--keep", keep,
                                  before=before)

    def release(self, *flags):
        return self.send(self.make("app/code", 100).parent, "--replace", *flags)

    def activate(self, *words, status=0):
        return self.ask(self.first, "file", "activate", self.group, *words, status=status)

    def saved(self):
        return sorted(name for tree in self.old_trees("b") for _, _, names in os.walk(tree)
                      for name in names)

    def saved_texts(self, path):
        return sorted((tree / path).read_text() for tree in self.old_trees("b")
                      if (tree / path).is_file())

    def test_a_file_that_is_written_into_an_old_tree_is_saved(self):
        self.start_host("1")
        for _ in range(2):
            self.release()
        (old,) = self.old_trees("b")
        (old / "upload").write_text("late")
        self.release()
        self.see(self.host, "such as 'app/upload'")
        self.assertEqual(os.listdir(old), ["upload"])

    def test_a_database_is_not_overwritten_under_its_journal(self):
        self.start_host()
        self.send(self.make("app/data", 0).parent)
        database = sqlite3.connect(self.live / "data")
        self.addCleanup(database.close)
        database.executescript("pragma journal_mode=wal; create table t(x)")
        before = snapshot(self.live)
        self.send(self.work / "app", status=1)
        self.assertIn("changes in 'data-wal'", self.complaint)
        self.host.kill()
        self.assert_exits(self.receiver(self.second, "b", "--until-current"), 1)
        self.assertEqual(snapshot(self.live), before)

    def test_a_hotfix_of_the_original_directories_replaces_nothing_on_a_new_host(self):
        self.start_host()
        for host in "bc":
            self.write(f"{host}/app/own", host)
        self.release()
        self.activate()
        self.send(self.make("hotfix/app/fix").parent)
        self.assert_exits(self.receiver(self.last, "c", "--allow-replace", "--until-current"))
        self.assertCountEqual(os.listdir(self.work / "c/app"), ["fix", "own"])

    def test_a_forgotten_exclude_is_foreseen_named_and_undone(self):
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace")
        obsolete = self.make("app/obsolete", 1)
        self.assertEqual(lost(self.release(*EXCLUDE, "--require", "2")), [[], []])
        self.write("b/app/uploads/a.jpg", "a")
        before = snapshot(self.live)
        obsolete.unlink()
        self.assertEqual(lost(self.release("--dry-run", *EXCLUDE)), [[], []])
        self.assertEqual(lost(self.release("--dry-run")), [["app/uploads/"], []])
        self.assertIn("would lose what was never sent: app/uploads/", self.complaint)
        self.assertEqual(snapshot(self.live), before)
        self.assertEqual(lost(self.release("--require", "2")), [["app/uploads/"], []])
        self.assertIn("lost what was never sent: app/uploads/", self.complaint)
        self.assert_copied(self.work / "app", "b")
        self.assertEqual(lost(self.activate()), [[], []])
        self.assertEqual(snapshot(self.live), before)

    def test_a_release_that_changes_only_the_excludes_can_be_undone(self):
        self.start_host()
        self.release(*EXCLUDE)
        self.write("b/app/uploads/a.jpg", "a")
        before = snapshot(self.live)
        self.assertEqual(lost(self.send(self.work / "app", "--replace")), [["app/uploads/"]])
        self.activate()
        self.assertEqual(snapshot(self.live), before)

    def test_restored_entries_join_newer_ones_and_overwrite_none(self):
        self.start_host()
        self.release(*EXCLUDE)
        for name in ("old", "db", "db-wal"):
            self.write(f"b/app/uploads/{name}", "old")
        self.release()
        for name in ("new", "db"):
            self.write(f"b/app/uploads/{name}", "new")
        self.assertEqual(lost(self.activate()), [["app/uploads/db", "app/uploads/db-wal"]])
        self.assertEqual({path.name: path.read_text() for path in self.live.glob("uploads/*")},
                         {"old": "old", "new": "new", "db": "new"})
        self.assertLessEqual({"db", "db-wal"}, set(self.saved()))

    def test_an_overwritten_file_returns_and_stays_through_further_activations(self):
        self.start_host("4")
        versions = [self.release()["id"] for _ in range(2)]
        self.write("b/app/.env", "the host's")
        self.write("app/.env", "a mistake!")
        for flags in (["--dry-run"], []):
            self.assertEqual(lost(self.release(*flags)), [["app/.env"]])
        self.release()
        for version in (versions[1], versions[1], versions[0]):
            self.assertEqual(lost(self.activate(version)), [[]])
            self.assertEqual((self.live / ".env").read_text(), "the host's")

    def test_the_hosts_database_returns_in_place_of_one_that_was_sent_by_mistake(self):
        self.start_host()
        self.release(*EXCLUDE)
        self.write("b/app/uploads/db", "real")
        self.write("app/uploads/db", "test")
        for written in ([], ["app/uploads/db", "app/uploads/db-wal"]):
            self.assertEqual(lost(self.release()), [["app/uploads/db"]])
            self.assertIn("in .canopy-files-old-*", self.complaint)
            for path in written:
                self.write(f"b/{path}", "used")
                self.write("b/app/uploads/new", "new")
            self.assertEqual(lost(self.activate()), [written])
            self.assertEqual((self.live / "uploads/db").read_text(), "real")
        self.assertEqual(sorted(os.listdir(self.live / "uploads")), ["db", "new"])
        self.assertIn("used", self.saved_texts("uploads/db"))

    def test_own_files_that_a_plain_send_overwrites_are_named_and_return(self):
        self.start_host()
        self.release("--exclude", ".env")
        for name in (".env", "etc/own", "etc/other", "same"):
            self.write(f"b/app/{name}", "mine")
        for name, text in ((".env", "sent"), ("etc/own", "sent"), ("same", "mine")):
            self.write(f"app/{name}", text)
        for flags in (["--dry-run"], []):
            self.assertEqual(lost(self.send(self.work / "app", *flags)),
                             [["app/.env", "app/etc/own"]])
        self.assertEqual(self.saved(), [".env", "own"])
        self.activate()
        for name in (".env", "etc/own"):
            self.assertEqual((self.live / name).read_text(), "mine")

    def test_a_plain_send_saves_sent_files_that_the_host_has_changed(self):
        self.receiver(self.second, "b")
        for name, below in (("app", "/db"), ("single", "")):
            self.write(name + below, "seed")
            self.send(self.work / name)
            self.write(f"b/{name}{below}", "used")
            for flags in (["--dry-run"], []):
                self.assertEqual(lost(self.send(self.work / name, *flags)), [[name + below]])
            self.assertEqual(self.saved_texts(below[1:]), ["used"])

    def test_changed_files_are_saved_and_displace_no_own_ones(self):
        self.start_host("1")
        self.write("app/db", "seed")
        self.release()
        self.write("b/app/own", "mine")
        self.release()
        texts = [f"{number:04}" for number in range(11)]
        for text in texts:
            self.write("b/app/db", text)
            self.assertEqual(lost(self.release()), [["app/db"]])
        until(lambda: self.saved().count("db") == 10, "the oldest copy to go")
        self.assertEqual(self.saved_texts("db"), texts[1:])
        self.assertEqual(self.saved_texts("own"), ["mine"])

    def test_a_host_that_has_missed_the_undone_release_keeps_its_own_files(self):
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace", "--keep", "3")
        self.release("--require", "2")
        self.write("b/app/own", "mine")
        self.host.process.terminate()
        self.host.process.wait()
        self.release()
        self.activate()
        self.start_host()
        self.see(self.host, "received")
        self.assertEqual((self.live / "own").read_text(), "mine")

    def test_a_journal_never_joins_another_database(self):
        self.start_host()
        self.write("app/db", "seed")
        self.release()
        for name in ("db", "db-wal"):
            self.write(f"b/app/{name}", "used")
        self.assertEqual(lost(self.release()), [["app/db", "app/db-wal"]])
        self.activate()
        self.assertFalse((self.live / "db-wal").exists())
        self.write("app/db-wal", "test")
        self.release("--exclude", "db")
        self.assertFalse((self.live / "db-wal").exists())

    def test_the_first_replacement_of_a_directory_is_foreseen_and_undone(self):
        for name in (".env", "code", "lib/same", "lib/a.log", "uploads/a.jpg"):
            self.write(f"b/app/{name}", name)
        self.write("app/lib/same", "lib/same")
        self.start_host()
        original = snapshot(self.live)
        for flags in (["--dry-run"], []):
            result = self.release(*EXCLUDE, "--exclude", "*.log", *flags)
            self.assertEqual(lost(result), [["app/.env", "app/code"]])
        released = snapshot(self.live)
        for wanted in (original, released, original):
            self.activate()
            self.assertEqual(snapshot(self.live), wanted)

    def test_a_host_without_an_original_refuses_to_go_back_to_it(self):
        self.write("b/app/.env", "mine")
        self.start_host()
        self.receiver(self.last, "c", "--allow-replace")
        self.release("--require", "2")
        for _ in range(2):
            self.activate("--require", "2", status=1)
            self.assertIn("has saved no directory 'app'", self.complaint)
            self.assert_copied(self.work / "app", "c")
            self.assertEqual(os.listdir(self.live), [".env"])

    def test_a_long_list_is_counted(self):
        for number in range(70):
            self.write(f"b/app/own-{number}", "")
        self.start_host()
        for flags in (["--dry-run"], []):
            (host,) = self.release(*flags)["receivers"]
            self.assertEqual((host["lost_count"], len(host["lost"])), (70, 50))
            self.assertIn("and 20 more", self.complaint)

    def test_a_peer_that_may_not_join_learns_no_paths(self):
        self.canopy(self.second, "create", self.group, "--allow-join", f"peer:{self.second.name}")
        self.write("b/app/.env", "mine")
        self.start_host()
        self.assertEqual(lost(self.release("--dry-run")), [])
        self.assertIn("not all hosts have said", self.complaint)

    def test_only_ten_later_losses_erase_what_was_saved(self):
        self.start_host("1")
        self.release()
        names = [f"own-{number:02}" for number in range(11)]
        for name in names:
            self.assertNotIn("deleting", self.host.output())
            self.write(f"b/app/{name}", "")
            self.release()
        self.see(self.host, "such as 'app/own-00', because ten later")
        for _ in range(2):
            self.release()
        until(lambda: self.saved() == ["code", *names[1:]], "only the own files to stay")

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

    def test_a_failed_removal_is_reported(self):
        self.start_host_beside_another_user()
        self.release()
        os.chown(self.make("b/app/cache/page").parent, 1, 1)
        self.assertEqual(lost(self.release()), [["app/cache/"]])
        self.see(self.host, "such as 'app/cache/'); they stay in")
        shutil.rmtree(self.live)
        self.canopy(self.first, "file", "withdraw", self.group, "app")
        self.see(self.host, "is not removed")


if __name__ == "__main__":
    unittest.main()
