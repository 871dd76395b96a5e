"""Random deployments go to receivers that are killed at random, and are compared with a model.

After each step, the running hosts must become current, and must then equal file_model.py.
CANOPY_SEED chooses another seed. With an odd one, only the sender may publish to the group.
"""

import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import stat
import unittest
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from file_case import BLOCK, FileCase
from file_model import Histories, Mirror, differences, entries, entries_at, exclude_flags, remove
from harness.full_run import FULL
from harness.process import Process, free_port
from support.waiting import until

SEED = int(os.environ.get("CANOPY_SEED", "1"))
# The steps are drawn from shuffled decks, so that a short run has every kind too.
FULL_DECK = {"release": 12, "hotfix": 8, "activate": 6, "retry_activation": 2, "withdraw": 2,
             "interrupt_send": 4, "kill_send": 1, "leave_or_return": 8, "renew_host": 2,
             "restart_daemons": 1, "change_sent_file": 4}
DECK = FULL_DECK if FULL else {step: max(1, count // 3) for step, count in FULL_DECK.items()}
STEPS = 500 if FULL else sum(DECK.values())
CHANGES_PER_LIFE_MAX = 600 if FULL else 250  # so that a short run has kills too
KEEP = 3
NAMES = ("app", "conf", "docs")  # "app" is never withdrawn, and "docs" is never replaced
DAILY_NAMES = 33 if FULL else 1  # canopy_file_history_test.py also overflows the catalog
ENTRIES_MAX = 25  # so that a receiver can install a tree between two kills
ENTRY_NAMES = ("a", "b", "c", "d e", "é")
OWN_FILES = ("uploads/{}", "var/{}.log", "lib/{}.log", "var/{}.tmp")
PATTERNS = ("/uploads", "*.log", "*.ini")


def is_service_data(path):
    return path == "data"


def may_be_own(path):
    return (path.split("/")[0] in ("data", "uploads", "var") or path.startswith("seed.db")
            or path.endswith((".log", ".ini")))


def mutate(tree, chance):
    directories = [tree, *sorted(path for path in tree.rglob("*")
                                 if path.is_dir() and not path.is_symlink())]
    path = chance.choice(directories) / chance.choice(ENTRY_NAMES)
    kind = chance.choice(("file", "file", "edit", "edit", "move", "directory", "link", "nothing"))
    is_file = path.is_file() and not path.is_symlink()
    if is_file and kind == "edit":
        data, place = path.read_bytes(), chance.randrange(path.stat().st_size + 1)
        path.chmod(0o644)
        path.write_bytes(data[:place] + chance.randbytes(3) + data[place + chance.randrange(5):])
    elif is_file and kind == "move":
        path.rename(tree / f"moved-{chance.randrange(3)}")
    elif path.is_dir() and not path.is_symlink() and chance.random() < 0.6:
        path.chmod(chance.choice((0o755, 0o750)))
    else:
        remove(path)
        if kind == "directory":
            path.mkdir()
        elif kind == "link":
            path.symlink_to(chance.choice(("nothing", "version")))
        elif kind != "nothing":
            path.write_bytes(chance.randbytes(chance.choice((0, 9, BLOCK, 4 * BLOCK + 1))))
            path.chmod(chance.choice((0o644, 0o755, 0o444)))


class Host:
    """A receiver's directory, in which a service writes to app/data."""

    def __init__(self, folder, daemon):
        self.folder, self.daemon = folder, daemon
        self.receiver = None
        self.mirrors = {}
        self.written = []
        (folder / "app/data").mkdir(parents=True)
        (folder / "app/data/journal").touch()

    def mirror(self, name):
        return self.mirrors.setdefault(name, Mirror())

    def add_own_file(self, name, path):
        (self.folder / name / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name / path).write_text(f"{path} of {self.folder.name}")
        self.mirror(name).write(self.folder / name, path)

    def change_file(self, name, path):
        """Neither the size nor the time shows it."""
        file = self.folder / name / path
        status = file.stat()
        self.folder.with_suffix(".draft").write_bytes(os.urandom(status.st_size))
        self.folder.with_suffix(".draft").rename(file)
        os.utime(file, ns=(status.st_atime_ns, status.st_mtime_ns))
        self.mirror(name).write(self.folder / name, path)

    def delete(self, name):
        remove(self.folder / name)
        self.mirrors.pop(name, None)

    def serve(self, number):
        """A lookup may fail during a swap. The write has then not succeeded."""
        with contextlib.suppress(OSError):
            if number % 50 == 0:
                (self.folder / f"app/data/{number}").touch()
            else:
                with (self.folder / "app/data/journal").open("a") as journal:
                    journal.write(f"{number}\n")
            self.written.append(str(number))

    def lost_writes(self):
        written, data = set(self.written), self.folder / "app/data"
        return written.difference(os.listdir(data), (data / "journal").read_text().split())


class RandomDeployments(FileCase):
    maxDiff = None

    @classmethod
    def start_daemons(cls):
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        for number, address in enumerate(addresses):
            cls.ring.launch(f"peer-{number + 1}", ["--join", addresses[0]] * bool(number), address)
        until(cls.ring.is_complete, "a complete ring")

    def setUp(self):
        super().setUp()
        self.chance, self.fate = random.Random(SEED), random.Random(SEED)
        self.numbers = itertools.count()
        self.histories = Histories(self.work / "model")
        self.withdrawn = {}  # the version that each name had when it was last withdrawn
        self.steps, self.kills = [], 0
        self.whole = []  # the trees of "app" since it was last changed in place
        self.held = []  # open directories of "app", with their trees
        self.addCleanup(self.release_held, 0)
        if SEED % 2:
            self.canopy(self.first, "create", self.group, "--allow-publish", "peer:peer-1")
        # The first two hosts never leave, so that every version has a source.
        self.hosts = [self.new_host() for _ in range(4)]
        for host in self.hosts:
            self.start_host(host)

    # Processes

    def new_host(self):
        number = next(self.numbers)
        host = Host(self.work / f"host-{number}", self.ring.daemons[1 + number % 2])
        host.add_own_file("app", "uploads/first")
        return host

    def running(self):
        return [host for host in self.hosts if host.receiver]

    def receive_command(self, host, *flags):
        return host.daemon.client("file", "receive", self.group, "--into", host.folder, "--json",
                                  "--allow-replace", "--keep", KEEP, "--reconnect", "forever",
                                  "--exec", f"test ! -e {host.folder}.broken", *flags)

    def start_host(self, host):
        """It dies before a random one of its changes to the disk."""
        command = [*self.with_faults(f"KILL_AT={self.fate.randrange(1, CHANGES_PER_LIFE_MAX)}"),
                   *self.receive_command(host)]
        if host.receiver:
            host.receiver.command = command
            host.receiver.start()
        else:
            host.receiver = self.start(host.folder.name, command)

    def wait_for(self, condition, what):
        def holds():
            for host in self.running():
                if not host.receiver.is_running():
                    # It may have started while its daemon was restarting.
                    status, last_words = host.receiver.process.returncode, host.receiver.log_tail()
                    is_early = status == 1 and "no daemon answers" in last_words.splitlines()[-1]
                    self.assertTrue(is_early or status == -9, f"{status}: {last_words}")
                    self.kills += not is_early
                    self.start_host(host)
            return condition()

        until(holds, what)

    def start_command(self, verb, *words, missing=0):
        if verb != "status":
            self.steps[-1] += f"\n    {verb} {' '.join(map(str, words))}"
        require = [] if verb == "withdraw" else ["--require", len(self.running()) + missing]
        return self.enterContext(Process(
            self.work / f"{verb}.json",
            self.first.client("file", verb, self.group, *words, *require, "--json"),
            self.work / "commands.log"))

    def finish(self, process, *statuses):
        self.wait_for(lambda: not process.is_running(), f"{process.name} to end")
        result = json.loads(["{}", *process.output().splitlines()][-1])
        if any("not current" in warning for warning in result.get("warnings", ())):
            statuses = {1, *statuses} - {0}
        self.assertIn(process.process.returncode, statuses, process.log_tail())
        return result

    def ask_status(self):
        return self.finish(self.start_command("status", "--verify"), 0, 1)

    # Checks

    def compare(self, host):
        for name, history in self.histories.items():
            mirror, found = host.mirror(name), entries(host.folder / name, is_service_data)
            mirror.catch_up(history)
            self.assertEqual(differences(found, mirror.entries), [], host.folder / name)
        self.assertEqual(host.lost_writes(), set(), host.folder)

    def settle(self):
        self.wait_for(lambda: self.ask_status().get("current"), "all hosts to be current")
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.compare, self.running()))
        for directory, tree in self.held:
            self.assertEqual(differences(entries_at(directory, may_be_own), tree), [], "old tree")
        if not self.whole:
            self.whole = [entries(self.histories["app"][-1].tree, may_be_own)]

    def release_held(self, left):
        while len(self.held) > left:
            os.close(self.held.pop(0)[0])

    def expect_change_of_app(self):
        """A replacement leaves open directories whole, but a plain send changes them."""
        latest = self.histories["app"][-1]
        if latest.replaces and self.whole:
            for host in self.hosts[:2]:
                tree = {path: entry for path, entry in host.mirror("app").entries.items()
                        if not may_be_own(path)}
                self.held.append((os.open(host.folder / "app", os.O_DIRECTORY), tree))
            self.whole.append(entries(latest.tree, may_be_own))
        else:
            self.whole = []
        self.release_held(2 * (KEEP - 1) if self.whole else 0)

    def read_all_the_time(self, ended):
        reads = 0
        while not ended.wait(0.05):
            host, whole = self.hosts[reads % 2], self.whole
            oldest = max(len(whole) - 2, 0)
            directory = os.open(host.folder / "app", os.O_DIRECTORY)
            try:
                found = entries_at(directory, may_be_own)
            except OSError as error:
                found = error
            os.close(directory)
            trees = whole[oldest:]
            if whole is self.whole and 0 < len(trees) <= KEEP:
                self.assertTrue(found in trees, f"{host.folder} in step {len(self.steps)}")
                reads += 1
        return reads

    def write_all_the_time(self, ended):
        for number in itertools.takewhile(lambda _: not ended.wait(0.01), itertools.count()):
            for host in self.hosts:
                host.serve(number)

    # Sources

    def edit(self, name):
        tree = self.work / "sources" / name
        (tree / "lib").mkdir(parents=True, exist_ok=True)
        while len(paths := sorted(set(tree.rglob("*")) - {tree / "lib"})) > ENTRIES_MAX:
            remove(self.chance.choice(paths))
        for _ in range(self.chance.randrange(1, 7)):
            mutate(tree, self.chance)
        # Without a sent file, "lib" would move whole, and old trees would have a link to it.
        for file in ("version", "settings.ini", "lib/version"):
            (tree / file).write_text(str(next(self.numbers)))
        if self.chance.random() < 0.5 or not (tree / "seed.db").exists():
            (tree / "seed.db").write_bytes(self.chance.randbytes(BLOCK + 9))
        return tree

    def part_of(self, tree, always=()):
        """Some of its entries. A plain send cannot exchange a directory and a file."""
        part = self.work / "parts" / tree.name
        remove(part)
        shutil.copytree(tree, part, symlinks=True)
        installed = [host.mirror(tree.name).entries for host in self.hosts]
        share = self.chance.choice((0, 0.5, 1))
        for path, (mode, _) in sorted(entries(part).items(), reverse=True):
            clashes = any(stat.S_ISDIR(each[path][0]) != stat.S_ISDIR(mode)
                          for each in installed if path in each)
            if path not in ("", "version", *always) and (self.chance.random() >= share or clashes):
                remove(part / path)
        return part

    def revive(self, part):
        """After a withdrawal, hosts become current only if a plain send has all the old paths."""
        last = self.withdrawn[part.name]
        remove(part)
        shutil.copytree(last.tree, part, symlinks=True)
        (part / "version").write_text(str(next(self.numbers)))
        for host in self.hosts:
            if host.mirror(part.name).version is not last:
                host.delete(part.name)

    def choose_names(self, replaces):
        return self.chance.sample(NAMES[:2] if replaces else NAMES, self.chance.choice((1, 1, 2)))

    def plan_send(self, names, replaces, discards=False):
        """Adds the versions to the model, and returns the arguments of `send`."""
        excluded = [each for each in PATTERNS if self.chance.random() < (0.7 if replaces else 0.2)]
        excluded += ["/data"] * replaces
        sources = [self.edit(name) for name in names]
        if not replaces:
            sources = [self.part_of(source, ["seed.db"] * discards) for source in sources]
        for source in sources:
            if not replaces and source.name in self.withdrawn and not self.histories[source.name]:
                self.revive(source)
                excluded = []
        for source in sources:
            self.histories.send(source, replaces, excluded, discards)
        if "app" in names:
            self.expect_change_of_app()
        return [*sources, *["--replace"] * replaces, *["--discard-changes"] * discards,
                *exclude_flags(excluded)]

    def plan_activation(self, steps_back):
        """Adds the version to the model, and returns the argument of `activate`."""
        name = self.chance.choice([name for name in NAMES if len(self.histories[name]) > 1])
        history = self.histories[name]
        target = history[-steps_back - 1:][0]
        is_by_id = steps_back > 1 and target.id and not history[-1].back_to
        self.histories.activate(name, target if is_by_id else history[-2])
        if name == "app":
            self.expect_change_of_app()
        return target.id if is_by_id else name

    # Steps

    def deploy(self, names, replaces, discards=False):
        words = self.plan_send(names, replaces, discards)
        # Sending the same again adds no version.
        for _ in range(2 if self.chance.random() < 0.1 else 1):
            sent = self.finish(self.start_command("send", *words), 0)
        if len(names) == 1:
            self.histories[names[0]][-1].id = sent["id"]

    def release(self):
        self.deploy(self.choose_names(True), True)

    def hotfix(self):
        self.deploy(self.choose_names(False), False)

    def change_sent_file(self):
        """The change outlasts a restart and two transfers, until one discards it."""
        host = self.chance.choice(self.running())
        host.change_file("app", "seed.db")
        self.leave(host)
        self.start_host(host)
        for _ in range(2):
            self.chance.choice((self.release, self.hotfix, self.activate))()
            for each in self.running():
                self.compare(each)
            self.wait_for(lambda: len(self.ask_status()["hosts"]) == len(self.running()), "hosts")
            if not host.mirror("app").is_current():
                self.assertFalse(self.ask_status().get("current"))
        self.deploy(["app"], self.chance.random() < 0.5, discards=True)
        self.settle()
        self.histories["app"][-1].discards = False  # for the hosts that come later

    def send_daily_names(self):
        for day in range(DAILY_NAMES):
            source = self.make(f"sources/day-{day}/report", 9).parent
            self.histories.send(source, False, [])
            self.finish(self.start_command("send", source), 0)

    def activate(self):
        version = self.plan_activation(self.chance.choice((1, 1, KEEP - 1)))
        self.finish(self.start_command("activate", version), 0)

    def retry_activation(self):
        name = self.plan_activation(1)
        broken = self.make(f"{self.hosts[0].folder.name}.broken", 0)
        self.finish(self.start_command("activate", name, "--wait-exec"), 1)
        broken.unlink()
        self.finish(self.start_command("activate", name, "--wait-exec"), 0)

    def withdraw(self):
        name = self.chance.choice(NAMES[1:])
        if not self.histories[name]:
            self.deploy([name], False)
            self.settle()
        self.finish(self.start_command("withdraw", name), 0)
        self.withdrawn[name], self.histories[name] = self.histories[name][-1], []
        self.settle()
        for host in self.running():
            if self.chance.random() < 0.5:
                host.delete(name)

    def signal_sender(self, words, number):
        """Does so while it waits for a host, or once a host has started or has the files."""
        def count():
            return sum(host.receiver.output().count(f'"{event}"') for host in self.running())

        event, missing = self.chance.choice(((None, 1), ("started", 0), ("received", 0)))
        before, known = count(), {each["id"] for each in self.ask_status()["transfers"]}
        sender = self.start_command("send", *words, missing=missing)
        self.wait_for(lambda: not sender.is_running() or count() > before or missing and any(
            each["id"] not in known for each in self.ask_status()["transfers"]), "the transfer")
        sender.signal(number)
        self.steps[-1] += f"\n    signal {number} after {event}"
        return self.finish(sender, 0, 1, -signal.SIGKILL)

    def interrupt_send(self):
        replaces = self.chance.random() < 0.5
        names = self.choose_names(replaces)
        result = self.signal_sender(self.plan_send(names, replaces), signal.SIGINT)
        if result["state"] == "complete" or "stands" in json.dumps(result):
            return
        for name in names:
            self.histories[name].pop()
        self.whole = []
        for host in self.running():
            self.compare(host)
        self.deploy(names, "docs" not in names and not replaces)

    def kill_send(self):
        replaces = self.chance.random() < 0.5
        words = self.plan_send(self.choose_names(replaces), replaces)
        self.signal_sender(words, signal.SIGKILL)
        self.finish(self.start_command("send", *words), 0)

    def leave(self, host):
        if host.receiver:
            host.receiver.kill()
        host.receiver = None

    def arrive(self, host):
        outdated = [name for name, last in self.withdrawn.items()
                    if not self.histories[name] and host.mirror(name).version
                    and entries(host.folder / name)["version"] != entries(last.tree)["version"]]
        if self.chance.random() < 0.5 and not outdated:
            self.finish(self.start("once", self.receive_command(host, "--until-current")), 0)
            self.compare(host)
        self.start_host(host)
        if outdated:
            self.wait_for(lambda: len(self.ask_status()["hosts"]) == len(self.running()), "hosts")
            self.assertFalse(self.ask_status()["current"], f"{host.folder} has an old {outdated}")
        for name in outdated:
            host.delete(name)

    def leave_or_return(self):
        host = self.chance.choice(self.hosts[2:])
        self.steps[-1] += f": {host.folder.name} {'leaves' if host.receiver else 'returns'}"
        self.leave(host) if host.receiver else self.arrive(host)

    def renew_host(self):
        self.leave(self.hosts[-1])
        self.hosts[-1] = self.new_host()
        self.arrive(self.hosts[-1])

    def restart_daemons(self):
        self.assertEqual(self.ring.stop(), [])
        for daemon in self.ring.daemons:
            daemon.start()
        self.wait_for(self.ring.is_complete, "a complete ring")

    def take_step(self, step, *arguments):
        self.steps.append(f"{len(self.steps) + 1}. {step}")
        try:
            getattr(self, step)(*arguments)
            self.settle()
        except Exception as error:
            logs = [host.receiver.log_tail() for host in self.running()]
            error.add_note("\n".join([*logs, f"seed {SEED} ends with:", *self.steps[-15:]]))
            raise
        for host in self.hosts:
            name, path = self.chance.choice(NAMES), self.chance.choice(OWN_FILES)
            if host.mirror(name).version:
                host.add_own_file(name, path.format(len(self.steps)))

    def test_current_hosts_equal_the_model_and_readers_find_whole_versions(self):
        deck = [step for step, count in DECK.items() for _ in range(count)]
        steps = [step for _ in range(STEPS // len(deck))
                 for step in self.chance.sample(deck, len(deck))]
        steps.insert(STEPS * 4 // 5, "send_daily_names")
        steps.append("renew_host")
        for _ in range(2):
            self.take_step("deploy", ["app"], True)
        ended = Event()
        with ThreadPoolExecutor(2) as pool:
            reader = pool.submit(self.read_all_the_time, ended)
            service = pool.submit(self.write_all_the_time, ended)
            try:
                for step in itertools.takewhile(lambda _: not reader.done(), steps):
                    self.take_step(step)
            finally:
                ended.set()
        service.result()
        self.assertGreater(reader.result(), STEPS)
        self.assertGreater(len(self.hosts[0].written), STEPS)
        self.assertGreater(self.kills, STEPS // 5)
        for host in self.hosts:
            # For each of two names, those of the kept versions and the latest.
            self.assertLessEqual(len(self.old_trees(host.folder)), 2 * (4 * KEEP + 1))
        print(f"{len(self.steps)} steps, {self.kills} kills, {reader.result()} whole versions read")


if __name__ == "__main__":
    unittest.main()
