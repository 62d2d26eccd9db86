#!/usr/bin/python3
"""Large responses arrive whole and in bounded memory, and slow clients delay no small read."""

import contextlib
import http.client
import json
import os
from concurrent.futures import ThreadPoolExecutor

import transports
from docs_sync import Hub
from hub_openapi import Api
from large_results import call, check_peak, encode, must, post, prefix
from support import Cluster, check, main, run, wait_until

LIMIT_MIB = 352  # the minimum for two shards
VALUE = encode(os.urandom(1_000_000))
KEYS = [encode("big/%02d" % i) for i in range(24)]


@contextlib.contextmanager
def serving(tools, directory, *flags, shards=1):
    with Cluster([tools.lockstep, "serve"], 1, directory, extra=[f"--memory-limit={LIMIT_MIB}MiB", "--bcrypt-cost=4", *flags]) as cluster:
        if shards > 1:
            cluster.set_shards(shards)
        cluster.start()
        tools.await_leader(cluster.nodes)
        yield cluster.nodes[0]


def cli(tools, node, words):
    done = run([tools.lockstep, *words.split(), "--endpoints", node.client])
    check(done.returncode == 0, done.stderr)
    return done.stdout


def fill(node):
    for key in KEYS:
        must(node, "kv/put", key=key, value=VALUE)


def check_page(page, keys):
    check([(one["key"], one["value"]) for one in page.get("kvs", [])] == [(key, VALUE) for key in keys], "wrong keys: %.200s" % page)
    check(int(page["count"]) == len(KEYS) and page.get("more", False) == (len(keys) < len(KEYS)), "wrong count or more")


def read_at_once(address, path, body, clients, headers=()):
    """Sends all requests before it reads a response. Returns the sizes of those that succeed; the rest must be told to retry."""
    connections = [http.client.HTTPConnection(address, timeout=120) for _ in range(clients)]
    for one in connections:
        one.request("POST", path, json.dumps(body), dict(headers))

    def size(connection):
        with contextlib.closing(connection), connection.getresponse() as response:
            if response.status != 200:
                check(response.status in (429, 503), response.read())
                return 0
            return sum(map(len, iter(lambda: response.read(1 << 20), b"")))
    with ThreadPoolExecutor(clients) as pool:
        return list(filter(None, pool.map(size, connections)))


def a_page_may_exceed_the_memory_for_one_response(tools, directory):
    """With an audit log, a client thread serves the ranges and forwards the transactions."""
    with serving(tools, directory, "--client-threads=1", "--audit-log", shards=2) as node:
        fill(node)
        check_page(json.loads(cli(tools, node, "get big/ --prefix --limit 10000 -w json --command-timeout 60s")), KEYS)
        check_page(must(node, "kv/range", sort_order="DESCEND", **prefix("big")), KEYS[::-1])
        txn = {"success": [{"request_txn": {"success": [{"request_range": {"limit": 5, **prefix("big")}}]}}]}
        for transport in (transports.grpc, transports.json_http1, transports.json_http2):
            answer = transport(node.client, "etcdserverpb.KV/Txn", txn)
            check_page(answer.body["responses"][0]["response_txn"]["responses"][0]["response_range"], KEYS[:5])


def slow_lists_delay_nothing_and_keep_their_revision(tools, directory):
    with serving(tools, directory) as node:
        fill(node)
        lists = [post(node, "kv/range", **prefix("big")) for _ in range(12)]
        check({one.status for one in lists} == {200}, "a list is refused")
        check(must(node, "kv/range", key=KEYS[0])["kvs"][0]["value"] == VALUE, "a read of one key fails")
        must(node, "kv/compaction", revision=must(node, "kv/deleterange", **prefix("big"))["header"]["revision"], physical=True)
        check_page(json.load(lists[-1]), KEYS)
        check_peak(node, LIMIT_MIB)
        check(node.terminate() == 0, "the node does not stop cleanly")
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            check_page(json.load(lists[0]), KEYS)


def partition_reads_stay_within_the_limit(tools, directory):
    with serving(tools, directory) as node:
        cli(tools, node, "admin partitions create --split-at big/08")
        for key in KEYS[:15]:
            check("stamp" in call(node, "ranges/commit", writes=[{"key": key, "value": VALUE}]), "a commit fails")
        sizes = read_at_once(node.client, "/v3/ranges/read", {"keys": KEYS[:15]}, 30)
        check(sizes and min(sizes) > 15 * len(VALUE), "sizes: %s" % sizes)
        check_peak(node, LIMIT_MIB)


def hub_pages_stay_within_the_limit(tools, directory):
    with Hub(tools, 1, directory) as hub:
        node, = hub.nodes
        node.command.append("--memory-limit=256MiB")
        hub.start()
        wait_until("a leader", hub.leader)
        api = Api(hub)
        for i in range(4):
            api.ok("put", coll="c", doc={"_id": i, "text": VALUE[:950_000]})
        headers = {"Authorization": "Bearer " + api.token, "Content-Type": "application/json"}
        sizes = read_at_once(node.client, "/v1/find", {"coll": "c", "filter": {}}, 100, headers)
        check(sizes and min(sizes) > 4 * 950_000, "sizes: %s" % sizes)
        check_peak(node, 256)


def errors_show_no_foreign_keys(tools, directory):
    with Cluster(tools.serve, 2, directory, extra=["--bcrypt-cost=4"]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node, other = cluster.nodes
        for words in ("admin partitions create --split-at clinic/ann", "ranges put shop/x 1", "user add root:pw", "user add shop:pw",
                      "role add shop", "role grant-permission shop read --prefix lockstep:partitions/shop/",
                      "user grant-role shop shop", "auth enable"):
            cli(tools, node, words)
        tokens = {user: must(node, "auth/authenticate", name=user, password="pw")["token"] for user in ("shop", "root")}
        other.kill()

        def error_for(user):
            with contextlib.closing(http.client.HTTPConnection(node.client, timeout=60)) as connection:
                headers = {"Authorization": tokens[user], "Grpc-Timeout": "500m"}
                connection.request("POST", "/v3/ranges/read", json.dumps({"keys": [encode("shop/x")]}), headers)
                text = json.load(connection.getresponse()).get("message", "")
            return text.startswith("partition") and text
        check("clinic" not in wait_until("the user's error", lambda: error_for("shop")), "a user sees a foreign key")
        check("clinic/ann" in wait_until("root's error", lambda: error_for("root")), "root does not see the bounds")


if __name__ == "__main__":
    main([a_page_may_exceed_the_memory_for_one_response, slow_lists_delay_nothing_and_keep_their_revision,
          partition_reads_stay_within_the_limit, hub_pages_stay_within_the_limit, errors_show_no_foreign_keys])
