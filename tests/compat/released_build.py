"""Finds a release's daemon and CLI, or builds them from the git history into the cache.

As a program, it prepares the releases in its arguments, or all.
"""

import os
import platform
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

from compat_support import FIRST_RELEASE, RELEASES
from harness.cache import cached_folder
from harness.paths import SOURCE

PROGRAMS = ("canopyd", "canopy")


def given_programs(release):
    general = os.environ.get("CANOPY_RELEASED_BIN_DIR") if release == FIRST_RELEASE else None
    return os.environ.get(f"CANOPY_RELEASED_BIN_DIR_{release}", general)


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


if __name__ == "__main__":
    for wanted in sys.argv[1:] or RELEASES:
        print(f"{wanted}: {released_programs(wanted) or 'not in the git history'}", flush=True)
