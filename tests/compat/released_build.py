"""Finds a release's daemon and CLI, or builds them from the git history."""

import os
import subprocess
from pathlib import Path

from compat_support import FIRST_RELEASE
from harness.paths import SOURCE


def given_programs(release):
    general = os.environ.get("CANOPY_RELEASED_BIN_DIR") if release == FIRST_RELEASE else None
    return os.environ.get(f"CANOPY_RELEASED_BIN_DIR_{release}", general)


def released_programs(release):
    """The directory of the programs, or None if the history does not include the release."""
    if given := given_programs(release):
        return Path(given).resolve()
    try:
        archive = subprocess.check_output(["git", "archive", release], cwd=SOURCE)
    except (FileNotFoundError, subprocess.CalledProcessError):
        return None
    tree = SOURCE / "build" / f"released-{release}"
    dependencies = tree / "build/deps"
    dependencies.parent.mkdir(parents=True, exist_ok=True)
    if not dependencies.is_symlink():
        dependencies.symlink_to("../../deps")
    # The files get the time of the commit, so extracting them again causes no rebuild.
    subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
    subprocess.run(["cmake", "--preset", "release", "-DCANOPY_TESTS=OFF"], cwd=tree, check=True)
    subprocess.run(["cmake", "--build", "build/release", "--target", "canopyd", "canopy"],
                   cwd=tree, check=True)
    return tree / "build/release/bin"
