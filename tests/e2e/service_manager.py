#!/usr/bin/env python3
"""A node tells systemd when it is ready, as units with Type=notify demand."""

import os
import select
import socket

from support import Cluster, check, main, wait_until


def listen(name):
    """systemd's end of NOTIFY_SOCKET."""
    receiver = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    receiver.bind(name.replace("@", "\0", 1) if name.startswith("@") else name)
    return receiver


def await_ready(receiver):
    check(select.select([receiver], [], [], 60)[0], "the node did not report")
    check(receiver.recv(100) == b"READY=1", "another message than READY=1")


def a_restarted_member_is_ready_when_it_has_caught_up(tools, directory):
    name = os.path.join(directory, "notify")
    with listen(name) as receiver, Cluster(tools.serve, 3, directory) as cluster:
        late = cluster.nodes[2]
        cluster.start()
        tools.await_leader(cluster.nodes)
        late.terminate()
        check(tools.put(cluster.nodes[0], "missed", "yes", "20s").returncode == 0, "the put")
        late.command = ["env", "NOTIFY_SOCKET=" + name] + late.command
        late.start()
        await_ready(receiver)
        check(tools.get(late, "missed", consistency="s") == "yes", "it reported before it had caught up")
        check(late.terminate() == 0 and "ready_without_cluster" not in late.log(), late.log())


def a_member_without_a_quorum_reports_too_and_says_so(tools, directory):
    name = "@" + directory
    with listen(name) as receiver, Cluster(["env", "NOTIFY_SOCKET=" + name] + tools.serve, 3, directory) as cluster:
        cluster.nodes[0].start()
        await_ready(receiver)
        wait_until("the warning", lambda: "serve.ready_without_cluster" in cluster.nodes[0].log())


def a_missing_socket_is_only_a_warning(tools, directory):
    with Cluster(["env", "NOTIFY_SOCKET=%s/gone" % directory] + tools.serve, 1, directory) as cluster:
        cluster.start()
        wait_until("the warning", lambda: "serve.notify_failed" in cluster.nodes[0].log())
        check(tools.put(cluster.nodes[0], "k", "v").returncode == 0, "the node does not serve")


main([a_restarted_member_is_ready_when_it_has_caught_up,
      a_member_without_a_quorum_reports_too_and_says_so,
      a_missing_socket_is_only_a_warning])
