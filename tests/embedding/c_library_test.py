"""The installed C library, as a C99 program uses it."""

import re
import shlex
import unittest

from embedding_case import LIBRARY, EmbeddingCase, examples, uninstrumented_only
from harness.paths import BIN, SOURCE

RELEASED_HEADER = SOURCE / "tests/data/compat/libcanopy.so.1/canopy/canopy.h"
HEADER = SOURCE / "include/canopy/canopy.h"
# The changelog has their upgrade steps.
REMOVED = {"canopy_take_repeated_failures", "canopy_add_results", "canopy_hold_confirmations"}


def functions_in(header):
    code = re.sub(r"/\*.*?\*/", "", header.read_text(), flags=re.DOTALL)
    return {name: re.findall(r"\w+|\S", whole)
            for whole, name in re.findall(r"^(\w[\w *]* (canopy_\w+)\(.*?\));", code, re.M | re.S)}


def constants_in(header):
    return {name: int(number)
            for name, number in re.findall(r"(CANOPY_\w+) = (\d+)", header.read_text())}


def fields_in(header):
    code = " ".join(re.sub(r"/\*.*?\*/", "", header.read_text(), flags=re.DOTALL).split())
    return {name: fields.split("; ")
            for name, fields in re.findall(r"struct (\w+) { (.*?); }", code)}


@uninstrumented_only
class CLibrary(EmbeddingCase):
    def install(self):
        for component in "development", "library":
            self.run_program("cmake", "--install", BIN.parent, "--component", component,
                             "--prefix", "first")
        return (self.folder / "first").rename(self.folder / "moved")

    def build_and_run(self, source, *flags):
        prefix = self.folder / "moved"
        found = self.run_program("pkg-config", "--cflags", "--libs", "canopy",
                                 PKG_CONFIG_PATH=str(prefix / "lib/pkgconfig"))
        self.run_program("cc", "-std=c99", "-Wall", "-Wextra", "-pedantic", "-Werror", "-g",
                         "-fsanitize=address", *flags, source, *shlex.split(found), "-o", "program")
        return self.run_program("./program", LD_LIBRARY_PATH=str(prefix / "lib"))

    def test_the_example_of_the_manual_runs(self):
        prefix = self.install()
        (self.folder / "prices.c").write_text(*examples("docs/c.md", "c"))
        self.assertEqual((self.build_and_run("prices.c"), self.errors), ("ACME 12.50\n", ""))
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(app LANGUAGES C)\n"
            "find_package(canopy REQUIRED COMPONENTS c)\nadd_executable(prices prices.c)\n"
            "target_link_libraries(prices PRIVATE canopy::c)\n")
        self.run_program("cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_PREFIX_PATH={prefix}")
        self.run_program("cmake", "--build", "build")
        self.assertEqual(self.run_program("build/prices"), "ACME 12.50\n")

    def test_misuse_gives_errors_with_the_released_header_and_this_one(self):
        self.install()
        source = SOURCE / "tests/embedding/programs/misuse.c"
        for flags in ([], ["-fno-sanitize=address", "-I", RELEASED_HEADER.parents[1]]):
            self.assertRegex(self.build_and_run(source, "-pthread", *flags),
                             r"^ok \d+\.\d+\.\d+\n$")

    def test_publishers_and_started_calls(self):
        self.install()
        source = SOURCE / "tests/embedding/programs/started_calls.c"
        self.assertEqual(self.build_and_run(source), "ok\n")

    def test_it_exports_the_functions_of_its_header_and_nothing_else(self):
        listed = self.run_program("nm", "--dynamic", "--defined-only", "--just-symbols", LIBRARY)
        self.assertCountEqual(listed.split(), functions_in(HEADER))
        dynamic = self.run_program("readelf", "--dynamic", LIBRARY)
        self.assertRegex(dynamic, r"soname: \[libcanopy.so.1\]")
        self.assertIn("NODELETE", dynamic)
        self.assertNotRegex(dynamic, "libspdlog|libfmt|libboost")

    def test_the_header_keeps_all_that_programs_were_compiled_with(self):
        self.assertIn("canopy_receive", functions_in(RELEASED_HEADER))
        self.assertLessEqual(constants_in(RELEASED_HEADER).items(), constants_in(HEADER).items())
        for name, declaration in functions_in(RELEASED_HEADER).items():
            self.assertEqual(functions_in(HEADER).get(name),
                             None if name in REMOVED else declaration)
        released, current = fields_in(RELEASED_HEADER), fields_in(HEADER)
        for name, fields in released.items():
            self.assertEqual(current[name][:len(fields)], fields)
        # Programs index an array of these, so it cannot grow either.
        self.assertEqual(current["canopy_header"], released["canopy_header"])

    def test_c_and_python_have_the_codes_of_the_cpp_library(self):
        enumeration = (SOURCE / "include/canopy/error.hpp").read_text().split("};")[0]
        python = (SOURCE / "src/python/canopy_p2p/errors.py").read_text()
        for name, number in re.findall(r"^  (\w+) = (\d+),", enumeration, re.MULTILINE):
            name = "WRONG_VERSION" if name == "version" else name.upper()
            self.assertEqual(constants_in(HEADER)["CANOPY_" + name], int(number))
            self.assertIn(f"    {name} = {number}\n", python)


if __name__ == "__main__":
    unittest.main()
