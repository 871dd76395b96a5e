"""The system that `scripts/chaos queues` disturbs: three gateways on a Patroni cluster."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

from harness.chaos.queues.history import Violation
from harness.clients.sqs import http_get
from harness.cluster.gateway_ring import GatewayRing
from harness.cluster.network import BRIDGE, Network, run
from harness.cluster.patroni import PatroniCluster
from harness.cluster.postgres import DATABASE, ROLE, SUPERUSER
from harness.process import Words
from harness.waiting import wait_until


GATEWAYS, SERVERS, ETCD, CLIENT = [0, 1, 2], [3, 4, 5], 6, 7
POOLS = {"default": DATABASE, "spare": "spare"}  # with their databases

# Records which gateways wrote to a partition in each epoch, and when they first did.
AUDIT = f"""
set role {ROLE};
create schema chaos;
create table chaos.writer(part text, epoch bigint, client inet, since timestamptz,
                          primary key (part, epoch, client));
create function chaos.record_writer() returns trigger language plpgsql as $$ begin
  insert into chaos.writer values (new.id::text, new.epoch, inet_client_addr(), clock_timestamp())
    on conflict do nothing;
  return null;
end $$;
create trigger record_writer after update on canopy.part for each row
  when ((old.epoch, old.beat, old.last) is distinct from (new.epoch, new.beat, new.last))
  execute function chaos.record_writer();
"""
# Holds the appends of listed clients before they touch any row. Dropping packets would not delay
# an append for long enough, because its sender soon stops retransmitting.
DELAY = """
create table chaos.delayed(client inet);
create function chaos.delay() returns trigger language plpgsql as $$ begin
  while exists (select from chaos.delayed where client = inet_client_addr()) loop
    perform pg_sleep(0.1);
  end loop;
  return null;
end $$;
create trigger delay before update of last on canopy.part execute function chaos.delay();
"""
REMOVE_FENCING = """
select 'canopy.may_append(canopy.part, bigint, bigint)'::regprocedure;
create or replace function canopy.may_append(part canopy.part, epoch bigint, previous bigint)
  returns boolean language sql as 'select true';
