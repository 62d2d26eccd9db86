#!/usr/bin/env python3
"""Doctor names a network that loses packets or is too slow, by the counts of the real kernel. A slow one still serves a follower."""

import contextlib
import json
import re
import subprocess

from doctor import await_health, doctor, start_healthy
from namespaces import enter_namespace
from restart_check import fill
from support import Cluster, check, main, run, wait_until


@contextlib.contextmanager
def while_changed(change, undo):
    subprocess.run(["sh", "-ec", change], check=True)
    try:
        yield
    finally:
        subprocess.run(["sh", "-ec", undo], check=True)


def await_degraded_link(tools, node, words, value):
    def is_named():
        tools.put(node, "k", value, "2s")
        findings = json.loads(doctor(tools, node, "-w", "json").stdout)["findings"]
        return any(one["check"] == "link_degraded" and words in one["problem"] for one in findings)
    wait_until(words, is_named, 120)


def packets_are_lost(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        first = start_healthy(tools, cluster)
        port = next(node for node in cluster.nodes[1:] if node is not tools.leader(cluster.nodes)).peer.rsplit(":", 1)[1]
        rule = f"tcp dport {port} numgen random mod 100 < 25 drop"
        with while_changed(f"nft 'table ip lossy {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}'", "nft flush ruleset"):
            await_degraded_link(tools, first, "% of the packets", "v")
        await_health(tools, first)


def a_follower_catches_up_over_a_slow_link(tools, directory):
    """Copies of appends that were only late once took most of the link."""
    with Cluster(tools.serve, 3, directory) as cluster:
        start_healthy(tools, cluster)
        leader = tools.leader(cluster.nodes)
        follower = next(node for node in cluster.nodes if node is not leader)
        follower.terminate()
        fill(leader, 50)
        goal = tools.status(leader)["revision"]
        with while_changed("ip link set lo mtu 1500; tc qdisc add dev lo root tbf rate 40mbit burst 64k latency 50ms",
                           "tc qdisc del dev lo root; ip link set lo mtu 65536"):
            follower.start()
            wait_until("the follower to catch up", lambda: tools.status(follower).get("revision", 0) >= goal, 60)
            sent = int(re.search(r"Sent (\d+) bytes", run(["tc", "-s", "qdisc", "show", "dev", "lo"]).stdout).group(1))
        check('"event":"log.fed"' in leader.log() and "snapshot.sent" not in leader.log(), "it was not fed from the log")
        check(sent < 75 << 20, f"50 MiB of entries took {sent >> 20} MiB")


if __name__ == "__main__":
    enter_namespace("-n", "nft list ruleset && tc qdisc add dev lo root tbf rate 1mbit burst 64k latency 50ms")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    main([packets_are_lost, a_follower_catches_up_over_a_slow_link])
