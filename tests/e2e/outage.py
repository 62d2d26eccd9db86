#!/usr/bin/env python3
"""The network loses every packet for a while. The nodes run in a network namespace, whose loopback goes down."""

from namespaces import enter_namespace
from support import Cluster, check, main, run, wait_until


def set_network(state):
    done = run(["ip", "link", "set", "lo", state])
    check(done.returncode == 0, done.stderr)


def nodes_dial_again_instead_of_waiting_for_retransmissions(tools, directory):
    set_network("up")
    with Cluster(tools.serve, 3, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        check(tools.put(cluster.nodes[0], "before", "1").returncode == 0, "no put before the outage")
        lost = {node: node.log().count("peer.lost") for node in cluster.nodes}
        set_network("down")
        # TCP alone would keep the connections for a quarter of an hour.
        wait_until("each node has given up both peers", lambda: all(node.log().count("peer.lost") >= lost[node] + 2 for node in lost), 60)
        set_network("up")
        for node in cluster.nodes:
            wait_until("a put after the outage", lambda: tools.put(node, "after", "2").returncode == 0)
            check(tools.get(node, "before") == "1", "a put is lost")


if __name__ == "__main__":
    enter_namespace("--net", "ip link set lo up")
    main([nodes_dial_again_instead_of_waiting_for_retransmissions])
