#!/usr/bin/env python3
"""Files that change under a running daemon, with and without --auto-reload."""

import os
import signal
import threading
import unittest

from diagnosis_case import DiagnosisCase
from web_case import until

OLD, NEW = "old-0123456789abcdef", "new-0123456789abcdef"


class ReloadTest(DiagnosisCase):
    def setUp(self):
        super().setUp()
        self.secret = self.folder / self.id().rpartition(".")[2]
        self.secret.mkdir()
        self.mounted = self.secret / "tokens"
        self.mounted.symlink_to("..data/tokens")
        self.mount(OLD)

    def mount(self, token):
        """Replaces the file as Kubernetes does: its path, size and time stay the same."""
        version = self.secret / f"..{len(os.listdir(self.secret))}"
        version.mkdir()
        (version / "tokens").write_text(f"{self.token_file.read_text()}\n{token} admin\n")
        os.utime(version / "tokens", (0, 0))
        (self.secret / "..new").symlink_to(version)
        (self.secret / "..new").replace(self.secret / "..data")

    def accepted(self, peer):
        return [token for token in (OLD, NEW) if peer.call("/v1/health", token=token)[0] == 200]

    def test_the_doctor_names_a_file_that_awaits_a_reload(self):
        a = self.daemon("manual", "--http-token-file", self.mounted, tokens=False)
        self.mount(OLD)
        self.assert_diagnosis(a, [])
        self.mount(NEW)
        self.assert_diagnosis(a, ["reload warning"], "tokens has changed.*--auto-reload")
        self.assertEqual(self.accepted(a), [OLD])
        a.process.send_signal(signal.SIGHUP)
        self.assert_diagnosis(a, [])
        self.assertEqual(self.accepted(a), [NEW])

    def test_changed_files_are_reloaded_and_pipes_are_left_alone(self):
        pipe = self.secret / "credentials"
        os.mkfifo(pipe)
        keys = "[a]\naws_access_key_id = a\naws_secret_access_key = secret\n"
        threading.Thread(target=pipe.write_text, args=[keys], daemon=True).start()
        a = self.daemon("automatic", "--auto-reload", "--http-token-file", self.mounted,
                        "--gateway", "127.0.0.1:0", "--credentials", pipe, tokens=False)
        self.mount("short")
        self.assert_diagnosis(a, ["reload error"], "--http-token-file")
        self.assertEqual(self.accepted(a), [OLD])
        self.mount(NEW)
        until(lambda: self.accepted(a) == [NEW], a.log_tail)
        self.assert_diagnosis(a, [])
        self.assertEqual(a.output().count("reloading after a change"), 2)


if __name__ == "__main__":
    unittest.main()
