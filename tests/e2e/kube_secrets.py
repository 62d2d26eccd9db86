#!/usr/bin/python3
"""A real kube-apiserver on packaging/kubernetes keeps 144 MB of Secrets while all volumes are replaced as the guide says."""

import base64
import contextlib
import http.client
import json
import random
import ssl
import sys
import time
from pathlib import Path

from containers import Process, fetch, output, require_root
from dns_server import DnsServer
from pods import Pods
from support import check, main, wait_until

# Kubernetes does not advertise 127.0.0.1, so the namespace's loopback device gets a second address.
HOST = "192.0.2.1"
SECRETS = "/api/v1/namespaces/default/secrets"
SECRET_COUNT, SECRET_BYTES = 480, 300_000
KEYS = ["key-%02d" % number for number in range(24)]


def content(number):
    return base64.b64encode(random.Random(number).randbytes(SECRET_BYTES)).decode()


def api(directory, method, path, body=None):
    context = ssl.create_default_context(cafile=directory + "/certs/apiserver.crt")
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 6443, timeout=120, context=context)) as connection:
        connection.request(method, path, body and json.dumps(body), {"Authorization": "Bearer test", "Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read()


def is_ready(directory):
    with contextlib.suppress(OSError):
        if all(api(directory, "GET", path)[0] == 200 for path in ("/readyz", "/api/v1/namespaces/default")):
            return True
    time.sleep(1)
    return False


@contextlib.contextmanager
def apiserver(name, directory, pods):
    key = directory + "/accounts.key"
    output("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key)
    Path(directory, "tokens.csv").write_text("test,admin,1,system:masters\n")
    flags = ["--etcd-servers=" + ",".join(f"http://{ip}:2379" for ip in pods.ips.values()), f"--cert-dir={directory}/certs",
             "--bind-address=127.0.0.1", "--secure-port=6443", "--advertise-address=" + HOST, f"--token-auth-file={directory}/tokens.csv",
             "--service-account-issuer=test", "--service-account-key-file=" + key, "--service-account-signing-key-file=" + key,
             "--service-cluster-ip-range=192.0.2.128/25"]
    with Process(name, directory, [KUBE / "kube-apiserver", *flags]) as process:
        wait_until("kube-apiserver", lambda: is_ready(directory), 240)
        yield process


def secrets_and_partitions_survive_new_volumes(tools, directory):
    with Pods(tools, directory, DNS) as pods:
        pods.spec["containers"][0]["command"].append("--memory-limit=2GiB")
        pods.start(0, 1, 2)
        pods.await_ready()
        pods.execute("admin", "partitions", "create", *(f"--split-at={key}" for key in KEYS[1:]))
        for key in KEYS:
            pods.execute("ranges", "put", key, key.upper())
        with apiserver("before", directory, pods):
            for number in range(SECRET_COUNT):
                status, body = api(directory, "POST", SECRETS, {"metadata": {"name": f"s{number}"}, "data": {"v": content(number)}})
                check(status == 201, body[:500])
        for ordinal in (0, 1, 2):
            pods.execute("member", "check", f"lockstep-{ordinal}", "--wait")
            pods.stop(ordinal)
            pods.delete_volumes(ordinal)
            pods.start(ordinal)
            wait_until(f"lockstep-{ordinal} is ready", lambda: pods.probe(ordinal, "readiness"), 240)
            pods.execute("member", "check", "--wait")
        with apiserver("after", directory, pods) as server:
            # Only the API server's cache answers this list.
            status, body = api(directory, "GET", SECRETS + "?resourceVersion=0")
            check(status == 200, body[:500])
            found = {one["metadata"]["name"]: one["data"]["v"] for one in json.loads(body)["items"]}
            check(found == {f"s{number}": content(number) for number in range(SECRET_COUNT)}, f"{len(found)} Secrets, or other contents")
            check("ResourceExhausted" not in server.log(), "a member refused the API server's list")
        check(pods.execute("ranges", "scan") == "".join(f"{key}\n{key.upper()}\n" for key in KEYS), "partitioned keys are lost")
        peak = max(pod.resident_bytes("VmHWM") for pod in pods.running.values())
        print(f"{len(found)} Secrets and {len(KEYS)} partitioned keys; the largest member took {peak >> 20} MiB")
        check(peak < 2 << 30, "a member exceeded its memory limit")


require_root()
KUBE = fetch("fetch_kubernetes.sh", sys.argv[1])
DNS = DnsServer()
output("ip", "address", "add", HOST + "/32", "dev", "lo")
main([secrets_and_partitions_survive_new_volumes])
