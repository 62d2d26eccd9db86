#!/usr/bin/env python3
"""Keyspaces, partitions and transactions from the command line, on three processes of which one is killed."""

import base64
import concurrent.futures
import contextlib
import json
import os
import random
import signal
import socket
import urllib.request

from peer_proxy import Proxy
from ports import free_base
from support import Node, check, main, run, wait_until

PORTS_PER_NODE = 8


class Nodes:
    """Three members and a fourth node that may join. Each has free ports at the offsets 2 to 7."""

    def __init__(self, tools, directory):
        self.tools = tools
        self.directory = directory
        base = free_base(4)
        ports = [base + PORTS_PER_NODE * i for i in range(4)]
        initial = ",".join("n%d=http://127.0.0.1:%d" % (i + 1, port + 1) for i, port in enumerate(ports[:3]))
        *self.nodes, self.spare = [Node(tools.serve, "n%d" % (i + 1), directory, port, port + 1, initial, "partitions")
                                   for i, port in enumerate(ports)]
        at = self.spare.command.index("--initial-cluster")
        self.spare.command[at:at + 2] = ["--join", "http://" + self.nodes[0].client]

    def endpoints(self, offset=0, nodes=None):
        return ",".join("127.0.0.1:%d" % (int(node.client.split(":")[1]) + offset) for node in nodes or self.nodes)

    def call(self, *words, offset=0, nodes=None, stdin=""):
        return run([self.tools.lockstep, *words, "--endpoints", self.endpoints(offset, nodes)], stdin=stdin)

    def ok(self, *words, **options):
        done = self.call(*words, **options)
        check(done.returncode == 0, "%s: exit %d: %s" % (" ".join(words)[:200], done.returncode, done.stderr))
        return done.stdout

    def refused(self, text, *words, code=1, **options):
        done = self.call(*words, **options)
        check(done.returncode == code and text in done.stderr,
              "%s: expected exit %d with %r, got %d: %s" % (" ".join(words)[:200], code, text, done.returncode, done.stderr))

    def txn(self, name, *words):
        """A step of the transaction in the file `name`. Only `begin` names the endpoints."""
        endpoints = ["--endpoints", self.endpoints()] if words == ("begin",) else []
        return run([self.tools.lockstep, "txn", *words, *endpoints], env={"LOCKSTEP_TXN": os.path.join(self.directory, name)})

    def txn_ok(self, name, *words):
        done = self.txn(name, *words)
        check(done.returncode == 0, "txn %s: %s" % (" ".join(words), done.stderr))
        return done.stdout

    def status(self, node):
        done = self.call("admin", "cluster", "status", "-w", "json", nodes=[node])
        return json.loads(done.stdout) if done.returncode == 0 else {"keyspaces": [], "partitions": [], "nodes": []}

    def groups(self, node):
        status = self.status(node)
        return status["keyspaces"] + status["partitions"]

    def clock_leader(self):
        status = self.status(self.nodes[0])
        leader = next(group["leader"] for group in status["keyspaces"] if group["name"] == "system")
        name = next(node["name"] for node in status["nodes"] if node["id"] == leader)
        return next(node for node in self.nodes if node.name == name)

    def have_leaders_gathered(self):
        groups = self.groups(self.nodes[0])
        leaders = {group["leader"] for group in groups if group.get("name") != "main"}
        return len(leaders) == 1 and "" not in leaders

    def metrics(self, node, offset=0):
        with urllib.request.urlopen("http://%s/metrics" % self.endpoints(offset, [node]), timeout=10) as page:
            return dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines() if not line.startswith("#"))


def give_second_shards(cluster):
    """Its peers reach each through a proxy, which is returned. It has the groups with odd ids."""
    proxies, initial = [], []
    for node in cluster.nodes:
        port = int(node.peer.split(":")[1])
        proxies.append(Proxy(port + 2, ("127.0.0.1", port + 1), 0))
        for flag, second in (("--listen-peer-urls", port + 1), ("--initial-advertise-peer-urls", port + 2)):
            node.command[node.command.index(flag) + 1] += ",http://127.0.0.1:%d" % second
        initial += ["%s=http://127.0.0.1:%d" % (node.name, one) for one in (port, port + 2)]
    for node in cluster.nodes:
        node.command[node.command.index("--initial-cluster") + 1] = ",".join(initial)
        node.command += ["--shards", "2"]
    return proxies


