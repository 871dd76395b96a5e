"""Files that a program writes into a tree after `--replace` has swapped it out."""

import os
import pathlib
import shlex
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from file_case import FileCase
from support.waiting import until


def texts(folder):
    return {str(path.relative_to(folder)): path.read_text()
            for path in folder.rglob("*") if path.is_file() and path.name != "code"}


class LateFiles(FileCase):
    def release(self):
        self.send(self.make("app/lib/code").parent.parent,
                  "--replace", "--exclude", "/data/", "--exclude", "*.log")

    def replace_under_a_program(self, *flags, before=()):
        """Returns the working directory of a program that started before the latest release."""
        self.process = self.receiver(self.second, "b", "--allow-replace", *flags, before=before)
        self.live = self.work / "b/app"
        self.release()
        for name in ("a.log", "data/state"):
            self.write(f"b/app/{name}", "early")
        directory = os.open(self.live, os.O_DIRECTORY)
        self.addCleanup(os.close, directory)
        self.release()
        old = pathlib.Path(f"/proc/self/fd/{directory}").resolve()
        until((old / "a.log").is_symlink, "the link to the new file")
        return old

    def release_until_removed(self, old, times=1):
        for _ in range(times):
            self.release()
        until(lambda: not old.exists(), "the old tree to be removed")

    def set_aside(self):
        return [path.read_text() for path in self.work.glob("b/.canopy-files/*/replaced/*")]

    def test_new_files_reach_the_installed_tree(self):
        old = self.replace_under_a_program()
        (old / "data/new").mkdir(0o750)
        for name in ("b.log", "lib/c.log", "data/new/upload"):
            (old / name).write_text("late")
        self.release_until_removed(old)
        self.assertEqual(texts(self.live), {
            "a.log": "early", "data/state": "early",
            "b.log": "late", "lib/c.log": "late", "data/new/upload": "late"})
        self.assertEqual((self.live / "data/new").stat().st_mode & 0o777, 0o750)
        self.see(self.process, "(2 in all")

    def test_what_was_deleted_or_replaced_in_the_installed_tree_does_not_return(self):
        old = self.replace_under_a_program()
        (self.live / "a.log").unlink()
        (self.live / "data/state").unlink()
        (self.live / "data/state").write_text("newer")
        self.release_until_removed(old)
        self.assertEqual(texts(self.live), {"data/state": "newer"})
        self.assertEqual(self.set_aside(), [])

    def test_a_file_whose_name_is_taken_stays_in_the_old_tree(self):
        old = self.replace_under_a_program()
        (old / "a.log").unlink()
        (old / "a.log").write_text("late")
        self.release()
        self.see(self.process, "cannot move to the installed tree")
        self.assertEqual((self.live / "a.log").read_text(), "early")
        self.assertEqual((old / "a.log").read_text(), "late")
        self.assertFalse((old / "lib").exists())

    def test_a_directory_that_a_program_creates_again_is_merged(self):
        old = self.replace_under_a_program()
        (old / "data").unlink()
        self.write(old / "data/upload", "late")
        self.release_until_removed(old)
        self.assertEqual(texts(self.live / "data"), {"state": "early", "upload": "late"})

    def test_nothing_is_saved_through_a_link(self):
        old = self.replace_under_a_program()
        (self.live / "data").rename(self.work / "outside")
        (self.live / "data").symlink_to(self.work / "outside")
        (old / "data").unlink()
        self.write(old / "data/upload", "late")
        self.process.wait_or_kill(0)
        self.assert_exits(self.receiver(self.second, "b", "--allow-replace", "--until-current"))
        self.assertEqual(os.listdir(self.work / "outside"), ["state"])
        self.assertEqual(texts(old / "data"), {"upload": "late"})

    def test_files_written_while_the_receiver_is_down_are_saved(self):
        old = self.replace_under_a_program()
        self.process.wait_or_kill(0)
        (old / "b.log").write_text("late")
        self.receiver(self.second, "b", "--allow-replace")
        self.release_until_removed(old)
        self.assertEqual((self.live / "b.log").read_text(), "late")

    def test_a_kept_tree_gives_each_file_once(self):
        old = self.replace_under_a_program("--keep", "3")
        (old / "b.log").write_text("late")
        self.release()
        self.see(self.process, "app/b.log")
        self.assertTrue((old / "b.log").samefile(self.live / "b.log"))
        (self.live / "b.log").unlink()
        (old / "c.log").write_text("later")
        self.release_until_removed(old, times=2)
        self.assertEqual(texts(self.live),
                         {"a.log": "early", "data/state": "early", "c.log": "later"})

    def test_a_receiver_that_ends_saves_the_files_and_warns(self):
        (self.work / "b/app").mkdir(parents=True)
        trees = shlex.quote(str(self.work / "b")) + "/.canopy-files-old-*"
        process = self.receiver(self.second, "b", "--allow-replace", "--count", "1",
                                "--exec", f"cd {trees} && printf late > b.log")
        self.release()
        self.assert_exits(process)
        self.assertEqual(texts(self.work / "b/app"), {"b.log": "late"})
        self.assertIn("app/b.log", process.output())

    def write_during_removal(self, write):
        """Calls `write` until its directory is gone, and returns the numbers that it wrote."""
        old = self.replace_under_a_program()
        # These are deleted first, which leaves time between the search and the other deletions.
        for number in range(5000):
            os.link(old / "lib/code", old / f"cache-{number}")

        def keep_writing():
            for number in range(30000):
                try:
                    write(old, str(number))
                except FileNotFoundError:
                    return list(map(str, range(number)))
                time.sleep(0.002)
            self.fail("the old tree was not removed")

        with ThreadPoolExecutor() as pool:
            written = pool.submit(keep_writing)
            self.release_until_removed(old)
        self.assertTrue(written.result())
        return written.result()

    def test_files_created_while_the_tree_is_removed_are_saved(self):
        written = self.write_during_removal(
            lambda old, text: (old / f"lib/{text}.log").write_text(text))
        self.assertEqual(texts(self.live / "lib"), {f"{text}.log": text for text in written})

    def test_a_file_replaced_while_the_tree_is_removed_keeps_its_last_version(self):
        def replace_state(old, text):
            (self.work / "draft").write_text(text)
            (self.work / "draft").rename(old / "data/state")

        written = self.write_during_removal(replace_state)
        self.assertEqual((self.live / "data/state").read_text(), written[-1])

    def test_an_interrupted_removal_loses_nothing(self):
        old = self.replace_under_a_program()
        self.process.wait_or_kill(0)
        next(self.work.glob("b/.canopy-files/*")).joinpath("held").write_text("late")
        self.receiver(self.second, "b", "--allow-replace")
        self.release_until_removed(old)
        self.assertEqual(self.set_aside(), ["late"])

    def test_a_tree_that_cannot_be_searched_stays(self):
        plain = ["setpriv", "--bounding-set", "-all"] if os.geteuid() == 0 else []
        old = self.replace_under_a_program(before=plain)
        (old / "lib/c.log").write_text("late")
        (old / "lib").chmod(0)
        (old / "b.log").write_text("late")
        self.release()
        self.see(self.process, "is not removed")
        (old / "lib").chmod(0o755)
        self.release_until_removed(old)
        self.assertEqual((self.live / "lib/c.log").read_text(), "late")
        self.assertEqual((self.live / "b.log").read_text(), "late")


if __name__ == "__main__":
    unittest.main()
