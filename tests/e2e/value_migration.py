#!/usr/bin/env python3
"""Large values are stored once: in a new cluster, and after a migration that crashes interrupt."""

import json
import os
import re
import urllib.request
from typing import Any

from backup import member_flags
from large_results import encode, must, post, prefix, put
from released_data import must_run
from support import Cluster, Tools, check, main, run, wait_until

OLD = ["--max-protocol-version", "6"]
KEYS = 320
VALUE_BYTES = 100_000


def gauge(address: str, name: str) -> float:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/metrics", timeout=20) as page:
        found = re.search(rf"^lockstep_{name} (\S+)", page.read().decode(), re.MULTILINE)
    return float(found[1]) if found else float("nan")


def await_migration(address: str) -> None:
    wait_until("the migration", lambda: gauge(address, "machine_version") == 2 and gauge(address, "kv_migrating_values") == 0, 60)


def check_values(node: Any, values: dict[str, bytes]) -> None:
    rows = must(node, "kv/range", **prefix("k"))["kvs"]
    check([row["value"] for row in rows] == [encode(value) for value in values.values()], f"{node.name} has other values")


def crash_during_migration(tools: Tools, cluster: Cluster) -> None:
    finish = [tools.lockstep, "upgrade", "finish", "--endpoints", cluster.endpoints()]
    wait_until("the end of the upgrade", lambda: run(finish).returncode == 0)
    print("migrating at the crash:", [gauge(node.client, "kv_migrating_values") for node in cluster.nodes])
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    tools.await_leader(cluster.nodes)


def old_values_migrate(tools: Tools, directory: str) -> None:
    values = {f"k/{i:03}": os.urandom(VALUE_BYTES) for i in range(KEYS)}
    once = 1.25 * KEYS * VALUE_BYTES
    with Cluster(tools.serve, 3, directory) as cluster:
        first, _, old = cluster.nodes
        old.command += OLD
        tools.start_mixed(cluster.nodes, old)
        for key, value in values.items():
            must(first, "kv/txn", success=[put(key, value)])
        check(gauge(first.client, "machine_version") == 1 and gauge(first.client, "store_bytes") > once, "an old member was ignored")
        before = must(first, "maintenance/hashkv")["hash"]
        old.terminate()
        del old.command[-len(OLD):]
        old.start()
        crash_during_migration(tools, cluster)
        for node in cluster.nodes:
            check_values(node, values)
            await_migration(node.client)
            check(must(node, "maintenance/hashkv")["hash"] == before, f"the hash of {node.name} has changed")
        with post(first, "watch", create_request={"key": encode("k/000"), "prev_kv": True}) as watch:
            watch.readline()
            deleted, = must(first, "kv/deleterange", key=encode("k/000"), prev_kv=True)["prev_kvs"]
            event, = json.loads(watch.readline())["result"]["events"]
        check(deleted["value"] == event["prev_kv"]["value"] == encode(values.pop("k/000")), "a wrong previous value")
        must_run(tools, "defrag", "--endpoints", first.client)
        wait_until("a smaller store", lambda: gauge(first.client, "store_bytes") < once)
        must_run(tools, "backup", "create", directory + "/backup", "--endpoints", cluster.endpoints())
        check(os.path.getsize(directory + "/backup") < once, "the backup has values twice")
    os.mkdir(directory + "/restored")
    with Cluster(tools.serve, 1, directory + "/restored") as cluster:
        must_run(tools, "backup", "restore", directory + "/backup", *member_flags(cluster.nodes[0]))
        cluster.start()
        tools.await_leader(cluster.nodes)
        check_values(cluster.nodes[0], values)


def a_crash_does_not_undo_the_agreement(tools: Tools, directory: str) -> None:
    with Cluster(tools.serve, 1, directory) as cluster:
        node, = cluster.nodes
        cluster.start()
        tools.await_leader(cluster.nodes)
        await_migration(node.client)
        node.kill()
        refused = run(node.command + OLD)
        check(refused.returncode != 0 and "newer program" in refused.stderr, refused.stderr)
        node.start()
        tools.await_leader(cluster.nodes)


def new_keyspaces_need_no_command(tools: Tools, directory: str) -> None:
    with Cluster(tools.serve, 1, directory) as cluster:
        node, = cluster.nodes
        # On an address of its own, the keyspace's port is free too.
        host, port = "127.81.48.1", 12379
        node.command = [word.replace(node.client, f"{host}:{port}") for word in node.command]
        node.client = f"{host}:{port}"
        cluster.start()
        tools.await_leader(cluster.nodes)
        await_migration(node.client)
        must_run(tools, "admin", "keyspace", "create", "events", "--port-offset", "100", "--endpoints", node.client)
        must_run(tools, "put", "key", "value", "--endpoints", f"{host}:{port + 100}")
        await_migration(f"{host}:{port + 100}")


if __name__ == "__main__":
    main([old_values_migrate, a_crash_does_not_undo_the_agreement, new_keyspaces_need_no_command])
