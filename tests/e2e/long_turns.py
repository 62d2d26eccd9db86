#!/usr/bin/env python3
"""Requests that cause much work do not hold a member's event loop."""

import contextlib
import http.client
import itertools
import json
import os
import sys

from large_results import encode, must, post, prefix, put
from operators import await_writes, running
from real_etcd import SOURCE, with_etcd
from support import Cluster, LoopTurns, check, main

sys.path.append(os.path.join(SOURCE, "bench"))
from raw_grpc import OK, SUCCESS, field, grpc_call, put_op  # noqa: E402

TXN_OP = 4


@contextlib.contextmanager
def responsive_node(tools, directory):
    # The election timeout also sets how long a request may take.
    with running(tools, 1, directory, extra=["--max-txn-ops=1024", "--election-timeout=30000"]) as (node,):
        yield node
        must(node, "kv/put", key=encode("last"))
        LoopTurns.check([node.log_path], cpu_ms_max=1000)


def fill(node, name, thousands, **more):
    for i in range(thousands):
        must(node, "kv/txn", success=[put("%s/%02d%03d" % (name, i, j), "v" * 100, **more) for j in range(1000)])


def delete_from(key):
    """Only a deletion without an end may overlap a put."""
    return {"request_delete_range": {"key": encode(key), "range_end": encode("\0")}}


def nested(transaction):
    return field(SUCCESS, field(TXN_OP, transaction))


def next_events(watch):
    while "events" not in (result := json.loads(watch.readline())["result"]):
        check(not result.get("canceled"), result)
    return result["events"]


def keys_change_twice_in_a_large_revision(tools, directory):
    with responsive_node(tools, directory) as node:
        fill(node, "many", 30)
        fill(node, "twice", 1)
        with post(node, "watch", create_request={**prefix("twice"), "prev_kv": True}) as watch:
            watch.readline()
            puts = [put("twice/00%03d" % i, "new") for i in range(1000)]
            must(node, "kv/txn", success=[{"request_delete_range": prefix("many")}, *puts, delete_from("twice")])
            previous = [event["prev_kv"]["value"] for event in next_events(watch)]
            check(previous == [encode("v" * 100)] * 2000, "prev_kv is not the version before the transaction")


def many_watchers_meet_a_large_revision(tools, directory):
    with responsive_node(tools, directory) as node:
        must(node, "lease/grant", ID=1, TTL=3600)
        fill(node, "k", 10, lease=1)
        requests = [{**prefix("k"), "filters": ["NODELETE"]}] * 20_000 + [prefix("k")] * 2
        with contextlib.closing(http.client.HTTPConnection(node.client, timeout=120)) as connection:
            connection.request("POST", "/v3/watch", "".join(json.dumps({"create_request": one}) for one in requests))
            watch = connection.getresponse()
            check(all(b"created" in watch.readline() for _ in requests), "a watch was not created")
            must(node, "lease/revoke", ID=1)
            check([len(next_events(watch)) for _ in range(2)] == [10_000] * 2, "events are missing")


def transactions_nest_deeply(tools, directory):
    with responsive_node(tools, directory) as node:
        transaction = b"".join(nested(b"".join(put_op(b"n/%x" % (i * 200 + j), b"") for j in range(200))) for i in range(90))
        for level in range(40):
            transaction = nested(transaction) + put_op(b"n/level%d" % level, b"")
        headers = grpc_call(node.client, "KV/Txn", transaction)
        check(OK in headers, headers)
        every_key = {**prefix("n"), "target": "VERSION", "version": 1}
        newest = {"request_range": {**prefix("n"), "sort_target": "MOD", "sort_order": "DESCEND", "limit": 1}}
        answer = must(node, "kv/txn", compare=[every_key] * 10, success=[newest] * 3)
        check([one["response_range"]["count"] for one in answer["responses"]] == ["18040"] * 3, "keys are missing")


@with_etcd
def prev_kv_of_repeated_changes_is_etcds(tools, directory):
    def history(node):
        events = []
        orders = ("pd", "dp", "dpd")
        for number, (before, order) in enumerate(itertools.product(("", "p", "pd", "p" * 8, "pdp"), orders)):
            key = "z%02d" % number
            steps = {"p": put(key, order), "d": delete_from(key)}
            for step in before:
                must(node, "kv/txn", success=[steps[step]])
            with post(node, "watch", create_request={"key": encode(key), "prev_kv": True}) as watch:
                watch.readline()
                must(node, "kv/txn", success=[steps[step] for step in order])
                events.append([(one.get("type"), one.get("prev_kv", {}).get("version")) for one in next_events(watch)])
        return events

    os.mkdir(directory + "/etcd")
    with Cluster([tools.etcd], 1, directory + "/etcd") as etcd, running(tools, 1, directory) as (node,):
        etcd.start()
        await_writes(tools, etcd.nodes)
        theirs, ours = history(etcd.nodes[0]), history(node)
        check(ours == theirs, "etcd: %s; Lockstep: %s" % (theirs, ours))


if __name__ == "__main__":
    main([keys_change_twice_in_a_large_revision, many_watchers_meet_a_large_revision, transactions_nest_deeply,
          prev_kv_of_repeated_changes_is_etcds])
