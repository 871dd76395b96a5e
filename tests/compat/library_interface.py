"""Records a release's C header, Python package and the programs that it documents and tests.

As a program, it prints the public interface of the package canopy_p2p as JSON.
"""

import enum
import importlib
import inspect
import json
import lzma
import subprocess

from compat_support import FIXTURES, SIXTH_RELEASE, is_at_least
from harness.paths import SOURCE

RECORDED = ("include/canopy/canopy.h", "src/python/canopy_p2p", "docs/c.md", "docs/python.md",
            "tests/embedding/programs/misuse.c")
SIXTH_RELEASE_RECORDED = ("tests/embedding/programs/started_calls.c", "docs/examples/c",
                          "docs/examples/python/deploy_files.py",
                          "docs/examples/python/durable_consumer.py")


def library_archive(release):
    return FIXTURES / release / "library.tar.xz"


def write_library_fixtures(release):
    paths = RECORDED + (SIXTH_RELEASE_RECORDED if is_at_least(release, SIXTH_RELEASE) else ())
    archive = subprocess.check_output(["git", "archive", release, *paths], cwd=SOURCE)
    library_archive(release).write_bytes(lzma.compress(archive))


def describe_member(member):
    if not inspect.isfunction(member):
        return "attribute"
    described = {"is coroutine": inspect.iscoroutinefunction(member), "required count": 0}
    for position, each in enumerate(inspect.signature(member).parameters.values()):
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            described[each.kind.name] = True
            continue
        described["required count"] += each.default is each.empty
        described[each.name] = {"default": repr(each.default)}
        if each.kind != each.KEYWORD_ONLY:
            described[each.name]["position"] = position
    return described


def describe_export(value):
    if not inspect.isclass(value):
        return type(value).__name__
    if issubclass(value, enum.Enum):
        return {member.name: member.value for member in value}
    members = {name: describe_member(member) for name, member in inspect.getmembers(value)
               if not name.startswith("_") or (name.endswith("__") and inspect.isfunction(member))}
    return {"bases": {base.__name__: True for base in value.__mro__
                      if not base.__name__.startswith("_")}, "members": members}


if __name__ == "__main__":
    package = importlib.import_module("canopy_p2p")
    print(json.dumps({name: describe_export(getattr(package, name)) for name in package.__all__}))