"""


def peer_address(host: int) -> str:
    return f"{Network.address(host)}:7400"


class Testbed:
    def __init__(self, programs: Path, folder: Path, daemon_arguments: list[str]) -> None:
        self.network = Network(CLIENT, delay_ms=0, loss_percent=0)
        # Clients use the bridge's own address, so they can reach gateways that are cut off.
        run("ip", "address", "add", f"{Network.address(CLIENT)}/16", "dev", BRIDGE)
        self.database = PatroniCluster(folder, SERVERS, ETCD)
        self.ring = GatewayRing(programs, folder)
        self.urls = [f"{Network.address(host)}:9324" for host in GATEWAYS]
        self._arguments = daemon_arguments
        self._commands: list[Words] = []
        self._small_disk = Path()

    def start(self, remove_fencing: bool) -> None:
        self.database.start()
        for host in GATEWAYS:
            seed = ["--join", peer_address(0)] if host else []
            daemon = self.ring.launch(
                f"gateway-{host + 1}",
                ["--gateway", self.urls[host], "--allow-anonymous", "--storage",
                 self.database.url(), "--sqs-deduplication", "24h", *self._arguments, *seed],
                peer_address(host), Network.before(host))
            self._commands.append(daemon.command[:len(daemon.command) - len(seed)])
            self._wait_until_ready(host)
        self.database.sql(f"create database {POOLS['spare']} owner {ROLE}")
        self.ring.query("storage", "add", "spare", self.database.url(POOLS["spare"]),
                        "--partitions", "3")
        self.pool_sql("spare", AUDIT)
        self.database.sql(AUDIT + DELAY + (REMOVE_FENCING if remove_fencing else ""))
        self.wait_until_recovered()

    def pool_sql(self, pool: str, statements: str, host: int | None = None) -> str:
        return self.database.sql(statements, POOLS[pool], host)

    def is_serving(self) -> bool:
        return all(http_get(url, "/health") is not None for url in self.urls)

    def _wait_until_ready(self, host: int) -> None:
        def is_ready() -> bool:
            self.ring.daemons[host].check_running()
            return http_get(self.urls[host], "/health") is not None

        wait_until(is_ready, f"{self.ring.daemons[host].name} to become ready")

    def wait_until_recovered(self) -> None:
        for host in GATEWAYS:
            self._wait_until_ready(host)
        wait_until(self.ring.is_complete, "the gateways to form one ring")
        wait_until(self.ring.is_balanced, "the partitions to spread evenly")

    def destroy_gateway(self, host: int) -> None:
        """Kills a gateway and deletes its data directory."""
        daemon = self.ring.daemons[host]
        daemon.check_running()
        daemon.kill()
        shutil.rmtree(self.ring.folder / daemon.name)

    def launch_gateway(self, host: int, first_server: int | None = None) -> None:
        daemon = self.ring.daemons[host]
        daemon.command = list(self._commands[host])
        url = self.database.url(first=first_server)
        daemon.command[daemon.command.index("--storage") + 1] = url
        for other in GATEWAYS:
            if self.ring.daemons[other].is_running():
                daemon.command += ["--join", peer_address(other)]
        daemon.start()

    def restart_gateway(self, host: int) -> None:
        self.launch_gateway(host)
        self._wait_until_ready(host)

    @contextlib.contextmanager
    def small_database(self, size_mib: int) -> Iterator[str]:
        """Yields the URL of a database that has a file system of its own on the primary."""
        self.database.wait_until_healthy()
        number = self.database.sql(
            "set allow_in_place_tablespaces = on; create tablespace small location '';"
            "select oid from pg_tablespace where spcname = 'small'")
        self._small_disk, = (self.database.data(self.database.primary())
                             / "pg_tblspc" / number).iterdir()
        run("mount", "-t", "tmpfs", "-o", f"size={size_mib}m,mode=700", "tmpfs",
            str(self._small_disk))
        shutil.chown(self._small_disk, SUPERUSER, SUPERUSER)
        self.database.sql(f"create database small owner {ROLE} tablespace small")
        yield self.database.url("small")
        self.database.sql("drop database small with (force)")
        run("umount", "--lazy", str(self._small_disk))
        self.database.sql("drop tablespace small")

    def enlarge_small_database(self) -> None:
        run("mount", "-o", "remount,size=1g", str(self._small_disk))

    def disconnect(self, host: int, others: list[int]) -> None:
        self.network.severed += [(host, other) for other in others if other != host]
        self.network.apply()

    def reconnect(self) -> None:
        self.network.severed.clear()
        self.network.apply()

    @contextlib.contextmanager
    def delayed_append(self, host: int) -> Iterator[None]:
        """Waits for a gateway's next append, and holds it until the end of the block."""
        primary = self.database.primary()

        def is_held() -> bool:
            return bool(self.database.sql(
                "select pid from pg_stat_activity where wait_event = 'PgSleep'", host=primary))

        self.database.sql(f"insert into chaos.delayed values ('{Network.address(host)}')")
        wait_until(is_held, f"an append by {self.ring.daemons[host].name}")
        yield
        self.database.sql("delete from chaos.delayed")
        wait_until(lambda: not is_held(), "the delayed append to continue")

    def wait_for_takeover(self, host: int) -> None:
        """Waits until other gateways have claimed all partitions."""
        primary = self.database.primary()
        owners = ("select distinct on (part) host(client) from chaos.writer "
                  "order by part, epoch desc, since")
        wait_until(
            lambda: Network.address(host) not in self.database.sql(owners, host=primary).split(),
            f"a takeover from {self.ring.daemons[host].name}", 60)

    def _claims_in(self, database: str) -> list[float]:
        rows = self.database.sql("select extract(epoch from min(since)) from chaos.writer "
                                 "group by part, epoch", database)
        return [float(row) for row in rows.split()]

    def claim_times(self) -> list[float]:
        """Returns Unix times in ascending order."""
        return sorted(at for database in POOLS.values() for at in self._claims_in(database))

    def unfenced_writes(self) -> list[Violation]:
        query = ("select format('%s wrote to partition %s in epoch %s', "
                 "string_agg(host(client), ' and ' order by since), part, epoch) "
                 "from chaos.writer group by part, epoch having count(*) > 1")
        return [Violation("unfenced write", row)
                for pool in POOLS for row in self.pool_sql(pool, query).splitlines()]
