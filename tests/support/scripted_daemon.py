"""A control socket that answers `canopy` as a test prescribes.

The field numbers are those of proto/control.proto.
"""

import json
import socket
import subprocess
from contextlib import ExitStack, suppress

from harness.bench.links.names.native_connection import (HELLO, ID, LENGTH_BYTES, PREFIX,
                                                         PROTOCOL_VERSION, decode, encode)
from harness.paths import BIN, temporary_folder
from support.waiting import DEADLINE_S

ANSWER_KIND = 0x81
CALL = 102  # Request
VERB = 1  # Call
GREETING, QUEUE_ANSWER = 5, 16  # Answer
PROTOCOL, SELF, CLUSTER, STATE = 3, 4, 5, 6  # Greeting
ACTIVE = 2
USUAL_GREETING = {GREETING: encode({PROTOCOL: PROTOCOL_VERSION, SELF: encode({1: bytes(20)}),
                                    CLUSTER: b"canopy", STATE: ACTIVE})}


def frame(kind, fields, body=b""):
    header = encode(fields)
    length = PREFIX.size - LENGTH_BYTES + len(header) + len(body)
    return PREFIX.pack(length, kind, 0, len(header)) + header + body


def requests_in(stream):
    while prefix := stream.read(PREFIX.size):
        length, _, _, header_bytes = PREFIX.unpack(prefix)
        yield decode(stream.read(length + LENGTH_BYTES - PREFIX.size)[:header_bytes])


def answer_to(request, greeting, results):
    if HELLO in request:
        return frame(ANSWER_KIND, {ID: request[ID], **greeting})
    assert CALL in request, f"an unexpected request: {request}"
    result = results[decode(request[CALL])[VERB].decode()]
    return frame(ANSWER_KIND, {ID: request[ID], QUEUE_ANSWER: encode({1: 200})},
                 json.dumps(result).encode())


def run_against_script(arguments, *, greeting=None, results=None):
    """Returns the command's exit status and both its outputs, with SOCKET for the socket's path.

    `greeting` has the fields of the Answer to a Hello, and `results` has the result of each verb.
    """
    with ExitStack() as stack:
        path = stack.enter_context(temporary_folder()) / "control"
        listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.settimeout(DEADLINE_S)
        listener.bind(str(path))
        listener.listen()
        command = stack.enter_context(subprocess.Popen(
            [BIN / "canopy", "--control", path, *arguments], encoding="utf-8",
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        stack.callback(command.kill)
        connection = stack.enter_context(listener.accept()[0])
        connection.settimeout(DEADLINE_S)
        with connection.makefile("rb") as stream, suppress(ConnectionResetError):
            for request in requests_in(stream):
                connection.sendall(answer_to(request, greeting or USUAL_GREETING, results or {}))
        output = command.communicate(timeout=DEADLINE_S)[0]
        return command.returncode, output.replace(str(path), "SOCKET")
