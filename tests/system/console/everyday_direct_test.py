"""The console's everyday cases, straight at a daemon with embedded storage."""

import unittest

from browser_case import BrowserCase
from everyday_cases import EverydayCases


class Direct(EverydayCases, BrowserCase):
    pass


if __name__ == "__main__":
    unittest.main()
