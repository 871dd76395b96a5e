"""Runs a scenario in namespaces of its own, with a folder that is removed from outside them."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

from harness.cluster import network
from harness.command import make_parser, run_command, stop_on
from harness.process import LIBC
from harness.waiting import poll

REMOVE_S = 5
CLONE_NEWIPC = 0x08000000


def scenario_parser(name: str, description: str, **more: Any) -> argparse.ArgumentParser:
    parser = make_parser(description, prog=f"scripts/chaos {name}", **more)
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="seed of the faults (1)")
    parser.add_argument("--keep", action="store_true",
                        help="keep the logs, data and events, and print their directory")
    parser.add_argument("--folder", type=Path, help=argparse.SUPPRESS)
    return parser


def remove(folder: Path) -> bool:
    """This can fail while the processes that write there are still ending."""
    shutil.rmtree(folder, ignore_errors=True)
    return not folder.exists()


def fork_below_init() -> None:
    """Returns in a child. The parent reaps orphans, because Patroni takes zombies for servers."""
    if child := os.fork():
        while (exited := os.wait())[0] != child:
            pass
        sys.exit(os.waitstatus_to_exitcode(exited[1]))


def prepare_for_databases(folder: Path) -> None:
    LIBC.unshare(CLONE_NEWIPC)  # frees the shared memory of killed servers on exit
    fork_below_init()
    folder.chmod(0o711)


def outside(keep: bool) -> NoReturn:
    folder = Path(tempfile.mkdtemp(prefix="canopy-chaos-"))
    stop_on(signal.SIGINT, signal.SIGHUP)
    try:
        sys.exit(network.enter([*sys.orig_argv[1:], "--folder", str(folder)]))
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # a second one must not leave the folder
        if keep:
            print(f"chaos: logs and events are in {folder}", file=sys.stderr)
        else:
            poll(lambda: remove(folder), REMOVE_S)


def run_scenario(options: argparse.Namespace, inside: Callable[[argparse.Namespace], bool],
                 needs_root: bool = False) -> NoReturn:
    """`inside` returns whether all checks have passed."""
    def main() -> bool:
        if needs_root:
            network.require_root()
        return inside(options) if network.is_inside() else outside(options.keep)

    run_command(main, "chaos")
