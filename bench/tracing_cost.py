#!/usr/bin/env python3
"""Measures a node's CPU time per request with tracing off and on, against a build without request timelines.

    bench/tracing_cost.py --baseline OLDER/bin/lockstep [--build DIR] [--rounds 20]

Each round starts a fresh node for each variant, in rotating order. "baseline again" shows the noise of the machine.
With --collector HOST:PORT, one more variant traces every request.
"""

import argparse
import importlib
import json
import pathlib
import socket
import statistics
import subprocess
import sys
import tempfile
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
support = importlib.import_module("support")

WORKLOADS = ("put", "range")


def cpu_ns(pid: int) -> int:
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))


def measure(tools: Any, command: list[str], count: int) -> dict[str, float]:
    """Returns the nanoseconds per request of each workload."""
    costs = {}
    with tempfile.TemporaryDirectory(prefix="lockstep-tracing-") as directory, support.Cluster(command, 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        for workload in WORKLOADS:
            before = cpu_ns(node.process.pid)
            report = json.loads(subprocess.check_output([
                f"{tools.build}/bin/lockstep-bench", workload, "--endpoints", node.client, "--clients", "128", "--connections", "8",
                "--keys", "10000", "--value-size", "256", "--count", str(count), "--warm-up", "0", "--quiet", "-w", "json"]))
            support.check(report["failed"] == 0, report["failures"])
            costs[workload] = (cpu_ns(node.process.pid) - before) / report["operations"]
    return costs


def print_costs(rounds: dict[str, list[dict[str, float]]]) -> None:
    for workload in WORKLOADS:
        for name, costs in rounds.items():
            extra = [100 * (one[workload] / base[workload] - 1) for one, base in zip(costs, rounds["baseline"])]
            error = statistics.stdev(extra) / len(extra) ** 0.5
            print(f"{workload:6} {name:18} {statistics.median(one[workload] for one in costs):7.0f} ns"
                  f"  {statistics.mean(extra):+6.1f} % (standard error {error:.1f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", required=True)
    parser.add_argument("--build", default=ROOT / "build", type=pathlib.Path)
    parser.add_argument("--collector")
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--count", type=int, default=100_000, help="requests per workload and round")
    options = parser.parse_args()
    if options.rounds < 2:
        parser.error("--rounds must be at least 2")
    tools = support.Tools(str(options.build.resolve()))
    baseline, tracing = [options.baseline, "serve"], tools.serve + ["--enable-distributed-tracing", "--distributed-tracing-address"]
    with socket.create_server(("127.0.0.1", 0)) as unused:
        variants = {"baseline": baseline, "baseline again": baseline, "tracing off": tools.serve,
                    "on, none sampled": tracing + [f"127.0.0.1:{unused.getsockname()[1]}"]}
        if options.collector:
            variants["on, all sampled"] = tracing + [options.collector, "--distributed-tracing-sampling-rate=1000000"]
        rounds: dict[str, list[dict[str, float]]] = {name: [] for name in variants}
        order = list(variants)
        for _ in range(options.rounds):
            for name in order:
                rounds[name].append(measure(tools, variants[name], options.count))
            order.append(order.pop(0))
    print_costs(rounds)


if __name__ == "__main__":
    main()
