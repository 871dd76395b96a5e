"""A private PostgreSQL server with the databases of two pools, and their dumps."""

import re

from compat_support import TIMEOUT_S
from harness.cluster.postgres import ROLE, Cluster, program, run


class Databases(Cluster):
    # Gateways store these URLs. The port comes from PGPORT, so the stored data needs no editing.
    URLS = {"default": f"postgresql://{ROLE}@127.0.0.1/canopy",
            "big": f"postgresql://{ROLE}@127.0.0.1/big"}
    NAMES = ("canopy", "big")

    def __init__(self):
        super().__init__(settings={"fsync": "off"})
        self.create_database("big")
        self.prefix = ["env", "-u", "PGHOSTADDR", "-u", "PGSERVICE", f"PGPORT={self.primary.port}"]

    def set_clock_ahead(self, days):
        """Shifts now() for gateways, which refuse a database whose clock differs from theirs."""
        for name in self.NAMES:
            self.sql(f"""create function public.now() returns timestamptz stable language sql
                           return pg_catalog.now() + interval '{days * 24} hours';
                         alter role {ROLE} set search_path = public, pg_catalog""", name)

    def dump(self, folder, days_ahead):
        """Yields a file for each database. Killed gateways expire as they would in real time."""
        for name in self.NAMES:
            self.sql("update canopy.gateway set expires = expires"
                     f" - interval '{days_ahead * 24} hours'", name)
            text = run(program("pg_dump"), "--schema=canopy",
                       f"{self.primary.admin_connection} dbname={name}", timeout_s=TIMEOUT_S)
            path = folder / f"{name}.sql"
            # Earlier minor versions of psql lack these two commands.
            path.write_text(re.sub(r"(?m)^\\(un)?restrict .*$", "", text))
            yield path

    def restore(self, folder):
        for name in self.NAMES:
            self.sql((folder / f"{name}.sql").read_text(), name)
