"""scripts/lint reports planted faults in new files and leaves exempt files alone."""

import json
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
        self.assert_caught("lint", "src/base/a.cpp:1:", "src/base/b.cpp:1:",
                           "costs a second pass: ", "redefinition of 'half'")

    def linted(self, *options):
        status, output = self.run_check("lint", "--json", self.root / "src", *options)
        self.assertEqual(status, 0, output)
        return [file for line in output.splitlines() for file in json.loads(line)["files"]]

    def test_repeats_only_what_a_change_affects(self):
        self.plant("src/base/old.hpp", "")
        self.plant("src/base/a.cpp", '#include "base/old.hpp"\n')
        self.plant("src/base/b.cpp", "")
        both = ["src/base/a.cpp", "src/base/b.cpp"]
        self.assertEqual(self.linted(), both)
        self.assertEqual(self.linted(), [])
        self.assertEqual(self.linted("--again"), both)
        self.plant("src/base/old.hpp", "struct Added;\n")
        self.assertEqual(self.linted(), both[:1])
        self.plant(".clang-tidy", "Checks: '-*,misc-*'\n")
        self.assertEqual(self.linted(), both)

    def test_reports_a_template_that_passed_before_it_was_instantiated(self):
        self.plant("src/base/half.hpp",
                   "#pragma once\ntemplate <class T> double half(T n) { return 1.0 * (n / 2); }\n")
        self.assert_clean("lint")
        self.plant("src/base/a.cpp", '#include "base/half.hpp"\ndouble one = half(2);\n')
        for _ in range(2):
            self.assert_caught("lint", "src/base/half.hpp:2:")

    def test_rejects_a_missing_file(self):
        self.assertEqual(self.run_check("lint", self.root / "missing.cpp")[0], 2)


if __name__ == "__main__":
    unittest.main()
