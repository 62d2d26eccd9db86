#!/usr/bin/python3
"""gRPC's health service by name, while a quorum comes and goes."""

import concurrent.futures
import struct

from any_service import admin, start
from support import Cluster, check, main, wait_until
from transports import Http2

SERVING, NOT_SERVING, SERVICE_UNKNOWN = 1, 2, 3


def ask(node, method, service, on_status):
    """Passes the statuses so far to `on_status` until it returns true. Returns them, or the code of the error."""
    def statuses(data):
        return list(data[6::7])
    request = b"\n" + bytes([len(service)]) + service.encode()
    with Http2(node.client) as connection:
        said, data = connection.post("/grpc.health.v1.Health/" + method, [("content-type", "application/grpc")],
                                     struct.pack(">?I", False, len(request)) + request, lambda data: on_status(statuses(data)))
    return statuses(data) or "code " + said["grpc-status"]


def health(node, *services):
    return [ask(node, "Check", service, bool) for service in services]


def named_services_follow_readiness(tools, directory):
    extra = ["--election-timeout=500", "--client-threads=1"]
    with concurrent.futures.ThreadPoolExecutor() as pool, Cluster(tools.serve, 2, directory, extra=extra) as cluster:
        node, other = start(tools, cluster), cluster.nodes[1]
        for line in ("user add root:secret", "user grant-role root root", "auth enable"):
            admin(tools, [node], *line.split())
        names = ("", "liveness", "readiness", "etcdserverpb.KV", "v3lockpb.Lock")
        wait_until("SERVING", lambda: health(node, *names) == [[SERVING]] * 5)
        check(health(node, "etcdserverpb", "etcdserverpb.KV/Range", "/") == ["code 5"] * 3, "an unknown name is known")
        check(ask(node, "Watch", "other", bool) == [SERVICE_UNKNOWN], "a watch of an unknown name")
        seen = {}
        watch = pool.submit(ask, node, "Watch", "etcdserverpb.KV", lambda statuses: seen.update(all=statuses) or len(statuses) == 3)
        wait_until("the watch", lambda: seen.get("all"))
        other.kill()
        wait_until("NOT_SERVING", lambda: health(node, "readiness") == [[NOT_SERVING]], 30)
        check(health(node, "", "liveness") == [[SERVING]] * 2, "a restart would not bring the quorum back")
        wait_until("the watch notices", lambda: len(seen["all"]) > 1)
        other.start()
        check(watch.result(60) == [SERVING, NOT_SERVING, SERVING], seen)


main([named_services_follow_readiness])