@contextlib.contextmanager
def running(tools, directory, has_two_shards=False):
    cluster = Nodes(tools, directory)
    cluster.proxies = give_second_shards(cluster) if has_two_shards else []
    try:
        for one in cluster.proxies + cluster.nodes:
            one.start()
        tools.await_leader(cluster.nodes)
        yield cluster
    finally:
        for node in cluster.nodes + [cluster.spare]:
            node.kill()
        for proxy in cluster.proxies:
            proxy.over.set()


def keyspaces_are_apart(tools, directory):
    with running(tools, directory) as cluster:
        first = cluster.nodes[0]
        check(not os.path.exists(os.path.join(first.data_dir, "shard-0", "GROUPS")), "a system group before anybody asked")
        cluster.refused("lockstep admin init", "admin", "meta", "list")
        cluster.refused("uses already", "admin", "keyspace", "create", "events", "--port-offset", "1")
        cluster.refused("small letters", "admin", "keyspace", "create", "My Events", "--port-offset", "2")
        cluster.ok("admin", "keyspace", "create", "events", "--port-offset", "2", "--quota-bytes", "300000")
        cluster.refused("exists", "admin", "keyspace", "create", "events", "--port-offset", "3")
        cluster.refused("has the port offset 2", "admin", "keyspace", "create", "other", "--port-offset", "2")
        for node in cluster.nodes:
            wait_until("the keyspace's port", lambda: cluster.call("get", "k", offset=2, nodes=[node]).returncode == 0)
        cluster.ok("put", "k", "main")
        for value in ("one", "two"):
            cluster.ok("put", "k", value, offset=2)
        revisions = [json.loads(cluster.ok("get", "k", "-w", "json", offset=offset))["header"]["revision"] for offset in (0, 2)]
        check(revisions == [2, 3] and cluster.ok("get", "k") == "k\nmain\n", "the keyspaces are not apart: %s" % revisions)
        check("granted" in cluster.ok("lease", "grant", "60", offset=2), "no lease in the second keyspace")
        members = cluster.ok("member", "list", offset=2)
        check(cluster.endpoints(2, [first]) in members and first.client not in members, "clients would leave the keyspace: " + members)
        cluster.refused("main keyspace", "etcdctl", "member", "add", "n9", "--peer-urls", "http://" + cluster.spare.peer, offset=2)

        # Each has its own quota and its own figures.
        large = "x" * 200000
        cluster.ok("put", "large", stdin=large * 5)
        cluster.ok("put", "large", stdin=large, offset=2)
        cluster.refused("space exceeded", "put", "larger", stdin=large, offset=2)
        cluster.ok("put", "larger", stdin=large)
        cluster.ok("admin", "config", "set", "keyspaces/events/quota-bytes", "5000000")
        cluster.ok("alarm", "disarm", offset=2)
        cluster.ok("put", "larger", stdin=large, offset=2)
        quotas = [cluster.metrics(first, offset)["etcd_server_quota_backend_bytes"] for offset in (0, 2)]
        check(quotas == [str(2 << 30), "5000000"], "quotas in the metrics: %s" % quotas)
        cluster.refused("known are", "admin", "config", "set", "keyspaces/nothing/quota-bytes", "1")

        # The system keyspace can be read, by etcdctl too, and not written.
        cluster.ok("admin", "config", "set", "keyspaces/system/port-offset", "3")
        cluster.ok("snapshot", "save", os.path.join(directory, "events.db"), offset=2, nodes=[first])
        read = [tools.etcdctl] if tools.etcdctl else [tools.lockstep]
        read += ["get", "--prefix", "_/", "--endpoints", cluster.endpoints(3, [first])]
        wanted = ["_/backups/events", "_/config/keyspaces/events/quota-bytes", '"name":"events"', '"name":"n3"']
        wait_until("the rows of the system keyspace", lambda: all(row in run(read).stdout for row in wanted))
        cluster.refused("can only be read", "put", "_/clock/bound", "0", offset=3, nodes=[first])

        # A port that is taken ends nothing, and is opened when it is free.
        with socket.create_server(("127.0.0.1", int(cluster.endpoints(4, [first]).split(":")[1]))):
            cluster.ok("admin", "config", "set", "keyspaces/events/port-offset", "4")
            wait_until("the problem in the status", lambda: any("port is not open" in one["problem"] for one in cluster.groups(first)))
        wait_until("the new port", lambda: cluster.call("get", "k", offset=4, nodes=[first]).stdout == "k\ntwo\n")

        first.kill()
        wait_until("a put without the first node", lambda: cluster.call("put", "k", "three", offset=4).returncode == 0)
        first.start()
        wait_until("the restarted node", lambda: cluster.call("get", "k", offset=4, nodes=[first]).stdout == "k\nthree\n")
        check(first.terminate() == 0, "a node with keyspaces does not stop in good order")


