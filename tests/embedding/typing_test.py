"""The typed options of the Python package are those that the library takes."""

import inspect
import re
import unittest

from harness.paths import SOURCE
from python_case import PythonCase, canopy


def methods_with_options(kind):
    """Yields each one's name, some valid arguments, and the names of its typed options."""
    for name, method in inspect.getmembers(kind, inspect.isfunction):
        *others, last = inspect.signature(method).parameters.values()
        if last.kind == last.VAR_KEYWORD:
            typed = getattr(canopy.options, re.fullmatch(r"Unpack\[(\w+)]", last.annotation)[1])
            yield name, ["x" for each in others[1:] if each.default is each.empty], flags_of(typed)


def flags_of(typed):
    return {name.rstrip("_").replace("_", "-") for name in typed.__annotations__}


class Typing(PythonCase):
    def refusal(self, call, *arguments, **options):
        with self.assertRaises(canopy.InvalidArgument) as raised:
            call(*arguments, **options, misspelled=1)
        return str(raised.exception)

    def listed_by(self, call, *arguments, **options):
        return set(self.refusal(call, *arguments, **options).split(" takes ")[1].split(", "))

    def daemon_flags_of(self, call):
        page = (SOURCE / "docs/reference/options.md").read_text()
        flags = re.findall(r"^\| `--([\w-]+)", page, re.M)
        return {flag for flag in flags
                if not re.search(rf"unknown option --{flag}(?![\w-])|only canopyd",
                                 self.refusal(call, **{flag + "_": "x"}))}

    def test_the_typed_names_are_the_librarys(self):
        node = self.enterContext(canopy.Node())
        client = self.listed_by(canopy.Node, control=self.folder / "none")
        self.assertEqual(flags_of(canopy.options.ClientOptions), client)
        tables = {"__init__": client | self.daemon_flags_of(canopy.Node),
                  "open_gateway": self.daemon_flags_of(node.open_gateway)}
        methods = list(methods_with_options(canopy.Node))
        self.assertEqual(methods, list(methods_with_options(canopy.AsyncNode)))
        for name, arguments, typed in methods:
            with self.subTest(name):
                self.assertEqual(typed, tables.get(name)
                                 or self.listed_by(getattr(node, name), *arguments))

    def test_mypy_finds_a_misspelled_option_of_every_method(self):
        lines = ["from canopy_p2p import AsyncNode, Node"]
        for kind in canopy.Node, canopy.AsyncNode:
            for name, arguments, typed in methods_with_options(kind):
                call = kind.__name__ + ("" if name == "__init__" else f"().{name}")
                for option in min(typed).replace("-", "_"), "misspelled":
                    given = ", ".join([*map(repr, arguments), f"{option}=None"])
                    lines.append(f"(lambda: {call}({given}))")
        (self.folder / "use.py").write_text("\n".join(lines))
        found = self.run_program("mypy", "--config-file", SOURCE / ".mypy.ini",
                                 "--cache-dir=/dev/null", "use.py", status=1,
                                 MYPYPATH=str(SOURCE / "src/python"))
        self.assertEqual(len(lines), 1 + 4 * 15)
        self.assertEqual(re.findall(r"^use.py:(\d+): error: (.{1,40})", found, re.M),
                         [(str(number), 'Unexpected keyword argument "misspelled"')
                          for number in range(3, len(lines) + 1, 2)])


if __name__ == "__main__":
    unittest.main()
