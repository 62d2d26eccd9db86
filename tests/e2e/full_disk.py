#!/usr/bin/env python3
"""Disks that fill up under load and get room again: nothing is lost, nobody gives up what is whole.

Each node has a small file system of its own, in memory, which needs a mount namespace; where that is forbidden the test is skipped.
"""

import contextlib
import json
import os
import resource
import shutil
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request

from elastic_cluster import ElasticCluster
from histories import serving
from namespaces import enter_namespace
from support import SKIPPED, Cluster, check, free_ports, main, run, wait_until

MIB = 1 << 20
VALUE_BYTES = 900_000
WRITERS = 6


def enter_mount_namespace():
    """Starts this script again where it may mount; ends it if there is no such place."""
    enter_namespace("--mount", "d=$(mktemp -d) && mount -t tmpfs -o size=1m none $d && umount $d; s=$?; rmdir $d; exit $s")


class SmallDisk:
    """A file system of that size in a directory."""

    def __init__(self, directory, mib):
        self.directory = directory
        os.makedirs(directory)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%dm" % mib, "none", directory], check=True)

    def grow(self, mib):
        subprocess.run(["mount", "-o", "remount,size=%dm" % mib, self.directory], check=True)

    def fill(self):
        """Takes what is left, to the last page."""
        with open(os.path.join(self.directory, "ballast"), "ab", buffering=0) as ballast:
            try:
                while True:
                    ballast.write(b"b" * 65536)
            except OSError:
                pass

    def empty(self):
        os.remove(os.path.join(self.directory, "ballast"))

    def unmount(self):
        subprocess.run(["umount", "--lazy", self.directory], check=True)


