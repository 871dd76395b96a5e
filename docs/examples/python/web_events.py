"""A chat whose web workers push every message to all browsers, as server-sent events.

    export CANOPY_SERVER=http://127.0.0.1:7480 CANOPY_SERVER_TOKEN=$(cat app.token)
    gunicorn web_events:app --workers 4 --worker-class aiohttp.GunicornWebWorker

It needs aiohttp and gunicorn. All workers share one token, with the rights publish and watch.
"""

import asyncio
import contextlib
import json
import os
from collections.abc import AsyncIterator

from aiohttp import web

import canopy_p2p as canopy

KEEPALIVE_S = 15
PAGE = """<!doctype html>
<title>Chat</title>
<input onchange="fetch('/messages', {method: 'POST', body: this.value}); this.value = ''">
<pre id="log"></pre>
<script>
  const events = new EventSource("/events");
  events.onmessage = (event) => log.append(JSON.parse(event.data) + "\\n");
  for (const kind of ["lost", "error"])
    events.addEventListener(kind, () => log.append("(messages may be missing)\\n"));
</script>
"""

node = canopy.AsyncNode(server=os.environ["CANOPY_SERVER"].split(","),
                        server_token=os.environ["CANOPY_SERVER_TOKEN"])


async def connection(_: web.Application) -> AsyncIterator[None]:
    """Each worker connects after it has been forked."""
    async with node:
        yield


async def page(_: web.Request) -> web.Response:
    return web.Response(text=PAGE, content_type="text/html")


async def post(request: web.Request) -> web.Response:
    try:
        await node.publish_confirmed("chat", await request.read(), allow_empty=True, timeout=10)
    except canopy.Error as error:
        return web.Response(status=503, text=str(error))
    return web.Response(status=204)


async def next_event(chat: canopy.Subscription) -> bytes:
    try:
        message = await asyncio.wait_for(chat.receive_async(), KEEPALIVE_S)
    except asyncio.TimeoutError:
        return b":\n\n"  # writing it shows whether the browser has left
    except canopy.Lost:
        return b"event: lost\ndata:\n\n"
    return f"data: {json.dumps(message.data.decode(errors='replace'))}\n\n".encode()


async def events(request: web.Request) -> web.StreamResponse:
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream",
                                           "X-Worker": str(os.getpid())})
    # With flow="drop", a slow browser misses messages instead of delaying everyone else.
    async with await node.subscribe("chat", flow="drop") as chat:
        await response.prepare(request)
        with contextlib.suppress(ConnectionError, canopy.Closed):
            while True:
                await response.write(await next_event(chat))
    return response


app = web.Application()
app.cleanup_ctx.append(connection)
app.add_routes([web.get("/", page), web.post("/messages", post), web.get("/events", events)])
