"""The runtime package on Debian 13, with its unit under systemd."""

import shutil

from harness.waiting import wait_until
from support import debian, machines

CONFIG = "/etc/canopy/canopyd.toml"
SECRET = "/etc/canopy/cluster.secret"
UPGRADE = "apt-get install -y -o Dpkg::Options::=--force-confold ./next.deb"


def prepare(root, folder):
    package = debian.runtime_package(folder).rename(folder / "canopy.deb")
    debian.download(root, files=[package])
    # A later version, whose configuration differs.
    tree = folder / "next"
    debian.run("dpkg-deb", "--raw-extract", package, tree)
    debian.run("sed", "-i", "/^Version:/s/$/+next/", tree / "DEBIAN/control")
    debian.run("sed", "-i", "$a# A new option.", f"{tree}{CONFIG}")
    debian.run("dpkg-deb", "-Znone", "--build", tree, folder / "next.deb")


class ServiceTest(machines.MachineCase):
    def setUp(self):
        super().setUp()
        (self.host,) = self.boot("a")
        self.sh = self.host.run
        for name in "canopy.deb", "next.deb":
            shutil.copy(self.folder / name, self.host.disk / "root")
        self.assertRegex(self.sh("cat /etc/debian_version"), r"^13\.")
        self.sh("apt-get install -y ./canopy.deb")

    def unit(self, name):
        return self.sh(f"systemctl show --value -p {name} canopyd").strip()

    def configure(self, *lines):
        self.sh(f"cat >>{CONFIG}", stdin="".join(f"{line}\n" for line in lines))

    def wait_for_journal(self, text):
        wait_until(lambda: text in self.sh("journalctl -u canopyd"), f"'{text}' in the journal")

    def test_life_cycle(self):
        self.assertEqual((self.unit("ActiveState"), self.unit("UnitFileState")),
                         ("inactive", "disabled"))
        self.assertEqual(self.sh(f"stat -c '%U:%G %a' {CONFIG} {SECRET}"), "root:canopy 640\n" * 2)

        self.sh("systemctl enable --now canopyd")
        self.assertEqual(self.unit("StatusText"), "Active in the ring")
        first = self.unit("MainPID")
        self.assertRegex(self.sh(f"cat /proc/{first}/status"), r"(?s)CapEff:\t0+\n.*Seccomp:\t2")
        self.sh("systemctl reload canopyd")
        self.wait_for_journal("reloaded the secret file")
        self.sh("canopy create news; canopy publish news hello")
        self.assertEqual(self.sh("canopy join news --last --count 1"), "hello\n")
        self.assertEqual(self.unit("MainPID"), first)

        self.configure('gateway = "127.0.0.1:9324"')
        self.sh("systemctl restart canopyd; canopy queue create jobs; canopy queue send jobs one")
        killed = self.unit("MainPID")
        self.sh(f"kill -KILL {killed}")
        wait_until(lambda: self.unit("NRestarts") == "1" and self.unit("ActiveState") == "active",
                   "the restart")
        self.assertEqual(self.sh("canopy queue receive jobs --delete"), "one\n")

        running, edited = self.unit("MainPID"), self.sh(f"cat {CONFIG} {SECRET}")
        self.sh(UPGRADE)
        self.assertEqual((self.unit("MainPID"), self.sh(f"cat {CONFIG} {SECRET}")),
                         (running, edited))
        self.assertIn("# A new option.", self.sh(f"cat {CONFIG}.dpkg-dist"))
        self.assertEqual(self.unit("UnitFileState"), "enabled")

        self.sh("apt-get remove -y canopy")
        self.assertEqual(self.host.attempt("pgrep canopyd").stdout, "")
        self.assertEqual(self.sh(f"cat {CONFIG} {SECRET}"), edited)
        self.sh("apt-get purge -y canopy; test -f /var/lib/canopy/node.json")
        self.assertEqual(self.sh("find /etc /usr -xdev -iname '*canopy*'"), "")

    def test_upgrade_does_not_restore_a_deleted_configuration(self):
        self.sh(f"rm {CONFIG}; {UPGRADE}; test ! -e {CONFIG}")

    def test_upgrade_replaces_an_unchanged_configuration(self):
        self.sh(UPGRADE)
        self.assertIn("# A new option.", self.sh(f"cat {CONFIG}"))
        self.assertEqual(self.sh(f"stat -c '%U:%G %a' {CONFIG}"), "root:canopy 640\n")

    def test_upgrade_generates_a_missing_secret(self):
        self.sh(f"rm {SECRET}; {UPGRADE}; systemctl start canopyd")
        self.assertEqual(self.unit("StatusText"), "Active in the ring")

    def test_removal_obeys_the_local_policy(self):
        self.sh("systemctl start canopyd")
        running = self.unit("MainPID")
        self.sh("install /dev/stdin /usr/sbin/policy-rc.d", stdin="#!/bin/sh\nexit 101\n")
        self.sh("apt-get remove -y canopy")
        self.assertEqual(self.sh("pgrep canopyd"), f"{running}\n")

    def test_invalid_configuration_is_not_retried(self):
        self.configure("listen = = 1")
        self.assertNotEqual(self.host.attempt("systemctl start canopyd").returncode, 0)
        self.assertEqual([self.unit(name) for name in ("ActiveState", "ExecMainStatus")],
                         ["failed", "2"])
        self.wait_for_journal(CONFIG)

    def test_other_failures_are_retried_until_their_cause_is_gone(self):
        self.sh("install -m 600 <(echo $(canopy token) admin) /etc/canopy/tokens")
        self.sh(f"sed -i -E 's/^#(http|http-token-file) =/\\1 =/' {CONFIG}")
        check = self.sh(f"sed -n 's/^# *\\(sudo .*--check-config\\)$/\\1/p' {CONFIG}")
        self.assertIn("Permission denied", self.host.attempt(check).stderr)
        self.sh("systemctl start --no-block canopyd")
        # By default, systemd gives up after five starts.
        wait_until(lambda: int(self.unit("NRestarts")) > 6, "seven restarts")
        self.sh(f"chgrp canopy /etc/canopy/tokens; chmod 640 /etc/canopy/tokens; {check}")
        wait_until(lambda: self.unit("ActiveState") == "active", "the start")
        self.sh('curl -f -H "Authorization: Bearer $(cut -d " " -f 1 /etc/canopy/tokens)" '
                "http://127.0.0.1:7480/v1/ring")

    def test_gateway_waits_for_its_database(self):
        self.sh(f"sed -i -E 's/^#(gateway|storage|http) =/\\1 =/' {CONFIG}; "
                "install -o canopy -m 600 <(echo '*:*:*:canopy:secret') /etc/canopy/pgpass")
        self.sh("systemctl start canopyd; canopy create news; canopy publish news hello")
        self.assertIn('"reason"', self.sh("curl -s http://127.0.0.1:7480/readyz"))
        self.assertEqual((self.unit("ActiveState"), self.unit("NRestarts")), ("active", "0"))


if __name__ == "__main__":
    machines.main(debian.DEBIAN_13, prepare)
