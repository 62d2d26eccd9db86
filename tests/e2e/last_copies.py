#!/usr/bin/python3
"""Replacing and removing members loses no data, and an empty cluster gives way to survivors."""

from auto_cluster import AutoCluster
from support import Tools, check, main, run, wait_until

KEYS = list("abcd")


def volumes_replaced_in_turn_lose_no_key(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        cluster.bring_up(0, 1, 2)
        cluster.ok("admin", "partitions", "create", *(word for key in KEYS[1:] for word in ("--split-at", key)))
        cluster.configure(replication_factor=3)
        for key in KEYS:
            cluster.ok("ranges", "put", key, "v")
        rows = cluster.ok("ranges", "scan")
        cluster.await_rest()
        for n in (2, 1, 0):
            cluster.lose(n)
            cluster.bring_up(n)
        cluster.ok("member", "check", "--wait")
        check(cluster.ok("ranges", "scan") == rows, "rows are lost")


def an_empty_cluster_gives_way_to_a_survivor(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        cluster.bring_up(0, 1, 2, 3)
        cluster.ok("put", "greeting", "hello", at=[cluster.nodes[3]])
        cluster.nodes[3].terminate()
        cluster.lose(0, 1, 2)
        cluster.bring_up(0, 1, 2, 4)  # the survivor does not know the last one
        cluster.boot(3)
        for n in (0, 1, 2, 4):
            wait_until("an unready node", lambda: "[-]single_cluster" in cluster.readiness(n), 60)
        check("second_cluster" in cluster.call("doctor", "-w", "json").stdout, "the doctor sees one cluster")
        check(cluster.call("put", "k", "v", at=[cluster.nodes[0]]).returncode != 0, "the empty cluster takes writes")
        cluster.ok("backup", "create", directory + "/second", at=[cluster.nodes[0]])
        check(cluster.nodes[3].alive() and "empty" not in cluster.nodes[3].log(), cluster.nodes[3].log())
        cluster.crash(3)
        cluster.lose(0, 1, 2, 4)
        run([tools.lockstep, "backup", "create", directory + "/rescue", "--data-dir", cluster.nodes[3].data_dir])
        cluster.restore(0, directory + "/rescue")
        cluster.bring_up(0, 1)
        check("hello" in cluster.ok("get", "greeting"), "the survivor's data is lost")


main([volumes_replaced_in_turn_lose_no_key, an_empty_cluster_gives_way_to_a_survivor])
