#!/usr/bin/env python3
"""Measures how the partitioned keyspace scales. Every node has the same CPU quota and the same number of clients and partitions.

"placed" is one cluster with replication factor 3. The controls are "everywhere" (factor 0) and "separate" (clusters of three nodes,
each with its own keys). A cluster starts with three nodes and rebalances once all have joined.
Members beyond five are learners of main. Clients use all nodes. A "pair" writes to two partitions.
"""

import argparse
import contextlib
import json
import math
import statistics
import sys
import tempfile
import time
from typing import Callable

from contenders import Figures, Goal, cpu_seconds, number, positive, with_spread
from cpu_quota import CpuQuota, QuotaUnavailable
from elastic_cluster import ElasticCluster, metric
from partition_load import Load, even_bounds
from support import SKIPPED, Failure, Tools, wait_until

FACTOR = 3
VALUE_BYTES = 256
WARM_UP_SECONDS = 2
GOAL = Goal(0.75, is_minimum=True)
# If no node is throttled this often, the rate is not the cluster's capacity.
THROTTLED_MIN = 70
LAYOUTS = ["placed", "everywhere", "separate"]
WORKLOADS = ["put", "pair", "hot"]
RATE, MOST_THROTTLED = "Op/s", "Throttled %: most"

# By workload, number of nodes and layout: the figures of each round.
Results = dict[tuple[str, int, str], list[Figures]]


def prepare(options: argparse.Namespace, cluster: ElasticCluster, size: int, factor: int) -> None:
    cluster.start()
    cluster.configure(split_bytes=0, split_requests=0, cooldown_seconds=1)
    cluster.ok("admin", "partitions", "create", "--split-at", ",".join(even_bounds(size * options.keys, size * options.partitions)))
    cluster.configure(replication_factor=factor, rebalance=0)
    cluster.await_rest()
    cluster.grow(size)
    while [node["state"] for node in cluster.await_rest()["nodes"].values()] != ["up"] * size:
        time.sleep(1)
    cluster.configure(rebalance=1)
    cluster.await_rest()
    if factor in (0, size):
        wait_until("the leaders to gather at the oracle",
                   lambda: cluster.layout()["nodes"][cluster.oracle().name]["leaders"] == size * options.partitions, cluster.timeout)
    nodes = cluster.layout()["nodes"]
    cluster.configure(rebalance=0)
    shares = [f"{one.name} (pid {one.process.pid}) {nodes[one.name]['replicas']}/{nodes[one.name]['leaders']}" for one in cluster.nodes]
    print(f"oracle on {cluster.oracle().name}; replicas/leaders: {', '.join(shares)}", file=sys.stderr)


def start_load(options: argparse.Namespace, cluster: ElasticCluster, workload: str) -> Load:
    size = len(cluster.nodes)
    return Load(cluster, "pair" if workload == "pair" else "put", keys=1 if workload == "hot" else size * options.keys,
                value_size=VALUE_BYTES, clients=size * options.clients, duration=options.seconds, warm_up=WARM_UP_SECONDS)


def measure(options: argparse.Namespace, clusters: list[ElasticCluster], workload: str) -> Figures:
    nodes = [node for cluster in clusters for node in cluster.nodes]
    oracles = [cluster.oracle() for cluster in clusters]
    others = [node for node in nodes if node not in oracles]

    def total(name: str) -> float:
        return sum(metric(node, f"lockstep_ranges_{name}_total") for node in nodes)

    calls, batches, commits = total("remote_calls"), total("oracle_batches"), total("commits")
    with contextlib.ExitStack() as stack:
        quotas = {node: stack.enter_context(CpuQuota(options.cores, 1000 * options.period_ms)) for node in nodes}
        for node, quota in quotas.items():
            quota.add_process(node.process.pid)
        loads = [stack.enter_context(start_load(options, cluster, workload)) for cluster in clusters]
        time.sleep(WARM_UP_SECONDS)
        periods = {node: quotas[node].periods() for node in nodes}
        cpu = {node: cpu_seconds(node.process.pid) for node in nodes}
        time.sleep(options.seconds)
        throttled = {node: 100 * quotas[node].throttled_share(periods[node]) for node in nodes}
        used = {node: 100 * (cpu_seconds(node.process.pid) - cpu[node]) / options.seconds / options.cores for node in nodes}
        reports = [load.report() for load in loads]
    for report in reports:
        if report["failed"]:
            print(f"failures: {json.dumps(report['failures'])[:1000]}", file=sys.stderr)
    return {RATE: sum(report["operations_per_second"] for report in reports),
            "Failed": sum(report["failed"] for report in reports),
            "Remote calls per op": (total("remote_calls") - calls) / max(1, total("commits") - commits),
            "Ops per oracle batch": (total("commits") - commits) / max(1, total("oracle_batches") - batches),
            MOST_THROTTLED: max(throttled.values()),
            "Throttled %: oracle": statistics.mean(throttled[node] for node in oracles),
            "Throttled %: others": statistics.mean(throttled[node] for node in others),
            "Quota used %: oracle": statistics.mean(used[node] for node in oracles),
            "Quota used %: others": statistics.mean(used[node] for node in others)}


