"""scripts/test runs both groups of tests and reports passes, failures and skips separately."""
import os
import pathlib
import subprocess
import tempfile
import unittest

from harness.paths import SOURCE

LIBRARY = SOURCE / "scripts/lib/test_groups.sh"
SCRIPT = """set -euo pipefail
source "$0"
run_test_groups build -R "$1"
summarize_tests build/test-groups/*/ctest.log
"""
TESTS = """
add_test(good.compute true)
add_test(good.realtime true)
add_test(good.skipped sh -c "exit 77")
add_test(good.disabled false)
add_test(bad.compute false)
add_test(bad.realtime sh -c "kill -KILL $$")
add_test(bad.missing ./missing)
add_test(verbose sh -c "seq 100; false")
add_test(once sh -c "test -e failed || ! touch failed")
add_test(interrupted sh -c "kill -KILL $PPID")
add_test(unnoticed sh -c "./overflow 2>/dev/null || true")
set_tests_properties(good.realtime bad.realtime once PROPERTIES LABELS realtime)
set_tests_properties(good.skipped PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(good.disabled PROPERTIES DISABLED ON)
"""


class Summary(unittest.TestCase):
    def test_ends_with_the_last_output_of_a_failed_test(self):
        with tempfile.TemporaryDirectory() as folder:
            build = pathlib.Path(folder) / "build"
            build.mkdir()
            (build / "CTestTestfile.cmake").write_text(TESTS, encoding="utf-8")
            result = subprocess.run(["bash", "-c", SCRIPT, LIBRARY, "good|verbose"], cwd=folder,
                                    capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(result.stdout.splitlines()[-42:],
                         ["FAILED: verbose (build/test-groups/compute/ctest.log)",
                          *(f"    {number}" for number in range(61, 101)),
                          "2 passed, 1 failed, 2 skipped"])

    def test_lists_the_slowest_tests_whatever_their_outcome(self):
        log = (" 1/3 Test  #7: quick ....   Passed    0.20 sec\n"
               " 2/3 Test  #8: slow  # GetParam() = 1 ...   Passed    9.10 sec\n"
               " 3/3 Test #19: hung .....***Timeout 300.01 sec\n")
        listed = subprocess.check_output(
            ["bash", "-c", 'source "$0"; list_slowest_tests 2 -', LIBRARY], input=log, text=True)
        self.assertEqual(listed.split(), "300 s hung 9 s slow".split())

    def test_counts_and_exit_status(self):
        with tempfile.TemporaryDirectory() as folder:
            build = pathlib.Path(folder) / "build"
            build.mkdir()
            (build / "CTestTestfile.cmake").write_text(TESTS, encoding="utf-8")
            subprocess.run(["cc", "-fsanitize=undefined", "-xc", "-", "-o", build / "overflow"],
                           input=b"int main(int n, char** v) { return n + 2147483647; }",
                           check=True)
            for pattern, status, summary in (("good|bad", 1, "2 passed, 3 failed, 2 skipped"),
                                             ("unnoticed", 1, "1 passed, 1 failed, 0 skipped"),
                                             ("good", 0, "2 passed, 0 failed, 2 skipped"),
                                             ("good.compute", 0, "1 passed, 0 failed, 0 skipped"),
                                             ("once", 1, "0 passed, 1 failed, 0 skipped"),
                                             ("interrupted", 1, "0 passed, 1 failed, 0 skipped"),
                                             ("nothing", 1, "0 passed, 0 failed, 0 skipped")):
                with self.subTest(pattern):
                    result = subprocess.run(["bash", "-c", SCRIPT, LIBRARY, pattern], cwd=folder,
                                            env=os.environ | {"UBSAN_OPTIONS": ""},
                                            capture_output=True, text=True, timeout=60, check=False)
                    self.assertEqual((result.returncode, result.stdout.splitlines()[-1]),
                                     (status, summary), result.stderr)


if __name__ == "__main__":
    unittest.main()
