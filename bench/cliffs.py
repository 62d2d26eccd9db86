#!/usr/bin/env python3
"""Looks for performance cliffs on one node, and exits with 1 if it finds any. Needs curl with HTTP/2.

sweeps:   the node's CPU time per unit as one parameter grows. A cliff is a step that doubles it.
renewals: the longest lease renewal beside each kind of heavy request. A cliff is one of over 100 ms.
"""

import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterator

from raw_grpc import OK, RANGE_OP, SUCCESS, field, grpc_call, put_op

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from large_results import call, encode, must, post  # noqa: E402
from support import Cluster, Tools, check, wait_until  # noqa: E402

JUMP = 2
RENEWAL_MS_MAX = 100
BATCH_KEYS = 1000
OWNING_LEASE, RENEWED_LEASE = 1, 2
# Field numbers and enum values of kv/proto/rpc.proto.
LIMIT, REVISION, SORT_ORDER, SORT_TARGET, COUNT_ONLY, MIN_MOD_REVISION = 3, 4, 5, 6, 9, 10
PREV_KV = 3
DESCEND, BY_VALUE = 2, 4


def key_of(number: int) -> bytes:
    return b"/registry/pods/namespace-%05d/pod-%015d" % (number // 1000, number)


def keys_from(number: int) -> bytes:
    return field(1, key_of(number)) + field(2, b"/registry/pods0")


class Subject:
    """A running node."""

    def __init__(self, tools: Any, node: Any) -> None:
        self.tools, self.node, self.keys = tools, node, 0

    def grpc(self, method: str, message: bytes = b"") -> None:
        headers = grpc_call(self.node.client, method, message)
        if "timed" in headers:
            self.write()  # A long write goes on after its timeout.
        else:
            check(OK in headers, f"{method}: {headers}")

    def write(self) -> int:
        """Waits for all earlier writes, and returns the revision."""
        return int(wait_until("a put", lambda: call(self.node, "kv/put", key=encode("other")).get("header"), 600)["revision"])

    def fill(self, keys: int, lease: int = 0) -> None:
        """Adds keys of 50 bytes with random values of 100, until there are that many."""
        for first in range(self.keys, keys, BATCH_KEYS):
            puts = (put_op(key_of(i), os.urandom(100), lease) for i in range(first, min(keys, first + BATCH_KEYS)))
            self.grpc("KV/Txn", b"".join(puts))
        self.keys = keys

    def thread_ns(self) -> dict[str, int]:
        tasks = pathlib.Path(f"/proc/{self.node.process.pid}/task")
        return {task.name: int((task / "schedstat").read_text().split()[0]) for task in tasks.iterdir()}

    def cpu_us(self, work: Callable[[], object]) -> float:
        before = sum(self.thread_ns().values())
        work()
        return (sum(self.thread_ns().values()) - before) / 1000

    def settle(self) -> None:
        wait_until("the end of background work", lambda: self.cpu_us(lambda: time.sleep(0.3)) < 5000, 600)

    def run(self, program: str, flags: str) -> Any:
        return json.loads(subprocess.check_output([f"{self.tools.build}/bin/{program}", *flags.split(), "-w", "json"]))

    def load_us(self, flags: str, count: int) -> float:
        self.settle()
        flags += f" --count {count} --endpoints {self.node.client} --warm-up 0 -q"
        return self.cpu_us(lambda: self.run("lockstep-bench", flags)) / count

    def page_us(self, limit: int, revision: int = 0) -> float:
        """Per key, in the median of five pages."""
        request = field(LIMIT, limit) + field(REVISION, revision)
        costs = [self.cpu_us(lambda: self.grpc("KV/Range", keys_from(page * self.keys // 10) + request)) for page in range(5)]
        return sorted(costs)[2] / limit


@contextlib.contextmanager
def fresh_node(tools: Any) -> Iterator[Subject]:
    flags = [f"--max-txn-ops={BATCH_KEYS}", "--max-response-bytes=2000000000"]
    with tempfile.TemporaryDirectory() as directory, Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        yield Subject(tools, cluster.nodes[0])


def sweep(name: str, unit: str, steps: list[int], cost: Callable[[int], float]) -> bool:
    costs = [cost(step) for step in steps]
    jumps = [after > JUMP * before for before, after in zip(costs[:1] + costs, costs)]
    cells = (f"{step}: {one:.2f}{' CLIFF' * jump}" for step, one, jump in zip(steps, costs, jumps))
    print(f"| {name} | {unit} | {', '.join(cells)} |", flush=True)
    return any(jumps)


def sweeps(subject: Subject, keys: int) -> bool:
    def page_among(count: int) -> float:
        subject.fill(count)
        subject.settle()
        return subject.page_us(500)

    def page_behind(lists: int) -> float:
        revision = subject.write()
        for _ in range(lists):
            subject.write()
            subject.grpc("KV/Range", keys_from(0) + field(LIMIT, 1))
        return subject.page_us(500, revision)

    def put_of(size: int) -> float:
        return subject.load_us(f"put --clients 8 --value-size {size}", min(2000, 30_000_000 // size)) * 1000 / size

    def event_for(watchers: int) -> float:
        subject.settle()
        flags = f"--watches {watchers} --streams 10 --connections 10 --keys 10 --rate {min(1000, 1_000_000 // watchers)} --seconds 1"
        flags += f" --endpoint {subject.node.client} --pid {subject.node.process.pid}"
        return float(subject.run("watch_bench", flags)["cpu_us_per_event"])

    print("| Parameter | Unit | Parameter's value: CPU microseconds per unit |\n|---|---|---|")
    limits = [limit for limit in (100, 500, 2000, 4000, 5000, 10_000, 50_000) if limit <= keys // 2]
    return any([
        sweep("keys", "key in a page of 500", [keys // 64, keys // 16, keys // 4, keys], page_among),
        sweep("limit", "key", limits, subject.page_us),
        sweep("newer lists", "key in a page at an old revision", [1, 10, 100], page_behind),
        sweep("value size", "kB put", [100, 400, 1000, 10_000, 100_000, 1_000_000], put_of),
        sweep("watchers", "event", [10, 100, 1000, 10_000], event_for),
        sweep("connections", "get", [1, 4, 16, 64, 128, 256, 512],
              lambda count: subject.load_us(f"range --clients 512 --connections {count}", 20_000))])


def longest_renewal(subject: Subject, done: threading.Event) -> tuple[float, float]:
    """Milliseconds: elapsed, and on the CPU for the node's busiest thread, which depends less on other load."""
    elapsed = busy = 0.0
    while True:
        before, began = subject.thread_ns(), time.monotonic()
        answer = call(subject.node, "lease/keepalive", ID=RENEWED_LEASE)
        elapsed = max(elapsed, (time.monotonic() - began) * 1000)
        busy = max(busy, *((ns - before.get(task, 0)) / 1e6 for task, ns in subject.thread_ns().items()))
        check("error" in answer or "TTL" in answer["result"], "a renewed lease expired")
        if done.wait(0.02):
            return elapsed, busy


def beside(subject: Subject, name: str, work: Callable[[], object]) -> bool:
    must(subject.node, "lease/grant", ID=RENEWED_LEASE, TTL=2)
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        renewal = pool.submit(longest_renewal, subject, done)
        try:
            cpu_us = subject.cpu_us(work)
        finally:
            done.set()
    must(subject.node, "lease/revoke", ID=RENEWED_LEASE)
    elapsed, busy = renewal.result()
    print(f"| {name} | {cpu_us / 1000:.0f} | {elapsed:.0f}{' CLIFF' * (elapsed > RENEWAL_MS_MAX)} | {busy:.0f} |", flush=True)
    return elapsed > RENEWAL_MS_MAX


def renewals(subject: Subject, keys: int) -> bool:
    def request(name: str, method: str, message: bytes = b"") -> bool:
        return beside(subject, name, lambda: subject.grpc(method, message))

    def watch_history() -> None:
        with post(subject.node, "watch", create_request={"key": encode(key_of(keys - 1)), "start_revision": 1}) as stream:
            check(any(b"events" in line for line in stream), "the watch ended without its event")

    def defragment() -> None:
        subject.grpc("Maintenance/Defragment")
        time.sleep(2)  # It runs in the background.

    must(subject.node, "lease/grant", ID=OWNING_LEASE, TTL=86_400)
    subject.fill(keys)
    print("| Request | The node's CPU, ms | Longest renewal, ms | Most CPU of one thread during a renewal, ms |\n|---|---|---|---|")
    everything = keys_from(0)
    cliffs = [
        beside(subject, "none", lambda: time.sleep(2)),
        request("first count", "KV/Range", everything + field(COUNT_ONLY, 1)),
        request("range", "KV/Range", everything),
        request("sorted range", "KV/Range", everything + field(SORT_ORDER, DESCEND) + field(SORT_TARGET, BY_VALUE)),
        request("filtered range", "KV/Range", everything + field(MIN_MOD_REVISION, subject.write())),
        request("range in a write", "KV/Txn", put_op(b"other", b"") + field(SUCCESS, field(RANGE_OP, everything))),
        request("HashKV", "Maintenance/HashKV"),
        request("snapshot", "Maintenance/Snapshot"),
        beside(subject, "watch from revision 1", watch_history),
        request("bcrypt", "Auth/UserAdd", field(1, b"user") + field(2, b"password")),
        request("deletion with prev_kv", "KV/DeleteRange", everything + field(PREV_KV, 1)),
        request("range over deleted keys", "KV/Range", everything),
        beside(subject, "compaction", lambda: must(subject.node, "kv/compaction", revision=subject.write(), physical=True)),
        beside(subject, "defragment", defragment)]
    subject.fill(2 * keys, OWNING_LEASE)
    return any(cliffs + [request("lease's keys", "Lease/LeaseTimeToLive", field(1, OWNING_LEASE) + field(2, 1)),
                         request("revocation", "Lease/LeaseRevoke", field(1, OWNING_LEASE))])


def main() -> None:
    parts = {"sweeps": sweeps, "renewals": renewals}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    if options.keys < 64_000:
        parser.error("--keys must be at least 64000, or the smallest step has no full pages")
    has_cliffs = False
    for name in [options.only] if options.only else parts:
        with fresh_node(Tools(options.build)) as subject:
            has_cliffs |= parts[name](subject, options.keys)
    sys.exit(int(has_cliffs))


if __name__ == "__main__":
    main()
