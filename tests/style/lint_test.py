"""scripts/lint reports planted faults in new files and leaves exempt files alone."""

import unittest

from checks_test import SOURCE_DIR, CheckTest

INTEGER_DIVISION = "inline double half(int n) { return 1.0 * (n / 2); }\n"


class LintTest(CheckTest):
    def setUp(self):
        super().setUp()
        for name in (".clang-tidy", ".flake8", ".mypy.ini"):
            self.plant(name, (SOURCE_DIR / name).read_text())
        self.plant("build/release/compile_commands.json", "[]")
        self.plant("scripts/lint-exempt.txt", "src/base/old.hpp\n")

    def test_reports_each_language(self):
        self.plant("src/base/new.hpp", INTEGER_DIVISION)
        self.plant("scripts/tool", "#!/usr/bin/env python3\ndef untyped(x):\n    return x\n")
        self.plant("scripts/other", "#!/bin/sh\nls $1\n")
        self.plant("tests/tools/new_test.py", "import os\n")
        self.assert_caught("lint", "bugprone-integer-division", "no-untyped-def", "SC2086", "F401")

    def test_tests_need_no_annotations(self):
        self.plant("tests/tools/new_test.py", "def untyped(x):\n    return x\n")
        self.assert_clean("lint")

    def test_exempt_file_is_ignored_when_included_or_named(self):
        self.plant("src/base/old.hpp", INTEGER_DIVISION)
        self.plant("src/base/new.cpp", '#include "base/old.hpp"\n')
        self.assert_clean("lint")
        self.assert_clean("lint", self.root / "src/base/old.hpp")

    def test_moved_file_is_exempt_but_a_namesake_is_not(self):
        self.plant("src/wire/old.hpp", INTEGER_DIVISION)
        self.assert_clean("lint")
        self.plant("src/base/old.hpp", "")
        self.assert_caught("lint", "src/wire/old.hpp:1:")

    def test_clashing_local_names_pass_but_compile_errors_do_not(self):
        self.plant("src/base/a.cpp", "static int local = 1;\n")
        self.plant("src/base/b.cpp", "static int local = 2;\n")
        self.assert_clean("lint")
        self.plant("src/base/c.cpp", "int broken = undeclared;\n")
        self.assert_caught("lint", "src/base/c.cpp:1:")
        self.assert_clean("lint", self.root / "src/base/a.cpp")

    def test_a_clash_hides_no_finding_on_either_side(self):
        self.plant("src/base/a.cpp", INTEGER_DIVISION)
        self.plant("src/base/b.cpp", INTEGER_DIVISION)
        self.assert_caught("lint", "src/base/a.cpp:1:", "src/base/b.cpp:1:")

    def test_rejects_a_missing_file(self):
        self.assertEqual(self.run_check("lint", self.root / "missing.cpp")[0], 2)


if __name__ == "__main__":
    unittest.main()
