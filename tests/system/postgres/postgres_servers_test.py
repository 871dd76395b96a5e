"""The private PostgreSQL servers that tests and scripts use."""
import unittest

from harness.cluster.postgres import Cluster, psql
from harness.errors import Failure


class Servers(unittest.TestCase):
    def test_promotion_chooses_the_standby_that_has_every_commit(self):
        with Cluster(standbys=2, settings={"fsync": "off"}) as cluster:
            first, lagging, advanced = cluster.servers
            url = cluster.url() + "?target_session_attrs=read-write"
            with self.assertRaisesRegex(Failure, "no password supplied"):
                psql(cluster.url(user="postgres"), "select 1")
            first.kill()
            first.start()
            lagging.stop()
            psql(url, "create table t as select 1 as n")
            first.kill()
            lagging.start()
            self.assertIs(cluster.promote(), advanced)
            cluster.rejoin(first)
            lagging.pause()
            self.assertEqual(cluster.sql("insert into t values (2); select sum(n) from t"), "3")
        self.assertFalse(cluster.folder.exists())
        self.assertFalse(any(server.is_running() for server in cluster.servers))


if __name__ == "__main__":
    unittest.main()
