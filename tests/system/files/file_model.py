"""What a series of deployments should leave on each host.

Each name has a list of whole trees, which rsync builds. Each host has a mirror, which follows the
latest tree by one rule: only what Canopy has put there, and the host has not changed, is replaced.
"""

import itertools
import os
import shutil
import stat
import subprocess
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path


def entries_at(directory, is_ignored, prefix=""):
    """Maps the paths below an open directory to their modes and contents."""
    found = {prefix.rstrip("/"): (os.fstat(directory).st_mode, None)}
    for name in os.listdir(directory):
        if is_ignored(path := prefix + name):
            continue
        mode = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
        if stat.S_ISLNK(mode):
            found[path] = mode, os.readlink(name, dir_fd=directory)
            continue
        entry = os.open(name, os.O_RDONLY, dir_fd=directory)
        try:
            if stat.S_ISDIR(mode):
                found |= entries_at(entry, is_ignored, path + "/")
            else:
                found[path] = mode, os.read(entry, os.fstat(entry).st_size)
        finally:
            os.close(entry)
    return found


def entries(folder, is_ignored=lambda path: False):
    if not folder.exists():
        return {}
    directory = os.open(folder, os.O_DIRECTORY)
    try:
        return entries_at(directory, is_ignored)
    finally:
        os.close(directory)


def differences(found, wanted):
    return [f"{path!r} {'differs' if path in found else 'is missing'}"
            for path in wanted if found.get(path) != wanted[path]] + [
                f"{path!r} should not exist" for path in found if path not in wanted]


def remove(path):
    shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink(True)


def exclude_flags(patterns):
    return [f"--exclude={pattern}" for pattern in sorted(patterns)]


def rsync(source, target, *flags, listed=""):
    if flags or target.exists():
        subprocess.run(["rsync", "-rlpqI", *flags, f"{source}/", target], check=True,
                       input=listed.encode())
    else:
        shutil.copytree(source, target, symlinks=True)  # the same, and much quicker


@dataclass(eq=False)
class Version:
    tree: Path
    replaces: bool
    excluded: frozenset  # by the latest replacement, and by the plain sends after it
    back_to: "Version | None" = None
    id: str = ""
    discards: bool = False
    # The version that last sent each path. What a later send excludes is left out.
    senders: dict = field(default_factory=dict)


class Histories(defaultdict):
    """The versions of each name since it was last withdrawn, oldest first."""

    def __init__(self, folder):
        super().__init__(list)
        folder.mkdir()
        self.trees = (folder / str(number) for number in itertools.count())

    def send(self, source, replaces, excluded, discards=False):
        history = self[source.name]
        version = Version(next(self.trees), replaces, frozenset(excluded if replaces else ()))
        version.discards = discards
        if history and not replaces:
            rsync(history[-1].tree, version.tree)
            if any(each.replaces for each in history):
                version.excluded = history[-1].excluded.union(excluded)
            version.senders = history[-1].senders
        rsync(source, version.tree, *exclude_flags(excluded))
        senders = version.senders | dict.fromkeys(entries(source), version)
        version.senders = {path: sender for path, sender in senders.items()
                           if not any(map(Path("/", path).match, excluded))}
        history.append(version)

    def activate(self, name, target):
        history = self[name]
        version = Version(next(self.trees), any(each.replaces for each in history),
                          history[-1].excluded | target.excluded, target)
        latest = history[-1]
        undone = [f"--include=/{path}" for path, sender in latest.senders.items()
                  if path in target.senders and sender is not target.senders[path]]
        own = entries(target.tree).keys() - target.senders.keys() - entries(latest.tree).keys()
        rsync(target.tree, version.tree, *undone,
              *exclude_flags(latest.excluded | {f"/{path}" for path in own if version.replaces}))
        # What the latest tree has and excludes stays as it is there.
        restored = entries(version.tree)
        left = {path for path in entries(latest.tree).keys() & entries(target.tree).keys()
                if path not in latest.senders
                or (path not in restored and latest.senders[path] is target.senders.get(path))}
        if left:
            rsync(latest.tree, version.tree, "--no-r", "--dirs", "--files-from=-",
                  listed="\n".join(left))
        version.senders = dict.fromkeys(restored.keys() - left, version)
        history.append(version)


def is_protected(path, patterns):
    return any(each.match(pattern) for each in (Path("/", path), *Path("/", path).parents[:-1])
               for pattern in patterns)


class Mirror:
    """One name on one host."""

    def __init__(self):
        self.version = None
        self.entries = {}  # as entries() gives them
        self.own = set()  # the paths that the host has added or changed

    def write(self, folder, path):
        """The host has written this file, and may have created its directory."""
        found = entries(folder, lambda each: not (path + "/").startswith(each + "/"))
        self.own.update(found.keys() - self.entries.keys() - {""}, [path])
        self.entries |= {each: found[each] for each in found if each in self.own}

    def is_current(self):
        sent = entries(self.version.tree)
        return all(self.entries[path] == sent[path] for path in self.version.senders)

    def catch_up(self, history):
        missed = history[history.index(self.version) + 1:] if self.version in history else history
        if not missed:
            return
        latest, swaps = missed[-1], any(each.replaces for each in missed)
        sent, had = entries(latest.tree), entries(self.version.tree) if self.version else {}
        if swaps:
            self.remove_all_but(sent, latest)
        for path, entry in sent.items():
            if path in self.own and latest.discards and latest.senders.get(path) is latest:
                self.own.remove(path)
            is_left_to_host = path not in latest.senders and (
                latest.back_to or (not swaps and had.get(path) == entry))
            if path in self.entries and is_left_to_host:
                continue
            if path not in self.own or stat.S_ISDIR(entry[0]):
                self.own.discard(path)
                self.entries[path] = entry
        self.version = latest

    def remove_all_but(self, sent, latest):
        own = () if latest.discards and latest.replaces else self.own
        staying = [path for path in self.entries
                   if path in sent or path in own or is_protected(path, latest.excluded)]
        above = {str(parent) for path in staying for parent in Path(path).parents}
        self.entries = {path: self.entries[path] for path in self.entries
                        if path in above or path in staying}
        self.own &= self.entries.keys()
