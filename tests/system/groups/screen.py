"""A pseudo-terminal for a command's output."""

import os
import select
import termios


class Screen:
    def __init__(self, case, columns=80):
        self._reader, self.device = os.openpty()
        termios.tcsetwinsize(self.device, (24, columns))
        self._shown = b""
        case.addCleanup(os.close, self._reader)
        case.addCleanup(os.close, self.device)

    def lines(self):
        """The complete lines so far."""
        while select.select([self._reader], [], [], 0)[0]:
            self._shown += os.read(self._reader, 65536)
        return self._shown.decode(errors="replace").split("\r\n")[:-1]
