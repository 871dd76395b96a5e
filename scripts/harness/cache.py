"""Folders that are costly to make and never change, kept outside the checkout."""

import fcntl
import shutil
from collections.abc import Callable
from pathlib import Path

from harness.paths import CACHE


def cached_folder(name: str, fill: Callable[[Path], object]) -> Path:
    """Calls `fill` with an empty folder, unless an earlier call has finished. Others wait for it.

    The name must identify the contents.
    """
    folder, partial = CACHE / name, CACHE / f"{name}.partial"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            fill(partial)
            partial.rename(folder)
    return folder
