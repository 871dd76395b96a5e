"""check_compiler.py SOURCE BUILD: tries this system's compiler and libraries on Canopy.

A whole build takes too long for a test. This builds canopy::node without optimisation, runs the
example of the manual with it, and checks the syntax of the other libraries and of the programs.
Warnings count as errors.
"""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(check LANGUAGES CXX)
add_subdirectory({source} canopy)
add_executable(example example.cpp)
target_link_libraries(example PRIVATE canopy::node)
"""


def main(source, build):
    build.mkdir(exist_ok=True)
    page = (source / "docs/embedding.md").read_text(encoding="utf-8")
    (build / "example.cpp").write_text(re.search(r"```cpp\n(.*?)```", page, re.DOTALL)[1])
    (build / "CMakeLists.txt").write_text(PROJECT.format(source=source))
    subprocess.run(["cmake", "-G", "Ninja", "-S", build, "-B", build / "out",
                    "-DCMAKE_UNITY_BUILD=ON", "-DCMAKE_UNITY_BUILD_BATCH_SIZE=32",
                    "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", "-DCANOPY_WERROR=ON"], check=True)
    failures = subprocess.call(["ninja", "-C", build / "out", "-j1", "-k0", "example"])
    failures = failures or subprocess.call([build / "out/example"])
    for unit in json.loads((build / "out/compile_commands.json").read_text()):
        words = shlex.split(unit["command"])
        made = Path(unit["directory"], words[words.index("-o") + 1])
        # The console's files are generated later, and the benchmark's workers need NATS.
        if not made.exists() and not re.search("web_assets|bench/fanout|cmake_pch", str(made)):
            print("checking", made.relative_to(build), flush=True)
            failures += subprocess.call([*words, "-fsyntax-only"], cwd=unit["directory"])
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
