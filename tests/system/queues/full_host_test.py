"""What the healthy hosts of a cluster say while the disk of another one is full."""

import concurrent.futures
import json
import pathlib
import unittest

from support.cluster_case import ClusterCase
from support.daemon import run
from support.gateway_daemon import Gateway


class FullHost(ClusterCase):
    def test_errors_and_the_doctor_name_the_full_host(self):
        mount = self.folder / "disk"
        mount.mkdir()
        prefix = ["unshare", "--mount", "--map-root-user", "sh", "-c",
                  'mount -t tmpfs -o size=300m disk "$0" && exec "$@"', str(mount)]
        if run(*prefix, "true").returncode:
            self.skipTest("mounting is not allowed here")
        full = self.gateways["full"] = self.enterContext(Gateway(
            self.folder, *self.arguments, name="full", prefix=prefix, data=mount / "data"))
        self.wait(full.is_ready)
        full.cli("create", "g", "--mode", "durable")
        healthy = self.start("healthy", data=True)
        healthy.cli("publish", "g", "first")
        healthy.cli("create", "own")
        disk = pathlib.Path(f"/proc/{full.process.pid}/root{mount}")
        with self.assertRaisesRegex(OSError, "No space"), (disk / "filler").open("wb", 0) as file:
            while True:
                file.write(bytes(1 << 20))

        self.wait(lambda: "gateway 'full' is full" in healthy.try_cli("publish", "g", "x").stderr)
        # Each change waits several seconds for its confirmation, so they run side by side.
        changes = [["create", f"h{number}"] for number in range(6)]
        changes.append(["access", "own", "--allow-join", "peer:healthy"])
        with concurrent.futures.ThreadPoolExecutor(len(changes)) as pool:
            results = list(pool.map(lambda words: healthy.try_cli("--json", *words), changes))
        errors = [json.loads(each.stdout)["error"] for each in results if each.returncode]
        self.assertTrue(errors)
        for error in errors:
            self.assertIn("The disk of peer 'full' is full", error["message"])
        self.assertIn("peer 'full' is full", healthy.problems()["disk", "warning"])


if __name__ == "__main__":
    unittest.main()
