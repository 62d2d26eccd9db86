"""A cluster that grows and shrinks by the operator's commands, for the tests and benchmarks of scale-out."""

import base64
import contextlib
import http.client
import json
import subprocess
from typing import Any, Callable, Optional, Sequence

from ports import free_ports
from support import Cluster, Node, Tools, check, run, wait_until

VOTERS_MAX = 5


def metric(node: Node, name: str) -> float:
    """The sum over all labels."""
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=30)) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    values = [float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith((name + " ", name + "{"))]
    check(values, f"{node.name} has no metric {name}")
    return sum(values)


class ElasticCluster(Cluster):
    """Starts with `founders` voters. `flags` gives a node's further flags by its name."""

    def __init__(self, tools: Tools, directory: str, flags: Callable[[str], list[str]] = lambda _: [], scheme: str = "http",
                 shards: int = 1, founders: int = 3) -> None:
        super().__init__(tools.serve, 0, directory)
        self.tools, self.directory, self.flags, self.scheme, self.shards = tools, directory, flags, scheme, shards
        self.timeout = 120
        self.peer_urls: dict[str, list[str]] = {}
        self.nodes = [self._make_node(name) for name in [self._reserve_name() for _ in range(founders)]]

    def __enter__(self) -> "ElasticCluster":
        return self

    def _reserve_name(self) -> str:
        name = f"n{len(self.peer_urls) + 1}"
        self.peer_urls[name] = [f"{self.scheme}://127.0.0.1:{port}" for port in free_ports(self.shards)]
        return name

    def _make_node(self, name: str, *flags: str) -> Node:
        initial = ",".join(f"{member}={url}" for member, urls in self.peer_urls.items() for url in urls)
        urls = self.peer_urls[name]
        node = Node(self.tools.serve, name, self.directory, free_ports(1)[0], int(urls[0].rsplit(":", 1)[1]), initial, "elastic",
                    ["--shards", str(self.shards), *self.flags(name), *flags], self.scheme)
        for flag in ("--listen-peer-urls", "--initial-advertise-peer-urls"):
            node.command[node.command.index(flag) + 1] = ",".join(urls)
        return node

    def start(self) -> None:
        super().start()
        self.tools.await_leader(self.nodes)

    def join(self, is_learner: bool) -> Node:
        """Adds a member and starts it."""
        node = self._make_node(self._reserve_name(), "--initial-cluster-state", "existing")
        self.ok("member", "add", "--peer-urls", ",".join(self.peer_urls[node.name]), *(["--learner"] if is_learner else []))
        self.nodes.append(node)
        node.start()
        return node

    def grow(self, size: int, voters: int = VOTERS_MAX) -> None:
        """Members beyond `voters` are learners of main."""
        while len(self.nodes) < size:
            node = self.join(is_learner=len(self.nodes) >= voters)
            wait_until(f"{node.name} to join", lambda: node.name in self.member_ids())

    def remove(self, node: Node) -> None:
        self.ok("member", "remove", self.member_ids()[node.name])
        wait_until(f"the removed {node.name} to exit", lambda: not node.alive(), self.timeout)
        self.nodes.remove(node)

    def call(self, *words: str, at: Optional[Sequence[Node]] = None) -> "subprocess.CompletedProcess[str]":
        endpoints = ",".join(node.client for node in at or self.nodes if node.alive())
        return run([self.tools.lockstep, *words, "--endpoints", endpoints, *self.tools.client_flags], timeout=self.timeout)

    def ok(self, *words: str, at: Optional[Sequence[Node]] = None) -> str:
        done = self.call(*words, at=at)
        check(done.returncode == 0, f"{' '.join(words)[:200]}: exit {done.returncode}: {done.stderr}{done.stdout}")
        return done.stdout

    def refused(self, text: str, *words: str) -> None:
        done = self.call(*words)
        check(done.returncode == 1 and text in done.stderr, f"{words}: expected {text!r}, got exit {done.returncode}: {done.stderr}")

    def configure(self, **settings: int) -> None:
        """split_bytes=0 sets partitions/split-bytes."""
        for name, value in settings.items():
            self.ok("admin", "config", "set", "partitions/" + name.replace("_", "-"), str(value))

    def member_ids(self) -> dict[str, str]:
        return {one["name"]: one["id"] for one in json.loads(self.ok("member", "list", "-w", "json"))}

    def oracle(self) -> Node:
        status = json.loads(self.ok("admin", "cluster", "status", "-w", "json"))
        leader = next(one["leader"] for one in status["keyspaces"] if one["name"] == "system")
        name = next(one["name"] for one in status["nodes"] if one["id"] == leader)
        return next(node for node in self.nodes if node.name == name)

    def layout(self, *flags: str) -> Any:
        """The output of `explain`, with nodes by name and first keys decoded."""
        layout = json.loads(self.ok("admin", "partitions", "explain", "-w", "json", "--command-timeout", "20s", *flags))
        names = {one["id"]: one["name"] for one in layout["nodes"]}
        layout["nodes"] = {one["name"]: one for one in layout["nodes"]}
        for partition in layout["partitions"]:
            partition["begin"] = base64.b64decode(partition["begin"])
            partition["nodes"] = {names.get(one, one) for one in partition["nodes"]}
        return layout

    def await_rest(self) -> Any:
        return self.layout("--wait", "--wait-seconds", str(self.timeout - 30))
