"""`create` fails unless the group then has the settings that the caller gave."""

import unittest

from support.waiting import until
from support.web_case import GATEWAY, WebCase, group_path

BAD_NAMES = "hr.>", "hr.*", "*.hr", "hr.*.pay", ">", "trail ", " lead"


class Create(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start("b", "--join", cls.a.address)
        until(lambda: cls.a.sees([cls.a, cls.b]), "one ring")

    def key(self, name):
        return self.a.cli("token", self.group_token(name)[1].removeprefix("token:")).strip()

    def post(self, group, query=""):
        return self.b.call(group_path(group, f"create?{query}"), "")

    def assert_conflict(self, group, words, query, text):
        for peer in self.a, self.b:
            self.assertIn(text, peer.cli("create", group, *words, status=1))
        status, answer = self.post(group, query)
        self.assertEqual((status, answer.get("error")), (409, "conflict"), answer)
        self.assertIn(text, answer["message"])

    def test_an_open_group_is_not_reported_as_restricted(self):
        self.a.cli("create", "payroll")
        before, key = self.a.query("access", "payroll"), self.key("secret")
        for right in "join", "publish", "manage":
            self.assert_conflict("payroll", [f"--allow-{right}", key], f"{right}={key}",
                                 "`canopy access`")
        self.assertEqual(self.a.query("access", "payroll"), before)

    def test_another_access_list_is_a_conflict(self):
        first, second = self.key("first"), self.key("second")
        self.a.cli("create", "staff", "--allow-join", f"{first},{second}")
        for entries in first, self.key("third"), "anyone", "nobody":
            self.assert_conflict("staff", ["--allow-join", entries], f"join={entries}",
                                 "another access list")
        for words in [], ["--allow-join", f"{second},{first}"]:
            for peer in self.a, self.b:
                self.assertTrue(peer.query("create", "staff", *words)["existed"])

    def test_another_flow_is_a_conflict(self):
        for flow, other in ("auto", "drop"), ("drop", "auto"):
            self.a.cli("create", flow, "--flow", flow)
            self.assert_conflict(flow, ["--flow", other], f"flow={other}", "another flow")
            self.b.cli("create", flow, "--flow", flow)
            self.b.cli("create", flow)

    def test_other_settings_of_a_log_are_conflicts(self):
        durable = ["--mode", "durable"]
        settings = ["--max-age", "1h", "--max-size", "1MiB", "--subjects", "a.>,b.>"]
        self.a.cli("create", "log", *durable, *settings)
        before = self.a.query("history", "log")
        # Some of these values are the defaults, which count too when they are written.
        for option, values, text in (("max-age", ["2h", "7d", "0"], "maximum age"),
                                     ("max-size", ["2MiB", "0"], "maximum size"),
                                     ("subjects", ["c.*", "a.>"], "other subjects")):
            for value in values:
                with self.subTest(option=option, value=value):
                    query = f"mode=durable&{option.replace('-', '_')}={value}".replace(">", "%3E")
                    self.assert_conflict("log", [*durable, f"--{option}", value], query, text)
        for words in settings, [], ["--max-age", "60min"], ["--subjects", "b.>,a.>"]:
            self.assertTrue(self.b.query("create", "log", *durable, *words)["existed"])
        self.assertEqual(self.post("log", "mode=durable&max_size=1MiB")[0], 200)
        self.assertEqual(self.a.query("history", "log"), before)

    def test_subjects_cannot_be_added_to_a_log(self):
        self.a.cli("create", "bare", "--mode", "durable")
        self.assert_conflict("bare", ["--mode", "durable", "--subjects", "d.*"],
                             "mode=durable&subjects=d.*", "other subjects")

    def test_a_new_name_has_no_wildcard_and_no_surrounding_space(self):
        self.a.cli("queue", "create", "images")
        for name in BAD_NAMES:
            with self.subTest(name):
                text = "space" if name != name.strip() else "wildcard"
                for words in (["create", name], ["create", name, "--allow-join", "nobody"],
                              ["bridge", "add", name, "images"]):
                    result = self.a.try_cli(*words)
                    self.assertIn(result.returncode, (1, 2), result)
                    self.assertIn(text, result.stderr)
                self.assert_refused(self.post(name), 400, text)
        created = {each["group"] for each in self.a.query("groups", "--all")["groups"]}
        self.assertEqual(created.intersection(BAD_NAMES), set())
        self.assertEqual(self.a.query("bridge", "list")["bridges"], [])

    def test_these_characters_are_allowed_elsewhere_in_a_name(self):
        for name in "a*b.c>d", "two words":
            self.assertFalse(self.a.query("create", name)["existed"])

    def test_a_hash_is_no_wildcard_in_subjects(self):
        for subjects in "pay.#", "#", "x.*,pay.#.eu":
            result = self.a.try_cli("create", "hash", "--mode", "durable", "--subjects", subjects)
            self.assertIn(result.returncode, (1, 2), result)
            self.assertRegex(result.stderr, r"# is no wildcard.* > ")


if __name__ == "__main__":
    unittest.main()
