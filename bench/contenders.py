"""What the comparisons with etcd share: clusters of several servers in alternating rounds, etcd_load, and the table."""

import argparse
import contextlib
import json
import math
import os
import pathlib
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/e2e"))
from support import Cluster, Failure, Tools, check, run  # noqa: E402
from tls import authority, secured, use_certificate  # noqa: E402

Figures = dict[str, float]

QUOTA = ["--quota-backend-bytes", str(64 << 30)]
IDLE_CORES = 0.1
SETTLE_SECONDS_MAX = 120


class Goal(NamedTuple):
    limit: float
    is_minimum: bool = False
    is_ratio: bool = True  # to the first server

    def judge(self, value: float) -> str:
        is_met = value >= self.limit if self.is_minimum else value <= self.limit
        return f"{'ratio ' if self.is_ratio else ''}{'≥' if self.is_minimum else '≤'} {self.limit:g}: {'met' if is_met else 'missed'}"


def cpu_seconds(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def written_bytes(directory: str) -> float:
    """What all processes wrote to the directory's device. /proc/PID/io would count a whole folio, such as 256 kB, for each small fsync."""
    device = os.stat(directory).st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return 512 * int(counters.read_text().split()[6]) if counters.exists() else math.nan


class Contender:
    """The running nodes of one server."""

    def __init__(self, options: argparse.Namespace, tools: Tools, cluster: Cluster) -> None:
        self.options = options
        self.tools = tools
        self.cluster = cluster

    def total(self, of_process: Callable[[int], float]) -> float:
        return sum(of_process(node.process.pid) for node in self.cluster.nodes)

    def settle(self) -> None:
        """Waits for flushes and compactions, so that they count towards the load that caused them."""
        for _ in range(SETTLE_SECONDS_MAX):
            before = self.total(cpu_seconds)
            time.sleep(1)
            if self.total(cpu_seconds) - before < IDLE_CORES:
                return
        print(f"the nodes are still busy after {SETTLE_SECONDS_MAX} s", file=sys.stderr)

    def load(self, workload: str, /, **flags: object) -> Figures:
        """Runs etcd_load. Adds the nodes' CPU time and disk writes until they are idle, and the generator's CPU time."""
        flags = {"endpoints": self.cluster.endpoints(), "keys": self.options.keys, "duration": f"{self.options.seconds}s", **flags}
        command = [self.options.generator, *self.tools.client_flags, *(f"--{name}={value}" for name, value in flags.items()), workload]
        with tempfile.TemporaryFile("w+") as log:
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True) as generator:
                assert generator.stdout is not None
                generator.stdout.readline()
                cpu, written, own_cpu = self.total(cpu_seconds), written_bytes(self.options.directory), cpu_seconds(generator.pid)
                output = generator.stdout.read()
                own_cpu = cpu_seconds(generator.pid) - own_cpu
            log.seek(0)
            messages = log.read()
        check(generator.returncode == 0, f"etcd_load {workload}: {messages[-1000:]}")
        sys.stderr.writelines(line for line in messages.splitlines(keepends=True) if "first failure" in line)
        if self.options.settles:
            self.settle()
        return {**json.loads(output), "cpu": self.total(cpu_seconds) - cpu, "written": written_bytes(self.options.directory) - written,
                "generator_cpu": own_cpu}

    def resident_megabytes(self, field: str) -> float:
        return max(node.resident_bytes(field) for node in self.cluster.nodes) / 1e6


