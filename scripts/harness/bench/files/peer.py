"""One host of Canopy's competitors: `peer.py ROLE ADDRESS PATH TORRENT OTHER_ADDRESS...`.

It prints a line when it is ready, starts when it reads one, and prints another when it is done.
"""

import hashlib
import importlib
import os
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PORT = 7500


def answer_and_wait() -> None:
    print("true", flush=True)
    sys.stdin.readline()


def send_copies(path: Path, others: list[str], at_once: int) -> None:
    def copy(other: str) -> None:
        with socket.create_connection((other, PORT)) as link, path.open("rb") as file:
            link.sendfile(file)
            link.shutdown(socket.SHUT_WR)
            link.recv(1)

    answer_and_wait()
    with ThreadPoolExecutor(at_once) as pool:
        list(pool.map(copy, others))
    answer_and_wait()


def receive_copy(address: str, path: Path) -> None:
    digest, buffer = hashlib.sha256(), memoryview(bytearray(1 << 20))
    with socket.create_server((address, PORT)) as server, path.open("wb") as file:
        answer_and_wait()
        with server.accept()[0] as link:
            while size := link.recv_into(buffer):
                digest.update(buffer[:size])
                file.write(buffer[:size])
        file.flush()
        os.fsync(file.fileno())
    answer_and_wait()


def relay(address: str, path: Path, others: list[str]) -> None:
    """One link of a chain that only passes the bytes on. The first reads the file."""
    buffer = memoryview(bytearray(1 << 20))
    with socket.create_server((address, PORT)) as server:
        answer_and_wait()
        onward = [socket.create_connection((other, PORT)) for other in others]
        source = os.open(path, os.O_RDONLY) if path.exists() else server.accept()[0].detach()
        while size := os.readv(source, [buffer]):
            for link in onward:
                link.sendall(buffer[:size])
        os.close(source)
    for link in onward:
        link.close()
    answer_and_wait()


def share_torrent(address: str, path: Path, torrent: Path, others: list[str]) -> None:
    """The seed makes the torrent before the clock starts. All means of discovery are off."""
    lt = importlib.import_module("libtorrent")
    if path.exists():
        files = lt.file_storage()
        lt.add_files(files, str(path))
        made = lt.create_torrent(files, flags=lt.create_torrent.v1_only)
        lt.set_piece_hashes(made, str(path.parent))
        torrent.write_bytes(lt.bencode(made.generate()))
    session = lt.session({
        "listen_interfaces": f"{address}:{PORT}", "enable_dht": False, "dht_bootstrap_nodes": "",
        "enable_lsd": False, "enable_upnp": False, "enable_natpmp": False,
        "enable_outgoing_utp": False, "enable_incoming_utp": False})
    handle = session.add_torrent({"ti": lt.torrent_info(str(torrent)),
                                  "save_path": str(path.parent)})
    while handle.status().paused or str(handle.status().state) not in ("downloading", "seeding"):
        time.sleep(0.02)
    answer_and_wait()
    for other in others:
        handle.connect_peer((other, PORT))
    while not handle.status().is_seeding:
        time.sleep(0.02)
    answer_and_wait()


def main(role: str, address: str, path: str, torrent: str, *others: str) -> None:
    if role == "libtorrent":
        share_torrent(address, Path(path), Path(torrent), list(others))
    elif role == "relay":
        relay(address, Path(path), list(others))
    elif Path(path).exists():
        send_copies(Path(path), list(others), len(others) if role == "tcp-parallel" else 1)
    else:
        receive_copy(address, Path(path))


if __name__ == "__main__":
    main(*sys.argv[1:])