def partitions_take_what_fits(tools, directory):
    with running(tools, directory) as cluster:
        cluster.refused("first use creates one", "admin", "partitions", "explain")
        cluster.refused("does not come after", "admin", "partitions", "create", "--split-at", "n,g")
        cluster.refused("--split-at or --count", "admin", "partitions", "create", code=2)
        cluster.ok("admin", "partitions", "create", "--count", "70", "--prefix", "k", "--from", "a", "--to", "x")
        cluster.refused("with split and merge", "admin", "partitions", "create", "--count", "2")
        before = cluster.ok("ranges", "batch", "put", "a", "1", "put", "k40", "2", "put", "k80", "3", "add", "w", "5").split()[2]
        check(cluster.ok("ranges", "batch", "add", "w", "-7", "delete", "k40").endswith("\nw\n-2\n"), "the result of an addition")
        check(cluster.ok("ranges", "scan") == "a\n1\nk80\n3\nw\n-2\n", "a scan over all partitions")
        check(cluster.ok("ranges", "range", "--reverse", "--limit", "2", "--keys-only") == "w\nk80\n", "a range backwards")
        check(cluster.ok("ranges", "get", "w", "k40", "--at", before) == "k40\n2\nw\n5\n", "a read of the past")
        binary = "\x01\"line\nfeed"
        cluster.ok("ranges", "put", "b", stdin=binary)
        row = json.loads(cluster.ok("ranges", "get", "b", "-w", "json"))["rows"][0]
        check(base64.b64decode(row["value"]).decode() == binary, "bytes do not come back as they went")
        for i in range(3):
            cluster.ok("ranges", "put", "c%d" % i, stdin="v" * 700000)
        pages = [json.loads(line) for line in cluster.ok("ranges", "scan", "--prefix", "c", "-w", "json").splitlines()]
        check(len(pages) == 2 and pages[0]["read_stamp"] == pages[1]["read_stamp"], "a large scan is no two pages of one stamp")
        cluster.ok("ranges", "delete", "b", "k1")
        check(cluster.ok("ranges", "scan", "--keys-only") == "a\nk80\nw\n", "the deletion of a range")

        cluster.refused("outside every partition", "ranges", "batch", "put", "a", "9", "put", "z", "9")
        cluster.refused("outside every partition", "ranges", "get", "0")
        cluster.refused("the limit is 1048576", "ranges", "put", "a", stdin="v" * 1100000)
        cluster.refused("the limit is 1572864", "ranges", "put", "a", stdin="v" * 3000000)
        cluster.refused("the limit is 4096", "ranges", "put", "a" * 5000, "v")
        cluster.refused("exists", "ranges", "batch", "put", "w", "9", "insert", "a", "9")
        cluster.refused("no decimal number", "ranges", "batch", "add", "a", "one")
        cluster.refused("begins no write", "ranges", "batch", "put", "a", "9", "put", "w", code=2)
        cluster.refused("would delete all keys", "ranges", "delete", "--prefix", "", code=2)
        cluster.refused("has handed out", "ranges", "get", "a", "--at", "2200-01-01T00:00:00Z")
        check(cluster.ok("ranges", "scan") == "a\n1\nk80\n3\nw\n-2\n", "something that was refused has had an effect")
        cluster.ok("ranges", "delete", "b", "x")
        check(cluster.ok("ranges", "scan") == "a\n1\n", "a transaction over all 70 partitions")
        check(cluster.ok("get", "--prefix", "") == "", "etcd's keyspace sees the partitions")
        check(cluster.metrics(cluster.nodes[0])["lockstep_ranges_partitions"] == "70", "the metrics do not count the partitions")

        # With users, the partitions are root's.
        cluster.ok("user", "add", "root:secret")
        cluster.ok("user", "add", "alice:secret")
        cluster.ok("user", "grant-role", "root", "root")
        cluster.ok("auth", "enable")
        for words in (("ranges", "get", "a"), ("ranges", "put", "a", "9"), ("admin", "config", "get"), ("admin", "cluster", "status")):
            cluster.refused("user name is empty", *words)
            cluster.refused("permission denied", *words, "--user", "alice:secret")
        check(cluster.ok("ranges", "get", "a", "--user", "root:secret") == "a\n1\n", "root cannot read")


