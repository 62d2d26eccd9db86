#!/usr/bin/env python3
"""Gives etcd 3.5 and Lockstep the same clients and the same seeded faults, and compares what the clients keep and how long they wait.

A run fails if Lockstep violates a guarantee. Differences that a loaded machine can cause are printed as WORSE, and fail only with --strict.
"""

import argparse
import os
import random
import resource
import shutil
import statistics
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from containers import fetch
from parity_faults import make_plan
from parity_run import Server, run_seed
from peer_links import can_find_dialers
from support import FIXED_MEMORY, SKIPPED, Tools

# One randomized election timeout and one timed-out call differ by chance.
MARGIN_SECONDS = 3


def run_server(tools, server, seed, logs):
    with tempfile.TemporaryDirectory(prefix="lockstep-parity-") as directory:
        outcome = run_seed(tools, server, directory, seed)
        logs.mkdir(parents=True, exist_ok=True)
        for path in filter(Path.is_file, Path(directory).iterdir()):
            shutil.copy(path, logs)
        return outcome


def disadvantages(ours, theirs):
    for own, other, margin, unit in ((ours.waits, theirs.waits, MARGIN_SECONDS, " s"), (ours.losses, theirs.losses, 0, "")):
        for (measure, fault), value in own.items():
            if value > other.get((measure, fault), value) + margin:
                yield f"{measure}: {value:.3g}{unit}, etcd {other[measure, fault]:.3g}{unit} ({fault})"


def print_run(seed, ours, theirs):
    plan = make_plan(seed)
    print(f"seed {seed}, round trip {plan.round_trip_ms} ms: " + "; ".join(map(str, [*plan.faults, plan.damage])))
    if ours.is_overloaded or theirs.is_overloaded:
        print("  the machine was overloaded, so the waits mean little: lower --jobs")
    for label, outcome in (("FAIL ", ours), ("etcd ", theirs)):
        for kind, description in outcome.violations.items():
            print(f"  {label} {kind}: {description}")
    for line in disadvantages(ours, theirs):
        print(f"  WORSE {line}")


def summarize(outcomes):
    rows = {"acknowledged writes": sum(one.writes for one in outcomes),
            "runs on an overloaded machine": sum(one.is_overloaded for one in outcomes),
            "runs with a violation": sum(bool(one.violations) for one in outcomes)}
    waits = {}
    for outcome in outcomes:
        counts = [(f"runs with a violation: {kind}", 1) for kind in outcome.violations]
        for row, count in counts + [(measure, count) for (measure, _), count in outcome.losses.items()]:
            rows[row] = rows.get(row, 0) + count
        for (measure, _), seconds in outcome.waits.items():
            waits.setdefault(f"seconds, median (longest): {measure}", []).append(seconds)
    return rows | {row: f"{statistics.median(values):.1f} ({max(values):.1f})" for row, values in waits.items()}


def print_summary(pairs):
    ours, theirs = map(summarize, zip(*pairs))
    print("\n| Measure | Lockstep | etcd |\n|---|---:|---:|")
    for row in sorted(ours | theirs):
        print(f"| {row} | {ours.get(row, 'none')} | {theirs.get(row, 'none')} |")


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--seed", type=int, default=os.environ.get("LOCKSTEP_FIRST_SEED") or random.randrange(1 << 32),
                        help="the first seed (default: LOCKSTEP_FIRST_SEED, or a random one)")
    parser.add_argument("--seeds", type=int, default=1, help="number of runs, of about a minute each")
    parser.add_argument("--jobs", type=int, default=1, help="concurrent runs")
    parser.add_argument("--strict", action="store_true", help="also fail on WORSE; for an idle machine")
    options = parser.parse_args()
    if min(options.seeds, options.jobs) < 1:
        parser.error("--seeds and --jobs must be at least 1")
    return options


def main():
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    tools = Tools(os.path.abspath(options.build))
    # With one thread, a nearly idle etcd takes less CPU time. Its timeout decides no verdict, so it need not allow for an overload.
    servers = [Server("lockstep", [*tools.serve, FIXED_MEMORY], 120),
               Server("etcd", ["env", "GOMAXPROCS=1", fetch("fetch_etcd35.sh", tools.build)], 25)]
    if not can_find_dialers():
        print("skipped: cutting links needs a kernel with sock_diag")
        sys.exit(SKIPPED)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    logs = Path(tools.build, "parity-logs")
    print(f"to repeat: {sys.argv[0]} {options.build} --seed {options.seed} --seeds {options.seeds}; logs of findings: {logs}")
    pairs = []
    with ProcessPoolExecutor(len(servers) * options.jobs) as pool:
        runs = {seed: [pool.submit(run_server, tools, server, seed, logs / str(seed) / server.name) for server in servers]
                for seed in range(options.seed, options.seed + options.seeds)}
        try:
            for seed, tasks in runs.items():
                ours, theirs = (task.result() for task in tasks)
                pairs.append((ours, theirs))
                print_run(seed, ours, theirs)
                if not (ours.violations or theirs.violations or any(disadvantages(ours, theirs))):
                    shutil.rmtree(logs / str(seed))
        finally:
            pool.shutdown(cancel_futures=True)
    print_summary(pairs)
    sys.exit(any(ours.violations or options.strict and any(disadvantages(ours, theirs)) for ours, theirs in pairs))


if __name__ == "__main__":
    main()
