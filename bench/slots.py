#!/usr/bin/env python3
"""Measures how a typed service scales over slots, by the method of scaling.py: every node has the same CPU quota, clients and slots.

One cluster, grown from three nodes, runs beside separate clusters of three. "put" writes 256 bytes, "send" also sends them to the inbox
of another key, and "authenticated" is a put whose token is looked up in a table.
"""

import argparse
import contextlib
import statistics
import subprocess
import sys
import tempfile
import time

from contenders import Goal, number, positive, with_spread
from cpu_quota import CpuQuota, QuotaUnavailable
from elastic_cluster import ElasticCluster
from scaling import FACTOR, THROTTLED_MIN, some_of
from slot_layout import await_even_slots
from support import FIXED_MEMORY, SKIPPED, Failure, Tools

GOAL = Goal(0.8, is_minimum=True)
# "send" is last, because its backlog would slow the next load.
WORKLOADS = ["put", "authenticated", "send"]
WARM_UP_SECONDS = 4


def measure(options: argparse.Namespace, clusters: list[ElasticCluster], workload: str) -> tuple[int, int, float]:
    """The rate, the number of failed calls, and the highest share of throttled periods in percent."""
    with contextlib.ExitStack() as stack:
        quotas = []
        for node in [node for cluster in clusters for node in cluster.nodes]:
            quotas.append(stack.enter_context(CpuQuota(options.cores, 1000 * options.period_ms)))
            quotas[-1].add_process(node.process.pid)
        loads = []
        for cluster in clusters:
            numbers = [len(cluster.nodes) * options.clients, len(cluster.nodes) * options.keys, WARM_UP_SECONDS, options.seconds]
            command = [options.build + "/bin/slots_bench", workload, cluster.endpoints(), *map(str, numbers)]
            loads.append(stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True)))
        time.sleep(WARM_UP_SECONDS)
        periods = [quota.periods() for quota in quotas]
        time.sleep(options.seconds)
        throttled = max(100 * quota.throttled_share(before) for quota, before in zip(quotas, periods))
        reports = [[int(word) for word in load.communicate()[0].split()] for load in loads]
    return sum(rate for rate, _ in reports), sum(failed for _, failed in reports), throttled


def run_layout(options: argparse.Namespace, count: int) -> dict[str, tuple[int, int, float]]:
    size = options.nodes // count
    tools = Tools(options.build)
    tools.serve = [options.build + "/bin/slots_bench", "serve", str(size * options.slots), FIXED_MEMORY]
    with contextlib.ExitStack() as stack:
        clusters = []
        for _ in range(count):
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-slots-"))
            clusters.append(stack.enter_context(ElasticCluster(tools, directory)))
            clusters[-1].start()
            clusters[-1].grow(size)
            await_even_slots(clusters[-1])
        figures = {workload: measure(options, clusters, workload) for workload in options.workloads}
    print(f"{count} x {size} nodes: {figures}", file=sys.stderr)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--nodes", type=int, choices=[6, 9, 12], default=6)
    parser.add_argument("--workloads", type=some_of(WORKLOADS), default=",".join(WORKLOADS))
    parser.add_argument("--cores", type=float, default=0.08, help="each node's quota, at least 1 ms per period")
    parser.add_argument("--period-ms", type=positive, default=20, help="the period of the quota")
    parser.add_argument("--clients", type=positive, default=85, help="closed-loop clients per node")
    parser.add_argument("--slots", type=positive, default=4, help="slots per node")
    parser.add_argument("--keys", type=positive, default=100_000, help="keys per node")
    parser.add_argument("--seconds", type=positive, default=6, help="length of each load")
    parser.add_argument("--rounds", type=positive, default=1, help="fresh clusters of each kind")
    options = parser.parse_args()
    try:
        with CpuQuota(options.cores, 1000 * options.period_ms):
            pass  # fails before any cluster is started
        rounds = [(run_layout(options, 1), run_layout(options, options.nodes // FACTOR)) for _ in range(options.rounds)]
    except QuotaUnavailable as error:
        print(f"skipped: {error}")
        sys.exit(SKIPPED)
    except (Failure, ValueError) as failure:
        sys.exit(str(failure))
    print("| Workload | One cluster, op/s | Separate, op/s | Failed | Of separate | Goal |\n|---|---:|---:|---:|---:|---|")
    for workload in options.workloads:
        sides = [[one[side][workload] for one in rounds] for side in (0, 1)]
        ratios = [ours[0] / max(1, theirs[0]) for ours, theirs in zip(*sides)]
        is_limited = all(statistics.median(one[2] for one in side) >= THROTTLED_MIN for side in sides)
        rates = [number(statistics.median(one[0] for one in side)) for side in sides]
        failed = sum(one[1] for side in sides for one in side)
        verdict = GOAL.judge(statistics.median(ratios)) if is_limited else "not limited by the quotas"
        print("| " + " | ".join([workload, *rates, str(failed), with_spread(ratios), verdict]) + " |")


if __name__ == "__main__":
    main()
