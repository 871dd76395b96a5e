"""The manual as it is installed: without the sources, so links to them become plain text."""

import os
import re
import shutil
from pathlib import Path

from harness.paths import SOURCE

INSTALLED = ("README.md", "CHANGELOG.md", "LICENSE", "docs")
LINK = re.compile(r"\[([^\[\]]*)\]\(([\w./-]+)(?:#[\w-]+)?\)")


def without_source_links(page: Path) -> str:
    def replace(link: re.Match[str]) -> str:
        target = Path(os.path.relpath(page.parent / link[2], SOURCE))
        if target.parts and target.parts[0] in INSTALLED:
            return link[0]
        if link[1] == f"`{target}`":
            return f"{link[1]} (in the sources)"
        return f"{link[1]} (`{target}` in the sources)"

    return LINK.sub(replace, page.read_text(encoding="utf-8"))


def write_pages(output: Path) -> None:
    for name in INSTALLED:
        for source in [SOURCE / name, *(SOURCE / name).rglob("*")]:
            copy = output / source.relative_to(SOURCE)
            copy.parent.mkdir(parents=True, exist_ok=True)
            if source.suffix == ".md":
                copy.write_text(without_source_links(source), encoding="utf-8")
            elif source.is_file():
                shutil.copyfile(source, copy)
