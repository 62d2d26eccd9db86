#!/usr/bin/env python3
"""Fills one keyspace with incompressible values, then restarts, compacts, backs up and replaces a member under load.

Prints the time, CPU time, peak memory and peak disk space of each step. Exits with 1 if a process exceeds the memory
limit, a key is missing, or the new member needs a second snapshot. TMPDIR needs room for MEMBERS + 2 stores. Needs curl with HTTP/2.
"""

import argparse
import contextlib
import hashlib
import http.client
import os
import pathlib
import random
import resource
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from raw_grpc import OK, grpc_call, put_op

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from any_service import joiner  # noqa: E402
from backup import member_flags  # noqa: E402
from large_results import MIB, call, encode, prefix, put  # noqa: E402
from support import Cluster, Tools, check, run  # noqa: E402

KEY_BYTES = 60
BATCH = 125
FILL_KEYS, FILL_BYTES = 1000, 1_400_000
TIMEOUT = 7200


def key_of(number: int) -> str:
    return ("/registry/" + hashlib.sha256(b"%d" % number).hexdigest())[:KEY_BYTES]


def try_call(node: Any, path: str, **body: Any) -> Any:
    with contextlib.suppress(OSError, http.client.HTTPException):
        answer = call(node, path, **body)
        return answer if "header" in answer else None
    return None


