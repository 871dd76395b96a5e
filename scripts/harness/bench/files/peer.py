"""One host of libtorrent: `peer.py ADDRESS PATH TORRENT OTHER_ADDRESS...`.

It prints a line when it is ready, starts when it reads one, and prints another when it is done.
"""

import importlib
import sys
import time
from pathlib import Path

PORT = 7500


def answer_and_wait() -> None:
    print("true", flush=True)
    sys.stdin.readline()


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


if __name__ == "__main__":
    share_torrent(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4:])
