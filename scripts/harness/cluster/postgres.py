"""Runs private PostgreSQL servers on the loopback interface, for tests and demonstrations.

    with Cluster(standbys=2) as cluster:
        arguments = cluster.storage_arguments()  # for canopyd
        cluster.primary.kill()
        cluster.promote()

Over TCP, the unprivileged role `canopy` needs no password and all other roles need one. The
superuser connects through a private Unix socket. A server exits with the thread that started it.
"""

import contextlib
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import zlib
from collections.abc import Mapping
from pathlib import Path

from harness.cache import cached_folder
from harness.errors import Failure
from harness.process import Process
from harness.waiting import wait_until

ROLE = DATABASE = "canopy"
SUPERUSER = "postgres"
TIMEOUT_S = 120
# Outgoing connections use higher ports, and could take that of a stopped server.
PORTS = range(20_000, 32_768)
INITDB_OPTIONS = ("--no-sync", "--no-locale", "--encoding=UTF8", "--auth=reject",
                  "--username", SUPERUSER)
# scripts/test names a folder, if possible in memory. Tests kill servers but never the machine.
TEST_DIRECTORY = os.environ.get("CANOPY_TEST_DATABASE_DIR")

SETTINGS = {
    "listen_addresses": "127.0.0.1",
    "max_connections": "200",
    "wal_keep_size": "1GB",
    "wal_retrieve_retry_interval": "200ms",
    "dynamic_shared_memory_type": "mmap",  # a killed server leaves no files in /dev/shm
    "log_parameter_max_length": "64",
}
ACCESS_RULES = f"""local all all trust
local replication all trust
host all {ROLE} 127.0.0.1/32 trust
host all all 127.0.0.1/32 scram-sha-256
"""


def program(name: str) -> Path:
    """Returns a program of the newest installed PostgreSQL server."""
    servers = list(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    if not servers:
        raise Failure("PostgreSQL is not installed: run scripts/setup")
    return max(servers, key=lambda path: float(path.parts[-3])).with_name(name)


def unprivileged() -> list[str]:
    """Returns the prefix for server commands, which refuse to run as root."""
    account = ["--reuid", SUPERUSER, "--regid", SUPERUSER, "--clear-groups"]
    return ["setpriv", *(account if os.geteuid() == 0 else []), "--pdeathsig", "QUIT"]


def environment() -> dict[str, str]:
    """Omits variables such as PGHOSTADDR, which could redirect a client to another server."""
    return {"PATH": os.environ.get("PATH", os.defpath), "LC_ALL": "C", "PGCONNECT_TIMEOUT": "10"}


def run(*command: object, stdin: str = "", timeout_s: float = TIMEOUT_S) -> str:
    words = [str(word) for word in command]
    try:
        result = subprocess.run(words, input=stdin, capture_output=True, text=True, cwd="/",
                                env=environment(), timeout=timeout_s, check=False)
    except subprocess.TimeoutExpired as error:
        raise Failure(f"{' '.join(words)} did not finish in {timeout_s} s") from error
    if result.returncode != 0:
        raise Failure(f"{' '.join(words)} failed: {result.stderr.strip()}")
    return result.stdout.strip()


def psql(connection: str, statements: str, timeout_s: float = TIMEOUT_S) -> str:
    """Commits each statement separately. Returns one line per row, with | between columns."""
    return run(program("psql"), "-XAtqw", "-v", "ON_ERROR_STOP=1", connection, stdin=statements,
               timeout_s=timeout_s)


def unused_port() -> int:
    for port in random.SystemRandom().sample(PORTS, 100):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
    raise Failure(f"found no free port between {PORTS[0]} and {PORTS[-1]}")


def server_directory(parent: Path | str | None = None) -> Path:
    """Creates a temporary directory that only the servers' account can use."""
    directory = Path(tempfile.mkdtemp(prefix="canopy-pg-", dir=parent)).resolve()
    if os.geteuid() == 0:
        shutil.chown(directory, SUPERUSER, SUPERUSER)
    return directory


def initialize(data: Path) -> None:
    run(*unprivileged(), program("initdb"), *INITDB_OPTIONS, data)


def copy_template(data: Path) -> None:
    """Much faster than initialize(), but all copies have the same system identifier."""
    def fill(folder: Path) -> None:
        initialize(data)  # the servers' account may have no access to the cache
        run("mv", data, folder / "data")

    version = f"{program('initdb').stat().st_mtime} {INITDB_OPTIONS}"
    template = cached_folder(f"postgres/{zlib.crc32(version.encode()):x}", fill)
    run("cp", "--archive", template / "data", data)


def running_processes() -> dict[int, int]:
    """Maps the id of each process that has not exited to that of its parent."""
    parents = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError):
            state, parent, *_ = Path(f"/proc/{name}/stat").read_bytes().rpartition(b")")[2].split()
            if state != b"Z":
                parents[int(name)] = int(parent)
    return parents


