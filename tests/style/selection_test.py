"""`scripts/test PATH` finds a path's tests and targets, and no test file goes unregistered."""
import subprocess
import unittest

from harness.checks import selection
from harness.paths import SOURCE, temporary_folder

PROJECT = f"""cmake_minimum_required(VERSION 4.4)
project(sample NONE)
include("{SOURCE}/scripts/cmake/CanopyTestFiles.cmake")
set(CANOPY_STYLE_CHECKS ON)
canopy_register_test_file(tree/leaf_test.cpp tree_test)
canopy_register_test_file(tree/branch_test.cpp tree_test)
canopy_register_test_file(system/ring_test.py canopyd canopy)
canopy_test_properties(COST 40 FILES system/ring_test.py)
canopy_finish_test_files(${{PROJECT_SOURCE_DIR}}/tests)
"""


class Selection(unittest.TestCase):
    def setUp(self):
        self.root = self.enterContext(temporary_folder()).resolve()
        self.build = self.root / "build"
        self.write("CMakeLists.txt", PROJECT)
        for name in ("tests/tree/leaf_test.cpp", "tests/tree/branch_test.cpp",
                     "tests/system/ring_test.py", "src/tree/leaf.cpp", "src/tree/bark.cpp"):
            self.write(name)
        self.assertEqual(self.configure().returncode, 0)

    def write(self, name, text=""):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def configure(self):
        return subprocess.run(["cmake", "-GNinja", "-S", self.root, "-B", self.build],
                              capture_output=True, text=True, check=False)

    def select(self, path):
        return selection.select(self.root, self.build, [self.root / path])

    def test_a_file_selects_its_own_test_and_targets(self):
        self.assertEqual(self.select("tests/tree/leaf_test.cpp"),
                         (r"^tree\.leaf_test$", ["tree_test"]))
        self.assertEqual(self.select("tests/system"),
                         (r"^system\.ring_test$", ["canopy", "canopyd"]))

    def test_a_source_selects_its_test_or_else_its_folder(self):
        self.assertEqual(self.select("src/tree/leaf.cpp"), self.select("tests/tree/leaf_test.cpp"))
        self.assertEqual(self.select("src/tree/bark.cpp"), self.select("tests/tree"))

    def test_a_source_of_a_program_selects_the_system_tests(self):
        self.write("tools/canopy/main.cpp")
        self.assertEqual(self.select("tools/canopy/main.cpp"), self.select("tests/system"))

    def test_a_path_without_tests_is_an_error(self):
        for path in ("CMakeLists.txt", "tests/tree/missing_test.cpp", ".."):
            self.assertRaises(ValueError, self.select, path)

    def test_an_unregistered_file_fails_the_configuration(self):
        self.write("tests/system/nested/lost_test.py")
        result = self.configure()
        self.assertNotEqual(result.returncode, 0)
        self.assertIn("nested/lost_test.py", result.stderr)

    def test_properties_of_an_unknown_file_fail_the_configuration(self):
        (self.root / "tests/system/ring_test.py").rename(self.root / "tests/system/new_test.py")
        result = self.configure()
        self.assertNotEqual(result.returncode, 0)
        self.assertIn("system/ring_test.py", result.stderr)

    def test_an_edited_source_stays_separate_after_its_commit(self):
        def edited():
            selection.record_edited_sources(self.root, self.build)
            return (self.build / "edited-sources.txt").read_text()

        def commit():
            for command in (["init"], ["add", "src", "tests"], ["commit", "-m", "Change"]):
                subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost",
                                *command], cwd=self.root, check=True, capture_output=True)

        commit()
        self.assertEqual(edited(), "")
        self.write("src/tree/leaf.cpp", "// edited\n")
        self.assertEqual(edited(), "src/tree/leaf.cpp\n")
        commit()
        self.assertEqual(edited(), "src/tree/leaf.cpp\n")


if __name__ == "__main__":
    unittest.main()
