"""C and Python programs that were written for a release work with the current library."""

import json
import os
import re
import sys
import tarfile
import unittest

import library_interface
from compat_support import (CURRENT, FIFTH_RELEASE, GATEWAY, SIXTH_RELEASE, TIMEOUT_S, differences,
                            run, start_peer, temporary_ring)
from harness.full_run import full_only
from harness.paths import SOURCE, temporary_folder
from harness.process import Process
from harness.waiting import wait_until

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
    release = FIFTH_RELEASE
    maxDiff = None

    def setUp(self):
        self.released = self.enterContext(temporary_folder())
        with tarfile.open(library_interface.library_archive(self.release)) as archive:
            archive.extractall(self.released)

    def examples(self, language):
        page = (self.released / f"docs/{language}.md").read_text()
        return re.findall(rf"```{language}\n(.*?)```", page, re.DOTALL)

    def python(self, tree):
        """The command that runs Python with the package of that tree, in an empty directory."""
        return ["env", "-C", self.enterContext(temporary_folder()), f"CANOPY_LIBRARY={LIBRARY}",
                f"PYTHONPATH={tree}/src/python:{SOURCE}/scripts", sys.executable, "-B"]

    def compile(self, source):
        run("cc", "-std=c99", "-pthread", "-I", self.released / "include", "-xc", "-", "-xnone",
            LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}", "-o", self.released / "program", stdin=source)
        return ["env", "-C", self.released, "./program"]

    def test_the_header_keeps_its_functions_constants_and_layouts(self):
        released, current = (declarations_in(tree / HEADER) for tree in (self.released, SOURCE))
        self.assertEqual(differences(released, current), [])
        # Programs index an array of these, so it cannot grow either.
        self.assertEqual(released["canopy_header"], current["canopy_header"])

    def test_c_programs_with_the_released_header_run(self):
        self.assertEqual(run(*self.compile(*self.examples("c"))), "ACME 12.50\n")

    @full_only  # tests/embedding runs the current version of this program with the first header
    def test_misuse_still_gives_errors(self):
        misuse = self.released / "tests/embedding/programs/misuse.c"
        # The program of 0.5.0 expects a replacement to remove a host's own file, which was a fault.
        source = re.sub(r'TRUE\(strstr\(text, "\\"lost_count.*',
                        'TRUE(access("host/app/own", F_OK) == 0);', misuse.read_text())
        self.assertRegex(run(*self.compile(source)), "^ok ")

    def test_the_package_keeps_its_names_and_signatures(self):
        released, current = (json.loads(run(*self.python(tree), library_interface.__file__))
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
                    self.assertEqual(run(*self.python(tree), "-c", program).splitlines(), expected)


class SixthReleaseTest(FifthReleaseTest):
    """Some of its programs are the clients of a daemon."""

    release = SIXTH_RELEASE

    @classmethod
    def setUpClass(cls):
        ring = cls.enterClassContext(temporary_ring())
        tokens, cls.token_file = ring.folder / "tokens", ring.folder / "app.token"
        line = run(CURRENT / "canopy", "token", "--rights", "publish,work")
        for path, text in (tokens, line), (cls.token_file, line.split()[0]):
            path.touch(0o600)
            path.write_text(text)
        cls.client = start_peer(ring, CURRENT, "a",
                                [*GATEWAY, "--http", "127.0.0.1:0", "--http-token-file", tokens])
        cls.url = cls.client.daemon.console_url()

    def examples(self, language):
        return [program.replace("http://127.0.0.1:7480", self.url)
                .replace("app.token", str(self.token_file))
                for program in super().examples(language)]

    def test_calls_that_do_not_block(self):
        source = self.released / "tests/embedding/programs/started_calls.c"
        self.assertEqual(run(*self.compile(source.read_text())), "ok\n")

    def test_the_c_worker_publishes_the_result_of_each_job(self):
        command = [*self.compile((self.released / "docs/examples/c/worker.c").read_text()),
                   f"server={self.url}", f"server-token-file={self.token_file}"]
        self.client.run("create", "results", "--mode", "durable")
        with Process(self.released / "worker.log", command) as worker:
            worker.wait_for_log("waiting for jobs")
            self.client.run("publish", "jobs", "--lines", stdin="a\nbc\n")
            self.assertEqual(self.client.run("join", "results", "--from", "1", "--count", "2"),
                             "1 bytes\n2 bytes\n")

    def test_the_python_consumer_continues_with_either_package(self):
        program = self.released / "docs/examples/python/durable_consumer.py"
        self.client.run("create", "orders", "--mode", "durable")
        for position, tree in enumerate((self.released, SOURCE), 1):
            self.client.run("publish", "orders", f"order {position}")
            with Process(self.released / "consumer.log",
                         [*self.python(tree), program, self.token_file, self.url]) as consumer:
                wait_until(lambda: self.client.json("history", "orders")["consumers"]
                           == {"billing": position}, "the commit", TIMEOUT_S)
                self.assertEqual(consumer.output(), f"order {position}\n")

    def test_the_python_deployment_replaces_a_directory(self):
        program = self.released / "docs/examples/python/deploy_files.py"
        self.assertEqual(run(*self.python(SOURCE), program),
                         "web-1 has ['app.py', 'old.py']\nweb-1 has ['app.py']\n")


if __name__ == "__main__":
    unittest.main()
