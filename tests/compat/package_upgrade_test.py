"""The manual's upgrade with a full stop, from the package of 8ee1399 and under load."""

import shutil

from harness.paths import SOURCE
from support import debian, machines
from support.manual_site import SiteCase, blocks, commands
from released_build import released_programs

RELEASE = "8ee1399"
FILES = {"canopyd.service": "usr/lib/systemd/system/canopyd.service",
         "canopyd.toml": "usr/share/canopy/canopyd.toml",
         **{f"debian/{name}": f"DEBIAN/{name}" for name in ("postinst", "prerm", "postrm")}}
# The release knows no secret, so its peers use the hosts' certificates, also after the upgrade.
PEER_TLS = """tls-ca = "/etc/canopy/ca.pem"
tls-certificate = "/etc/canopy/peer.pem"
tls-key = "/etc/canopy/peer.key"
"""


def released_package(folder):
    """The release's programs, unit and scripts. Its configuration was no conffile."""
    programs = released_programs(RELEASE) or debian.skip(f"the history lacks {RELEASE}")
    tree = folder / "released"
    for source, target in FILES.items():
        text = debian.run("git", "show", f"{RELEASE}:scripts/packaging/{source}", cwd=SOURCE)
        debian.run("install", "-D", "-m", "755" if "DEBIAN" in target else "644", "/dev/stdin",
                   tree / target, input=text)
    debian.run("install", "-D", "-t", tree / "usr/bin", programs / "canopy", programs / "canopyd")
    (folder / "debian").mkdir()
    (folder / "debian/control").touch()
    depends = debian.run("dpkg-shlibdeps", "-O", tree / "usr/bin/canopyd", cwd=folder)
    (tree / "DEBIAN/control").write_text(
        "Package: canopy\nVersion: 0.1.0\nMaintainer: Canopy maintainers\nDescription: Canopy\n"
        f"Architecture: {debian.run('dpkg', '--print-architecture')}"
        f"Depends: passwd, {depends.partition('shlibs:Depends=')[2]}")
    debian.run("dpkg-deb", "-Znone", "--build", tree, folder / "canopy_0.1.0.deb")
    shutil.rmtree(tree)
    return folder / "canopy_0.1.0.deb"


def prepare(root, folder):
    current = debian.runtime_package(folder).rename(folder / "canopy_current.deb")
    debian.download(root, files=[current, released_package(folder)])


class PackageUpgradeTest(SiteCase):
    def versions(self):
        """Of the running daemons."""
        token = self.sh("awk '/ admin/ {print $1}' etc/tokens").strip()
        return {self.sh(f"curl -fsS --cacert pki/ca.pem -H 'Authorization: Bearer {token}' "
                        f"https://{host}:7480/metrics | "
                        r"""sed -n 's/^canopy_info.*version="\([^"]*\)".*/\1/p'""").strip()
                for host in self.hosts}

    def test_no_acknowledged_message_is_lost(self):
        # The release lacks `canopy ca bundle`, so only the hosts start with its package.
        self.give_package(self.folder / "canopy_current.deb")
        self.sh("sudo apt-get install -y ./canopy_*.deb")
        self.give_package(self.folder / "canopy_0.1.0.deb")
        self.sh("".join(commands(blocks("deploying.md", "1. Prepare the files"))[1:]))
        # It lacks these options too, and the right `inspect`.
        self.sh("sed -i -e /^group-operators/d -e /^nats/d -e /^secret-file/d etc/canopyd.toml\n"
                "sed -i '/ inspect$/d' etc/tokens\n"
                f"rm etc/cluster.secret; cat >>etc/canopyd.toml <<'EOF'\n{PEER_TLS}EOF")
        self.follow("deploying.md", "2. Start the hosts")
        self.wait_for_ring()
        load = self.start_gateways()

        self.give_package(self.folder / "canopy_current.deb")
        with load.running():
            self.maintain("Upgrading")
            self.assertEqual(self.versions(), {"0.1.0"})
            self.maintain("Upgrade with a full stop")
        self.assertEqual(self.versions(), {self.sh("canopy --version").split()[-1]})
        self.check_nothing_lost(load)
        for host in self.hosts:
            self.canopy(host, "doctor --strict")
            self.assertEqual(self.machines[host].run("cat /etc/canopy/canopyd.toml"),
                             self.sh("cat etc/canopyd.toml"))
        self.assertIn("/etc/canopy/canopyd.toml",
                      self.machines["host1"].run("dpkg-query -W -f='${Conffiles}' canopy"))


if __name__ == "__main__":
    machines.main(debian.own_release(), prepare)
