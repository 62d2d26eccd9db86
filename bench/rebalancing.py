#!/usr/bin/env python3
"""Measures what splits and moves cost. A client without retries reads and writes at a fixed rate meanwhile.

"split": the longest latency while one partition splits in half, and for as long without a split. Latency counts from when a request is due.
"4", "6": three nodes grow to that many, and the new ones are drained again. Moved bytes are the sizes of all replicas that the planner
adds. The least for an even spread is the new nodes' share; the least for the layout reached counts only the replicas that stay.
"""

import argparse
import contextlib
import json
import statistics
import sys
import tempfile
import time
from typing import Any, Iterator

from contenders import Figures, Goal, positive, with_spread
from elastic_cluster import ElasticCluster
from partition_load import Load, even_bounds, preload
from scaling import FACTOR, some_of
from support import Failure, Tools, check

VALUE_BYTES = 1024
# A move stays visible for at least two seconds, so none is missed.
POLL_SECONDS = 0.5
REST_SECONDS = 4
TIMEOUT_SECONDS = 1800
PAUSE, FAILED = "longest latency during the split (ms)", "failed requests"
OF_EVEN, OF_REACHED = "moved / least for an even spread", "moved / least for the layout reached"
LIMITS = {PAUSE: 100, FAILED: 0, OF_EVEN: 1.3, OF_REACHED: 1.3}


@contextlib.contextmanager
def filled_cluster(options: argparse.Namespace, keys: int, partitions: int) -> Iterator[ElasticCluster]:
    with (tempfile.TemporaryDirectory(prefix="lockstep-rebalancing-") as directory,
          ElasticCluster(Tools(options.build), directory) as cluster):
        cluster.timeout = TIMEOUT_SECONDS
        cluster.start()
        cluster.configure(split_bytes=0, split_requests=0, cooldown_seconds=1, rebalance=0)
        if partitions > 1:
            cluster.ok("admin", "partitions", "split", *even_bounds(keys, partitions))
        preload(cluster, keys, VALUE_BYTES)
        cluster.await_rest()
        yield cluster


def steady_load(options: argparse.Namespace, cluster: ElasticCluster, keys: int) -> Load:
    # Small values keep the partitions near their first size.
    return Load(cluster, "mixed", read_percent=50, keys=keys, value_size=16, rate=options.rate, timeout=5)


def request_counts(report: Any) -> Figures:
    if report["failed"]:
        print(f"failures: {json.dumps(report['failures'])}", file=sys.stderr)
    return {"requests": report["operations"] + report["failed"], FAILED: report["failed"]}


def measure_split(options: argparse.Namespace) -> Figures:
    keys = (options.split_mib << 20) // VALUE_BYTES
    with filled_cluster(options, keys, 1) as cluster:
        with steady_load(options, cluster, keys) as load:
            time.sleep(1)
            began = time.monotonic()
            cluster.ok("admin", "partitions", "split", *even_bounds(keys, 2))
            seconds = time.monotonic() - began
            cluster.await_rest()
            during = load.stop()
        with steady_load(options, cluster, keys) as load:
            time.sleep(time.monotonic() - began)
            control = load.stop()
        for node in cluster.nodes:
            sys.stderr.writelines(line for line in node.log().splitlines(keepends=True) if "partition.split" in line)
    return {PAUSE: during["latency"]["max_us"] / 1000, "longest latency without a split (ms)": control["latency"]["max_us"] / 1000,
            "p99 during the split (ms)": during["latency"]["p99_us"] / 1000, "duration (s)": seconds, **request_counts(during)}


def replicas_of(layout: Any) -> set[tuple[int, str]]:
    return {(one["group"], node) for one in layout["partitions"] for node in one["nodes"]}


def rebalance(cluster: ElasticCluster) -> Figures:
    layout = cluster.await_rest()
    sizes = {one["group"]: one["bytes"] for one in layout["partitions"]}
    first = replicas_of(layout)
    moved = 0
    began = last_busy = time.monotonic()
    cluster.configure(rebalance=1)
    while time.monotonic() - last_busy < REST_SECONDS:
        check(time.monotonic() - began < TIMEOUT_SECONDS, "the planner does not come to rest")
        time.sleep(POLL_SECONDS)
        before, layout = replicas_of(layout), cluster.layout()
        moved += sum(sizes[group] for group, _ in replicas_of(layout) - before)
        if not layout["is_at_rest"]:
            last_busy = time.monotonic()
    check(moved, f"nothing has moved: {layout['problems']}")
    held = [node["bytes"] for node in layout["nodes"].values()]
    return {"moved (MB)": moved / 1e6, OF_EVEN: moved / (FACTOR * sum(sizes.values()) * (1 - FACTOR / len(held))),
            OF_REACHED: moved / sum(sizes[group] for group, _ in replicas_of(layout) - first),
            "fullest node / mean": max(held) / statistics.mean(held), "time until rest (s)": last_busy - began}


def measure_growth(options: argparse.Namespace, size: int) -> Figures:
    keys = (options.move_mib << 20) // VALUE_BYTES
    with filled_cluster(options, keys, options.partitions) as cluster:
        cluster.grow(size)
        with steady_load(options, cluster, keys) as load:
            figures = rebalance(cluster)
            for flags in (["--no-wait"], []):
                for node in cluster.nodes[FACTOR:]:
                    cluster.ok("admin", "node", "drain", node.name, *flags)
            report = load.stop()
    return {**figures, "longest latency (ms)": report["latency"]["max_us"] / 1000, **request_counts(report)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--only", type=some_of(["split", "4", "6"]), default="split,4,6", help="the cases to run")
    parser.add_argument("--split-mib", type=positive, default=256, help="size of the partition that splits")
    parser.add_argument("--move-mib", type=positive, default=96, help="total size of the partitions that are rebalanced")
    parser.add_argument("--partitions", type=positive, default=24, help="number of those partitions")
    parser.add_argument("--rate", type=positive, default=1000, help="requests per second")
    parser.add_argument("--rounds", type=positive, default=1, help="fresh clusters for each case")
    options = parser.parse_args()
    print("| Case | Measure | Result | Goal, for the worst round |\n|---|---|---:|---|")
    for case in options.only:
        try:
            rounds = [measure_split(options) if case == "split" else measure_growth(options, int(case)) for _ in range(options.rounds)]
        except Failure as failure:
            sys.exit(str(failure))
        title = f"split of {options.split_mib} MiB" if case == "split" else f"3 to {case} nodes"
        for name in rounds[0]:
            values = [one[name] for one in rounds]
            verdict = Goal(LIMITS[name], is_ratio=False).judge(max(values)) if name in LIMITS else ""
            print(f"| {title} | {name} | {with_spread(values)} | {verdict} |", flush=True)


if __name__ == "__main__":
    main()
