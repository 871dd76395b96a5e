"""The release files, used as the manual says: the archive, the image and the manifests."""

import collections
import json
import os
import pathlib
import shlex
import shutil
import ssl
import sys
import tempfile
import time
import unittest
import urllib.request

from harness.clients.nats import RawNats
from harness.cluster import network
from harness.paths import BIN, SOURCE
from harness.process import Process
from harness.waiting import wait_until
import kubernetes
import podman
from support import debian, skipping
from support.debian import run
from support.manual_site import blocks

FOLDER = "CANOPY_TEST_RELEASE"
RELEASES = {"12": "bookworm", "13": debian.DEBIAN_13}
SQS_CALL = """
import boto3, json, sys
options, action, parameters = json.loads(sys.argv[1])
client = boto3.client("sqs", region_name="us-east-1", aws_access_key_id="app", **options)
print(json.dumps(getattr(client, action)(**parameters)))
"""


def http_status(url, token=None, tls=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPSHandler(context=tls))
    opener.addheaders = [("Authorization", f"Bearer {token}")] if token else []
    try:
        with opener.open(url, timeout=10) as response:
            return response.status
    except OSError as error:
        return getattr(error, "code", None)


class ReleaseCase(unittest.TestCase):
    def setUp(self):
        top = pathlib.Path(os.environ[FOLDER])
        self.folder = top / self.id().rpartition(".")[2]
        shutil.copytree(top / "release", self.folder, copy_function=os.link)

    def shell(self, script):
        return run("bash", "-euc", podman.DOCKER + script, cwd=self.folder)


class Archive(ReleaseCase):
    def test_checksums_cover_every_file(self):
        self.assertCountEqual(self.shell("sha256sum -c SHA256SUMS").splitlines(),
                              [f"{each.name}: OK" for each in self.folder.glob("*.*")])

    def test_the_readme_runs_in_a_minimal_debian(self):
        for number, release in RELEASES.items():
            root = self.folder / release
            run("cp", "-a", debian.root_of(release, minimal=True), root)
            self.assertRegex((root / "etc/debian_version").read_text(), rf"^{number}\.")
            self.shell(f"cp canopy-*-linux-*.tar.gz {release}/srv")
            enter = ["unshare", "--mount-proc", "--root", str(root), "--wd", "/srv",
                     "env", "-i", "PATH=/srv/canopy/bin:/usr/bin"]
            run(*enter, "bash", "-ec", blocks("installing.md", "Installing"))
            for line in run(*enter, "ldd", "canopy/bin/canopyd", "canopy/bin/canopy").splitlines():
                if "=>" in line:
                    self.assertRegex(line, r"=> /srv/canopy/|\tlib(c|m|resolv)\.so")
            run(sys.executable, "-B", SOURCE / "tests/system/packaging/manual_test.py",
                "Manual.test_readme",
                env=os.environ | {"CANOPY_TEST_BEFORE_SHELL": shlex.join(enter)})


