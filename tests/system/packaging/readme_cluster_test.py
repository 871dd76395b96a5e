"""Five hosts form a secure cluster with the README's commands, where cp stands in for scp."""

import contextlib
import os
import unittest

from harness.cluster import network
from harness.paths import BIN, temporary_folder
from support.manual_site import HOSTS, blocks
from support.namespaces import main_in_namespaces, make_network
from terminal import Terminal

SCP = 'scp() { cp -p "$1" "../${2%:}"; }'


class ReadmeCluster(unittest.TestCase):
    def log_in(self, number, home):
        home.mkdir()
        environment = {"PATH": f"{BIN.resolve()}:{os.environ['PATH']}", "HOME": str(home),
                       "XDG_RUNTIME_DIR": str(home)}
        terminal = self.enterContext(contextlib.closing(
            Terminal(home, environment, [*network.Network.before(number), "unshare", "--uts"])))
        terminal.run(f"hostname {home.name}; {SCP}", [])
        return terminal

    def test_three_commands_form_a_ring_with_encrypted_links(self):
        folder = self.enterContext(temporary_folder())
        hosts = make_network(len(HOSTS))
        names = folder / "hosts"
        names.write_text("".join(f"{hosts.address(n)} {name}\n" for n, name in enumerate(HOSTS)))
        network.run("mount", "--bind", str(names), "/etc/hosts")
        terminals = [self.log_in(number, folder / name) for number, name in enumerate(HOSTS)]

        generate, copy, start = blocks("../README.md", "Form a cluster").strip().split("\n", 2)
        terminals[0].run(generate, [])
        terminals[0].run(copy, [])
        for terminal in terminals:
            terminal.run(start, [])
        for terminal in terminals:
            terminal.expect(start, ["... active in the ring ..."])
        for terminal in terminals:
            terminal.run("canopy ring", [f"...{name}..." for name in HOSTS])
            terminal.run("canopy doctor", ["ok certificate links use TLS..."])


if __name__ == "__main__":
    main_in_namespaces()
