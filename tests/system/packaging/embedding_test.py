"""The manual's program in a CMake project of its own, which has this one below it."""
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness.full_run import FULL
from harness.paths import SOURCE

DEADLINE_S = 300

PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES CXX)
add_subdirectory({SOURCE} canopy EXCLUDE_FROM_ALL)
add_executable(app main.cpp)
target_link_libraries(app PRIVATE canopy::canopy)
"""


class Embedding(unittest.TestCase):
    def run_in(self, folder, *command):
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True,
                                timeout=DEADLINE_S, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def test_manuals_program_compiles(self):
        manual = (SOURCE / "docs/embedding.md").read_text(encoding="utf-8")
        blocks = re.findall(r"```cpp\n(.*?)```", manual, re.DOTALL)
        program, = (block for block in blocks if "int main(" in block)
        with tempfile.TemporaryDirectory(prefix="canopy-embedding-") as folder:
            app = pathlib.Path(folder)
            (app / "CMakeLists.txt").write_text(PROJECT, encoding="utf-8")
            (app / "main.cpp").write_text(program, encoding="utf-8")
            self.run_in(app, "cmake", "-G", "Ninja", "-B", "build",
                        "-DCMAKE_CXX_SCAN_FOR_MODULES=OFF")
            # The library itself is compiled often enough, and embedding_example is this program.
            target = "CMakeFiles/app.dir/main.cpp.o"
            line = self.run_in(app / "build", "ninja", "-t", "commands", "-s", target).strip()
            if FULL:
                self.run_in(app / "build", "ninja", target)
            else:
                self.run_in(app / "build", "sh", "-c", f"{line} -fsyntax-only")
        command = line.split()
        self.assertEqual([arg for arg in command if re.match("-f|-W|-DBOOST_ASIO|-DCANOPY", arg)],
                         ["-DBOOST_ASIO_SEPARATE_COMPILATION"])
        self.assertNotIn(f"-I{SOURCE}/src", command)


if __name__ == "__main__":
    unittest.main()
