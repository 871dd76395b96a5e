"""Where the sources and the built programs are."""

import os
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
RELEASE_BIN = SOURCE / "build/release/bin"
# The programs under test. ctest sets the variable.
BIN = Path(os.environ.get("CANOPY_BIN_DIR", RELEASE_BIN)).resolve()
