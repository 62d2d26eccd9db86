#!/usr/bin/env python3
"""Deletes many keys in one request on one node of Lockstep and of etcd, and prints what other clients and the memory feel."""

import argparse
import os
import pathlib
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from large_results import MIB, call, encode, must, prefix, put  # noqa: E402
from support import Cluster, Tools  # noqa: E402

BATCH = 125
SETTLE_SECONDS = 3


def longest_wait(node: Any, done: threading.Event, path: str, **request: Any) -> float:
    """Seconds that one request took at most, with its retries."""
    longest = 0.0
    while not done.wait(0.01):
        began = time.monotonic()
        while "header" not in call(node, path, key=encode("other"), **request) and not done.wait(0.01):
            pass
        longest = max(longest, time.monotonic() - began)
    return longest


def measure(node: Any, keys: int) -> str:
    for batch in range(keys // BATCH):
        names = [f"/registry/pods/namespace-{batch:04}/pod-{os.urandom(8).hex()}" for _ in range(BATCH)]
        must(node, "kv/txn", success=[put(name, os.urandom(100)) for name in names])
    time.sleep(SETTLE_SECONDS)
    pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets VmHWM
    before = node.resident_bytes() // MIB
    done = threading.Event()
    with ThreadPoolExecutor(2) as pool:
        write = pool.submit(longest_wait, node, done, "kv/put")
        read = pool.submit(longest_wait, node, done, "kv/range", serializable=True)
        try:
            call(node, "kv/deleterange", **prefix("/registry"))  # goes on after a timeout
            while "header" not in call(node, "kv/put", key=encode("other")):
                time.sleep(0.1)
            time.sleep(SETTLE_SECONDS)
        finally:
            done.set()
    peak = node.resident_bytes("VmHWM") // MIB
    if must(node, "kv/range", count_only=True, **prefix("/registry")).get("count"):
        raise RuntimeError("the keys were not deleted")
    return f"{before} | {peak} | {write.result():.2f} | {read.result():.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--etcd", help="etcd's executable; without it only Lockstep is measured")
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    tools = Tools(options.build)
    print("| | memory before, MiB | peak, MiB | longest put, s | longest serializable read, s |\n|---|---|---|---|---|")
    for name, command in [("Lockstep", tools.serve)] + ([("etcd", [options.etcd])] if options.etcd else []):
        with tempfile.TemporaryDirectory() as directory, Cluster(command, 1, directory) as cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            print(f"| {name} | {measure(cluster.nodes[0], options.keys)} |", flush=True)


if __name__ == "__main__":
    main()
