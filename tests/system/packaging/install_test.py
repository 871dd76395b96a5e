"""The installed files, the packages and FetchContent, used from outside the checkout."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request

from harness.full_run import full_only
from harness.paths import BIN, MANUAL, SOURCE, temporary_folder

packaged_only = unittest.skipUnless(
    "CANOPY_PRIVATE_RUNTIME:BOOL=ON" in (BIN.parent / "CMakeCache.txt").read_text(),
    "needs the preset package")
PROJECT = "cmake_minimum_required(VERSION 4.4)\nproject(app LANGUAGES CXX)\n"


def run(*command, **options):
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=1700, check=False, **options)
    if result.returncode != 0:
        raise AssertionError(f"{command} failed:\n{result.stdout[-4000:]}")
    return result.stdout


@unittest.skipIf(os.environ.get("CANOPY_SANITIZE"), "instrumented libraries are not installed")
class InstallTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = cls.enterClassContext(temporary_folder())
        run("cmake", "--install", BIN.parent, "--prefix", cls.root / "first")
        cls.prefix = (cls.root / "first").rename(cls.root / "moved prefix")

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=self.root))
        self.build = self.folder / "build"

    def configure(self, source, *options):
        return run("cmake", "-G", "Ninja", "-S", source, "-B", self.build, *options,
                   f"-DCMAKE_PREFIX_PATH={self.prefix};{SOURCE}/build/deps/boost/usr")

    def check_examples(self, programs):
        run("cmake", "--build", self.build, "-j", "2")
        self.assertIn("received ACME 12.50\n", run(programs / "publish_subscribe"))
        self.assertIn("hello, world\n", run(programs / "request_reply"))
        commands = run("ninja", "-C", self.build, "-t", "commands", "publish_subscribe")
        self.assertNotIn("rocksdb", commands)
        with subprocess.Popen([programs / "queue_gateway", self.folder / "data"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as gateway:
            url = next(line for line in gateway.stdout if line.startswith("queue at")).split()[-1]
            print("order 17", file=gateway.stdin, flush=True)
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with direct.open(url, b"Action=ReceiveMessage&WaitTimeSeconds=20", 60) as response:
                self.assertIn(b"<Body>order 17</Body>", response.read())
            gateway.communicate(timeout=60)
        self.assertEqual(gateway.returncode, 0)

    @full_only
    def test_find_package(self):
        for path in self.prefix.rglob("*.cmake"):
            self.assertNotIn(f"{SOURCE}/", path.read_text())
        self.configure(self.prefix / "share/canopy/examples")
        self.check_examples(self.build)

    @unittest.skipIf(MANUAL == SOURCE, "the build compiles the programs of the current manual")
    def test_the_cpp_programs_of_a_released_manual(self):
        project = shutil.copytree(MANUAL / "docs/examples/embedding", self.folder / "examples")
        guide = (MANUAL / "docs/embedding.md").read_text()
        (project / "guide.cpp").write_text(re.search(r"```cpp\n(.*?)```", guide, re.DOTALL)[1])
        with (project / "CMakeLists.txt").open("a") as file:
            file.write("add_executable(guide guide.cpp)\n"
                       "target_link_libraries(guide PRIVATE canopy::canopy)\n")
        self.configure(project)
        self.check_examples(self.build)
        self.assertIn("ACME 12.50\n", run(self.build / "guide"))
        self.assertIn("hello, world\n", run(self.build / "coroutines"))

    def test_projects_that_ask_for_an_earlier_version_find_this_one(self):
        (self.folder / "CMakeLists.txt").write_text(
            PROJECT + "find_package(canopy ${WANTED} REQUIRED COMPONENTS node)\n"
            'message(STATUS "found canopy ${canopy_VERSION}")\n')
        version = run(BIN / "canopy", "--version").split()[-1]
        for wanted in ("0.1", "0.1.0", "0.1.1", "0.2", "0.2.0", "0.3", "0.3.0", "0.4", "0.5",
                       "0.6", version):
            self.assertIn(f"found canopy {version}\n",
                          self.configure(self.folder, f"-DWANTED={wanted}"))
        with self.assertRaisesRegex(AssertionError, r"compatible\s+with\s+requested\s+version"):
            self.configure(self.folder, "-DWANTED=99")

    def test_only_queues_need_rocksdb(self):
        (self.folder / "CMakeLists.txt").write_text(
            PROJECT + "find_package(canopy REQUIRED COMPONENTS ${PART})\n")
        self.configure(self.folder, "-DPART=node", "-DCMAKE_DISABLE_FIND_PACKAGE_RocksDB=ON")
        with self.assertRaisesRegex(AssertionError, "it needs RocksDB"):
            self.configure(self.folder, "-DPART=queues")

    def test_man_pages_have_every_option(self):
        for page, command in (("man8/canopyd.8", "canopyd --help-all"),
                              ("man1/canopy.1", "canopy queue receive --help")):
            groff = ("groff", "-man", "-Tascii", self.prefix / "share/man" / page)
            self.assertEqual(run(*groff, "-ww", "-z"), "")
            shown = run(*groff, "-P-cbou")
            program, *arguments = command.split()
            for option in re.findall(r"^  (--[\w-]+)", run(BIN / program, *arguments), re.M):
                self.assertRegex(shown, rf"\n +{option}\s")

    def test_man_pages_have_the_usual_sections(self):
        for page in "man8/canopyd.8", "man1/canopy.1":
            lines = (self.prefix / "share/man" / page).read_text().splitlines()
            for section in "EXIT STATUS", "SIGNALS", "FILES":
                self.assertEqual(lines.count(f".SH {section}"), 1, (page, section))

    def test_links_of_the_installed_manual_resolve(self):
        manual = self.prefix / "share/doc/canopy"
        for page in manual.rglob("*.md"):
            for path in re.findall(r"\]\(([\w./-]+)[#)]", page.read_text(encoding="utf-8")):
                self.assertTrue((page.parent / path).exists(), (page, path))

    @packaged_only
    def test_programs_need_no_shared_fmt_or_spdlog(self):
        for program in "canopy", "canopyd":
            needed = run("readelf", "--dynamic", self.prefix / "bin" / program)
            self.assertIn("libssl", needed)
            self.assertNotRegex(needed, "libfmt|libspdlog")

    def test_completion(self):
        script = ('source "./$1"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); '
                  '"_$1" "$1" "${!#}"; echo "${COMPREPLY[*]}"')
        for line, expected in (("canopy jo", "join"), ("canopy sub g --fail", "--fail-on-loss"),
                               ("canopy --control join queue rec", "receive"),
                               ("canopy queue list --js", "--json"),
                               ("canopy publish $(false) ] --ack ", "none root members"),
                               ("canopyd --control-g", "--control-group"),
                               ("canopyd --profile = w", "wan")):
            self.assertEqual(run("bash", "-c", script, "bash", *line.split(" "),
                                 cwd=self.prefix / "share/bash-completion/completions"),
                             expected + "\n", line)

    @full_only
    @packaged_only
    def test_packages(self):
        said = run(SOURCE / "scripts/package", "--build", BIN.parent, "--output", self.folder,
                   "--json")
        files = [self.folder / json.loads(line)["file"]
                 for line in said.splitlines() if line.startswith("{")]
        runtime, library, development, _, tarball = (
            next(file for file in files if file.match(pattern))
            for pattern in ("canopy_*.deb", "libcanopy1_*", "libcanopy-dev_*", "*.whl", "*.tar.gz"))
        self.assertLess(runtime.stat().st_size, 15_000_000)
        self.assertIn("libssl3", run("dpkg-deb", "--field", runtime, "Depends"))
        for package in "librocksdb-dev", "libprotobuf-dev", "libssl-dev":
            self.assertIn(package, run("dpkg-deb", "--field", development, "Depends"))
        run("lintian", "--fail-on", "error", runtime, library, development)
        run("tar", "-xf", tarball, "-C", self.folder, "--strip-components=1")
        self.assertIn(", stripped", run("file", self.folder / "bin/canopyd"))
        self.assertTrue((self.folder / "include/canopy/node.hpp").exists())
        self.assertIn(f"{self.folder}/lib/canopy/librocksdb",
                      run("ldd", self.folder / "lib/libcanopy.so"))
        if os.geteuid() != 0:
            self.skipTest("installing the packages needs root")
        self.assertIn("\ngroup message\nqueue message\n",
                      run(SOURCE / "tests/system/packaging/try_package.sh", runtime,
                          cwd=self.folder))

    @full_only
    def test_fetch_content(self):
        clone = shutil.copytree(SOURCE, self.folder / "canopy",
                                ignore=shutil.ignore_patterns(".git", "build", "tests"))
        for command in "init -b main", "add .", "-c user.name=a -c user.email=a commit -m Copy":
            run("git", *command.split(), cwd=clone)
        shutil.copytree(SOURCE / "docs/examples/embedding", self.folder / "examples")
        (self.folder / "CMakeLists.txt").write_text(
            f"{PROJECT}include(FetchContent)\n"
            f"FetchContent_Declare(canopy GIT_REPOSITORY file://{clone} GIT_TAG main)\n"
            "FetchContent_MakeAvailable(canopy)\nadd_subdirectory(examples)\n")
        self.configure(self.folder, "-DCMAKE_CXX_FLAGS=-O0", "-DCMAKE_UNITY_BUILD=ON",
                       "-DCMAKE_UNITY_BUILD_BATCH_SIZE=32")
        self.check_examples(self.build / "examples")
        self.assertEqual(list(self.build.glob("_deps/canopy-build/bin/*")), [])
        run("cmake", "--install", self.build, "--prefix", self.folder / "installed")
        self.assertFalse((self.folder / "installed").exists())


if __name__ == "__main__":
    unittest.main()
