"""A WSGI application that publishes the body of each POST to the group "orders".

    export CANOPY_SERVER=http://127.0.0.1:7480 CANOPY_SERVER_TOKEN=$(cat app.token)
    gunicorn wsgi_app:app --workers 4 --threads 8 --preload

All workers share one token, with the right publish:orders.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from typing import Any

import canopy_p2p as canopy

_node: canopy.Node | None = None
_opening = threading.Lock()


def node() -> canopy.Node:
    """Connects at the first request, when the server has already forked this worker."""
    global _node
    with _opening:
        if _node is None:
            _node = canopy.Node(server=os.environ["CANOPY_SERVER"].split(","), timeout=10)
        return _node


def place_order(order: bytes) -> str:
    try:
        node().publish_confirmed("orders", order, timeout=10)
    except canopy.Error:
        return "503 Service Unavailable"
    return "204 No Content"


def app(environ: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    if environ["REQUEST_METHOD"] == "POST":
        start_response(place_order(environ["wsgi.input"].read()), [])
    else:
        start_response("405 Method Not Allowed", [("Allow", "POST")])
    return []