@contextlib.contextmanager
def delayed_links(options: argparse.Namespace, cluster: Cluster) -> Iterator[None]:
    links = ",".join(f"127.0.0.1:{port}={node.peer}" for node, port in zip(cluster.nodes, cluster.advertised))
    command = [options.generator, f"--endpoints={links}", f"--duration={options.round_trip_ms / 2}ms", "delay"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as proxy:
        check(proxy.stdout and proxy.stdout.readline(), "the proxy between the nodes did not start")
        yield


def with_slow_fsync(command: list[str], microseconds: int) -> list[str]:
    check(shutil.which("strace"), "a slower fsync needs strace")
    # The cluster kills only strace, so setpriv makes the node die with it.
    return ["strace", "-f", "-qq", "--seccomp-bpf", "-o", os.devnull, "-e", "trace=fsync,fdatasync", "-e", "signal=none",
            "-e", f"inject=fsync,fdatasync:delay_exit={microseconds}", "setpriv", "--pdeathsig", "KILL", *command]


@contextlib.contextmanager
def start(options: argparse.Namespace, command: list[str], uses_tls: bool) -> Iterator[Contender]:
    tools = Tools(options.build)
    if options.fsync_us > 0:
        command = with_slow_fsync(command, options.fsync_us)
    with tempfile.TemporaryDirectory(prefix="lockstep-bench-", dir=options.directory) as directory:
        if uses_tls:
            certs = authority(tools, directory)
            use_certificate(tools, certs)
            cluster = Cluster(command, 3, directory, scheme="https", extra=secured(tools, certs, QUOTA))
        else:
            cluster = Cluster(command, options.voters, directory, extra=QUOTA, is_proxied=options.round_trip_ms > 0)
        with delayed_links(options, cluster) if options.round_trip_ms > 0 else contextlib.nullcontext(), cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            yield Contender(options, tools, cluster)


def build_generator(build: str) -> str:
    check(shutil.which("go"), "the load generator needs Debian 12's golang-go and golang-etcd-server-dev")
    path = os.path.join(build, "bin", "etcd_load")
    sources = sorted(str(source) for source in (ROOT / "bench/etcd_load").glob("*.go"))
    done = run(["go", "build", "-o", path, *sources], timeout=900, env={"GO111MODULE": "off", "GOPATH": "/usr/share/gocode"})
    check(done.returncode == 0, "cannot build the load generator; is golang-etcd-server-dev installed?\n" + done.stderr)
    return path


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def make_parser(description: str, keys: int, seconds: int, rounds: int) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", help="Lockstep's build directory")
    parser.add_argument("--etcd", help="etcd's executable")
    parser.add_argument("--also", action="append", default=[], metavar="NAME=COMMAND", help="another server: 'old=OLD/lockstep serve'")
    parser.add_argument("--keys", type=positive, default=keys, help="stored keys")
    parser.add_argument("--seconds", type=positive, default=seconds, help="length of each load")
    parser.add_argument("--rounds", type=positive, default=rounds, help="fresh clusters of each server")
    parser.add_argument("--directory", default=tempfile.gettempdir(), help="where the nodes keep their data")
    parser.set_defaults(voters=3, round_trip_ms=0, fsync_us=0, settles=True)
    return parser


def servers_of(options: argparse.Namespace) -> dict[str, list[str]]:
    """The first is the reference, and the last is this build."""
    servers = {}
    if options.etcd:
        check(shutil.which(options.etcd), f"--etcd {options.etcd} is not an executable")
        servers["etcd " + run([options.etcd, "--version"]).stdout.split()[2]] = [options.etcd]
    for other in options.also:
        name, _, command = other.partition("=")
        words = shlex.split(command)
        check(words and shutil.which(words[0]) and name not in (*servers, "Lockstep"), f"--also {other} needs a new name and an executable")
        servers[name] = words
    return {**servers, "Lockstep": Tools(options.build).serve}


def number(value: float) -> str:
    if math.isnan(value):
        return "none"
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def with_spread(values: list[float]) -> str:
    if len(values) < 2:
        return "".join(map(number, values))
    return f"{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})"


def print_table(rounds: dict[str, list[Figures]], goals: dict[str, Goal], has_etcd: bool) -> None:
    *others, ours = rounds
    columns = [*rounds, *(f"{ours} / {other}" for other in others)]
    print("| Measure | " + " | ".join(columns) + " | Goal |\n|---|" + "---:|" * len(columns) + "---|")
    for row in rounds[ours][0]:
        values = {name: [figures[row] for figures in results] for name, results in rounds.items()}
        ratios = [[a / b for a, b in zip(values[ours], values[other]) if b > 0] for other in others]
        verdict = ""
        if goal := goals.get(row):
            judged = values[ours] if not goal.is_ratio else ratios[0] if has_etcd else []
            verdict = goal.judge(statistics.median(judged)) if judged else ""
        cells = [row, *(number(statistics.median(one)) for one in values.values()), *map(with_spread, ratios), verdict]
        print("| " + " | ".join(cells) + " |")


def compare(options: argparse.Namespace, measure: Callable[[Contender], Figures], goals: dict[str, Goal], uses_tls: bool = False) -> None:
    """Prints a Markdown table of medians. Each round's figures go to standard error."""
    try:
        servers = servers_of(options)
        options.generator = build_generator(options.build)
        rounds: dict[str, list[Figures]] = {name: [] for name in servers}
        for index in range(options.rounds):
            for name in list(servers)[::-1 if index % 2 else 1]:
                with start(options, servers[name], uses_tls) as contender:
                    rounds[name].append(measure(contender))
                print(f"round {index + 1}, {name}: {json.dumps(rounds[name][-1])}", file=sys.stderr)
    except Failure as failure:
        sys.exit(str(failure))
    print_table(rounds, goals, bool(options.etcd))