def retry(node: Any, probe: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + TIMEOUT
    while not (result := probe()):
        check(node.alive() and time.monotonic() < deadline, f"{node.name} has ended or is stuck")
        time.sleep(0.1)
    return result


def ask(node: Any, path: str, **body: Any) -> Any:
    return retry(node, lambda: try_call(node, path, **body))


@contextlib.contextmanager
def repeating(work: Callable[[], None], period: float) -> Iterator[None]:
    done = threading.Event()

    def loop() -> None:
        began = time.monotonic()
        while not done.wait(began + period - time.monotonic()):
            began = time.monotonic()
            work()
    thread = threading.Thread(target=loop)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


class Run:
    def __init__(self, options: argparse.Namespace, tools: Any, nodes: list[Any], directory: str) -> None:
        self.options, self.tools, self.nodes, self.directory = options, tools, nodes, directory
        self.keys = max(1, int(options.gigabytes * 1e9) // (KEY_BYTES + options.value_bytes) // BATCH) * BATCH
        self.backup_file = os.path.join(directory, "backup")
        self.disk_peak = self.written = self.failed = 0

    def running(self) -> list[Any]:
        return [node for node in self.nodes if node.alive()]

    def cpu_seconds(self) -> float:
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in self.running()]
        return ended.ru_utime + ended.ru_stime + sum(int(one[13]) + int(one[14]) for one in stats) / os.sysconf("SC_CLK_TCK")

    def sample_disk(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            self.disk_peak = max(self.disk_peak, sum(path.stat().st_size for path in pathlib.Path(self.directory).rglob("*")))

    def measure(self, step: Callable[[], None]) -> None:
        self.disk_peak = self.written = self.failed = 0
        began, cpu = time.monotonic(), self.cpu_seconds()
        with repeating(self.sample_disk, 2):
            step()
        self.sample_disk()
        ended = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024
        peak = max([ended] + [node.resident_bytes("VmHWM") for node in self.running()]) // MIB
        print(f"| {step.__name__} | {time.monotonic() - began:.1f} | {self.cpu_seconds() - cpu:.1f} | {peak} | "
              f"{self.disk_peak / 1e9:.2f} | {self.written} | {self.failed} |", flush=True)
        check(peak <= self.options.memory_mib, "a process exceeded the memory limit")

    def puts(self, first: int) -> list[Any]:
        return [put(key_of(number), os.urandom(self.options.value_bytes)) for number in range(first, first + BATCH)]

    def load(self) -> None:
        reads = [{"request_range": {"key": encode(key_of(random.randrange(self.keys)))}} for _ in range(BATCH // 5)]
        writes = self.puts(random.randrange(0, self.keys, BATCH))
        if any(try_call(node, "kv/txn", success=writes) and try_call(node, "kv/txn", success=reads) for node in self.nodes):
            self.written += BATCH
        else:
            self.failed += BATCH

    def command(self, *words: str) -> None:
        done = run([self.tools.lockstep, *words], timeout=TIMEOUT)
        check(done.returncode == 0, done.stderr)

    def check_keys(self, node: Any) -> None:
        count = ask(node, "kv/range", count_only=True, **prefix("/registry")).get("count")
        check(count == str(self.keys), f"{node.name} has {count} of {self.keys} keys")

    def fill(self) -> None:
        node = self.nodes[0]
        ask(node, "kv/range", key=encode("mark"))
        step = min(FILL_KEYS, FILL_BYTES // (KEY_BYTES + self.options.value_bytes))
        for first in range(0, self.keys, step):
            numbers = range(first, min(first + step, self.keys))
            txn = b"".join(put_op(key_of(number).encode(), os.urandom(self.options.value_bytes)) for number in numbers)
            retry(node, lambda: OK in grpc_call(node.client, "KV/Txn", txn))

    def restart(self) -> None:
        self.nodes[0].kill()
        self.nodes[0].start()
        ask(self.nodes[0], "kv/range", key=encode(key_of(0)))

    def backup(self) -> None:
        self.command("backup", "create", self.backup_file, "--endpoints", self.nodes[0].client)

    def compact(self) -> None:
        node = self.nodes[0]

        def attempt() -> Any:
            revision = ask(node, "kv/put", key=encode("mark"))["header"]["revision"]
            return try_call(node, "kv/compaction", revision=revision, physical=True)
        retry(node, attempt)

    def replace(self) -> None:
        old = self.nodes[0]
        new = joiner(self.tools.serve, self.directory, "new", old)
        new.start()
        self.nodes.append(new)
        retry(new, lambda: "replica.snapshot_installed" in new.log() or try_call(new, "kv/range", key=encode("mark")))
        self.check_keys(new)
        member = ask(old, "maintenance/status")["header"]["member_id"]
        retry(new, lambda: not old.alive() or try_call(new, "cluster/member/remove", ID=member))
        old.process.wait(TIMEOUT)
        self.nodes.remove(old)
        shutil.rmtree(old.data_dir)
        check(new.log().count("replica.snapshot_installed") <= 1, "the new member needed more than one snapshot")

    def restore(self) -> None:
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
        self.nodes[:] = Cluster(self.tools.serve, 1, self.directory).nodes
        self.command("backup", "restore", self.backup_file, *member_flags(self.nodes[0]))
        self.nodes[0].start()
        self.check_keys(self.nodes[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("gigabytes", type=float, help="size of all keys and values")
    parser.add_argument("--memory-mib", type=int, default=950)
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--value-bytes", type=int, default=1024, help="at most 10000")
    parser.add_argument("--puts-per-second", type=int, default=2000, help="of the load, which also makes a fifth as many gets")
    options = parser.parse_args()
    tools = Tools(os.path.abspath(options.build))
    tools.serve += [f"--memory-limit={options.memory_mib}MiB", "--quota-backend-bytes=-1", f"--max-txn-ops={FILL_KEYS}"]
    print("| Step | Time, s | CPU, s | Peak memory so far, MiB | Peak disk, GB | Puts of the load | Failed |\n" + "|---" * 7 + "|")
    with tempfile.TemporaryDirectory() as directory, Cluster(tools.serve, options.members, directory) as cluster:
        cluster.start()
        steps = Run(options, tools, cluster.nodes, directory)
        steps.measure(steps.fill)
        with repeating(steps.load, BATCH / options.puts_per_second):
            for step in (steps.restart, steps.replace, steps.compact, steps.backup):
                steps.measure(step)
        steps.measure(steps.restore)


if __name__ == "__main__":
    main()
