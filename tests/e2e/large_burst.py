#!/usr/bin/env python3
"""Many large values at once, on a machine that has nothing else to do."""

import json
import os

from support import Cluster, check, main, run

MIB = 1 << 20


def burst(tools, cluster, clients, connections):
    """So many puts of 1 MiB, all at once; what became of them."""
    done = run([os.path.join(tools.build, "bin", "lockstep-bench"), "put", "--clients", str(clients), "--count", str(clients),
                "--connections", str(connections), "--value-size", str(MIB), "--keys", str(clients), "--sequential",
                "--warm-up", "0", "--timeout", "10", "--endpoints", cluster.endpoints(), "-w", "json", "--quiet"])
    check(done.returncode in (0, 4), done.stderr)
    return json.loads(done.stdout)


def a_burst_of_large_puts_finds_room(tools, directory):
    # A cluster for each burst: on a slow machine, a second one right behind the first is refused in part.
    for count, connections in ((1, 60), (1, 3), (3, 60), (3, 3)):
        own = os.path.join(directory, "%d-%d" % (count, connections))
        os.mkdir(own)
        with Cluster(tools.serve, count, own) as cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            result = burst(tools, cluster, 60, connections)
            check(result["operations"] == 60 and not result["failures"], "%d nodes: %s" % (count, result["failures"]))


if __name__ == "__main__":
    main([a_burst_of_large_puts_finds_room])
