"""The table of verbs gives the same answers over HTTP, WebSocket and the control socket."""

import asyncio
import json
import subprocess
import unittest
import urllib.parse
import uuid

from harness.paths import BIN
from support.waiting import DEADLINE_S
from support.web_case import GATEWAY, TOKENS, WebCase, group_path, require

websockets = require("websockets")
yaml = require("yaml")

READING = ("status", "ring", "route", "groups", "tree", "members", "access", "history")
ERRC_CONFLICT = 29  # the command prints the number


def over_http(peer, verb, group, token="admin", **parameters):
    path = group_path(group, verb) if group else f"/v1/{verb}"
    return peer.call(f"{path}?{urllib.parse.urlencode(parameters)}", token=token,
                     method="GET" if verb in READING else "POST")[1]


def over_websocket(peer, verb, group, token="admin", **parameters):
    async def ask():
        url = f"ws://127.0.0.1:{peer.port}/v1/ws?access_token={TOKENS[token]}"
        async with websockets.connect(url) as socket:
            named = {"group": group} if group else {}
            await socket.send(json.dumps({"op": verb, "ref": 1, **named, **parameters}))
            return json.loads(await asyncio.wait_for(socket.recv(), DEADLINE_S))

    return {key: value for key, value in asyncio.run(ask()).items() if key not in ("event", "ref")}


def over_control(peer, verb, group, **parameters):
    settings = [f"--set={name}={value}" for name, value in parameters.items()]
    result = subprocess.run(
        [BIN / "canopy", "--control", peer.control, "--json", "call", verb, *filter(None, [group]),
         *settings], capture_output=True, text=True, timeout=DEADLINE_S, check=False)
    answer = json.loads(result.stdout or result.stderr)
    assert (result.returncode != 0) == ("error" in answer), result
    if "error" in answer:
        return {"error": answer["error"]["code"], "message": answer["error"]["message"]}
    return answer


REMOTE = (over_http, over_websocket)
PROTOCOLS = (*REMOTE, over_control)


