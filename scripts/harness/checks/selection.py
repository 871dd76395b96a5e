"""Finds what `scripts/test PATH` has to build and run.

    python3 -m harness.checks.selection edited BUILD         updates BUILD/edited-sources.txt
    python3 -m harness.checks.selection tests BUILD PATH...  prints a ctest filter, then targets
    python3 -m harness.checks.selection run BUILD FILTER ARG...  runs the one test that matches
"""

import json
import re
import subprocess
import sys
from pathlib import Path

from harness.paths import SOURCE

# A changed header recompiles each separate file, which is slower than one unity unit.
EDITED_MAX = 24


def record_edited_sources(root: Path, build: Path) -> None:
    """A file stays listed after its commit, because a change of the list recompiles its unit."""
    listing = build / "edited-sources.txt"
    names = set(listing.read_text().splitlines() if listing.exists() else [])
    for command in (["diff", "--name-only", "HEAD"], ["ls-files", "-o", "--exclude-standard"]):
        result = subprocess.run(["git", *command, "--", "*.cpp"], cwd=root, text=True,
                                capture_output=True, check=False)
        names.update(result.stdout.splitlines())
    by_age = sorted(((root / name).stat().st_mtime, name) for name in names
                    if (root / name).exists())
    build.mkdir(parents=True, exist_ok=True)
    listing.write_text("".join(f"{name}\n" for _, name in by_age[-EDITED_MAX:]))


def tests_for(root: Path, path: Path, registered: list[Path]) -> list[Path]:
    """A source stands for its own test file, or else for the nearest folder that mirrors it."""
    if not path.exists() or not path.is_relative_to(root):
        raise ValueError(f"{path} is not a file or folder in {root}")
    places = [path]
    mirror = root / "tests" / path.relative_to(root)
    if path.is_relative_to(root / "src"):
        mirror = root / "tests" / path.relative_to(root / "src")
        places = [mirror.with_name(f"{mirror.stem}_test.cpp"), mirror, *mirror.parents]
    elif path.is_relative_to(root / "tools"):
        # Most of a program is tested by running it.
        places = [mirror.with_name(f"{mirror.stem}_test.cpp"),
                  root / ("tests/sim" if "canopy-sim" in path.parts else "tests/system")]
    for place in places:
        if found := [file for file in registered if file.is_relative_to(place)]:
            return found
    raise ValueError(f"{path} has no tests in this build")


def select(root: Path, build: Path, paths: list[Path]) -> tuple[str, list[str]]:
    """Returns the filter and the targets."""
    rows = (line.split("\t") for line in (build / "test-files.tsv").read_text().splitlines())
    registered = {Path(file): (name, targets.split()) for file, name, targets in rows}
    patterns: set[str] = set()
    targets: set[str] = set()
    for path in paths:
        for file in tests_for(root, path.resolve(), list(registered)):
            name, needed = registered[file]
            patterns.add(f"^{re.escape(name)}$")
            targets.update(needed)
    return "|".join(sorted(patterns)), sorted(targets)


def run_alone(build: str, pattern: str, *arguments: str) -> int:
    """Runs one test as ctest would, but with further arguments and without capturing its output."""
    [test] = json.loads(subprocess.check_output(
        ["ctest", "--test-dir", build, "-C", "Checks", "-R", pattern, "--show-only=json-v1"]
    ))["tests"]
    properties = {each["name"]: each["value"] for each in test["properties"]}
    return subprocess.call(["env", *properties["ENVIRONMENT"], *test["command"], *arguments])


def main(action: str, build: str, *words: str) -> int:
    if action == "edited":
        record_edited_sources(SOURCE, Path(build))
        return 0
    if action == "run":
        return run_alone(build, *words)
    try:
        pattern, targets = select(SOURCE, Path(build), [Path(path) for path in words])
    except ValueError as error:
        print(f"test: {error}", file=sys.stderr)
        return 2
    print(pattern, *targets, sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
