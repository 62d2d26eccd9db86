#!/usr/bin/env python3
"""lockstep::KeyCache against real nodes: what it serves, and when it refuses to."""

import contextlib
import os
import shutil
import signal
import subprocess
import time

from large_results import must, put
from snapshot import restore
from support import Cluster, check, main, run, wait_until
from tls import authority, secured, use_certificate

STALENESS_MS = 300


class Cache(subprocess.Popen):
    """key_cache_main.cc, by default for the prefix "a/"."""

    def __init__(self, tools, nodes, **options):
        options = {"endpoints": ",".join(node.client for node in nodes), "prefix": "a/", **options}
        command = [os.path.join(tools.build, "tests", "lockstep-key-cache")] + [f"{name}={value}" for name, value in options.items()]
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __exit__(self, *error):
        self.send_signal(signal.SIGCONT)
        super().__exit__(*error)
        check(self.returncode == 0, f"the cache ended with {self.returncode}")

    def ask(self, line):
        print(line, file=self.stdin, flush=True)
        return self.stdout.readline().strip()

    def expect(self, line, *answers):
        """Of an error, only the code counts."""
        answer = self.ask(line)
        check(answer.partition(":")[0] in answers, f"{line}: {answer[:300]}, expected {answers}")

    def await_value(self, key, value):
        wait_until(f"{key} to be {value}", lambda: self.ask("get " + key) == value)


def command(tools, node, *words):
    done = run([tools.lockstep, *words, "--endpoints", node.client, *tools.client_flags])
    check(done.returncode == 0, f"{words}: {done.stderr}")


@contextlib.contextmanager
def started(tools, count, directory, **options):
    with Cluster(tools.serve, count, directory, **options) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        command(tools, cluster.nodes[0], "put", "a/k", "old")
        yield cluster


def one_load_and_a_watch_keep_it_current(tools, directory):
    with started(tools, 1, directory) as cluster:
        node = cluster.nodes[0]
        keys = [f"a/{number:03}" for number in range(100)]
        must(node, "kv/txn", success=[put(key, b"v") for key in keys + ["a", "a0"]])
        with Cache(tools, [node], staleness_ms=3_600_000, failover_ms=10_000) as cache:
            cache.expect("sync", "OK")
            cache.expect("list", " ".join(keys + ["a/k"]))
            cache.expect("get a0", "OUT_OF_RANGE")
            command(tools, node, "put", "a/k", "new")
            cache.await_value("a/k", "new")
            command(tools, node, "del", "a/0", "--prefix")
            revision = must(node, "kv/txn", success=[put("outside", b"v")])["header"]["revision"]
            must(node, "kv/compaction", revision=revision)
            cache.expect("sync", "OK")
            cache.expect("list", "a/k")
            cache.expect("get a/000", "absent")
            cache.expect("loads", "1")
            node.kill()
            cache.expect("get a/k", "new")


def a_range_beyond_max_bytes_is_refused_until_it_shrinks(tools, directory):
    with started(tools, 1, directory) as cluster, Cache(tools, cluster.nodes, max_bytes=1000) as cache:
        cache.expect("sync", "OK")
        command(tools, cluster.nodes[0], "put", "a/large", "x" * 1000)
        cache.expect("sync", "RESOURCE_EXHAUSTED")
        cache.expect("get a/k", "RESOURCE_EXHAUSTED")
        command(tools, cluster.nodes[0], "del", "a/large")
        cache.expect("sync", "OK")
        cache.expect("list", "a/k")


def a_leader_without_a_quorum_confirms_nothing(tools, directory):
    with started(tools, 3, directory) as cluster:
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        others = [node for node in cluster.nodes if node is not leader]
        with Cache(tools, [leader] + others, staleness_ms=STALENESS_MS, failover_ms=300) as cache:
            cache.await_value("a/k", "old")
            for node in others:
                node.kill()
            time.sleep(STALENESS_MS / 1000)
            cache.expect("get a/k", "UNAVAILABLE")
            leader.process.send_signal(signal.SIGSTOP)
            for node in others:
                node.start()
            wait_until("a new leader", lambda: tools.put(others[0], "a/k", "new").returncode == 0)
            cache.await_value("a/k", "new")


def a_restored_cluster_with_the_same_revision_is_reloaded(tools, directory):
    with started(tools, 1, directory) as cluster, Cache(tools, cluster.nodes, staleness_ms=STALENESS_MS) as cache:
        node = cluster.nodes[0]
        command(tools, node, "snapshot", "save", directory + "/backup")
        command(tools, node, "put", "a/k", "lost")
        cache.await_value("a/k", "lost")
        cache.send_signal(signal.SIGSTOP)
        node.kill()
        shutil.rmtree(node.data_dir)
        check(restore(tools, cluster, node, directory + "/backup").returncode == 0, "restore")
        node.start()
        tools.await_leader([node])
        command(tools, node, "put", "a/k", "restored")
        time.sleep(STALENESS_MS / 1000)
        cache.send_signal(signal.SIGCONT)
        cache.expect("get a/k", "UNAVAILABLE", "restored")
        cache.await_value("a/k", "restored")


def losing_a_part_of_the_permission_drops_the_copy(tools, directory):
    with started(tools, 1, directory, extra=["--bcrypt-cost", "4"]) as cluster:
        node = cluster.nodes[0]
        with Cache(tools, [node], user="ann", password="secret") as cache:
            cache.expect("sync", "OK")
            for line in ("user add root:root", "user grant-role root root", "user add ann:secret", "role add r", "user grant-role ann r",
                         "role grant-permission r read a/ a/x", "role grant-permission r read a/x a0", "auth enable"):
                command(tools, node, *line.split())
            cache.expect("sync", "OK")
            command(tools, node, *"role revoke-permission r a/x a0 --user root:root".split())
            cache.expect("sync", "PERMISSION_DENIED")
            cache.expect("get a/k", "PERMISSION_DENIED")
            command(tools, node, *"role grant-permission r read a/x a0 --user root:root".split())
            cache.expect("sync", "OK")
            cache.expect("get a/k", "old")
        for options in ({}, {"user": "ann", "password": "wrong"}, {"user": "ann", "password": "secret", "staleness_ms": 0}):
            with Cache(tools, [node], **options) as cache:
                cache.expect("sync", "INVALID_ARGUMENT")
                cache.expect("list", "INVALID_ARGUMENT")


def it_caches_all_keys_over_mutual_tls(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    files = dict(zip(("ca", "cert", "key"), tools.client_flags[1::2]))
    with started(tools, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        with Cache(tools, cluster.nodes, prefix="", **files) as cache:
            cache.await_value("a/k", "old")


if __name__ == "__main__":
    main([one_load_and_a_watch_keep_it_current, a_range_beyond_max_bytes_is_refused_until_it_shrinks,
          a_leader_without_a_quorum_confirms_nothing, a_restored_cluster_with_the_same_revision_is_reloaded,
          losing_a_part_of_the_permission_drops_the_copy, it_caches_all_keys_over_mutual_tls])
