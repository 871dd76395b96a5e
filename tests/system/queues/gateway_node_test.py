"""Clients of npm against canopyd's gateway; docs/contributing.md says how to get them."""
import os
import pathlib
import shutil
import subprocess
import unittest

from harness.full_run import full_only
from harness.paths import SOURCE, temporary_folder
from support import skipping
from support.gateway_daemon import Gateway
from support.waiting import DEADLINE_S

HERE = pathlib.Path(__file__).resolve().parent

SCRIPTS = HERE / "node"
MODULES = pathlib.Path(os.environ.get("CANOPY_NODE_MODULES") or
                       SOURCE / "build/node_modules")


@unittest.skipIf(shutil.which("node") is None, "node is not installed")
class Node(unittest.TestCase):
    def run_script(self, script, *modules):
        for module in modules:
            if not (MODULES / module / "package.json").exists():
                self.skipTest(f"{module} is not in {MODULES}")
        with temporary_folder() as folder, Gateway(folder) as daemon:
            environment = os.environ | {"CANOPY_NODE_MODULES": str(MODULES),
                                        "ENDPOINT": daemon.url}
            result = subprocess.run(["node", str(SCRIPTS / script)], capture_output=True, text=True,
                                    timeout=DEADLINE_S, check=False, env=environment)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_the_sdk(self):
        self.run_script("sdk.mjs", "@aws-sdk/client-sqs")

    def test_the_sns_sdk(self):
        self.run_script("topics.mjs", "@aws-sdk/client-sqs", "@aws-sdk/client-sns")

    def test_sqs_consumer(self):
        self.run_script("consumer.mjs", "@aws-sdk/client-sqs", "sqs-consumer")

    @full_only
    def test_sqs_producer(self):
        self.run_script("producer.mjs", "@aws-sdk/client-sqs", "sqs-producer")


if __name__ == "__main__":
    skipping.run()
