"""Files, variables and standard input as editors and container tools really write them."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import tomllib
from harness.paths import BIN, temporary_folder
from support.daemon_case import DaemonCase, start
from support.waiting import DEADLINE_S

BOM = b"\xef\xbb\xbf"
KEY = b"aws_access_key_id = A\naws_secret_access_key = s\n"
TOKEN = b"0123456789abcdefghijklmnopqrstuv"
# The key that earlier versions derived from BOM + TOKEN.
VERBATIM_KEY = "key:b9364d7ecc51fedc609f01b002d77f50df2e89bdba0a5e5e9ac9a1a4c8e8da98"


class Configuration(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.file = self.folder / "file"

    def check(self, *arguments, status=0, **variables):
        """Returns the options in force, and keeps standard error in self.errors."""
        inherited = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "CANOPY_"))}
        result = subprocess.run(
            [BIN / "canopyd", "--check-config", *arguments], cwd=self.folder, text=True,
            env=inherited | {"HOME": str(self.folder)} | variables, capture_output=True,
            timeout=DEADLINE_S, check=False)
        self.errors = result.stderr
        self.assertEqual(result.returncode, status, result)
        return tomllib.loads(result.stdout)

    def test_a_file_from_windows_with_a_home_path(self):
        self.file.write_bytes(BOM + b'\r\n data = "~/canopy" \r\nleaf-set = 8\r\n')
        options = self.check("--config=~/file")
        self.assertEqual((options["data"], options["leaf-set"]), (f"{self.folder}/canopy", 8))
        self.assertEqual(list(self.folder.iterdir()), [self.file])
        self.file.write_text("leaf-set = 8\n", encoding="utf-16")
        self.check(status=2, CANOPY_CONFIG="file")
        self.assertRegex(self.errors, "CANOPY_CONFIG.*line 1, column 1: not UTF-8 text")

    def test_an_existing_directory_named_tilde_stays_in_use(self):
        (self.folder / "~/canopy").mkdir(parents=True)
        self.assertEqual(self.check("--data=~/canopy")["data"], "~/canopy")
        self.assertIn("taken literally", self.errors)

    def test_paths_that_nobody_means_are_refused(self):
        for path in ("$HOME/x", "/a/${B}", "~bob/x", '"/x"', "false", "--found"):
            self.check(status=2, CANOPY_DATA=path)
            self.assertIn(f"CANOPY_DATA: '{path}'", self.errors)

    def test_the_check_refuses_what_a_start_refuses(self):
        self.file.touch()
        (self.folder / "node.json").write_text("{\n,")
        for *arguments, cause in (
                ("--data=file", "Not a directory"), ("--data=file/below", "Not a directory"),
                ("--data=.", "line 2, column 1"), ("--control=missing/s", "No such file"),
                ("--control=file", "not a socket"), ("--zone=" + "z" * 256, "zone"),
                ("--gateway=127.0.0.1:7400", "both use port 7400")):
            self.check(*arguments, status=1)
            self.assertIn(cause, self.errors)
        self.check("--data=new/data", "--control=new/data/s")

    def test_empty_variables(self):
        self.assertEqual(self.check(CANOPY_LOG_LEVEL="", CANOPY_CONFIG="", CANOPY_NAME=" "),
                         self.check())
        for name in ("CANOPY_DATA", "CANOPY_CREDENTIALS", "CANOPY_GROUP_CREATORS",
                     "CANOPY_SECRET_FILE"):
            self.check(status=2, **{name: ""})
            self.assertIn(f"{name} is empty", self.errors)
        self.file.write_text('data = "d"')
        self.assertEqual(self.check("--config=file", CANOPY_DATA="")["data"], "d")

    def test_variables_from_a_crlf_file(self):
        options = self.check(CANOPY_DATA="d\r", CANOPY_LEAF_SET=" 8\r", CANOPY_NAME="n\r")
        self.assertEqual([options[key] for key in ("data", "leaf-set", "name")], ["d", 8, "n"])

    def test_unknown_variables(self):
        for given, meant in (("DATA_DIR", "DATA"), ("CREDENTIALS_FILE", "CREDENTIALS"),
                             ("HOME", "DATA"), ("NODE_NAME", "NAME"),
                             ("GATEWAY_CERT", "GATEWAY_CERTIFICATE"),
                             ("TLS_CERT", "TLS_CERTIFICATE"), ("TLS_KEY_FILE", "TLS_KEY"),
                             ("STORAGE_URL", "STORAGE"), ("STORAGE_DIR", "DATA")):
            self.check(**{f"CANOPY_{given}": "x"})
            self.assertIn(f"did you mean CANOPY_{meant}?", self.errors)
        self.check(CANOPY_GATEWAY_PORT="tcp://127.0.0.1:1", CANOPY_GATEWAY_SERVICE_HOST="h",
                   CANOPY_GATEWAY_PORT_1_TCP_PORT="1", CANOPY_TOKEN="t")
        self.assertEqual(self.errors, "")

    def test_credentials_mistakes_and_size_limit(self):
        arguments = ("--gateway=127.0.0.1:0", "--credentials=file", "--data=data")
        self.file.write_bytes(BOM + b"[a]\n" + KEY + b"user = ci # a comment\n")
        self.check(*arguments)
        self.assertRegex(self.errors, "warning.*line 4: .*count as part of user")
        self.file.write_bytes(BOM + b"[a]\n" + KEY + b"account_id = 111122223333\n")
        self.check(*arguments, status=1)
        self.assertRegex(self.errors, r"line 4: .*did you mean account\?")
        os.truncate(self.file, 3 << 30)
        self.check(*arguments, status=1)
        self.assertIn("in file: it has more than 16777216 bytes", self.errors)


class Commands(DaemonCase):
    arguments = ("--gateway", "127.0.0.1:0", "--create-on-first-use")

    def bodies(self, queue):
        lines = self.output("queue", "receive", queue, "--max", "5000", "--json").splitlines()
        return sorted(json.loads(line)["body"] for line in lines)

    def token_file(self, content):
        path = pathlib.Path(self.folder.name) / "token"
        path.write_bytes(content)
        return str(path)

    def test_lines_from_windows(self):
        self.output("queue", "send", "crlf", "--lines", data=BOM + b"a\r\n\r\nb\rc \r\n")
        self.assertEqual(self.bodies("crlf"), ["a", "b\rc "])
        self.output("queue", "send", "crlf", "--lines", data="a\n".encode("utf-16"), status=1)
        self.assertRegex(self.complaint, "line 1.*UTF-16")
        self.output("publish", "crlf", "--lines", data="a\n".encode("utf-16"), status=1)
        self.assertRegex(self.complaint, "line 1.*UTF-16")

    def test_a_failed_send_can_be_resumed(self):
        lines = [b"\x1b" if number == 26 else b"%d" % number for number in range(1, 2001)]
        self.output("queue", "send", "resume", "--lines", data=b"\n".join(lines), status=1)
        unread = int(re.search(r"; line 26 was not sent; the input from line (\d+) on was not read",
                               self.complaint)[1])
        self.assertEqual(self.bodies("resume"), sorted(str(n) for n in range(1, unread) if n != 26))

    def test_escaping_into_a_pipe_is_reported(self):
        for body, warns in (("C:/temp", False), ("C:\\temp", True), ("a\tb", True)):
            self.output("queue", "send", "escapes", body)
            self.output("queue", "receive", "escapes", "--delete")
            self.assertEqual("--json" in self.complaint, warns)

    def test_json_parameters(self):
        self.output("queue", "call", "ListQueues", "-", data=BOM + b"{}\r\n")
        self.output("queue", "call", "ListQueues", "-", data=b'{"a": 1,\n}', status=1)
        self.assertIn("line 2, column 1", self.complaint)

    def test_names_that_are_not_utf8(self):
        bad = os.fsdecode(b"\xff")
        for words in (("bridge", "add", "g"), ("bridge", "remove", "g"), ("queue", "call"),
                      ("queue", "stats"), ("queue", "ls", "--region")):
            self.output(*words, bad, status=2)
            self.assertRegex(self.complaint, r"^canopy: .*\\xff.*\n$")

    def test_a_token_is_the_same_however_it_was_saved(self):
        forms = (TOKEN, BOM + TOKEN + b"\r\n", BOM + b"\n " + TOKEN + b"\xc2\xa0\n\n")
        self.output("create", "new", "--allow-publish", "token:" + self.token_file(forms[1]))
        self.assertEqual(len({self.output("token", self.token_file(form)) for form in forms}), 1)
        for form in forms:
            self.output("publish", "new", "x", "--token-file", self.token_file(form))

    def test_a_key_that_includes_the_byte_order_mark_works_until_it_is_revoked(self):
        file = self.token_file(BOM + TOKEN)
        self.output("create", "old", "--allow-publish", VERBATIM_KEY)
        self.output("publish", "old", "x", "--token-file", file)
        self.output("access", "old", "--deny-publish", f"token:{file}")
        self.output("publish", "old", "x", "--token-file", file, status=1)

    def test_bridges_present_either_form_of_a_token(self):
        file = self.token_file(BOM + TOKEN)
        ring, daemon = start(self.enterContext(tempfile.TemporaryDirectory()), *self.arguments,
                             "--queue", "q", "--bridge-token-file", file)
        self.addCleanup(ring.stop)
        for group, who in (("old", VERBATIM_KEY), ("new", f"token:{file}")):
            self.output_of(daemon.client("create", group, "--allow-join", who))
            self.output_of(daemon.client("bridge", "add", group, "q"))
            self.assertEqual(self.complaint, "")


if __name__ == "__main__":
    unittest.main()
