#!/usr/bin/env python3
"""A bank whose cluster grows from three nodes to six and shrinks again, while nodes are killed."""

import base64
import collections
import contextlib
import pathlib
import random
import time
from typing import Any, Callable

from bank_history import ACCOUNTS, Bank, Operation, encode, find_violation, post
from elastic_cluster import ElasticCluster
from support import Node, Tools, check, main, wait_until

BALLAST_BYTES = 128 << 10
SPLIT_BYTES = 1 << 20


def ballast(account: str) -> dict[str, str]:
    """An incompressible row after the account, so that splits by size separate the accounts."""
    return {"key": encode(account + "/ballast"), "value": base64.b64encode(random.Random(account).randbytes(BALLAST_BYTES)).decode()}


def stored_bytes(nodes: list[Node]) -> int:
    total = 0
    for node in nodes:
        for path in pathlib.Path(node.data_dir).glob("shard-*/state/**/*"):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size if path.suffix in (".sst", ".blob") else 0
    return total


def await_layout(cluster: ElasticCluster, what: str, holds: Callable[[Any], object]) -> None:
    def probe() -> object:
        time.sleep(0.1)
        return holds(cluster.layout())
    wait_until(what, probe, 60)


def is_changing(layout: Any) -> bool:
    return any(one["activity"] for one in layout["partitions"])


def crash(cluster: ElasticCluster, bank: Bank, node: Node) -> None:
    check(node.alive(), f"{node.name} has exited")
    node.kill()
    bank.await_transfers()
    node.start()
    cluster.tools.await_leader(cluster.nodes)


def split_by_size(cluster: ElasticCluster, bank: Bank) -> None:
    for account in ACCOUNTS:
        post(cluster.nodes[0], "commit", writes=[ballast(account)])
    cluster.configure(split_bytes=SPLIT_BYTES, cooldown_seconds=1)
    await_layout(cluster, "a split", lambda layout: is_changing(layout) or len(layout["partitions"]) > 2)
    crash(cluster, bank, cluster.oracle())
    count = len(cluster.await_rest()["partitions"])
    check(count >= len(ACCOUNTS) * BALLAST_BYTES // SPLIT_BYTES, f"only {count} partitions")


def grow(cluster: ElasticCluster, bank: Bank) -> None:
    cluster.ok("defrag", "--command-timeout", "60s")
    data = 3 * len(ACCOUNTS) * BALLAST_BYTES
    wait_until("the rows to be in files", lambda: stored_bytes(cluster.nodes) >= data)
    cluster.grow(6, voters=4)
    await_layout(cluster, "a move", is_changing)
    crash(cluster, bank, cluster.nodes[3])
    layout = cluster.await_rest()
    check(all(len(one["nodes"]) == 3 for one in layout["partitions"]), layout)
    counts = [one["replicas"] for one in layout["nodes"].values()]
    check(len(counts) == 6 and all(abs(count - len(layout["partitions"]) / 2) <= 1.5 for count in counts), f"replicas: {counts}")
    wait_until("the first nodes' disk space to return", lambda: stored_bytes(cluster.nodes[:3]) < 0.75 * data, 60)


def replace_and_return(cluster: ElasticCluster, bank: Bank) -> None:
    dead = cluster.nodes[1]
    cluster.configure(dead_after_seconds=2)
    dead.kill()
    await_layout(cluster, "the replacement", lambda layout: layout["nodes"][dead.name]["replicas"] == 0 and layout["is_at_rest"])
    cluster.configure(dead_after_seconds=600)
    bank.await_transfers()
    dead.start()
    await_layout(cluster, "the returned node to fill", lambda layout: layout["nodes"][dead.name]["replicas"] > 0)
    bank.audit(dead)


def shrink(cluster: ElasticCluster, bank: Bank) -> None:
    # One founder leaves too, so the data must survive on a node that joined and on one that was replaced.
    leaving = [cluster.nodes[index] for index in (5, 4, 0)]
    for node in leaving:
        cluster.ok("admin", "node", "drain", node.name, "--no-wait")
    await_layout(cluster, "a move", is_changing)
    crash(cluster, bank, leaving[0])
    cluster.configure(split_bytes=64 * SPLIT_BYTES)
    for node in leaving:
        cluster.ok("admin", "node", "drain", node.name)
        check(cluster.layout()["nodes"][node.name]["replicas"] == 0, f"{node.name} is not drained")
        cluster.remove(node)
    await_layout(cluster, "the merges", lambda layout: len(layout["partitions"]) == 1 and layout["is_at_rest"])
    check(cluster.layout()["partitions"][0]["nodes"] == {"n2", "n3", "n4"}, "the partition is not on the remaining nodes")
    bank.await_transfers()


def check_falsified_histories(history: list[Operation]) -> None:
    commit = [one for one in history if one.writes][20]
    read = next(one for one in history if len(one.reads) == len(ACCOUNTS))
    others = [one for one in history if one is not commit]
    now, stamp = time.monotonic(), max(one.stamp for one in history) + 1
    for name, verdict, falsified in [
            ("a lost commit", "wrong read", others),
            ("a lost update", "wrong read", history + [commit._replace(called=now, returned=now, stamp=stamp)]),
            ("half a commit", "wrong read", others + [commit._replace(writes=dict(list(commit.writes.items())[:1]))]),
            ("a stale read", "wrong read", history + [read._replace(called=now, returned=now)]),
            ("a commit in the past", "real-time order", others + [commit._replace(called=now, returned=now)])]:
        check(find_violation(falsified).startswith(verdict), f"the checker misses {name}")


def a_bank_grows_and_shrinks(tools: Tools, directory: str) -> None:
    with ElasticCluster(tools, directory) as cluster:
        cluster.start()
        with Bank(cluster) as bank:
            for phase in (split_by_size, grow, replace_and_return, shrink):
                began = time.monotonic()
                phase(cluster, bank)
                print(f"{phase.__name__}: {time.monotonic() - began:.0f} s", flush=True)
        rows = [ballast(account) for account in ACCOUNTS]
        for node in cluster.nodes:
            bank.audit(node)
            found = post(node, "read", keys=[row["key"] for row in rows])["rows"]
            check([row["value"] for row in found] == [row["value"] for row in rows], f"the ballast differs at {node.name}")
        check(len(bank.served_by) == 6, f"only {bank.served_by} took commits")
        violation = find_violation(bank.history)
        check(not violation, violation)
        check_falsified_histories(bank.history)
        print(f"{len(bank.history)} operations; resolved outcomes: {dict(collections.Counter(bank.resolved))}")


if __name__ == "__main__":
    main([a_bank_grows_and_shrinks])
