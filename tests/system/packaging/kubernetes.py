"""A real API server without nodes, and a stand-in that runs a StatefulSet's pods in Podman."""

import base64
import contextlib
import json
import os
import re
import shutil
import subprocess

from harness.paths import SOURCE
from harness.process import Process
from harness.waiting import wait_until
from support.debian import run

BIN = SOURCE / "build/deps/kubernetes/bin"
NETWORK = "pods"
ADMISSION = {
    "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration",
    "plugins": [{"name": "PodSecurity", "configuration": {
        "apiVersion": "pod-security.admission.config.k8s.io/v1",
        "kind": "PodSecurityConfiguration", "defaults": {"warn": "restricted"}}}]}


def install():
    if shutil.which("micromamba") and not BIN.exists():
        run("micromamba", "create", "--yes", "--prefix", BIN.parent, "--override-channels",
            "--channel", "conda-forge", "kubernetes-server=1.34", "kubernetes-client=1.34", "etcd")


@contextlib.contextmanager
def api_server(folder):
    """Yields a kubectl command for it, which takes warnings as errors."""
    key = folder / "accounts.key"
    run("openssl", "genrsa", "-out", key)
    (folder / "users").write_text("test,admin,1,system:masters\n")
    (folder / "admission").write_text(json.dumps(ADMISSION))
    kubectl = [f"{BIN}/kubectl", "--kubeconfig=/dev/null", "--server=https://127.0.0.1:6443",
               "--token=test", f"--certificate-authority={folder}/apiserver.crt",
               f"--cache-dir={folder}/cache", "--warnings-as-errors"]
    server = [BIN / "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
              f"--cert-dir={folder}", "--bind-address=127.0.0.1", "--advertise-address=10.96.0.1",
              "--service-cluster-ip-range=10.96.0.0/24", f"--token-auth-file={folder}/users",
              f"--admission-control-config-file={folder}/admission",
              f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
              "--service-account-issuer=test"]
    with (Process(folder / "etcd.log", [BIN / "etcd", "--data-dir", folder / "etcd"]),
          Process(folder / "api.log", server) as process):
        def is_ready():
            process.check_running()
            return subprocess.run([*kubectl, "get", "--raw", "/readyz"], capture_output=True,
                                  check=False).returncode == 0

        wait_until(is_ready, "the API server", 120)
        yield kubectl


def make_volume(path, group, files=(), mode=0):
    path.mkdir(parents=True)
    for name, encoded in dict(files).items():
        (path / name).write_bytes(base64.b64decode(encoded))
        (path / name).chmod(mode)
    for each in [path, *path.iterdir()]:
        os.chown(each, 0, group)
    path.chmod(0o2775)


def run_pod(objects, name, folder):
    """`objects` are those of the API server, by kind and name. Only cluster-wide names resolve."""
    (peers,) = objects["StatefulSet"].values()
    namespace, template = peers["metadata"]["namespace"], peers["spec"]["template"]
    pod = template["spec"]
    (container,) = pod["containers"]
    fields = {"metadata.name": name, "metadata.namespace": namespace}
    variables = {each["name"]: fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
                 for each in container["env"]}
    flags = [f"--env={key}={value}" for key, value in variables.items()]
    names = [f"{name}.{peers['spec']['serviceName']}"]
    names += [service for service, each in objects["Service"].items()
              if each["spec"]["selector"].items() <= template["metadata"]["labels"].items()]
    flags += [f"--network-alias={each}.{namespace}.svc" for each in names]
    secrets = {each["name"]: (objects["Secret"][secret["secretName"]]["data"],
                              secret["defaultMode"])
               for each in pod["volumes"] if (secret := each.get("secret"))}
    for mount in container["volumeMounts"]:
        path = folder / name / mount["name"]
        make_volume(path, pod["securityContext"]["fsGroup"], *secrets.get(mount["name"], ()))
        flags.append(f"-v={path}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}")
    run("podman", "run", "--detach", "--name", name, "--network", NETWORK, "--cap-drop=ALL",
        "--read-only", "--read-only-tmpfs=false", *flags, container["image"],
        *(re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], each)
          for each in container["args"]))
    return container
