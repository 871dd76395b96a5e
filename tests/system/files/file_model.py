"""What a series of deployments should leave on each host, according to rsync.

Each name has a list of whole trees. Each host has a mirror, which rsync brings to the latest tree.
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
    # The version that last sent each path. What a later send excludes is left out.
    senders: dict = field(default_factory=dict)


class Histories(defaultdict):
    """The versions of each name since it was last withdrawn, oldest first."""

    def __init__(self, folder):
        super().__init__(list)
        folder.mkdir()
        self.trees = (folder / str(number) for number in itertools.count())

    def send(self, source, replaces, excluded):
        history = self[source.name]
        version = Version(next(self.trees), replaces, frozenset(excluded if replaces else ()))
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


class Mirror:
    """One name on one host."""

    def __init__(self, folder):
        self.folder = folder
        self.version = None
        self.deleted = set()  # the own entries that were deleted or overwritten, with their paths
        self.undo = None, {}  # the version before this one, and what the host has lost since

    def catch_up(self, history, found, is_own):
        """`found` is what the host has. It only decides where both outcomes are right."""
        missed = history[history.index(self.version) + 1:] if self.version in history else history
        if not missed:
            return
        before, latest = entries(self.folder), missed[-1]
        flags = []
        if replacements := [each for each in missed if each.replaces]:
            flags = ["--delete", *(f"--filter=P {each}" for each in replacements[-1].excluded)]
        # A host may keep its copy of a file that was sent once and is now excluded.
        flags += exclude_flags(f"/{path}" for path in entries(latest.tree).keys() & before.keys()
                               if path not in latest.senders and found.get(path) == before[path])
        rsync(latest.tree, self.folder, *flags)
        after = entries(self.folder)
        lost = {path: before[path] for path in before if is_own(path) and path not in found}
        self.deleted.update(each for each in before.items() - after.items() if is_own(each[0]))
        if len(missed) == 1 and latest.back_to and latest.back_to is self.undo[0]:
            self.restore(self.undo[1].items(), after)
        # A host that goes further back, or skips versions, may have more of its own data.
        if latest.back_to or len(missed) > 1:
            self.restore(found.items() & self.deleted, entries(latest.tree))
        sent = self.version.senders if self.version else ()
        self.undo = self.version, {path: lost[path] for path in lost if path not in sent}
        self.version = latest

    def restore(self, lost, taken):
        for name, (mode, content) in sorted(lost):
            if name not in taken:
                path = self.folder / name
                # The directory never counted as lost if an older one of its name had returned.
                path.parent.mkdir(exist_ok=True)
                path.mkdir(exist_ok=True) if stat.S_ISDIR(mode) else path.write_bytes(content)
                path.chmod(stat.S_IMODE(mode))
