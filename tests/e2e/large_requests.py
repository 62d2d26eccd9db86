#!/usr/bin/env python3
"""Single values of many megabytes."""

from support import Cluster, check, main, run, wait_until

MIB = 1 << 20


def put(tools, node, key, size):
    return run([tools.lockstep, "kv", "put", key, "--endpoints", node.client, "--command-timeout", "20s"],
               stdin=key[0] * size)


def all_read(tools, cluster, key, size):
    for node in cluster.nodes:
        check(tools.get(node, key) == key[0] * size, "%s at %s" % (key, node.name))


def requests_of_ten_mebibytes_are_taken_if_allowed(tools, directory):
    allowed = ["--max-request-bytes", str(10 * MIB)]
    size = 10 * MIB - 100
    with Cluster(tools.serve, 3, directory, extra=allowed) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        for i, node in enumerate(cluster.nodes):
            done = put(tools, node, "%d-large" % i, size)
            check(done.returncode == 0, done.stderr)
        all_read(tools, cluster, "0-large", size)
        done = put(tools, cluster.nodes[0], "too-large", 10 * MIB + 1000)
        check(done.returncode == 1 and "request is too large" in done.stderr, done.stderr)
        # From the log, after a restart, and from a snapshot, after many more.
        away = cluster.nodes[0]
        away.terminate()
        for i in range(12):
            done = put(tools, cluster.nodes[1], "%d-more" % (i % 3), size)
            check(done.returncode == 0, done.stderr)
        away.start()
        wait_until("the return of " + away.name, lambda: put(tools, away, "a", 1).returncode == 0, 180)
        all_read(tools, cluster, "2-large", size)
        all_read(tools, cluster, "1-more", size)


def older_members_get_nothing_that_they_cannot_read(tools, directory):
    old = ["--max-protocol-version", "3"]
    allowed = ["--max-request-bytes", str(10 * MIB)]
    with Cluster(tools.serve, 3, directory, extra=lambda name: allowed + (old if name == "n1" else [])) as cluster:
        tools.start_mixed(cluster.nodes, cluster.nodes[0])
        done = put(tools, cluster.nodes[1], "5-mib", 5 * MIB)
        check(done.returncode == 0, done.stderr)
        for node in cluster.nodes:
            done = put(tools, node, "9-mib", 9 * MIB)
            check(done.returncode == 1 and "needs newer members" in done.stderr, done.stderr)
        all_read(tools, cluster, "5-mib", 5 * MIB)


if __name__ == "__main__":
    main([requests_of_ten_mebibytes_are_taken_if_allowed,
          older_members_get_nothing_that_they_cannot_read])
