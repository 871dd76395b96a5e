"""Debian machines for tests: containers that boot systemd, on a network without a way out.

A test program calls main(), which prepares a root and packages, and then runs the program's tests
in namespaces of their own.
"""

import os
import shlex
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from harness.cluster import network
from harness.errors import NotAllowed
from harness.paths import temporary_folder
from harness.process import Process
from harness.waiting import wait_until
from support import debian

MACHINES_MAX = 10
FOLDER = "CANOPY_MACHINES_FOLDER"
# Addresses of the test program itself.
OUTSIDE = {"db1": "10.77.255.1", "db2": "10.77.255.2", "db3": "10.77.255.3"}


def control_groups(folder):
    """The groups below this process's own that hold the machines, in the hierarchies of systemd."""
    top = Path("/sys/fs/cgroup")
    mounts = {"": top / "unified" if (top / "unified").exists() else top,
              "name=systemd": top / "systemd"}
    entries = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return [mounts[kind] / path.lstrip("/") / folder.name for _, kind, path in entries
            if kind in mounts]


def main(release, prepare):
    """`prepare(root, folder)` downloads packages, and puts files for the tests into the folder."""
    if network.is_inside():
        unittest.main(module="__main__")
    debian.require_full_run()
    with temporary_folder() as folder:
        groups = control_groups(folder)
        try:
            try:
                network.command_to_enter()
                for group in groups:
                    group.mkdir()
            except (NotAllowed, OSError) as error:
                debian.skip(f"this machine allows no containers: {error}")
            (folder / "root").symlink_to(debian.root_of(release))
            prepare((folder / "root").resolve(), folder)
            os.environ[FOLDER] = str(folder)
            sys.exit(network.enter(sys.argv))
        finally:
            for group in groups:
                for path, _, _ in os.walk(group, topdown=False):
                    os.rmdir(path)


class Machine(Process):
    """Its disk is an overlay on the root, and stays readable as `disk` after power_off()."""

    def __init__(self, folder, name, index, names):
        own = folder / "machines" / str(index)
        self.disk = own / "disk"
        for part in "disk", "upper", "work":
            (own / part).mkdir(parents=True)
        debian.run("mount", "-t", "overlay", "overlay", "-o",
                   f"lowerdir={folder}/root,upperdir={own}/upper,workdir={own}/work", self.disk)
        for file, text in ("hostname", name), ("machine-id", ""), ("resolv.conf", ""):
            (self.disk / "etc" / file).write_text(text)
        for timer in "apt-daily", "apt-daily-upgrade":
            (self.disk / f"etc/systemd/system/{timer}.timer").symlink_to("/dev/null")
        joins = ""
        for group in control_groups(folder):
            (group / str(index)).mkdir()
            joins += f"echo 0 >{shlex.quote(f'{group}/{index}/cgroup.procs')} && "
        super().__init__(own / f"{name}.log", [
            "sh", "-c", joins + 'exec "$@"', "sh", "systemd-nspawn", "--boot", "--keep-unit",
            f"--directory={self.disk}", f"--machine=machine-{index}", "--register=no",
            f"--network-namespace-path=/run/netns/host-{index}", f"--bind-ro={names}:/etc/hosts",
            "--link-journal=no", "--resolv-conf=off", "--console=read-only"])
        self.name = name
        self.init = None

    def wait_for_boot(self):
        def init():
            self.check_running()
            pid = self.process.pid
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
            return next((int(child) for child in children
                         if Path(f"/proc/{child}/comm").read_text() == "systemd\n"), None)

        self.init = wait_until(init, f"systemd on {self.name}", ignoring=(OSError,))
        wait_until(lambda: self.attempt("systemctl is-active multi-user.target").returncode == 0,
                   f"{self.name} to boot")

    def attempt(self, script, user="root", stdin=""):
        """Runs a bash script in the user's home directory. Its first failure ends it."""
        become = [] if user == "root" else ["runuser", "-u", user, "--"]
        return subprocess.run(
            ["nsenter", "--all", f"--target={self.init}", *become, "bash", "-eo", "pipefail", "-c",
             f"cd ~{user}\n{script}"], input=stdin, capture_output=True, text=True, timeout=600,
            env=debian.ENVIRONMENT, check=False)

    def run(self, script, **options):
        result = self.attempt(script, **options)
        if result.returncode != 0:
            raise AssertionError(f"on {self.name}, status {result.returncode} from:\n{script}\n"
                                 f"{result.stdout[-3000:]}\n{result.stderr[-3000:]}")
        return result.stdout

    def power_off(self):
        if self.init and self.is_running():
            os.kill(self.init, signal.SIGKILL)
            self.process.wait(60)
        self.kill()


class MachineCase(unittest.TestCase):
    """A program has one such class. Every machine that it boots gets a new address."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(os.environ[FOLDER])
        cls.network = network.Network(MACHINES_MAX, 0, 0)
        cls.indexes = iter(range(MACHINES_MAX))
        for address in OUTSIDE.values():
            debian.run("ip", "address", "add", f"{address}/16", "dev", network.BRIDGE)
        (cls.folder / "machines").mkdir()
        debian.run("mount", "-t", "tmpfs", "tmpfs", cls.folder / "machines")

    def setUp(self):
        self.addresses = {"localhost": "127.0.0.1", **OUTSIDE}
        self.machines = {}

    def boot(self, *names):
        indexes = {name: next(self.indexes) for name in names}
        self.addresses |= {name: self.network.address(index) for name, index in indexes.items()}
        hosts = self.folder / "hosts"
        hosts.write_text("".join(f"{address} {name}\n" for name, address in self.addresses.items()))
        hosts.chmod(0o644)
        for name, index in indexes.items():
            self.machines[name] = machine = Machine(self.folder, name, index, hosts)
            machine.start()
            self.addCleanup(machine.power_off)
        for name in names:
            self.machines[name].wait_for_boot()
        return [self.machines[name] for name in names]
