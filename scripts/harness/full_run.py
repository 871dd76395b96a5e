"""Tells tests whether to run their repeats and long variants, as `scripts/test --full` requests."""

import os
import unittest

FULL = os.environ.get("CANOPY_TEST_FULL") == "1"
full_only = unittest.skipUnless(FULL, "needs a full run")
