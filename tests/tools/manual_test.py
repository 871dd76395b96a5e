#!/usr/bin/env python3
"""The examples in the README and the manual work, and their links and option list are current."""
import contextlib
import os
import re
import socket
import subprocess
import tempfile
import unittest

from harness.paths import BIN, SOURCE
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


class Manual(unittest.TestCase):
    def reserve_address(self):
        """The socket stays bound without listening, so no other test is assigned its port."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def follow(self, page):
        text = (SOURCE / page).read_text(encoding="utf-8")
        addresses = {shown: self.reserve_address() for shown in set(ADDRESS.findall(text))}
        steps = list(console_steps(ADDRESS.sub(lambda match: addresses[match[0]], text)))
        self.assertTrue(steps)
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="canopy-manual-"))
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("CANOPY_", "AWS_"))}
        # Keep the default socket and port apart from any daemon that already runs.
        environment.update(PATH=f"{BIN.resolve()}:{os.environ['PATH']}",
                           XDG_RUNTIME_DIR=directory, CANOPY_LISTEN="127.0.0.1:0")
        with contextlib.closing(Terminal(directory, environment)) as terminal:
            for command, output in steps:
                terminal.run(command, output)

    def test_readme(self):
        self.follow("README.md")

    def test_getting_started(self):
        self.follow("docs/getting-started.md")

    def test_embedding_example(self):
        result = subprocess.run([BIN / "embedding_example"], text=True, timeout=DEADLINE_S,
                                capture_output=True, check=True)
        self.assertEqual(result.stdout, "ACME 12.50\n")
        self.assertRegex(result.stderr, r"\[canopy\] \[info\] example: ")

    def test_option_list_is_current(self):
        subprocess.run([SOURCE / "scripts/update-option-docs", "--bin", BIN, "--check"], check=True)

    def test_links_resolve(self):
        for page in [*SOURCE.glob("*.md"), *SOURCE.glob("docs/*.md")]:
            text = page.read_text(encoding="utf-8")
            for path, anchor in re.findall(r"\]\(([\w./-]*)(?:#([\w-]+))?\)", text):
                with self.subTest(page=page.name, path=path, anchor=anchor):
                    target = page.parent / path if path else page
                    self.assertTrue(target.exists())
                    if anchor:
                        self.assertIn(anchor, anchors(target))


if __name__ == "__main__":
    unittest.main()
