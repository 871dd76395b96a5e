"""The daemon stops although nobody reads its output."""

import contextlib
import os
import time
import unittest

from harness.cluster.daemon import Daemon
from harness.paths import BIN, temporary_folder
from support.waiting import until

STOP_TIME_MAX_S = 20


class FullPipe(unittest.TestCase):
    def start(self, stream, *arguments):
        folder = self.enterContext(temporary_folder())
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writer, bytes(4096))
        os.set_blocking(writer, True)
        return self.enterContext(Daemon("a", folder, BIN, arguments, **{stream: writer}))

    def check_stop(self, stream):
        daemon = self.start(stream)
        until(lambda: daemon.succeeds("status"), "the start")
        self.assertTrue(daemon.terminate(STOP_TIME_MAX_S))
        self.assertEqual(daemon.process.returncode, 0)
        self.assertFalse(daemon.control.exists())

    @unittest.skipIf(os.environ.get("CANOPY_SANITIZE") == "thread",
                     "ThreadSanitizer's _exit() waits to flush the blocked stream")
    def test_the_log(self):
        self.check_stop("stderr")

    def test_standard_output(self):
        self.check_stop("stdout")

    def test_a_signal_during_the_wait_for_the_reader(self):
        daemon = self.start("stdout")
        until(daemon.control.exists, "the socket")
        time.sleep(1.5)  # the announcement waits for 3 s
        self.assertTrue(daemon.terminate(STOP_TIME_MAX_S))
        self.assertEqual(daemon.process.returncode, 0)

    def test_a_failed_start(self):
        daemon = self.start("stderr", "--data", "/dev/null/data")
        self.assertEqual(daemon.process.wait(STOP_TIME_MAX_S), 1)


if __name__ == "__main__":
    unittest.main()
