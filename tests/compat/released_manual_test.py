"""The examples in the latest release's manual run on the current programs and libraries.

The tests that run the examples of the current manual are repeated on the released one, which comes
from the git history. An example may be edited only as an upgrade step in the changelog says.
"""

import os
import subprocess
import sys
import unittest
from typing import NamedTuple

from compat_support import RELEASES, SKIPPED, main
from harness.full_run import FULL
from harness.paths import SOURCE, temporary_folder

RELEASE = RELEASES[-1]


class Step(NamedTuple):
    changelog: str  # words from the step that allows this edit
    page: str
    released: str
    edited: str


STEPS = [
    Step("the column `UNSEEN`", "docs/queues.md", "LATE  UNSEEN  LOST", "LATE  ...  LOST"),
    Step("Give `--data` to the daemons that can found the cluster", "docs/getting-started.md",
         "--control a.sock &", "--control a.sock --data a-data &"),
    Step("Give `--data` to the daemons that can found the cluster", "docs/security.md",
         "canopyd --name a --http", "canopyd --name a --data a-data --http"),
]


class ReleasedManualTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not FULL:
            raise unittest.SkipTest("needs a full run")
        archive = subprocess.run(
            ["git", "archive", RELEASE, "README.md", "docs", "include/canopy/canopy.h"],
            cwd=SOURCE, capture_output=True)
        if archive.returncode != 0:
            raise unittest.SkipTest(f"the git history lacks {RELEASE}")
        cls.manual = cls.enterClassContext(temporary_folder())
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=cls.manual, check=True)
        for step in STEPS:
            text = (cls.manual / step.page).read_text()
            assert step.released in text, step
            (cls.manual / step.page).write_text(text.replace(step.released, step.edited))

    def repeat(self, file, *cases):
        """Runs the cases of a test file whose names contain one of these texts."""
        selection = [word for case in cases for word in ("-k", case)]
        result = subprocess.run([sys.executable, "-B", SOURCE / "tests" / file, "-v", *selection],
                                env=os.environ | {"CANOPY_TEST_MANUAL_DIR": str(self.manual)},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if result.returncode == SKIPPED:
            self.skipTest(result.stdout)
        self.assertEqual(result.returncode, 0, result.stdout)
        for case in cases:
            self.assertIn(case, result.stdout, f"{file} no longer has this case")
        if "(skipped=" in result.stdout:
            self.skipTest(result.stdout)

    def test_the_changelog_gives_a_step_for_each_edit(self):
        changelog = " ".join((SOURCE / "CHANGELOG.md").read_text().split())
        self.assertEqual([step for step in STEPS if step.changelog not in changelog], [])

    def test_console_blocks(self):
        self.repeat("system/packaging/manual_test.py", "test_readme", "test_guide_")

    def test_python_in_the_pages(self):
        self.repeat("embedding/python_test.py", "test_the_examples_of_the_manual")

    def test_python_programs(self):
        self.repeat("embedding/examples_test.py", "web_workers", "wsgi_worker", "pytest_fixture",
                    "durable_consumer", "a_second_release")

    def test_c_in_the_guide(self):
        self.repeat("embedding/c_library_test.py", "test_the_example_of_the_manual")

    def test_c_worker_with_the_released_header(self):
        self.repeat("embedding/examples_test.py", "test_the_c_worker")

    def test_cpp_programs(self):
        self.repeat("system/packaging/install_test.py", "cpp_programs_of_a_released_manual")

    def test_http_clients(self):
        self.repeat("system/http/http_api_test.py", "test_the_examples")

    def test_browser_page(self):
        self.repeat("system/console/example_page_test.py", "ExamplePage")

    def test_nats_clients(self):
        self.repeat("system/nats/behaviour_test.py", "test_the_examples_of_the_manual")

    def test_alerts(self):
        self.repeat("system/console/stable_metrics_test.py", "test_the_alerts", "is_served")


if __name__ == "__main__":
    main()
