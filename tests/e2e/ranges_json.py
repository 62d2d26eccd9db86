#!/usr/bin/env python3
"""The JSON routes of the partitions, as a client without a package calls them."""

import contextlib
import http.client
import json

from partitions import running
from support import check, main

A, Z, ONE = "YQ==", "eg==", "MQ=="
WRITES = [{"op": "ADD", "key": A, "value": ONE}, {"key": Z, "value": ONE}]


class Routes:
    def __init__(self, node):
        self.node = node
        self.headers = {}

    def post(self, path, request):
        with contextlib.closing(http.client.HTTPConnection(self.node.client, timeout=30)) as connection:
            connection.request("POST", "/v3/" + path, json.dumps(request), self.headers)
            response = connection.getresponse()
            return response.status, [json.loads(line) for line in response.read().splitlines()]

    def ok(self, method, **request):
        status, lines = self.post("ranges/" + method, request)
        check(status == 200, lines)
        return lines if method == "scan" else lines[0]

    def commit_fails(self, http_status, name, text, **request):
        status, (error,) = self.post("ranges/commit", request)
        check((status, error["status"], error["nothing_happened"]) == (http_status, name, True) and text in error["message"], error)


def routes_serve_transactions(tools, directory):
    with running(tools, directory) as cluster:
        routes = Routes(cluster.nodes[0])
        routes.commit_fails(412, "FAILED_PRECONDITION", '"a"', writes=[{"key": A, "value": Z}, *WRITES])
        cluster.ok("admin", "partitions", "split", "m")
        first, second = routes.ok("begin"), routes.ok("begin")
        stamp = routes.ok("commit", **first, writes=WRITES)["stamp"]
        check(routes.ok("commit", **first, writes=WRITES)["stamp"] == stamp, "one id committed twice")
        rows = [{"key": key, "value": ONE, "stamp": stamp} for key in (A, Z)]
        check([row for line in routes.ok("scan", page_bytes=1) for row in line["result"].get("rows", [])] == rows, "the scan")
        routes.commit_fails(400, "INVALID_ARGUMENT", "read_key", **second, read_key=[A], writes=WRITES)
        routes.commit_fails(400, "INVALID_ARGUMENT", "op", writes=[{"op": "INCREMENT", "key": A}])
        routes.commit_fails(409, "ABORTED", '"a"', **second, read_keys=[A], writes=WRITES)
        outcomes = [routes.ok("outcome", transaction_id=begun["transaction_id"], key=Z) for begun in (first, second)]
        check(outcomes == [{"outcome": "COMMITTED", "stamp": stamp}, {"outcome": "NEVER"}], outcomes)
        cluster.ok("admin", "config", "set", "partitions/quota-bytes", "1")
        routes.commit_fails(429, "RESOURCE_EXHAUSTED", "space exceeded", writes=WRITES)
        cluster.ok("admin", "config", "set", "partitions/quota-bytes", "0")

        for line in ("user add root:secret", "user grant-role root root", "auth enable"):
            cluster.ok(*line.split())
        for method in ("begin", "read", "scan", "commit", "outcome"):
            status, lines = routes.post("ranges/" + method, {})
            check(status == 400 and "user name is empty" in str(lines), lines)
        routes.headers["Authorization"] = routes.post("auth/authenticate", {"name": "root", "password": "secret"})[1][0]["token"]
        check(routes.ok("read", keys=[A, Z])["rows"] == rows, "a refused commit has written")


if __name__ == "__main__":
    main([routes_serve_transactions])
