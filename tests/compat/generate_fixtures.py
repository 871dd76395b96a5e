"""Regenerates a release's folder in tests/data/compat with the programs of that release.

The daemon writes its data 75 years ahead. The clock of the queues never goes back, so a daemon
that opens the data continues from then: no retention period, delay or timeout has passed.
"""

import argparse
import json
import tarfile
from contextlib import ExitStack
from pathlib import Path

import stored_contents as contents
from compat_support import (FIFTH_RELEASE, FIRST_RELEASE, FIXTURES, FOURTH_RELEASE, RELEASES,
                            SEVENTH_RELEASE, SIXTH_RELEASE, THIRD_RELEASE, is_at_least, run,
                            temporary_ring)
from databases import Databases
from received_files import (write_kept_hotfix, write_kept_versions, write_received_files,
                            write_saved_entries)
from stored_state import HOSTS, PEER, STORES, WORKING_QUEUE, StoredData, read_state, token_file

DAYS_AHEAD = 75 * 365
# libfaketime cannot be used: it also shifts the daemon's boot-clock timers, which then fail.
FUTURE_CLOCK = """
#include <chrono>
#include <ctime>
using namespace std::chrono;
system_clock::time_point system_clock::now() noexcept {
  timespec real;
  clock_gettime(CLOCK_REALTIME, &real);
  return time_point(seconds(real.tv_sec) + nanoseconds(real.tv_nsec) + hours(DAYS_AHEAD * 24));
}
"""


def fill(data, client, phase):
    """Returns the receipt handles of messages in flight."""
    handles = contents.fill_queues(data.ring, client, phase)
    if data.release != FIRST_RELEASE:
        contents.fill_topics(data.ring, client, phase)
        contents.fill_durable_groups(client, phase)
        contents.fill_shards(client, phase)
    if is_at_least(data.release, THIRD_RELEASE):
        contents.fill_subjects(data.ring, client, phase)
        contents.fill_message_groups(client, phase)
    if is_at_least(data.release, SIXTH_RELEASE):
        contents.fill_keys_and_filters(data.ring, client, phase)
        contents.fill_definitions(client, phase)
    return handles


def write_archive(programs, release, store):
    later = release != FIRST_RELEASE
    stores_receives = is_at_least(release, FOURTH_RELEASE)
    stores_transfers = is_at_least(release, SIXTH_RELEASE)
    with ExitStack() as stack:
        databases = stack.enter_context(Databases()) if store == "postgres" else None
        ring = stack.enter_context(temporary_ring())
        data = StoredData(release, store, ring, databases)
        library = ring.folder / "future_clock.so"
        run("g++", "-shared", "-fPIC", f"-DDAYS_AHEAD={DAYS_AHEAD}", "-xc++", "-", "-o", library,
            stdin=FUTURE_CLOCK)
        future = ["env", f"LD_PRELOAD={library}"]
        if databases:
            databases.set_clock_ahead(DAYS_AHEAD)

        client = data.start(programs, "--bridge-token-file", token_file(ring), before=future)
        contents.create_groups(client)
        handles = contents.attach_pools(client) if databases else {}
        handles |= fill(data, client, "flushed")
        if later:
            contents.start_restricted_bridge(ring, client)
        if stores_receives:
            handles[WORKING_QUEUE], returned = contents.hold_messages(client)
        if stores_transfers:
            contents.fill_releases(ring, client)
        if is_at_least(release, SEVENTH_RELEASE):
            contents.send_many_names(ring, client)
        assert not ring.stop()
        ring.daemons.clear()

        client = data.start(programs, before=future)
        if databases:
            contents.switch_pools(client)
        if stores_receives:
            client.sqs("ChangeMessageVisibility", WORKING_QUEUE, ReceiptHandle=returned,
                       VisibilityTimeout=0)
        handles |= fill(data, client, "logged")
        if stores_transfers:
            contents.replace_original(ring, client)
        if later:
            client.run("publish", "vault", "not bridged yet")
            contents.leave_undelivered_job(client)
        directory = ring.folder / ("backup" if store == "backup" else PEER)
        if store == "backup":
            client.run("backup", directory)
        client.daemon.process.kill()
        client.daemon.process.wait()
        with tarfile.open(data.archive, "w:xz") as archive:
            archive.add(directory, PEER,
                        filter=lambda entry: None if "/LOG" in entry.name else entry)
            if stores_transfers:
                archive.add(ring.folder / HOSTS, HOSTS)
            for dump in databases.dump(ring.folder, DAYS_AHEAD) if databases else []:
                archive.add(dump, dump.name)
    return handles


def save(path, value):
    path.write_text(json.dumps(value, indent=1) + "\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", choices=RELEASES)
    parser.add_argument("programs", type=Path, help="directory with the release's programs")
    arguments = parser.parse_args()
    release, programs = arguments.release, arguments.programs.resolve()
    folder = FIXTURES / release
    for store in STORES[release]:
        (folder / store).mkdir(parents=True, exist_ok=True)
        save(folder / store / "receipt-handles.json", write_archive(programs, release, store))
        with StoredData.unpacked(release, store) as data:
            save(folder / store / "stored-state.json", read_state(data, data.start(programs)))
    if is_at_least(release, FOURTH_RELEASE):
        write_received_files(programs, release)
    if is_at_least(release, FIFTH_RELEASE):
        write_kept_versions(programs, release)
        write_kept_hotfix(programs, release)
    if release == SIXTH_RELEASE:
        write_saved_entries(programs, release)


if __name__ == "__main__":
    main()
