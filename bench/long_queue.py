#!/usr/bin/env python3
"""Runs a queue in the partitioned keyspace of three nodes, and prints the disk space of the largest node each minute.

Each second one transaction appends items of 1 KiB, and another takes the oldest ones from the start of the prefix.
It fails if an item is lost, repeated or out of order. All settings have their defaults.
"""

import argparse
import importlib
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "tests/e2e"), str(ROOT / "bindings/client/python")]
support, elastic_cluster, lockstep_client = map(importlib.import_module, ("support", "elastic_cluster", "lockstep_client"))


def pass_items(db: Any, first: int, count: int) -> float:
    """Returns the seconds that taking them took."""
    items = [(b"queue/%012d" % i, os.urandom(1024)) for i in range(first, first + count)]

    def append(transaction: Any) -> None:
        for key, value in items:
            transaction.insert(key, value)

    def take(transaction: Any) -> list[tuple[bytes, bytes]]:
        rows = transaction.range(prefix="queue/", limit=count)
        for row in rows:
            transaction.delete(row.key)
        return [(row.key, row.value) for row in rows]
    db.transact(append)
    begun = time.monotonic()
    support.check(db.transact(take) == items, f"the items from {first} on differ")
    return time.monotonic() - begun


def disk_mib(node: Any) -> int:
    # du fails if a compaction removes a file meanwhile, but still prints the sum.
    return int(subprocess.run(["du", "-sm", node.data_dir], capture_output=True).stdout.split()[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build")
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--rate", type=int, default=200, help="items per second")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="lockstep-queue-") as directory:
        with elastic_cluster.ElasticCluster(support.Tools(os.path.abspath(options.build)), directory) as cluster:
            cluster.start()
            with lockstep_client.Client([node.client for node in cluster.nodes], timeout=60) as db:
                begun = time.monotonic()
                for minute in range(1, options.minutes + 1):
                    takes = []
                    for second in range(60 * (minute - 1), 60 * minute):
                        time.sleep(max(0, begun + second - time.monotonic()))
                        takes.append(pass_items(db, second * options.rate, options.rate))
                    print(f"minute {minute}: {60 * minute * options.rate} items, {max(map(disk_mib, cluster.nodes))} MiB, "
                          f"median take {1000 * sorted(takes)[30]:.0f} ms", flush=True)


if __name__ == "__main__":
    main()
