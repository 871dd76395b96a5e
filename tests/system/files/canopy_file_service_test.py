"""Services keep writing their data while `--replace` swaps their directory."""

import collections
import contextlib
import itertools
import multiprocessing
import os
import pathlib
import sqlite3
import time
import unittest
from concurrent.futures import ProcessPoolExecutor

from file_case import FileCase
from harness.full_run import FULL
from support.waiting import until

RELEASES = 100 if FULL else 5
EXCLUDES = ("--exclude=/data", "--exclude=*.sqlite*", "--exclude=*.log", "--exclude=state*")
DATABASES = {"data/plain": "delete", "data/wal": "wal",
             "plain.sqlite": "delete", "lib/wal.sqlite": "wal"}


def query(path, statement):
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute("pragma synchronous = off")
        return [row[0] for row in database.execute(statement)]


def insert(path, text):
    query(path, f"insert into rows values ('{text}')")


def upload(path, text):
    path.mkdir(parents=True, exist_ok=True)
    (path / text).touch()


def append(path, text):
    with path.open("a") as file:
        file.write(text + "\n")


def serve(write, path, name, stop):
    """Returns the texts of the successful writes, and the number of failures."""
    written = []
    for number in itertools.count():
        if stop.exists():
            return written, number - len(written)
        with contextlib.suppress(OSError, sqlite3.OperationalError):
            write(path, f"{name}-{number}")
            written.append(f"{name}-{number}")
        time.sleep(0.002)


class Services(FileCase):
    excludes = EXCLUDES

    def setUp(self):
        super().setUp()
        self.live = self.work / "b/app"
        self.host = self.receiver(self.second, "b", "--allow-replace")
        self.release()

    def next_version(self):
        return self.make("app/lib/code", 100).parent.parent

    def release(self):
        self.send(self.next_version(), "--replace", *self.excludes)

    def test_every_successful_write_survives_the_releases(self):
        for number in range(2000 if FULL else 200):
            self.write(f"b/app/data/{number}", "")
        for name, mode in DATABASES.items():
            query(self.live / name, f"pragma journal_mode = {mode}")
            query(self.live / name, "create table rows (text)")
        self.write("b/app/a.log", "")
        services = [*2 * [(insert, name) for name in DATABASES],
                    (upload, "data/uploads"), (append, "a.log")]
        stop = self.work / "stop"
        with ProcessPoolExecutor(len(services), multiprocessing.get_context("fork")) as pool:
            running = [pool.submit(serve, write, self.live / name, number, stop)
                       for number, (write, name) in enumerate(services)]
            try:
                for _ in range(RELEASES):
                    self.release()
            finally:
                stop.touch()
        found = {name: query(self.live / name, "select * from rows") for name in DATABASES}
        found["data/uploads"] = os.listdir(self.live / "data/uploads")
        found["a.log"] = (self.live / "a.log").read_text().split()
        counts = collections.Counter()
        for (_, name), service in zip(services, running):
            written, failures = service.result()
            counts.update({name: len(written), f"{name} failed": failures})
            self.assertEqual(set(written) - set(found[name]), set(), self.host.output())
        self.assertTrue(all(counts[name] for name in found), counts)
        for name in DATABASES:
            self.assertEqual(query(self.live / name, "pragma integrity_check"), ["ok"])
        print(dict(counts))

    def test_a_service_in_the_old_tree_reaches_its_neighbours_and_its_data(self):
        for name in ("orders.log", "app/lib/a.log", "app/data/b"):
            self.write(f"b/{name}", "before\n")
        directory = os.open(self.live, os.O_DIRECTORY)
        self.addCleanup(os.close, directory)
        old = pathlib.Path(f"/proc/self/fd/{directory}")
        self.release()
        until((old / "lib/a.log").is_symlink, "the link to the new file")
        self.assertEqual(old.resolve().parent, self.live.parent)
        self.assertEqual(old.stat().st_mode, self.live.stat().st_mode)
        for name in ("../orders.log", "lib/a.log", "data/b"):
            append(old / name, "after")
            self.assertEqual((self.live / name).read_text(), "before\nafter\n")

    def test_a_database_keeps_the_journals_that_no_pattern_names(self):
        for name in ("a.db", "a.db-wal"):
            self.write(f"b/app/{name}", name)
        self.send(self.next_version(), "--replace", "--exclude=*.db")
        self.assertCountEqual(os.listdir(self.live), ["a.db", "a.db-wal", "lib"])

    def kill_during_a_release(self, renames):
        """Returns the sender, once the receiver has died before that rename or has ended."""
        self.host.wait_or_kill(0)
        self.host = self.receiver(self.second, "b", "--allow-replace", "--count", "1",
                                  before=self.with_faults(f"KILL_AT_RENAME={renames}"))
        sender = self.start_send(self.next_version(), "--replace", *self.excludes)
        until(lambda: not self.host.is_running(), "the receiver to end")
        return sender

    def test_no_write_is_lost_wherever_the_receiver_is_killed(self):
        expected = {"data/rows": "", "lib/a.log": "", "state": ""}
        for name in expected:
            self.write(f"b/app/{name}", "")
        for renames in itertools.count(1):
            sender = self.kill_during_a_release(renames)
            if self.host.process.returncode == 0:
                break
            self.assertTrue((self.live / "lib/code").is_file())
            self.assertTrue((self.live / "data/rows").is_file())
            for name in expected:
                with contextlib.suppress(IsADirectoryError):
                    append(self.live / name, str(renames))
                    expected[name] += f"{renames}\n"
            rotated = (self.live / "lib/a.log").rename(self.live / "rotated.log")
            self.assert_exits(self.receiver(self.second, "b", "--allow-replace", "--until-current"))
            self.assert_exits(sender)
            rotated.rename(self.live / "lib/a.log")
            self.assertEqual({name: (self.live / name).read_text() for name in expected}, expected)
            self.assertCountEqual(os.listdir(self.live), ["data", "lib", "state"])
            self.assertEqual(self.old_trees("b"), [])
        self.assertGreater(renames, 10)


class ServicesWithoutExcludes(Services):
    excludes = ()


if __name__ == "__main__":
    unittest.main()
