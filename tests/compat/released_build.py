"""Finds a release's daemon and CLI, or builds them from the git history into the cache.

As a program, it prepares the releases in its arguments.
"""

import os
import platform
import shutil
import subprocess
import sys
import unittest
from functools import partial
from pathlib import Path

from harness.cache import cached_folder
from harness.full_run import FULL
from harness.paths import SOURCE

PROGRAMS = ("canopyd", "canopy")


def given_programs(release):
    return os.environ.get(f"CANOPY_RELEASED_BIN_DIR_{release}")


def build(commit, programs):
    """Only the programs are kept. An interrupted build continues from the compiler's cache."""
    tree = programs / "source"
    (tree / "build").mkdir(parents=True)
    (tree / "build/deps").symlink_to(SOURCE / "build/deps")
    archive = subprocess.check_output(["git", "archive", commit], cwd=SOURCE)
    subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
    subprocess.run(["cmake", "--preset", "release", "-DCANOPY_TESTS=OFF"], cwd=tree, check=True)
    subprocess.run(["cmake", "--build", "build/release", "-j", str(len(os.sched_getaffinity(0))),
                    "--target", *PROGRAMS], cwd=tree, check=True)
    for name in PROGRAMS:
        (tree / "build/release/bin" / name).rename(programs / name)
    shutil.rmtree(tree)


def released_programs(release):
    """The directory of the programs, or None if the history does not include the release."""
    if given := given_programs(release):
        return Path(given).resolve()
    try:
        commit = subprocess.check_output(["git", "rev-parse", "--verify", f"{release}^{{commit}}"],
                                         cwd=SOURCE, text=True).strip()
    except (FileNotFoundError, subprocess.CalledProcessError):
        return None
    # The programs need this system's shared libraries.
    system = platform.freedesktop_os_release().get("VERSION_CODENAME", "linux")
    return cached_folder(f"releases/{system}-{platform.machine()}/{commit}", partial(build, commit))


def programs_or_skip(release):
    if not FULL and not given_programs(release):
        raise unittest.SkipTest(f"needs a full run, or CANOPY_RELEASED_BIN_DIR_{release}")
    programs = released_programs(release)
    if not programs:
        raise unittest.SkipTest(f"the git history lacks {release}")
    return programs


if __name__ == "__main__":
    for wanted in sys.argv[1:]:
        print(f"{wanted}: {released_programs(wanted) or 'not in the git history'}", flush=True)
