#!/usr/bin/env python3
"""Every client, with TLS and a login, while its first endpoint is cut off from its peers, frozen or dead."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess

from console import EVERYTHING, TXN, Console, lockstep
from docs_sync import Hub, Laptop
from key_cache import Cache
from large_results import put
from peer_proxy import Proxy
from ports import free_ports
from support import FIXED_MEMORY, Cluster, Node, check, main, run, wait_until
from tls import authority, issue

PATIENT = ["--command-timeout", "40s", "--dial-timeout", "40s"]


def server_tls(tools, certs):
    """The client port asks for no certificates, so only the peer port names the CA."""
    pair = issue(tools, certs, "node")
    return ["--cert-file", pair + ".pem", "--key-file", pair + "-key.pem", "--peer-cert-file", pair + ".pem",
            "--peer-key-file", pair + "-key.pem", "--peer-trusted-ca-file", certs + "/ca.pem"]


@contextlib.contextmanager
def started(cluster):
    """Yields an iterator that does one harm after the other to the first node, and names it."""
    proxies = [Proxy(port, ("127.0.0.1", int(node.peer.split(":")[1])), 0) for node, port in zip(cluster.nodes, cluster.advertised)]

    def faults():
        proxies[0].is_cut = True
        yield "cut-off"
        cluster.nodes[0].process.send_signal(signal.SIGSTOP)
        yield "frozen"
        cluster.nodes[0].kill()
        yield "dead"

    with cluster, contextlib.ExitStack() as stack:
        for proxy in proxies:
            proxy.start()
            stack.callback(proxy.over.set)
        cluster.start()
        yield faults()


@contextlib.contextmanager
def running(*command):
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


class KvClients:
    """Each method but `command` runs some clients once, and so fails unless they fail over by themselves."""

    def __init__(self, tools, cluster, certs):
        self.tools, self.cluster, self.certs = tools, cluster, certs
        self.ca = certs + "/ca.pem"
        self.anonymous = ["--endpoints", cluster.endpoints(), "--cacert", self.ca, *PATIENT]
        self.flags = self.anonymous + ["--user", "root:secret"]

    def command(self, line):
        return lockstep(self.tools, *line.split(), *self.flags)

    def keys(self, fault):
        self.command(f"kv put {fault} v")
        check(json.loads(self.command(f"get {fault} -w json"))["kvs"][0]["version"] == 1, "the put was repeated")

    def leases(self, fault):
        self.command("lease keep-alive --once " + self.command("lease grant 600").split()[1])

    def operators(self, fault):
        self.command("member list")
        self.command(f"backup create {self.certs}/{fault}.backup")

    def watch(self, fault):
        with running(self.tools.lockstep, "watch", "w" + fault, "--rev", "1", *self.flags) as watcher:
            self.command(f"etcdctl put w{fault} v")
            check(watcher.stdout.readline() == "PUT\n", "the watch has ended")

    def partitions(self, fault):
        self.command("ranges batch add alice 1")
        done = run([self.tools.build + "/tests/transfer", "alice", "zoe", "1", self.cluster.endpoints()],
                   env={"TRANSFER_CA_FILE": self.ca, "TRANSFER_USER": "root", "TRANSFER_PASSWORD": "secret"})
        check(done.returncode == 0, f"{fault}: {done.stderr}")

    def cache(self, fault):
        with Cache(self.tools, self.cluster.nodes, ca=self.ca, user="root", password="secret") as cache:
            cache.await_value("a/k", "v")

    def console(self, fault):
        with Console(self.tools, *self.anonymous) as ui:
            ui.log_in("root")
            ui.call(TXN, success=[put("c" + fault, b"v")])
            ui.call("keys", **EVERYTHING)

    def live_import(self, fault):
        os.mkdir(f"{self.certs}/{fault}")
        with Cluster(self.tools.serve, 1, f"{self.certs}/{fault}", token=fault, extra=["--bcrypt-cost=4"]) as target:
            target.start()
            there = ["--endpoints", target.endpoints(), "--user", "root:new"]
            wait_until("the target", lambda: run([self.tools.lockstep, "get", "i", *there[:2]]).returncode == 0)
            for line in ("user add root:new", "user grant-role root root", "auth enable"):
                check(run([self.tools.lockstep, *line.split(), *there[:2], *PATIENT]).returncode == 0, line)
            with running(self.tools.lockstep, "import", "etcd-live", self.cluster.endpoints(), "--source-cacert", self.ca,
                         "--source-user", "root:secret", *there):
                self.command(f"put i{fault} v")
                wait_until("the import", lambda: run([self.tools.lockstep, "get", "i" + fault, *there]).stdout)


def clients_of_keys_and_partitions(tools, directory):
    certs = authority(tools, directory)
    cluster = Cluster(tools.serve, 3, directory, scheme="https", is_proxied=True, extra=server_tls(tools, certs) + ["--bcrypt-cost=4"])
    clients = KvClients(tools, cluster, certs)
    tools.client_flags = ["--cacert", clients.ca]
    with started(cluster) as faults, concurrent.futures.ThreadPoolExecutor(8) as pool:
        tools.await_leader(cluster.nodes)
        # A leader that is cut off believes for a while that it has a quorum.
        for line in ("admin partitions create --split-at m", "leader transfer %x" % tools.status(cluster.nodes[0])["member_id"],
                     "put a/k v", "user add root:secret", "user grant-role root root", "auth enable"):
            clients.command(line)
        check(clients.command("admin config get partitions/replication-factor") == "3\n", "these partitions would never scale out")
        for fault in faults:
            uses = (clients.keys, clients.leases, clients.operators, clients.watch, clients.partitions, clients.cache, clients.console,
                    clients.live_import)
            for future in [pool.submit(use, fault) for use in uses]:
                future.result()
        check(clients.command("ranges scan") == "alice\n0\nzoe\n3\n", "a commit was lost or repeated")


def clients_of_a_typed_service(tools, directory):
    certs = authority(tools, directory)
    command = ["env", "TEST_VARIANT=token", tools.build + "/tests/ledger-server", FIXED_MEMORY]
    cluster = Cluster(command, 3, directory, scheme="https", is_proxied=True, extra=server_tls(tools, certs))
    tools.client_flags = ["--cacert", certs + "/ca.pem"]
    with started(cluster) as faults:
        tools.await_leader(cluster.nodes)
        client = [tools.build + "/tests/ledger-client", cluster.endpoints(), certs + "/ca.pem"]
        check("needs a token" in run(client + ["wrong", "9"]).stderr, "the service takes any token")
        for account, fault in enumerate(faults, 1):
            done = run(client + ["secret", str(account)])
            check(done.returncode == 0, f"{fault}: {done.stderr}")


def clients_of_a_hub(tools, directory):
    hub = Hub(tools, 3, directory, authority(tools, directory), is_proxied=True)
    with started(hub) as faults:
        laptop = Laptop(tools, hub, directory, "laptop")
        lockstep(tools, "docs", "init", laptop.path)
        for fault in faults:
            lockstep(tools, "clock", "accept", "--endpoints", hub.urls(), "--token-file", hub.admin, *hub.trust(), *PATIENT)
            lockstep(tools, "docs", "put", laptop.path, "notes", json.dumps({"_id": fault}))
            done = laptop.sync()
            check(done.returncode == 0, f"{fault}: {done.stderr}")


def a_node_joins_with_the_ca_of_its_peers(tools, directory):
    certs = authority(tools, directory)
    flags = server_tls(tools, certs)
    tools.client_flags = ["--cacert", certs + "/ca.pem"]
    with Cluster(tools.serve, 1, directory, scheme="https", extra=flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        client, peer, dead = free_ports(3)
        joiner = Node(tools.serve, "n2", directory, client, peer, "", "", scheme="https")
        del joiner.command[joiner.command.index("--initial-cluster"):]
        joiner.command += flags + ["--join", f"https://127.0.0.1:{dead},https://{cluster.endpoints()}"]
        cluster.nodes.append(joiner)
        joiner.start()
        tools.await_leader(cluster.nodes)


main([clients_of_keys_and_partitions, clients_of_a_typed_service, clients_of_a_hub, a_node_joins_with_the_ca_of_its_peers])
