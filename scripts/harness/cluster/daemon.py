"""One canopyd process, and the `canopy` commands that talk to it."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path
from typing import Any

from harness.process import Process, Words

ANY_PORT = "127.0.0.1:0"
COMMAND_TIMEOUT_S = 600
# It is public, so use it only in private network namespaces.
SECRET_FILE = Path(__file__).resolve().with_name("test.secret")


class Daemon(Process):
    """Keeps its control socket in `folder`, and its log too unless `logs` is another folder.

    `programs` is the folder of canopyd and canopy. `before` is a prefix such as nsenter.
    """

    def __init__(self, name: str, folder: Path, programs: Path, arguments: Words = (),
                 listen: str = ANY_PORT, before: Words = (), logs: Path | None = None,
                 **options: Any) -> None:
        self.name = name
        self.folder = folder
        self.programs = programs
        self.listen = listen
        self.before = list(before)
        self.control = folder / f"{name}.sock"
        self.address = ""  # for other peers; has_announced_its_address() sets it
        super().__init__((logs or folder) / f"{name}.log", self.command_with(*arguments), **options)

    def command_with(self, *arguments: str | Path) -> list[str | Path]:
        return [*self.before, *self.secret_prefix(arguments), self.programs / "canopyd",
                "--name", self.name,
                "--listen", self.listen, "--control", self.control, *arguments]

    def secret_prefix(self, arguments: Words) -> list[str]:
        """Gives a daemon beyond loopback the common secret, unless the caller has chosen otherwise.

        It is a variable, because a baseline's daemon may lack the option.
        """
        words = " ".join(map(str, [*self.before, *arguments]))
        hosts = [self.listen, *re.findall(r"--(?:join|listen)[ =](\S+)", words)]
        if all(host.startswith(("127.", "[::1]", "localhost:")) for host in hosts) or re.search(
                "secret.file|tls.ca|allow.any.peer", words, re.IGNORECASE):
            return []
        return ["env", f"CANOPY_SECRET_FILE={SECRET_FILE}"]

    def announced(self, words: str) -> str:
        """The address in the latest line that starts with these words, or an empty string."""
        return ["", *re.findall(rf"^{words} (\S+).*\n", self.output(), re.MULTILINE)][-1]

    def peer_address(self) -> str:
        return self.announced("canopyd .+ listening on")

    def has_announced_its_address(self) -> bool:
        self.address = self.peer_address()
        return bool(self.address)

    def console_url(self) -> str:
        return self.announced("console and metrics at")

    def nats_url(self) -> str:
        return self.announced("NATS clients at")

    def queues_url(self) -> str:
        if url := self.announced("queues at"):
            return url
        raise self.failure("has no gateway")

    def client(self, *words: object) -> list[str]:
        return [str(word) for word in (self.programs / "canopy", "--control", self.control, *words)]

    def succeeds(self, *words: object) -> bool:
        return subprocess.run(self.client(*words), capture_output=True).returncode == 0

    def query(self, *words: object, timeout_s: float = COMMAND_TIMEOUT_S) -> Any:
        """Returns the JSON that a `canopy` command prints, and raises Failure if it fails."""
        try:
            result = subprocess.run(self.client(*words, "--json"), capture_output=True, text=True,
                                    timeout=timeout_s)
        except subprocess.TimeoutExpired as error:
            raise self.failure(f"did not answer `canopy {words[0]}` in {timeout_s} s") from error
        if result.returncode != 0:
            raise self.failure(f"failed `canopy {words[0]}`: {result.stderr.strip()}")
        return json.loads(result.stdout)

    def counters(self) -> dict[str, int]:
        return self.query("status", "--counters")["counters"]
