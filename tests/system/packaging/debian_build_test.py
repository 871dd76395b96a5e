"""scripts/setup works on Debian 13, and the code compiles with its compiler and libraries."""

import unittest

from harness.paths import SOURCE, temporary_folder
from support import debian

# The checkout's own build directory is hidden, because it may hold another Boost.
SCRIPT = """
mkdir upper work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
mkdir root/source
mount --bind -o ro "$2" root/source
mount -t tmpfs tmpfs root/source/build
mount -t proc proc root/proc
chroot root /source/scripts/setup --build-only
chroot root nice python3 /source/tests/system/packaging/check_compiler.py /source /check
"""


class BuildTest(unittest.TestCase):
    def test_debian_13(self):
        root = debian.root_of(debian.DEBIAN_13)
        with temporary_folder() as folder:
            said = debian.run("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
                              SCRIPT, "sh", root, SOURCE, cwd=folder, env=debian.ENVIRONMENT)
        self.assertIn("installing libboost1.83-dev", said)
        self.assertIn("\nACME 12.50\n", said)
        for target in "canopy_gateway", "canopy_store", "canopyd", "canopy":
            self.assertRegex(said, rf"checking \S+/{target}\.dir/")


if __name__ == "__main__":
    debian.require_full_run()
    unittest.main()
