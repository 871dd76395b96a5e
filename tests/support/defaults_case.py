"""Daemons that get only the options that a test names, for the tests of safe defaults."""

import json

from harness.paths import BIN
from support.cluster_case import ClusterCase
from support.daemon import run
from support.web_case import Peer

# The error of a peer that would be open to other hosts shows these commands.
TWO_LINES = (r"(?m)^ *canopy secret > cluster\.secret .*\n"
             r" *canopyd --listen 0\.0\.0\.0:7400 --join host1:7400 --data /var/lib/canopy "
             r"--secret-file cluster\.secret$")


def new_secret():
    return run(BIN / "canopy", "secret", check=True).stdout.strip()


def replace_file(path, content):
    """Writes a private file in one step, so that no daemon reads half of it."""
    draft = path.with_name(f"{path.name}.new")
    draft.touch(0o600)
    draft.write_bytes(content if isinstance(content, bytes) else content.encode())
    return draft.replace(path)


class BareDaemon(Peer):
    """The harness adds neither a secret nor a data directory to its command."""

    def command_with(self, *arguments):
        return [*self.before, self.programs / "canopyd", "--name", self.name,
                "--listen", self.listen, "--control", self.control, *arguments]

    def launch(self, *arguments):
        self.arguments = arguments
        self.command = self.command_with(*arguments)
        self.log.write_text("")
        self.start()

    def findings(self, check):
        """The warnings and errors of one check of `canopy doctor`, as one text."""
        findings = json.loads(self.try_cli("doctor", "--json").stdout)["findings"]
        return "\n".join(each["message"] for each in findings
                         if each["check"] == check and each["severity"] != "ok")


class DefaultsCase(ClusterCase):
    def peer(self, name, listen=None, **options):
        """A daemon that has yet to be launched, and keeps its address when it restarts."""
        listen = listen or f"{self.host}:{17400 + len(self.all_peers)}"
        peer = BareDaemon(name, options.pop("folder", self.folder), listen=listen, **options)
        peer.address = listen
        peer.log.write_text("")
        self.addCleanup(peer.kill)
        self.all_peers.append(peer)
        return peer

    def peers(self, names):
        return [self.peer(name) for name in names]

    def file(self, name, content):
        return replace_file(self.folder / name, content)

    def secret_option(self, name, *secrets):
        """Writes the secrets, or else a new one, to a file of this name."""
        lines = "".join(f"{secret}\n" for secret in secrets or [new_secret()])
        return ["--secret-file", self.file(f"{name}.secret", lines)]

    def refusal(self, *arguments, status, listen=None):
        """Returns the errors of a daemon that must not start."""
        peer = self.peer("refused", listen)
        peer.launch(*arguments)
        self.wait(lambda: not peer.is_running() or peer.peer_address(), "the daemon to decide")
        self.assertEqual(peer.process.poll(), status, peer.errors())
        return peer.errors()
