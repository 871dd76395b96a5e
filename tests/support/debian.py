"""Debian roots for tests, and the runtime package of the build under test. Needs root.

A root is made once, from the mirror that this machine's apt uses, and kept in build/debian.
"""

import fcntl
import os
import platform
import shutil
import subprocess
import sys

from harness.full_run import FULL
from harness.paths import BIN, SOURCE

DEBIAN_13 = "trixie"
BASE_PACKAGES = "systemd,dbus,procps,openssh-server,sudo,curl,ca-certificates"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}


def run(*command, **options):
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=2000, check=False, **options)
    if result.returncode != 0:
        raise AssertionError(f"{command} failed:\n{result.stdout[-6000:]}")
    return result.stdout


def skip(reason):
    print(f"skipped: {reason}")
    sys.exit(77)


def require_full_run():
    if not FULL:
        skip("needs a full run")
    if "CANOPY_PRIVATE_RUNTIME:BOOL=ON" not in (BIN.parent / "CMakeCache.txt").read_text():
        skip("needs the preset package: run scripts/test --full packaging")
    if os.geteuid() != 0:
        skip("needs root")


def own_release():
    return platform.freedesktop_os_release()["VERSION_CODENAME"]


def root_of(release, minimal=False):
    root = SOURCE / "build/debian" / (f"{release}-minimal" if minimal else release)
    run(SOURCE / "scripts/packaging/make-debian-root", release, root,
        *([] if minimal else [f"--include={BASE_PACKAGES}"]))
    return root


def download(root, names=(), files=()):
    """Fills the root's cache, so that machines without a network can install these packages."""
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        (root / "etc/apt/apt.conf.d/tests").write_text('APT::Install-Recommends "false";\n')
        apt = ["chroot", root, "apt-get", "-qq"]
        run(*apt, "update", env=os.environ | ENVIRONMENT)
        for file in files:
            shutil.copy(file, root / "var/tmp/wanted.deb")
            run(*apt, "install", "--download-only", "/var/tmp/wanted.deb", *names,
                env=os.environ | ENVIRONMENT)


def runtime_package(folder):
    """What scripts/package builds, with a faster compression."""
    scratch = folder / "cpack"
    run("cpack", "--config", BIN.parent / "CPackConfig.cmake", "-G", "DEB", "-B", scratch,
        "-D", "CPACK_COMPONENTS_ALL=runtime", "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=zstd",
        umask=0o022)
    (package,) = scratch.glob("*.deb")
    return package.rename(folder / package.name)