class Verbs(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start("b", "--join", cls.a.address)

    def test_parameters_in_a_body_are_applied_or_refused(self):
        self.a.ok(group_path("orders", "create"), "mode=durable")
        for _ in range(3):
            self.a.publish("orders", "order")
        purge = group_path("orders", "purge")
        for body in ("before=7d", "before=7d\n", {"before": "7d"}, '\n {"before": 1}'):
            self.assertEqual(self.a.ok(purge, body)["removed"], 0)
        for body in ("befor=7d", "7d", "before=", '{"before": "7d"', '["before"]', {"x": 1},
                     {"before": None}, '{"before": 1, "before": 9}',
                     "before=1&before=2", "--x\r\nbefore\r\n--x--", " " * 70000 + "before=1"):
            self.assertEqual(self.a.call(purge, body)[0], 400, body)
        self.assert_refused(self.a.call(purge + "?before=3", "before=2"), 400, "given twice")
        self.assertEqual(self.a.ok(purge + "?before=2", {"before": 2})["removed"], 1)
        self.assertEqual(self.a.ok(purge, {})["removed"], 2)
        self.assert_refused(self.a.call("/v1/queues", "x=1", method="GET"), 400, "'x' is unknown")
        self.assert_refused(self.a.call("/v1/groups/g/messages?x=1", "text"), 400,
                            "are: ack, allow_empty, group_token, id, if_position, key,")
        self.assert_refused(self.a.call("/v1/storage/drain", {"pool": "p", "dry_run": True}),
                            400, "'dry_run' is unknown")
        self.assert_refused(self.a.call("/v1/gateway/PurgeQueue", {"QueueUrl": "q", "region": "r"}),
                            400, "'region' belongs in the query")

    def test_the_life_of_a_durable_group(self):
        for call in PROTOCOLS:
            with self.subTest(group := f"life/{call.__name__}"):
                self.assertEqual(call(self.b, "create", group, mode="durable", max_age="2h"),
                                 {"existed": False, "max_age_ms": 7_200_000, "max_size": 0,
                                  "keep_last": False})
                receipt = self.b.publish(group, "one")
                call(self.b, "commit", group, consumer="c", position=f"{receipt['epoch']}-1")
                history = call(self.b, "history", group)
                self.assertEqual((history["last"], history["max_age_ms"], history["consumers"]),
                                 (1, 7_200_000, {"c": 1}))
                self.assertEqual(call(self.b, "forget", group, consumer="c"), {})
                self.assertEqual(call(self.b, "history", group)["consumers"], {})
                self.assertEqual(call(self.b, "members", group), {"members": 0, "complete": True})
                self.assertEqual(call(self.b, "delete", group), {})
                self.assertIn("no such group", call(self.b, "history", group)["message"])

    def test_retention_and_purging_keep_consumers(self):
        for call in PROTOCOLS:
            with self.subTest(group := f"trimmed-{call.__name__}"):
                call(self.b, "create", group, mode="durable", max_size="1MiB")
                epoch = [self.b.publish(group, text) for text in "abcde"][0]["epoch"]
                call(self.b, "commit", group, consumer="c", position=f"{epoch}-1")
                self.assertEqual(call(self.b, "set-retention", group, max_age="90d"),
                                 {"max_age_ms": 90 * 86_400_000, "max_size": 1 << 20,
                                  "keep_last": False})
                self.assertEqual(call(self.b, "purge", group, before="4"),
                                 {"removed": 3, "first": 4, "last": 5})
                history = call(self.b, "history", group)
                self.assertEqual((history["consumers"], history["lag"]),
                                 ({"c": 1}, {"c": {"behind": 2, "expired": 2}}))
                for before in ("", "0", "earliest", "soon"):
                    self.assertIn("before", call(self.b, "purge", group, before=before)["message"])
                self.assertIn("at least one", call(self.b, "set-retention", group)["message"])
                self.assertEqual(call(self.b, "purge", group),
                                 {"removed": 2, "first": 6, "last": 5})

    def test_create_accepts_the_settings_that_the_group_has(self):
        over_control(self.b, "create", "settled", mode="durable", join="peer:a,peer:b")
        limits = {"existed": True, "max_age_ms": 0, "max_size": 0, "keep_last": False}
        for call in PROTOCOLS:
            self.assertEqual(call(self.a, "create", "settled", mode="durable", max_age="0",
                                  join="peer:b,peer:a"), limits)

    def test_verbs_without_a_group(self):
        for call in PROTOCOLS:
            self.assertEqual(len(call(self.b, "ring", None)["peers"]), 2)
            self.assertEqual(call(self.b, "groups", None, prefix="none")["groups"], [])

    def test_a_route_ends_at_the_root_of_its_key(self):
        root = over_http(self.a, "status", None)
        hop = {name: root[name] for name in ("name", "id", "zone", "incarnation", "addresses")}
        self.assertGreater(hop["incarnation"], 0)
        for call in PROTOCOLS:
            self.assertEqual(call(self.b, "route", None, key=root["id"]),
                             {"key": root["id"], "hops": [hop]})
            self.assertEqual(call(self.a, "route", None, key=root["id"][:10]),
                             {"key": root["id"][:10].ljust(40, "0"), "hops": []})
            for parameters in ({}, {"key": ""}, {"key": "xyz"}, {"key": "0" * 41}):
                self.assertIn("key", call(self.b, "route", None, **parameters)["message"])

    def test_the_status_has_its_details_only_on_request(self):
        schemas = yaml.safe_load(self.a.ok("/openapi.yaml"))["components"]["schemas"]
        described = {"ready", "findings", *schemas["StatusDetails"]["allOf"][-1]["properties"]}
        for call in PROTOCOLS:
            founder, joiner = (call(peer, "status", None, details="true")
                               for peer in (self.a, self.b))
            self.assertEqual(joiner.keys() - call(self.b, "status", None).keys(), described)
            self.assertEqual((founder["founded"], joiner["founded"]), (True, False))
            self.assertEqual(uuid.UUID(joiner["cluster_uuid"]), uuid.UUID(founder["cluster_uuid"]))
            self.assertEqual([leaf["name"] for leaf in joiner["leaves"]], ["a"])
            self.assertEqual((joiner["ready"], joiner["in_minority"]), (True, False))
            self.assertEqual(joiner["counters"]["link.rejects_sent"], 0)
            self.assertNotIn("ok", [finding["severity"] for finding in joiner["findings"]])

    def test_the_list_of_groups_ends_at_its_limit(self):
        names = [f"limited-{number}" for number in range(3)]
        for name in names:
            self.events(self.b, name)
        for call in PROTOCOLS:
            for limit in (2, 3, 1_000_000):
                listed = call(self.b, "groups", None, prefix="limited-", limit=limit)
                self.assertEqual(([group["group"] for group in listed["groups"]],
                                  listed["complete"]), (names[:limit], limit >= 3))
            for limit in (0, 1_000_001, "many"):
                self.assertIn("limit", call(self.b, "groups", None, limit=limit)["message"])

    def test_a_listed_group_has_its_place_in_the_tree(self):
        for peer in (self.a, self.b):
            self.events(peer, "placed")
        tree = over_http(self.a, "tree", "placed")
        root, child = tree["nodes"]
        self.assertEqual((root["denied"], child["denied"]), (False, False))
        self.assertEqual(over_http(self.a, "access", "placed")["group_id"], tree["group_id"])
        for node, parent, depth in ((root, None, 0), (child, root["name"], 1)):
            [group] = over_http(getattr(self, node["name"]), "groups", None,
                                prefix="placed")["groups"]
            self.assertEqual((group["id"], group["parent"] and group["parent"]["name"],
                              group["depth"]), (tree["group_id"], parent, depth))

    def test_set_access_refuses_a_stale_version(self):
        for call in PROTOCOLS:
            with self.subTest(group := f"versions-{call.__name__}"):
                call(self.b, "create", group, manage="anyone")
                seen = call(self.b, "access", group)["version"]
                changed = call(self.b, "set-access", group, publish="peer:a", version=seen)
                self.assertNotEqual(changed["version"], seen)
                stale = call(self.a, "set-access", group, publish="nobody", version=seen)
                self.assertEqual(stale["error"],
                                 ERRC_CONFLICT if call is over_control else "conflict")
                invalid = call(self.a, "set-access", group, publish="nobody", version="latest")
                self.assertIn("version", invalid["message"])
                self.assertEqual(call(self.a, "access", group), changed)

    def test_subjects_in_an_array_are_not_split_at_commas(self):
        subjects = ["arrayed.a,b.*", "arrayed.c.>"]
        created = over_websocket(self.b, "create", "arrayed", mode="durable", subjects=subjects)
        self.assertIs(created.get("existed"), False, created)
        self.assertCountEqual(over_http(self.b, "history", "arrayed")["subjects"], subjects)
        refused = over_websocket(self.b, "create", "mixed", mode="durable", subjects=["a.*", 1])
        self.assertIn("only strings", refused["message"])

    def test_a_mode_conflict_names_the_mode(self):
        over_control(self.b, "create", "in-order", mode="ordered")
        for call in REMOTE:
            conflict = call(self.b, "create", "in-order", mode="best-effort")
            self.assertEqual((conflict["error"], conflict["mode"]), ("mode_conflict", "ordered"))

    def test_set_access_replaces_only_the_given_grants(self):
        for call in PROTOCOLS:
            with self.subTest(group := f"grants-{call.__name__}"):
                call(self.b, "create", group, manage="anyone", publish="peer:a")
                changed = call(self.b, "set-access", group, publish="nobody")
                self.assertEqual([changed[grant] for grant in ("publish", "join", "manage")],
                                 ["nobody", "anyone", "anyone"])
                self.assertEqual(call(self.a, "access", group), changed)
                self.assertEqual(self.a.call(group_path(group, "messages"), "m")[0], 403)

    def test_a_remote_client_cannot_use_the_daemons_grant_on_a_closed_group(self):
        token, entry = self.group_token("manager")
        for call in REMOTE:
            with self.subTest(group := f"closed-{call.__name__}"):
                self.b.cli("create", group, "--allow-join", "peer:b", "--allow-manage", "peer:b",
                           "--allow-manage", entry)
                for verb, parameters in (("set-access", {"join": "anyone"}), ("delete", {}),
                                         ("access", {}), ("members", {})):
                    self.assertEqual(call(self.b, verb, group, **parameters)["error"], "denied")
                self.assertNotEqual(over_control(self.b, "access", group)["join"], "anyone")
                self.assertEqual(call(self.b, "delete", group, group_token=token), {})

    def test_retention_and_purging_need_the_right_to_manage(self):
        token, entry = self.group_token("trimmer")
        self.b.cli("create", "guarded", "--mode", "durable", "--allow-join", "peer:b",
                   "--allow-manage", "peer:b", "--allow-manage", entry)
        for call in REMOTE:
            position = self.b.publish("guarded", "m")["position"]
            for verb, parameters in (("set-retention", {"max_size": "1"}), ("purge", {})):
                self.assertEqual(call(self.b, verb, "guarded", **parameters)["error"], "denied")
            self.assertEqual(call(self.a, "purge", "guarded", group_token=token),
                             {"removed": 1, "first": position + 1, "last": position})

    def test_changes_need_the_admin_right(self):
        over_control(self.b, "create", "kept")
        for call in REMOTE:
            for verb in ("create", "set-access", "delete", "set-retention", "purge"):
                self.assertEqual(call(self.b, verb, "kept", token="inspect")["error"], "forbidden")
        self.assertTrue(over_control(self.b, "access", "kept")["created"])

    def test_bad_parameters_are_named(self):
        for call in PROTOCOLS:
            for parameters, text in (({"join": f"token:{self.token_file}"}, "join"),
                                     ({"publish": "peer:a,anyone"}, "publish"),
                                     ({"manage": ""}, "manage"), ({"manage": "nobody"}, "manager"),
                                     ({"mode": "fast"}, "mode"),
                                     ({"colour": "red"}, "colour")):
                self.assertIn(text, call(self.b, "create", "refused", **parameters)["message"])
            self.assertIn("at least one", call(self.b, "set-access", "refused")["message"])
        self.assertFalse(over_control(self.b, "access", "refused").get("created"))
        for call in (over_websocket, over_control):
            self.assertIn("set-access", call(self.b, "unknown", "g")["message"])


if __name__ == "__main__":
    unittest.main()
