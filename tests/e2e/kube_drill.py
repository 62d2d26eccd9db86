#!/usr/bin/python3
"""A real kube-apiserver under load moves from etcd, has a deletion undone, and loses all members. Each write is accounted for."""

import contextlib
import http.client
import itertools
import json
import shutil
import sys
import time

from apiserver import HOST, api, apiserver
from archiving import archiving, instant
from backup_schedules import make_target
from containers import fetch, output, require_root
from etcd_standby import start_etcd, urls_of
from log_archive import repeating
from namespaces import enter_namespace
from peer_proxy import Proxy
from ports import free_ports
from real_etcd import with_etcd
from standby import await_current, promote, region
from support import check, main, wait_until

LOSS_SECONDS_MAX = 2


def config_maps(namespace):
    return f"/api/v1/namespaces/{namespace}/configmaps"


class Kubernetes:
    """The API server's clients. `balancer` stands for the address of its store."""

    def __init__(self, directory, store):
        self.directory, self.numbers = directory, itertools.count()
        self.acknowledged = {}  # when, by name
        port, = free_ports(1)
        self.url, self.balancer = f"http://127.0.0.1:{port}", Proxy(port, None, 0)
        self.send_to(store)
        self.balancer.start()

    def send_to(self, cluster):
        host, port = cluster.nodes[0].client.split(":")
        self.balancer.target = (host, int(port))

    def create(self, namespace, name):
        with contextlib.suppress(OSError, http.client.HTTPException):
            return api(self.directory, "POST", config_maps(namespace), {"metadata": {"name": name}, "data": {"name": name}})[0] == 201
        return False

    def write(self):
        name = f"m{next(self.numbers)}"
        if self.create("default", name):
            self.acknowledged[name] = time.monotonic()
        time.sleep(0.02)

    def await_writes(self, since):
        """Returns how long after `since` the first write was acknowledged."""
        def later():
            return [when for when in list(self.acknowledged.values()) if when > since]

        wait_until("writes", lambda: len(later()) > 200, 120)
        return min(later()) - since

    def names(self, namespace, query=""):
        status, body = api(self.directory, "GET", config_maps(namespace) + query)
        items = json.loads(body)["items"] if status == 200 else []
        return {one["metadata"]["name"] for one in items if one["data"].get("name") == one["metadata"]["name"]}

    def await_cached(self, namespace, names):
        """Only the watch cache answers this list."""
        wait_until("the API server's cache", lambda: self.names(namespace, "?resourceVersion=0") >= names, 120)


def undo_a_deletion(tools, kube, cluster, shop):
    before = instant()
    check(api(kube.directory, "DELETE", config_maps("shop"))[0] == 200 and not kube.names("shop"), "the mistake")
    output(tools.lockstep, "undo", "--prefix", "/registry/configmaps/shop/", "--since", before, "--yes", "--endpoints", cluster.endpoints())
    check(kube.names("shop") == shop, "the undo")
    kube.await_cached("shop", shop)


@with_etcd
def every_acknowledged_write_is_accounted_for(tools, directory):
    target, tools.client_flags = make_target(directory), []
    with region([tools.etcd], 1, directory, "etcd", []) as etcd, \
            region(tools.serve, 3, directory, "east", ["--standby-of", urls_of(etcd), *archiving(target)]) as east, \
            region(tools.serve, 3, directory, "west", ["--standby-of", str(target), *archiving(target)]) as west:
        start_etcd(etcd)
        kube, shop = Kubernetes(directory, etcd), {f"s{number}" for number in range(50)}
        with apiserver(KUBE, "apiserver", directory, [kube.url]), repeating(kube.write):
            check(api(directory, "POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})[0] == 201, "the namespace")
            check(all(kube.create("shop", name) for name in shop), "the shop's objects")
            east.start()
            await_current(tools, east.nodes)
            promote(tools, urls_of(etcd), east.nodes)
            moved = time.monotonic()
            kube.send_to(east)
            etcd.nodes[0].kill()
            resumed = kube.await_writes(moved)
            names = set(kube.acknowledged)
            check(kube.names("default") >= names, "the move has lost a write")
            kube.await_cached("default", names)

            undo_a_deletion(tools, kube, east, shop)
            west.start()
            await_current(tools, west.nodes)
            kube.await_writes(time.monotonic())
            for node in east.nodes:
                node.process.kill()
            lost_at = time.monotonic()
            for node in east.nodes:
                node.kill()
                shutil.rmtree(node.data_dir)
            promote(tools, target, west.nodes, "--force")
            kube.send_to(west)
            recovered = kube.await_writes(lost_at + 0.2) + 0.2

            acknowledged = dict(kube.acknowledged)
            lost = set(acknowledged) - kube.names("default")
            ages = [lost_at - acknowledged[name] for name in lost]
            check(all(-0.2 < age < LOSS_SECONDS_MAX for age in ages), f"writes were lost that had these ages: {sorted(ages)}")
            check(kube.names("shop") == shop, "the undone objects")
            kube.await_cached("default", set(acknowledged) - lost)
            wait_until("a cache without the lost writes", lambda: not kube.names("default", "?resourceVersion=0") & lost, 120)
            print(f"{len(acknowledged)} writes; the move lost none, and writes resumed {resumed:.1f} s after it; the loss of all members "
                  f"lost {len(lost)} of the last {max(ages, default=0):.1f} s, and writes resumed after {recovered:.1f} s")
        kube.balancer.over.set()


require_root()
KUBE = fetch("fetch_kubernetes.sh", sys.argv[1])
fetch("fetch_etcd.sh", sys.argv[1])
enter_namespace("--net", "ip link set lo up")
output("ip", "link", "set", "lo", "up")
output("ip", "address", "add", HOST + "/32", "dev", "lo")
main([every_acknowledged_write_is_accounted_for])
