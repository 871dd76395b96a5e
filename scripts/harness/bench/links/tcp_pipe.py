"""Bare TCP: `send TO PORT` copies its input to the output of `receive ADDRESS PORT`.

`relay ADDRESS PORT TO` can stand between them.
"""

import os
import socket
import sys


def copy(source: int, target: int) -> None:
    buffer = memoryview(bytearray(1 << 20))
    while data := buffer[:os.readv(source, [buffer])]:
        while data:
            data = data[os.write(target, data):]


def main(role: str, host: str, port: str, to: str = "") -> None:
    if role == "send":
        with socket.create_connection((host, int(port))) as link:
            return copy(sys.stdin.fileno(), link.fileno())
    with socket.create_server((host, int(port))) as server:
        print("listening", file=sys.stderr, flush=True)
        with server.accept()[0] as link:
            if role == "receive":
                return copy(link.fileno(), sys.stdout.fileno())
            with socket.create_connection((to, int(port))) as onward:
                copy(link.fileno(), onward.fileno())


if __name__ == "__main__":
    main(*sys.argv[1:])
