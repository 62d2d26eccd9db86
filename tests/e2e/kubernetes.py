#!/usr/bin/env python3
"""What an API server of Kubernetes relies on, while the members die under it.

  kubernetes.py BUILD [TEST]...

lockstep-kube-client (workloads/kv/kube_api_server.h) plays several: lists in pages of one revision, watches with prev_kv and requests for
progress, updates that compare mod_revision, events with leases, compactions. Each has a cache that must equal the store.
"""

import json
import os
import random
import signal
import subprocess
import time

from support import Cluster, check, main

ROUNDS = 8


def strike(rng, node):
    """Ends the member or freezes it, and has it back."""
    way = rng.choice(["kill", "terminate", "freeze"])
    if way == "freeze":
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(rng.uniform(0.5, 3.0))
        node.process.send_signal(signal.SIGCONT)
        return way
    node.kill() if way == "kill" else node.terminate()
    time.sleep(rng.uniform(0.0, 2.0))
    node.start()
    return way


def caches_equal_the_store_while_members_come_and_go(tools, directory):
    rng = random.Random(7)
    extra = ["--watch-progress-notify-interval", "1s"]
    with Cluster(tools.serve, 3, directory, extra=extra) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        client = subprocess.Popen([os.path.join(tools.build, "tests", "lockstep-kube-client"), "--endpoints", cluster.endpoints()],
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        try:
            for _ in range(ROUNDS):
                time.sleep(1.0)
                node = tools.leader(cluster.nodes) if rng.random() < 0.5 else None
                strike(rng, node or rng.choice(cluster.nodes))
                tools.await_leader(cluster.nodes)
            client.terminate()
            out, error = client.communicate(timeout=150)
        finally:
            if client.poll() is None:
                client.kill()
                client.communicate()
        print(out.strip())
        check(client.returncode == 0, "an API server was told an untruth: %s" % error)
        counts = json.loads(out)
        for name, least in (("additions", 20), ("events", 300), ("compactions", 3), ("comparisons", 10)):
            check(counts[name] >= least, "too few %s to mean anything: %s" % (name, counts))


if __name__ == "__main__":
    main([caches_equal_the_store_while_members_come_and_go])
