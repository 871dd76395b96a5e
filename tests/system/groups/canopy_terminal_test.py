"""What commands do differently on a terminal, and how the manual pipes JSON."""

import json
import subprocess
import unittest

from canopy_worker_stop_test import WorkerCase
from screen import Screen
from support.daemon_case import add_daemon
from support.waiting import DEADLINE_S, until


class TerminalTest(WorkerCase):
    @classmethod
    def start_daemons(cls):
        patient = ["--flow", "wait", "--flow-wait-timeout", "1h"]
        first = add_daemon(cls.ring, patient)
        for number in 2, 3:
            cls.ring.add(number, ["--join", first.address, *patient])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def watch(self, daemon, *words):
        screen = Screen(self)
        process = self.spawn(daemon.client("join", *words), stdout=screen.device,
                             stderr=subprocess.PIPE)
        self.assertIn(b"joined", process.stderr.readline())
        return screen

    def shown(self, *words, columns=80):
        screen = Screen(self, columns)
        subprocess.run(self.first.client(*words), stdout=screen.device, check=True,
                       timeout=DEADLINE_S)
        return screen.lines()

    def test_onlookers_leave_jobs_even_to_a_full_worker(self):
        for options in (), ("--prefetch", 1):
            self.group += "x"
            worker = self.subscribe(self.last, "--exec", "sleep 0.01; cat; echo", *options)
            screens = [self.watch(daemon, self.group) for daemon in self.ring.daemons]
            jobs = [job for daemon in self.ring.daemons
                    for job in self.send(30, "--to-one", "--wait", "--timeout=60", daemon=daemon)]
            self.canopy(self.first, "publish", self.group, "end")
            for screen in screens:
                until(screen.lines, "a line")
                self.assertEqual(screen.lines(), ["end"])
            self.assert_done_once([*jobs, "end"], worker)

    def test_onlookers_get_the_jobs_that_nobody_else_takes(self):
        screens, jobs = [], []
        for daemon in self.last, self.first:
            screens.append(self.watch(daemon, self.group))
            for sender in self.ring.daemons:
                jobs += self.send(30, "--to-one", daemon=sender)
        until(lambda: sum(len(one.lines()) for one in screens) >= len(jobs), "the jobs")
        self.assertCountEqual(screens[0].lines() + screens[1].lines(), jobs)

    def test_a_terminal_that_takes_nothing_slows_nobody(self):
        self.watch(self.ring.daemons[1], "--pattern", ">")
        self.watch(self.last, self.group)
        reader = self.subscribe(self.last, "--count", 2000)
        lines = self.lines(2000, 10_000)
        self.finish(self.publish(self.first, lines))
        self.assert_received(reader, lines)

    def test_replies_keep_their_lines(self):
        responder = self.spawn(self.last.client("reply", self.group, "a\tb\r\n\x1bc\n"),
                               stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.assertIn(b"joined", responder.stderr.readline())
        request, name = ("request", self.group, "x"), self.last.name
        self.assertEqual(self.shown(*request), ["a\tb", r"\x1bc"])
        request += ("--all", "--replies", "1")
        self.assertEqual(self.shown(*request), [f"{name}\ta\tb", f"{name}\t\\x1bc"])
        self.assertEqual(self.canopy(self.first, *request), f"{name}\ta\\tb\\r\\n\\x1bc\n")

    def test_top_fits_the_window(self):
        name = "first." + "名x" * 50 + ".last"
        self.subscribe(self.last, group=name)
        source = self.spawn(["sh", "-c", "while echo x; do sleep 0.02; done"],
                            stdout=subprocess.PIPE)
        self.spawn(self.first.client("publish", name, "--lines"), stdin=source.stdout)
        until(lambda: name in self.canopy(self.first, "top"), "the whole name in a pipe")
        for columns in 30, 80:
            lines = self.shown("top", "--once", columns=columns)
            self.assertLessEqual(max(len(line) + line.count("名") for line in lines), columns)
        self.assertRegex(lines[3], rf"^first\..*….*\.last .* {self.last.name}$")

    def test_raw_output_is_json_and_plain_output_keeps_its_escapes(self):
        raw = self.subscribe(self.last, "--raw", "--count", 2)
        plain = self.subscribe(self.last, "--count", 1)
        for text in '{"n":1}\n', '{"n":2}':
            self.canopy(self.first, "publish", self.group, "-", data=text.encode())
        self.assertEqual([raw.wait(DEADLINE_S), plain.wait(DEADLINE_S)], [0, 0])
        self.assertEqual([*map(json.loads, raw.out.read_text().split())], [{"n": 1}, {"n": 2}])
        self.assertEqual(self.done(plain), [r'{"n":1}\n'])
        self.assertIn("--raw | jq", plain.err.read_text())


if __name__ == "__main__":
    unittest.main()
