"""A shell session that runs commands as a reader of the manual would type them."""

import contextlib
import os
import re
import select
import signal
import subprocess
import time

from support.waiting import DEADLINE_S


def line_pattern(shown):
    """Matches a whole line, where `...` is any text and the width of spaces does not matter."""
    parts = (r"[ \t]+".join(map(re.escape, part.split())) for part in shown.split("..."))
    # Output without a final newline runs into the status marker.
    return "^ *" + ".*".join(parts) + r" *(\n|\[status )"


class Terminal:
    def __init__(self, directory, environment, before=()):
        self.output = b""
        self.shell = subprocess.Popen(
            [*before, "bash", "-o", "pipefail"], cwd=directory, env=environment, bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            start_new_session=True)

    def close(self):
        """Ends the shell and its background jobs."""
        with self.shell, contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.pid, signal.SIGKILL)

    def run(self, command, expected_lines):
        """Requires success and the lines, in any order because background jobs print too."""
        self.output = b""
        self.shell.stdin.write(f'{command}\necho "[status $?]"\n'.encode())
        if self._wait_for(r"\[status (\d+)\]\n", command)[1] != "0":
            raise AssertionError(f"`{command}` failed:\n{self._text()}")
        self.expect(command, expected_lines)

    def expect(self, command, lines):
        """Waits for lines of the latest command."""
        for line in lines:
            self._wait_for(line_pattern(line), command)

    def _text(self):
        return self.output.decode(errors="replace")

    def _wait_for(self, pattern, command):
        deadline = time.monotonic() + DEADLINE_S
        while not (match := re.search(pattern, self._text(), re.MULTILINE)):
            remaining = deadline - time.monotonic()
            ready = remaining > 0 and select.select([self.shell.stdout], [], [], remaining)[0]
            data = self.shell.stdout.read(65536) if ready else b""
            if not data:
                raise AssertionError(f"`{command}` did not print {pattern!r}:\n{self._text()}")
            self.output += data
        return match
