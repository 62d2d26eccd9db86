#!/usr/bin/env python3
"""Compares the latency of Lockstep and etcd when the members are far apart. Each client is next to its member."""

from concurrent.futures import ThreadPoolExecutor

from contenders import Contender, Figures, Goal, compare, make_parser, positive
from support import wait_until

GOALS = {  # for three voters and 40 ms
    "put through a follower, ms": Goal(0.6),
    "get through a follower, ms": Goal(0.55),
    "500 puts a second, ms": Goal(0.55),
    "500 gets a second, ms": Goal(0.45),
    "500 gets a second beside the puts, ms": Goal(0.45),
    "puts of 100 kB per second": Goal(2, is_minimum=True),
    "updates / puts": Goal(0.9, is_minimum=True, is_ratio=False),
    "watch lag, median ms": Goal(1),
    "watch lag, p99 ms": Goal(1),
}


def measure_updates(contender: Contender) -> Figures:
    contender.load("fill")
    leader = wait_until("a leader", lambda: contender.tools.leader(contender.cluster.nodes))
    shape = {"endpoints": leader.client, "clients": 1, "workers": 400}
    contender.load("put", duration="1s", **shape)  # opens the write window, which would favour the later loads
    results = {name: contender.load(name, **shape) for name in ("put", "update", "watched-update")}
    puts, updates, watched = (result["count"] / result["seconds"] for result in results.values())
    return {"puts per second": puts, "updates per second": updates, "updates / puts": updates / puts,
            "updates per second beside a watch": watched,
            "watch lag, median ms": results["watched-update"]["watch_p50_ms"],
            "watch lag, p99 ms": results["watched-update"]["watch_p99_ms"],
            "failed requests": sum(result["failed"] for result in results.values())}


def measure(contender: Contender) -> Figures:
    nodes = contender.cluster.nodes
    contender.load("fill")
    leader = wait_until("a leader", lambda: contender.tools.leader(nodes))
    follower = next(node for node in nodes if node is not leader)
    results = {}
    for operation in ("put", "get"):
        for role, node in (("the leader", leader), ("a follower", follower)):
            results[f"{operation} through {role}"] = contender.load(operation, endpoints=node.client, clients=1, workers=1)
        results[f"500 {operation}s a second"] = contender.load(operation, clients=2, rate=500)
    with ThreadPoolExecutor() as pool:
        puts = pool.submit(contender.load, "put", clients=2, rate=500)
        results["500 gets a second beside the puts"] = contender.load("get", clients=2, rate=500)
    large = contender.load("put", workers=32, value=100_000)
    return {**{f"{name}, ms": result["p50_ms"] for name, result in results.items()},
            "puts of 100 kB per second": large["count"] / large["seconds"],
            "failed requests": sum(result["failed"] for result in (*results.values(), puts.result(), large))}


def main() -> None:
    parser = make_parser(__doc__, keys=2000, seconds=3, rounds=3)
    parser.add_argument("--round-trip-ms", type=float, default=40, help="added between any two members")
    parser.add_argument("--fsync-us", type=int, default=2000, help="added to each fsync")
    parser.add_argument("--voters", type=positive, choices=(3, 5, 7), default=3, help="size of the cluster")
    parser.add_argument("--updates", action="store_true", help="measure 400 of kube-apiserver's updates and a watch on one connection")
    parser.set_defaults(settles=False)
    options = parser.parse_args()
    goals = GOALS if (options.voters, options.round_trip_ms) == (3, 40) else {}
    compare(options, measure_updates if options.updates else measure, goals)


if __name__ == "__main__":
    main()
