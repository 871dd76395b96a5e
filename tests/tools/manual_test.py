#!/usr/bin/env python3
"""The examples in the README and the manual work, and their links and option list are current."""
import contextlib
import itertools
import os
import re
import shlex
import subprocess
import tempfile
import unittest

from harness.paths import BIN, SOURCE
from harness.process import free_port
from lib.terminal import DEADLINE_S, Terminal

ADDRESS = re.compile(r"127\.0\.0\.1:\d+")


def console_steps(text):
    """Yields each command of the console blocks, with the output lines shown below it."""
    for block in re.findall(r"```console\n(.*?)```", text, re.DOTALL):
        for step in re.split(r"^\$ ", block.replace("\\\n", ""), flags=re.MULTILINE)[1:]:
            command, *output = step.splitlines()
            yield command, output


def anchors(page):
    headings = re.findall(r"^#+ (.*)", page.read_text(encoding="utf-8"), re.MULTILINE)
    return [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]


def linked_files(text):
    return re.findall(r"\]\(([\w./-]+)[#)]", text)


class Manual(unittest.TestCase):
    def follow(self, page):
        text = (SOURCE / page).read_text(encoding="utf-8")
        addresses = {shown: f"127.0.0.1:{free_port()}" for shown in set(ADDRESS.findall(text))}
        steps = list(console_steps(ADDRESS.sub(lambda match: addresses[match[0]], text)))
        self.assertTrue(steps)
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="canopy-manual-"))
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("CANOPY_", "AWS_"))}
        # Keep the default socket and port apart from any daemon that already runs.
        environment.update(PATH=f"{BIN.resolve()}:{os.environ['PATH']}",
                           XDG_RUNTIME_DIR=directory, TMPDIR=directory, CANOPY_LISTEN="127.0.0.1:0")
        os.symlink(SOURCE / "docs", f"{directory}/docs")
        # The test of the release archive runs the shell in another Debian system.
        before = shlex.split(os.environ.get("CANOPY_TEST_BEFORE_SHELL", ""))
        with contextlib.closing(Terminal(directory, environment, before)) as terminal:
            for command, output in steps:
                terminal.run(command, output)

    def test_readme(self):
        self.follow("README.md")

    def test_getting_started(self):
        self.follow("docs/getting-started.md")

    def test_releases(self):
        self.follow("docs/files.md")

    def test_no_command_of_the_readme_or_the_tour_is_untested(self):
        def other_commands(page):
            blocks = re.findall(r"```(\w*)\n(.*?)```", (SOURCE / page).read_text(), re.DOTALL)
            return [line.split("#")[0].strip() for language, block in blocks
                    if language not in ("console", "python") for line in block.splitlines()]

        # local_ring_test.py has the first, and release_test.py those of containers.md.
        # embedding/python_test.py runs the Python example.
        self.assertEqual(other_commands("README.md"),
                         ["scripts/run", "scripts/test", *other_commands("docs/containers.md")[:2]])
        self.assertEqual(other_commands("docs/getting-started.md"), [])

    def test_each_page_is_in_one_part_of_the_index(self):
        listed = re.findall(r"\]\(([\w-]+\.md)\)", (SOURCE / "docs/README.md").read_text())
        self.assertCountEqual(["README.md", *listed],
                              [page.name for page in SOURCE.glob("docs/*.md")])

    def test_embedding_example(self):
        result = subprocess.run([BIN / "embedding_example"], text=True, timeout=DEADLINE_S,
                                capture_output=True, check=True)
        self.assertEqual(result.stdout, "ACME 12.50\n")
        self.assertRegex(result.stderr, r"\[canopy\] \[info\] example-\S+: ")

    def test_option_list_is_current(self):
        subprocess.run([SOURCE / "scripts/update-option-docs", "--bin", BIN, "--check"], check=True)

    def test_links_for_users_and_operators_need_no_sources(self):
        """A package has only the manual and the files beside it."""
        docs = SOURCE.resolve() / "docs"
        beside = [docs.parent / name for name in ("README.md", "CHANGELOG.md", "LICENSE")]
        index = (docs / "README.md").read_text(encoding="utf-8")
        pages = [docs.parent / "README.md"]
        for title in ("Using", "Operating"):
            part = index.split(f"\n## {title}\n")[1].split("\n## ")[0]
            self.assertTrue(linked_files(part), title)
            pages += [docs / name for name in linked_files(part)]
        for page in pages:
            for path in linked_files(page.read_text(encoding="utf-8")):
                with self.subTest(page=page.name, path=path):
                    target = (page.parent / path).resolve()
                    self.assertTrue(target.is_relative_to(docs) or target in beside)

    def test_links_resolve(self):
        folders = (SOURCE / name for name in ("docs", "scripts", "src", "tests", "tools"))
        for page in itertools.chain(SOURCE.glob("*.md"), *(each.rglob("*.md") for each in folders)):
            text = page.read_text(encoding="utf-8")
            for path, anchor in re.findall(r"\]\(([\w./-]*)(?:#([\w-]+))?\)", text):
                with self.subTest(page=str(page), path=path, anchor=anchor):
                    target = page.parent / path if path else page
                    self.assertTrue(target.exists())
                    if anchor:
                        self.assertIn(anchor, anchors(target))


if __name__ == "__main__":
    unittest.main()
