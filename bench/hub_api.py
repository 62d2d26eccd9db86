#!/usr/bin/env python3
"""Measures the hub's JSON API, and in the same run a server with CouchDB's API if one is named."""

import argparse
import http.client
import json
import pathlib
import statistics
import sys
import tempfile
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from docs_sync import Hub  # noqa: E402
from support import Tools  # noqa: E402

BATCH = 1000


class Client:
    def __init__(self, address: str, token: str = "") -> None:
        self.connection = http.client.HTTPConnection(address)
        self.headers = {"Content-Type": "application/json", **({"Authorization": "Bearer " + token} if token else {})}

    def call(self, path: str, body: Any = None, method: str = "POST") -> Any:
        self.connection.request(method, path, None if body is None else json.dumps(body).encode(), self.headers)
        response = self.connection.getresponse()
        answer = json.load(response)
        if response.status >= 300:
            raise RuntimeError(f"{path}: {answer}")
        return answer


def milliseconds(action: Callable[[int], Any], count: int) -> list[float]:
    times = []
    for number in range(count):
        began = time.perf_counter()
        action(number)
        times.append((time.perf_counter() - began) * 1000)
    return times


def show(what: str, times: list[float]) -> None:
    print(f"{what:48} median {statistics.median(times):9.2f} ms, max {max(times):9.2f} ms", flush=True)


def batch(number: int) -> list[dict[str, Any]]:
    return [{"_id": str(i), "n": i, "text": "x" * 200} for i in range(number * BATCH, (number + 1) * BATCH)]


def measure_hub(address: str, token: str, documents: int) -> None:
    hub, other = Client(address, token), Client(address, token)
    show("hub: put 1000", milliseconds(lambda i: hub.call("/v1/put", {"coll": "c", "docs": batch(i)}), documents // BATCH))
    show("hub: put one", milliseconds(lambda i: hub.call("/v1/put", {"coll": "c", "doc": {"n": i}}), 300))
    show("hub: get by id", milliseconds(lambda i: hub.call("/v1/find", {"coll": "c", "filter": {"_id": str(i)}}), 300))
    with ThreadPoolExecutor() as pool:
        scans = pool.submit(milliseconds, lambda _: hub.call("/v1/find", {"coll": "c", "filter": {"n": -1}}), 3)
        beside: list[float] = []
        while not beside or not scans.done():
            beside += milliseconds(lambda _: other.call("/v1/find", {"coll": "c", "filter": {"_id": "1"}}), 1)
        show(f"hub: scan {documents}", scans.result())
        show("hub: get by id during the scans", beside)


def measure_couch(address: str, documents: int) -> None:
    couch, database = Client(address), "/bench" + uuid.uuid4().hex
    couch.call(database, method="PUT")
    show("peer: put 1000", milliseconds(lambda i: couch.call(database + "/_bulk_docs", {"docs": batch(i)}), documents // BATCH))
    show("peer: put one", milliseconds(lambda i: couch.call(database, {"n": i}), 300))
    show("peer: get by id", milliseconds(lambda i: couch.call(f"{database}/{i}", method="GET"), 300))
    show(f"peer: scan {documents}", milliseconds(lambda _: couch.call(database + "/_find", {"selector": {"n": -1}}), 3))
    couch.call(database, method="DELETE")


def measure_contention(addresses: list[str], token: str) -> None:
    """Four clients on each node increment one counter for three seconds."""
    body = {"coll": "c", "filter": {"_id": 1}, "update": {"$inc": {"n": 1}}, "upsert": True}
    end = time.monotonic() + 3

    def increment(address: str) -> list[float]:
        client = Client(address, token)
        times: list[float] = []
        while time.monotonic() < end:
            times += milliseconds(lambda _: client.call("/v1/update", body), 1)
        return times

    with ThreadPoolExecutor(4 * len(addresses)) as pool:
        results = list(pool.map(increment, addresses * 4))
    for node in range(len(addresses)):
        times: list[float] = sum(results[node::len(addresses)], [])
        show(f"one counter, node {node + 1}: {len(times)} increments", times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="the build directory")
    parser.add_argument("--documents", type=int, default=50_000)
    parser.add_argument("--couch", metavar="HOST:PORT", help="a running CouchDB or PouchDB server without passwords")
    arguments = parser.parse_args()
    for count in (1, 3):
        with tempfile.TemporaryDirectory() as directory, Hub(Tools(arguments.build), count, directory) as hub:
            hub.start()
            token = pathlib.Path(hub.token("token")).read_text().strip()
            if count == 1:
                measure_hub(hub.nodes[0].client, token, arguments.documents)
            else:
                measure_contention([node.client for node in hub.nodes], token)
    if arguments.couch:
        measure_couch(arguments.couch, arguments.documents)


if __name__ == "__main__":
    main()