def transactions_span_processes(tools, directory):
    with running(tools, directory) as cluster:
        cluster.ok("admin", "partitions", "create", "--split-at", "g,n,t")
        cluster.ok("ranges", "batch", "put", "alice", "100", "put", "zoe", "0")
        for name in ("one", "two"):
            cluster.txn_ok(name, "begin")
            check(cluster.txn_ok(name, "get", "alice") == "alice\n100\n", "a read in a transaction")
            cluster.txn_ok(name, "put", "alice", "70")
            cluster.txn_ok(name, "add", "zoe", "30")
        with open(os.path.join(directory, "one"), "r+") as saved:
            saved.truncate(len(saved.read().rstrip()))  # as $(cat FILE) passes it on
        check(cluster.txn_ok("one", "range") == "alice\n70\nzoe\n30\n", "a transaction does not see its own writes")
        check(cluster.ok("ranges", "get", "zoe") == "zoe\n0\n", "others see what is not committed")
        check("commit or abort it" in cluster.txn("one", "begin").stderr, "a second begin replaces the transaction")
        check(cluster.txn("one", "add", "zoe", "many").returncode == 1, "a write that no node would take is kept")
        cluster.refused("must be 0 or 1", "admin", "config", "set", "partitions/gather-leaders", "2")
        wait_until("the clock's node leads all partitions", cluster.have_leaders_gathered)
        killed = cluster.clock_leader()
        killed.kill()
        wait_until("the commit", lambda: cluster.txn("one", "commit").returncode == 0)
        second = cluster.txn("two", "commit")
        check(second.returncode == 1 and "conflict" in second.stderr and '"alice"' in second.stderr, "no conflict: " + second.stderr)
        check("run lockstep txn begin" in cluster.txn("two", "status").stderr, "an aborted transaction stays")
        check(cluster.ok("ranges", "scan") == "alice\n70\nzoe\n30\n", "the transfer did not happen exactly once")

        # Without a quorum the outcome cannot be known. It is found out later, and nothing happens twice.
        stopped, left = [node for node in cluster.nodes if node is not killed]
        cluster.txn_ok("three", "begin", "--endpoints", left.client)
        cluster.txn_ok("three", "add", "alice", "-5")
        cluster.txn_ok("three", "add", "zoe", "5")
        stopped.process.send_signal(signal.SIGSTOP)
        unknown = cluster.txn("three", "commit", "--command-timeout", "500ms")
        check(unknown.returncode == 4 and "unknown" in unknown.stderr, "exit %d: %s" % (unknown.returncode, unknown.stderr))
        check("outcome is unknown" in cluster.txn("three", "put", "k", "v").stderr, "a transaction that was sent takes more writes")
        cluster.refused('partition 3 (the first key to "g") has no leader', "ranges", "get", "alice", "--command-timeout", "1s",
                        nodes=[left])
        stopped.process.send_signal(signal.SIGCONT)
        killed.start()
        wait_until("the outcome", lambda: cluster.txn("three", "commit").returncode == 0)
        check(cluster.ok("ranges", "scan") == "alice\n65\nzoe\n35\n", "the second transfer did not happen exactly once")

        # etcdctl's txn is where it was, with flags on either side.
        for words in (["txn", "--endpoints", cluster.endpoints()], ["--endpoints", cluster.endpoints(), "txn"]):
            done = run([tools.lockstep] + words, stdin="\nput k v\n\n\n")
            check(done.stdout.startswith("SUCCESS"), "etcdctl's txn: " + done.stdout + done.stderr)
        misplaced = run([tools.lockstep, "txn", "--endpoints", cluster.endpoints(), "begin", "--endpoints", cluster.endpoints()])
        check(misplaced.returncode == 2 and "flags go behind" in misplaced.stderr, "flags in front are dropped: " + misplaced.stderr)


def others_go_on_beside_a_partition_without_a_quorum(tools, directory):
    with running(tools, directory, has_two_shards=True) as cluster:
        cluster.ok("admin", "partitions", "create", "--split-at", "n")
        cluster.ok("ranges", "batch", "put", "alice", "100", "put", "zoe", "0")
        wait_until("the end of its locks", lambda: cluster.metrics(cluster.nodes[0])["lockstep_ranges_unfinished_votes"] == "0")
        for proxy in cluster.proxies:
            proxy.is_cut = True
        first = cluster.nodes[0]
        wait_until("the metric", lambda: cluster.metrics(first)["lockstep_ranges_partitions_without_leader"] == "1")
        quick = ("--command-timeout", "2s")
        for words in (("get", "alice"), ("put", "alice", "0"), ("batch", "add", "alice", "-5", "add", "zoe", "5")):
            cluster.refused('partition 3 (the first key to "n") has no leader', "ranges", *words, *quick, nodes=[first])
        cluster.ok("ranges", "batch", "add", "zoe", "1")
        check(cluster.ok("ranges", "get", "zoe") == "zoe\n1\n", "the other partition does not go on, or has half a transfer")
        for proxy in cluster.proxies:
            proxy.is_cut = False
        wait_until("both partitions", lambda: cluster.call("ranges", "scan").stdout == "alice\n100\nzoe\n1\n")


