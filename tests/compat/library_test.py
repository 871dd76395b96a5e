"""C and Python programs that were written for a release work with the current library."""

import json
import os
import re
import sys
import tarfile
import unittest

import library_interface
from compat_support import CURRENT, FIFTH_RELEASE, differences, run
from harness.paths import SOURCE, temporary_folder

LIBRARY = CURRENT.parent / "lib/libcanopy.so.1"
HEADER = "include/canopy/canopy.h"


def declarations_in(header):
    """The functions, the constants, and the fields of each struct by position."""
    code = " ".join(re.sub(r"/\*.*?\*/", "", header.read_text(), flags=re.DOTALL).split())
    functions = re.findall(r"(\w+\*?) (canopy_\w+)(\(.*?\));", code)
    return {**{name: result + parameters for result, name, parameters in functions},
            **dict(re.findall(r"(CANOPY_\w+) = (\d+)", code)),
            **{name: dict(enumerate(fields.split("; ")))
               for name, fields in re.findall(r"struct (\w+) { (.*?); }", code)}}


@unittest.skipIf(os.environ.get("CANOPY_SANITIZE"), "these cannot load an instrumented library")
class FifthReleaseTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.released = self.enterContext(temporary_folder())
        with tarfile.open(library_interface.library_archive(FIFTH_RELEASE)) as archive:
            archive.extractall(self.released)

    def examples(self, language):
        page = (self.released / f"docs/{language}.md").read_text()
        return re.findall(rf"```{language}\n(.*?)```", page, re.DOTALL)

    def run_python(self, tree, *arguments):
        with temporary_folder() as folder:
            return run("env", "-C", folder, f"CANOPY_LIBRARY={LIBRARY}",
                       f"PYTHONPATH={tree}/src/python:{SOURCE}/scripts",
                       sys.executable, "-B", *arguments)

    def run_c(self, source):
        run("cc", "-std=c99", "-pthread", "-I", self.released / "include", "-xc", "-", "-xnone",
            LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}", "-o", self.released / "program", stdin=source)
        return run("env", "-C", self.released, "./program")

    def test_the_header_keeps_its_functions_constants_and_layouts(self):
        released, current = (declarations_in(tree / HEADER) for tree in (self.released, SOURCE))
        self.assertEqual(differences(released, current), [])
        # Programs index an array of these, so it cannot grow either.
        self.assertEqual(released["canopy_header"], current["canopy_header"])

    def test_c_programs_with_the_released_header_run(self):
        self.assertEqual(self.run_c(*self.examples("c")), "ACME 12.50\n")
        misuse = self.released / "tests/embedding/programs/misuse.c"
        self.assertRegex(self.run_c(misuse.read_text()), "^ok ")

    def test_the_package_keeps_its_names_and_signatures(self):
        released, current = (json.loads(self.run_python(tree, library_interface.__file__))
                             for tree in (self.released, SOURCE))
        self.assertIn("publish", released["Node"]["members"])
        self.assertEqual(differences(released, current), [])

    def test_the_released_examples_run_with_both_packages(self):
        programs = [program for program in self.examples("python") if "boto3" not in program]
        self.assertEqual(len(programs), 4)
        for program in programs:
            expected = re.findall(r"print\(.*\)  # (.*)", program)
            for tree in self.released, SOURCE:
                with self.subTest(expected, package=tree):
                    self.assertEqual(self.run_python(tree, "-c", program).splitlines(), expected)


if __name__ == "__main__":
    unittest.main()
