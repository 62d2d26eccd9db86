#!/usr/bin/env python3
"""Snapshots, hashes and the status hold every acknowledged write, and are still served without a quorum."""

import contextlib
import json

from large_results import encode, must
from peer_proxy import Proxy
from support import Cluster, check, main, run, wait_until


def save(tools, node, path):
    """Returns the snapshot's revision, and the warnings."""
    saved = run([tools.lockstep, "snapshot", "save", path, "--endpoints", node.client])
    check(saved.returncode == 0, saved.stderr)
    return json.loads(run([tools.lockstep, "snapshot", "status", path, "-w", "json"]).stdout)["revision"], saved.stderr


def a_distant_member_catches_up_first(tools, directory):
    with Cluster(tools.serve, 3, directory, is_proxied=True) as cluster, contextlib.ExitStack() as stack:
        proxies = {node: Proxy(port, ("127.0.0.1", int(node.peer.split(":")[1])), 0)
                   for node, port in zip(cluster.nodes, cluster.advertised)}
        for proxy in proxies.values():
            proxy.start()
            stack.callback(proxy.over.set)
        cluster.start()
        tools.await_leader(cluster.nodes)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        writer, follower = (node for node in cluster.nodes if node is not leader)

        def write():
            return int(must(writer, "kv/put", key=encode("k"))["header"]["revision"])

        for node in (leader, follower):
            proxies[node].delay = 0.15
            for method in ("status", "hash", "hashkv"):
                revision, answer = write(), must(node, "maintenance/" + method)
                check(int(answer["header"]["revision"]) == revision or answer.get("errors"), "%s after %d: %s" % (method, revision, answer))
            revision = write()
            check(save(tools, node, directory + "/db")[0] == revision, "the snapshot lacks an acknowledged write")
            proxies[node].delay = 0
        leader.kill()
        writer.kill()
        check(must(follower, "maintenance/status").get("errors"), "the status hides that it may be stale")
        saved, warning = save(tools, follower, directory + "/db")
        check(saved == revision and "no leader" in warning, "without a quorum: revision %d, %r" % (saved, warning))
        check(int(must(follower, "maintenance/hashkv")["header"]["revision"]) == revision, "no hash without a quorum")


if __name__ == "__main__":
    main([a_distant_member_catches_up_first])
