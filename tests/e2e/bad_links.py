#!/usr/bin/env python3
"""Doctor names a network that loses packets or is too slow, by the counts of the real kernel."""

import contextlib
import json
import subprocess

from doctor import await_health, doctor, start_healthy
from namespaces import enter_namespace
from support import Cluster, main, wait_until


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


if __name__ == "__main__":
    enter_namespace("-n", "nft list ruleset")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    main([packets_are_lost])
