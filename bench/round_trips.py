#!/usr/bin/env python3
"""Counts the round trips between members that partitions and typed services need, through each of three members."""

import argparse
import base64
import contextlib
import json
import os
import statistics
import tempfile
import time
import urllib.request
from typing import Any, Callable, Iterator

from contenders import build_generator, delayed_links, positive
from support import Cluster, Node, Tools, check, run

SAMPLES = 9


def post(node: Node, path: str, request: dict[str, Any]) -> Any:
    with urllib.request.urlopen(f"http://{node.client}{path}", json.dumps(request).encode(), timeout=10) as response:
        return json.load(response)


def encoded(keys: str) -> list[str]:
    return [base64.b64encode(key.encode()).decode() for key in keys]


def read(node: Node, keys: str) -> Any:
    return post(node, "/v3/ranges/read", {"keys": encoded(keys)})


def commit(node: Node, keys: str, **fields: object) -> None:
    post(node, "/v3/ranges/commit", {"writes": [{"key": key, "value": key} for key in encoded(keys)], **fields})


PARTITION_CALLS: dict[str, Callable[[Node], object]] = {
    "put in the first partition": lambda node: commit(node, "a"),
    "put in the second partition": lambda node: commit(node, "z"),
    "put in both": lambda node: commit(node, "az"),
    "read of the first partition": lambda node: read(node, "a"),
    "read of both": lambda node: read(node, "az"),
    "transaction that reads and writes both":
        lambda node: commit(node, "az", read_keys=encoded("az"), read_stamp=read(node, "az")["read_stamp"]),
}
TYPED_CALLS: dict[str, Callable[[Node], object]] = {
    "typed command": lambda node: post(node, "/counter.Counter/Add", {"name": "apples"}),
    "typed query": lambda node: post(node, "/counter.Counter/Get", {"name": "apples"}),
}


@contextlib.contextmanager
def distant_nodes(options: argparse.Namespace, command: list[str]) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory(prefix="lockstep-bench-") as directory:
        cluster = Cluster(command, 3, directory, is_proxied=True)
        with delayed_links(options, cluster), cluster:
            cluster.start()
            Tools(options.build).await_leader(cluster.nodes)
            yield cluster.nodes


def print_counts(options: argparse.Namespace, nodes: list[Node], calls: dict[str, Callable[[Node], object]]) -> None:
    round_trip = options.round_trip_ms / 1000

    def count(call: Callable[[Node], object], node: Node) -> float:
        time.sleep(4 * round_trip)  # until the locks of the last call are resolved
        began = time.monotonic()
        call(node)
        return (time.monotonic() - began) / round_trip

    print("| Round trips through | " + " | ".join(node.name for node in nodes) + " |\n|---|---:|---:|---:|")
    for name, call in calls.items():
        medians = [statistics.median(count(call, node) for _ in range(SAMPLES)) for node in nodes]
        print(f"| {name} | " + " | ".join(f"{median:.1f}" for median in medians) + " |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--round-trip-ms", type=positive, default=40, help="added between any two members (default: 40)")
    options = parser.parse_args()
    options.generator = build_generator(options.build)
    tools = Tools(options.build)
    with distant_nodes(options, tools.serve) as nodes:
        admin = [tools.lockstep, "--endpoints", nodes[0].client, "admin"]
        created = run([*admin, "partitions", "create", "--split-at", "m"])
        check(created.returncode == 0, created.stderr)
        time.sleep(10)  # the groups move to their preferred leaders
        print_counts(options, nodes, PARTITION_CALLS)
        print(run([*admin, "cluster", "status"]).stdout)
    with distant_nodes(options, [os.path.join(options.build, "tests", "counter")]) as nodes:
        print_counts(options, nodes, TYPED_CALLS)


if __name__ == "__main__":
    main()
