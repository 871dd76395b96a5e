"""Storage that has gone back: lagging standbys that are promoted, and restores."""
import os
import random
import signal
import subprocess
import threading
import time
import unittest

from harness.cluster.postgres import program
from harness.full_run import FULL, full_only
from support.cluster_case import PostgresCase
from postgres_session import Session

LOSS = "has lost data and is halted"
MANIFEST = "select sum(size) from canopy.file where name like 'MANIFEST%'"
LAST = "select last from canopy.part"


def bodies_of(count, size=200_000):
    return [os.urandom(size // 2).hex() for _ in range(count)]


class HistoryCase(PostgresCase):
    def start_on(self, database, name, *more):
        """Gateways whose names begin with the same letter form a ring."""
        everyone = self.gateways
        self.gateways = {key: one for key, one in everyone.items() if key[0] == name[0]}
        try:
            return self.start(name, "--queue", "q", *more, arguments=[
                *self.cluster.storage_arguments(database), "--storage-partitions", 1])
        finally:
            self.gateways = everyone | self.gateways

    def session(self, database):
        return Session(self.cluster.url(database) + "?target_session_attrs=read-write")

    def accept_loss(self, database, gateway):
        self.wait(lambda: LOSS in gateway.errors())
        self.wait(lambda: self.cluster.sql("select halted from canopy.part", database))
        self.wait(lambda: not gateway.is_ready())
        self.cluster.sql("update canopy.part set halted = null", database)
        self.wait(gateway.is_ready)

    def messages_after_restart(self, gateway):
        gateway.restart()
        self.wait(gateway.is_ready)
        return gateway.take_all("q")


class LaggingStandby(HistoryCase):
    """The stories share one failover. Each yields before the cut, the promotion and the checks."""
    standbys = 2

    def missing_files(self, database):
        a = self.start_on(database, "a")
        bodies = bodies_of(90)
        with self.session(database) as lock:
            lock.value("begin; lock canopy.chunk in exclusive mode; select 1")
            for body in bodies[:45]:
                a.send("q", body)
            before_flush = lock.value(MANIFEST)
            yield
        self.wait(lambda: self.cluster.sql(MANIFEST, database) != before_flush)
        yield
        self.wait(lambda: "files have gone back" in a.errors())
        self.wait(lambda: a.errors().count("serving ") == 2)
        for body in bodies[45:]:
            a.send("q", body)
        self.assertNotIn(LOSS, a.errors())
        self.assertTrue(self.messages_after_restart(a) == bodies)

    def missing_claim(self, database):
        b = self.start_on(database, "b")
        b.send("q", "kept")
        yield
        b.stop()
        b.start()
        self.wait(b.is_ready)
        b.send("q", "lost")
        yield
        self.accept_loss(database, b)
        self.assertNotIn("taken over", b.errors())
        self.assertEqual(b.take_all("q"), ["kept"])

    def only_a_forwarder_survives(self, database):
        owner = self.start_on(database, "c1")
        forwarder = self.start_on(database, "c2", "--storage-forward-only")
        yield
        forwarder.send("q", "lost")
        # It needs to see the owner commit once more.
        polls = "select expires from canopy.gateway where not eligible"
        for _ in range(4):
            before = self.cluster.sql(polls, database)
            self.wait(lambda: self.cluster.sql(polls, database) != before)
        owner.kill()
        yield
        self.wait(lambda: LOSS in forwarder.errors())

    def a_new_gateway_writes_first(self, database):
        survivor = self.start_on(database, "d")
        yield
        survivor.send("q", "lost")
        survivor.signal(signal.SIGSTOP)
        yield
        newcomer = self.start_on(database, "e")
        for body in "12345":
            newcomer.send("q", body)
        survivor.signal(signal.SIGCONT)
        self.wait(lambda: LOSS in survivor.errors())
        self.wait(lambda: self.cluster.sql("select halted from canopy.part", database))
        survivor.kill()
        self.accept_loss(database, newcomer)
        self.assertEqual(newcomer.take_all("q"), list("12345"))

    def long_outage(self, database):
        f = self.start_on(database, "f")
        yield
        f.send("q", "lost")
        yield
        self.assertIn("closing ", f.errors())
        self.accept_loss(database, f)
        self.assertEqual(f.take_all("q"), [])

    def fail_over(self, *stories, during_outage=lambda: None):
        lagging, other = self.cluster.standbys
        running = {story.__name__: story(self.new_database()) for story in stories}
        for story in running.values():
            next(story)
        sent = self.sql("select pg_current_wal_lsn()")
        self.wait(lambda: lagging.sql(f"select pg_last_wal_replay_lsn() >= '{sent}'") == "t")
        lagging.stop(immediate=True)
        for story in running.values():
            next(story)
        old = self.cluster.primary
        old.kill()
        during_outage()
        self.cluster.promote_alone(lagging)
        self.cluster.rejoin(other)
        if FULL:  # which has a second failover
            self.addCleanup(self.cluster.rejoin, old)
        for name, story in running.items():
            with self.subTest(name):
                next(story, None)

    def test_only_what_the_standby_lacks_is_lost_and_that_is_reported(self):
        self.fail_over(self.missing_claim, self.only_a_forwarder_survives,
                       self.a_new_gateway_writes_first, self.missing_files)

    @unittest.skipUnless(FULL, "takes over two minutes")
    def test_a_loss_is_reported_after_the_partitions_were_closed(self):
        self.fail_over(self.long_outage, during_outage=lambda: self.assertTrue(
            self.gateways["f"].says("closing ", 180)))


@full_only
class RandomCuts(HistoryCase):
    standbys = 2
    BACKLOG = 120

    def step(self, gateway, queued):
        """Makes one change, and returns the queue's new contents."""
        if len(queued) > self.BACKLOG * self.random.uniform(0.8, 1.2):
            messages = gateway.receive("q", MaxNumberOfMessages=10, VisibilityTimeout=600)
            gateway.call("DeleteMessageBatch", "q", Entries=[
                {"Id": str(i), "ReceiptHandle": one["ReceiptHandle"]}
                for i, one in enumerate(messages)])
            return queued - {one["Body"] for one in messages}
        body = self.random.randbytes(self.random.randrange(1, 60_000)).hex()
        gateway.send("q", body)
        return queued | {body}

    def work_and_cut(self, gateway, queued, standby):
        """Returns the end of the log and the queue's contents after each change."""
        # After a burst, the standby has all messages but only part of the flush or compaction.
        after_burst = self.random.random() < 0.5
        cut = threading.Timer(self.random.uniform(0, 0.03 if after_burst else 0.6), standby.kill)
        with self.session(self.database) as session:
            states = [(0, queued)]

            def change():
                contents = self.step(gateway, states[-1][1])
                states.append((int(session.value(LAST)), contents))

            for _ in range(self.random.randrange(100, 200)):
                change()
            size = "select sum(size) from canopy.file"
            before = session.value(size)
            while after_burst and session.value(size) == before:
                change()
            cut.start()
            while not after_burst and cut.is_alive():
                change()
            cut.join()
            for _ in range(0 if after_burst else self.random.randrange(20)):
                change()
        return states

    def check_point(self, gateway, queued):
        """Returns the queue's contents, and whether acknowledged changes were lost."""
        old = self.cluster.primary
        lagging, other = self.cluster.standbys
        reports = gateway.errors().count(LOSS)
        states = self.work_and_cut(gateway, queued, lagging)
        self.cluster.promote_alone(lagging)
        kept = int(self.sql(LAST))
        self.cluster.rejoin(other)
        self.cluster.rejoin(old)
        lost = kept < states[-1][0]
        if lost:
            self.wait(lambda: self.sql("select halted from canopy.part"))
            self.sql("update canopy.part set halted = null")
        self.wait(lambda: gateway.error_of("GetQueueAttributes", "q") is None)
        self.assertEqual(gateway.errors().count(LOSS) > reports, lost)

        # These are flushed on top of whatever the owner believes the files to be.
        later = set(bodies_of(12))
        for body in later:
            gateway.send("q", body)
        gateway.restart()
        self.wait(gateway.is_ready)
        found = []
        while messages := gateway.receive("q", MaxNumberOfMessages=10, VisibilityTimeout=600):
            found += messages
        for start in range(0, len(found), 10):
            gateway.call("ChangeMessageVisibilityBatch", "q", Entries=[
                {"Id": str(i), "ReceiptHandle": one["ReceiptHandle"], "VisibilityTimeout": 0}
                for i, one in enumerate(found[start:start + 10])])
        contents = frozenset(one["Body"] for one in found)
        self.assertEqual(len(contents), len(found))
        # The log's end was read after each change, so it may include a record of the owner's own.
        had = sum(last <= kept for last, _ in states)
        self.assertTrue(any(contents == state | later for _, state in states[had - 1:had + 1]))
        return contents, lost

    def test_the_partition_delivers_all_that_the_standby_had(self):
        seed = int(os.environ.get("CANOPY_TEST_SEED", time.time_ns() % 1_000_000))
        self.random = random.Random(seed)
        # The smallest write buffer makes flushes and compactions frequent.
        gateway = self.start_on(self.database, "a", "--limit-storage-memory", "16MiB")
        queued, losses, points = frozenset(), 0, 24
        print(f"CANOPY_TEST_SEED={seed}", flush=True)
        for _ in range(points):
            queued, lost = self.check_point(gateway, queued)
            losses += lost
        print(f"{points} cuts: {losses} lost acknowledged records, and "
              f"{gateway.errors().count('files have gone back')} lost only files")


class Restore(HistoryCase):
    def dump(self):
        return subprocess.check_output([program("pg_dump"), "--schema=canopy", "--clean",
                                        self.cluster.url(self.database)], text=True)

    def restore(self, dump, gateway):
        """In one transaction, so that the gateway keeps its connections."""
        gateway.signal(signal.SIGSTOP)
        try:
            self.sql(f"begin; {dump} commit;")
        finally:
            gateway.signal(signal.SIGCONT)

    def test_a_restore_under_a_running_gateway_is_reported(self):
        a = self.start_on(self.database, "a")
        a.send("q", "kept")
        dump = self.dump()
        a.send("q", "lost")
        self.restore(dump, a)
        self.accept_loss(self.database, a)
        self.assertEqual(a.take_all("q"), ["kept"])

    @unittest.skipUnless(FULL, "the lagging standby covers missing files")
    def test_a_restore_that_lacks_only_files_loses_nothing(self):
        a = self.start_on(self.database, "a")
        bodies = bodies_of(90)
        with self.session(self.database) as lock:
            lock.value("begin; lock canopy.chunk in exclusive mode; select 1")
            for body in bodies[:45]:
                a.send("q", body)
            before_flush = lock.value(MANIFEST)
            dump = self.dump()
        self.wait(lambda: self.sql(MANIFEST) != before_flush)
        self.restore(dump, a)
        self.wait(lambda: a.errors().count("serving ") == 2)
        for body in bodies[45:]:
            a.send("q", body)
        self.assertNotIn(LOSS, a.errors())
        self.assertTrue(self.messages_after_restart(a) == bodies)


if __name__ == "__main__":
    unittest.main()
