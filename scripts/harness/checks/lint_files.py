"""Decides which files scripts/lint checks, and in which language each is written."""

import re
from pathlib import Path

from harness.checks.sources import TEXT_FOLDERS, Tree

EXEMPT_LIST = "scripts/lint-exempt.txt"
LANGUAGES = {".cpp": "c++", ".hpp": "c++", ".py": "python", ".sh": "shell",
             ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript"}
INTERPRETERS = {b"python3": "python", b"sh": "shell", b"bash": "shell", b"node": "javascript"}


def language(path: Path) -> str | None:
    """The language according to the suffix or, without one, the #! line."""
    if path.suffix:
        return LANGUAGES.get(path.suffix)
    with path.open("rb") as file:
        match = re.match(rb"#!\S*/(?:env +)?(\w+)", file.readline(200))
    return INTERPRETERS.get(match[1]) if match else None


def lintable_files(root: Path) -> list[Path]:
    """All files that are not exempt, relative to root.

    If an exempt file is missing from its listed path, a file of the same name below the same
    top-level directory is taken to be that file after a move.
    """
    lines = (root / EXEMPT_LIST).read_text(encoding="utf-8").splitlines()
    exempt = {Path(line) for line in lines if line and not line.startswith("#")}
    moved = {(path.parts[0], path.name) for path in exempt if not (root / path).exists()}
    return [path for path in dict.fromkeys(Tree(root).files([*TEXT_FOLDERS, "docs"]))
            if path not in exempt and (path.parts[0], path.name) not in moved
            and "node_modules" not in path.parts]
