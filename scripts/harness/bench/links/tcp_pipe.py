"""One bare TCP connection: `send HOST PORT` copies its input to the output of `receive`."""

import os
import socket
import sys


def copy(source: int, target: int) -> None:
    while data := memoryview(os.read(source, 1 << 20)):
        while data:
            data = data[os.write(target, data):]


def main(role: str, host: str, port: str) -> None:
    if role == "send":
        with socket.create_connection((host, int(port))) as connection:
            copy(sys.stdin.fileno(), connection.fileno())
        return
    with socket.create_server((host, int(port))) as server:
        print("listening", file=sys.stderr, flush=True)
        with server.accept()[0] as connection:
            copy(connection.fileno(), sys.stdout.fileno())


if __name__ == "__main__":
    main(*sys.argv[1:])
