"""Each name has one history of whole trees, which rollbacks, new hosts and `status` follow."""

import itertools
import shutil
import signal
import unittest

from file_case import FileCase
from support.waiting import until

KEEPER = ("--allow-replace", "--keep", "3")
IS_GOOD = 'grep -q good "$CANOPY_INTO/app/v"'


class HistoryCase(FileCase):
    sources = itertools.count()

    def deploy(self, files, *flags, status=0):
        source = f"source-{next(self.sources)}"
        for path, text in files.items():
            self.write(f"{source}/{path}", text)
        return self.send(*(self.work / source).iterdir(), *flags, status=status)

    def activate(self, *words, status=0):
        return self.transfer("activate", *words, status=status)

    def withdraw(self, name):
        self.canopy(self.first, "file", "withdraw", self.group, name)

    def catch_up(self, into, *flags, status=0):
        receiver = self.receiver(self.last, into, *KEEPER, "--until-current", *flags)
        self.assert_exits(receiver, status)
        return receiver.output()

    def assert_has(self, into, files):
        root = self.work / into
        paths = [path for top in root.glob("[!.]*") for path in (top, *top.rglob("*"))]
        self.assertEqual({str(path.relative_to(root)): path.read_text()
                          for path in paths if path.is_file()}, files)


class Hotfixes(HistoryCase):
    def setUp(self):
        super().setUp()
        self.release = {"app/code": "1" * 200_000, "app/conf": "1", "app/lib/x": "1"}
        self.fixed = self.release | {"app/conf": "fixed"}

    def test_new_hosts_and_a_rollback_get_the_release_with_its_hotfix(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy(self.release, "--replace", "--times")
        sent = self.deploy({"app/conf": "fixed"})
        self.assertEqual([sent[field] for field in ("files", "bytes", "done_bytes")], [1, 5, 5])
        self.catch_up("c")
        self.assert_has("c", self.fixed)
        self.assertEqual(*((self.work / into / "app/code").stat().st_mtime_ns for into in "bc"))
        self.deploy({"app/code": "2"}, "--replace")
        self.assertEqual(self.activate()["version"], sent["id"])
        self.assert_has("b", self.fixed)
        self.verify()

    def test_the_sender_may_start_before_the_hosts_that_have_the_release(self):
        first = self.receiver(self.second, "b")
        self.deploy(self.release)
        first.kill()
        self.write("app/conf", "fixed")
        sender = self.start_send(self.work / "app", "--require", "2")
        self.see(sender, "waiting for receivers")
        self.receiver(self.last, "c")
        self.receiver(self.second, "b")
        self.assert_exits(sender)
        self.assert_has("c", self.fixed)

    def test_a_plain_send_fails_without_the_previous_tree(self):
        first = self.receiver(self.second, "b", *KEEPER)
        self.deploy(self.release)
        first.kill()
        self.receiver(self.last, "c")
        for files in ({"app/conf": "fixed"}, {"app/code": "2" * 200_000, "app/conf": "2"}):
            self.deploy(files, status=1)
            self.assertIn("no running receiver has the previous version", self.complaint)
            self.assert_has("c", {})
            self.verify(status=1)
        self.receiver(self.second, "b", *KEEPER)
        self.deploy({"app/conf": "fixed"}, "--require", "2")
        self.assert_has("c", self.fixed)
        self.verify()

    def test_the_same_paths_or_a_withdrawal_need_no_host_of_the_previous_tree(self):
        for into, files in ("b", self.release), ("c", self.fixed), ("d", {"app/other": "3"}):
            if into == "d":
                self.withdraw("app")
            receiver = self.receiver(self.second, into)
            self.deploy(files)
            self.catch_up(f"late-{into}")
            self.assert_has(f"late-{into}", files)
            self.verify()
            receiver.kill()

    def test_a_hotfix_and_its_rollback_touch_nothing_else(self):
        self.receiver(self.second, "b", *KEEPER)
        first = self.deploy(self.release)["id"]
        self.write("b/app/code", "edited")
        shutil.rmtree(self.work / "b/app/lib")
        for text in "fixed", "broken":
            self.deploy({"app/conf": text})
        self.activate()
        self.assert_has("b", {"app/code": "edited", "app/conf": "fixed"})
        self.verify(status=1)
        self.activate(first)
        self.assert_has("b", {"app/code": "edited", "app/conf": "1"})

    def test_what_a_hotfix_excludes_stays_in_the_tree_after_a_rollback(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy(self.release, "--replace")
        self.deploy({"app/conf": "fixed"}, "--exclude", "lib")
        self.write("b/app/lib/x", "own")
        self.assertIn("'app/lib'", self.activate()["warnings"][0])
        self.assert_has("b", self.release | {"app/lib/x": "own"})
        self.catch_up("c")
        self.assert_has("c", self.release)
        self.deploy({"app/lib/x": "sent after all"})
        self.assertIn("new hosts may lack them", self.activate()["warnings"][0])
        self.assert_has("b", self.release | {"app/lib/x": "own"})

    def test_a_hotfix_restores_a_directory_that_was_deleted(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy(self.release, "--replace")
        shutil.rmtree(self.work / "b/app")
        self.deploy({"app/conf": "fixed"})
        self.assert_has("b", self.fixed)

    def test_a_hotfix_of_a_withdrawn_version_is_reported(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy(self.release, "--replace")
        self.withdraw(self.deploy({"app/conf": "broken"})["id"])
        self.assertIn("was withdrawn", self.deploy({"app/conf": "fixed"})["warnings"][0])
        self.catch_up("c")
        self.assert_has("c", {"app/conf": "fixed"})

    def test_a_stopped_receiver_does_not_hide_the_release(self):
        nearest = self.receiver(self.first, "a")
        self.receiver(self.second, "b")
        self.deploy(self.release, "--require", "2")
        nearest.signal(signal.SIGSTOP)
        self.addCleanup(nearest.kill)
        (warning,) = self.deploy({"app/conf": "fixed"})["warnings"]
        self.assertIn("there may be further receivers", warning)
        self.catch_up("c")
        self.assert_has("c", self.fixed)

    def test_a_file_that_is_excluded_later_is_neither_checked_nor_repaired(self):
        receiver = self.receiver(self.second, "b", *KEEPER)
        self.deploy({"app/db": "seed", "app/v": "1"})
        self.deploy({"app/v": "2"}, "--exclude", "/db")
        self.write("b/app/db", "many rows")
        self.verify()
        receiver.kill()
        (self.work / "b/app/v").unlink()
        self.catch_up("b")
        self.assert_has("b", {"app/db": "many rows", "app/v": "2"})

    def test_a_file_that_is_excluded_later_does_not_overwrite_that_of_a_new_host(self):
        self.receiver(self.second, "b", *KEEPER)
        own = {"app/db": "many rows", "app/var/a": "own"}
        for into, flags in ("c", []), ("d", ["--replace"]):
            self.deploy(dict.fromkeys((*own, "app/var/b", "app/lib/db"), "seed"), *flags)
            self.deploy({"app/v": "2"}, "--exclude", "db", "--exclude", "/var")
            for path, text in own.items():
                self.write(f"{into}/{path}", text)
            self.catch_up(into)
            self.assert_has(into, own | {"app/v": "2", "app/lib/db": "seed"})

    def test_a_file_that_is_excluded_later_stays_through_a_replacement(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy({"app/db": "seed"})
        self.deploy({"app/v": "2"}, "--exclude", "/db")
        self.write("b/app/db", "many rows")
        self.deploy({"app/v": "3"}, "--replace")
        self.activate()
        self.assert_has("b", {"app/db": "many rows", "app/v": "2"})

    def test_a_hotfix_of_a_file_that_the_release_excludes_can_be_undone(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy({"app/v": "1"}, "--replace", "--exclude", "/local")
        self.deploy({"app/local/env": "good", "app/local/db": "seed"})
        self.write("b/app/local/db", "many rows")
        self.deploy({"app/local/env": "bad"})
        for text in "good", "bad":
            self.activate()
            self.assert_has("b", {"app/v": "1", "app/local/env": text, "app/local/db": "many rows"})

    def test_a_host_that_missed_a_replacement_catches_up_with_it(self):
        self.receiver(self.second, "b", *KEEPER)
        self.deploy({"app/old": "0", "app/code/inner": "0"})
        self.catch_up("c")
        self.write("c/app/uploads/a", "own")
        self.deploy(self.release, "--replace", "--exclude", "/uploads")
        self.deploy({"app/conf": "fixed"})
        self.catch_up("c")
        self.assert_has("c", self.fixed | {"app/uploads/a": "own"})

    def test_a_host_that_refuses_replacements_is_not_current(self):
        self.receiver(self.second, "b", *KEEPER)
        self.receiver(self.last, "c")
        self.deploy({"app/old": "0"}, "--require", "2")
        self.deploy(self.release, "--replace", "--require", "2", status=1)
        self.assertIn("lacks --allow-replace",
                      self.deploy(self.fixed, "--require", "2")["warnings"][0])
        self.assert_has("c", self.fixed | {"app/old": "0"})
        self.verify(status=1)

    def test_a_deleted_file_is_named_with_a_remedy_and_never_returns(self):
        receiver = self.receiver(self.second, "b", *KEEPER)
        self.deploy({"model/w-1": "1"})
        self.deploy({"model/w-2": "2"})
        (self.work / "b/model/w-1").unlink()
        advice = "'model/w-1' is missing.* withdraw the name"
        self.assertRegex(str(self.verify(status=1)), advice)
        receiver.kill()
        self.assertRegex(self.catch_up("b", status=1), advice)
        self.receiver(self.second, "b", *KEEPER)
        self.assertRegex(self.deploy({"model/w-2": "3"})["warnings"][0], advice)
        self.assert_has("b", {"model/w-2": "3"})
        self.withdraw("model")
        self.deploy({"model/w-2": "3"})
        self.catch_up("c")
        self.assert_has("c", {"model/w-2": "3"})
        self.verify()

    def test_files_that_every_host_has_deleted_do_not_hold_up_later_ones(self):
        self.receiver(self.second, "b")
        self.deploy({"inbox/1": "1"})
        (self.work / "b/inbox/1").unlink()
        self.deploy({"inbox/2": "2"})
        self.assertIn("'inbox/1' is missing", self.catch_up("c", status=1))
        self.assert_has("c", {"inbox/2": "2"})


class SeveralNames(HistoryCase):
    def setUp(self):
        super().setUp()
        self.keeper = self.receiver(self.second, "b", *KEEPER)

    def test_a_name_goes_back_alone_whatever_it_was_sent_with(self):
        self.deploy({"app/v": "1"}, "--replace")
        for version in "23":
            self.deploy({"app/v": version * 70_000, "conf/v": version}, "--replace")
        for version in "4567":
            self.deploy({"app/v": "4", "conf/v": version}, "--replace")
        self.deploy({"app/v": "4"}, "--replace")
        self.activate("app")
        self.assert_has("b", {"app/v": "3" * 70_000, "conf/v": "7"})

    def test_undoing_a_transfer_gives_each_name_its_own_previous_tree(self):
        self.deploy({"app/v": "1"}, "--replace")
        self.deploy({"conf/v": "1"})
        self.write("b/conf/own", "own")
        self.deploy({"app/new": "2", "conf/v": "2"})
        self.activate()
        self.assert_has("b", {"app/v": "1", "conf/v": "1", "conf/own": "own"})

    def test_a_new_host_installs_no_obsolete_version(self):
        self.deploy({"app/v": "1", "conf/v": "1"}, "--replace")
        self.deploy({"app/v": "2"}, "--replace", "--exclude", "/uploads")
        self.write("c/app/uploads/a", "own")
        self.catch_up("c")
        self.assert_has("c", {"app/v": "2", "conf/v": "1", "app/uploads/a": "own"})

    def test_a_new_host_runs_no_command_before_it_has_every_name(self):
        self.deploy({"conf/v": "1"})
        self.deploy({"app/large": "x" * (20 << 20)})
        needs_both = 'cd "$CANOPY_INTO" && test -e conf/v -a -e app/large && echo ran'
        self.assertEqual(self.catch_up("c", "--exec", needs_both).count("ran\n"), 2)

    def test_many_other_names_displace_neither_a_name_nor_its_versions(self):
        for version in "12":
            self.deploy({"app/v": version}, "--replace")
        days = {f"day-{number}": "x" for number in range(40)}
        for day in days:
            self.deploy({day: "x"})
        self.catch_up("c")
        self.assert_has("c", days | {"app/v": "2"})
        self.activate("app")
        self.assert_has("b", days | {"app/v": "1"})

    def test_a_host_is_not_current_with_an_older_version_of_a_withdrawn_name(self):
        self.deploy({"app/v": "1"})
        self.catch_up("c")
        self.deploy({"app/v": "2", "conf": "x"})
        self.withdraw("app")
        self.catch_up("new")
        self.assert_has("new", {"conf": "x"})
        self.verify()
        self.see(self.receiver(self.last, "c"), "received")
        self.assertIn("older than the version that was withdrawn", str(self.verify(status=1)))
        shutil.rmtree(self.work / "c/app")
        self.verify()

    def test_a_host_stays_outdated_when_it_gets_the_rest_of_a_withdrawn_names_transfer(self):
        self.deploy({"app/v": "1", "conf/v": "1"})
        self.catch_up("c")
        self.deploy({"app/v": "2", "conf/v": "2"})
        self.withdraw("conf")
        for _ in range(2):
            receiver = self.receiver(self.last, "c")
            until(lambda: [each["state"] for transfer in self.status()["transfers"]
                           for each in transfer["receivers"]] == ["complete", "failed"],
                  "the host to have only the later transfer, and to be outdated")
            self.assertIn("older than the version that was withdrawn", str(self.verify(status=1)))
            receiver.kill()

    def test_a_restart_does_not_bring_back_an_older_version_of_a_withdrawn_name(self):
        self.deploy({"conf/v": "1", "docs/v": "1"})
        self.deploy({"app/v": "2", "conf/v": "2"})
        self.withdraw("conf")
        shutil.rmtree(self.work / "b/conf")
        self.deploy({"app/v": "3"})
        self.keeper.kill()
        self.catch_up("b")
        self.assert_has("b", {"app/v": "3", "docs/v": "1"})

    def test_withdrawing_and_deleting_frees_the_kept_versions(self):
        self.deploy({"model/weights": "1" * 100_000, "conf": "stays"}, "--replace")
        self.deploy({"model/weights": "2" * 100_000}, "--replace")
        shutil.rmtree(self.work / "b/model")
        self.withdraw("model")
        until(lambda: not self.output_of(["sh", "-c", 'find "$0" -size +90k; true',
                                          self.work / "b"]), "the space to be freed")

    def test_a_missing_directory_is_not_current_without_repairs(self):
        self.deploy({"app/v": "1"})
        self.catch_up("c")
        shutil.rmtree(self.work / "c/app")
        self.assertIn("'app' is missing", self.catch_up("c", "--no-repair", status=1))


class Recovery(HistoryCase):
    def test_a_changed_mode_fails_the_verification_until_the_next_send(self):
        self.receiver(self.second, "b")
        self.receiver(self.last, "c", "--no-perms")
        self.deploy({"app/run": "1"}, "--require", "2")
        for into in "bc":
            (self.work / into / "app/run").chmod(0o777)
        self.assertIn("'app/run' has the mode 777", str(self.verify(status=1)))
        self.deploy({"app/run": "1"}, "--require", "2")
        self.verify()

    def test_a_failed_rollback_keeps_its_target(self):
        self.receiver(self.second, "b", *KEEPER, "--exec", f"test ! -e {self.work}/trouble")
        for version in "good", "bad":
            self.deploy({"app/v": version}, "--replace", "--wait-exec")
        self.write("trouble", "")
        for words in [], ["app"]:
            self.activate(*words, "--wait-exec", status=1)
            self.assert_has("b", {"app/v": "good"})
        (self.work / "trouble").unlink()
        for version in "good", "bad":
            self.activate("--wait-exec")
            self.assert_has("b", {"app/v": version})

    def test_a_second_attempt_brings_the_same_tree_as_the_first(self):
        self.receiver(self.second, "b", *KEEPER, "--exec", "false")
        self.deploy({"app/v": "1", "app/conf": "1"}, "--replace")
        self.deploy({"app/v": "2"}, "--exclude", "conf")
        self.deploy({"app/v": "3", "app/conf": "3"}, "--replace")
        for into in "cd":
            self.activate("--wait-exec", status=1)
            self.catch_up(into)
            self.assert_has(into, {"app/v": "2", "app/conf": "1"})

    def test_the_last_version_whose_command_succeeded_stays_kept(self):
        self.receiver(self.second, "b", *KEEPER, "--exec", IS_GOOD)
        good = self.deploy({"app/v": "good"}, "--replace", "--wait-exec")["id"]
        for number in range(5):
            self.deploy({"app/v": f"bad {number}"}, "--replace", "--wait-exec", status=1)
        self.assertEqual([each["id"] for each in self.status()["versions"]][2:], [good])
        self.activate(good, "--wait-exec")
        self.assert_has("b", {"app/v": "good"})


if __name__ == "__main__":
    unittest.main()
