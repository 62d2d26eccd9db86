#!/usr/bin/env python3
"""The partitioned keyspace beside our etcd keyspace, etcd, and what no write can do without.

    bench/partitions.py [--build DIR] [--rounds 3] [--seconds 3] [--partitions 16] [--before LOCKSTEP] [--shards N]

Three nodes with data sync; every measure has a fresh cluster, and their order turns from round to round. One client's time is the
mean of its medians at the three nodes. "pair" puts two keys in one transaction.
Rates are those of 128 clients, and of 1,024 ("saturated"). --before names an older program, whose etcd keyspace is measured too.
--shards measures both keyspaces once more, on nodes with that many shards.
"""

import argparse
import json
import os
import re
import shutil
import statistics
import sys
import tempfile
from functools import partial
from typing import Any, Callable

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))
from support import Cluster, Tools, check, run, wait_until  # noqa: E402

KEYS = 100_000
# The usual 128 clients are 8 for each partition, and leave the processors idle at times.
SATURATING_CLIENTS = 1024
# What is compared: name, measure, by what it is divided, budget, whether more is better.
RATIOS = [
    ("one client's put", "partitions put (us)", "group put (us)", 1.3, False),
    ("puts", "partitions put (op/s)", "group put (op/s)", 0.8, True),
    ("puts, saturated", "partitions put, saturated (op/s)", "group put, saturated (op/s)", 0.8, True),
    ("reads", "partitions read (op/s)", "group read (op/s)", 0.8, True),
    ("one client's pair", "partitions pair (us)", "partitions put (us)", 1.6, False),
    ("pairs", "partitions pair (op/s)", "etcd pair (op/s)", 2.0, True),
    ("pairs, saturated", "partitions pair, saturated (op/s)", "etcd pair, saturated (op/s)", 2.0, True),
    ("the etcd keyspace", "group put (op/s)", "before put (op/s)", 0.97, True),
    ("shards: the etcd keyspace's puts", "sharded group put (op/s)", "group put (op/s)", 0.97, True),
    ("shards: the etcd keyspace's reads", "sharded group read (op/s)", "group read (op/s)", 0.97, True),
    ("shards: puts", "sharded partitions put (op/s)", "partitions put (op/s)", 0.97, True),
    ("shards: puts, saturated", "sharded partitions put, saturated (op/s)", "partitions put, saturated (op/s)", 0.97, True),
    ("shards: reads", "sharded partitions read (op/s)", "partitions read (op/s)", 0.97, True),
]


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.tools = Tools(os.path.abspath(options.build))

    def load(self, endpoints: str, *words: str, seconds: float) -> Any:
        done = run([os.path.join(self.tools.build, "bin", "lockstep-bench"), *words, "--endpoints", endpoints, "--keys", str(KEYS),
                    "--duration", str(seconds), "--warm-up", str(seconds / 3), "--quiet", "-w", "json"], timeout=300)
        check(done.returncode == 0, "lockstep-bench %s: %s%s" % (" ".join(words), done.stdout, done.stderr))
        return json.loads(done.stdout)

    def make_partitions(self, endpoints: str) -> None:
        def admin(*words: str) -> str:
            done = run([self.tools.lockstep, "admin", *words, "--endpoints", endpoints])
            check(done.returncode == 0, done.stderr)
            return str(done.stdout)

        def have_gathered() -> bool:
            leaders = {one["leader"] for one in json.loads(admin("cluster", "status", "-w", "json"))["partitions"]}
            return len(leaders) == 1 and "" not in leaders

        count = self.options.partitions
        for setting in ("split-bytes", "split-requests"):
            admin("config", "set", "partitions/" + setting, "0")
        if self.options.scattered:
            admin("config", "set", "partitions/gather-leaders", "0")
        admin("partitions", "create", "--split-at", ",".join("%016d" % (KEYS * i // count) for i in range(1, count)))
        if not self.options.scattered:
            wait_until("one leader of all partitions", have_gathered)

    def measure(self, name: str, command: list[str], workload: str, is_partitioned: bool, shards: int = 1) -> dict[str, float]:
        words = [{"read": "range"}.get(workload, workload)] + (["--partitioned"] if is_partitioned else [])
        with tempfile.TemporaryDirectory(prefix="lockstep-partitions-") as directory, Cluster(command, 3, directory) as cluster:
            if shards > 1:
                cluster.set_shards(shards)
            cluster.start()
            self.tools.await_leader(cluster.nodes)
            if is_partitioned:
                self.make_partitions(cluster.endpoints())
            figures = {}
            if workload == "read":
                words.append("--preload")
            else:
                alone = [self.load(node.client, *words, "--clients", "1", "--connections", "1", seconds=self.options.seconds / 3)
                         for node in cluster.nodes]
                figures["%s %s (us)" % (name, workload)] = statistics.mean(one["latency"]["p50_us"] for one in alone)
            many = self.load(cluster.endpoints(), *words, seconds=self.options.seconds)
            figures["%s %s (op/s)" % (name, workload)] = many["operations_per_second"]
            if workload != "read":
                most = self.load(cluster.endpoints(), *words, "--clients", str(SATURATING_CLIENTS), seconds=self.options.seconds)
                figures["%s %s, saturated (op/s)" % (name, workload)] = most["operations_per_second"]
            return figures

    def floor(self) -> dict[str, float]:
        with tempfile.TemporaryDirectory(prefix="lockstep-partitions-") as directory, Cluster(self.tools.serve, 1, directory) as cluster:
            os.mkdir(os.path.join(directory, "bare"))
            text = run([os.path.join(self.tools.build, "bin", "log_bench"), os.path.join(directory, "bare"), "1"]).stdout
            sync = re.search(r"bare, +1 entries a write: durable in +([\d.]+) us", text)
            assert sync is not None, text
            cluster.start()
            self.tools.await_leader(cluster.nodes)
            call = self.load(cluster.endpoints(), "range", "--consistency", "serializable", "--clients", "1", seconds=1)
            return {"floor: a data sync and a round trip (us)": float(sync.group(1)) + call["latency"]["p50_us"]}

    def steps(self) -> list[Callable[[], dict[str, float]]]:
        ours = self.tools.serve
        plans = [("group", ours, "put", False), ("partitions", ours, "put", True), ("partitions", ours, "pair", True),
                 ("group", ours, "pair", False), ("group", ours, "read", False), ("partitions", ours, "read", True)]
        if self.options.before:
            plans.insert(0, ("before", [self.options.before, "serve"], "put", False))
        if shutil.which("etcd"):
            plans.append(("etcd", ["etcd"], "pair", False))
        steps: list[Callable[[], dict[str, float]]] = [self.floor]
        for name, command, workload, is_partitioned in plans:
            if self.options.only and workload not in self.options.only.split(","):
                continue
            steps.append(partial(self.measure, name, command, workload, is_partitioned))
            if self.options.shards > 1 and command == ours:
                steps.append(partial(self.measure, "sharded " + name, command, workload, is_partitioned, self.options.shards))
        return steps


def spread(values: list[float], form: str) -> str:
    return "%s (%s to %s)" % (form % statistics.median(values), form % min(values), form % max(values))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build"))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--partitions", type=int, default=16)
    parser.add_argument("--scattered", action="store_true", help="leave the partitions' leaders where they were elected")
    parser.add_argument("--before")
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--only", help="some of put,pair,read")
    options = parser.parse_args()
    steps = Bench(options).steps()
    rounds: list[dict[str, float]] = []
    for number in range(options.rounds):
        rounds.append({})
        for step in steps[::-1] if number % 2 else steps:
            rounds[-1].update(step())
    print("| measure | median (lowest to highest) |\n|---|---:|")
    for name in sorted(rounds[0]):
        print("| %s | %s |" % (name, spread([figures[name] for figures in rounds], "%.0f")))
    print("\n| ratio | | budget | |\n|---|---:|---:|---|")
    for name, above, below, budget, is_more_better in RATIOS:
        if above in rounds[0] and below in rounds[0]:
            ratios = [figures[above] / figures[below] for figures in rounds]
            is_met = statistics.median(ratios) >= budget if is_more_better else statistics.median(ratios) <= budget
            print("| %s | %s | %s %g | %s |" % (name, spread(ratios, "%.2f"), "≥" if is_more_better else "≤", budget,
                                                "met" if is_met else "missed"))


if __name__ == "__main__":
    main()
