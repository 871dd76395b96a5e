"""Runs file receivers of any version, and records the directory that a released one leaves."""

import json
import tarfile
from contextlib import contextmanager

from compat_support import FIXTURES, FOURTH_RELEASE, TIMEOUT_S, start_peer, temporary_ring
from harness.process import Process

GROUP = "models"
KEEPING = ("--allow-replace", "--keep", "3")
BLOCK_BYTES = 65536
PARTIAL_BYTES = 5 * BLOCK_BYTES  # of "weights", after which the released receiver is killed


def archive_of(release, name="received-files"):
    return FIXTURES / release / f"{name}.tar.xz"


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


def partial_weights(into):
    return b"".join(path.read_bytes() for path in into.glob(".canopy-files/*/*.partial/weights"))


def write_received_files(programs, release):
    """The receiver has installed "tree", for which --exec has failed, and has part of "weights"."""
    with temporary_ring() as ring:
        client = start_peer(ring, programs, "a", [])
        tree, weights = make_sources(ring.folder)
        into = ring.folder / "received"
        # The kernel kills a receiver of 0.3.0 at its first write beyond this size. Later ones would
        # survive that, so they get the file slowly, and are killed from here.
        limit = ["prlimit", "--core=0", f"--fsize={PARTIAL_BYTES}"]
        limit, rate = (limit, []) if release == FOURTH_RELEASE else ([], ["--bwlimit", "64KiB"])
        with receiver(client, GROUP, into, "--exec", "false", before=limit) as process:
            client.run("file", "send", GROUP, tree)
            process.wait_for_log("--exec exited")
            with Process(ring.folder / "send.log",
                         [*client.command, "file", "send", GROUP, weights, *rate]):
                ring.wait_for(lambda: len(partial_weights(into)) >= PARTIAL_BYTES, TIMEOUT_S,
                              "a part of the file")
                process.process.kill()
        assert weights.read_bytes()[:-1].startswith(partial_weights(into))
        with tarfile.open(archive_of(release), "w:xz") as archive:
            archive.add(into, into.name)


def make_version(folder, number):
    """Returns a tree that has a changed file, a file of its own, and those of make_sources()."""
    tree, _ = make_sources(folder / f"version-{number}")
    for name in ("VERSION", f"only-in-{number}"):
        (tree / name).write_text(str(number))
        (tree / name).chmod(0o644)
    return tree


def write_kept_versions(programs, release):
    """The receiver keeps three versions of "tree", which also has the excluded file "app.log"."""
    with temporary_ring() as ring:
        client = start_peer(ring, programs, "a", [])
        into, ids = ring.folder / "received", []
        with receiver(client, GROUP, into, *KEEPING):
            for number in range(3):
                ids.append(client.json("file", "send", GROUP, make_version(ring.folder, number),
                                       "--replace", "--exclude", "*.log")["id"])
                (into / "tree/app.log").write_text("local")
        (FIXTURES / release / "kept-versions.json").write_text(json.dumps(ids) + "\n")
        with tarfile.open(archive_of(release, "kept-versions"), "w:xz") as archive:
            archive.add(into, into.name)


def make_hotfix(folder):
    """Returns a tree that changes one file of a version, and adds another."""
    tree = folder / "hotfix/tree"
    tree.mkdir(parents=True)
    tree.chmod(0o755)
    for name in ("VERSION", "patch"):
        (tree / name).write_text("hotfix")
        (tree / name).chmod(0o644)
    return tree


def hotfix_sends(folder):
    """Returns the arguments that send a release, a hotfix and a release, each with its result."""
    first, hotfix, second = make_version(folder, 0), make_hotfix(folder), make_version(folder, 1)
    mode, entries = snapshot(first)
    return [((first, "--replace"), (mode, entries)),
            ((hotfix,), (mode, entries | snapshot(hotfix)[1])),
            ((second, "--replace"), snapshot(second))]


def write_kept_hotfix(programs, release):
    """Of two receivers, "hotfixed" has had the first two of hotfix_sends(), and "received" all."""
    with temporary_ring() as ring, tarfile.open(archive_of(release, "kept-hotfix"), "w:xz") as tar:
        client = start_peer(ring, programs, "a", [])
        into = ring.folder / "received"
        for (words, _), name in zip(hotfix_sends(ring.folder), (None, "hotfixed", "received")):
            with receiver(client, GROUP, into, *KEEPING):
                client.run("file", "send", GROUP, *words)
            if name:
                tar.add(into, name)


def write_saved_entries(programs, release):
    """The receiver saves an entry of its host in each way, and the entry's text says in which."""
    own_files = {"own": "original"}, {"patch": "overwritten"}, {"upload": "added", "run": "changed"}
    with temporary_ring() as ring:
        client = start_peer(ring, programs, "a", [])
        into = ring.folder / "received"
        (into / "tree").mkdir(parents=True)
        for (words, _), files in zip(hotfix_sends(ring.folder), own_files):
            for name, text in files.items():
                (into / "tree" / name).write_text(text)
            with receiver(client, GROUP, into, *KEEPING, "--no-repair", "--exec", "true"):
                client.run("file", "send", GROUP, *words, "--wait-exec")
        (into / "tree/VERSION").write_text("repaired")
        client.run("file", "receive", GROUP, "--into", into, "--until-current", *KEEPING)
        with tarfile.open(archive_of(release, "saved-entries"), "w:xz") as archive:
            archive.add(into, into.name)
