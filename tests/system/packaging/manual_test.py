"""The examples in the README and the guides work, and links and generated pages are current.

The `console` blocks of a page run in one shell, from the top, in an empty directory. Each guide
that has some gets a test, such as test_guide_getting_started.
"""
import contextlib
import functools
import itertools
import os
import re
import shlex
import subprocess
import tempfile
import unittest

from harness.paths import BIN, MANUAL, SOURCE
from harness.process import free_port
from harness.reference.markdown import anchor
from support.manual_site import blocks
from terminal import DEADLINE_S, Terminal

ADDRESS = re.compile(r"127\.0\.0\.1:\d+")


def console_steps(text):
    """Yields each command of the console blocks, with the output lines shown below it."""
    for block in re.findall(r"```console\n(.*?)```", text, re.DOTALL):
        for step in re.split(r"^\$ ", block.replace("\\\n", ""), flags=re.MULTILINE)[1:]:
            command, *output = step.splitlines()
            yield command, output


def without_code(page):
    return re.sub(r"(?ms)^```.*?^```", "", page.read_text(encoding="utf-8"))


def anchors(page):
    return [anchor(heading) for heading in re.findall(r"(?m)^#+ (.*)", without_code(page))]


def linked_files(text):
    return re.findall(r"\]\(([\w./-]+)[#)]", text)


class Manual(unittest.TestCase):
    def check_self_contained(self, commands):
        """Catches a procedure for real hosts before it runs. That belongs in an `sh` block."""
        self.assertNotRegex(commands, r"\b(sudo|systemctl|ssh|scp) |://(?!(\S+@)?127\.0\.0\.1:)")
        before_a_daemon = re.split(r"canopyd .*&", commands)[0]
        self.assertNotRegex(before_a_daemon, r"\bcanopy (?!ca |secret|token)",
                            "start a daemon first")

    def follow(self, page):
        text = (MANUAL / page).read_text(encoding="utf-8")
        addresses = {shown: f"127.0.0.1:{free_port()}" for shown in set(ADDRESS.findall(text))}
        steps = list(console_steps(ADDRESS.sub(lambda match: addresses[match[0]], text)))
        self.assertTrue(steps)
        self.check_self_contained("\n".join(command for command, _ in steps))
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="canopy-manual-"))
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("CANOPY_", "AWS_"))}
        # Keep the default socket and port apart from any daemon that already runs.
        environment.update(PATH=f"{BIN.resolve()}:{os.environ['PATH']}",
                           XDG_RUNTIME_DIR=directory, TMPDIR=directory, CANOPY_LISTEN="127.0.0.1:0")
        os.symlink(MANUAL / "docs", f"{directory}/docs")
        # The test of the release archive runs the shell in another Debian system.
        before = shlex.split(os.environ.get("CANOPY_TEST_BEFORE_SHELL", ""))
        with contextlib.closing(Terminal(directory, environment, before)) as terminal:
            for command, output in steps:
                terminal.run(command, output)

    def test_readme(self):
        self.follow("README.md")

    def test_no_command_of_the_readme_or_the_tour_is_untested(self):
        def other_commands(page):
            found = re.findall(r"```(\w*)\n(.*?)```", (SOURCE / page).read_text(), re.DOTALL)
            return [line.split("#")[0].strip() for language, block in found
                    if language not in ("console", "python") for line in block.splitlines()]

        # local_ring_test.py has the first, and release_test.py those of containers.md.
        # readme_cluster_test.py forms the cluster, and embedding/python_test.py runs the Python.
        self.assertEqual(other_commands("README.md"),
                         ["scripts/run", "scripts/test", *other_commands("docs/containers.md")[:2],
                          *map(str.strip, blocks("../README.md", "Form a cluster").splitlines())])
        self.assertEqual(other_commands("docs/getting-started.md"), [])

    def test_each_page_is_in_one_part_of_the_index(self):
        docs = SOURCE / "docs"
        listed = re.findall(r"\]\((\w[\w/-]*\.md)\)", (docs / "README.md").read_text())
        self.assertCountEqual(["README.md", *listed],
                              [str(page.relative_to(docs)) for page in docs.rglob("*.md")])

    def test_each_example_is_in_the_index_of_examples(self):
        folder = SOURCE / "docs/examples"
        listed = linked_files((folder / "README.md").read_text())
        for example in folder.glob("*/[!.]*.*"):
            self.assertIn(str(example.relative_to(folder)), listed)

    def test_embedding_example(self):
        result = subprocess.run([BIN / "embedding_example"], text=True, timeout=DEADLINE_S,
                                capture_output=True, check=True)
        self.assertEqual(result.stdout, "ACME 12.50\n")
        self.assertRegex(result.stderr, r"\[canopy\] \[info\] example-\S+: ")

    def test_generated_pages_are_current(self):
        subprocess.run([SOURCE / "scripts/update-reference", "--bin", BIN, "--check"], check=True)

    def test_links_for_users_and_operators_need_no_sources(self):
        """A package has only the manual and the files beside it."""
        docs = SOURCE.resolve() / "docs"
        beside = [docs.parent / name for name in ("README.md", "CHANGELOG.md", "LICENSE")]
        index = (docs / "README.md").read_text(encoding="utf-8")
        for_contributors = {docs / name for name in linked_files(index.split("## Contribute\n")[1])}
        for_contributors.add(docs / "reference/benchmarks.md")  # repeating them needs the sources
        for page in {docs.parent / "README.md", *docs.rglob("*.md")} - for_contributors:
            for path in linked_files(without_code(page)):
                with self.subTest(page=page.name, path=path):
                    target = (page.parent / path).resolve()
                    self.assertTrue(target.is_relative_to(docs) or target in beside)

    def test_links_resolve(self):
        folders = (SOURCE / name for name in ("docs", "scripts", "src", "tests", "tools"))
        for page in itertools.chain(SOURCE.glob("*.md"), *(each.rglob("*.md") for each in folders)):
            text = without_code(page)
            for path, heading in re.findall(r"\]\(([\w./-]*)(?:#([\w-]+))?\)", text):
                with self.subTest(page=str(page), path=path, heading=heading):
                    target = page.parent / path if path else page
                    self.assertTrue(target.exists())
                    if heading:
                        self.assertIn(heading, anchors(target))


for guide in MANUAL.glob("docs/*.md"):
    if "```console\n" in guide.read_text(encoding="utf-8"):
        setattr(Manual, "test_guide_" + guide.stem.replace("-", "_"),
                functools.partialmethod(Manual.follow, guide))

if __name__ == "__main__":
    unittest.main()
