#!/usr/bin/python3
"""Replacing and removing members loses no data, and an empty cluster gives way to survivors."""

import os
import shutil

from auto_cluster import AutoCluster
from support import Cluster, Tools, check, main, run, wait_until

KEYS = list("abcd")
FORCE = "--force-new-cluster"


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


def refusal_of_force(cluster: AutoCluster, n: int) -> str:
    done = run([*cluster.nodes[n].command, FORCE])
    check(done.returncode == 1 and "The data is unchanged" in done.stderr, done.stderr)
    return done.stderr


def a_mistaken_or_forgotten_force_removes_no_member(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        first = cluster.nodes[0]
        cluster.bring_up(0, 1, 2)
        cluster.crash(0, 1)
        check("form a majority" in refusal_of_force(cluster, 0), "a majority runs")
        cluster.lose(1, 2)
        first.command.append(FORCE)
        cluster.bring_up(0)
        cluster.bring_up(1, 2)
        cluster.crash(0)
        tools.await_leader(cluster.nodes[1:3])
        cluster.ok("put", "acknowledged", "v", at=[cluster.nodes[1]])
        cluster.crash(1, 2)
        first.command.remove(FORCE)
        check("still set" in refusal_of_force(cluster, 0), "the others are down")
        first.command.append(FORCE)
        cluster.bring_up(1, 2)
        cluster.bring_up(0)
        check(tools.get(first, "acknowledged") == "v" and cluster.nodes[1].alive(), "the flag has removed the others")
        cluster.crash(0, 1, 2)
        os.remove(first.data_dir + "/FORCED")
        cluster.bring_up(0)


def a_copy_can_be_forced_beside_its_cluster(tools: Tools, directory: str) -> None:
    os.mkdir(directory + "/debug")
    with Cluster(tools.serve, 3, directory) as cluster, Cluster(tools.serve, 1, directory + "/debug") as debug:
        cluster.start()
        tools.await_leader(cluster.nodes)
        check(tools.put(cluster.nodes[0], "k", "v").returncode == 0, "put")
        cluster.nodes[0].terminate()
        shutil.copytree(cluster.nodes[0].data_dir, debug.nodes[0].data_dir)
        debug.nodes[0].command.append(FORCE)
        debug.start()
        tools.await_leader(debug.nodes)
        tools.await_leader(cluster.nodes[1:])
        check(tools.get(debug.nodes[0], "k") == tools.get(cluster.nodes[1], "k") == "v", "one of them lacks the key")


def members_of_an_earlier_restore_do_not_undo_the_next(tools: Tools, directory: str) -> None:
    with AutoCluster(tools, directory) as cluster:
        cluster.bring_up(0, 1, 2)
        cluster.ok("backup", "create", directory + "/backup")
        cluster.lose(0, 1, 2)
        cluster.restore(0, directory + "/backup")
        cluster.bring_up(0, 1)
        cluster.crash(1)
        cluster.lose(0)
        cluster.restore(0, directory + "/backup")
        cluster.bring_up(0)
        leftover = run(cluster.nodes[1].command)
        check(leftover.returncode == 1 and "leads to cluster" in leftover.stderr, leftover.stderr)
        cluster.ok("put", "k", "v", at=[cluster.nodes[0]])


main([volumes_replaced_in_turn_lose_no_key, an_empty_cluster_gives_way_to_a_survivor, a_mistaken_or_forgotten_force_removes_no_member,
      a_copy_can_be_forced_beside_its_cluster, members_of_an_earlier_restore_do_not_undo_the_next])
