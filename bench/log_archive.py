#!/usr/bin/env python3
"""Measures the log archive of three nodes against SeaweedFS's S3, over TLS and with a key, in a network namespace.

cost:   the nodes' CPU time for the same puts with and without the archive, in alternating rounds.
loss:   all nodes are killed under load. It prints the age of the oldest acknowledged write that the archive lacks.
outage: the bucket is stopped under load, and later goes on.
replay: the speed of a restore.
switch: a planned and a forced promotion of a standby, under load, at each of --megabytes.
"""

import argparse
import contextlib
import datetime
import json
import os
import pathlib
import random
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from contenders import cpu_seconds

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from any_service import admin  # noqa: E402
from backup import member_flags  # noqa: E402
from backup_s3 import find_weed, seaweedfs  # noqa: E402
from backup_schedules import await_schedule, make_key, put  # noqa: E402
from namespaces import enter_namespace  # noqa: E402
from support import Cluster, Tools, check, run, wait_until  # noqa: E402


class Bench:
    def __init__(self, options: argparse.Namespace, directory: str, bucket: Any) -> None:
        self.options, self.directory, self.bucket = options, directory, bucket
        self.tools = Tools(os.path.abspath(options.build))
        self.key = ["--backup-key-file", make_key(directory)]
        self.url = ""

    @contextlib.contextmanager
    def cluster(self, archives: bool = True) -> Iterator[Any]:
        with tempfile.TemporaryDirectory(dir=self.directory) as place:
            self.url = "s3://backups/" + os.path.basename(place)
            schedule = "daily:every=300d:archive=" + ("on" if archives else "off")
            cluster = Cluster(self.tools.serve, 3, place, extra=["--backup-target", self.url, "--backup-schedule", schedule, *self.key])
            try:
                cluster.start()
                self.tools.await_leader(cluster.nodes)
                self.await_schedule(cluster, lambda one: "until" in one["archive"] if archives else one["last_backup"])
                yield cluster
            finally:
                for node in cluster.nodes:
                    node.kill()

    def await_schedule(self, cluster: Any, predicate: Any) -> Any:
        return await_schedule(self.tools, cluster.nodes, "the schedule", predicate)

    def await_current(self, cluster: Any) -> Any:
        return self.await_schedule(cluster, lambda one: one["archive"].get("lag_ms", 1e9) < 1100)["archive"]

    def load(self, cluster: Any, seconds: float, value_bytes: int = 256) -> subprocess.Popen[str]:
        command = [os.path.join(self.tools.build, "bin", "lockstep-bench"), "put", "--endpoints", cluster.endpoints(), "-q", "-w", "json",
                   "--rate", str(self.options.rate), "--duration", str(seconds), "--value-size", str(value_bytes), "--random-values"]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)

    def cost(self) -> None:
        used: dict[bool, list[float]] = {False: [], True: []}
        for _ in range(self.options.rounds):
            for archives, results in used.items():
                with self.cluster(archives) as cluster:
                    before = sum(cpu_seconds(node.process.pid) for node in cluster.nodes)
                    self.load(cluster, self.options.seconds).communicate()
                    results.append(sum(cpu_seconds(node.process.pid) for node in cluster.nodes) - before)
        percents = sorted(100 * (on / off - 1) for off, on in zip(used[False], used[True]))
        print(f"cost: {statistics.median(percents):.1f} % more CPU ({percents[0]:.1f} to {percents[-1]:.1f}); "
              f"{statistics.median(used[False]):.2f} CPU-seconds without the archive")

    def restore(self, place: str) -> Any:
        restored = Cluster(self.tools.serve, 1, place)
        done = run([self.tools.lockstep, "backup", "restore", self.url, "--at", "latest", *self.key, *member_flags(restored.nodes[0])],
                   timeout=3600)
        check(done.returncode == 0, done.stderr)
        return restored, done.stdout

    def lost_seconds(self) -> float:
        answered: list[float] = []

        def count(node: Any) -> None:
            with contextlib.suppress(Exception):
                while True:
                    put(node, "counter", str(len(answered)))
                    answered.append(time.monotonic())
                    time.sleep(0.005)

        with self.cluster() as cluster:
            load = self.load(cluster, 60)
            counter = threading.Thread(target=count, args=(cluster.nodes[0],))
            counter.start()
            time.sleep(random.uniform(3, 4))
            for node in cluster.nodes:
                node.process.kill()
            killed = time.monotonic()
            load.kill()
            load.communicate()
            counter.join()
        with tempfile.TemporaryDirectory(dir=self.directory) as place, self.restore(place)[0] as restored:
            restored.start()
            self.tools.await_leader(restored.nodes)
            first_lost = int(self.tools.get(restored.nodes[0], "counter")) + 1
        return killed - answered[first_lost] if first_lost < len(answered) else 0

    def loss(self) -> None:
        lost = [self.lost_seconds() for _ in range(self.options.rounds)]
        print(f"loss: {statistics.median(lost):.2f} s, and {max(lost):.2f} s at most")

    def outage(self) -> None:
        with self.cluster() as cluster:
            self.bucket.send_signal(signal.SIGSTOP)
            try:
                report = self.load(cluster, self.options.outage).communicate()[0]
            finally:
                self.bucket.send_signal(signal.SIGCONT)
            began = time.monotonic()
            archive = self.await_current(cluster)
            print(f"outage: {json.loads(report)['failed']} failed writes in {self.options.outage} s; the archive was current "
                  f"{time.monotonic() - began:.1f} s later, with {archive['gaps']} gaps")

    def replay(self) -> None:
        with self.cluster() as cluster:
            self.load(cluster, self.options.seconds, 1024).communicate()
            ended = datetime.datetime.now(datetime.timezone.utc)
            self.await_schedule(cluster, lambda one: (ended - datetime.datetime.fromisoformat(one["archive"]["until"])).total_seconds() < 1)
        with tempfile.TemporaryDirectory(dir=self.directory) as place:
            began, before = time.monotonic(), sum(os.times()[2:4])
            said = self.restore(place)[1]
            seconds, cpu = time.monotonic() - began, sum(os.times()[2:4]) - before
        commands = int(re.findall(r"has (\d+) commands", said)[0])
        print(f"replay: {commands} puts of 1 KiB in {seconds:.1f} s and {cpu:.1f} CPU-seconds, "
              f"or {commands / 2**20 / cpu * 3600:.0f} GiB per CPU-hour")

    def promote(self, primary: Any, standby: Any, is_forced: bool) -> str:
        """Returns how long the command took, and the longest time in which neither cluster took a write."""
        endpoints, answered, stop = ["--endpoints", standby.endpoints()], [], threading.Event()

        def write() -> None:
            while not stop.wait(0.01):
                for node in primary.nodes[0], standby.nodes[0]:
                    with contextlib.suppress(Exception):
                        put(node, "probe", "v")
                        answered.append(time.monotonic())

        def is_current() -> bool:
            return run([self.tools.lockstep, "standby", "status", *endpoints]).returncode == 0

        standby.start()
        wait_until("the standby", is_current, 3600)
        load, writer = self.load(primary, 60), threading.Thread(target=write)
        writer.start()
        time.sleep(random.uniform(3, 4))
        for node in primary.nodes if is_forced else ():
            node.kill()
        began = time.monotonic()
        done = run([self.tools.lockstep, "standby", "promote", self.url, *endpoints, *self.key, *(["--force"] * is_forced)], timeout=300)
        seconds = time.monotonic() - began
        time.sleep(0.5)
        stop.set()
        writer.join()
        load.kill()
        load.communicate()
        check(done.returncode == 0 and answered[-1] > began + seconds, done.stdout + done.stderr)
        pause = max(later - earlier for earlier, later in zip(answered, answered[1:]))
        return f"{'forced' if is_forced else 'planned'} {seconds:.1f} s, without writes for {pause:.1f} s"

    def switch_once(self, megabytes: int, place: str) -> None:
        self.url = "s3://backups/" + os.path.basename(place)
        flags = ["--backup-target", self.url, *self.key]

        def region(name: str, *more: str) -> Any:
            os.mkdir(os.path.join(place, name))
            return Cluster(self.tools.serve, self.options.members, os.path.join(place, name), name,
                           [*flags, "--quota-backend-bytes", str(2**36), *more])

        with region("first") as first, region("second", "--standby-of", self.url) as second, \
                region("third", "--standby-of", self.url) as third:
            first.start()
            self.tools.await_leader(first.nodes)
            keys = str(megabytes * 10**6 // 4096)
            check(run([os.path.join(self.tools.build, "bin", "lockstep-bench"), "put", "--endpoints", first.endpoints(), "--sequential",
                       "--random-values", "--value-size", "4096", "--key-size", "24", "--keys", keys, "--count", keys, "--timeout", "60"],
                      timeout=3600).returncode == 0, "the load")
            admin(self.tools, first.nodes, "backup", "schedule", "set", "daily", "--every", "300d", "--archive")
            planned = self.promote(first, second, False)
            for node in first.nodes:
                node.kill()
            print(f"switch at {megabytes} MB: {planned}; {self.promote(second, third, True)}", flush=True)

    def switch(self) -> None:
        for megabytes in self.options.megabytes:
            for _ in range(self.options.rounds):
                with tempfile.TemporaryDirectory(dir=self.directory) as place:
                    self.switch_once(megabytes, place)


def main() -> None:
    parts = ["cost", "loss", "outage", "replay", "switch"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build")
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    parser.add_argument("--rate", type=int, default=3000, help="puts per second")
    parser.add_argument("--seconds", type=int, default=10, help="of each load")
    parser.add_argument("--outage", type=int, default=30, help="seconds")
    parser.add_argument("--megabytes", type=int, nargs="+", default=[100], help="of values before a switch")
    parser.add_argument("--members", type=int, default=3, help="of each cluster in a switch")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    find_weed(options.build)
    enter_namespace("--net", "ip link set lo up")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory() as directory, seaweedfs(Tools(os.path.abspath(options.build)), directory) as (bucket, _):
        bench = Bench(options, directory, bucket)
        for part in options.parts:
            getattr(bench, part)()


if __name__ == "__main__":
    main()
