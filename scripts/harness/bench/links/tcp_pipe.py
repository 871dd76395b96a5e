"""Bare TCP: `send TO PORT` copies its input to the output of `receive ADDRESS PORT`.

Between them may be any number of `receive ADDRESS PORT TO`, which only pass the bytes on.
"""

import os
import socket
import sys
from contextlib import ExitStack


def copy(source: int, target: int) -> None:
    buffer = memoryview(bytearray(1 << 20))
    while data := buffer[:os.readv(source, [buffer])]:
        while data:
            data = data[os.write(target, data):]


def main(role: str, host: str, port: str, onward: str = "") -> None:
    with ExitStack() as sockets:
        source, target = sys.stdin.fileno(), sys.stdout.fileno()
        if to := host if role == "send" else onward:
            target = sockets.enter_context(socket.create_connection((to, int(port)))).fileno()
        if role == "receive":
            server = sockets.enter_context(socket.create_server((host, int(port))))
            print("listening", file=sys.stderr, flush=True)
            source = sockets.enter_context(server.accept()[0]).fileno()
        copy(source, target)


if __name__ == "__main__":
    main(*sys.argv[1:])
