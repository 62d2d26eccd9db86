#!/usr/bin/env python3
"""Large deletions, queues, permissions and new replicas in the partitioned keyspace, on real processes."""

import glob
import os

from partitions import Nodes, running
from support import Node, Tools, check, main, run, wait_until


def fill_queue(cluster: Nodes, batches: int) -> None:
    for batch in range(batches):
        cluster.ok("ranges", "batch", *(word for i in range(3000) for word in ("put", "q/%02d/%04d" % (batch, i), "x")))


def is_ready(node: Node) -> bool:
    return bool(run(["curl", "-f", "--noproxy", "*", "http://%s/readyz" % node.client]).returncode == 0)


def large_deletions_wait_for_the_upgrade(tools: Tools, directory: str) -> None:
    cluster = Nodes(tools, directory)
    old = cluster.nodes[2]
    old.command += ["--max-protocol-version", "6"]
    try:
        tools.start_mixed(cluster.nodes, old)
        cluster.ok("admin", "partitions", "create", "--split-at", "m")
        fill_queue(cluster, 4)
        cluster.refused("upgrade finish", "ranges", "delete", "--prefix", "q/")
        old.terminate()
        del old.command[-2:]
        old.start()
        wait_until("the upgrade", lambda: cluster.call("upgrade", "finish").returncode == 0)
        wait_until("the deletion", lambda: cluster.call("ranges", "delete", "--prefix", "q/").returncode == 0)
        check(cluster.ok("ranges", "scan", nodes=[old]) == "", "keys are left")
    finally:
        for node in cluster.nodes:
            node.kill()


def a_user_works_within_a_prefix(tools: Tools, directory: str) -> None:
    with running(tools, directory) as cluster:
        cluster.ok("admin", "partitions", "create", "--split-at", "q/01")
        fill_queue(cluster, 5)
        for line in ("user add root:secret", "user grant-role root root", "user add alice:secret", "role add app",
                     "role grant-permission app readwrite --from-key a", "user grant-role alice app", "auth enable"):
            cluster.ok(*line.split())
        alice = ("--user", "alice:secret")
        cluster.refused("permission denied", "ranges", "get", "q/00/0000", *alice)
        cluster.ok("role", "grant-permission", "app", "readwrite", "--prefix", "lockstep:partitions/q/", "--user", "root:secret")
        cluster.refused('may write "r"', "ranges", "batch", "put", "q/a", "1", "put", "r", "1", *alice)
        cluster.refused("may read", "ranges", "scan", *alice)
        cluster.ok("ranges", "delete", "q/", "q/04/2999", *alice)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        wait_until("readiness", lambda: all(is_ready(node) for node in cluster.nodes))
        check(cluster.ok("ranges", "scan", "--prefix", "q/", *alice) == "q/04/2999\nx\n", "the deletion is not whole")


def a_new_replica_is_ready_with_its_data_alone(tools: Tools, directory: str) -> None:
    with running(tools, directory) as cluster:
        cluster.ok("admin", "config", "set", "partitions/replication-factor", "0")  # a replica on every member
        cluster.ok("admin", "partitions", "create", "--split-at", "g,n,t")
        # The log must be cut, or the new node needs no snapshot.
        for i in range(30):
            cluster.ok("ranges", "put", "k%d" % i, stdin="x" * 1000000)
        spare = cluster.spare
        spare.start()
        wait_until("readiness", lambda: is_ready(spare), 60)
        check(all(len(one["voters"]) == 4 for one in cluster.status(spare)["partitions"]), "it is ready before it votes")
        check("snapshot.received" in spare.log(), "it got no snapshot")
        folders = glob.glob(spare.data_dir + "/**/snapshots", recursive=True)
        wait_until("the removal of the snapshots", lambda: folders and not any(os.listdir(one) for one in folders))
        spare.kill()
        spare.start()
        wait_until("readiness", lambda: is_ready(spare))
        check(len(cluster.ok("ranges", "get", "k0", nodes=[spare])) > 1000000, "it has lost its data")


if __name__ == "__main__":
    main([large_deletions_wait_for_the_upgrade, a_user_works_within_a_prefix, a_new_replica_is_ready_with_its_data_alone])
