"""What the checks share: the tree's files, C++ text without comments, and how findings are told."""

import argparse
import pathlib
import re
import sys

# The layers of src/, in order: each may include only those before it.
LAYERS = ["base", "io", "io/http",
          "overlay/wire", "overlay/pastry", "overlay/scribe", "overlay/interest",
          "overlay/channel", "overlay/delivery", "overlay/calls", "overlay/durable", "overlay/peer",
          "files", "files/host", "node/links", "node/convert", "node/client", "node",
          "storage/store", "storage/queue", "storage/topic", "storage/placement",
          "storage/postgres", "storage/partition", "storage/dispatch",
          "gateway/aws", "gateway/cluster", "gateway/bridges", "gateway/topics", "gateway/durable",
          "gateway", "clients/options", "clients/session", "clients/control", "clients/queues",
          "clients/nats", "clients/web", "daemon", "daemon/modules", "c_api", "sim"]
PARTS = list(dict.fromkeys(layer.split("/")[0] for layer in LAYERS))

# The subfolders of a layer, in order: each may include only those before it. The files directly in
# the layer's folder come last, unless "" marks their place.
SUBFOLDERS = {
    "files": ["", "commands"],
    "base": ["", "text", "codec", "options"],
    "overlay/pastry": ["state"],
    "overlay/scribe": ["common", "state", "recovery", "flow", "plan", "members", "tree", "order",
                       "root", "direct", "publish", "request"],
    "storage/queue": ["text", "api", "policy", "validation", "format", "state", "handlers"],
    "storage/topic": ["api", "policy", "message", "state", "delivery", "handlers"],
    "clients/web": ["transport", "access", "pubsub", "metrics", "routes"],
    "overlay/peer": ["common", "catalogs", "names", "subscriptions", "memberships"],
    "node/client": ["connection"],
    "node/links": ["tls"],
    "node": ["disk", "bootstrap", "diagnostics"],
    "sim": ["topology", "engine", "model", "check", "cluster", "clients", "scenario", "fuzz",
            "experiments", "failures"],
}

# Layers that never touch a clock, a socket, a thread or a global random source.
SANS_IO = ["base", "overlay/wire", "overlay/pastry", "overlay/scribe", "overlay/interest",
           "overlay/channel", "overlay/delivery", "overlay/calls", "overlay/durable",
           "overlay/peer", "storage/queue", "storage/topic", "storage/placement",
           "gateway/durable", "sim", "files"]

CPP_FOLDERS = ["docs/examples/embedding", "include", "src", "tests", "tools"]
TEXT_FOLDERS = CPP_FOLDERS + ["proto", "scripts", ".ci"]


def layer_of(path):
    """The innermost layer that contains a path below src/ or tests/; None if there is none."""
    return max((layer for layer in LAYERS if str(path).startswith(layer + "/")), default=None)


class Tree:
    """A source tree below `root`; files are given as paths relative to it, in a fixed order."""

    def __init__(self, root):
        self.root = pathlib.Path(root)

    def files(self, folders, suffixes=None):
        found = []
        for folder in folders:
            found += [path for path in (self.root / folder).rglob("*") if path.is_file()]
        found = [path.relative_to(self.root) for path in found if "__pycache__" not in path.parts]
        return sorted(path for path in found if suffixes is None or path.suffix in suffixes)

    def cpp_files(self):
        return self.files(CPP_FOLDERS, [".hpp", ".cpp"])

    def top_level(self):
        return sorted(path.name for path in self.root.iterdir())

    def read(self, path):
        return (self.root / path).read_text(encoding="utf-8", errors="replace")


_NOT_CODE = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"([^()\\ ]{0,16})\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])+\'',
    re.DOTALL)


def code_only(text):
    """The text with comments and the contents of literals blanked; lines keep their numbers."""

    def blank(match):
        token = match.group(0)
        # 1'000 is a digit separator, not a character.
        if token[0] == "'" and match.start() and text[match.start() - 1].isalnum():
            return token
        return re.sub(r"[^\n]", " ", token)

    return _NOT_CODE.sub(blank, text)


class Findings:
    """Violations, printed as file:line: message, as a compiler does."""

    def __init__(self):
        self.lines = []

    def add(self, path, line, message):
        self.lines.append(f"{path}:{line}: {message}")

    def finish(self, name, checked):
        for line in self.lines:
            print(line)
        if self.lines:
            print(f"{name}: {len(self.lines)} violation(s) in {checked} file(s)")
            return 1
        return 0


def parse_root(description, extend=None):
    """The arguments of a check; `extend` may add its own options to the parser."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--root", default=pathlib.Path(__file__).resolve().parents[3],
                        help="the tree to check (this one by default)")
    if extend:
        extend(parser)
    args = parser.parse_args()
    if not pathlib.Path(args.root).is_dir():
        print(f"{parser.prog}: no folder {args.root}", file=sys.stderr)
        sys.exit(2)
    return args
