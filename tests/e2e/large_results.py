#!/usr/bin/env python3
"""Small requests with huge answers or huge effects cost little memory, and the quota counts a value once."""

import base64
import http.client
import json
import os

from support import Cluster, check, main, wait_until

MIB = 1 << 20


def encode(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


def post(node, path, **body):
    connection = http.client.HTTPConnection(node.client, timeout=120)
    connection.request("POST", "/v3/" + path, json.dumps(body), {"Connection": "close"})
    return connection.getresponse()


def call(node, path, **body):
    with post(node, path, **body) as response:
        return json.load(response)


def must(node, path, **body):
    answer = call(node, path, **body)
    check("header" in answer, "%s: %s" % (path, answer))
    return answer


def prefix(text):
    return {"key": encode(text + "/"), "range_end": encode(text + "0")}


def put(key, value="", **more):
    return {"request_put": {"key": encode(key), "value": encode(value), **more}}


def fill_for_huge_answer(node):
    """Returns operations that read 110 times 20 MiB."""
    for i in range(20):
        must(node, "kv/txn", success=[put("large/%d" % i, "x" * MIB)])
    return [{"request_range": prefix("large")}] * 110


def check_peak(node, mib):
    if node.resident_bytes("VmSize") > 1 << 40:
        return  # A sanitizer has mapped its shadow memory, and keeps what is freed.
    peak = node.resident_bytes("VmHWM") // MIB
    check(peak < mib, "%s took %d MiB" % (node.name, peak))


def a_huge_answer_is_refused_before_its_write(tools, directory):
    with Cluster(tools.serve, 3, directory, extra=["--max-response-bytes", str(50 * MIB)]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        first = cluster.nodes[0]
        ranges = fill_for_huge_answer(first)
        nested = [{"request_txn": {"success": ranges[:2]}}] * 55
        for operations in (ranges, ranges + [put("after", "1")], [put("before", "2")] + nested):
            answer = call(first, "kv/txn", success=operations)
            check("--max-response-bytes" in answer.get("message", ""), str(answer)[:200])
        deleted = must(first, "kv/deleterange", prev_kv=True, **prefix("large"))
        check([one["value"] for one in deleted["prev_kvs"]] == [encode("x" * MIB)] * 20, "an answer within the limit is not whole")
        for _ in range(2):
            for node in cluster.nodes:
                check("kvs" not in must(node, "kv/range", key=encode("a"), range_end=encode("c")), node.name + " has a refused write")
                check_peak(node, 400)
            first.kill()
            first.start()
            tools.await_leader(cluster.nodes)


def answers_that_nobody_reads_do_not_pile_up(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--max-response-bytes", str(25 * MIB)]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        body = json.dumps({"success": fill_for_huge_answer(node)[:1]})
        connections = [http.client.HTTPConnection(node.client, timeout=120) for _ in range(20)]
        for connection in connections:
            connection.request("POST", "/v3/kv/txn", body)
        codes = {connection.getresponse().status for connection in connections}
        check(200 in codes and codes <= {200, 429}, "status codes: %s" % codes)
        check_peak(node, 400)


def a_huge_deletion_is_one_revision(tools, directory):
    """Long keys make it as large as the deletion of some 400,000 ordinary ones."""
    keys = ["gone/%05d" % i + "k" * 4000 for i in range(12_800)]
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        must(node, "lease/grant", ID=7, TTL=3600)
        for at in range(0, len(keys), 128):
            before = int(must(node, "kv/txn", success=[put(key, lease=7) for key in keys[at:at + 128]])["header"]["revision"])
        watch = post(node, "watch", create_request={"key": encode(keys[5000]), "range_end": encode(keys[8000])})
        check(json.loads(watch.readline())["result"]["created"], "no watch")
        # On a slow machine the answer is a timeout, and the deletion goes on.
        call(node, "lease/revoke", ID=7)
        events = [(one["kv"]["key"], int(one["kv"]["mod_revision"])) for one in json.loads(watch.readline())["result"]["events"]]
        check(events == [(encode(key), before + 1) for key in keys[5000:8000]], "the watch got other events: %d" % len(events))
        check_peak(node, 400)
        node.kill()
        node.start()
        tools.await_leader(cluster.nodes)
        counts = [must(node, "kv/range", count_only=True, revision=at, **prefix("gone")).get("count") for at in (before, before + 1)]
        check(counts == [str(len(keys)), None], "keys before and after: %s" % counts)


def values_may_fill_the_quota(tools, directory):
    quota, size = 16 * MIB, 64 * 1024
    with Cluster(tools.serve, 1, directory, extra=["--quota-backend-bytes", str(quota)]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        live = quota // size * 3 // 4
        for i in range(4 * live):
            revision = must(node, "kv/txn", success=[put("k/%d" % (i % live), os.urandom(size))])["header"]["revision"]
            if i % 32 == 31:
                must(node, "kv/compaction", revision=revision)
        wait_until("a size below the quota", lambda: int(must(node, "maintenance/status")["dbSize"]) < quota)
        while "header" in (answer := call(node, "kv/txn", success=[put("k/%d" % live, os.urandom(size))])):
            live += 1
            check(live * size < 1.1 * quota, "the quota stops nothing")
        check("database space exceeded" in answer["message"] and live * size > 0.95 * quota, "after %d values: %s" % (live, answer))


if __name__ == "__main__":
    main([a_huge_answer_is_refused_before_its_write, answers_that_nobody_reads_do_not_pile_up,
          a_huge_deletion_is_one_revision, values_may_fill_the_quota])
