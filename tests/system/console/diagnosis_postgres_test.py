"""Faults of PostgreSQL, as doctor, alerts and console report them."""

import ctypes
import json
import os
import shutil
import subprocess
import unittest

from diagnosis_case import DiagnosisCase, scrape, slow
from harness.cluster.postgres import ROLE, SUPERUSER, Cluster, run
from harness.paths import BIN
from harness.process import free_port
from support.waiting import until
from support.web_case import GATEWAY

CLONE_NEWNS = 0x20000
ERROR = ["storage error"]
LAX = "--storage-allow-unreplicated"
OUTAGE = ["CanopyNotReady", "CanopyStoreFailing", "CanopyDoctorError",
          "CanopyPartitionsUnavailable"]


class Postgres(DiagnosisCase):
    def gateways(self, cluster, names, *more, database="canopy"):
        """The last one owns no partitions."""
        storage = [*GATEWAY, *cluster.storage_arguments(database), "--storage-partitions", "2",
                   *more]
        peers = [self.daemon(names[0], *storage, listen=f"127.0.0.1:{free_port()}")]
        for name in names[1:]:
            forward = ["--storage-forward-only"] if name == names[-1] else []
            peers.append(self.daemon(name, *storage, *forward, "--join", peers[0].address))
        return peers

    @staticmethod
    def partition_problems(peer):
        return [one["problem"] for one in peer.ok("/v1/storage")["partitions"]]

    def test_a_stopped_database(self):
        cluster = self.enterContext(Cluster())
        peers = self.gateways(cluster, "abc")
        self.assert_healthy(*peers)
        cluster.primary.stop(immediate=True)
        for peer in peers:
            self.assert_diagnosis(peer, ERROR, "pool default: .*Connection refused", ready=False)
            # A gateway serves its own partitions until their leases end.
            until(lambda: peer.metrics()["canopy_storage_partitions_unavailable"] == 2)
            self.assertEqual(["Connection refused" in text
                              for text in self.partition_problems(peer)], [True, True])
            self.assertNotIn("127.0.0.1", peer.call("/readyz")[1]["reason"])
        self.assert_alerts([scrape(peers[:1])], OUTAGE)
        cluster.primary.start()
        self.assert_healthy(*peers)

    def test_handing_partitions_over_leaves_the_other_gateway_ready(self):
        cluster = self.enterContext(Cluster())
        stays, = self.gateways(cluster, ["stays"])

        def owns_both():
            status, body = stays.call("/readyz")
            self.assertEqual(status, 200, body)
            return stays.metrics()["canopy_storage_partitions_owned"] == 3  # with the embedded one

        self.assert_diagnosis(stays, [])
        for number in range(2):
            comes = self.daemon(f"comes{number}", *GATEWAY, *cluster.storage_arguments("canopy"),
                                "--storage-partitions", "2", "--join", stays.address)
            until(lambda: comes.metrics()["canopy_storage_partitions_owned"] == 2)
            comes.process.terminate()
            until(lambda: owns_both() and not comes.is_running(),
                  lambda: stays.log_tail() + comes.log_tail())

    def test_a_durable_group_is_not_listed_as_available_without_its_database(self):
        cluster = self.enterContext(Cluster())
        peer, = self.gateways(cluster, ["lister"])

        def problems():
            return [row.get("problem") for row in peer.ok("/v1/groups?all=true")["groups"]]

        peer.cli("create", "log", "--mode", "durable")
        self.assertEqual(problems(), [None])
        cluster.primary.stop(immediate=True)
        until(lambda: problems() == ["log_unavailable"], problems)
        cluster.primary.start()
        until(lambda: problems() == [None], problems)

    @slow
    def test_a_new_host_without_the_attached_database(self):
        cluster = self.enterContext(Cluster())
        old = self.daemon("old", *GATEWAY)
        self.assertNotIn("not_included", old.query("backup", self.folder / "whole"))
        self.assertIn('Add `storage = "URL"` to the configuration',
                      old.cli("storage", "attach", cluster.url(), LAX))
        self.assertIn(f'storage = "{cluster.url()}"', run(*old.command, "--check-config"))
        self.daemon("apart", *GATEWAY, "--queue-scope", "local", "--join", old.address)
        self.assert_healthy(old)

        new = self.daemon("new", *GATEWAY, "--join", old.address)
        self.assert_diagnosis(new, ERROR, "'new' keeps .* embedded store, 'old' in PostgreSQL Give")
        self.assert_diagnosis(old, ["storage warning"], "PostgreSQL, 'new' in its own embedded")
        self.assert_alerts([scrape([old, new])], ["CanopyDoctorError", "CanopyDoctorWarning"])
        for peer in (old, new):
            peer.wait_for_log("the gateways disagree about storage")
        new.cli("storage", "attach", cluster.url(), LAX)
        self.assert_healthy(old, new)

        copy = self.folder / "copy"
        self.assertRegex(old.cli("backup", copy), "does not contain the queues.*PostgreSQL")
        self.assertIn("does not contain", run(BIN / "canopyd", "--check-store", copy))
        self.assertIn("PostgreSQL", json.loads(
            run(BIN / "canopyd", "--check-store", copy, "--json"))["not_included"])

    @slow
    def test_two_databases_in_one_ring(self):
        cluster = self.enterContext(Cluster())
        cluster.create_database("second")
        (one,) = self.gateways(cluster, ["one"])
        (two,) = self.gateways(cluster, ["two"], "--join", one.address, database="second")
        for peer in (one, two):
            self.assert_diagnosis(peer, ["storage warning"], "in another PostgreSQL database")
        self.assert_alerts([scrape([one, two])], ["CanopyDoctorWarning"])

    @slow
    def test_a_lost_standby(self):
        cluster = self.enterContext(Cluster(1))
        peers = self.gateways(cluster, "de")
        self.assert_healthy(*peers)
        (standby,) = cluster.standbys
        standby.stop()
        for peer in peers:
            self.assert_diagnosis(peer, ERROR, "pool default: .*(standby|commit)", ready=False)
            self.assertEqual(list(map(bool, self.partition_problems(peer))), [True, True])
        self.assert_alerts([scrape(peers[:1])], OUTAGE)
        standby.start()
        self.assert_healthy(*peers)

    @slow
    def test_a_halted_partition(self):
        cluster = self.enterContext(Cluster())
        (a,) = self.gateways(cluster, "f")
        cluster.sql("update canopy.part set halted = 'records are missing' where id = 1")
        self.assert_diagnosis(a, ERROR, "halted.*records are missing.*halted = NULL", ready=False)
        self.assertEqual(["halted" in text for text in self.partition_problems(a)], [False, True])
        self.assert_alerts([scrape([a])], OUTAGE)
        cluster.sql("update canopy.part set halted = null")
        self.assert_healthy(a)

    @slow
    def test_a_full_database(self):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            self.skipTest("mounting a file system for the server needs root")
        run("mount", "--make-rprivate", "/")
        cluster = self.enterContext(Cluster())
        disk = cluster.folder / "small"
        disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=80m,mode=700", "tmpfs", disk)
        self.addCleanup(run, "umount", "--lazy", disk)
        shutil.chown(disk, SUPERUSER, SUPERUSER)
        cluster.sql(f"create tablespace small location '{disk}';"
                    f"create database small owner {ROLE} tablespace small")
        (a,) = self.gateways(cluster, "g", "--queue", "q", database="small")

        def is_refused():
            return subprocess.run(a.client("queue", "send", "q", "-"), capture_output=True,
                                  input=os.urandom(400_000).hex().encode(), check=False).returncode

        until(lambda: is_refused() and a.call("/readyz")[0] == 503)
        with self.assertRaisesRegex(OSError, "No space"):
            (disk / "filler").write_bytes(bytes(80 << 20))
        self.assert_diagnosis(a, ERROR, "pool default: .*disk is full", ready=False)
        self.assertEqual(["full" in text for text in self.partition_problems(a)], [True, True])
        self.assert_alerts([scrape([a])], OUTAGE[:3])

    @slow
    def test_a_rolling_restart_of_gateways_raises_nothing(self):
        cluster = self.enterContext(Cluster())
        peers = self.gateways(cluster, "hij", "--queue", "q")
        scrapes = [scrape(peers)]
        for peer in peers:
            self.leave(peer)
            scrapes += [scrape(peers), scrape(peers)]
            peer.log.write_text("")
            peer.start()
            peer.wait_until_listening()
            scrapes.append(scrape(peers))
            self.wait_for_ring(*peers)
            for other in peers:
                until(lambda: other.call("/readyz")[0] == 200)
            scrapes.append(scrape(peers))
        self.assert_healthy(*peers)
        self.assert_alerts([*scrapes, scrape(peers)], [], ever=True)


if __name__ == "__main__":
    unittest.main()
