"""lockstep-bench on the partitioned keyspace, in the background. It never retries a request."""

import json
import os
import signal
import subprocess
from typing import Any

from elastic_cluster import ElasticCluster
from support import check

SOME_FAILED = 4
UNTIL_STOPPED = 1_000_000


class Load:
    """A context manager. warm_up=0 passes --warm-up=0."""

    def __init__(self, cluster: ElasticCluster, *words: str, **flags: object) -> None:
        flags = {"endpoints": cluster.endpoints(), "connections": len(cluster.nodes), "timeout": 30, "warm_up": 0,
                 "duration": UNTIL_STOPPED, **flags}
        command = [os.path.join(cluster.tools.build, "bin", "lockstep-bench"), *words, "--partitioned", "--quiet", "-w", "json",
                   *(f"--{name.replace('_', '-')}={value}" for name, value in flags.items())]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def report(self) -> Any:
        output, errors = self.process.communicate()
        check(self.process.returncode in (0, SOME_FAILED), f"lockstep-bench: exit {self.process.returncode}: {errors}")
        return json.loads(output)

    def stop(self) -> Any:
        self.process.send_signal(signal.SIGINT)
        return self.report()


def preload(cluster: ElasticCluster, keys: int, value_size: int) -> None:
    with Load(cluster, "range", "--preload", keys=keys, value_size=value_size, count=1) as load:
        load.report()


def even_bounds(keys: int, partitions: int) -> list[str]:
    return [f"{keys * index // partitions:016}" for index in range(1, partitions)]
