#!/usr/bin/env python3
"""Nodes on ramfs, a real file system that refuses O_DIRECT and reports no size. Skipped where mounting is forbidden."""

import contextlib
import errno
import glob
import os
import random
import shutil
import sys
import time

from full_disk import enter_mount_namespace, reads
from support import SKIPPED, Cluster, check, main, run, wait_until

VALUES = {"k%d" % i: random.Random(i).randbytes(20_000).hex() for i in range(20)}


@contextlib.contextmanager
def ramfs(directory):
    mounted = run(["mount", "-t", "ramfs", "none", directory])
    if mounted.returncode != 0:
        print("skipped: ramfs cannot be mounted here: " + mounted.stderr)
        sys.exit(SKIPPED)
    try:
        try:
            os.close(os.open(os.path.join(directory, "probe"), os.O_CREAT | os.O_RDWR | os.O_DIRECT))
            check(False, "ramfs takes O_DIRECT here, so this test needs another file system")
        except OSError as refused:
            check(refused.errno == errno.EINVAL, str(refused))
        yield
    finally:
        run(["umount", "-l", directory])


def tables_of(node):
    return set(glob.glob(os.path.join(node.data_dir, "shard-0", "state", "*.sst")))


def reads_rewrite_nothing(tools, node):
    before = tables_of(node)
    tools.put(node, "other", "v")
    tools.get(node, "other")
    time.sleep(1)
    return tables_of(node) == before


def largest_table(node):
    tables = tables_of(node)
    check(tables, "%s has no tables" % node.name)
    return max(tables, key=os.path.getsize)


def check_values(tools, node):
    wait_until("%s answers" % node.name, lambda: reads(tools, node, "k0"), 60)
    for key, value in VALUES.items():
        check(tools.get(node, key) == value, "%s has lost %s" % (node.name, key))


def fill_and_stop(tools, cluster):
    cluster.start()
    tools.await_leader(cluster.nodes)
    for key, value in VALUES.items():
        put = tools.put(cluster.nodes[0], key, value)
        check(put.returncode == 0, put.stderr)
    for node in cluster.nodes:
        check_values(tools, node)
    # Until then the values are in the log and in memory, not in tables.
    flushed = run([tools.lockstep, "defrag", "--endpoints", cluster.endpoints(), "--command-timeout", "60s"])
    check(flushed.returncode == 0, flushed.stderr)
    # RocksDB rewrites flushed tables at the next read. After a restart, that would find the damage before the scrubber.
    wait_until("the tables to rest", lambda: reads_rewrite_nothing(tools, cluster.nodes[-1]))
    for node in cluster.nodes:
        node.terminate()


def the_scrubber_finds_the_damaged_table_and_no_other(tools, directory):
    with ramfs(directory), Cluster(tools.serve, 3, directory) as cluster:
        fill_and_stop(tools, cluster)
        *healthy, victim = cluster.nodes
        path = largest_table(victim)
        with open(path, "r+b") as table:
            table.seek(os.path.getsize(path) // 2)
            table.write(b"damage")
        cluster.start()
        wait_until("the scrubber finds the damage", lambda: "scrub.store_damaged" in victim.log(), 60)
        for node in cluster.nodes:
            check_values(tools, node)
        for node in healthy:
            check("scrub.store_damaged" not in node.log() and "store.set_aside" not in node.log(), node.log()[-2000:])


if __name__ == "__main__":
    if shutil.which("etcdctl") is None:
        print("skipped: there is no etcdctl")
        sys.exit(SKIPPED)
    enter_mount_namespace()
    main([the_scrubber_finds_the_damaged_table_and_no_other])
