"""Proves that src/overlay uses no socket, file, thread or clock.

Its sources may include only the headers that are listed here. Because a header can declare more
than its name says, its compiled libraries may also call only the functions that are listed here.
Atomics and std::lock_guard are allowed: a node shares a few of the overlay's objects between its
threads, and supplies the mutex itself.
"""

import pathlib
import re
import subprocess

STANDARD_HEADERS = """algorithm array atomic bit charconv chrono cmath compare concepts cstddef
    cstdint cstring deque forward_list functional iterator limits list map memory mutex numeric
    optional queue set span string string_view tuple type_traits unordered_map utility variant
    vector""".split()
OTHER_HEADERS = re.compile(r"overlay/|base/(?!user_file)|canopy/|fmt/(core|format)\.h"
                           r"|boost/(circular_buffer|container/|system/|unordered/)|\w+\.pb\.h")

C_FUNCTIONS = re.compile(
    r"(__)?(mem[a-z]+|str[a-z_]+|bcmp|v?snprintf)(_chk)?|exp2?|expm1|ldexp|log2?|pow|sqrt|ceil"
    r"|abort|floor|l*round|_GLOBAL_OFFSET_TABLE_|_Unwind_Resume|__(cxa|gxx|stack_chk|aarch64)_\w+"
    r"|__[a-z]+[dt]i[234]"
    r"|__(assert_fail|dso_handle|dynamic_cast|libc_single_threaded|tls_get_addr)")
CPP_PREFIX = re.compile(r"^(typeinfo|vtable) for ")
CPP_FUNCTIONS = re.compile(
    r"operator (new|delete)|__cxxabiv1::|fmt::(?!.*print)"
    r"|([\w:]+[*& ]+)?google::protobuf::(?!.*File)"
    r"|std::(__cxx11::basic_string<|allocator<|_Rb_tree_|_Hash_bytes|__detail::_(List|Prime)"
    r"|__throw_|__glibcxx_assert|bad_|exception|\w+_error|out_of_range|nothrow|terminate"
    r"|ios_base::Init|ios_base_library_init)")


def may_include(header: str) -> bool:
    return header in STANDARD_HEADERS or OTHER_HEADERS.match(header) is not None


def symbols(option: str, libraries: list[pathlib.Path]) -> set[str]:
    listing = subprocess.check_output(["nm", "--demangle", "-j", option, *libraries], text=True)
    return {line for line in listing.splitlines() if line and not line.endswith(":")}


def forbidden_calls(folder: pathlib.Path) -> list[str]:
    """The symbols that the overlay's libraries in this folder need, and must not."""
    overlay = [folder / f"libcanopy_{name}.a" for name in ("wire", "pastry", "scribe")]
    below = [folder / f"libcanopy_{name}.a" for name in ("base", "proto")]
    needed = symbols("--undefined-only", overlay) - symbols("--defined-only", overlay + below)
    return sorted(name for name in needed if not C_FUNCTIONS.fullmatch(name)
                  and not CPP_FUNCTIONS.match(CPP_PREFIX.sub("", name)))
