#!/usr/bin/python3
"""A real kube-apiserver on the pods of the Helm chart keeps 144 MB of Secrets while all volumes are replaced as the guide says."""

import base64
import json
import random
import sys

from apiserver import HOST, api, apiserver
from containers import fetch, output, require_root
from dns_server import DnsServer
from pods import Pods
from support import check, main, wait_until

SECRETS = "/api/v1/namespaces/default/secrets"
SECRET_COUNT, SECRET_BYTES = 480, 300_000
KEYS = ["key-%02d" % number for number in range(24)]


def content(number):
    return base64.b64encode(random.Random(number).randbytes(SECRET_BYTES)).decode()


def urls(pods):
    return [f"http://{ip}:2379" for ip in pods.ips.values()]


def secrets_and_partitions_survive_new_volumes(tools, directory):
    with Pods(tools, directory, DNS, {"extraArgs": ["--memory-limit=2GiB"]}) as pods:
        pods.start(0, 1, 2)
        pods.await_ready()
        pods.execute("admin", "partitions", "create", *(f"--split-at={key}" for key in KEYS[1:]))
        for key in KEYS:
            pods.execute("ranges", "put", key, key.upper())
        with apiserver(KUBE, "before", directory, urls(pods)):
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
        with apiserver(KUBE, "after", directory, urls(pods)) as server:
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
