#!/usr/bin/env python3
"""Durable replicated writes: three nodes of ZooKeeper, of Redis and of ours, in one table.

Each round starts a fresh cluster of each system in turn, on loopback and on one disk. Redis has one primary and two replicas with
`appendfsync always`, and every write is followed by `WAIT 1`. ZooKeeper has its defaults. Connections go to the nodes in turn, the first
one to the leader; Redis takes all at its primary. A ratio is ours divided by the peer's in one round.

Needs Debian's default-jre-headless, libzookeeper-java and redis-tools (whose redis-check-rdb is the server too), which start no service.
"""

import argparse
import contextlib
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))
from ports import free_ports  # noqa: E402
from support import Cluster, Failure, Tools, check, run, wait_until  # noqa: E402

ZOOKEEPER_JARS = ["/usr/share/java/zookeeper.jar", "/usr/share/java/slf4j-simple.jar"]
# Name -> clients, connections. Sixteen clients of one connection share a WAIT, which suits Redis best.
LOADS = {"128 clients, 8 connections": (128, 8), "128 clients, 128 connections": (128, 128), "one client": (1, 1)}


@dataclass(frozen=True)
class Running:
    pids: list[int]
    command: Callable[[int, int, int], list[str]]  # of a load: clients, connections, seconds


@dataclass(frozen=True)
class Figures:
    writes_per_second: float
    p50_ms: float
    p99_ms: float
    cpu_us: float  # of all servers, per write


