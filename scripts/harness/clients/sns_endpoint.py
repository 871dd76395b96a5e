"""A loopback HTTP server that plays SNS subscribers, one for each path."""

import collections
import dataclasses
import http.server
import json
import ssl
import threading
import time
from typing import Any

from harness.clients.sns import TIMEOUT_S, SnsClient

# These stand in for a status.
HANG = 0
ENDLESS_BODY = 1


@dataclasses.dataclass
class Post:
    headers: dict[str, str]  # names in lower case
    body: str
    arrived: float

    def document(self) -> Any:
        return json.loads(self.body)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Endpoint"

    def do_POST(self) -> None:
        size = int(self.headers["Content-Length"])
        body = self.rfile.read(size)
        if len(body) < size:
            return
        headers = {name.lower(): value for name, value in self.headers.items()}
        status = self.server.record(self.path, Post(headers, body.decode(), time.monotonic()))
        if status == HANG:
            self.rfile.read(1)  # returns when the sender gives up
            return
        self.send_response(200 if status == ENDLESS_BODY else status)
        self.send_header("Content-Length", str(2 ** 60 if status == ENDLESS_BODY else 0))
        self.send_header("Location", "/redirected")
        self.end_headers()
        while status == ENDLESS_BODY:
            self.wfile.write(bytes(65536))

    def log_message(self, *arguments: Any, **keywords: Any) -> None:
        pass


class Endpoint(http.server.ThreadingHTTPServer):
    """`statuses` lists the responses of a path. The last one repeats, and the default is 200."""

    request_queue_size = 1024

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.protocol = "https" if tls else "http"
        self.url = f"{self.protocol}://127.0.0.1:{self.server_port}"
        self.statuses: dict[str, list[int]] = {}
        self.posts: dict[str, list[Post]] = collections.defaultdict(list)
        self.changed = threading.Condition()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: Any) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Senders are expected to hang up."""

    def record(self, path: str, post: Post) -> int:
        with self.changed:
            self.posts[path].append(post)
            self.changed.notify_all()
            statuses = self.statuses.get(path, [200])
            return statuses.pop(0) if len(statuses) > 1 else statuses[0]

    def take(self, path: str) -> Post:
        with self.changed:
            if not self.changed.wait_for(lambda: self.posts[path], TIMEOUT_S):
                raise TimeoutError(f"nothing was posted to {path}")
            return self.posts[path].pop(0)

    def subscribe(self, client: SnsClient, topic: str, path: str, **attributes: str) -> str:
        """Subscribes and confirms the path, and returns the subscription's ARN."""
        client.sns("Subscribe", TopicArn=topic, Protocol=self.protocol, Endpoint=self.url + path,
                   Attributes=attributes)
        token = self.take(path).document()["Token"]
        return client.sns("ConfirmSubscription", TopicArn=topic, Token=token)["SubscriptionArn"]
