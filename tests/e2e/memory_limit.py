#!/usr/bin/env python3
"""A node with the smallest --memory-limit stays under it while several overloads meet a full block cache."""

import json
import os
import subprocess
import time
import urllib.request

from large_results import MIB, check_peak
from support import Cluster, check, main, run, wait_until

LIMIT_MIB = 256
SECONDS = 20
DATA = "--key-size 20 --keys 20000 --value-size 8000"
OVERLOADS = {
    "small puts": "put --clients 3000 --connections 16 --key-size 200 --keys 1000000",
    "large puts": "put --clients 60 --connections 6 --value-size 1000000 --keys 60",
    "gets on many connections": "range --clients 2400 --connections 600 --consistency serializable " + DATA,
    "lists of 7 MB": "range --clients 30 --connections 15 --range-keys 875 --consistency serializable " + DATA,
    "lists of 15 MB": "range --clients 10 --connections 10 --range-keys 1875 --consistency serializable " + DATA,
}
ON_ALL_KEYSPACES = ("large puts", "lists of 7 MB")
# On an address of its own, the ports of further keyspaces are free too.
HOST, PORT = "127.81.49.1", 12379
CACHE_BUDGET = 'lockstep_memory_budget_bytes{part="block_cache"}'


def metric(node, name):
    with urllib.request.urlopen("http://%s/metrics" % node.client, timeout=60) as page:
        return int(page.read().decode().split("\n" + name + " ")[1].split()[0])


def load(tools, address, words):
    return [os.path.join(tools.build, "bin", "lockstep-bench"), *words.split(), "--endpoints", address,
            "--warm-up", "0", "--timeout", "20", "-w", "json", "--quiet"]


def overload(tools, node, addresses):
    """Returns the smallest capacity that the block cache had."""
    loads = {f"{name} at {address}": subprocess.Popen(load(tools, address, f"{words} --duration {SECONDS}"), stdout=subprocess.PIPE)
             for name, words in OVERLOADS.items() for address in (addresses if name in ON_ALL_KEYSPACES else addresses[:1])}
    capacities = []
    try:
        while any(one.poll() is None for one in loads.values()):
            capacities.append(metric(node, CACHE_BUDGET))
            time.sleep(0.5)
    finally:
        for one in loads.values():
            one.kill()
    for name, one in loads.items():
        result = json.load(one.stdout)
        print("%s: %d answered, failures %s" % (name, result["operations"], result["failures"]))
        check(all(text.startswith(("ResourceExhausted", "DeadlineExceeded", "Unavailable")) for text in result["failures"]), name)
    return min(capacities)


def add_keyspace(tools, node, offset):
    address = f"{HOST}:{PORT + offset}"
    create = [tools.lockstep, "admin", "keyspace", "create", f"k{offset}", "--port-offset", str(offset), "--endpoints", node.client]
    for command in (create, load(tools, address, "put --sequential --clients 32 --count 20000 " + DATA)):
        done = run(command, timeout=200)
        check(done.returncode == 0, done.stdout + done.stderr)
    return address


def the_cache_makes_room_for_overloads(tools, directory):
    command = [tools.lockstep, "serve", "--memory-limit=%dMiB" % LIMIT_MIB, "--quota-backend-bytes=-1"]
    with Cluster(command, 1, directory) as cluster:
        node, = cluster.nodes
        node.command = [word.replace(node.client, f"{HOST}:{PORT}") for word in node.command]
        node.client = f"{HOST}:{PORT}"
        cluster.start()
        tools.await_leader(cluster.nodes)
        addresses = [node.client] + [add_keyspace(tools, node, offset) for offset in (100, 200, 300)]
        check(metric(node, "lockstep_memory_limit_bytes") == LIMIT_MIB * MIB, "the limit is not reported")
        for workload in ("put", "range"):
            done = run(load(tools, node.client, workload + " --sequential --clients 32 --count 20000 " + DATA), timeout=200)
            check(done.returncode == 0, done.stdout + done.stderr)
        cached = metric(node, "lockstep_block_cache_bytes")
        check(cached > LIMIT_MIB * MIB / 4, "the cache holds only %d bytes" % cached)
        smallest = overload(tools, node, addresses)
        print("cache: %d MiB, then %d MiB; peak: %d MiB" % (cached // MIB, smallest // MIB, node.resident_bytes("VmHWM") // MIB))
        check_peak(node, LIMIT_MIB)
        wait_until("a put after the overload", lambda: tools.put(node, "after", "overload").returncode == 0)
        wait_until("a cache that grows again", lambda: metric(node, CACHE_BUDGET) > LIMIT_MIB * MIB / 8)


if __name__ == "__main__":
    main([the_cache_makes_room_for_overloads])
