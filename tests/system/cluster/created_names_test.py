"""A created name keeps its rights and its mode through power cuts, absences and lost disks."""

import json
import shutil
import signal
import time
import unittest

from harness.full_run import FULL
from support.cluster_case import joins
from support.names_case import GROUPS, UNCREATED, NamesCase, Strangers
from support.waiting import DEADLINE_S
from support.web_case import GATEWAY, group_path

HOSTS = 12 if FULL else 7  # more than the five that hold a definition
SAVED_PEERS_MAX = 8
WATCH_S = 2  # for a daemon to do what it must not do
EXPIRY = slice(16, 24)  # in the file of a group; see src/node/disk/group_files.hpp


def group_files(host):
    return list((host.data / "groups").glob("*.group"))


def tombstones(host):
    return [file for file in group_files(host) if any(file.read_bytes()[EXPIRY])]


def has_records(host, ids):
    """A record has the first eight bytes of its group's id, in little-endian order."""
    file = host.data / "names.log"
    records = file.read_bytes() if file.exists() else b""
    return all(bytes.fromhex(each)[7::-1] in records for each in ids)


class RestartCase(NamesCase):
    def cut_power(self, hosts):
        for number in signal.SIGSTOP, signal.SIGKILL:
            for host in hosts:
                host.signal(number)
        for host in hosts:
            host.wait()

    def start_again(self, hosts, beside=()):
        for host in hosts:
            host.launch(*host.arguments)
        self.wait_until_ready([*beside, *hosts])

    def wait_for_saved_peers(self, hosts):
        for host in hosts:
            file = host.data / "peers.json"
            others = [f'"{other.name}"' for other in hosts if other is not host]
            self.wait(lambda: file.exists() and sum(name in file.read_text() for name in others)
                      == min(len(others), SAVED_PEERS_MAX), f"{host.name} to save its peers")

    def try_as_strangers(self, host, groups=GROUPS, token_file=None):
        strangers = Strangers(self, host, groups, token_file)
        self.wait(lambda: strangers.by_name[0].events("joined", "failed"), "the first answer")
        strangers.publish_and_create()
        time.sleep(WATCH_S)
        return strangers


