"""The C++ library behaves well in a process that it does not own, and builds into any program."""

import os
import re
import unittest

from embedding_case import EmbeddingCase, uninstrumented_only
from harness.paths import BIN, SOURCE


class Guest(EmbeddingCase):
    def check(self, scenario, *before):
        self.assertRegex(self.run_program(*before, BIN / "guest", scenario), "^(ok\n)+$")

    @unittest.skipIf(os.environ.get("CANOPY_SANITIZE"), "a sanitizer's locks do not survive a fork")
    def test_a_child_that_exits_leaves_its_parent_alone(self):
        self.check("fork")

    def test_children_hold_no_port_and_no_lock(self):
        self.check("children")

    def test_objects_can_be_used_and_destroyed_during_exit(self):
        for _ in range(2):
            self.check("global")
            self.assertIn("queues: ", self.errors)

    @uninstrumented_only
    def test_no_static_object_is_destroyed_while_a_node_may_still_run(self):
        libraries = [path for path in (BIN.parent / "src").glob("libcanopy_*.a")
                     if not re.search("daemon|sim|proto", path.name)]
        self.assertGreater(len(libraries), 10)
        # A static object's destructor is named just before the call that registers it.
        relocations = self.run_program(
            "bash", "-o", "pipefail", "-c",
            'llvm-objdump-22 --reloc "$@" | grep -F -B 4 __cxa_atexit | c++filt --no-verbose',
            "bash", *libraries)
        destructors = re.findall(r"R_\w+ +(.*::~.*)\n(?:[^~\n]*\n){0,3}?.* __cxa_atexit",
                                 relocations)
        self.assertGreater(len(destructors), 10)
        allowed = r"^boost::|^std::ios_base::Init|openssl_init|LoggerRescue"
        self.assertEqual([name for name in destructors if not re.search(allowed, name)], [])

    def test_the_directory_and_the_locale_may_change(self):
        self.check("directory")

    def test_every_thread_blocks_all_signals(self):
        self.check("signals")

    def test_errors_name_their_cause(self):
        self.check("causes")

    @uninstrumented_only
    def test_every_descriptor_is_close_on_exec_from_its_creation(self):
        calls = "open,openat,socket,accept,accept4,dup,eventfd2,epoll_create1,timerfd_create"
        for scenario in "children", "global":
            self.check(scenario, "strace", "-fqb", "execve", "-o", "trace", "-e", "trace=" + calls)
            opened = re.findall(r"^\d+ +(\w+\(.*?)(?: <unfinished ...>|\) += \d+)$",
                                (self.folder / "trace").read_text(), re.MULTILINE)
            self.assertGreater(len(opened), 50)
            # OpenSSL and RocksDB briefly open these files. accept4 shows its flags at its end.
            allowed = r"CLOEXEC|openssl[\w-]*\.cnf|/comm\b|random/uuid|^accept4"
            self.assertEqual([call for call in opened if not re.search(allowed, call)], [])
            self.assertNotRegex((self.folder / "trace").read_text(), r"accept4.*, 0\) = \d")


@uninstrumented_only
class Building(EmbeddingCase):
    def configure(self, text):
        self.run_program("cmake", "--install", BIN.parent, "--component", "development",
                         "--prefix", "prefix")
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(app LANGUAGES CXX)\n" + text)
        self.run_program("cmake", "-G", "Ninja", "-B", "build",
                         f"-DCMAKE_PREFIX_PATH={self.folder}/prefix;{SOURCE}/build/deps/boost/usr")

    def test_both_installed_targets_link_into_shared_objects(self):
        (self.folder / "plugin.cpp").write_text("")
        self.configure("find_package(canopy REQUIRED)\n" + "".join(
            f"add_library({name} MODULE plugin.cpp)\n"
            f"target_link_libraries({name} PRIVATE canopy::{name})\n"
            f"target_link_options({name} PRIVATE LINKER:--no-undefined,-u,{symbol})\n"
            for name, symbol in (("node", "_ZN6canopy4NodeD1Ev"),
                                 ("canopy", "_ZN6canopy7GatewayD1Ev"))))
        self.run_program("cmake", "--build", "build")
        self.assertIn("librocksdb.so", self.run_program("readelf", "-d", "build/libcanopy.so"))
        self.run_program("python3", "-c", "import ctypes; ctypes.CDLL('build/libnode.so'); "
                                          "ctypes.CDLL('build/libcanopy.so')")

    def test_cmake_names_both_versions_of_boost(self):
        self.configure("add_library(Boost::headers INTERFACE IMPORTED)\nset(Boost_VERSION 1.74.0)\n"
                       "find_package(canopy REQUIRED COMPONENTS node)\n")
        self.assertRegex(self.errors,
                         r"built with Boost 1\.8\d\.0, but this project uses Boost\s+1\.74")

    def test_the_compiler_names_both_versions_of_boost(self):
        header = BIN.parent / "include/canopy/detail/boost_version.hpp"
        own = re.search(r"\d{6}", header.read_text())[0]
        (self.folder / "boost").mkdir()
        for version, kind in (("107400", "error"), ("108200", "warning"), (own, None),
                              ("108500", "error" if own == "108100" else "warning")):
            (self.folder / "boost/version.hpp").write_text(f"#define BOOST_VERSION {version}\n")
            for compiler in "g++", "clang++-22":
                self.run_program(compiler, "-fsyntax-only", "-I.", "-I", BIN.parent / "include",
                                 "-include", SOURCE / "include/canopy/detail/boost_check.hpp",
                                 "-x", "c++", "/dev/null", status=int(kind == "error"))
                self.assertRegex(self.errors,
                                 f"{kind}: .*Boost {own} .* Boost {version}" if kind else "^$")


if __name__ == "__main__":
    unittest.main()
