#!/usr/bin/env python3
"""Measures a node's CPU time per put and get with and without encryption at rest, and how long a key change takes.

Each round loads a fresh node of each variant at the same time, so that other work on the machine slows both alike. Values are
incompressible. CPU time counts all threads until the node is idle again, so it includes flushes and compactions. "Cached" gets read
2,000 keys, and the others read all keys after a restart.
"""

import argparse
import concurrent.futures
import contextlib
import importlib
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
support = importlib.import_module("support")

IDLE_NS_PER_POLL = 10_000_000
CACHED_KEYS = 2000


def cpu_ns(pid: int) -> int:
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))


def cpu_ns_when_idle(pid: int) -> int:
    while True:
        before = cpu_ns(pid)
        time.sleep(0.5)
        if cpu_ns(pid) - before < IDLE_NS_PER_POLL:
            return before


def cost_us(options: argparse.Namespace, node: Any, workload: str, keys: int, *flags: str) -> float:
    before = cpu_ns_when_idle(node.process.pid)
    report = json.loads(subprocess.check_output([
        f"{options.build}/bin/lockstep-bench", workload, "--endpoints", node.client, "--clients", "128", "--connections", "8",
        "--keys", str(keys), "--value-size", str(options.value_bytes), "--random-values", "--count", str(options.keys), "--warm-up", "0",
        "--timeout", "60", "--quiet", "-w", "json", *flags]))
    support.check(report["failed"] == 0, report["failures"])
    return float((cpu_ns_when_idle(node.process.pid) - before) / report["operations"] / 1000)


def key_flags(directory: str, flag: str, name: str) -> list[str]:
    path = pathlib.Path(directory, name)
    if not path.exists():
        path.write_text(os.urandom(32).hex())
    return [flag, str(path)]


def restart(tools: Any, node: Any, command: list[str]) -> None:
    node.terminate()
    node.command = command
    node.start()
    tools.await_leader([node], timeout=600)


def measure(options: argparse.Namespace) -> dict[str, list[float]]:
    """Returns the microseconds per request of the plaintext and the encrypted node."""
    tools = support.Tools(str(options.build.resolve()))
    with contextlib.ExitStack() as stack:
        serve = tools.serve + ["--memory-limit", options.memory_limit]
        directories = [stack.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-encryption-")) for _ in range(2)]
        nodes = [stack.enter_context(support.Cluster(serve, 1, directory)).nodes[0] for directory in directories]
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(2))
        keys, keyless = directories[1], nodes[1].command

        def load(workload: str, count: int, *flags: str) -> list[float]:
            return list(pool.map(lambda node: cost_us(options, node, workload, count, *flags), nodes))
        restart(tools, nodes[0], nodes[0].command)
        restart(tools, nodes[1], keyless + key_flags(keys, "--encryption-key-file", "old"))
        costs = {"put": load("put", options.keys, "--sequential")}
        for node in nodes:
            restart(tools, node, node.command)
        costs["get"] = load("range", options.keys)
        costs["cached get"] = load("range", CACHED_KEYS)
        restart(tools, nodes[1],
                keyless + key_flags(keys, "--encryption-key-file", "new") + key_flags(keys, "--previous-encryption-key-file", "old"))
        size = int(re.findall(r'"total_bytes":(\d+)', nodes[1].log())[-1])
        ms = int(re.findall(r'encryption.converted.*"ms":(\d+)', nodes[1].log())[-1])
    print(f"{costs}; key rotation: {size / 1e6:.0f} MB in {ms} ms", file=sys.stderr)
    return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=ROOT / "build", type=pathlib.Path)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keys", type=int, default=200_000, help="stored keys, and requests per workload")
    parser.add_argument("--value-bytes", type=int, default=1024)
    parser.add_argument("--memory-limit", default="512MiB", help="sets the size of the block cache")
    options = parser.parse_args()
    if options.rounds < 2:
        parser.error("--rounds must be at least 2")
    rounds = [measure(options) for _ in range(options.rounds)]
    print("| Request | Plaintext, us | Encrypted, us | Extra CPU time (standard error) |\n|---|---:|---:|---:|")
    for name in rounds[0]:
        plain, encrypted = zip(*(costs[name] for costs in rounds))
        extra = [100 * (one / base - 1) for one, base in zip(encrypted, plain)]
        print(f"| {name} | {statistics.mean(plain):.1f} | {statistics.mean(encrypted):.1f} "
              f"| {statistics.mean(extra):+.1f} % ({statistics.stdev(extra) / len(extra) ** 0.5:.1f}) |")


if __name__ == "__main__":
    main()
