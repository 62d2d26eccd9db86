#!/usr/bin/python3
"""Removals that would lose data, and seeded orders of starts, losses and restores. LOCKSTEP_ORDERS=FIRST:END chooses the seeds."""

import concurrent.futures
import json
import os
import random
import shutil

from auto_cluster import AutoCluster
from support import Node, Tools, check, main, wait_until

ALL = range(5)


def start_with_one_copy(cluster: AutoCluster) -> int:
    """Returns the node that has the partition."""
    cluster.bring_up(0, 1, 2)
    cluster.ok("ranges", "put", "k", "precious")
    cluster.configure(replication_factor=1)
    (holder,) = cluster.await_rest()["partitions"][0]["nodes"]
    return int(holder[1:]) - 1


def a_removal_waits_for_the_last_copy(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        holder = cluster.nodes[start_with_one_copy(cluster)]
        member = cluster.member_ids()[holder.name]
        cluster.refused("would lose its quorum", "member", "check", holder.name, "--wait", "--wait-seconds", "1")
        cluster.refused("too few copies", "member", "check", member, "--remove")
        cluster.refused("unhealthy cluster", "etcdctl", "member", "remove", member)
        for name in ("n9", ""):
            cluster.refused("name or id", "member", "check", name, "--wait")
        cluster.ok("member", "remove", member, at=[holder])
        holder.kill()
        wait_until("the row", lambda: "precious" in cluster.call("ranges", "get", "k").stdout, 60)


def auto_does_not_give_up_the_last_copy(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        n = start_with_one_copy(cluster)
        member = cluster.member_ids()[cluster.nodes[n].name]
        cluster.lose(n)
        cluster.boot(n)
        cluster.await_log(n, "cannot be replaced safely")
        cluster.refused("--force", "member", "remove", member)
        cluster.ok("member", "remove", member, "--force")
        cluster.await_ready(n)
        check("partition_quorum_lost" in cluster.call("doctor", "-w", "json").stdout, "the doctor misses the lost partition")


def a_survivor_outside_join_prevents_a_new_cluster(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory, joined=3) as cluster:
        cluster.bring_up(0, 1, 2, 3)
        cluster.lose(0, 1, 2)
        cluster.boot(0, 1, 2)
        cluster.await_log(0, "the cluster exists")
        check(cluster.nodes[0].log().count("bootstrap.created") == 1, "a second cluster was created")


def nodes_restored_separately_are_not_both_ready(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory, joined=1) as cluster:
        cluster.bring_up(0, 1, 2)
        cluster.ok("backup", "create", directory + "/backup")
        cluster.lose(0, 1, 2)
        for n in (0, 1):
            cluster.restore(n, directory + "/backup")
        cluster.bring_up(1)
        cluster.boot(0)
        for n in (0, 1):
            wait_until("an unready node", lambda: "Two clusters" in cluster.readiness(n), 60)
        cluster.crash(1)
        cluster.await_ready(0)
        cluster.crash(0)
        for node in cluster.nodes:
            del node.command[-3:]  # the flags of auto
        cluster.bring_up(0, 1)
        check("lead different clusters" in cluster.call("doctor").stdout, "the doctor sees one cluster")


def await_start(node: Node, seen: int) -> None:
    """Waits until the node runs, waits or has exited. `seen` is the length of its log before the start."""
    wait_until("a start", lambda: not node.alive() or any(one in node.log()[seen:] for one in ("node.started", "bootstrap.")), 60)


def ready_clusters(cluster: AutoCluster) -> set[tuple[int, bool]]:
    """The id of each cluster with a ready node, and whether it has the key."""
    with concurrent.futures.ThreadPoolExecutor(len(ALL)) as pool:
        ready = [node for node, text in zip(cluster.nodes, pool.map(cluster.readiness, ALL)) if text == "ok"]
    answers = [json.loads(cluster.ok("get", "k", "--consistency=s", "-w", "json", at=[node])) for node in ready]
    return {(one["header"]["cluster_id"], "kvs" in one) for one in answers}


def run_order(cluster: AutoCluster, seed: int) -> None:
    draws = random.Random(seed)
    lost = set(draws.sample(ALL, draws.randint(1, 4))) if seed % 2 else {0, 1, 2}
    restored = draws.sample(sorted(lost), min(len(lost), draws.choice((0, 0, 1, 2))))
    order = draws.sample(ALL, len(ALL))
    if draws.random() < 0.5:
        order.sort(key=lambda n: n not in lost)
    print(f"seed {seed}: lost {sorted(lost)}, restored {restored}, started {order}", flush=True)
    for n, node in enumerate(cluster.nodes):
        if n in restored:
            cluster.restore(n, cluster.directory + "/backup")
        elif n not in lost:
            shutil.copytree(node.data_dir + ".saved", node.data_dir)
    seen = [len(node.log()) for node in cluster.nodes]
    for n in order:
        cluster.boot(n)
        if draws.random() < 0.7:
            await_start(cluster.nodes[n], seen[n])
        if not restored and {0, 1, 2} <= set(order[:order.index(n) + 1]) <= lost:
            cluster.await_ready(0, 1, 2)
    for n in order:
        await_start(cluster.nodes[n], seen[n])
    if len(lost) <= 2 and not restored:
        cluster.await_ready(*ALL)
    for _ in range(2):
        wait_until("no empty or second ready cluster", lambda: [has_key for _, has_key in ready_clusters(cluster)] in ([], [True]), 60)
    check(not any("empty --data-dir" in node.log() for node in cluster.nodes), "a node is told to drop its data")


def no_order_leaves_an_empty_or_second_cluster_ready(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        cluster.bring_up(*ALL)
        cluster.ok("put", "k", "v")
        cluster.ok("backup", "create", directory + "/backup")
        cluster.ok("member", "check", "--wait")
        cluster.crash(*ALL)
        for node in cluster.nodes:
            os.rename(node.data_dir, node.data_dir + ".saved")
        for seed in range(*map(int, os.environ.get("LOCKSTEP_ORDERS", "0:8").split(":"))):
            run_order(cluster, seed)
            cluster.lose(*ALL)


main([a_removal_waits_for_the_last_copy,
      auto_does_not_give_up_the_last_copy,
      a_survivor_outside_join_prevents_a_new_cluster,
      nodes_restored_separately_are_not_both_ready,
      no_order_leaves_an_empty_or_second_cluster_ready])
