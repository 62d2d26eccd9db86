#!/usr/bin/python3
"""Measures one user's sync on a hub that it has to itself, and in turns on a hub with many users."""

import argparse
import json
import pathlib
import resource
import secrets
import socket
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from hub_api import Client

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from hub_users_support import users_hub  # noqa: E402
from support import Tools  # noqa: E402

DOCUMENTS = 20
POLL_MS = 30_000


class Device:
    """Sends the requests of a store's sync, without the store's own work, which does not depend on the hub."""

    def __init__(self, client: Client, token: str, user: str) -> None:
        self.client, self.token = client, token
        self.scope = {"tenant": "acme", "ns": user}
        self.node, self.number, self.checkpoint = secrets.token_hex(8), 0, ""

    def call(self, path: str, **fields: Any) -> Any:
        self.client.headers.update({"Authorization": "Bearer " + self.token, "X-Docs-Protocol": "1"})
        return self.client.call(path, {**self.scope, **fields})

    def sync(self, count: int) -> None:
        changes = [{"nseq": number, "coll": "memories", "id": number, "rev": f"{int(time.time() * 1000):012x}-0000-{self.node}",
                    "op": "put", "doc": {"_id": number, "text": secrets.token_hex(100)}}
                   for number in range(self.number + 1, self.number + count + 1)]
        results = self.call("/v1/push", node=self.node, mutations=changes)["results"]
        if [result["status"] for result in results] != ["applied"] * count:
            raise RuntimeError(results)
        self.number += count
        since = {"since": self.checkpoint} if self.checkpoint else {}
        self.checkpoint = self.call("/v1/pull", consistency="linear", **since)["checkpoint"]
        self.call("/v1/catalog")

    def wait_for_news(self, address: str) -> socket.socket:
        body = json.dumps({**self.scope, "since": self.checkpoint, "wait_ms": POLL_MS})
        host, port = address.split(":")
        connection = socket.create_connection((host, int(port)))
        connection.sendall(f"POST /v1/pull HTTP/1.1\r\nHost: {address}\r\nX-Docs-Protocol: 1\r\nAuthorization: Bearer {self.token}\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        connection.setblocking(False)
        return connection


def populate(address: str, login: Any, users: range) -> list[Device]:
    client = Client(address)
    devices = [Device(client, login.token(f"user{number}", 86400), f"user{number}") for number in users]
    for device in devices:
        device.sync(DOCUMENTS)
    return devices


def cpu_ms(node: Any) -> float:
    return sum(int(file.read_text().split()[0]) for file in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")) / 1e6


def compare(what: str, sides: list[tuple[Any, Any]], first_user: int, rounds: int) -> None:
    """Each round has a new user on both hubs, so that both sync the same amount."""
    times: list[list[float]] = [[], []]
    cpu: list[list[float]] = [[], []]
    for user in range(first_user, first_user + rounds):
        for side, (node, login) in enumerate(sides):
            [device] = populate(node.client, login, range(user, user + 1))
            cpu_before = cpu_ms(node)
            for _ in range(20):
                began = time.perf_counter()
                device.sync(1)
                times[side].append((time.perf_counter() - began) * 1000)
            cpu[side].append((cpu_ms(node) - cpu_before) / 20)
    figures = {"median time": [statistics.median(one) for one in times], "mean hub CPU": [statistics.mean(one) for one in cpu]}
    for name, (alone, crowded) in figures.items():
        print(f"{what:24} {name:12} {crowded:6.2f} ms, alone {alone:6.2f} ms, ratio {crowded / alone:.2f}", flush=True)


def is_waiting(connection: socket.socket) -> bool:
    try:
        connection.recv(1)
    except OSError as error:
        # A node with too few file descriptors drops the last connections.
        return isinstance(error, BlockingIOError)
    return False


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--users", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=20)
    arguments = parser.parse_args()
    tools, users, rounds = Tools(arguments.build), arguments.users, arguments.rounds
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    limits = ["--namespace-space-limit", "100000000", "--max-client-connections", str(users + 100)]
    with (tempfile.TemporaryDirectory() as one, tempfile.TemporaryDirectory() as other,
          users_hub(tools, 1, one, *limits) as (alone, alone_login), users_hub(tools, 1, other, *limits) as (crowded, login)):
        node = crowded.nodes[0]
        with ThreadPoolExecutor(8) as pool:
            parts = pool.map(lambda first: populate(node.client, login, range(first, users, 8)), range(8))
            devices = [device for part in parts for device in part]
        sides = [(alone.nodes[0], alone_login), (node, login)]
        compare(f"{users} users, offline", sides, users, rounds)
        polls = [device.wait_for_news(node.client) for device in devices]
        time.sleep(3)
        compare(f"{users} users, live", sides, users + rounds, rounds)
        print(f"{sum(map(is_waiting, polls))} pulls were waiting throughout; the hub has {node.resident_bytes() >> 20} MiB resident")
        for poll in polls:
            poll.close()
        admin = Device(Client(node.client), pathlib.Path(crowded.admin).read_text().strip(), "user0")
        began = time.perf_counter()
        state = admin.call("/v1/users/erase", wait_ms=600_000)["state"]
        print(f"one user is {state} after {time.perf_counter() - began:.1f} s")


if __name__ == "__main__":
    main()
