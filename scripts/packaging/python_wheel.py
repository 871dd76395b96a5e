"""Packs the Python package. It is the build backend for pip, and `python_wheel.py BUILD OUTPUT`
makes the release's wheel from a finished build."""

from __future__ import annotations

import base64
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
NAME = "canopy_p2p"
VERSION = re.findall(r"project\(canopy VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())[0]
METADATA = f"""Metadata-Version: 2.1
Name: canopy-p2p
Version: {VERSION}
Summary: A Canopy peer, an SQS gateway and file transfers inside a Python program
Requires-Python: >=3.9
"""


def run(*command: str | Path) -> None:
    subprocess.run(command, cwd=SOURCE, check=True, stdout=sys.stderr)


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
    return f"{name},sha256={digest},{len(data)}\n"


def pack(build: Path, output: Path, bundles: bool) -> str:
    """Without `bundles`, the wheel uses this system's libraries, and fits only here."""
    system = "manylinux_" + platform.libc_ver()[1].replace(".", "_") if bundles else "linux"
    tag = f"py3-none-{system}_{platform.machine()}"
    wheel = f"{NAME}-{VERSION}-{tag}.whl"
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch)
        package, information = root / NAME, root / f"{NAME}-{VERSION}.dist-info"
        shutil.copytree(SOURCE / "src/python" / NAME, package,
                        ignore=shutil.ignore_patterns("__pycache__"))
        information.mkdir()
        run("strip", "-o", package / "libcanopy.so.1", build / "lib/libcanopy.so.1")
        if bundles:
            run("scripts/packaging/bundle-libraries", "--private", package / "libraries",
                information / "bundled", package / "libcanopy.so.1")
        shutil.copy(SOURCE / "LICENSE", information)
        manual = root / f"{NAME}-{VERSION}.data/data/share/doc/canopy-p2p"
        shutil.copytree(SOURCE / "docs", manual / "docs",
                        ignore=shutil.ignore_patterns("__pycache__"))
        for name in "README.md", "CHANGELOG.md", "LICENSE":
            shutil.copy(SOURCE / name, manual)
        (information / "METADATA").write_text(METADATA)
        (information / "WHEEL").write_text(
            f"Wheel-Version: 1.0\nGenerator: canopy\nRoot-Is-Purelib: false\nTag: {tag}\n")
        record = f"{information.name}/RECORD"
        lines = []
        with zipfile.ZipFile(output / wheel, "w", zipfile.ZIP_DEFLATED) as archive:
            for path in sorted(each for each in root.rglob("*") if each.is_file()):
                archive.write(path, path.relative_to(root))
                lines.append(record_line(str(path.relative_to(root)), path.read_bytes()))
            archive.writestr(record, "".join(lines) + record + ",,\n")
    return wheel


def build_wheel(wheel_directory: str, config_settings: object = None,
                metadata_directory: object = None) -> str:
    with tempfile.TemporaryDirectory() as build:
        try:
            run("cmake", "--preset", "release", "-B", build, "-DCANOPY_TESTS=OFF",
                "-DCANOPY_INSTALL=OFF", "-DCANOPY_WERROR=OFF")
        except (OSError, subprocess.CalledProcessError):
            sys.exit("Canopy cannot be configured. On Debian, `scripts/setup --build-only` in its "
                     "sources installs what the build needs.")
        cores = len(os.sched_getaffinity(0))
        run("cmake", "--build", build, "--target", "canopy_c", "-j", str(cores))
        return pack(Path(build), Path(wheel_directory), False)


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    stem = f"{NAME}-{VERSION}"
    run("git", "archive", f"--prefix={stem}/", f"--add-virtual-file={stem}/PKG-INFO:{METADATA}",
        "--output", Path(sdist_directory).resolve() / f"{stem}.tar.gz", "HEAD")
    return f"{stem}.tar.gz"


if __name__ == "__main__":
    pack(Path(sys.argv[1]).resolve(), Path(sys.argv[2]), True)
