"""A WSGI application that publishes the body of each POST to the group "orders".

    export CANOPY_SERVER=http://127.0.0.1:7480 CANOPY_SERVER_TOKEN=$(cat app.token)
    gunicorn wsgi_app:app --workers 4 --threads 8 --preload

All workers share one token, with the right publish:orders.
"""

from __future__ import annotations

import functools
import logging
import os
from collections.abc import Callable
from typing import Any

import canopy_p2p as canopy


@functools.cache
def node() -> canopy.Node:
    """Connects at the first request, when the server has already forked this worker."""
    return canopy.Node(server=os.environ["CANOPY_SERVER"].split(","), timeout=10)


def place_order(order: bytes) -> str:
    try:
        node().publish_confirmed("orders", order, timeout=10)
    except canopy.Error:
        logging.exception("cannot publish an order")
        return "503 Service Unavailable"
    return "204 No Content"


def app(environ: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    if environ["REQUEST_METHOD"] == "POST":
        start_response(place_order(environ["wsgi.input"].read()), [])
    else:
        start_response("405 Method Not Allowed", [("Allow", "POST")])
    return []