class Containers(ReleaseCase):
    @classmethod
    def setUpClass(cls):
        top = pathlib.Path(os.environ[FOLDER])
        run("podman", "load", "-i", *top.glob("release/*-image-*"))

    def setUp(self):
        super().setUp()
        self.addCleanup(podman.remove_all)
        self.aws = {"aws_secret_access_key": "any"}

    def follow(self, heading, before=""):
        return self.shell(before + blocks("containers.md", heading))

    def create_secrets(self):
        self.follow("Requiring tokens")
        secrets = self.folder / "private/secrets"
        self.aws["aws_secret_access_key"] = (secrets / "credentials").read_text().split()[-1]
        return (secrets / "tokens").read_text().split()[0]

    def sqs(self, url, action, **parameters):
        call = json.dumps([self.aws | {"endpoint_url": url}, action, parameters])
        return json.loads(run("/usr/bin/python3", "-c", SQS_CALL, call))

    def send_job(self, url):
        queue = self.sqs(url, "create_queue", QueueName="jobs")["QueueUrl"]
        self.sqs(url, "send_message", QueueUrl=queue, MessageBody="resize 17.png")
        return queue

    def assert_job_arrives(self, url, queue):
        (message,) = self.sqs(url, "receive_message", QueueUrl=queue, WaitTimeSeconds=9)["Messages"]
        self.assertEqual(message["Body"], "resize 17.png")

    def nats(self, url, tls=None, **options):
        client = RawNats(url, tls)
        self.addCleanup(client.close)
        self.assertEqual(client.connect(**options), [])
        return client

    def compose_up(self, heading):
        started = time.monotonic()
        self.follow(heading)
        for port in 7480, 7481, 7482:
            wait_until(lambda: http_status(f"http://127.0.0.1:{port}/readyz") == 200, str(port))
        print(f"the cluster was ready after {time.monotonic() - started:.1f} s")

    def assert_healthy(self):
        for container in podman.containers():
            run("podman", "exec", container, "canopy", "doctor")

    def test_the_image_starts_on_loopback_and_contains_no_secret(self):
        self.shell(f"docker run -d --name alone {podman.IMAGE}")
        wait_until(lambda: "listening on 127.0.0.1:7400" in self.shell("docker logs alone 2>&1"),
                   "the start")
        self.assertEqual(self.shell("docker exec alone find /etc/canopy -type f"),
                         "/etc/canopy/canopyd.toml\n")

    def test_compose(self):
        self.compose_up("Containers")
        self.assert_healthy()
        secret = self.shell("docker exec canopy1 cat /etc/canopy/cluster/secret")
        run("podman", "healthcheck", "run", podman.containers()[0])
        watcher = self.nats("nats://127.0.0.1:4224")
        watcher.flush("SUB prices.eu 1")
        run("cc", SOURCE / "docs/examples/nats/hello.c", "-o", self.folder / "hello", "-lnats")
        self.assertEqual(self.shell("./hello nats://127.0.0.1:4222"), "prices.eu: 42\n")
        self.assertEqual(watcher.next().payload, b"42")
        page = run("chromium", "--headless", "--no-sandbox", "--disable-background-networking",
                   f"--user-data-dir={self.folder}/browser", "--virtual-time-budget=5000",
                   "--dump-dom", "http://localhost:7480/#/ring/")
        self.assertIn("canopy3", page)
        queue = self.send_job("http://127.0.0.1:9324")
        canopy = "docker exec canopy2 canopy --server http://canopy3:7480"
        self.shell(f"{canopy} create log --mode durable; {canopy} publish log kept")

        self.assertIn("canopy3:7400", self.follow("Commands and data"))
        self.assertEqual(podman.containers(), [])
        self.compose_up("Containers")
        self.assertEqual(self.shell("docker exec canopy3 cat /etc/canopy/cluster/secret"), secret)
        self.assert_job_arrives("http://127.0.0.1:9326", queue)
        self.assertIn("kept\n", self.shell(f"{canopy} join log --from earliest --until-end"))
        self.assert_healthy()

    def test_compose_backup(self):
        url = "http://127.0.0.1:9324"
        self.compose_up("Containers")
        queue = self.send_job(url)
        self.follow("Backing up a daemon")
        self.sqs(url, "purge_queue", QueueUrl=queue)
        self.follow("Restoring it")
        wait_until(lambda: http_status("http://127.0.0.1:7480/readyz") == 200, "the restart")
        self.assert_job_arrives(url, queue)

    def test_compose_with_tokens(self):
        self.compose_up("Containers")  # the steps must replace running containers
        token = self.create_secrets()
        self.follow("With Compose")
        check = "Checking that strangers are refused"
        self.assertEqual(self.follow(check).splitlines(),
                         blocks("containers.md", check, "text").splitlines() * 3)
        authority = self.aws["verify"] = str(self.folder / "private/secrets/ca.pem")
        tls = ssl.create_default_context(cafile=authority)
        self.assert_healthy()
        self.assert_job_arrives("https://localhost:9325", self.send_job("https://localhost:9324"))
        self.shell("echo new-$(cat private/secrets/tokens) >> private/secrets/tokens")
        ring = "https://localhost:7482/v1/ring"
        wait_until(lambda: http_status(ring, f"new-{token}", tls) == 200, "the reload")

        run("cc", SOURCE / "tests/system/nats/tls_failover.c",
            "-o", self.folder / "client", "-lnats")
        urls = ",".join(f"tls://localhost:{port}" for port in (4222, 4223, 4224))
        command = [self.folder / "client", urls, authority]
        stranger = self.enterContext(Process(self.folder / "stranger.log", [*command, "wrong"]))
        self.assertEqual(stranger.process.wait(60), 1)
        self.assertIn("Authorization Violation", stranger.output())
        client = self.enterContext(Process(self.folder / "client.log", [*command, token]))
        client.wait_for_log("ready")
        run("podman", "stop", "--time", "0", "canopy1")
        publisher = self.nats("tls://localhost:4224", tls, auth_token=token)

        def publish_until_the_client_ends():
            publisher.flush("PUB news 5\r\nagain")
            return not client.is_running()

        wait_until(publish_until_the_client_ends, "the failover")
        self.assertIn("received again", client.output())

    def apply_manifest(self):
        objects = collections.defaultdict(dict)
        with kubernetes.api_server(self.folder) as kubectl:
            before = f'kubectl() {{ {shlex.join(kubectl)} "$@"; }}\n'
            self.follow("Kubernetes", before + blocks("installing.md", "Installing"))
            for edit, error in (("s/fsGroup:/fsGrup:/", "unknown field"),
                                ("s/Escalation: false/Escalation: true/", "restricted")):
                with self.assertRaisesRegex(AssertionError, error):
                    self.shell(f"{before}sed '{edit}' kubernetes.yaml | kubectl apply -f -")
            for each in json.loads(run(*kubectl, "-n", "canopy", "get", "-o", "json",
                                       "statefulsets,services,secrets"))["items"]:
                objects[each["kind"]][each["metadata"]["name"]] = each
        return objects

    @unittest.skipUnless(kubernetes.BIN.exists(), "needs micromamba to install Kubernetes")
    def test_kubernetes(self):
        token = self.create_secrets()
        objects = self.apply_manifest()
        self.assertCountEqual(objects["Secret"]["canopy"]["data"],
                              ["tokens", "credentials", "server.pem", "server.key"])
        run("podman", "network", "create", kubernetes.NETWORK)
        pods = [f"canopy-{number}" for number in range(3)]
        container, *_ = [kubernetes.run_pod(objects, pod, self.folder) for pod in pods]
        service = "canopy-clients.canopy.svc"
        hosts = self.folder / "hosts"
        hosts.write_text("".join(
            f"{podman.address_of(pod)} {pod}.canopy.canopy.svc {alias}\n"
            for pod, alias in zip(pods, (service, f"{service}.cluster.local", ""))))
        run("mount", "--bind", hosts, "/etc/hosts")
        self.addCleanup(run, "umount", "/etc/hosts")
        authority = self.aws["verify"] = str(self.folder / "private/pki/ca.pem")
        tls = ssl.create_default_context(cafile=authority)
        ports = {each["name"]: each["containerPort"] for each in container["ports"]}
        for pod in pods:
            for kind in "startup", "liveness", "readiness":
                probe = container[f"{kind}Probe"]["httpGet"]
                address = f"{pod}.canopy.canopy.svc:{ports[probe['port']]}"
                url = f"{probe['scheme']}://{address}{probe['path']}"
                wait_until(lambda: http_status(url, tls=tls) == 200, url)
        self.assert_healthy()

        ports = {each["name"]: each["targetPort"]
                 for each in objects["Service"]["canopy-clients"]["spec"]["ports"]}
        client = self.nats(f"tls://{service}:{ports['nats']}", tls, auth_token=token)
        client.flush("SUB news 1")
        run("podman", "run", "--rm", "--network", kubernetes.NETWORK, "--entrypoint", "canopy",
            f"-v={authority}:/ca.pem", f"--env=CANOPY_SERVER_TOKEN={token}", podman.IMAGE,
            "--server", f"https://{service}:{ports['https']}", "--server-ca", "/ca.pem",
            "publish", "news", "hello")
        self.assertEqual(client.next().payload, b"hello")
        self.assert_job_arrives(f"https://{service}.cluster.local:{ports['gateway']}",
                                self.send_job(f"https://{service}:{ports['gateway']}"))


def main():
    if network.is_inside():
        podman.set_up(pathlib.Path(os.environ[FOLDER]))
        skipping.run()
    debian.require_full_run()
    with tempfile.TemporaryDirectory(prefix="canopy-release-") as folder:
        run(SOURCE / "scripts/package", "--image", "--build", BIN.parent,
            "--output", f"{folder}/release")
        for release in RELEASES.values():
            debian.root_of(release, minimal=True)
        kubernetes.install()
        os.environ[FOLDER] = folder
        sys.exit(network.enter(sys.argv))


if __name__ == "__main__":
    main()
