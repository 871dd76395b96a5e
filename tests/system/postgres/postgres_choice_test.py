"""Which server a gateway uses, when it acknowledges a send, and how it meets a late database."""
import json
import os
import socket
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.cluster.postgres import ROLE, program, run
from harness.full_run import full_only
from harness.paths import BIN
from postgres_proxies import pgbouncer, statement_tracker, tls_proxy
from support.cluster_case import PostgresCase
from support.gateway_daemon import Gateway

WAITING_COMMITS = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'"


class ServersCase(PostgresCase):
    def launch(self, name, *arguments, **options):
        """Does not wait until the gateway is ready."""
        self.gateways[name] = self.enterContext(
            Gateway(self.folder, *arguments, **{"name": name, "data": False} | options))
        return self.gateways[name]

    def refusal(self, *arguments, **options):
        gateway = Gateway(self.folder, *arguments, data=False, name=f"n{next(self.numbers)}",
                          **options)
        self.addCleanup(gateway.kill)
        self.assertEqual(gateway.run(), 1)
        return gateway.errors()

    def configure(self, server, name, value):
        """Returns the previous value."""
        before = server.sql(f"show {name}")
        server.configure({name: value})
        self.wait(lambda: server.sql(f"show {name}") == value)
        return before

    def storage_findings(self, gateway):
        output = subprocess.run([BIN / "canopy", "--control", gateway.log.with_suffix(".sock"),
                                 "--json", "doctor"], capture_output=True, check=False).stdout
        return [f"{one['severity']}: {one['message']}" for one in json.loads(output)["findings"]
                if one["check"] == "storage" and one["severity"] != "ok"]

    def url_at(self, *ports):
        hosts = ",".join(f"127.0.0.1:{port}" for port in ports)
        return f"postgresql://{ROLE}@{hosts}/{self.database}"


