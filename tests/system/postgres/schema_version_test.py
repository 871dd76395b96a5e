"""A gateway upgrades the schema of each pool, but never while another version is using it."""
import contextlib
import subprocess
import unittest

from harness.cluster.postgres import program
from support.cluster_case import PostgresCase
from support.gateway_daemon import Gateway

WAITING = "while a gateway that uses version 1 is connected from 127.0.0.1"


class SchemaVersion(PostgresCase):
    def version(self, database):
        return self.cluster.sql("select format from canopy.meta", database).strip()

    def downgrade(self, database):
        self.cluster.sql("update canopy.meta set format = 1", database)

    @contextlib.contextmanager
    def session_of_version_1(self, database):
        """Connects under the name that such a gateway gives its sessions."""
        url = self.cluster.url(database) + "?application_name=canopy%205f0e3a9c71d2b846"
        with subprocess.Popen([program("psql"), "-XAt", url], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as psql:
            print("select format from canopy.meta;", file=psql.stdin, flush=True)
            self.assertEqual(psql.stdout.readline(), "1\n")
            yield

    def test_it_waits_for_the_other_version_and_then_keeps_the_messages(self):
        a = self.start("a")
        self.assertEqual(self.version(self.database), "2")
        a.create("q")
        a.send("q", "kept")
        a.stop()
        self.downgrade(self.database)
        epochs = self.sql("select sum(epoch) from canopy.part")
        # Two gateways that wait together must not take each other for the other version.
        waiting = [Gateway(self.folder, *self.arguments, name=name, data=False) for name in "bc"]
        with self.session_of_version_1(self.database):
            for gateway in waiting:
                self.enterContext(gateway)
                self.wait(lambda: WAITING in gateway.errors())
                self.assertFalse(gateway.is_ready())
            self.assertEqual(self.version(self.database), "1")
            self.assertEqual(self.sql("select sum(epoch) from canopy.part"), epochs)
        self.wait(lambda: self.version(self.database) == "2")
        waiting[1].stop()
        self.wait(waiting[0].is_ready)
        self.wait_for_owners(waiting[0], "bbbb")
        self.assertEqual(waiting[0].take_all("q"), ["kept"])

    def test_each_further_pool_is_upgraded_when_it_is_free(self):
        a = self.start("a")
        second = self.new_database()
        a.cli("storage", "add", "second", self.cluster.url(second), "--partitions", "1")
        a.stop()
        self.downgrade(self.database)
        self.downgrade(second)
        with self.session_of_version_1(second):
            b = self.start("b")
            self.wait(lambda: WAITING in b.errors())
            self.assertEqual((self.version(self.database), self.version(second)), ("2", "1"))
        self.wait_for_owners(b, "b", pool="second")
        self.assertEqual(self.version(second), "2")


if __name__ == "__main__":
    unittest.main()
