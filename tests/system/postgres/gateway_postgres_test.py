"""Runs the SQS and SNS system tests on PostgreSQL, through a gateway that owns no queue.

  gateway_postgres_test.py                     the main tests, or all with CANOPY_TEST_FULL=1
  gateway_postgres_test.py FILE [ARGUMENT...]  one file of tests/system, with unittest's arguments
"""
import os
import pathlib
import subprocess
import sys

from harness.cluster.postgres import Cluster
from harness.full_run import FULL

SYSTEM = pathlib.Path(__file__).resolve().parents[1]

SKIPPED = 77
MAIN = ["queues/gateway_answers_test.py"]
# Omits tests of the data directory, and those that build their own ring.
REMAINING = [
    "queues/gateway_errors_test.py",
    "queues/gateway_portability_test.py -k Queues -k DeadLetters",
    "topics/topic_crash_test.py",
    "queues/gateway_test.py -k Receiving -k stays_deleted -k deduplication_id_survive",
    "queues/gateway_test.py -k Options -k Signals -k survives_kill_9",
    "queues/gateway_operation_test.py -k Requests -k Tls -k localstack -k declared "
    "-k missing_queue -k cors -k reload",
    "queues/gateway_portability_test.py -k Topics -k NullMembers",
    "queues/gateway_access_test.py",
    "queues/gateway_clients_test.py",
    "queues/gateway_proxy_test.py",
    "queues/gateway_cli_test.py",
    "queues/gateway_debian_cli_test.py",
    "queues/gateway_debian_boto3_test.py",
    "queues/gateway_node_test.py",
    "topics/topic_api_test.py",
    "topics/topic_delivery_test.py",
    "topics/topic_http_test.py",
]


def main():
    if sys.argv[1:2] in (["-h"], ["--help"]):
        print(__doc__)
        return 0
    lines = MAIN + (REMAINING if FULL else [])
    failed = []
    # These tests kill gateways but not the machine, so a single server is enough.
    with Cluster() as cluster:
        environment = os.environ | {"CANOPY_TEST_POSTGRES": cluster.url()}
        for file, *arguments in [sys.argv[1:]] if sys.argv[1:] else map(str.split, lines):
            print(file, *arguments, flush=True)
            command = [sys.executable, "-B", SYSTEM / file, *arguments]
            if subprocess.call(command, env=environment) not in (0, SKIPPED):
                failed.append(file)
        if failed:
            print("PostgreSQL's log ends:", cluster.primary.log.read_text(errors="replace")[-3000:],
                  f"failed on PostgreSQL: {', '.join(failed)}", sep="\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