class PowerCuts(RestartCase):
    def stored(self, host, group):
        stream = host.ok(group_path(group, "events?from=earliest&until_end=true"), token=None)
        events = [json.loads(line.removeprefix("data: ")) for line in stream.splitlines()
                  if line.startswith("data: ")]
        return [event["payload"] for event in events if event["event"] == "message"]

    def test_durable_groups_acknowledge_only_what_they_store(self):
        *others, last = hosts = self.cluster(HOSTS, first=GATEWAY)
        self.create(hosts[0], GROUPS, "mode=durable")
        self.create(hosts[0], ["audit"], "mode=durable&subjects=audit.%3E")
        logs = {name: name for name in GROUPS} | {"audit.login": "audit"}
        for name in logs:
            last.publish(name, "before", token=None)
        self.wait_for_saved_peers(hosts)
        self.cut_power(hosts)

        self.start_again([last])
        subscriber = self.subscribe(last, *GROUPS, UNCREATED)
        self.member(last, ["audit.>"], "--pattern")
        self.wait(lambda: UNCREATED in subscriber.groups("joined"), "a name that nobody created")
        publishes = [self.call(last, name, "messages", b"alone") for name in logs]
        time.sleep(WATCH_S)
        self.start_again(others, beside=[last])

        self.assertEqual([call.result() for call in publishes if not call.succeeded()], [])
        self.assertEqual({name: self.stored(last, log) for name, log in logs.items()},
                         {name: ["before", "alone"] for name in logs})
        self.wait(lambda: len(subscriber.groups("joined")) == len(GROUPS) + 1, "the joins")
        self.assertEqual({event["mode"] for event in subscriber.events("joined")
                          if event["group"] != UNCREATED}, {"durable"})

    def test_a_truncated_file_of_names_is_repaired(self):
        *others, last = hosts = self.cluster(HOSTS)
        for group in GROUPS:
            self.restrict(hosts[0], [group])
        ids = {file.stem for host in hosts for file in group_files(host)}
        self.assertEqual(len(ids), len(GROUPS))
        last.stop()
        self.assertTrue(has_records(last, ids))
        file = last.data / "names.log"
        file.write_bytes(file.read_bytes()[:file.stat().st_size // 3])
        self.assertFalse(has_records(last, ids))

        self.start_again([last], beside=others)
        self.assertIn("names.log, whose end is damaged", last.errors())
        self.wait(lambda: has_records(last, ids), "the repair")
        self.cut_power(hosts)
        self.start_again([last])
        self.assertNotIn("names.log", last.errors())
        strangers = self.try_as_strangers(last)
        self.start_again(others, beside=[last])
        self.assertEqual(strangers.opened(), {})

    def test_a_lone_survivor_serves_open_names_until_the_others_are_forgotten(self):
        survivor, *others = self.cluster(3)
        self.restrict(survivor, GROUPS[:3])
        self.create(survivor, ["a", "b", "c"], "mode=ordered")
        self.cut_power(others)
        self.wait_for_ring(survivor)
        self.assert_delivers(survivor, survivor, "new")
        self.assertIn("out of reach", survivor.cli("join", GROUPS[0], "--token-file",
                                                   self.token_file, status=1))
        survivor.cli("ring", "--forget", *(other.name for other in others))
        for group in "a", "b", "c", *GROUPS[:3]:
            self.assert_delivers(survivor, survivor, group, "--token-file", self.token_file)
        self.assertEqual(self.call(survivor, GROUPS[0], "messages").result()[0], 403)


class ReturningHosts(RestartCase):
    def check_deletions_outlast_their_tombstones(self, boots_first):
        *others, absent = hosts = self.cluster(3)
        deleted = GROUPS[:4]
        self.restrict(hosts[0], [*deleted[:2], "kept"])
        self.create(hosts[0], deleted[2:3], "mode=ordered")
        self.create(hosts[0], deleted[3:])
        absent.stop()
        self.assertEqual(len(group_files(absent)), 5)
        for group in deleted:
            hosts[0].cli("delete", group)
        for host in others:
            host.stop()
            self.assertEqual(len(tombstones(host)), len(deleted))
            for file in tombstones(host):
                file.unlink()

        first, then = ([absent], others) if boots_first else (others, [absent])
        self.start_again(first)
        self.start_again(then, beside=first)
        self.wait(lambda: absent.created() == {"kept"}, "the deletions to reach the absent host")
        time.sleep(WATCH_S)
        self.assertEqual([host.created() for host in hosts], [{"kept"}] * 3)
        self.assert_delivers(absent, hosts[0], deleted[0])
        self.create(absent, deleted[1:2], "mode=ordered")
        self.assert_delivers(hosts[0], absent, deleted[1])

    def test_deleted_groups_stay_deleted(self):
        self.check_deletions_outlast_their_tombstones(boots_first=False)

    def test_deleted_groups_stay_deleted_if_the_absent_host_boots_first(self):
        self.check_deletions_outlast_their_tombstones(boots_first=True)

    def test_changed_names_stay_closed_on_an_absent_host_that_boots_first(self):
        *others, absent = hosts = self.cluster(3)
        revoked_file, revoked = self.group_token("revoked")
        both = f"{self.key},{revoked}"
        old, new = groups = ["pay.0", "pay.1.new"]
        self.create(hosts[0], [old], f"join={both}&publish={both}")
        self.wait_for_saved_peers(hosts)
        absent.stop()
        hosts[0].cli("access", old, "--deny-join", revoked, "--deny-publish", revoked)
        self.restrict(hosts[0], [new])
        self.cut_power(others)

        self.start_again([absent])
        strangers = Strangers(self, absent, groups, revoked_file)
        strangers.publish_and_create()
        time.sleep(WATCH_S)
        self.start_again(others, beside=[absent])
        self.assertEqual(strangers.opened(), {})
        for group in groups:
            self.assert_delivers(absent, hosts[0], group, "--token-file", self.token_file)

    def test_a_lost_definition_fails_its_callers_until_it_is_created_again(self):
        hosts = self.cluster(HOSTS)
        self.create(hosts[0], ["pay"], f"mode=ordered&join={self.key}&publish={self.key}")
        # A create returns before the last holders have saved their copies.
        self.wait(lambda: sum(bool(group_files(host)) for host in hosts) == 5)
        holders = [host for host in hosts if group_files(host)]
        survivors = [host for host in hosts if host not in holders]
        self.cut_power(holders)
        for host in holders:
            shutil.rmtree(host.data)
            host.boot(*joins(survivors))
        self.wait_until_ready(hosts)

        calls = [self.call(host, "pay", route, body, self.token)
                 for host in (survivors[0], holders[0])
                 for route, body in (("messages", b"x"), ("events", None), ("access", None))]
        self.assertEqual([call.result()[1].get("cause") for call in calls], ["out_of_reach"] * 6)
        for weaker in "mode=ordered", f"join={self.key}&publish={self.key}":
            self.assertFalse(self.call(holders[0], "pay", f"create?{weaker}").succeeded(), weaker)
        self.create(holders[0], ["pay"], f"mode=ordered&join={self.key}&publish={self.key}")
        self.assert_delivers(survivors[0], holders[0], "pay", "--token-file", self.token_file)
        self.assertEqual(self.call(survivors[0], "pay", "messages").result()[0], 403)


class TokenRotation(NamesCase):
    def rotate(self, stops_old_subscriber):
        """Returns the subscribers with the old token, on the group's root and on its child."""
        host, _ = hosts = self.cluster(2)
        old_file, old_key = self.group_token("old")
        host.cli("create", "pay", "--allow-join", old_key)
        old = [self.member(each, ["pay"], "--token-file", old_file) for each in hosts]
        host.cli("access", "pay", "--allow-join", self.key)
        subscribers = [self.member(each, ["pay"], "--token-file", self.token_file,
                                   "--reconnect", "forever") for each in hosts]
        for subscriber in old if stops_old_subscriber else []:
            self.assertTrue(subscriber.terminate())
        host.cli("access", "pay", "--deny-join", old_key)
        for subscriber in old:
            subscriber.process.wait(DEADLINE_S)
        time.sleep(WATCH_S)
        host.cli("publish", "pay", "after")
        for subscriber in subscribers:
            subscriber.wait_for_log("after")
            self.assertEqual(subscriber.events("detached", "failed", "lost"), [])
            self.assertEqual(len(subscriber.events("joined")), 1)
        return old

    def test_a_subscriber_with_the_new_token_stays(self):
        self.rotate(stops_old_subscriber=True)

    def test_only_the_subscriber_with_the_old_token_ends(self):
        for subscriber in self.rotate(stops_old_subscriber=False):
            self.assertEqual(subscriber.process.returncode, 1)
            self.assertIn("access denied", subscriber.log_tail())
            self.assertEqual(subscriber.payloads(), [])


if __name__ == "__main__":
    unittest.main()
