#!/usr/bin/env python3
"""Exact search for the ten nearest vectors, beside numpy on one thread. Needs the lockstep_docs package and numpy."""

import argparse
import importlib
import os
import statistics
import tempfile
import time
from typing import Any, Callable

from lockstep_docs import Store, Vector

# BLAS reads this when it is loaded.
os.environ["OMP_NUM_THREADS"] = "1"
numpy = importlib.import_module("numpy")


def measure(search: Callable[[Any], list[int]], queries: Any) -> tuple[float, list[set[int]]]:
    """The median CPU time in ms, and the results."""
    times, results = [], []
    for query in queries:
        start = time.process_time()
        results.append(set(search(query)))
        times.append(1000 * (time.process_time() - start))
    return statistics.median(times), results


def compare(store: Store, count: int, length: int, form: Callable[[list[float]], Any]) -> None:
    random = numpy.random.default_rng(1)
    matrix, queries = (random.standard_normal((rows, length), dtype=numpy.float32) for rows in (count, 200))
    matrix /= numpy.linalg.norm(matrix, axis=1, keepdims=True)
    points = store["points"]
    points.insert_many({"_id": i, "v": form(row.tolist())} for i, row in enumerate(matrix))

    def find(query: Any, **options: Any) -> list[int]:
        return [one["_id"] for one in points.find({}, {"_id": 1}, limit=10, near={"v": query.tolist()}, **options)]

    scan, _ = measure(lambda query: find(query, hint="$natural"), queries[:5])
    first, _ = measure(find, queries[:1])
    ours, found = measure(find, queries)
    peer, expected = measure(lambda query: numpy.argpartition(matrix @ query, -10)[-10:].tolist(), queries)
    same = sum(a == b for a, b in zip(found, expected))
    print(f"| {length} | `{form.__name__}` | {scan:.0f} | {first:.0f} | {ours:.2f} | {peer:.2f} | {ours / peer:.1f} | {same} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--vectors", type=int, default=10_000)
    parser.add_argument("--lengths", type=int, nargs="+", default=[384, 1536])
    flags = parser.parse_args()
    print("| numbers | stored as | reading all, ms | first search, ms | search, ms | numpy, ms | ratio | equal results of 200 |")
    print("|---" * 8 + "|")
    for length in flags.lengths:
        for form in Vector, list:
            with tempfile.TemporaryDirectory() as directory, Store(directory) as store:
                compare(store, flags.vectors, length, form)


if __name__ == "__main__":
    main()
