"""Builds the programs of scripts/bench-fanout and scripts/bench-links, unless --bin has them."""

import argparse
import shutil
import subprocess
import sys
from pathlib import Path

from harness.paths import RELEASE_BIN, SOURCE


def directory(text: str) -> Path:
    if not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"{text} is not a directory")
    return Path(text).resolve()


def add_build_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--bin", type=directory, metavar="DIR", help="use canopyd, canopy and the "
                        "fanout-* workers in DIR instead of building the release preset")


def build(systems: list[str]) -> Path:
    def run(*command: str | Path, check: bool = True) -> None:
        subprocess.run(command, cwd=SOURCE, stdout=sys.stderr, check=check)

    run("scripts/setup")
    zenoh = SOURCE / "build/deps/zenoh"
    if "zenoh" in systems and shutil.which("micromamba") and not (zenoh / "include").exists():
        run("micromamba", "create", "--yes", "--quiet", "--prefix", zenoh, "--override-channels",
            "--channel", "conda-forge", "libzenohc=1.7", check=False)
    run("cmake", "--preset", "release", "--log-level=WARNING")
    run("cmake", "--build", "build/release", "--target", "canopyd", "canopy", "fanout-workers",
        "delay-router")
    return RELEASE_BIN
