"""Builds the libraries in preload/, which inject faults into a program."""

import os
import subprocess

from harness.paths import SOURCE


def preloading(source, folder):
    """Compiles the library once into the folder, and returns the variables that load it."""
    library = folder / f"{source}.so"
    compiler = ["g++", "-std=c++23"] if source.endswith(".cpp") else ["cc", "-O2"]
    if not library.exists():
        subprocess.run([*compiler, "-shared", "-fPIC", "-pthread", "-o", library,
                        SOURCE / "tests/support/preload" / source], check=True)
    return {"LD_PRELOAD": str(library),
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