class Writers:
    """Clients that put large values and go on, whatever they are told."""

    def __init__(self, tools, nodes):
        self.tools = tools
        self.nodes = nodes
        self.acknowledged = {}
        self.refusals = []
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(i,)) for i in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def work(self, number):
        for count in range(100_000):
            if self.stopped.is_set():
                return
            key = "w%d-%d" % (number, count)
            value = key + os.urandom(VALUE_BYTES // 2).hex()
            node = self.nodes[(number + count) % len(self.nodes)]
            done = put(self.tools, node, key, value)
            if done.returncode == 0:
                self.acknowledged[key] = hash(value)
            else:
                self.refusals.append(done.stderr.strip())
                self.stopped.wait(0.3)  # most refusals are alike, and each starts a process

    def stop(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join()


def put(tools, node, key, value):
    """(No argument of a command may be so long.)"""
    return run([tools.etcdctl, "--endpoints", node.client, "--command-timeout", "3s", "put", key], stdin=value)


def health(port):
    """Status and reason of /health; (0, "") while nobody answers."""
    try:
        with urllib.request.urlopen("http://127.0.0.1:%d/health" % port, timeout=5) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()
    except OSError:
        return 0, ""


def reads(tools, node, key):
    """Whether the node answers a linearizable read."""
    done = run([tools.etcdctl, "--endpoints", node.client, "--command-timeout", "3s", "get", key, "--keys-only"])
    return done.returncode == 0 and done.stdout.strip() == key


def check_nothing_is_lost(tools, nodes, writers):
    for number, (key, value) in enumerate(sorted(writers.acknowledged.items())):
        node = nodes[number % len(nodes)]
        done = run([tools.etcdctl, "--endpoints", node.client, "get", key, "--print-value-only"])
        check(done.returncode == 0 and hash(done.stdout.rstrip("\n")) == value, "%s is lost: %s" % (key, done.stderr))


def filled(tools, directory, mib, flags, is_filled_up):
    """Fills three nodes under load, gives them room, and looks at what is left."""
    ports = dict(zip(("n1", "n2", "n3"), free_ports(3)))
    disks = [SmallDisk(os.path.join(directory, name), mib) for name in ports]
    try:
        fill_and_look(tools, directory, mib, flags, is_filled_up, ports, disks)
    finally:
        for disk in disks:
            disk.unmount()


def fill_and_look(tools, directory, mib, flags, is_filled_up, ports, disks):
    with Cluster(tools.serve, 3, directory, extra=lambda name: flags + [
            "--listen-metrics-urls", "http://127.0.0.1:%d" % ports[name]]) as cluster:
        cluster.start()
        nodes = cluster.nodes
        tools.await_leader(nodes)
        check(put(tools, nodes[0], "first", "value").returncode == 0, "the first put failed")
        writers = Writers(tools, nodes)
        try:
            wait_until("puts are refused for want of space",
                       lambda: any("space" in text for text in writers.refusals), 90)
            if is_filled_up:
                for disk in disks:
                    disk.fill()
            for port in ports.values():
                wait_until("/health tells of it", lambda: health(port) == (
                    503, '{"health":"false","reason":"ALARM NOSPACE"}'))
            end = time.monotonic() + 10
            while time.monotonic() < end:
                for node in nodes:
                    check(node.alive(), "%s ended: %s" % (node.name, node.log()[-2000:]))
                if not is_filled_up:
                    check(all(reads(tools, node, "first") for node in nodes), "a node answers no read")
                time.sleep(0.2)
            for disk in disks:
                if is_filled_up:
                    disk.empty()
                disk.grow(4 * mib)
            for port in ports.values():
                wait_until("/health is well again", lambda: health(port)[0] == 200, 60)
        finally:
            writers.stop()
        for node in nodes:
            wait_until("it takes puts again", lambda: put(tools, node, "after", "value").returncode == 0, 30)
            check(reads(tools, node, "first"), "%s answers no read" % node.name)
        check(len(writers.acknowledged) > 20, "hardly anything was put")
        check_nothing_is_lost(tools, nodes, writers)
        for node in nodes:
            for word in ("store.set_aside", "replica.state_lost"):
                check(word not in node.log(), "%s: %s" % (node.name, word))
            check("no_space" in node.log() or "disk.short" in node.log() or "log.space" in node.log(),
                  "its log does not tell")
        if is_filled_up:
            return
        # As earlier versions left it: states that are whole, and set aside on every node.
        for node in nodes:
            node.terminate()
        for node in nodes:
            state = os.path.join(node.data_dir, "shard-0", "state")
            os.rename(state, state + ".damaged")
        cluster.start()
        for node in nodes:
            wait_until("its state is back", lambda: reads(tools, node, "first"), 60)
        check_nothing_is_lost(tools, nodes, writers)


def three_nodes_with_default_flags_on_small_disks_lose_nothing(tools, directory):
    filled(tools, directory, 300, [], is_filled_up=False)


def three_nodes_whose_disks_are_full_to_the_last_page_lose_nothing(tools, directory):
    filled(tools, directory, 200, ["--disk-reserve-bytes", "0"], is_filled_up=True)


def doctor_names_the_call_and_what_it_lacks(tools, directory):
    def await_finding(node, *words):
        def is_found():
            put(tools, node, "k", os.urandom(VALUE_BYTES // 2).hex())
            findings = json.loads(run([tools.lockstep, "doctor", "-w", "json", "--endpoints", node.client]).stdout)["findings"]
            return [finding for finding in findings if finding["check"] == "disk_full"]
        finding, = wait_until("disk_full", is_found, 120)
        check(all(word in str(finding) for word in ("although its disk has", node.data_dir, *words)), finding)

    def await_writes(node):
        wait_until("it takes puts again", lambda: put(tools, node, "after", "value").returncode == 0, 60)

    disk = SmallDisk(directory + "/disk", 1024)
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        cluster = stack.enter_context(Cluster(tools.serve, 1, directory))
        node, = cluster.nodes
        node.data_dir = node.command[node.command.index("--data-dir") + 1] = disk.directory + "/n1"
        node.start()
        await_writes(node)

        figures = os.statvfs(disk.directory)
        used = figures.f_files - figures.f_ffree
        subprocess.run(["mount", "-o", f"remount,nr_inodes={used}", disk.directory], check=True)
        refused = run([tools.lockstep, "snapshot", "save", disk.directory + "/file", "--endpoints", node.client])
        check(f"has used all {used} inodes" in refused.stderr, refused)
        await_finding(node, "No space left", f"has used all {used} inodes", "df -i")
        subprocess.run(["mount", "-o", "remount,nr_inodes=10000", disk.directory], check=True)
        await_writes(node)

        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (MIB, resource.RLIM_INFINITY))
        await_finding(node, "File too large", f"limits a file to {MIB} bytes", "prlimit --fsize")
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        await_writes(node)


def partitions_leave_the_reserve_and_outlive_full_disks(tools, directory):
    disks = [SmallDisk(os.path.join(directory, name), 200) for name in ("n1", "n2", "n3")]
    try:
        with Cluster(tools.serve, 3, directory) as cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            fill_partitions(tools, cluster, disks)
    finally:
        for disk in disks:
            disk.unmount()


def fill_partitions(tools, cluster, disks):
    def call(*words, stdin="", endpoints=cluster.endpoints()):
        return run([tools.lockstep, *words, "--endpoints", endpoints], stdin=stdin)

    check(call("admin", "partitions", "create", "--split-at", "m").returncode == 0, "no partitions")
    acknowledged = {}
    for count in range(300):
        key, value = "az"[count % 2] + str(count), os.urandom(VALUE_BYTES // 2).hex()
        done = call("ranges", "put", key, stdin=value)
        if done.returncode != 0:
            break
        acknowledged[key] = value
    check("too little space" in done.stderr and "nothing happened" in done.stderr, "the refusal says: " + done.stderr)
    check(len(acknowledged) > 20, "hardly anything was put")
    check(call("ranges", "delete", "a0").returncode == 0, "a deletion is refused, too")
    del acknowledged["a0"]

    for disk in disks:
        disk.fill()
    # Their outcomes may be unknown. The two counters must stay equal.
    for _ in range(3):
        call("ranges", "batch", "add", "a", "1", "add", "z", "1")
    for disk in disks:
        disk.empty()
        disk.grow(800)
    for node in cluster.nodes:
        wait_until("it takes writes again",
                   lambda: call("ranges", "batch", "add", "a", "1", "add", "z", "1", endpoints=node.client).returncode == 0, 60)
    _, left, _, right = call("ranges", "get", "a", "z").stdout.split()
    check(left == right, "half of a transaction is there: %s and %s" % (left, right))
    for key, value in acknowledged.items():
        check(call("ranges", "get", key).stdout.split() == [key, value], key + " is lost")
    check(call("ranges", "get", "a0").stdout == "", "a deleted key is back")


def a_split_and_an_incremental_backup_outlive_full_disks(tools, directory):
    with contextlib.ExitStack() as stack:
        data, target = SmallDisk(directory + "/data", 1024), SmallDisk(directory + "/backup", 64)
        stack.callback(data.unmount)
        stack.callback(target.unmount)
        cluster = stack.enter_context(ElasticCluster(tools, directory))
        for node in cluster.nodes:
            node.command[node.command.index(node.data_dir)] = os.path.join(data.directory, node.name)
        cluster.start()
        cluster.ok("ranges", "put", "a", "1")
        cluster.ok("ranges", "backup", target.directory)
        for batch in range(30):
            cluster.ok("ranges", "batch", *(word for i in range(9) for word in ("put", f"k{batch}/{i}", os.urandom(50_000).hex())))
        rows = cluster.ok("ranges", "scan")
        target.fill()
        cluster.refused("No space left", "ranges", "backup", target.directory)
        target.empty()
        # A node that runs out of space deletes its unfinished files, which makes room again.
        full_since = time.monotonic()
        while time.monotonic() - full_since < 5:
            if shutil.disk_usage(data.directory).free > 0:
                data.fill()
                full_since = time.monotonic()
            time.sleep(0.01)
        # They may free a file even later, and the split then finishes.
        done = cluster.call("admin", "partitions", "split", "b", "--wait-seconds", "15")
        has_waited = done.returncode == 0 and any("groups.not_recorded" in node.log() for node in cluster.nodes)
        check(has_waited or (done.returncode != 0 and "not finished" in done.stderr), f"the split met no full disk: {done}")
        check(all(node.alive() for node in cluster.nodes), "a node has stopped")
        data.empty()
        wait_until("the split", lambda: cluster.call("admin", "partitions", "split", "b").returncode == 0, 120)
        check(cluster.ok("ranges", "scan") == rows, "the split has changed rows")
        cluster.ok("ranges", "backup", target.directory)
        cluster.ok("ranges", "delete", "a", "z")
        cluster.ok("ranges", "restore", target.directory)
        check(cluster.ok("ranges", "scan") == rows, "the restore differs")


def holds_outlive_the_short_disk_of_the_leader(tools, directory):
    with contextlib.ExitStack() as stack:
        cluster = Cluster(tools.serve, 3, directory)
        disks = {node.name: SmallDisk(node.data_dir, 200) for node in cluster.nodes}
        for disk in disks.values():
            stack.callback(disk.unmount)
        site = stack.enter_context(serving(tools, cluster))

        def leader():
            status = json.loads(site.ok("admin", "cluster", "status", "-w", "json"))
            system, = (group["leader"] for group in status["keyspaces"] if group["name"] == "system")
            return next((node["name"] for node in status["nodes"] if node["id"] == system == status["partitions"][0]["leader"]), None)
        held = site.db.put("k", "1") - 120 * 10**9
        site.db.hold("index", at=held, ttl_seconds=3600)
        site.db.put("k", "2")
        disk = disks[wait_until("the leaders gather", leader, 60)]
        disk.grow(shutil.disk_usage(disk.directory).used // MIB + 40)
        site.ok("admin", "config", "set", "partitions/history-seconds", "120")
        wait_until("a sweep", lambda: site.refusal(held - 10**9), 180)
        check(not site.refusal(held), "the sweep has passed the hold")


if __name__ == "__main__":
    if shutil.which("etcdctl") is None:
        print("skipped: there is no etcdctl")
        sys.exit(SKIPPED)
    enter_mount_namespace()
    main([three_nodes_with_default_flags_on_small_disks_lose_nothing,
          three_nodes_whose_disks_are_full_to_the_last_page_lose_nothing,
          doctor_names_the_call_and_what_it_lacks,
          partitions_leave_the_reserve_and_outlive_full_disks,
          holds_outlive_the_short_disk_of_the_leader,
          a_split_and_an_incremental_backup_outlive_full_disks])
