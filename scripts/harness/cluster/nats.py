"""A nats-server for the benchmarks and tests to compare with."""

import shutil
from pathlib import Path

from harness.paths import SOURCE
from harness.process import Process

# These limits keep the server from disconnecting a subscriber as a slow consumer.
RAISED_LIMITS = 'max_pending: 1GB\nwrite_deadline: "60s"\n'


def nats_server() -> str | None:
    return (shutil.which("nats-server") or shutil.which("/usr/sbin/nats-server")
            or shutil.which(f"{SOURCE}/build/deps/nats-server/usr/sbin/nats-server"))


class Nats(Process):
    """Keeps its configuration and its log in `folder`, and chooses its own port."""

    def __init__(self, folder: Path, settings: str = RAISED_LIMITS,
                 address: str = "127.0.0.1", name: str = "nats-server") -> None:
        config = folder / "nats.conf"
        config.write_text(settings)
        super().__init__(folder / f"{name}.log", [
            str(nats_server()), "--config", config, "--addr", address, "--port", "-1"])

    def port(self, listener: str = "client connections") -> int:
        """Waits until the server is ready."""
        self.wait_for_log("Server is ready")
        return int(self.wait_for_log(rf"{listener} on \S+:(\d+)")[1])
