#!/usr/bin/env python3
"""Damage in a cluster that has grown from one node, or shrunk to one: today's voters decide what is mended."""

import glob
import os
import re
import time
from pathlib import Path

from members import add, member, members, new_node
from storage import rot
from support import Cluster, check, main, run, wait_until


def put_keys(tools, node):
    for i in range(40):
        check(tools.put(node, "k%d" % i, "value-%03d-" % i).returncode == 0, "a put failed")


def damage_log(node):
    rot(node, b"value-010-")


def damage_store(node):
    Path(node.data_dir, "shard-0", "state", "CURRENT").write_text("?")


def grow(tools, cluster, directory):
    for name in ("n2", "n3"):
        add(tools, cluster, cluster.nodes[0], new_node(tools, cluster, directory, name))
        tools.await_leader(cluster.nodes)
    put_keys(tools, cluster.nodes[0])


def check_mended(tools, cluster, node, damage, event):
    check(tools.get(node, "k39") == "value-039-", "it lags behind")
    node.kill()
    damage(node)
    node.start()
    tools.await_leader(cluster.nodes)
    wait_until("a put through " + node.name, lambda: tools.put(node, "again", "v").returncode == 0)
    check(tools.get(node, "k10") == "value-010-", "the state is not back")
    check(event in node.log(), node.log()[-1000:])


def check_left_alone(node):
    for damage, words in ((damage_log, "restore the data from a backup"), (damage_store, "CURRENT is damaged")):
        node.kill()
        damage(node)
        node.start()
        wait_until("it ends", lambda: not node.alive())
        check(words in node.log(), node.log()[-1000:])
        set_aside = glob.glob(os.path.join(node.data_dir, "**", "*.damaged"), recursive=True)
        check(not set_aside, "set aside: %s" % set_aside)
    node.kill()


def restarts_with_a_cut_log(tools, node):
    time.sleep(1.5)
    tools.put(node, "k", "a batch records the cut")
    node.kill()
    node.start()
    tools.await_leader([node])
    return re.search(r'"log_start":[1-9]', node.log())


def members_of_a_grown_cluster_mend_log_and_store(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        grow(tools, cluster, directory)
        for node in cluster.nodes[:2]:
            check_mended(tools, cluster, node, damage_log, "log.repaired")
            check_mended(tools, cluster, node, damage_store, "store.set_aside")


def a_founder_whose_log_was_cut_while_alone_fetches_its_state(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        founder = cluster.nodes[0]
        tools.await_leader(cluster.nodes)
        # More than the 12 MiB that a log retains.
        for _ in range(18):
            put = run([tools.lockstep, "kv", "put", "large", "--endpoints", founder.client], stdin="v" * 1000000)
            check(put.returncode == 0, put.stderr)
        wait_until("a cut of the log", lambda: restarts_with_a_cut_log(tools, founder), timeout=60)
        grow(tools, cluster, directory)
        check_mended(tools, cluster, founder, damage_store, "replica.state_lost")


def the_last_member_of_three_keeps_its_damaged_files(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        cluster.start()
        last = cluster.nodes[0]
        tools.await_leader(cluster.nodes)
        for node in cluster.nodes[1:]:
            node_id = members(tools, last)[node.name]["id"]
            wait_until("the removal", lambda: member(tools, last, "remove", node_id).returncode == 0)
            wait_until("%s to stop" % node.name, lambda: not node.alive())
            node.kill()
        put_keys(tools, last)
        check_left_alone(last)


def a_voter_with_only_a_learner_keeps_its_damaged_files(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        voter = cluster.nodes[0]
        tools.await_leader(cluster.nodes)
        add(tools, cluster, voter, new_node(tools, cluster, directory, "n2"), "--learner")
        put_keys(tools, voter)
        check_left_alone(voter)


main([members_of_a_grown_cluster_mend_log_and_store, a_founder_whose_log_was_cut_while_alone_fetches_its_state,
      the_last_member_of_three_keeps_its_damaged_files, a_voter_with_only_a_learner_keeps_its_damaged_files])
