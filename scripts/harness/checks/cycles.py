"""Finds dependency cycles among the modules of a layer. A module is a header with its sources."""

import graphlib
import re
from pathlib import Path

from harness.checks.sources import Tree

INCLUDE = re.compile(r'^#include "([^"]+)"', re.MULTILINE)
DECLARATION = re.compile(r"^(?:class|struct) (\w+);", re.MULTILINE)
DEFINITION = re.compile(r"^(?:class|struct) (\w+) [^;]*?\{", re.MULTILINE)


def module_of(path: Path, headers: list[Path]) -> Path:
    """The header that a file belongs to: tree.hpp for tree.cpp, and also for tree_upkeep.cpp."""
    owners = [header for header in headers
              if header.parent == path.parent and f"{path.stem}_".startswith(f"{header.stem}_")]
    return max(owners, key=lambda header: len(header.stem), default=path)


def find_cycle(tree: Tree, layer: str) -> list[Path]:
    """One cycle, in which each module uses the next, or an empty list.

    A forward declaration counts as a use, because a back pointer needs no include.
    """
    texts = {path: tree.read(path) for path in tree.files([f"src/{layer}"], [".hpp", ".cpp"])}
    # x_parts.hpp defines the private implementation of x.hpp, so the two are one module.
    headers = [path for path in texts if path.suffix == ".hpp" and not path.stem.endswith("_parts")]
    defined_in = {name: path for path in headers for name in DEFINITION.findall(texts[path])}
    graph: graphlib.TopologicalSorter[Path] = graphlib.TopologicalSorter()
    for path, text in texts.items():
        module = module_of(path, headers)
        used = {Path("src", target) for target in INCLUDE.findall(text)}
        used |= {defined_in[name] for name in DECLARATION.findall(text) if name in defined_in}
        graph.add(module, *sorted(used - {module}))
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        return list(reversed(error.args[1]))
    return []
