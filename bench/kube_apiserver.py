#!/usr/bin/env python3
"""Compares Lockstep and etcd under a real kube-apiserver, with distant members, through a killed leader and a lost quorum."""

import json
import re
import signal
import subprocess
import tempfile
import time
from typing import IO

from contenders import Contender, Figures, Goal, compare, cpu_seconds, make_parser, positive
from apiserver import HOST, api, apiserver
from containers import fetch, output
from namespaces import enter_namespace
from support import Node, check, wait_until

WARM_UP_SECONDS = 5
PHASES = STEADY, KILLED_LEADER, LOST_QUORUM, SATURATED = "steady", "killed leader", "lost quorum", "saturated"
GOALS = {
    "steady: update p99 ms": Goal(1),
    "steady: request to event p99 ms": Goal(1),
    "steady: watch lag p99 ms": Goal(1),
    "saturated: updates per second": Goal(1, is_minimum=True),
    "lost updates": Goal(0, is_ratio=False),
    "missed events": Goal(0, is_ratio=False),
}


def leader_of(contender: Contender) -> Node:
    return wait_until("a leader", lambda: contender.tools.leader(contender.cluster.nodes))


def run_without_faults(contender: Contender, phases: IO[str], phase: str, rate: int, pids: dict[str, int]) -> Figures:
    def used() -> Figures:
        return {"members": contender.total(cpu_seconds), **{name: cpu_seconds(pid) for name, pid in pids.items()}}
    print(rate, phase, file=phases, flush=True)
    before = used()
    time.sleep(contender.options.seconds)
    return {f"{phase}: cores used by the {name}": (after - before[name]) / contender.options.seconds for name, after in used().items()}


def kill_leader(contender: Contender, phases: IO[str]) -> None:
    leader = leader_of(contender)
    print(contender.options.rate, KILLED_LEADER, file=phases, flush=True)
    leader.kill()
    time.sleep(contender.options.seconds / 3)
    leader.start()
    time.sleep(contender.options.seconds * 2 / 3)


def lose_quorum(contender: Contender, phases: IO[str]) -> None:
    contender.tools.await_leader(contender.cluster.nodes)
    leader = leader_of(contender)
    follower = next(node for node in contender.cluster.nodes if node is not leader)
    print(contender.options.rate, LOST_QUORUM, file=phases, flush=True)
    follower.process.send_signal(signal.SIGSTOP)
    leader.kill()
    time.sleep(contender.options.outage_seconds)
    follower.process.send_signal(signal.SIGCONT)
    leader.start()
    time.sleep(contender.options.seconds)


def cache_initializations(directory: str) -> int:
    counts = re.findall(rb"^apiserver_watch_cache_initializations_total\S* (\d+)", api(directory, "GET", "/metrics")[1], re.MULTILINE)
    check(counts, "this kube-apiserver has no metric of its watch caches' initializations")
    return sum(map(int, counts))


def measure(contender: Contender) -> Figures:
    options = contender.options
    stores = ["http://" + node.client for node in contender.cluster.nodes]
    with tempfile.TemporaryDirectory() as directory, apiserver(options.kubernetes, "kube-apiserver", directory, stores) as server:
        command = [options.generator, "--endpoints=127.0.0.1:6443", f"--cacert={directory}/certs/apiserver.crt",
                   f"--stores={contender.cluster.endpoints()}", f"--workers={options.keys}", f"--rate={options.rate}", "apiserver"]
        initializations = cache_initializations(directory)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as generator:
            assert generator.stdin is not None and generator.stdout is not None
            check(generator.stdout.readline(), "the load did not start")
            time.sleep(WARM_UP_SECONDS)
            pids = {"API server": server.process.pid, "generator": generator.pid}
            cores = run_without_faults(contender, generator.stdin, STEADY, options.rate, pids)
            kill_leader(contender, generator.stdin)
            lose_quorum(contender, generator.stdin)
            cores |= run_without_faults(contender, generator.stdin, SATURATED, 0, pids)  # last, because it leaves a backlog
            report, _ = generator.communicate()
        check(generator.returncode == 0, "the load failed")
        figures = json.loads(report)
        by_phase = {row: value for phase in PHASES for row, value in figures.items() if row.startswith(phase)}
        return {**by_phase, **figures, "relists by the API server": cache_initializations(directory) - initializations, **cores}


def main() -> None:
    parser = make_parser(__doc__, keys=400, seconds=12, rounds=1)
    parser.add_argument("--round-trip-ms", type=float, default=40, help="added between any two members")
    parser.add_argument("--outage-seconds", type=positive, default=6, help="time without a quorum")
    parser.add_argument("--rate", type=int, default=400, help="updates per second offered before the last phase; 0: no limit")
    options = parser.parse_args()
    options.kubernetes = fetch("fetch_kubernetes.sh", options.build)
    enter_namespace("--net", "ip link set lo up")
    output("ip", "link", "set", "lo", "up")
    output("ip", "address", "add", HOST + "/32", "dev", "lo")
    compare(options, measure, GOALS)


if __name__ == "__main__":
    main()
