#!/usr/bin/env python3
"""Random versions of a tree are sent with --replace to receivers that are killed at random.

CANOPY_SEED chooses another seed.
"""

import os
import random
import shutil
import stat
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from lib.daemon_case import eventually
from lib.file_case import BLOCK, FileCase, snapshot

VERSIONS = 200
KEEP = 3
HOSTS = ("b", "c")
NAMES = ("a", "b", "c", "d e", "é")


def snapshot_at(directory):
    """Like snapshot(), but only with openat() and its kin."""
    found = {}
    for name in os.listdir(directory):
        mode = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
        if stat.S_ISLNK(mode):
            found[name] = os.readlink(name, dir_fd=directory)
            continue
        entry = os.open(name, os.O_RDONLY, dir_fd=directory)
        try:
            found[name] = (snapshot_at(entry) if stat.S_ISDIR(mode)
                           else (mode, os.read(entry, 100 * BLOCK)))
        finally:
            os.close(entry)
    return os.fstat(directory).st_mode, found


def mutate(tree, chance):
    directories = [tree, *sorted(path for path in tree.rglob("*")
                                 if path.is_dir() and not path.is_symlink())]
    path = chance.choice(directories) / chance.choice(NAMES)
    kind = chance.choice(("file", "file", "edit", "edit", "move", "directory", "link", "nothing"))
    is_file = path.is_file() and not path.is_symlink()
    if is_file and kind == "edit":
        data, place = path.read_bytes(), chance.randrange(path.stat().st_size + 1)
        path.chmod(0o644)
        path.write_bytes(data[:place] + chance.randbytes(3) + data[place + chance.randrange(5):])
    elif is_file and kind == "move":
        path.rename(tree / f"moved-{chance.randrange(3)}")
    elif path.is_dir() and not path.is_symlink() and chance.random() < 0.6:
        path.chmod(chance.choice((0o755, 0o750)))
    else:
        shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink(True)
        if kind == "directory":
            path.mkdir()
        elif kind == "link":
            path.symlink_to(chance.choice(("nothing", "version")))
        elif kind != "nothing":
            path.write_bytes(chance.randbytes(chance.choice((0, 9, BLOCK, 4 * BLOCK + 1))))
            path.chmod(chance.choice((0o644, 0o755, 0o444)))


class RandomVersions(FileCase):
    def start_host(self, into):
        """It dies before a random one of its changes to the disk."""
        faults = self.with_faults(f"KILL_AT={self.chance.randrange(1, 600)}")
        self.hosts[into] = self.start(into, [*faults, *self.second.client(
            "file", "receive", self.group, "--into", self.work / into, "--allow-replace",
            "--keep", str(KEEP))])

    def keep_hosts_running(self):
        for into, host in self.hosts.items():
            if not host.is_running():
                self.assertEqual(host.process.returncode, -9, host.output())
                self.kills += 1
                self.start_host(into)

    def read_all_the_time(self, ended):
        reads = 0
        while not ended.wait(0.002):
            into = HOSTS[reads % len(HOSTS)]
            oldest = len(self.versions) - 2
            directory = os.open(self.work / into / "app", os.O_DIRECTORY)
            try:
                found = snapshot_at(directory)
            except OSError as error:
                found = error
            os.close(directory)
            if len(self.versions) - oldest <= KEEP:
                self.assertTrue(found in self.versions[max(oldest, 0):], f"{into} after {oldest}")
                reads += 1
        return reads

    def deploy(self, tree):
        for _ in range(self.chance.randrange(1, 7)):
            mutate(tree, self.chance)
        (tree / "version").write_text(str(len(self.versions)))
        subprocess.run(["rsync", "-rlp", "--delete", "--ignore-times", tree, self.work / "rsync"],
                       check=True)
        self.versions.append(snapshot(self.work / "rsync/app"))
        sender = self.start_send(tree, "--replace", "--require", str(len(HOSTS)))
        eventually(lambda: self.keep_hosts_running() or not sender.is_running(),
                   "the sender to end")
        self.assert_exits(sender)
        for into in HOSTS:
            self.assertTrue(snapshot(self.work / into / "app") == self.versions[-1], into)

    def test_readers_find_whole_versions_and_hosts_end_as_with_rsync(self):
        self.chance = random.Random(int(os.environ.get("CANOPY_SEED", "1")))
        self.hosts, self.versions, self.kills = {}, [], 0
        for into in HOSTS:
            self.start_host(into)
        tree = self.work / "app"
        tree.mkdir()
        self.deploy(tree)
        held, ended = [], Event()
        with ThreadPoolExecutor(1) as pool:
            reader = pool.submit(self.read_all_the_time, ended)
            try:
                while len(self.versions) < VERSIONS and not reader.done():
                    held += [(os.open(self.work / into / "app", os.O_DIRECTORY), self.versions[-1])
                             for into in HOSTS]
                    while len(held) > (KEEP - 1) * len(HOSTS):
                        os.close(held.pop(0)[0])
                    self.deploy(tree)
                    for directory, version in held:
                        self.assertTrue(snapshot_at(directory) == version, len(self.versions))
            finally:
                ended.set()
                for directory, _ in held:
                    os.close(directory)
            self.assertGreater(reader.result(), VERSIONS)
        self.assertGreater(self.kills, VERSIONS // 5)
        last = self.receiver(self.last, "last", "--allow-replace", "--until-current")
        eventually(lambda: self.keep_hosts_running() or not last.is_running(), "the last host")
        self.assert_exits(last)
        self.assertTrue(snapshot(self.work / "last/app") == self.versions[-1])
        for into in HOSTS:
            self.assertLessEqual(len(self.old_trees(into)), 4 * KEEP + 1)
        print(f"{self.kills} kills, {reader.result()} whole versions read")


if __name__ == "__main__":
    unittest.main()