def signal_server(postmaster: int, number: int) -> set[int]:
    """Signals a server and its children, which have their own process groups. Returns their ids."""
    os.kill(postmaster, signal.SIGSTOP)  # it must not fork while its children are listed
    children = [pid for pid, parent in running_processes().items() if parent == postmaster]
    for pid in (*children, postmaster):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    return {*children, postmaster}


class Server(Process):
    """One server, which keeps its port and data across restarts."""

    def __init__(self, data: Path, sockets: Path) -> None:
        self.data = data
        self.port = unused_port()
        self.sockets = sockets
        self.admin_connection = f"host='{sockets}' port={self.port} user={SUPERUSER}"
        super().__init__(data.with_suffix(".log"), [
            *unprivileged(), program("postgres"), "-D", data, "-p", str(self.port), "-k", sockets,
            f"--cluster-name={data.name}"], cwd="/", env=environment(), start_new_session=True)

    def configure(self, settings: Mapping[str, str]) -> None:
        """Changes settings. A running server reloads them asynchronously."""
        with (self.data / "postgresql.conf").open("a", encoding="utf-8") as file:
            for name, value in settings.items():
                escaped = value.replace("\\", "\\\\").replace("'", "''")
                file.write(f"{name} = '{escaped}'\n")
        self.signal(signal.SIGHUP)

    def follow(self, primary: "Server") -> None:
        run(*unprivileged(), "touch", self.data / "standby.signal")
        self.configure({"primary_conninfo": primary.admin_connection})

    def start(self) -> None:
        if self.is_running():
            return
        (self.data / "postmaster.pid").unlink(missing_ok=True)
        super().start()
        wait_until(self._is_ready, f"PostgreSQL server {self.name} to start")

    def _is_ready(self) -> bool:
        self.check_running()
        status = self.data / "postmaster.pid"
        return status.exists() and status.read_text().split()[-1:] == ["ready"]

    def stop(self, immediate: bool = False) -> None:
        """Disconnects the clients and shuts down, with a checkpoint unless `immediate` is set."""
        if self.started:
            self.resume()
            self.process.send_signal(signal.SIGQUIT if immediate else signal.SIGINT)
            self.process.wait(TIMEOUT_S)

    def restart(self) -> None:
        self.stop()
        self.start()

    def kill(self) -> None:
        killed = self._signal_all(signal.SIGKILL)
        wait_until(lambda: killed.isdisjoint(running_processes()) and not self.is_running(),
                   f"PostgreSQL server {self.name} to exit")

    def pause(self) -> None:
        self._signal_all(signal.SIGSTOP)

    def resume(self) -> None:
        self._signal_all(signal.SIGCONT)

    def _signal_all(self, number: int) -> set[int]:
        return signal_server(self.process.pid, number) if self.is_running() else set()

    def sql(self, statements: str, database: str = DATABASE) -> str:
        """Runs psql() as the superuser."""
        return psql(f"{self.admin_connection} dbname={database}", statements)

    def detach(self) -> int:
        """Stops a standby's replication and returns the position at which its WAL ends."""
        self.configure({"primary_conninfo": ""})
        wait_until(lambda: not self.sql("select pid from pg_stat_wal_receiver", "postgres"),
                   f"{self.name} to stop replicating")
        return int(self.sql("select greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())"
                            " - '0/0'", "postgres"))


