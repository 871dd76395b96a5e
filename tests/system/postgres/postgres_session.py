"""A psql process that keeps its session, for locks and for many quick queries."""

import subprocess

from harness.cluster.postgres import environment, program


class Session:
    def __init__(self, connection):
        self.process = subprocess.Popen(
            [program("psql"), "-XAtqw", "-v", "ON_ERROR_STOP=1", connection], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            env=environment())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def value(self, statements):
        """The statements must print exactly one line. Returns "" if the session has ended."""
        self.process.stdin.write(f"{statements};\n")
        self.process.stdin.flush()
        return self.process.stdout.readline().strip()

    def close(self):
        if self.process.returncode is None:
            self.process.kill()
            self.process.communicate()
