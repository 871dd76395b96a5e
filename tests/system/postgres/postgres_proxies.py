"""Programs that stand between a gateway and a PostgreSQL server, on the loopback interface."""

import contextlib
import pathlib
import select
import shutil
import socket
import ssl
import subprocess
import threading
import unittest

from harness.cluster.postgres import ROLE, server_directory, unprivileged, unused_port
from harness.waiting import wait_until
from support.certificates import self_signed

PGBOUNCERS = ["/usr/sbin/pgbouncer", pathlib.Path(__file__).resolve().parents[3]
              / "build/deps/pgbouncer/usr/sbin/pgbouncer"]
READY_FOR_QUERY = b"Z\0\0\0\5"


def relay(client, context, port):
    with contextlib.suppress(OSError), client:
        client.recv(8)  # the request for TLS
        client.sendall(b"S")
        with (context.wrap_socket(client, server_side=True) as tls,
              socket.create_connection(("127.0.0.1", port)) as server):
            for end in (tls, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            response = b""
            while True:
                source = select.select([tls, server], [], [])[0][0]
                if not (data := source.recv(1 << 20)):
                    return
                if source is tls:
                    server.sendall(data)
                elif (response := response + data)[-6:-1] == READY_FOR_QUERY:
                    tls.sendall(response)
                    response = b""


@contextlib.contextmanager
def tls_proxy(folder, port):
    """Ends TLS, and writes each of the server's responses at once. Yields its port."""
    pem = folder / "proxy.pem"
    self_signed(pem, pem, "ec")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    yield from serve(relay, context, port)


def relay_with_unnamed_statements(client, port):
    def message(kind, body):
        return kind + (len(body) + 4).to_bytes(4, "big") + body

    def read_body():
        return requests.read(max(int.from_bytes(requests.read(4), "big") - 4, 0))

    def copy_responses():
        with contextlib.suppress(OSError):
            while data := server.recv(1 << 20):
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)

    statements = {}
    with (contextlib.suppress(OSError), client, client.makefile("rb") as requests,
          socket.create_connection(("127.0.0.1", port)) as server):
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while len(startup := read_body()) == 4:  # a request for encryption
            client.sendall(b"N")
        server.sendall(message(b"", startup))
        threading.Thread(target=copy_responses, daemon=True).start()
        while kind := requests.read(1):
            body = read_body()
            if kind == b"P":
                name, _, rest = body.partition(b"\0")
                body = statements[name] = b"\0" + rest
            elif kind == b"B":
                _, name, rest = body.split(b"\0", 2)
                server.sendall(message(b"P", statements[name]))
                body = b"\0\0" + rest
            server.sendall(message(kind, body))


@contextlib.contextmanager
def statement_tracker(port):
    """Prepares each statement again before its use, so that it works on any session of a pooler,
    as it does with recent versions of PgBouncer. Yields its port."""
    yield from serve(relay_with_unnamed_statements, port)


def serve(handler, *arguments):
    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=handler, args=(listener.accept()[0], *arguments),
                                 daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def pgbouncer(port, mode):
    """Yields its port."""
    program = next((path for path in PGBOUNCERS if pathlib.Path(path).exists()), None)
    if program is None:
        raise unittest.SkipTest("PgBouncer is not installed: run scripts/setup --all")
    folder, own_port = server_directory(), unused_port()
    copy = shutil.copy(program, folder)  # the server's account may not reach the build tree
    (folder / "users").write_text(f'"{ROLE}" ""\n')
    (folder / "ini").write_text(
        f"[databases]\n* = host=127.0.0.1 port={port}\n"
        f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {own_port}\nunix_socket_dir =\n"
        f"auth_type = trust\nauth_file = {folder}/users\npool_mode = {mode}\n")

    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", own_port)) == 0

    with subprocess.Popen([*unprivileged(), copy, "-q", folder / "ini"], cwd="/") as process:
        try:
            wait_until(is_listening, "PgBouncer to start")
            yield own_port
        finally:
            process.kill()
            shutil.rmtree(folder)
