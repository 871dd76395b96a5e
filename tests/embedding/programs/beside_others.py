"""Uses a node with a gateway while other libraries of the process are in use too."""

import importlib.util
import multiprocessing
import ssl
import subprocess

import canopy_p2p as canopy

if importlib.util.find_spec("libtorrent"):
    session = importlib.import_module("libtorrent").session({
        "listen_interfaces": "127.0.0.1:0", "enable_dht": False, "dht_bootstrap_nodes": "",
        "enable_lsd": False, "enable_upnp": False, "enable_natpmp": False})
with canopy.Node(data="data") as first, canopy.Node(join=first.address) as second:
    first.open_gateway("127.0.0.1:0", allow_anonymous=True)
    messages = first.subscribe("g")
    ssl.create_default_context()
    assert "socket" not in subprocess.check_output("ls -l /proc/self/fd/ | grep -v ' [012] ->'",
                                                   shell=True, text=True)
    with multiprocessing.get_context("fork").Pool(2) as pool:
        assert pool.map(abs, [-1, -2]) == [1, 2]
    second.publish("g", "x")
    assert messages.receive(30).data == b"x"
print("ok")
