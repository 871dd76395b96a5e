"""Sends a directory from one peer to another, and then replaces it with a second release.

    python3 deploy_files.py

Both peers run in this process. In a real cluster, every host that needs the files runs a receiver.
"""

import os
import tempfile
from pathlib import Path

import canopy_p2p as canopy


def main(folder: Path) -> None:
    release, installed = folder / "app", folder / "srv"
    release.mkdir()
    (release / "app.py").write_text("print('hello')\n")
    (release / "old.py").touch()

    with canopy.Node(name="build") as build, canopy.Node(name="web-1", join=build.address) as web:
        with web.receive_files("releases", installed, allow_replace=True):
            # The call returns when every receiver has installed the files, and raises otherwise.
            build.send_files("releases", release, require=1, timeout=60)
            print(web.name, "has", sorted(os.listdir(installed / "app")))

            # Without replace=True, the receivers would keep old.py.
            (release / "old.py").unlink()
            build.send_files("releases", release, replace=True, timeout=60)
            print(web.name, "has", sorted(os.listdir(installed / "app")))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
