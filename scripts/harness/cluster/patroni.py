"""Three PostgreSQL servers under Patroni, and one etcd, on the hosts of a chaos network.

Must run as root in a PID namespace whose first process reaps orphans. The servers end with it.
"""

import contextlib
import http.client
import json
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

from harness.clients.sqs import Json, http_get
from harness.cluster import postgres
from harness.cluster.network import Network
from harness.cluster.postgres import DATABASE, ROLE, SUPERUSER
from harness.errors import Failure
from harness.paths import SOURCE
from harness.process import Process
from harness.waiting import wait_until

PATRONI = "/usr/bin/patroni"
PRIVATE_ETCD = SOURCE / "build/deps/etcd/usr/bin/etcd"
API_PORT = 8008
SHARED_SETTINGS = {
    "ttl": 12, "loop_wait": 2, "retry_timeout": 5,
    "synchronous_mode": True, "synchronous_mode_strict": True,
    "postgresql": {"use_pg_rewind": True, "parameters": {
        "wal_log_hints": "on", "wal_keep_size": "1GB", "max_connections": 300}},
}


class PatroniCluster:
    def __init__(self, folder: Path, hosts: list[int], etcd_host: int) -> None:
        self.logs = folder
        self.folder = postgres.server_directory(folder)
        self.hosts = hosts
        self.etcd_host = etcd_host
        self.etcd_address = f"{Network.address(etcd_host)}:2379"
        self.processes: dict[int, Process] = {}

    def url(self, database: str = DATABASE, first: int | None = None) -> str:
        hosts = sorted(self.hosts, key=lambda host: host != first)
        addresses = ",".join(f"{Network.address(host)}:5432" for host in hosts)
        return f"postgresql://{ROLE}@{addresses}/{database}"

    def data(self, host: int) -> Path:
        return self.folder / self.name(host)

    def start(self) -> None:
        etcd = shutil.which("etcd") or shutil.which(str(PRIVATE_ETCD))
        if not etcd or not shutil.which(PATRONI):
            raise Failure("Patroni or etcd is missing: run scripts/setup --patroni")
        url = f"http://{self.etcd_address}"
        self._process(self.etcd_host, "etcd", [
            etcd, "--data-dir", str(self.folder / "etcd"), "--enable-v2",
            "--listen-client-urls", url, "--advertise-client-urls", url]).start()
        wait_until(lambda: http_get(url, "/health"), "etcd to start")
        for host in self.hosts:
            file = self.folder / f"{self.name(host)}.yml"
            file.write_text(json.dumps(self._configuration(host)))
            file.chmod(0o644)
            self.processes[host] = self._process(host, self.name(host),
                                                 [*postgres.unprivileged(), PATRONI, str(file)])
            self.start_member(host)
        self.wait_until_healthy()
        self.sql(f"create role {ROLE} login; create database {DATABASE} owner {ROLE}", "postgres")

    def _process(self, host: int, name: str, command: list[str]) -> Process:
        return Process(self.logs / f"{name}.log", [*Network.before(host), *command],
                       cwd=self.folder, env=postgres.environment())

    def name(self, host: int) -> str:
        return f"pg-{self.hosts.index(host) + 1}"

    def start_member(self, host: int) -> None:
        self.processes[host].start()

    def _configuration(self, host: int) -> Json:
        def endpoint(port: int) -> Json:
            return dict.fromkeys(("listen", "connect_address"), f"{Network.address(host)}:{port}")

        name = self.name(host)
        return {
            "scope": "canopy", "name": name, "restapi": endpoint(API_PORT),
            "etcd": {"host": self.etcd_address}, "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": SHARED_SETTINGS, "initdb": [{"encoding": "UTF8"}]},
            "postgresql": {
                **endpoint(5432), "data_dir": str(self.data(host)),
                "bin_dir": str(postgres.program("postgres").parent),
                "pgpass": str(self.folder / f"{name}.pgpass"),
                "authentication": {"superuser": {"username": SUPERUSER},
                                   "replication": {"username": "replicator"}},
                "pg_hba": ["host all all samenet trust", "host replication all samenet trust"],
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "remove_data_directory_on_rewind_failure": True,
                "parameters": {"unix_socket_directories": "", "log_parameter_max_length": 64,
                               "dynamic_shared_memory_type": "mmap"}}}

    def kill_member(self, host: int) -> None:
        postmaster = (self.data(host) / "postmaster.pid").read_text().split()[0]
        self.processes[host].kill()
        postgres.signal_server(int(postmaster), signal.SIGKILL)

    def kill_all_members(self) -> None:
        for host in self.hosts:
            self.kill_member(host)

    def restart_from(self, host: int) -> None:
        """Makes a member the primary whatever it lacks, and rebuilds the others. None may run."""
        for key in ("leader", "sync", "status", "optime", "members"):
            with contextlib.closing(http.client.HTTPConnection(self.etcd_address)) as etcd:
                etcd.request("DELETE", f"/v2/keys/service/canopy/{key}?recursive=true")
                etcd.getresponse().read()
        self.start_member(host)
        self.primary()
        for other in self.hosts:
            if other != host:
                shutil.rmtree(self.data(other))
                self.start_member(other)
        self.wait_until_healthy()

    def back_up(self) -> Path:
        backup = self.folder / "backup"
        postgres.run(*postgres.unprivileged(), postgres.program("pg_basebackup"), "--no-sync",
                     "--checkpoint=fast", "--username", SUPERUSER, "--pgdata", backup,
                     "--host", Network.address(self.primary()))
        return backup

    def restore(self, backup: Path) -> None:
        """No member may run."""
        shutil.rmtree(self.data(self.hosts[0]))
        backup.rename(self.data(self.hosts[0]))
        self.restart_from(self.hosts[0])

    @contextlib.contextmanager
    def unmanaged_server(self, host: int) -> Iterator[None]:
        """Runs a killed member's server without Patroni, as Debian does at boot."""
        command = [*postgres.unprivileged(), str(postgres.program("postgres")),
                   "-D", str(self.data(host))]
        with self._process(host, f"{self.name(host)}-unmanaged", command) as server:
            wait_until(lambda: self.sql("select 1", host=host), f"{server.name} to start",
                       ignoring=(Failure,))
            yield
            server.signal(signal.SIGQUIT)
            server.process.wait()

    def asynchronous_standby(self) -> int:
        """Returns its host once it has everything that was committed before the call."""
        host = wait_until(
            lambda: [each for each in self.hosts if self.has_role(each, "asynchronous")],
            "an asynchronous standby")[0]
        end = self.sql("select pg_current_wal_lsn()")
        replayed = f"select pg_last_wal_replay_lsn() >= '{end}'"
        wait_until(lambda: self.sql(replayed, host=host) == "t", f"{self.name(host)} to catch up")
        return host

    def has_role(self, host: int, role: str) -> bool:
        return http_get(f"{Network.address(host)}:{API_PORT}", f"/{role}") is not None

    def primary(self, other_than: int | None = None) -> int:
        """Waits until there is a primary, and returns its host."""
        return wait_until(lambda: [host for host in self.hosts
                                   if host != other_than and self.has_role(host, "primary")],
                          "Patroni to elect a primary")[0]

    def sql(self, statements: str, database: str = DATABASE, host: int | None = None) -> str:
        address = Network.address(self.primary() if host is None else host)
        return postgres.psql(f"postgresql://{SUPERUSER}@{address}/{database}", statements)

    def timeline(self) -> int:
        """Starts at 1 and grows by one with each promotion."""
        return int(self.sql("select pg_walfile_name(pg_current_wal_lsn())")[:8], 16)

    def wait_until_healthy(self) -> None:
        """Waits until both standbys replicate and one of them is eligible for promotion."""
        def is_healthy() -> bool:
            status = http_get(f"{Network.address(self.primary())}:{API_PORT}", "/primary")
            states = [row["state"] for row in json.loads(status or "{}").get("replication", [])]
            return (states == ["streaming"] * (len(self.hosts) - 1)
                    and any(self.has_role(host, "synchronous") for host in self.hosts))

        wait_until(is_healthy, "Patroni's standbys to replicate", 300)
