#!/usr/bin/python3
"""kubeadm's etcd static pod runs unchanged in the image's root, and a kube-apiserver on it accepts the Helm chart."""

import json
import ssl
import sys
import time
import urllib.request
from pathlib import Path

import yaml

from chart import render
from containers import Process, fetch, in_root, output, probe, require_root, unpacked_image
from dns_server import DnsServer
from support import check, main, run, wait_until

# Kubernetes does not advertise 127.0.0.1, so the namespace's loopback device gets a second address.
HOST = "192.0.2.1"
PKI = "/etc/kubernetes/pki"


class StaticPod:
    def __init__(self, tools, directory):
        self.directory, self.root = directory, unpacked_image(tools.build) / "bundle/rootfs"
        api = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        version = output(KUBE / "kubeadm", "version", "-o", "short").strip()
        Path(directory, "kubeadm.yaml").write_text(yaml.safe_dump_all([
            {**api, "kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": HOST},
             "nodeRegistration": {"name": "n1", "criSocket": "unix:///none"}},
            {**api, "kind": "ClusterConfiguration", "kubernetesVersion": version, "encryptionAlgorithm": "ECDSA-P256",
             "etcd": {"local": {"imageRepository": "registry.example/lockstep", "imageTag": "1.2.3"}}}]))
        for phase in ("certs all", "etcd local", "control-plane apiserver", "kubeconfig super-admin"):
            output(KUBE / "kubeadm", "--rootfs", directory, "init", "phase", *phase.split(), "--config", "/kubeadm.yaml")
        spec = self.spec("etcd")
        self.container, = spec["containers"]
        check(self.container["image"] == "registry.example/lockstep/etcd:1.2.3", self.container["image"])
        paths = {one["name"]: directory + one["hostPath"]["path"] for one in spec["volumes"]}
        self.mounts = {one["mountPath"]: paths[one["name"]] for one in self.container["volumeMounts"]}

    def spec(self, name):
        return yaml.safe_load(Path(self.directory, f"etc/kubernetes/manifests/{name}.yaml").read_text())["spec"]

    def inside(self, *command):
        return in_root(self.root, command or self.container["command"], self.mounts)

    def outside(self, flags):
        return [flag.replace("=/", f"={self.directory}/") for flag in flags]

    def etcdctl(self, *words):
        return self.inside("etcdctl", "--endpoints=https://127.0.0.1:2379", f"--cacert={PKI}/etcd/ca.crt",
                           f"--cert={PKI}/etcd/healthcheck-client.crt", f"--key={PKI}/etcd/healthcheck-client.key", *words)

    def await_probes(self):
        for kind in ("startup", "liveness", "readiness"):
            wait_until(f"the {kind} probe", lambda: probe(self.container, kind), 60)


def is_api_ready(directory):
    context = ssl.create_default_context(cafile=f"{directory}{PKI}/ca.crt")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        return opener.open(f"https://{HOST}:6443/readyz", timeout=10).status == 200
    except OSError:
        time.sleep(1)
        return False


def an_apiserver_on_the_static_pod_accepts_the_manifests(tools, directory):
    pod = StaticPod(tools, directory)
    kubectl = [KUBE / "kubectl", f"--kubeconfig={directory}/etc/kubernetes/super-admin.conf", f"--cache-dir={directory}/cache",
               "--namespace=shop", "--warnings-as-errors"]
    direct = {"no_proxy": "*", "NO_PROXY": "*"}
    namespace = {"apiVersion": "v1", "kind": "Namespace",
                 "metadata": {"name": "shop", "labels": {"pod-security.kubernetes.io/warn": "restricted"}}}
    with Process("etcd", directory, pod.inside()):
        pod.await_probes()
        flags = pod.outside(pod.spec("kube-apiserver")["containers"][0]["command"][1:])
        with Process("apiserver", directory, [KUBE / "kube-apiserver", *flags]):
            wait_until("kube-apiserver", lambda: is_api_ready(directory), 180)
            output(*kubectl, "create", "-f", "-", stdin=json.dumps(namespace), env=direct)
            output(*kubectl, "apply", "--validate=strict", "-f", "-", stdin=yaml.safe_dump_all(render({}).values()), env=direct)
        keys = output(*pod.etcdctl("get", "--prefix", "/registry/", "--keys-only"))
        for kind in ("statefulsets", "poddisruptionbudgets", "networkpolicies"):
            check(f"/registry/{kind}/shop/lockstep" in keys, "no " + kind)


def the_data_of_etcd_is_kept_and_moves_by_a_snapshot(tools, directory):
    pod = StaticPod(tools, directory)
    data = Path(pod.mounts["/var/lib/etcd"])
    flags = pod.container["command"][1:]

    def files():
        return {path: path.stat().st_mtime_ns for path in data.rglob("*")}

    # Debian's etcd is older than these two flags.
    with Process("old", directory, [ETCD, *pod.outside(flag for flag in flags if not flag.startswith(("--feature-gates", "--watch-")))]):
        wait_until("etcd", lambda: run(pod.etcdctl("put", "greeting", "hello")).returncode == 0, 60)
        output(*pod.etcdctl("snapshot", "save", "/var/lib/etcd/move.db"))
    before = files()
    done = run(pod.inside())
    check(done.returncode == 1 and "lockstep snapshot restore" in done.stderr and files() == before, done.stderr)
    old = data.rename(data.with_suffix(".old"))
    output(tools.lockstep, "snapshot", "restore", old / "move.db",
           *pod.outside(flag for flag in flags if flag.startswith(("--name", "--data-dir", "--initial-"))))
    with Process("new", directory, pod.inside()):
        pod.await_probes()
        check("hello" in output(*pod.etcdctl("get", "greeting")), "the key is lost")


require_root()
KUBE, ETCD = fetch("fetch_kubernetes.sh", sys.argv[1]), fetch("fetch_etcd.sh", sys.argv[1])
DNS = DnsServer()
output("ip", "address", "add", HOST + "/32", "dev", "lo")
main([an_apiserver_on_the_static_pod_accepts_the_manifests,
      the_data_of_etcd_is_kept_and_moves_by_a_snapshot])
