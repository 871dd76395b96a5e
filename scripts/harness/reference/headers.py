"""The public declarations of the C and C++ headers, with their comments.

The patterns rely on the layout that clang-format gives the headers.
"""

import re
from pathlib import Path

from harness.paths import SOURCE
from harness.reference.markdown import Blocks, code, link, prose, table

HEADERS = SOURCE / "include/canopy"
HIDDEN = re.compile("|".join([
    r"^#.*\n",
    r"^namespace canopy \{\n|^\}  // namespace canopy\n",
    r"^namespace \w+ \{\n(.*\n)*?\}(  // namespace \w+)?\n",  # nested namespaces are internal
    r"\n? private:\n(.*\n)*?(?=\};| public:)",
    r"^(class|struct) \w+;\n",
]), re.MULTILINE)
FUNCTION_BODY = re.compile(r"""
    (?P<signature_end> \) (\ const)? (\ noexcept)? )
    (\s+ :\ .*?)?                             # member initializers
    \ \{ ( .*\} | \n (.*\n)*? \ {0,2}\}$ )
""", re.MULTILINE | re.VERBOSE)
TYPE_NAME = re.compile(r"^(?:class|struct|enum class|using) (\w+) ", re.MULTILINE)


def read_cpp(header: Path) -> tuple[str, str]:
    """The opening comment, and the public declarations."""
    comment, text = header.read_text(encoding="utf-8").split("#pragma once\n")
    text = FUNCTION_BODY.sub(r"\g<signature_end>;", HIDDEN.sub("", text))
    if text.count("{") != text.count("}"):
        raise ValueError(f"{header} has a layout that {__name__} cannot read")
    return re.sub(r"(?m)^// ?", "", comment), re.sub(r"\n{3,}", "\n\n", text)


def cpp_page() -> Blocks:
    yield "All names are in the namespace `canopy`. [Embedding](../embedding.md) is the guide."
    headers = {f"canopy/{path.name}": read_cpp(path) for path in sorted(HEADERS.glob("*.hpp"))}
    yield table(["Header", "Types"], ((link(name), ", ".join(TYPE_NAME.findall(declarations)))
                                      for name, (_, declarations) in headers.items()))
    for name, (comment, declarations) in headers.items():
        yield f"## {name}"
        yield from prose(comment, "cpp")
        yield code(declarations, "cpp")


def c_page() -> Blocks:
    yield "[The C library](../c.md) is the guide."
    text = (HEADERS / "canopy.h").read_text(encoding="utf-8")
    opening, declarations, _ = re.split(r"#ifdef __cplusplus\n.*\n#endif\n", text)
    yield from prose(re.sub(r"(?m)^[/ ]\* ?", "", opening.split("*/")[0]))
    parts = ["Error codes and handles", *re.split(r"/\* --- (.*) --- \*/", declarations)]
    for title, part in zip(parts[::2], parts[1::2]):
        yield f"## {title}"
        yield code(part, "c")
