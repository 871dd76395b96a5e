"""Every kind of client behind one interface, for options_test.py.

Each has create(), publish() and join(), which take a dict of options with underscores in their
names, and raise Refused. join() is a context that gives a function. That function finishes the
previous job, and returns the next payload, or None at the end. `stack` closes the client.
"""

import asyncio
import contextlib
import ctypes
import importlib
import json
import os
import select
import subprocess
import sys
import tempfile
import urllib.parse

from harness.paths import BIN, SOURCE
from support.waiting import DEADLINE_S
from support.web_case import TOKENS, Events, group_path, require

websockets = require("websockets")
LIBRARY = str(BIN.parent / "lib/libcanopy.so.1")
DEADLINE_MS = DEADLINE_S * 1000


class Refused(Exception):
    pass


def dashed(options):
    return [name.replace("_", "-") + ("" if value is True else f"={value}")
            for name, value in options.items() if name != "anycast"]


def wait_for_input(source):
    assert select.select([source], [], [], DEADLINE_S)[0], "nothing came"


def read_line(pipe):
    wait_for_input(pipe)
    return pipe.readline().decode().strip()


@contextlib.contextmanager
def running(words, **pipes):
    with subprocess.Popen(words, bufsize=0, stdout=subprocess.PIPE, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def next_payload(next_event):
    while (event := next_event())["event"] in ("skipped", "ok"):
        pass
    return None if event.get("complete") else event["payload"]


def connection(daemon, mode):
    return {"join": {"join": daemon.address}, "control": {"control": str(daemon.control)},
            "server": {"server": daemon.url, "server_token": TOKENS["admin"]}}[mode]


class Command:
    def __init__(self, stack, daemon):
        self.daemon = daemon

    def words(self, options, *words):
        return self.daemon.client(*words, *(f"--{option}" for option in dashed(options)))

    def run(self, *words):
        result = subprocess.run(self.words(*words), capture_output=True, text=True,
                                timeout=DEADLINE_S)
        if result.returncode:
            raise Refused(result.stderr)

    def create(self, group, options):
        self.run(options, "create", group)

    def publish(self, group, text, options):
        self.run(options, "publish", group, text)

    @contextlib.contextmanager
    def join(self, group, options):
        with tempfile.TemporaryDirectory() as folder:
            os.mkfifo(path := f"{folder}/done")
            job = ["--exec", f"(cat; echo; read line <&3) 3<{path}"] * ("prefetch" in options)
            with (open(path, "r+b", 0) as done,
                  running(self.words(options, "join", group, *job), stderr=subprocess.PIPE) as run):
                if "joined" not in (line := read_line(run.stderr)):
                    raise Refused(line)

                def payloads():
                    while line := read_line(run.stdout):
                        yield line.split("\t")[-1]
                        done.write(b"\n")
                    assert run.wait(DEADLINE_S) == 0, run.stderr.read()
                    yield None

                yield payloads().__next__


class Http:
    def __init__(self, stack, daemon):
        self.daemon = daemon

    def open(self, group, route, options, body=None):
        query = urllib.parse.urlencode({name: "true" if value is True else value
                                        for name, value in options.items()})
        response = self.daemon.open(f"{group_path(group, route)}?{query}", body)
        if response.status != 200:
            raise Refused(json.load(response)["message"])
        return response

    def create(self, group, options):
        return json.load(self.open(group, "create", options, ""))

    def publish(self, group, text, options):
        return json.load(self.open(group, "messages", options, text))

    @contextlib.contextmanager
    def join(self, group, options):
        takes_jobs = options.get("queue_group") or options.get("anycast")
        options = options | {"at_most_once": True} if takes_jobs else options
        with self.open(group, "events", options) as response:
            events = Events(response)
            yield lambda: next_payload(events.next)


class WebSocket:
    def __init__(self, stack, daemon):
        self.url = f"{daemon.url.replace('http', 'ws')}/v1/ws?access_token={TOKENS['admin']}"
        self.runner = stack.enter_context(asyncio.Runner())

    def wait(self, function, *arguments):
        async def call():
            return await asyncio.wait_for(function(*arguments), DEADLINE_S)
        return self.runner.run(call())

    @contextlib.contextmanager
    def called(self, **fields):
        socket = self.wait(websockets.connect, self.url)
        try:
            self.wait(socket.send, json.dumps({"ref": 1, **fields}))
            if (answer := json.loads(self.wait(socket.recv)))["event"] != "ok":
                raise Refused(answer["message"])
            yield socket
        finally:
            self.wait(socket.close)

    def create(self, group, options):
        with self.called(op="create", group=group, **options):
            pass

    def publish(self, group, text, options):
        with self.called(op="publish", group=group, payload=text, **options):
            pass

    @contextlib.contextmanager
    def join(self, group, options):
        confirms = not {"prefetch", "queue_group", "anycast"}.isdisjoint(options)
        with self.called(op="subscribe", group=group, confirm=confirms, **options) as socket:
            def payloads():
                for count in range(1, sys.maxsize):
                    yield next_payload(lambda: json.loads(self.wait(socket.recv)))
                    if confirms:
                        self.wait(socket.send, json.dumps(
                            {"op": "confirm", "subscription": group, "count": count}))

            yield payloads().__next__


class Cpp:
    def __init__(self, stack, daemon, mode):
        self.process = stack.enter_context(running(
            [BIN / "option_client", mode, connection(daemon, mode)[mode], TOKENS["admin"]],
            stdin=subprocess.PIPE))

    def call(self, call, group="", options=None):
        words = [call, group, *(f"{name}={value}" for name, value in (options or {}).items())]
        self.process.stdin.write(" ".join(words).encode() + b"\n")
        outcome, _, text = read_line(self.process.stdout).partition(" ")
        if outcome == "refused":
            raise Refused(text)
        return {"ok": text, "end": None}[outcome]

    def create(self, group, options):
        self.call("create", group, options)

    def publish(self, group, text, options):
        self.call("publish", group, options | {"text": text})

    @contextlib.contextmanager
    def join(self, group, options):
        self.call("join", group, options)
        yield lambda: self.call("next")
        self.call("leave")


class Event(ctypes.Structure):
    _fields_ = [("kind", ctypes.c_int32), ("flags", ctypes.c_uint32), ("group", ctypes.c_char_p),
                ("data", ctypes.c_void_p), ("size", ctypes.c_size_t)]


class EventList(ctypes.Structure):
    _fields_ = [("count", ctypes.c_size_t), ("items", ctypes.POINTER(ctypes.POINTER(Event)))]


class C:
    """Like an event loop, it receives only when the subscription's descriptor is readable."""

    MESSAGE, END, TIMED_OUT = 1, 5, 2

    def __init__(self, stack, daemon, mode):
        self.lib = ctypes.CDLL(LIBRARY)
        self.lib.canopy_error_message.restype = ctypes.c_char_p
        self.node = ctypes.c_void_p()
        self.check(self.lib.canopy_open(self.texts(connection(daemon, mode)), DEADLINE_MS,
                                        ctypes.byref(self.node)))
        stack.callback(self.lib.canopy_node_free, self.node)

    def texts(self, options):
        return (ctypes.c_char_p * (len(options) + 1))(*map(str.encode, dashed(options)))

    def check(self, code):
        if code:
            raise Refused(self.lib.canopy_error_message().decode())

    def create(self, group, options):
        self.check(self.lib.canopy_create(self.node, group.encode(), self.texts(options),
                                          DEADLINE_MS))

    def publish(self, group, text, options):
        self.check(self.lib.canopy_publish(self.node, group.encode(), text.encode(),
                                           ctypes.c_size_t(len(text)), self.texts(options), 0))
        try:
            self.check(self.lib.canopy_flush(self.node, None, DEADLINE_MS, None))
        finally:
            self.lib.canopy_take_failures(self.node, None)

    def receive(self, subscription):
        descriptor, events, code = ctypes.c_int(), ctypes.POINTER(EventList)(), self.TIMED_OUT
        self.check(self.lib.canopy_subscription_fd(subscription, ctypes.byref(descriptor)))
        while code == self.TIMED_OUT:
            wait_for_input(descriptor.value)
            code = self.lib.canopy_receive(subscription, ctypes.c_size_t(1), 0,
                                           ctypes.byref(events))
        self.check(code)
        event = events[0].items[0][0]
        text = {self.MESSAGE: ctypes.string_at(event.data, event.size).decode(),
                self.END: None}[event.kind]
        self.lib.canopy_events_free(events)
        return text

    @contextlib.contextmanager
    def join(self, group, options):
        subscription = ctypes.c_void_p()
        self.check(self.lib.canopy_subscribe(self.node, group.encode(), self.texts(options),
                                             DEADLINE_MS, ctypes.byref(subscription)))
        yield lambda: self.receive(subscription)
        self.lib.canopy_subscription_free(subscription)


class Python:
    def __init__(self, stack, daemon, mode):
        os.environ["CANOPY_LIBRARY"] = LIBRARY
        sys.path.insert(0, str(SOURCE / "src/python"))
        self.canopy = importlib.import_module("canopy_p2p")
        self.node = stack.enter_context(self.canopy.Node(**connection(daemon, mode)))

    def call(self, function, options, *arguments):
        try:
            return function(*arguments, **{name + "_" * (name == "from"): value
                                           for name, value in options.items() if name != "anycast"})
        except self.canopy.Error as error:
            raise Refused(str(error)) from error

    def create(self, group, options):
        self.call(self.node.create, options, group)

    def publish(self, group, text, options):
        self.call(self.node.publish, options, group, text)
        try:
            self.call(self.node.flush, {})
        finally:
            self.node.take_failures()

    @contextlib.contextmanager
    def join(self, group, options):
        def receive():
            with contextlib.suppress(self.canopy.Closed):
                return subscription.receive(DEADLINE_S).data.decode()

        with self.call(self.node.subscribe, options, group) as subscription:
            yield receive
