"""A real nginx as a reverse proxy."""

import contextlib
import os
import shutil

from harness.process import Process
from support.waiting import until

NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
# What a location needs in front of a daemon's --http listener.
WEB_SETTINGS = """
    proxy_http_version 1.1;
    proxy_set_header Host $http_host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $http_connection;"""


@contextlib.contextmanager
def nginx(folder, server):
    """Runs with these directives in its server block. It logs to access.log in the folder."""
    folder.mkdir(exist_ok=True)
    (folder / "nginx.pid").unlink(missing_ok=True)
    paths = "".join(f"{kind}_temp_path {kind};"
                    for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; events {{}}
        http {{ access_log access.log; {paths} server {{ {server} }} }}""", encoding="utf-8")
    command = [NGINX, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    with Process(folder / "nginx.log", command) as process:
        until((folder / "nginx.pid").exists, process.log_tail)
        yield process
