"""Acts on many groups through the HTTP API. The `canopy` command would need a process for each."""

import http.client
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from urllib.parse import urlsplit

from harness.cluster.daemon import Daemon
from harness.errors import Failure
from harness.waiting import wait_until

HTTP_CLIENTS = 8


def post_to_each(daemon: Daemon, groups: list[str], action: str) -> None:
    address = urlsplit(wait_until(daemon.console_url, "the HTTP listener")).netloc

    def post(share: list[str]) -> None:
        with closing(http.client.HTTPConnection(address)) as connection:
            for group in share:
                connection.request("POST", f"/v1/groups/{group}/{action}", b"")
                response = connection.getresponse()
                body = response.read()
                if response.status >= 300:
                    raise Failure(f"{group}/{action} was answered with {body!r}")

    with ThreadPoolExecutor(HTTP_CLIENTS) as pool:
        list(pool.map(post, [groups[first::HTTP_CLIENTS] for first in range(HTTP_CLIENTS)]))
