"""Five nodes with --initial-cluster-state auto, numbered from 0. The first three are in --initial-cluster."""

import contextlib
import http.client
import shutil

from elastic_cluster import ElasticCluster
from support import Tools, check, run, wait_until


class AutoCluster(ElasticCluster):
    """--join names the first `joined` nodes."""

    def __init__(self, tools: Tools, directory: str, joined: int = 5) -> None:
        super().__init__(tools, directory)
        initial = ",".join(f"{name}={urls[0]}" for name, urls in self.peer_urls.items())
        self.nodes += [self._make_node(self._reserve_name()) for _ in range(2)]
        join = ",".join("http://" + node.client for node in self.nodes[:joined])
        for node in self.nodes:
            node.command += ["--initial-cluster-state=auto", f"--initial-cluster={initial}", f"--join={join}"]

    def readiness(self, n: int) -> str:
        try:
            with contextlib.closing(http.client.HTTPConnection(self.nodes[n].client, timeout=30)) as connection:
                connection.request("GET", "/readyz")
                return connection.getresponse().read().decode().strip()
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def boot(self, *numbers: int) -> None:
        for n in numbers:
            self.nodes[n].start()

    def await_ready(self, *numbers: int) -> None:
        for n in numbers:
            wait_until(f"{self.nodes[n].name} to be ready", lambda: self.readiness(n) == "ok", 90)

    def bring_up(self, *numbers: int) -> None:
        self.boot(*numbers)
        self.await_ready(*numbers)

    def await_log(self, n: int, text: str) -> None:
        wait_until(f"{self.nodes[n].name} to log {text!r}", lambda: text in self.nodes[n].log(), 60)

    def crash(self, *numbers: int) -> None:
        for n in numbers:
            self.nodes[n].kill()

    def lose(self, *numbers: int) -> None:
        self.crash(*numbers)
        for n in numbers:
            shutil.rmtree(self.nodes[n].data_dir)

    def restore(self, n: int, *files: str) -> None:
        node = self.nodes[n]
        done = run([self.tools.lockstep, "backup", "restore", *files, "--name", node.name, "--data-dir", node.data_dir,
                    "--initial-advertise-peer-urls", self.peer_urls[node.name][0]])
        check(done.returncode == 0, done.stderr)