def money_stays_while_nodes_die(tools, directory):
    accounts = ["a", "h", "o", "u"]
    with running(tools, directory) as cluster:
        cluster.ok("admin", "partitions", "create", "--split-at", "g,n,t")
        is_done = []

        def transfer(seed):
            """Counts its transfers in a key of its own, within each transaction. Returns how many were acknowledged, or unknown."""
            draws = random.Random(seed)
            codes = []
            while not is_done:
                source, target = draws.sample(accounts, 2)
                codes.append(cluster.call("ranges", "batch", "add", source, "-3", "add", target, "3", "add", "z%d" % seed, "1",
                                          nodes=draws.sample(cluster.nodes, 3)).returncode)
            return codes.count(0), codes.count(4)

        def total(keys):
            done = cluster.call("ranges", "get", "--print-value-only", *keys)
            return sum(map(int, done.stdout.split())) if done.returncode == 0 else None

        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = [pool.submit(transfer, seed) for seed in range(3)]
            try:
                for node in cluster.nodes:
                    for change in (node.kill, node.start):
                        goal = wait_until("a count", lambda: total(["z0", "z1", "z2"])) + 20
                        wait_until("more transfers", lambda: (total(["z0", "z1", "z2"]) or 0) >= goal, 60)
                        check(total(accounts) in (0, None), "money has appeared or gone")
                        change()
                    tools.await_leader(cluster.nodes)
            finally:
                is_done.append(True)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        wait_until("the sum after a restart of all", lambda: total(accounts) is not None)
        check(total(accounts) == 0, "money has appeared or gone")
        for seed, client in enumerate(clients):
            acknowledged, unknown = client.result()
            check(acknowledged <= total(["z%d" % seed]) <= acknowledged + unknown, "transfers were lost, or happened twice")


def nodes_join(tools, directory):
    with running(tools, directory) as cluster:
        cluster.ok("admin", "keyspace", "create", "events", "--port-offset", "2")
        cluster.ok("admin", "partitions", "create", "--split-at", "n")
        cluster.ok("put", "k", "event", offset=2)
        cluster.ok("ranges", "batch", "put", "a", "1", "put", "z", "2")
        spare = cluster.spare
        spare.start()

        def all_have(voters):
            groups = cluster.groups(spare)
            return len(groups) == 5 and all(len(one["voters"]) == voters and not one["problem"] for one in groups)
        wait_until("four voters in every group", lambda: all_have(4))
        wait_until("its row", lambda: '"name":"n4"' in cluster.ok("admin", "meta", "list", "_/cluster/nodes/"))
        first = cluster.nodes.pop(0)
        cluster.ok("member", "remove", next(one["id"] for one in cluster.status(spare)["nodes"] if one["name"] == first.name))
        wait_until("three voters in every group", lambda: all_have(3))
        wait_until("the end of the removed node", lambda: not first.alive())
        first.kill()

        # With data it needs nobody of --join, and it is part of every quorum now.
        spare.kill()
        cluster.nodes[0].kill()
        spare.start()
        wait_until("the partitions", lambda: cluster.call("ranges", "scan", nodes=[spare]).stdout == "a\n1\nz\n2\n")
        wait_until("the keyspace", lambda: cluster.call("get", "k", offset=2, nodes=[spare]).stdout == "k\nevent\n")

        # Another cluster has taken the place of --join.
        spare.kill()
        client, peer = (int(address.split(":")[1]) for address in (first.client, first.peer))
        stranger = Node(tools.serve, "stranger", directory, client, peer, "stranger=http://" + first.peer, "other")
        cluster.nodes.append(stranger)
        stranger.start()
        tools.await_leader([stranger])
        refused = run(spare.command)
        check(refused.returncode == 1 and "data directory belongs to cluster" in refused.stderr, "it joins another: " + refused.stderr)
        both = run(spare.command + ["--initial-cluster", "n4=http://" + spare.peer])
        check(both.returncode == 2 and "leave one out" in both.stderr, "--join beside --initial-cluster: " + both.stderr)


if __name__ == "__main__":
    main([keyspaces_are_apart, partitions_take_what_fits, transactions_span_processes,
          others_go_on_beside_a_partition_without_a_quorum, money_stays_while_nodes_die, nodes_join])
