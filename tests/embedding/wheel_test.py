"""The wheel suffices in a fresh environment. It needs root, for two hosts of its own."""

import os
import shutil
import sys
import unittest
from pathlib import Path

from embedding_case import ENVIRONMENT, SYSTEM_PYTHON, EmbeddingCase
from harness.cluster import network
from harness.cluster.daemon import SECRET_FILE
from harness.cluster.network import Network
from harness.full_run import FULL, full_only
from harness.paths import BIN, SOURCE
from harness.process import Process

PROGRAMS = SOURCE / "tests/embedding/programs"
PUBLISH = """import sys, canopy_p2p as canopy
with canopy.Node(join=sys.argv[1] + ":7400", secret_file="cluster.secret") as node:
    for number in sys.argv[2:]:
        node.publish("orders", number, ack="members")
"""
RECEIVE = """import sys, boto3
sqs = boto3.client("sqs", endpoint_url=f"http://{sys.argv[1]}:9324", region_name="us-east-1",
                   aws_access_key_id="any", aws_secret_access_key="any")
url = sqs.get_queue_url(QueueName="jobs")["QueueUrl"]
for _ in range(int(sys.argv[2])):
    (message,) = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
    sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    print(message["Body"])
"""


class Wheel(EmbeddingCase):
    @classmethod
    def setUpClass(cls):
        Network(2, 0, 0)

    def make_environment(self, inside, python):
        """Returns the words that run its pip. A quick run saves the time of installing that."""
        if FULL:
            self.run_program(*inside, python, "-m", "venv", "venv")
            return ["venv/bin/pip"]
        self.run_program(python, "-m", "venv", "--without-pip", "venv")
        return ["venv/bin/python", max(Path("/usr/share/python-wheels").glob("pip-*.whl")) / "pip"]

    def install_and_use(self, inside, python):
        """`inside` are the words that run a command in the system under test."""
        self.run_program("python3", "-B", SOURCE / "scripts/packaging/python_wheel.py",
                         BIN.parent, ".")
        (wheel,) = self.folder.glob("canopy_p2p-*-py3-none-manylinux_2_*.whl")
        shutil.copytree(PROGRAMS, self.folder, dirs_exist_ok=True)
        shutil.copy(SECRET_FILE, self.folder / "cluster.secret")
        self.run_program(*inside, *self.make_environment(inside, python), "install", "--no-index",
                         wheel.name)
        manual = self.folder / "venv/share/doc/canopy-p2p/docs"
        self.assertTrue((manual / "reference/python-api.md").is_file())
        python = [*inside, "venv/bin/python"]
        for start in ("import ssl", "import canopy_p2p"):
            self.assertEqual(self.run_program(*python, "-c", f"{start}; import beside_others"),
                             "ok\n")

        server_address = Network.address(0)

        def serve():
            server = self.enterContext(Process(
                self.folder / "server.log",
                [*Network.before(0), *python, "queue_server.py", server_address],
                cwd=self.folder, env=ENVIRONMENT))
            server.wait_for_log("serving")
            return server

        def publish(*numbers):
            self.run_program(*Network.before(1), *python, "-c", PUBLISH, server_address, *numbers)

        def receive(count):
            return self.run_program(*Network.before(1), SYSTEM_PYTHON, "-c", RECEIVE,
                                    server_address, str(count)).split()

        server = serve()
        publish("1", "2", "3")
        self.assertEqual(receive(1), ["1"])
        server.kill()
        server.log.unlink()
        serve()
        publish("4")
        self.assertCountEqual(receive(3), ["2", "3", "4"])

    def test_in_a_new_environment_of_this_system(self):
        self.install_and_use([], SYSTEM_PYTHON)

    def check_minimal_debian(self, release):
        root = SOURCE / f"build/debian/{release}-python"
        enter = ('mount --bind "$PWD" "$0/mnt"; mount --rbind /proc "$0/proc"; '
                 'mount --rbind /dev "$0/dev"; exec chroot "$0" env -C /mnt "$@"')
        self.install_and_use(["unshare", "--mount", "sh", "-ec", enter, root], "/usr/bin/python3")

    @full_only
    def test_on_minimal_debian_12(self):
        self.check_minimal_debian("bookworm")

    @full_only
    def test_on_minimal_debian_13(self):
        self.check_minimal_debian("trixie")

    @full_only
    def test_pip_builds_it_from_a_git_url(self):
        self.run_program(SYSTEM_PYTHON, "-m", "venv", "venv")
        self.run_program("venv/bin/pip", "install", "--no-index", f"git+file://{SOURCE}",
                         timeout=1700)
        self.assertEqual(self.run_program("venv/bin/python", PROGRAMS / "beside_others.py"), "ok\n")


def main():
    if network.is_inside():
        return unittest.main()
    if os.geteuid() != 0 or os.environ.get("CANOPY_SANITIZE"):
        sys.exit(77)
    for release in ("bookworm", "trixie") if FULL else ():
        network.run(SOURCE / "scripts/packaging/make-debian-root", release,
                    SOURCE / f"build/debian/{release}-python", "--include=python3-venv")
    sys.exit(network.enter(sys.argv))


if __name__ == "__main__":
    main()