def ask(port: int, question: bytes) -> bytes:
    """The start of the answer; empty if nobody listens yet."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=5) as connection:
            connection.sendall(question)
            return connection.recv(65536)
    except OSError:
        return b""


def start(stack: contextlib.ExitStack, command: list[str], home: str) -> int:
    with open(os.path.join(home, "output"), "wb") as output:
        process = subprocess.Popen(command, cwd=home, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process.pid


def peer_load(build: str, system: str, ports: list[int]) -> Callable[[int, int, int], list[str]]:
    endpoints = ",".join(f"127.0.0.1:{port}" for port in ports)
    return lambda *numbers: [os.path.join(build, "bin", "peer_bench"), system, endpoints, *map(str, numbers)]


@contextlib.contextmanager
def zookeeper(build: str, directory: str) -> Iterator[Running]:
    clients, quorum, election = free_ports(3), free_ports(3), free_ports(3)
    servers = [f"server.{i + 1}=127.0.0.1:{quorum[i]}:{election[i]}" for i in range(3)]
    with contextlib.ExitStack() as stack:
        pids = []
        for i, port in enumerate(clients):
            home = tempfile.mkdtemp(dir=directory)
            settings = [f"dataDir={home}", "clientPortAddress=127.0.0.1", f"clientPort={port}", "admin.enableServer=false",
                        "maxClientCnxns=0", "tickTime=2000", "initLimit=10", "syncLimit=5", *servers]
            for name, lines in (("zoo.cfg", settings), ("myid", [str(i + 1)])):
                with open(os.path.join(home, name), "w", encoding="utf-8") as file:
                    file.write("\n".join(lines) + "\n")
            main_class = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
            pids.append(start(stack, ["java", "-cp", ":".join(ZOOKEEPER_JARS), main_class, "zoo.cfg"], home))
        wait_until("a quorum of ZooKeeper", lambda: all(b"Zookeeper version" in ask(port, b"srvr") for port in clients), 120)
        yield Running(pids, peer_load(build, "zookeeper", sorted(clients, key=lambda port: b"Mode: leader" not in ask(port, b"srvr"))))


@contextlib.contextmanager
def redis(build: str, directory: str) -> Iterator[Running]:
    server = os.path.join(directory, "redis-server")
    os.symlink(str(shutil.which("redis-check-rdb")), server)
    ports = free_ports(3)
    with contextlib.ExitStack() as stack:
        pids = []
        for port in ports:
            role = [] if port == ports[0] else ["--replicaof", "127.0.0.1", str(ports[0])]
            pids.append(start(stack, [server, "--bind", "127.0.0.1", "--port", str(port), "--appendonly", "yes", "--appendfsync", "always",
                                      "--save", "", "--repl-diskless-sync-delay", "0", *role], tempfile.mkdtemp(dir=directory)))
        wait_until("two replicas of Redis", lambda: ask(ports[0], b"INFO replication\r\n").count(b"state=online") == 2, 60)
        yield Running(pids, peer_load(build, "redis", ports[:1]))


@contextlib.contextmanager
def lockstep(build: str, directory: str) -> Iterator[Running]:
    tools = Tools(build)
    with Cluster(tools.serve, 3, directory, token="vs-peers") as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)

        def command(clients: int, connections: int, seconds: int) -> list[str]:
            leader = tools.leader(cluster.nodes)
            endpoints = ",".join(node.client for node in sorted(cluster.nodes, key=lambda node: node is not leader))
            return [os.path.join(build, "bin", "lockstep-bench"), "put", "--endpoints", endpoints, "--clients", str(clients),
                    "--connections", str(connections), "--duration", str(seconds), "--warm-up", "0", "--value-size", "256",
                    "--keys", "10000", "--quiet", "-w", "json"]

        yield Running([node.process.pid for node in cluster.nodes], command)


SYSTEMS = {"Lockstep": lockstep, "ZooKeeper": zookeeper, "Redis": redis}


def cpu_seconds(pids: list[int]) -> float:
    """With the children that have ended, because Redis rewrites its log in one."""
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
            ticks += sum(map(int, stat.read().rsplit(")", 1)[1].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(running: Running, clients: int, connections: int, seconds: int) -> Figures:
    command = running.command(clients, connections, seconds)
    before = cpu_seconds(running.pids)
    done = run(command, timeout=60 + seconds)
    check(done.returncode == 0, f"{' '.join(command)}: {done.stderr}")
    report = json.loads(done.stdout)
    check(report["operations"] > 0, f"{' '.join(command)}: no write was acknowledged")
    return Figures(report["operations_per_second"], report["latency"]["p50_us"] / 1e3, report["latency"]["p99_us"] / 1e3,
                   (cpu_seconds(running.pids) - before) * 1e6 / report["operations"])


def table(rounds: dict[tuple[str, str], list[Figures]]) -> str:
    lines = ["| load | system | writes/s | p50 (ms) | p99 (ms) | processor time (us/write) | ours, as fast |",
             "|---|---|---:|---:|---:|---:|---|"]
    for load in LOADS:
        for system in SYSTEMS:
            figures = rounds[load, system]
            rate, p50, p99, cpu = (statistics.median(column) for column in zip(*(vars(one).values() for one in figures)))
            ratios = [ours.writes_per_second / theirs.writes_per_second for ours, theirs in zip(rounds[load, "Lockstep"], figures)]
            ratio = "" if system == "Lockstep" else f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
            lines.append(f"| {load} | {system} | {rate:.0f} | {p50:.2f} | {p99:.1f} | {cpu:.0f} | {ratio} |")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build"))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5, help="measured per load")
    parser.add_argument("--warm-up", type=int, default=30, help="seconds of load before, in which Java compiles ZooKeeper")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.warm_up) < 1:
        parser.error("--rounds, --seconds and --warm-up are at least 1")
    build = os.path.abspath(options.build)
    check(shutil.which("java") and shutil.which("redis-check-rdb") and all(map(os.path.exists, ZOOKEEPER_JARS)),
          "the peers are missing: apt-get install default-jre-headless libzookeeper-java redis-tools")
    check(os.access(os.path.join(build, "bin", "peer_bench"), os.X_OK), "peer_bench is not built: run ./dev build")
    rounds: dict[tuple[str, str], list[Figures]] = {}
    names = list(SYSTEMS)
    for number in range(options.rounds):
        for system in names[number % len(names):] + names[:number % len(names)]:
            print(f"round {number + 1} of {options.rounds}: {system}", file=sys.stderr)
            with tempfile.TemporaryDirectory(prefix="vs-peers-", dir=build) as directory, SYSTEMS[system](build, directory) as running:
                # In pieces: each load begins with a read, at which RocksDB rewrites the files of the load before.
                for _ in range(0, options.warm_up, options.seconds):
                    measure(running, 128, 8, options.seconds)
                for load, (clients, connections) in LOADS.items():
                    rounds.setdefault((load, system), []).append(measure(running, clients, connections, options.seconds))
    print(table(rounds))


if __name__ == "__main__":
    try:
        main()
    except (Failure, subprocess.TimeoutExpired) as failure:
        sys.exit(f"vs_peers: {failure}")
