"""Follows the manual's procedures on Debian machines, with the commands that its pages show."""

import contextlib
import itertools
import json
import re
import shlex
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.paths import SOURCE
from harness.waiting import wait_until
from support.machines import MachineCase

USER = "alice"
HOSTS = [f"host{number}" for number in range(1, 6)]


def blocks(page, heading=None, language="sh"):
    """The code of a page, or of one section without its subsections."""
    text = (SOURCE / "docs" / page).read_text(encoding="utf-8")
    if heading:
        text = re.split(r"\n#+ ", text.split(f"# {heading}\n")[1])[0]
    found = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    assert found, f"{page} has no {language} code under {heading}"
    return "".join(found)


def commands(script):
    """Splits a script whose commands take one line, apart from continuations and here-documents."""
    return re.findall(r".*<<'?EOF'?\n(?:.*\n)*?EOF\n|(?:.*\\\n)*.+\n", script)


class Load:
    """Sends numbered messages through all hosts in turn, and records the acknowledged ones."""

    def __init__(self, machines):
        self.machines = machines
        self.numbers = itertools.count()
        self.published = set()
        self.queued = set()

    def send(self, machine, queue):
        number = next(self.numbers)
        canopy = "canopy --timeout 10 --reconnect 0"
        if machine.attempt(f"{canopy} publish orders {number}").returncode == 0:
            self.published.add(number)
        if machine.attempt(f"{canopy} queue send {queue} {number}").returncode == 0:
            self.queued.add(number)

    def wait_for_progress(self):
        published, queued = len(self.published) + 10, len(self.queued) + 10
        wait_until(lambda: len(self.published) >= published and len(self.queued) >= queued,
                   "progress of the load")

    @contextlib.contextmanager
    def running(self):
        stopped = threading.Event()

        def work():
            for name in itertools.cycle(HOSTS):
                if stopped.wait(0.02):
                    return
                if self.machines[name].is_running():
                    self.send(self.machines[name], f"jobs-{name}")

        with ThreadPoolExecutor() as pool:
            worker = pool.submit(work)
            try:
                self.wait_for_progress()
                yield
                self.wait_for_progress()
            finally:
                stopped.set()
                worker.result()


class SiteCase(MachineCase):
    """The machine `admin`, whose user reaches five hosts with ssh."""

    def setUp(self):
        super().setUp()
        self.hosts = list(HOSTS)
        self.variables = {}
        (self.admin,) = self.boot("admin")
        self.add_user(self.admin)
        self.sh("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; mkdir cluster\n"
                "echo 'StrictHostKeyChecking accept-new' >.ssh/config", directory=".")
        self.boot_hosts(*HOSTS)

    @staticmethod
    def add_user(machine):
        machine.run(f"useradd -m -s /bin/bash {USER}; install -d -o {USER} -m 700 ~{USER}/.ssh\n"
                    f"echo '{USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{USER}")

    def boot_hosts(self, *names):
        key = self.sh("cat ~/.ssh/id_ed25519.pub")
        for machine in self.boot(*names):
            self.add_user(machine)
            machine.run("cat >.ssh/authorized_keys", user=USER, stdin=key)

    def give_package(self, package):
        self.sh("rm -f canopy_*.deb")
        shutil.copy(package, self.admin.disk / f"home/{USER}/cluster")

    def sh(self, script, directory="cluster"):
        variables = self.variables | {"hosts": " ".join(self.hosts)}
        settings = "".join(f"{name}={shlex.quote(value)}\n" for name, value in variables.items())
        try:
            return self.admin.run(f"cd {directory}\n{settings}{script}", user=USER)
        except AssertionError as error:
            for machine in self.machines.values():
                error.add_note(machine.attempt("journalctl -q -n 12 -u canopyd").stdout)
            raise

    def follow(self, page, *headings):
        return "".join(self.sh(blocks(page, heading)) for heading in headings)

    def maintain(self, *headings):
        return self.follow("maintenance.md", *headings)

    def canopy(self, host, arguments, **options):
        return self.machines[host].run(f"canopy {arguments}", **options)

    def json(self, host, arguments):
        return json.loads(self.canopy(host, f"--json {arguments}"))

    def wait_for_ring(self):
        def names(host):
            return set(re.findall(r"\bhost\d\b", self.canopy(host, "ring")))

        for host in self.hosts:
            wait_until(lambda: names(host) == set(self.hosts), f"the whole ring at {host}",
                       ignoring=(AssertionError,))

    def start_gateways(self):
        """Every host gets an embedded queue, and host3 the durable group. Returns their load."""
        self.follow("postgresql.md", "Turning the gateways on")
        self.maintain("Distributing files", "Rolling restart")
        for host in HOSTS:
            self.canopy(host, f"queue create jobs-{host}")
        self.canopy("host3", "create orders --mode durable")
        return Load(self.machines)

    def check_nothing_lost(self, load):
        """Empties the queues, each through its own host if that still runs."""
        stored = self.canopy(self.hosts[0], "join orders --from earliest --until-end").split()
        self.assertEqual(load.published - set(map(int, stored)), set())
        received = set()
        for name in HOSTS:
            host = name if name in self.hosts else self.hosts[0]
            while bodies := self.canopy(host, f"queue receive jobs-{name} --max 10 --delete"):
                received.update(map(int, bodies.split()))
        self.assertEqual(load.queued - received, set())
        print(f"found all {len(load.published)} published and {len(load.queued)} queued messages",
              flush=True)
        load.queued.clear()
