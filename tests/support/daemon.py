"""The daemon of the tests. gateway_daemon.py and web_case.py add the clients of two listeners."""

import json
import signal
import subprocess

from harness.cluster import daemon
from harness.paths import BIN
from support.waiting import DEADLINE_S, eventually


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S, **options)


class Daemon(daemon.Daemon):
    """Keeps its data in `data` if its arguments include `data_flag`."""

    def __init__(self, name, folder, arguments=(), **options):
        super().__init__(name, folder, BIN, arguments, **options)
        self.arguments = arguments
        self.data = folder / f"{name}.data"

    @property
    def data_flag(self):
        return ["--data", self.data]

    def launch(self, *arguments):
        """Starts with only these arguments and a new log, and does not wait."""
        self.arguments = arguments
        self.command = self.command_with(*arguments)
        self.log.write_text("")
        super().start()

    def wait(self, seconds=DEADLINE_S):
        return self.process.wait(seconds)

    def stop(self, number=signal.SIGTERM):
        """Returns the exit status."""
        self.signal(number)
        return self.wait() if self.started else None

    def restart(self, number=signal.SIGTERM):
        self.stop(number)
        self.launch(*self.arguments)

    def errors(self):
        return self.error_log.read_text(encoding="utf-8", errors="replace")

    def says(self, text, seconds=DEADLINE_S):
        return eventually(lambda: text in self.errors(), seconds)

    def try_cli(self, *words, **options):
        """Runs the current `canopy`, even against a released daemon, and returns the process."""
        return run(BIN / "canopy", "--control", self.control, *map(str, words), **options)

    def cli(self, *words, status=0, **options):
        """Checks the exit status. Returns the output, or the errors of an expected failure."""
        result = self.try_cli(*words, **options)
        assert result.returncode == status, result
        return result.stderr if status else result.stdout

    def status(self):
        return json.loads(self.try_cli("status", "--json").stdout)

    def counter(self, name):
        return self.status()["counters"][name]

    def sees(self, peers):
        status = self.status()
        return status.get("state") == "active" and (
            {leaf["name"] for leaf in status["leaves"]} | {self.name}
            == {peer.name for peer in peers})

    def problems(self):
        """The warnings and errors of `canopy doctor`, as {(check, severity): message}."""
        findings = json.loads(self.try_cli("doctor", "--json").stdout)["findings"]
        return {(each["check"], each["severity"]): each["message"] for each in findings
                if each["severity"] != "ok"}
