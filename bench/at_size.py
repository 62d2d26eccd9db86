#!/usr/bin/env python3
"""Compares three nodes of Lockstep and of etcd with many long keys, incompressible values and etcd's Go client."""

import signal
import statistics

from contenders import Contender, Figures, Goal, compare, make_parser, positive
from support import run, wait_until

DISK = "disk space per byte of keys and values"
FAILOVER = "failover from a frozen leader, ms"
GOALS = {
    "new keys: CPU us": Goal(0.2),
    "put: CPU us": Goal(0.2),
    "compare and put: CPU us": Goal(0.1),
    "linearizable get, warm: CPU us": Goal(0.25),
    "page of 500 keys, warm: CPU us": Goal(0.25),
    "gets and puts: CPU us": Goal(0.25),
    DISK: Goal(1.25, is_ratio=False),
}
PAGE_KEYS = 500
FIRST_WARM = "page of 500 keys, warm"
WORKLOADS = {"new keys": "fill", "linearizable get": "get", "page of 500 keys": "list", FIRST_WARM: "list", "linearizable get, warm": "get",
             "gets and puts": "mixed", "compare and put": "txn", "put": "put"}


def term(contender: Contender) -> int:
    return max(contender.tools.status(node).get("raft_term", 0) for node in contender.cluster.nodes)


def disk_bytes(contender: Contender) -> float:
    return statistics.mean(int(run(["du", "-sB1", node.data_dir]).stdout.split()[0]) for node in contender.cluster.nodes)


def failover_ms(contender: Contender) -> float:
    nodes = contender.cluster.nodes
    leader = wait_until("a leader", lambda: contender.tools.leader(nodes))
    followers = ",".join(node.client for node in nodes if node is not leader)
    try:
        seconds = contender.load("failover", endpoints=followers, pid=leader.process.pid)["seconds"]
    finally:
        leader.process.send_signal(signal.SIGCONT)
    wait_until("the old leader to follow", lambda: contender.tools.put(leader, "probe", "x", "1s").returncode == 0)
    return 1000 * seconds


def measure(contender: Contender) -> Figures:
    options = contender.options
    first_term = term(contender)
    figures = {}
    failed = 0.0
    for name, workload in WORKLOADS.items():
        if name == FIRST_WARM:
            failed += contender.load("list", duration=f"{options.warm_seconds}s", namespaces=options.namespaces)["failed"]
        result = contender.load(workload, value=options.value_bytes, namespaces=options.namespaces)
        failed += result["failed"]
        figures[f"{name}: per second"] = result["count"] / result["seconds"]
        figures[f"{name}: p99 ms"] = result["p99_ms"]
        figures[f"{name}: CPU us"] = 1e6 * result["cpu"] / result["count"]
        if workload in ("fill", "put"):
            figures[f"{name}: bytes written per byte put"] = result["written"] / len(contender.cluster.nodes) / result["bytes"]
        if workload == "fill":
            figures[DISK] = disk_bytes(contender) / result["bytes"]
    figures["anonymous memory, MB"] = contender.resident_megabytes("RssAnon")
    figures["peak resident memory, MB"] = contender.resident_megabytes("VmHWM")
    figures["failed requests"] = failed
    figures["elections under load"] = term(contender) - first_term
    if options.failovers > 0:
        times = [failover_ms(contender) for _ in range(options.failovers)]
        figures[FAILOVER] = statistics.mean(times)
        figures["slowest failover, ms"] = max(times)
    return figures


def main() -> None:
    parser = make_parser(__doc__, keys=400_000, seconds=30, rounds=3)
    parser.add_argument("--value-bytes", type=int, default=1024, help="size of each value")
    parser.add_argument("--warm-seconds", type=int, default=40, help="how long lists fill the caches before the warm loads")
    parser.add_argument("--failovers", type=int, default=7, help="how often each round freezes the leader")
    parser.add_argument("--namespaces", type=positive, default=500, help="a page counts all keys of one of them")
    options = parser.parse_args()
    if options.keys < PAGE_KEYS * options.namespaces:
        parser.error(f"a namespace needs {PAGE_KEYS} keys to fill a page; raise --keys or lower --namespaces")
    compare(options, measure, GOALS)


if __name__ == "__main__":
    main()