def run_layout(options: argparse.Namespace, size: int, layout: str, results: Results) -> None:
    count = size // FACTOR if layout == "separate" else 1
    with contextlib.ExitStack() as stack:
        clusters = []
        for _ in range(count):
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-scaling-"))
            clusters.append(stack.enter_context(ElasticCluster(Tools(options.build), directory)))
            prepare(options, clusters[-1], size // count, 0 if layout == "everywhere" else FACTOR)
        for workload in options.workloads:
            figures = measure(options, clusters, workload)
            print(f"{workload}, {size} nodes, {layout}: " + "; ".join(f"{name} {number(value)}" for name, value in figures.items()),
                  file=sys.stderr)
            results.setdefault((workload, size, layout), []).append(figures)


def print_results(results: Results) -> None:
    columns = list(next(iter(results.values()))[0])
    print("| Workload | Nodes | Layout | " + " | ".join(columns) + " | Of separate | Goal |")
    print("|---|---:|---|" + "---:|" * (len(columns) + 1) + "---|")
    for (workload, size, layout), rounds in sorted(results.items(), key=lambda item: WORKLOADS.index(item[0][0])):
        control = results.get((workload, size, "separate"), []) if layout != "separate" else []
        ratios = [ours[RATE] / (theirs[RATE] or math.nan) for ours, theirs in zip(rounds, control)]
        verdict = GOAL.judge(statistics.median(ratios)) if ratios and layout == "placed" and workload != "hot" else ""
        if any(statistics.median(one[MOST_THROTTLED] for one in side) < THROTTLED_MIN for side in (rounds, control) if side):
            verdict = "not limited by the quotas"
        cells = [number(sum(one[name] for one in rounds) if name == "Failed" else statistics.median(one[name] for one in rounds))
                 for name in columns]
        print("| " + " | ".join([workload, str(size), layout, *cells, with_spread(ratios), verdict]) + " |")


def some_of(choices: list[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if not set(text.split(",")) <= set(choices):
            raise argparse.ArgumentTypeError("choose some of " + ",".join(choices))
        return text.split(",")
    return parse


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--nodes", type=some_of(["3", "6", "9", "12", "15", "18"]), default="3,6,12", help="numbers of nodes")
    parser.add_argument("--layouts", type=some_of(LAYOUTS), default=",".join(LAYOUTS), help="with three nodes, only the first is run")
    parser.add_argument("--workloads", type=some_of(WORKLOADS), default=",".join(WORKLOADS), help="hot: puts of one key")
    parser.add_argument("--cores", type=float, default=0.08, help="each node's quota, at least 1 ms per period")
    parser.add_argument("--period-ms", type=positive, default=20, help="the period of the quota")
    parser.add_argument("--clients", type=positive, default=85, help="closed-loop clients per node")
    parser.add_argument("--partitions", type=positive, default=4, help="partitions per node")
    parser.add_argument("--keys", type=positive, default=100_000, help="keys per node; with few, pairs wait for locks")
    parser.add_argument("--seconds", type=positive, default=6, help="length of each load")
    parser.add_argument("--rounds", type=positive, default=1, help="fresh clusters of each kind")
    options = parser.parse_args()
    plans = [(size, layout) for size in map(int, options.nodes) for layout in options.layouts[:1 if size == FACTOR else None]]
    results: Results = {}
    try:
        with CpuQuota(options.cores, 1000 * options.period_ms):
            pass  # fails before any cluster is started
        for index in range(options.rounds):
            for size, layout in plans[::-1 if index % 2 else 1]:
                run_layout(options, size, layout, results)
    except QuotaUnavailable as error:
        print(f"skipped: {error}")
        sys.exit(SKIPPED)
    except (Failure, ValueError) as failure:
        sys.exit(str(failure))
    print_results(results)


if __name__ == "__main__":
    main()
