"""Durable groups whose storage goes back in time, or whose gateway's clock jumps."""
import shutil
import subprocess
import unittest

from durable_case import Follower, Peers, numbers, publish, take
from harness.cluster.postgres import program, run
from harness.full_run import full_only
from support.cluster_case import ClusterCase, PostgresCase
from support.preloading import preloading
from support.waiting import DEADLINE_S

OLD, NEW = numbers(1, 6), numbers(101, 108)


class Restoring(Peers):
    def check_restore(self, back_up, restore):
        """Five of six messages are lost, and eight follow before one of the readers looks again."""
        plain, paused = self.peer("plain"), self.peer("paused")
        plain.cli("create", "g", "--mode", "durable")
        live, resumed = Follower(self, plain, "live", "g"), Follower(self, paused, "resumed", "g")
        publish(plain, OLD[:1])
        back_up()
        publish(plain, OLD[1:])
        self.assertEqual(take(plain, 6, "--from", 1, "--consumer", "c"), OLD)
        self.wait(lambda: live.payloads() == resumed.payloads() == OLD)
        paused.stop()
        restore()
        publish(plain, NEW)
        self.restart(paused)
        for follower in (live, resumed):
            self.wait(lambda: NEW[-1] in follower.payloads())
            self.assertEqual(follower.payloads(), [*OLD, "lost", *NEW])
            loss, = (event for event in follower.events() if event["event"] == "lost")
            self.assertEqual([loss["count"], loss["cause"]], [5, "restored"])
        self.assertEqual(take(plain, 9, "--from", 1, "--consumer", "c"), OLD[:1] + NEW)

    def check_newer_group(self, back_up, restore):
        plain = self.peer("plain")
        plain.cli("create", "older", "--mode", "durable")
        back_up()
        plain.cli("create", "g", "--mode", "durable")
        publish(plain, OLD)
        gateway = restore()
        self.wait(lambda: "backup from before it" in subprocess.run(
            gateway.client("doctor"), capture_output=True, text=True, timeout=DEADLINE_S).stdout)
        plain.cli("create", "g", "--mode", "durable")
        publish(plain, NEW)
        self.assertEqual(take(plain, len(NEW), "--from", 1), NEW)

    def check_deletions(self, back_up, restore):
        """The peers that keep running remember the deletions."""
        plain = self.peer("plain", data=True)
        self.peer("other")
        groups = ("g", "g2", "g3", "replaced", "gone")
        for group in groups:
            plain.cli("create", group, "--mode", "durable")
            publish(plain, OLD, group=group)
        take(plain, 2, "--from", 1, "--consumer", "c")
        plain.cli("delete", "gone")
        back_up()
        for group in groups[:-1]:
            plain.cli("delete", group)
        plain.cli("create", "replaced", "--mode", "ordered")
        gateway = restore()
        self.assertTrue(gateway.says("'replaced', but another group has that name now"))
        plain.cli("delete", "replaced")
        for group in groups[:-1]:
            self.assertEqual(plain.query("history", group)["last"], len(OLD))
            publish(plain, NEW, group=group)
            self.assertEqual(take(plain, 14, "--from", 1, group=group), OLD + NEW)
        self.assertEqual(take(plain, 1, "--consumer", "c"), ["3"])
        plain.cli("delete", "g")
        for group in ("g", "gone"):
            self.assertFalse(plain.query("create", group, "--mode", "durable")["existed"])
            self.assertEqual(plain.query("history", group)["last"], 0)