class Cluster:
    """A running primary with the database `canopy`. Commits wait for any one of its standbys."""

    def __init__(self, standbys: int = 0, directory: Path | None = None,
                 settings: Mapping[str, str] | None = None) -> None:
        program("initdb")  # fails before anything is created
        self.folder = server_directory(directory or TEST_DIRECTORY)
        self.sockets = server_directory()  # `directory` may be too long for a socket address
        self.servers: list[Server] = []
        try:
            self.primary = self._add_server()
            (copy_template if TEST_DIRECTORY else initialize)(self.primary.data)
            (self.primary.data / "pg_hba.conf").write_text(ACCESS_RULES)
            names = ", ".join(f"pg{number + 1}" for number in range(standbys + 1))
            self.primary.configure({
                **SETTINGS, "synchronous_standby_names": f"ANY 1 ({names})" if standbys else "",
                **(settings or {})})
            for _ in range(standbys):
                standby = self._add_server()
                run("cp", "--archive", self.primary.data, standby.data)
                standby.follow(self.primary)
            for server in self.servers:
                server.start()
            self.wait_for_standbys()
            self.sql(f"create role {ROLE} login createdb", "postgres")
            self.create_database(DATABASE)
        except BaseException:
            self.close()
            raise

    def _add_server(self) -> Server:
        self.servers.append(Server(self.folder / f"pg{len(self.servers) + 1}", self.sockets))
        return self.servers[-1]

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops the servers and deletes their data."""
        for server in self.servers:
            server.stop(immediate=True)
        for directory in (self.folder, self.sockets):
            shutil.rmtree(directory, ignore_errors=True)

    @property
    def standbys(self) -> list[Server]:
        """The standbys that are running."""
        return [server for server in self.servers
                if server.is_running() and (server.data / "standby.signal").exists()]

    def url(self, database: str = DATABASE, user: str = ROLE) -> str:
        hosts = ",".join(f"127.0.0.1:{server.port}" for server in self.servers)
        return f"postgresql://{user}@{hosts}/{database}"

    def storage_arguments(self, database: str = DATABASE) -> list[str]:
        unreplicated = ["--storage-allow-unreplicated"] if len(self.servers) == 1 else []
        return ["--storage", self.url(database), *unreplicated]

    def sql(self, statements: str, database: str = DATABASE) -> str:
        return self.primary.sql(statements, database)

    def create_database(self, name: str) -> str:
        """Returns the URL of the new database. `name` must be a lower-case SQL identifier."""
        self.sql(f"create database {name} owner {ROLE}", "postgres")
        return self.url(name)

    def wait_for_standbys(self) -> None:
        streaming = "select count(*) from pg_stat_replication where state = 'streaming'"
        wait_until(lambda: int(self.sql(streaming, "postgres")) >= len(self.standbys),
                   "the standbys to catch up")

    def promote(self) -> Server:
        """Promotes the most advanced running standby, and makes the other standbys follow it.

        If the old primary is still running, it is left without standbys.
        """
        if not self.standbys:
            raise Failure("no standby is running")
        self.primary = max(self.standbys, key=Server.detach)
        if self.sql("select pg_promote()", "postgres") != "t":
            raise Failure(f"{self.primary.name} was not promoted within a minute")
        for standby in self.standbys:
            standby.follow(self.primary)
        self.wait_for_standbys()
        return self.primary

    def promote_alone(self, standby: Server) -> None:
        """Kills all other servers and promotes this standby, however far it lags.

        Nothing commits until another server has rejoined.
        """
        for server in self.servers:
            if server is not standby:
                server.kill()
        standby.start()
        self.promote()

    def rejoin(self, server: Server) -> None:
        """Rebuilds a former primary, or a standby that missed a promotion, as a standby."""
        server.stop(immediate=True)
        shutil.rmtree(server.data)
        run(*unprivileged(), program("pg_basebackup"), "--no-sync", "--checkpoint=fast",
            "--dbname", self.primary.admin_connection, "--pgdata", server.data)
        server.follow(self.primary)
        server.start()
        self.wait_for_standbys()
