#!/usr/bin/env python3
"""Runs the counter example on three processes of Lockstep and of libraft in alternating rounds, and prints the medians."""

import argparse
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tests/e2e"))
from support import Cluster, check, wait_until  # noqa: E402

SYSTEMS = ["lockstep", "lockstep-unchecked", "libraft", "libraft-batched"]


def windows(cluster: Any) -> list[dict[str, int]]:
    """The seconds of load that the leader has reported."""
    check(all(node.alive() for node in cluster.nodes), "a node has ended")
    return [json.loads(line) for node in cluster.nodes for line in node.log().splitlines() if line.startswith('{"commands"')]


def cpu_seconds(cluster: Any) -> float:
    stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in cluster.nodes]
    return sum(int(fields[13]) + int(fields[14]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def measure(build: str, system: str, clients: int, seconds: int) -> tuple[float, float, float]:
    """Returns commands per second, p99 in ms, and the CPU time of all nodes per command in us."""
    command = [f"{build}/bin/lockstep_counter", "--clients", str(clients)]
    if system == "lockstep-unchecked":
        command += ["--divergence-check-interval", "0"]
    with tempfile.TemporaryDirectory() as directory, Cluster(command, 3, directory) as cluster:
        if system.startswith("libraft"):
            batch = clients if system == "libraft-batched" else 1
            for number, node in enumerate(cluster.nodes, 1):
                os.mkdir(node.data_dir)
                node.command = [f"{build}/bin/libraft_counter", str(clients), str(batch), node.data_dir, str(number)]
                node.command += [member.peer for member in cluster.nodes]
        cluster.start()
        warm_up = len(wait_until("a second of load", lambda: windows(cluster)))
        cpu_before = cpu_seconds(cluster)
        time.sleep(seconds)
        cores = (cpu_seconds(cluster) - cpu_before) / seconds
        measured = windows(cluster)[warm_up:]
    rate = sum(window["commands"] for window in measured) * 1e9 / sum(window["ns"] for window in measured)
    return rate, statistics.median(window["p99_ns"] for window in measured) / 1e6, cores / rate * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 16, 256], help="commands in flight")
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=SYSTEMS,
                        help="unchecked: without the divergence check; batched: all waiting commands in one raft_apply")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5)
    options = parser.parse_args()
    if options.seconds < 2 or options.rounds < 1:
        parser.error("a measurement needs at least 2 seconds and 1 round")
    print("| in flight | system | commands/s | p99, ms | CPU per command, us |\n|---:|---|---:|---:|---:|")
    for clients in options.clients:
        rounds = [[measure(options.build, system, clients, options.seconds) for system in options.systems] for _ in range(options.rounds)]
        for system, results in zip(options.systems, zip(*rounds)):
            rate, p99, cpu = map(statistics.median, zip(*results))
            print(f"| {clients} | {system} | {rate:,.0f} | {p99:.2f} | {cpu:.2f} |", flush=True)


if __name__ == "__main__":
    main()
