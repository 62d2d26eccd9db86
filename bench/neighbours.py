#!/usr/bin/env python3
"""Compares what a light client (200 gets and puts a second) sees on Lockstep and etcd while another client floods the cluster."""

from concurrent.futures import ThreadPoolExecutor

from contenders import Contender, Figures, Goal, compare, make_parser

VALUE_BYTES = 2048
FLOODS = {
    "64 lists": ("long-list", {"workers": 64}),
    "4,000 writers": ("put", {"workers": 4000, "value": VALUE_BYTES}),
    "64 writers of 1 MB": ("put", {"workers": 64, "value": 1_000_000, "keys": 100}),
}
GOALS = {f"p99 beside {name}, ms": Goal(0.05) for name in FLOODS}


def measure(contender: Contender) -> Figures:
    def light() -> Figures:
        return contender.load("mixed", clients=1, workers=1000, rate=200, value=VALUE_BYTES)

    contender.load("fill", value=VALUE_BYTES)
    contender.settle()
    figures = {"p99 alone, ms": light()["p99_ms"], "failed light requests": 0.0}
    for name, (workload, flags) in FLOODS.items():
        with ThreadPoolExecutor() as pool:
            flood = pool.submit(contender.load, workload, clients=1, **flags)
            beside = light()
        figures[f"p99 beside {name}, ms"] = beside["p99_ms"]
        figures[f"{name}: per second"] = flood.result()["count"] / flood.result()["seconds"]
        figures["failed light requests"] += beside["failed"]
        contender.settle()
    return figures


def main() -> None:
    parser = make_parser(__doc__, keys=100_000, seconds=6, rounds=3)
    parser.set_defaults(settles=False)
    compare(parser.parse_args(), measure, GOALS)


if __name__ == "__main__":
    main()
