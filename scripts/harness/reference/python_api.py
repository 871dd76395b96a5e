"""The public classes of the Python package. Its sources are parsed, so no library is needed."""

import ast
import inspect
import re
import textwrap
from collections.abc import Iterator

from harness.paths import SOURCE
from harness.reference.markdown import Blocks, code, link, prose

PACKAGE = SOURCE / "src/python/canopy_p2p"
INDENT = "    "
PUBLIC = re.compile(r"[A-Za-z]\w*|__(init|a?enter|a?iter)__")
Function = ast.FunctionDef | ast.AsyncFunctionDef


def docstring(node: ast.stmt | None) -> str:
    match node:
        case ast.Expr(value=ast.Constant(value=str(text))):
            text = inspect.cleandoc(text)
            return f'"""{text}\n"""' if "\n" in text else f'"""{text}"""'
    return ""


def attributes(body: list[ast.stmt], prefix: str = "") -> Iterator[str]:
    """With the prefix "self.", those that a constructor sets, without their first values."""
    for node, following in zip(body, [*body[1:], None]):
        text = ast.unparse(node)
        if re.match(re.escape(prefix) + r"[A-Za-z]\w*(: | = )", text):
            yield text.removeprefix(prefix).split(" = ")[0] if prefix else text
            if comment := docstring(following):
                yield comment


def method(node: Function) -> str:
    arguments = re.split(r", (?![^\[]*\])", ast.unparse(node.args).replace("=", " = "))
    shown = [argument for argument in arguments if not argument.startswith("_")]
    start = f"{'async ' if isinstance(node, ast.AsyncFunctionDef) else ''}def {node.name}("
    end = f") -> {ast.unparse(node.returns)}:" if node.returns else "):"
    # Lines break only between arguments, so all other spaces are hidden from textwrap.
    signature = (start + ",\n".join(shown).removesuffix(",\n*") + end).replace(" ", "\0")
    text = textwrap.fill(signature, 92, subsequent_indent=" " * len(start)).replace("\0", " ")
    if "property" in map(ast.unparse, node.decorator_list):
        text = "@property\n" + text
    comment = docstring(node.body[0])
    return text + ("\n" + textwrap.indent(comment, INDENT) if comment else " ...")


def declaration(node: ast.ClassDef) -> str:
    methods = {each.name: each for each in node.body
               if isinstance(each, (ast.FunctionDef, ast.AsyncFunctionDef))}
    fields = list(attributes(node.body))
    if "__init__" in methods:
        typed = {each.arg: ast.unparse(each) for each in methods["__init__"].args.args}
        fields += (typed.get(text, text) for text in attributes(methods["__init__"].body, "self."))
    members = [method(each) for name, each in methods.items() if PUBLIC.fullmatch(name)]
    body = "\n\n".join(["\n".join(fields), *members]).strip() or "..."
    return ast.unparse(node).splitlines()[0] + "\n" + textwrap.indent(body, INDENT)


def page() -> Blocks:
    modules = {path.stem: ast.parse(path.read_bytes()) for path in sorted(PACKAGE.glob("*.py"))}
    statements = [node for module in modules.values() for node in module.body]
    assignments = {ast.unparse(node.targets[0]): node.value for node in statements
                   if isinstance(node, ast.Assign)}
    classes = {node.name: node for node in statements if isinstance(node, ast.ClassDef)}
    exported = {name: declaration(classes[name])
                for name in ast.literal_eval(assignments["__all__"]) if name in classes}
    options = [declaration(node) for node in modules["options"].body
               if isinstance(node, ast.ClassDef)]
    mentioned = re.findall(r"\b[A-Z][a-z]\w*", " ".join([*exported.values(), *options]))

    yield "[Python](../python.md) is the guide."
    yield from prose(ast.get_docstring(modules["__init__"]) or "", "python")
    yield f"The classes are {', '.join(map(link, exported))}."
    for name, text in exported.items():
        yield f"## {name}"
        yield from prose(ast.get_docstring(classes[name]) or "", "python")
        yield code(text, "python")
    yield "## Keyword options"
    yield "[Commands](commands.md) and [Daemon options](options.md) give their meanings."
    yield code("\n\n".join(options), "python")
    yield "## Type aliases"
    yield code("\n".join(f"{name} = {ast.unparse(value)}" for name, value in assignments.items()
                         if name in mentioned), "python")