class Embedded(Restoring, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store = self.peer("store", gateway=True, data=True)
        self.copy = self.folder / "copy"

    def back_up(self):
        self.store.cli("backup", self.copy)

    def restore(self):
        self.store.stop()
        shutil.rmtree(self.store.data)
        shutil.copytree(self.copy, self.store.data)
        self.restart(self.store)
        return self.store

    def test_readers_are_told_of_a_restored_backup(self):
        self.check_restore(self.back_up, self.restore)

    def test_a_group_newer_than_the_backup_is_created_again(self):
        self.check_newer_group(self.back_up, self.restore)

    @full_only
    def test_a_restored_backup_undoes_deletions(self):
        self.check_deletions(self.back_up, self.restore)

    def test_a_deletion_while_the_gateway_is_away_is_carried_out(self):
        plain = self.peer("plain", data=True)
        self.peer("other")
        plain.cli("create", "g", "--mode", "durable")
        publish(plain, OLD)
        self.store.stop()
        plain.cli("delete", "g")
        self.restart(self.store)
        self.assertFalse(plain.query("create", "g", "--mode", "durable")["existed"])
        self.assertEqual(plain.query("history", "g")["last"], 0)

    @full_only
    def test_readers_are_told_of_a_restored_plain_copy(self):
        def copy():
            self.store.stop()
            shutil.copytree(self.store.data, self.copy)
            self.restart(self.store)

        self.check_restore(copy, self.restore)

    def test_a_bridge_counts_the_loss_and_a_strict_subscriber_fails(self):
        self.store.cli("create", "g", "--mode", "durable")
        self.back_up()
        other = self.peer("other", gateway=True, data=True)
        other.create("copy.fifo")
        other.cli("bridge", "add", "g", "copy.fifo")
        strict = self.spawn(other.client("join", "g", "--fail-on-loss"),
                            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.assertIn("joined", strict.stderr.readline())
        publish(other, numbers(1, 20))
        self.wait(lambda: other.depth("copy.fifo") == 20)
        self.restore()
        publish(other, numbers(21, 50))
        self.assertEqual(strict.wait(DEADLINE_S), 1)
        self.assertIn("20 messages lost, because the group's storage", strict.stderr.read())
        self.wait(lambda: other.depth("copy.fifo") == 50)
        self.assertEqual(other.take_all("copy.fifo"), numbers(1, 50))
        self.assertIn('"lost":20', other.cli("--json", "bridge", "ls"))

    def test_a_restart_reports_nothing(self):
        plain = self.peer("plain")
        plain.cli("create", "g", "--mode", "durable")
        followers = [Follower(self, peer, f"on-{peer.log.stem}", "g")
                     for peer in (plain, self.store)]
        publish(plain, OLD)
        self.restart(self.store)
        publish(plain, NEW)
        for follower in followers:
            self.wait(lambda: NEW[-1] in follower.payloads())
            self.assertEqual(follower.payloads(), OLD + NEW)

    @full_only
    def test_a_subscriber_that_resumes_waits_for_the_storage(self):
        plain = self.peer("plain", data=True)
        self.peer("seed")
        plain.cli("create", "g", "--mode", "durable")
        follower = self.spawn(plain.client("join", "g", "--count", 1),
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertIn("joined", follower.stderr.readline())
        self.store.stop()
        self.restart(plain)
        self.assertTrue(any("trying again" in line for line in follower.stderr))
        self.restart(self.store)
        publish(plain, ["1"])
        self.assertEqual(follower.communicate(timeout=DEADLINE_S)[0], "1\n")

    def test_a_jump_of_the_clock_expires_nothing(self):
        trigger = self.folder / "jump"
        self.store.environment = preloading("clock_jump.c", self.folder)
        self.store.environment["CLOCK_JUMP_TRIGGER"] = str(trigger)
        self.restart(self.store)
        self.store.cli("create", "g", "--mode", "durable", "--max-age", "30min")
        publish(self.store, OLD)
        trigger.touch()
        publish(self.store, NEW)
        history = self.store.query("history", "g")
        self.assertEqual([history["first"], history["last"]], [1, len(OLD + NEW)])


class OnPostgres(Restoring, PostgresCase):
    def setUp(self):
        super().setUp()
        self.connection = f"{self.cluster.primary.admin_connection} dbname={self.database}"
        self.dump = self.folder / "dump"

    def back_up(self):
        run(program("pg_dump"), "-Fc", "--schema=canopy", "-f", self.dump, self.connection)

    def restore(self):
        gateway = self.gateways["a"]
        gateway.stop()
        run(program("pg_restore"), "--clean", "--dbname", self.connection, self.dump)
        self.restart(gateway)
        return gateway

    def test_readers_are_told_of_a_restored_dump(self):
        self.peer("a", *self.arguments, gateway=True)
        self.check_restore(self.back_up, self.restore)

    @full_only
    def test_a_group_newer_than_the_dump_is_created_again(self):
        self.peer("a", *self.arguments, gateway=True)
        self.check_newer_group(self.back_up, self.restore)

    def test_a_restored_dump_undoes_deletions(self):
        self.peer("a", *self.arguments, gateway=True)
        self.check_deletions(self.back_up, self.restore)

    def test_a_backup_from_before_a_drain_does_not_hide_the_log(self):
        a = self.peer("a", "--queue", "q", gateway=True, data=True)
        attach = ("storage", "attach", self.cluster.url(self.database),
                  "--storage-allow-unreplicated")
        a.cli("create", "g", "--mode", "durable")
        a.cli(*attach)
        publish(a, OLD)
        a.cli("backup", self.folder / "copy")
        a.cli("storage", "drain", "peer:a")
        publish(a, NEW)
        a.send("q", "moved")
        a.stop()
        shutil.rmtree(a.data)
        shutil.copytree(self.folder / "copy", a.data)
        self.restart(a)
        self.assertTrue(a.says("the durable group with the id"))
        self.wait(a.is_ready)
        self.assertEqual(take(a, 14, "--from", 1), OLD + NEW)
        self.assertIn("--delete-duplicates", a.cli("storage", "drain", "peer:a", status=1))
        a.cli("storage", "drain", "peer:a", "--delete-duplicates")
        self.wait(lambda: not a.query("storage", "ls")["twins"])
        self.assertEqual((take(a, 14, "--from", 1), a.take_all("q")), (OLD + NEW, ["moved"]))

    def test_gateways_without_data_form_no_ring_before_their_database_is_back(self):
        peers = [self.peer(name, *self.arguments, gateway=True) for name in "ab"]
        peers.append(self.peer("plain"))
        self.create_definitions(peers[0])
        for peer in peers:
            peer.kill()
        self.cluster.primary.stop()
        for peer in peers:
            peer.launch()
        waited = [peer.says("joining the ring once the database") for peer in peers[:2]]
        joined = [peer.succeeds("--timeout", "1s", "create", "news") for peer in peers]
        self.cluster.primary.start()
        self.assertEqual((waited, joined), ([True] * 2, [False] * 3))
        self.wait(lambda: peers[2].succeeds("history", "g"))
        self.check_definitions(peers[2])


@full_only
class WithStandbys(Restoring, PostgresCase):
    standbys = 2

    def test_readers_are_told_of_a_promoted_lagging_standby(self):
        gateway = self.peer("a", *self.arguments, gateway=True)
        lagging, other = self.cluster.standbys

        def cut_off():
            sent = self.sql("select pg_current_wal_lsn()")
            self.wait(lambda: lagging.sql(f"select pg_last_wal_replay_lsn() >= '{sent}'") == "t")
            lagging.stop(immediate=True)

        def promote():
            self.cluster.promote_alone(lagging)
            self.cluster.rejoin(other)
            self.wait(lambda: self.sql("select id from canopy.part where halted is not null"))
            self.sql("update canopy.part set halted = null")
            self.wait(gateway.is_ready)

        self.check_restore(cut_off, promote)


if __name__ == "__main__":
    unittest.main()
