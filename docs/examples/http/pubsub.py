#!/usr/bin/env python3
"""Subscribes, publishes one message and prints it, with the standard library only.

    API_TOKEN=... pubsub.py http://127.0.0.1:7480
"""

import json
import os
import sys
from urllib.request import Request, urlopen


def main(url: str = "http://127.0.0.1:7480") -> None:
    group = f"{url}/v1/groups/greetings"
    headers = {"Authorization": f"Bearer {os.environ.get('API_TOKEN', '')}"}

    # The response starts once the subscription is active.
    with urlopen(Request(f"{group}/events", headers=headers)) as events:
        urlopen(Request(f"{group}/messages", b"hello from Python", headers)).close()
        for line in events:
            if not line.startswith(b"data:"):
                continue
            event = json.loads(line.removeprefix(b"data:"))
            if event["event"] == "message":
                print(event["payload"])
                return
            print(event, file=sys.stderr)  # a loss, or the end of the subscription


if __name__ == "__main__":
    main(*sys.argv[1:])
