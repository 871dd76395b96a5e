"""Podman with a store and networks of its own, inside the namespaces of network.enter()."""

import json
import os
import resource

from support.debian import run

IMAGE = "localhost/canopy"
# The manual is written for Docker.
DOCKER = ('docker() { if [ "$1" = compose ]; then shift; podman-compose "$@"; '
          'else podman "$@"; fi; }\n')


def set_up(folder):
    """The settings also suit sandboxes that have no systemd and may not raise limits."""
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("mount", "-t", "tmpfs", "tmpfs", "/dev/shm")
    run("ip", "link", "set", "lo", "up")
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    (folder / "containers.conf").write_text(f"""
[containers]
default_ulimits = ["nofile={files}:{files}", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
""")
    (folder / "storage.conf").write_text(
        f'[storage]\ndriver = "vfs"\ngraphroot = "{folder}/store"\nrunroot = "/run/store"\n')
    os.environ.update(CONTAINERS_CONF=str(folder / "containers.conf"),
                      CONTAINERS_STORAGE_CONF=str(folder / "storage.conf"))


def containers():
    return run("podman", "ps", "--all", "--quiet").split()


def address_of(container):
    (network,) = json.loads(run("podman", "inspect", container))[0]["NetworkSettings"][
        "Networks"].values()
    return network["IPAddress"]


def remove_all():
    for container in containers():
        print(run("podman", "logs", "--tail", "12", container))
    run("podman", "rm", "--all", "--force", "--time", "0")
    run("podman", "volume", "rm", "--all")
