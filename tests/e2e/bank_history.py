"""Bank clients on the partitioned keyspace, and a check of their history for strict serializability.

The timestamps claim a serial order. As in checkers/stamp_certificate.h, the check replays the commits in that order, compares every read
with the replayed state, and compares the order with real time.
"""

import base64
import bisect
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random
import threading
import time
from typing import Any, NamedTuple, Optional

from elastic_cluster import ElasticCluster
from support import Node, check, wait_until

ACCOUNTS = [f"{index:02}" for index in range(48)]
OPENING_BALANCE = 100
CLIENTS = 4
THINK_SECONDS = 0.03
# Kills rarely hit a commit in flight, so the clients also drop some answers.
DROPPED_SHARE = 0.05
# DEADLINE_EXCEEDED, ABORTED, UNAVAILABLE. Faults excuse no other error.
TRANSIENT_CODES = (4, 10, 14)


class Version(NamedTuple):
    stamp: int
    balance: int


class Operation(NamedTuple):
    called: float
    returned: float
    stamp: int
    reads: dict[str, Optional[Version]]
    writes: dict[str, int]


def find_violation(history: list[Operation]) -> str:
    """Empty if there is none. `history` must have every commit that happened."""
    versions: dict[str, list[Version]] = collections.defaultdict(list)
    for one in sorted(history, key=lambda one: one.stamp):
        for key, balance in one.writes.items():
            if versions[key] and versions[key][-1].stamp == one.stamp:
                return f"two commits wrote {key} at {one.stamp}"
            versions[key].append(Version(one.stamp, balance))
    returns = sorted((one.returned, one.stamp) for one in history)
    floors = [0, *itertools.accumulate((stamp for _, stamp in returns), max)]
    for one in history:
        floor = floors[bisect.bisect_left(returns, (one.called,))]
        if one.writes and one.stamp <= floor:
            return f"real-time order: {floor} was returned before the call of {one}"
        # A read may report an older timestamp, if its rows have not changed since.
        before = one.stamp if one.writes else max(one.stamp, floor) + 1
        for key, seen in one.reads.items():
            older = bisect.bisect_left(versions[key], (before,))
            expected = versions[key][older - 1] if older else None
            if seen != expected:
                return f"wrong read: {key} was {expected} before {before}, but the operation at {one.stamp} saw {seen}"
    return ""


def encode(text: object) -> str:
    return base64.b64encode(str(text).encode()).decode()


class Unanswered(Exception):
    def __init__(self, nothing_happened: bool) -> None:
        self.nothing_happened = nothing_happened


def post(node: Node, method: str, **request: object) -> Any:
    try:
        with contextlib.closing(http.client.HTTPConnection(node.client, timeout=15)) as connection:
            connection.request("POST", "/v3/ranges/" + method, json.dumps(request))
            answer = json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException) as error:
        raise Unanswered(nothing_happened=False) from error
    if "error" in answer:
        check(answer["code"] in TRANSIENT_CODES, f"{method} at {node.name}: {answer}")
        raise Unanswered(answer.get("nothing_happened", False))
    return answer


class Bank:
    """Its clients run while it is entered. Each call goes to a random node."""

    def __init__(self, cluster: ElasticCluster) -> None:
        self.cluster = cluster
        self.history: list[Operation] = []
        self.served_by: set[str] = set()
        self.resolved: list[str] = []
        self.is_over = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(CLIENTS)

    def __enter__(self) -> "Bank":
        self.commit(post(self.any_node(), "begin"), {}, dict.fromkeys(ACCOUNTS, OPENING_BALANCE))
        check(self.history, "the accounts were not opened")
        self.clients = [self.pool.submit(self.run_client) for _ in range(CLIENTS)]
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.pool.shutdown()
        for client in self.clients:
            client.result()

    def any_node(self) -> Node:
        return random.choice(list(self.cluster.nodes))

    def await_transfers(self, count: int = 20) -> None:
        since = len(self.history)
        wait_until("more transfers", lambda: sum(bool(one.writes) for one in self.history[since:]) >= count, 60)

    def run_client(self) -> None:
        while not self.is_over.wait(THINK_SECONDS):
            with contextlib.suppress(Unanswered):
                if random.random() < 0.1:
                    self.audit(self.any_node())
                else:
                    self.transfer()

    def read(self, node: Node, keys: list[str], called: float, stamp: str = "0") -> dict[str, Version]:
        answer = post(node, "read", keys=[encode(key) for key in keys], read_stamp=stamp)
        rows = {base64.b64decode(row["key"]).decode(): Version(int(row["stamp"]), int(base64.b64decode(row["value"])))
                for row in answer.get("rows", [])}
        check(set(rows) == set(keys), f"{node.name} misses the accounts {set(keys) - set(rows)}")
        self.history.append(Operation(called, time.monotonic(), int(answer["read_stamp"]), dict(rows), {}))
        return rows

    def audit(self, node: Node) -> None:
        total = sum(one.balance for one in self.read(node, ACCOUNTS, time.monotonic()).values())
        check(total == OPENING_BALANCE * len(ACCOUNTS), f"the accounts sum to {total} at {node.name}")

    def transfer(self) -> None:
        source, target = random.sample(ACCOUNTS, 2)
        amount, called = random.randint(1, 9), time.monotonic()
        begun = post(self.any_node(), "begin")
        rows = self.read(self.any_node(), [source, target], called, begun["read_stamp"])
        self.commit(begun, rows, {source: rows[source].balance - amount, target: rows[target].balance + amount})
        self.read(self.any_node(), [target], time.monotonic())

    def commit(self, begun: Any, reads: dict[str, Version], writes: dict[str, int]) -> None:
        node, called = self.any_node(), time.monotonic()
        try:
            answer = post(node, "commit", **begun, read_keys=[encode(key) for key in reads],
                          writes=[{"key": encode(key), "value": encode(balance)} for key, balance in writes.items()])
            self.served_by.add(node.name)
            if random.random() < DROPPED_SHARE:
                raise Unanswered(nothing_happened=False)
        except Unanswered as error:
            if error.nothing_happened:
                return
            answer = wait_until("an outcome", lambda: self.ask_outcome(begun, random.choice(list(writes))), 60)
            self.resolved.append(answer["outcome"])
            if answer["outcome"] == "NEVER":
                return
        self.history.append(Operation(called, time.monotonic(), int(answer["stamp"]), dict(reads), writes))

    def ask_outcome(self, begun: Any, key: str) -> Any:
        try:
            return post(self.any_node(), "outcome", transaction_id=begun["transaction_id"], key=encode(key))
        except Unanswered:
            return None
