"""Measures a plain SQL queue with pgbench, for comparison.

Each client repeats a cycle of three round trips with prepared statements. It inserts messages,
takes the oldest unlocked ones in a transaction, and commits to delete them. Like a standard queue
of Canopy, this waits for two replicated commits per cycle.
"""

import math
import re

from harness.bench.storage.gateways import random_body
from harness.cluster import postgres
from harness.errors import Failure

BACKLOG = 1000  # keeps consumers from finding the queue empty
CONNECT_S = 2  # pgbench counts connecting towards its time limit, but not towards the rate
SCHEMA = """
drop table if exists message;
create table message(id bigint generated always as identity primary key, body text not null);
"""
SEND = "insert into message(body) select unnest(array[{bodies}]);"
RECEIVE_AND_DELETE = r"""
\startpipeline
begin;
delete from message where id = any(array(
  select id from message order by id limit {batch} for update skip locked)) returning id, body;
\endpipeline
commit;
"""


def measure(cluster: postgres.Cluster, batch: int, size: int, clients: int,
            seconds: float) -> float:
    """Returns the messages per second that were sent, received and deleted."""
    # A plan that was made for a small table must keep using the index as dead rows accumulate.
    connection = f"{cluster.url()}?target_session_attrs=read-write&options=-cenable_seqscan%3Doff"
    body = random_body(size)
    postgres.psql(connection, f"{SCHEMA} insert into message(body) "
                              f"select '{body}' from generate_series(1, {BACKLOG})")
    script = (SEND + RECEIVE_AND_DELETE).format(bodies=", ".join([":body"] * batch), batch=batch)
    output = postgres.run(
        postgres.program("pgbench"), "--no-vacuum", "--protocol=prepared", "--file=-",
        f"--client={clients}", f"--time={math.ceil(seconds) + CONNECT_S}",
        f"--define=body={body}", connection, stdin=script,
        timeout_s=seconds + postgres.TIMEOUT_S)
    counts = postgres.psql(connection, "select max(id), count(*) from message; drop table message")
    inserted, left = map(int, counts.split("|"))
    cycles = re.search(r"^tps = ([\d.]+)", output, re.MULTILINE)
    if not cycles or inserted == BACKLOG:
        raise Failure(f"pgbench completed no cycle:\n{output}")
    return float(cycles[1]) * batch * (inserted - left) / (inserted - BACKLOG)
