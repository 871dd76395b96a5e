"""Runs clang-tidy on many files per translation unit.

Nearly all of clang-tidy's time goes into library headers, so a unit of twenty files costs little
more than a unit of one. Files that do not compile with the others are checked again without them.
"""

import json
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from harness.checks.sources import CPP_FOLDERS

CLANG_TIDY = "clang-tidy-22"
DIAGNOSTIC_START = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.MULTILINE)
COMPILE_ERROR = "[clang-diagnostic-error]"
CLASH = re.compile(r"^(\S+): error: (redefinition of '.*?')", re.MULTILINE)
# Only the benchmark needs this library, and scripts/setup does not install it.
OPTIONAL_HEADER = "zenoh.h"
# Parts that use the same libraries share a unit. The simulator's commands must stay apart from
# those of the CLI, which have the same names.
UNIT_OF_PART = {**dict.fromkeys(("overlay", "sim", "canopy-sim"), "overlay"),
                **dict.fromkeys(("storage", "gateway"), "storage")}


def compiler_flags(root: Path, build: Path) -> list[str]:
    """The definitions and include directories of all targets, without GCC's own options."""
    flags = [f"-I{root / folder}" for folder in CPP_FOLDERS]
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        words = shlex.split(entry["command"].replace(" -isystem ", " -isystem"))
        flags += [word for word in words if word.startswith(("-D", "-I", "-isystem"))]
    # As in scripts/cmake/clang.cmake, the standard library is that of the default GCC.
    libgcc = Path(subprocess.check_output(["g++", "-print-libgcc-file-name"], text=True).strip())
    return ["-std=c++23", "-w", "-ferror-limit=0", f"--gcc-install-dir={libgcc.resolve().parent}",
            *dict.fromkeys(flags)]


def is_test(path: Path) -> bool:
    return path.parts[0] == "tests"


def translation_units(root: Path, files: list[Path]) -> list[list[Path]]:
    """One unit each for the tests, the programs' main files and each third of the product."""
    units: dict[str, list[Path]] = {}
    for path in files:
        if f"<{OPTIONAL_HEADER}>".encode() in (root / path).read_bytes():
            key = str(path)
        elif re.search(rb"^int main\(", (root / path).read_bytes(), re.MULTILINE):
            key = "programs"
        elif is_test(path):
            key = "tests"
        else:
            key = UNIT_OF_PART.get(path.parts[1], "clients")
        units.setdefault(key, []).append(path)
    return sorted(units.values(), key=len, reverse=True)


def files_with_errors(root: Path, files: list[Path], diagnostics: list[str]) -> list[Path]:
    """For each compile error, the first of the files that it names; all if one names none."""
    by_name = {str(root / path): path for path in files}
    failed = set()
    for error in (diagnostic for diagnostic in diagnostics if COMPILE_ERROR in diagnostic):
        names = [name for line in error.splitlines() if (name := line.split(":")[0]) in by_name]
        if not names:
            return files
        failed.add(by_name[names[0]])
    return [path for path in files if path in failed]


def run_clang_tidy(root: Path, flags: list[str], lintable: list[Path],
                   files: list[Path]) -> tuple[bool, str]:
    """Whether the files pass, and the diagnostics in them or in the templates that they use."""
    # What a test passes to a template says nothing about the product.
    reported = list(filter(is_test, lintable)) if all(map(is_test, files)) else lintable
    with tempfile.NamedTemporaryFile("w", suffix=".cpp", encoding="utf-8") as unit:
        # Programs and fuzz targets define the same functions, which would force a split.
        unit.writelines(f'#define main main_{index}\n#define LLVMFuzzerTestOneInput fuzz_{index}\n'
                        f'#include "{root / path}"\n#undef main\n#undef LLVMFuzzerTestOneInput\n'
                        for index, path in enumerate(files))
        unit.flush()
        result = subprocess.run(
            [CLANG_TIDY, "--quiet", f"--config-file={root / '.clang-tidy'}", "--header-filter=.*",
             unit.name, "--", *flags], capture_output=True, text=True, check=False,
            env={"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1", **os.environ})  # fewer page faults
    diagnostics = DIAGNOSTIC_START.split(result.stdout)
    if len(files) > 1 and (failed := files_with_errors(root, files, diagnostics)):
        others = tuple(f"{root / path}:" for path in reported if path not in failed)
        found = "".join(diagnostic for diagnostic in diagnostics if failed != files
                        and diagnostic.startswith(others) and COMPILE_ERROR not in diagnostic)
        middle = len(files) // 2
        parts = [run_clang_tidy(root, flags, lintable, part)
                 for part in ([failed] if failed != files else [files[:middle], files[middle:]])]
        clashes = "".join(f"lint: this clash costs a second pass: {place}: {what}\n"
                          for place, what in CLASH.findall(result.stdout))
        return (not found and all(passed for passed, _ in parts),
                clashes + found + "".join(output for _, output in parts))
    if f"'{OPTIONAL_HEADER}' file not found" in result.stdout:
        return True, f"{files[0]}: skipped because {OPTIONAL_HEADER} is not installed\n"
    locations = tuple(f"{root / path}:" for path in reported)
    output = "".join(diagnostic for diagnostic in diagnostics
                     if diagnostic.startswith(locations) or COMPILE_ERROR in diagnostic)
    if result.returncode != 0:
        return False, output or result.stderr
    return not output, output
