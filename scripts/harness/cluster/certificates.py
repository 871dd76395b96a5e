"""Certificates for TLS between the peers of a benchmark."""

import subprocess
from pathlib import Path

from harness.errors import Failure


def issue_certificate(programs: Path, folder: Path, name: str) -> list[Path]:
    """Returns the files of the CA, the certificate and the key. The first call creates the CA."""
    def succeeds(verb: str, *words: str) -> bool:
        return subprocess.run([str(programs / "canopy"), "ca", verb, str(folder), *words],
                              capture_output=True, check=False).returncode == 0

    if not ((folder.exists() or succeeds("init")) and succeeds("issue", name)):
        raise Failure(f"cannot issue a certificate for {name}")
    return [folder / file for file in ("ca.pem", f"{name}.pem", f"{name}.key")]
