"""Runs file receivers of any version, and records the directory that a released one leaves."""

import signal
import tarfile
from contextlib import contextmanager

from compat_support import FIXTURES, TIMEOUT_S, start_peer, temporary_ring
from harness.process import Process

GROUP = "models"
BLOCK_BYTES = 65536
PARTIAL_BYTES = 5 * BLOCK_BYTES  # of "weights", when the released receiver was killed


def archive_of(release):
    return FIXTURES / release / "received-files.tar.xz"


def make_sources(folder):
    """Returns a tree with each kind of entry, and a file. All blocks differ, and compress well."""
    tree, weights = folder / "tree", folder / "weights"
    (tree / "empty").mkdir(parents=True)
    blocks = [bytes([number]) * BLOCK_BYTES for number in range(1, 16)]
    (tree / "Grüße").write_bytes(b"".join(blocks[:3]) + b"end")
    (tree / "run").write_text("true\n")
    (tree / "link").symlink_to("run")
    weights.write_bytes(b"".join(blocks[3:]))
    for path in (tree, tree / "empty", tree / "Grüße", tree / "run", weights):
        path.chmod(0o755 if path.is_dir() or path.name == "run" else 0o644)
    return tree, weights


def snapshot(path):
    """The contents, permissions and links below a path, for comparison."""
    if path.is_symlink():
        return path.readlink()
    return path.stat().st_mode, path.read_bytes() if path.is_file() else {
        child.name: snapshot(child) for child in path.iterdir()}


@contextmanager
def receiver(client, group, into, *arguments, before=()):
    """Yields a `canopy file receive` that has joined the group."""
    command = [*before, *client.command, "file", "receive", group, "--into", into, *arguments]
    with Process(into.with_suffix(".log"), command) as process:
        process.wait_for_log("joined")
        yield process


def write_received_files(programs, release):
    """The receiver has installed "tree", for which --exec has failed, and has part of "weights"."""
    with temporary_ring() as ring:
        client = start_peer(ring, programs, "a", [])
        tree, weights = make_sources(ring.folder)
        into = ring.folder / "received"
        # The kernel kills the receiver at its first write beyond this size.
        limit = ["prlimit", "--core=0", f"--fsize={PARTIAL_BYTES}"]
        with receiver(client, GROUP, into, "--exec", "false", before=limit) as process:
            client.run("file", "send", GROUP, tree)
            process.wait_for_log("--exec exited")
            with Process(ring.folder / "send.log",
                         [*client.command, "file", "send", GROUP, weights]):
                assert process.process.wait(TIMEOUT_S) == -signal.SIGXFSZ, process.output()
        (partial,) = into.glob(".canopy-files/*/*.partial/weights")
        assert partial.read_bytes() == weights.read_bytes()[:PARTIAL_BYTES]
        with tarfile.open(archive_of(release), "w:xz") as archive:
            archive.add(into, into.name)
