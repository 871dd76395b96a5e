"""Files that change under a running daemon, with and without --auto-reload."""

import os
import signal
import threading
import unittest

from diagnosis_case import DiagnosisCase, scrape
from support.waiting import until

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

    def test_a_changed_configuration_file_awaits_a_restart(self):
        file = self.secret / "canopyd.toml"
        file.write_text('zone = "a"\n')
        a = self.daemon("configured", "--config", file)
        file.write_text('# a comment\nzone = "a"\nname = "overridden"\n')
        self.assert_diagnosis(a, [])
        for text, warning in (('zone = "b"\nleaf-set = 8\n', "awaits a restart: leaf-set, zone"),
                              ("", "awaits a restart: zone"), ("zone = ", "would not load"),
                              ('zome = "a"', "would not load")):
            file.write_text(text)
            self.assert_diagnosis(a, ["config warning"], warning)
            a.process.send_signal(signal.SIGHUP)
            a.wait_for_log(f"level=warning.*{warning}")
        a.wait_for_log("would fail: .*unknown option 'zome'")
        self.assertFalse(a.succeeds("doctor", "--strict"))
        self.assert_alerts([scrape([a])], [], ever=True)
        file.unlink()
        self.assert_diagnosis(a, ["config warning"], "would not load")
        file.write_text('zone = "a"\n')
        self.assert_diagnosis(a, [])

    def test_auto_reload_logs_a_changed_configuration_file(self):
        file = self.secret / "canopyd.toml"
        file.write_text("auto-reload = true\n")
        a = self.daemon("watching", "--config", file)
        file.write_text('auto-reload = true\nzone = "b"\n')
        self.assertTrue(a.wait_for_log("awaits a restart: zone"))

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
