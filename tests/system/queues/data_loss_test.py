"""A gateway whose files are gone or incomplete says so, and acknowledges nothing that it loses."""

import json
import os
import re
import shutil
import subprocess
import unittest

from harness.paths import BIN, SOURCE
from support.cluster_case import ClusterCase
from support.daemon import run


class DataLoss(ClusterCase):
    def test_sends_are_refused_once_a_restart_would_not_find_them(self):
        def replace(data):
            shutil.copytree(data.rename(data.with_suffix(".old")), data)

        def remove_segments(data):
            for segment in data.glob("log/*.log"):
                segment.unlink()

        for name, harm in zip("abcd", (shutil.rmtree, replace, remove_segments,
                                       lambda data: shutil.rmtree(data / "store"))):
            with self.subTest(name):
                gateway = self.start(name, data=True, arguments=[])
                gateway.create("q")
                harm(gateway.data)
                if name == "d":
                    self.wait(lambda gateway=gateway: not gateway.is_ready())
                self.assertEqual(gateway.error_of("SendMessage", "q", MessageBody="x"),
                                 "ServiceUnavailable")
                self.assertFalse(gateway.is_ready())
                gateway.kill()

    def test_a_gateway_recovers_when_its_directory_returns(self):
        gateway = self.start("a", data=True)
        gateway.create("q")
        away = gateway.data.rename(self.folder / "away")
        self.wait(lambda: not gateway.is_ready())
        away.rename(gateway.data)
        self.wait(gateway.is_ready)
        gateway.send("q", "x")
        gateway.stop()
        self.assertEqual(self.start("a", data=True).take_all("q"), ["x"])

    def stopped_gateway(self, name):
        gateway = self.start(name, data=True, arguments=[])
        gateway.create("q")
        gateway.send("q", "kept")
        gateway.stop()
        return gateway

    def test_the_check_finds_a_damaged_identity_and_its_advice_keeps_the_queues(self):
        gateway = self.stopped_gateway("a")
        identity = gateway.data / "node.json"
        whole = identity.read_text()
        for text in ("", whole[:40], None):
            identity.unlink() if text is None else identity.write_text(text)
            check = run(BIN / "canopyd", "--check-store", gateway.data)
            self.assertEqual(check.returncode, 1, check.stdout)
            start = run(*gateway.command)
            self.assertNotEqual(start.returncode, 0)
            self.assertIn("queues", start.stderr)
        advised = re.search(r'"store_uuid" in it to (\S+)', check.stdout)[1]
        self.assertIn(advised, start.stderr)
        self.assertEqual(run(BIN / "canopyd", "--check-store", gateway.data).returncode, 1)
        identity.write_text(json.dumps(json.loads(identity.read_text()) | {"store_uuid": advised}))
        self.assertEqual(run(BIN / "canopyd", "--check-store", gateway.data).returncode, 0)
        self.assertEqual(self.start("a", data=True, arguments=[]).take_all("q"), ["kept"])

    def test_doctor_names_the_queues_of_an_emptied_directory_until_they_are_settled(self):
        def warning():
            return "".join(finding["message"] for finding in a.query("doctor")["findings"]
                           if "another data directory" in finding["message"])

        a, b = self.start("a", data=True), self.start("b", data=True)
        for name in ("recreated", "abandoned"):
            b.create(name)
        self.wait(lambda: len(a.names()) == 2)
        b.stop()
        shutil.rmtree(b.data)
        b = self.start("b", data=True)
        self.wait(lambda: re.search("peer:b .*'abandoned', 'recreated'", warning()))
        b.create("recreated")
        self.wait(lambda: warning().endswith("lacks 'abandoned'"))
        b.cli("storage", "forget", "peer:b")
        self.wait(lambda: not warning())

    def test_the_manuals_restore_erases_a_volume_only_for_its_own_intact_archive(self):
        script = re.search(r"### Restoring it.*?-c '(.*?)'",
                           (SOURCE / "docs/containers.md").read_text(), re.DOTALL)[1]
        volume, unpacked = self.folder / "volume", self.folder / "unpacked"
        script = script.replace("/tmp", str(unpacked)).replace("/var/lib/canopy", str(volume))
        volume.mkdir()
        (volume / "old").touch()

        def restore(data):
            shutil.rmtree(unpacked, ignore_errors=True)
            unpacked.mkdir()
            archive = subprocess.check_output(
                ["tar", "-cC", data, r"--transform=s,^\.,backup,", "."])
            return subprocess.run(["sh", "-c", script], input=archive, capture_output=True,
                                  env={"PATH": f"{BIN}:{os.defpath}"}, check=False).returncode

        own, other = (self.stopped_gateway(name).data for name in ("canopy1", "canopy2"))
        damaged = shutil.copytree(own, self.folder / "damaged")
        min(damaged.glob("log/*.log")).write_bytes(b"x" * 100)
        for data in (other, damaged):
            self.assertNotEqual(restore(data), 0)
            self.assertEqual(os.listdir(volume), ["old"])
        self.assertEqual(restore(own), 0)
        self.assertCountEqual(os.listdir(volume), os.listdir(own))


if __name__ == "__main__":
    unittest.main()
