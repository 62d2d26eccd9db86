#!/usr/bin/env python3
"""Measures a standby of etcd on loopback: its load, its lag, and the switch under load."""

import argparse
import contextlib
import itertools
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from etcd_standby import start_etcd, urls_of, write  # noqa: E402
from large_results import encode, must, put  # noqa: E402
from standby import promote, region, standby_command, try_call  # noqa: E402
from support import Tools, check, run  # noqa: E402

QUOTA = ["--quota-backend-bytes", str(8 << 30)]


def fill(etcd: Any, keys: int) -> None:
    for first in range(0, keys, 1000):
        must(etcd, "kv/txn", success=[put(f"/registry/pods/{number:012d}", os.urandom(128).hex()) for number in range(first, first + 1000)])


def measure_lag(etcd: Any, member: Any) -> list[float]:
    """Milliseconds from a put's answer until a stale read of the standby has it."""
    lags = []
    for _ in range(300):
        revision, began = write(etcd, "lag"), time.monotonic()
        while int(must(member, "kv/range", key=encode("lag"), serializable=True)["header"]["revision"]) < revision:
            time.sleep(0.001)
        lags.append(1000 * (time.monotonic() - began))
        time.sleep(0.01)
    return sorted(lags)


def probe_during(work: Callable[[], object], nodes: list[Any]) -> tuple[float, list[list[float]]]:
    """Returns the seconds of `work`, and when each node answered a put meanwhile."""
    answered: list[list[float]] = [[] for _ in nodes]
    stop = threading.Event()

    def probe() -> None:
        while not stop.wait(0.005):
            for node, times in zip(nodes, answered):
                if "header" in try_call(node, "kv/put", key=encode("probe")):
                    times.append(time.monotonic())

    writer = threading.Thread(target=probe)
    writer.start()
    try:
        time.sleep(0.3)
        began = time.monotonic()
        work()
        seconds = time.monotonic() - began
        time.sleep(0.3)
    finally:
        stop.set()
        writer.join()
    return seconds, answered


def longest_gap(times: list[float]) -> float:
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def run_round(options: argparse.Namespace, tools: Any, etcd: Any, directory: str) -> None:
    with region(tools.serve, options.members, directory, "standby", ["--standby-of", urls_of(etcd), *QUOTA]) as standby:
        began = time.monotonic()
        standby.start()
        while run(standby_command(tools, standby.nodes, "status")).returncode != 0:
            check(time.monotonic() < began + 3600, "the standby does not become current")
            time.sleep(0.5)
        loaded = time.monotonic() - began
        with subprocess.Popen([os.path.join(tools.build, "bin", "lockstep-bench"), "put", "--endpoints", etcd.endpoints(), "-q", "--rate",
                               str(options.rate), "--duration", "600", "--keys", "1000", "--leases", str(options.leases)],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load, contextlib.ExitStack() as stack:
            stack.callback(load.kill)
            time.sleep(2)
            lags = measure_lag(etcd.nodes[0], standby.nodes[0])
            seconds, (before, after) = probe_during(lambda: promote(tools, urls_of(etcd), standby.nodes), [etcd.nodes[0], standby.nodes[0]])
        peak = max(node.resident_bytes("VmHWM") for node in standby.nodes)
        print(f"current after {loaded:.0f} s; lag {statistics.median(lags):.0f} ms, and {lags[len(lags) * 99 // 100]:.0f} at p99; "
              f"the command took {seconds:.1f} s; {after[0] - before[-1]:.2f} s from etcd's last write to the standby's first; "
              f"etcd's longest pause before that {longest_gap(before):.2f} s; peak {peak >> 20} MiB", flush=True)
    check(run([tools.etcdctl, "--endpoints", etcd.endpoints(), "alarm", "disarm"]).returncode == 0, "lifting the fence")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--etcd", required=True, help="the program")
    parser.add_argument("--keys", type=int, default=1_000_000, help="of 256 bytes each")
    parser.add_argument("--rate", type=int, default=1000, help="puts per second")
    parser.add_argument("--leases", type=int, default=100, help="that each round grants")
    parser.add_argument("--members", type=int, default=3, help="of the standby")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    tools = Tools(os.path.abspath(options.build))
    with tempfile.TemporaryDirectory() as directory, region([options.etcd], 1, directory, "etcd", [*QUOTA, "--max-txn-ops=1000"]) as etcd:
        start_etcd(etcd)
        fill(etcd.nodes[0], options.keys)
        seconds, (times,) = probe_during(lambda: must(etcd.nodes[0], "maintenance/hashkv"), etcd.nodes)
        print(f"without a standby, etcd's hash takes {seconds:.1f} s and pauses its writes for {longest_gap(times):.2f} s", flush=True)
        for _ in range(options.rounds):
            with tempfile.TemporaryDirectory(dir=directory) as place:
                run_round(options, tools, etcd, place)


if __name__ == "__main__":
    main()