class Acknowledgements(ServersCase):
    standbys = 1

    def setUp(self):
        super().setUp()
        (self.standby,) = self.cluster.standbys
        self.addCleanup(self.cluster.wait_for_standbys)
        self.addCleanup(self.standby.start)

    def name_standbys(self, names):
        primary = self.cluster.primary
        self.addCleanup(self.configure, primary, "synchronous_standby_names",
                        self.configure(primary, "synchronous_standby_names", names))

    def start_client(self, name, *arguments):
        server = f"{self.cluster.primary.admin_connection} dbname=canopy"
        process = self.enterContext(subprocess.Popen(
            [program(name), "--dbname", server, *arguments], stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.primary.configure({"wal_level": "logical"})
        cls.cluster.primary.restart()
        cls.cluster.wait_for_standbys()

    def test_a_subscriber_or_archiver_does_not_count_as_a_standby(self):
        a = self.start("a", "--queue", "q")
        self.assertEqual(self.storage_findings(a), [])
        self.name_standbys("ANY 1 (*)")
        self.wait(lambda: "Name the standbys" in a.errors())
        self.wait(lambda: self.storage_findings(a))
        self.assertRegex(self.storage_findings(a)[0], r"^warning: .*'ANY 1 \(\*\)'")

        self.cluster.sql("select pg_create_logical_replication_slot('changes', 'test_decoding')")
        self.start_client("pg_recvlogical", "--slot=changes", "--start", "--file=/dev/null")
        self.start_client("pg_receivewal", "--synchronous", "--directory", self.folder)
        self.wait(lambda: self.sql("select count(*) from pg_stat_replication") == "3")
        a.send("q", "replicated")
        self.standby.stop()
        self.assertEqual(a.error_of("SendMessage", "q", MessageBody="x"), "ServiceUnavailable")
        self.assertIn("cannot be promoted", a.errors())
        self.standby.start()
        self.wait(a.is_ready)
        self.assertEqual(a.take_all("q")[0], "replicated")

    def test_a_commit_that_is_released_by_clearing_the_setting_is_not_acknowledged(self):
        a = self.start("a", "--queue", "q", "--storage-lease", "1min")
        with ThreadPoolExecutor() as threads:
            self.standby.kill()
            sending = threads.submit(a.error_of, "SendMessage", "q", MessageBody="x")
            self.wait(lambda: self.sql(WAITING_COMMITS + " and query like '%renewed%'") == "1")
            self.name_standbys("")
            self.assertEqual(sending.result(), "ServiceUnavailable")
        self.assertIn("no synchronous replication", a.errors())


class Choice(ServersCase):
    standbys = 2

    def test_servers_that_refuse_or_hang_do_not_hide_the_primary(self):
        primary, (first, second) = self.cluster.primary, self.cluster.standbys
        rules = first.data / "pg_hba.conf"
        self.addCleanup(first.configure, {})
        self.addCleanup(rules.write_text, rules.read_text())
        rules.write_text("local all all trust\nhost all all 127.0.0.1/32 reject\n")
        first.restart()
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        a = self.start("a", "--queue", "q", arguments=[
            "--storage", self.url_at(first.port, silent.getsockname()[1], primary.port, first.port,
                                     second.port)])
        a.send("q", "1")
        self.sql("select pg_terminate_backend(pid) from pg_stat_activity"
                 f" where usename = '{ROLE}'")
        self.wait(lambda: "available again" in a.errors())
        a.send("q", "2")
        self.assertEqual(a.take_all("q"), ["1", "2"])

    def test_a_former_primary_captures_no_gateway(self):
        old = self.cluster.primary
        url = self.url_at(old.port, *(standby.port for standby in self.cluster.standbys))
        a = self.start("a", "--queue", "q", arguments=["--storage", url])
        forwarder = self.start("f", "--storage-forward-only", arguments=["--storage", url])
        a.send("q", "1")
        # It keeps running, so no connection to it fails.
        self.cluster.promote()
        self.addCleanup(self.cluster.rejoin, old)
        self.wait(lambda: self.sql("select count(*) from canopy.gateway") == "2")
        self.wait(forwarder.is_ready)
        forwarder.create("new")
        forwarder.send("new", "2")
        forwarder.kill()
        a.stop()

        # Without standbys of its own it could even commit.
        self.configure(old, "synchronous_standby_names", "")
        b = self.start("b", arguments=["--storage", url, "--storage-allow-unreplicated"])
        self.assertEqual((b.take_all("q"), b.take_all("new")), (["1"], ["2"]))
        self.assertNotIn("lost data", a.errors() + forwarder.errors())

    @full_only
    def test_gateways_wait_for_the_primary_and_return_to_it(self):
        old = self.cluster.primary
        url = self.url_at(old.port, *(standby.port for standby in self.cluster.standbys))
        self.start("first", "--queue", "q", arguments=["--storage", url]).stop()
        self.cluster.promote()
        self.addCleanup(self.cluster.rejoin, old)
        self.configure(old, "synchronous_standby_names", "")
        a = self.start("a", "--queue", "q",
                       arguments=["--storage", url, "--storage-allow-unreplicated"])
        a.send("q", "1")
        primary = self.cluster.primary
        primary.stop()
        self.wait(lambda: "may be a former primary" in a.errors())
        self.wait(lambda: not a.is_ready())
        self.wait(lambda: old.sql("select count(*) from pg_stat_activity "
                                  "where application_name like 'canopy %' "
                                  "and backend_start < now() - interval '2s'") != "0")
        primary.start()
        self.wait(lambda: "higher timeline has returned" in a.errors())
        self.wait(a.is_ready)
        self.assertEqual(a.take_all("q"), ["1"])


class OneServer(ServersCase):
    LAX = "--storage-allow-unreplicated"

    def test_a_gateway_waits_for_a_late_database(self):
        with Gateway(self.folder, "--queue", "own", name="a") as alone:
            alone.send("own", "before")
            alone.stop()
        self.sql("create role late login password 'right'")
        server = self.cluster.primary
        server.stop()
        self.addCleanup(server.start)
        a = self.launch("a", *self.arguments, "--queue", "declared", data=True)
        wrong = self.launch("w", "--storage", self.cluster.url(self.database, "late:x"), self.LAX)
        leaving = self.launch("l", *self.arguments)
        self.wait(lambda: "waiting for the database: connection to server" in a.errors())
        self.assertEqual(leaving.stop(), 0)
        a.send("own", "meanwhile")
        self.assertEqual(a.take_all("own"), ["before", "meanwhile"])
        a.cli("create", "news")
        a.cli("publish", "news", "hello")
        self.assertFalse(a.is_ready())
        self.assertIn("waiting for", a.cli("storage", "ls", status=1))
        self.assertRegex(self.storage_findings(a)[0], "^error: .*waiting for the database")
        self.assertEqual(a.error_of("CreateQueue", QueueName="new"), "ServiceUnavailable")

        server.start()
        self.assertEqual(wrong.wait(), 1)
        self.assertRegex(wrong.errors(), "cannot use the storage .*password authentication failed")
        self.wait(a.is_ready)
        self.assertEqual(a.where("declared")["pool"], "default")
        a.cli("create", "ledger", "--mode", "durable")
        b = self.start("b")
        b.send("own", "forwarded")
        self.assertEqual((b.names(), a.take_all("own")), (["declared", "own"], ["forwarded"]))

    def test_an_unusable_password_file_is_named(self):
        self.sql("create role reader login superuser password 'secret'")
        file = self.folder / "pgpass"
        arguments = ["--storage", f"{self.cluster.url(self.database, 'reader')}?passfile={file}",
                     self.LAX]
        self.assertIn(f"{self.folder}/.pgpass does not exist", self.refusal(
            "--storage", self.cluster.url(self.database, "reader"),
            environment={"HOME": str(self.folder)}))
        file.write_text("*:*:*:other:secret\n")
        self.assertIn(f"{file} is ignored, because others have access", self.refusal(*arguments))
        file.chmod(0o600)
        self.assertIn(f"{file} has no line for", self.refusal(*arguments))
        for encoding, cause in (("utf-16", "not UTF-8 text"), ("utf-8-sig", "byte order mark")):
            file.write_text("*:*:*:reader:secret\n", encoding)
            self.assertIn(cause, self.refusal(*arguments))
        file.write_text("*:*:*:reader:secret\n")
        if os.geteuid() == 0:
            without_override = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
            os.chown(file, 1, 1)
            self.assertIn(f"{file} cannot be read by user 0: Permission denied",
                          self.refusal(*arguments, prefix=without_override))
        self.start("a", arguments=arguments)

    def test_a_replicated_disk_needs_no_standby_but_fsync(self):
        arguments = ["--storage", self.cluster.url(self.database), "--storage-replicated-disk"]
        a = self.start("a", "--queue", "q", arguments=arguments)
        a.send("q", "x")
        server = self.cluster.primary
        self.addCleanup(self.configure, server, "fsync", self.configure(server, "fsync", "off"))
        self.wait(lambda: not a.is_ready())
        self.assertIn("fsync = off", a.errors())
        self.assertIn("fsync = off", self.refusal(*arguments))

    def test_warnings_are_logged_and_the_server_keeps_sessions_alive(self):
        a = self.start("a", "--queue", "q")
        self.sql("""
            create function warn() returns trigger language plpgsql as $$ begin
              raise warning 'keepalives after % s', current_setting('tcp_keepalives_idle');
              return null;
            end $$;
            create trigger warn after insert on canopy.log execute function warn()""")
        for body in "123":
            a.send("q", body)
        self.assertEqual(a.take_all("q"), list("123"))
        self.assertEqual(a.errors().count("PostgreSQL warns: keepalives after 5 s"), 1)
        self.assertNotIn("unavailable", a.errors())

    def test_a_record_that_does_not_fit_is_refused_and_later_ones_are_stored(self):
        a = self.start("a", "--queue", "q")
        a.send("q", "before")
        self.sql("""
            create function refuse() returns trigger language plpgsql as $$ begin
              raise disk_full;
            end $$;
            create trigger refuse before insert on canopy.log for each row
              when (length(new.data) > 50000) execute function refuse()""")
        self.assertEqual(a.error_of("SendMessage", "q", MessageBody=os.urandom(100_000).hex()),
                         "ServiceUnavailable")
        self.assertTrue(a.says("the log cannot be written: No space"))
        self.wait(lambda: a.error_of("SendMessage", "q", MessageBody="after") is None)
        a.restart()
        self.wait(a.is_ready)
        self.assertEqual(a.take_all("q"), ["before", "after"])

    def test_an_idle_gateway_gives_back_its_spare_connections(self):
        self.start("a", "--storage-partitions", 16, arguments=self.arguments[:-2])
        self.wait(lambda: self.sql(
            "select count(*) from pg_stat_activity where datname = current_database()"
            " and backend_type = 'client backend' and pid <> pg_backend_pid()") == "3")

    def test_a_connection_limit_is_reported_and_causes_no_claims(self):
        self.sql(f"alter database {self.database} connection limit 2")
        a = self.launch("a", *self.arguments, "--queue", "q")
        self.wait(lambda: "too many connections" in a.errors())
        self.assertFalse(a.is_ready())
        self.sql(f"alter database {self.database} connection limit 3")
        self.wait(a.is_ready)
        a.send("q", "x")

        # The partitions stay open, but cannot write their files.
        self.sql(f"alter database {self.database} connection limit 2")
        # Once the stores are quiet, their connection only measures the tables.
        self.wait(lambda: self.sql(
            "select pg_terminate_backend(pid) from pg_stat_activity where query ~ 'relation_size'"
            " and state = 'idle' and state_change < now() - interval '0.3 s'"))
        self.wait(lambda: not a.is_ready())
        self.assertIn("too many connections", self.storage_findings(a)[-1])
        self.assertEqual(self.sql("select max(epoch) from canopy.part"), "1")

    def test_responses_of_any_size_are_read_over_tls(self):
        port = self.enterContext(tls_proxy(self.folder, self.cluster.primary.port))
        a = self.start("a", "--queue", "q", "--storage-partitions", 1, "--storage-lease", "500ms",
                       arguments=["--storage", self.url_at(port) + "?sslmode=require", self.LAX])
        bodies = [os.urandom(2150).hex() for _ in range(15)]
        for count, body in enumerate(bodies, 1):
            a.send("q", body)
            if count in (7, 15):
                a.restart()
                self.wait(lambda: a.is_ready() or "no answer" in a.errors())
                self.assertNotIn("no answer", a.errors())
        self.assertEqual(a.take_all("q"), bodies)

    def test_a_transaction_pooler_is_named(self):
        with pgbouncer(self.cluster.primary.port, "session") as port:
            a = self.start("a", "--queue", "q",
                           arguments=["--storage", self.url_at(port), self.LAX])
            a.send("q", "x")
            self.assertNotIn("pooler", a.errors())
            a.kill()
        with pgbouncer(self.cluster.primary.port, "transaction") as port:
            self.assertIn("pooler in transaction mode",
                          self.refusal("--storage", self.url_at(port), self.LAX))

    def test_a_transaction_pooler_that_tracks_statements_is_named_and_blocks_nothing(self):
        with (pgbouncer(self.cluster.primary.port, "transaction") as pooler,
              statement_tracker(pooler) as port):
            a = self.start("a", "--queue", "q",
                           arguments=["--storage", self.url_at(port), self.LAX])
            self.assertTrue(a.says("pooler in transaction mode"))
            self.wait(lambda: "pooler in transaction mode" in str(self.storage_findings(a)))
            a.send("q", "x")
            self.wait(lambda: self.sql("select pg_relation_size('canopy.file_reserve')") != "0")
            self.wait(lambda: not self.sql("select pid from pg_locks where locktype = 'advisory'"))
            self.assertEqual(a.take_all("q"), ["x"])
            self.assertEqual(a.stop(), 0)

    def test_a_role_that_does_not_own_an_older_schema_works_without_the_new_tables(self):
        self.start("a", "--queue", "q").stop()
        self.sql("""drop function canopy.record_epoch cascade;
                    drop table canopy.epoch, canopy.file_reserve, canopy.log_reserve;
                    create role worker login password 'w';
                    grant usage on schema canopy to worker;
                    grant all on all tables in schema canopy to worker""")
        b = self.start("b", arguments=["--storage", self.cluster.url(self.database, "worker:w"),
                                       self.LAX])
        b.send("q", "x")
        self.assertIn("does not own the schema", b.errors())
        b.stop()
        self.assertEqual(self.start("c").take_all("q"), ["x"])
        self.assertEqual(self.sql("select count(*) > 0 from canopy.epoch"), "t")
        dump = run(program("pg_dump"), "--schema=canopy",
                   self.cluster.url(self.database, "worker:w"))
        self.assertIn("CREATE TABLE canopy.log_reserve", dump)


if __name__ == "__main__":
    unittest.main()
