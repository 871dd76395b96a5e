"""What the command lines of scripts/bench-fanout and scripts/bench-links share."""

import argparse
import shutil
import subprocess
import sys
from collections.abc import Callable, Collection
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]


def list_of(choices: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        for name in text.split(","):
            if name not in choices:
                raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(choices)}")
        return text.split(",")

    return parse


def build(systems: list[str]) -> Path:
    def run(*command: str | Path, check: bool = True) -> None:
        subprocess.run(command, cwd=ROOT, stdout=sys.stderr, check=check)

    run("scripts/setup")
    zenoh = ROOT / "build/deps/zenoh"
    if "zenoh" in systems and shutil.which("micromamba") and not (zenoh / "include").exists():
        run("micromamba", "create", "--yes", "--quiet", "--prefix", zenoh, "--override-channels",
            "--channel", "conda-forge", "libzenohc=1.7", check=False)
    run("cmake", "--preset", "release", "--log-level=WARNING")
    run("cmake", "--build", "build/release", "--target", "canopyd", "canopy", "fanout-workers")
    return ROOT / "build/release/bin"


def show_progress(text: str) -> None:
    if sys.stderr.isatty():
        print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)
