"""Where the sources, the built programs and temporary files are."""

from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
RELEASE_BIN = SOURCE / "build/release/bin"
# The programs under test. ctest sets the variable.
BIN = Path(os.environ.get("CANOPY_BIN_DIR", SOURCE / "build/quick/bin")).resolve()
# The tree with the README, the docs and the C header whose examples the tests run.
# tests/compat/released_manual_test.py sets the variable.
MANUAL = Path(os.environ.get("CANOPY_TEST_MANUAL_DIR", SOURCE))
# Shared by all checkouts, and safe to delete.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")) / "canopy"


@contextlib.contextmanager
def temporary_folder(parent: Path | None = None) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="canopy-", dir=parent) as name:
        yield Path(name)
