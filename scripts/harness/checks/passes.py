"""Remembers which files have passed a check, so that it repeats only those that have changed.

A pass is a hash of the check's settings, the file and the project's headers that it includes,
directly or not. It does not depend on the location of the checkout.
"""

import contextlib
import hashlib
import os
import re
import shutil
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

from harness.paths import CACHE

PASSES_MAX = 20_000  # of each check; the oldest are forgotten
INCLUDE = re.compile(r'^ *# *include *["<](?!boost/)([^">]+)', re.MULTILINE)
INCLUDE_FLAG = re.compile(r"-(?:I|isystem)(?!/usr/include)(.+)")


def digest(*texts: str) -> str:
    return hashlib.sha256(repr(texts).encode()).hexdigest()[:32]


@cache
def find(name: str, folders: tuple[str, ...]) -> str | None:
    candidates = (os.path.normpath(f"{folder}/{name}") for folder in folders)
    return next((path for path in candidates if os.path.isfile(path)), None)


@cache
def scan(file: str, folders: tuple[str, ...]) -> tuple[str, set[str]]:
    """The hash of a file, and the headers in these folders or beside it that it includes."""
    text = Path(file).read_bytes().decode("latin-1")
    headers = (find(name, (os.path.dirname(file),)) or find(name, folders)
               for name in INCLUDE.findall(text))
    return digest(text), set(filter(None, headers))


class Passes:
    """`command` is the tool with its flags, and `settings` are the files that configure it."""

    def __init__(self, name: str, root: Path, command: Sequence[str],
                 settings: Iterable[Path] = ()) -> None:
        self.root = root
        self.file = CACHE / "passed" / name
        self.folders = tuple(match[1] for word in command if (match := INCLUDE_FLAG.match(word)))
        # An upgrade of the tool, or of most libraries, changes one of these times.
        installed = filter(os.path.exists, (shutil.which(command[0]) or "", "/usr/include"))
        self.salt = digest(*(word.replace(str(root), "") for word in command),
                           *(str(os.path.getmtime(path)) for path in installed),
                           *(scan(str(path), ())[0] for path in settings if path.exists()))

    def changed(self, files: Iterable[Path]) -> list[Path]:
        """Those that have not passed as they are now. Paths are relative to the root."""
        known = set(self._load())
        return [file for file in files if self._key(file) not in known]

    def add(self, files: Iterable[Path]) -> None:
        """Records the files as changed() saw them. A read-only cache records nothing."""
        keys = [*self._load(), *map(self._key, files)]
        with contextlib.suppress(OSError):
            self.file.parent.mkdir(parents=True, exist_ok=True)
            self.file.write_text("\n".join(keys[-PASSES_MAX:]))

    def _load(self) -> list[str]:
        with contextlib.suppress(OSError):
            return self.file.read_text().split()
        return []

    def _key(self, file: Path) -> str:
        hashes: dict[str, str] = {}
        pending = {str(self.root / file)}
        while pending:
            path = pending.pop()
            hashes[path], headers = scan(path, self.folders)
            pending.update(header for header in headers if header not in hashes)
        return digest(self.salt, str(file), *(hashes[path] for path in sorted(hashes)))
