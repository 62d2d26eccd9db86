#!/usr/bin/env python3
"""What operators of etcd rely on: changed flags, listeners, moving to TLS, importing and rolling back."""

import base64
import contextlib
import http.client
import json
import os
import pty
import re
import signal
import socket
import subprocess
import sys

from namespaces import enter_namespace
from ports import free_ports
from real_etcd import fetch_etcd, with_etcd
from support import Cluster, Node, check, main, run, wait_until
from tls import authority, issue


def set_flags(node, **flags):
    for name, value in flags.items():
        node.command[node.command.index("--" + name.replace("_", "-")) + 1] = value


def restart(node, **flags):
    node.terminate()
    set_flags(node, **flags)
    node.start()


def fetch(address, path, body=None):
    """The answer's text, or "" if there is none."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=20)) as connection:
        try:
            connection.request("GET" if body is None else "POST", path, body)
            return connection.getresponse().read().decode()
        except OSError:
            return ""


def call(node, method, **request):
    return json.loads(fetch(node.client, "/v3/" + method, json.dumps(request)) or "{}")


def command(tools, node, *words):
    done = run([tools.lockstep, *words, "--endpoints", node.client])
    check(done.returncode == 0, "%s: %s" % (words, done.stderr))
    return done.stdout


def members(tools, node):
    return {member["name"]: member for member in json.loads(command(tools, node, "member", "list", "-w", "json"))}


def await_writes(tools, nodes):
    tools.await_leader(nodes)
    for node in nodes:
        wait_until("a put at " + node.name, lambda: tools.put(node, "probe", "1").returncode == 0)


@contextlib.contextmanager
def running(tools, count, directory, **options):
    with Cluster(tools.serve, count, directory, **options) as cluster:
        cluster.start()
        await_writes(tools, cluster.nodes)
        yield cluster.nodes


def a_member_with_data_ignores_the_initial_flags(tools, directory):
    with running(tools, 3, directory) as nodes:
        first, second, third = nodes
        ids = [tools.status(node)["member_id"] for node in nodes]
        moved = "http://127.0.0.1:%d" % free_ports(1)[0]
        command(tools, first, "member", "update", members(tools, first)["n3"]["id"], "--peer-urls", moved)
        restart(third, listen_peer_urls=moved, initial_advertise_peer_urls=moved)
        restart(second, initial_cluster="other=https://127.0.0.1:1", initial_cluster_token="another")
        restart(first, initial_cluster="")
        await_writes(tools, nodes)
        check([tools.status(node)["member_id"] for node in nodes] == ids, "the ids have changed")
        check("the members come from the data directory" in second.log(), "the log does not name the ignored flag")
        first.terminate()
        second.terminate()
        set_flags(second, data_dir=first.data_dir)
        done = run(second.command)
        check(done.returncode == 1 and "belongs to member n1" in done.stderr, done.stderr)


@with_etcd
def etcd_fails_on_used_and_restored_directories(tools, directory):
    def check_etcd_fails():
        node.terminate()
        done = run([tools.etcd] + node.command[len(tools.serve):], timeout=20)
        check(done.returncode != 0 and "not a directory" in done.stderr, done.stderr)

    with running(tools, 1, directory) as (node,):
        command(tools, node, "snapshot", "save", directory + "/saved")
        check_etcd_fails()
        os.remove(node.data_dir + "/member")  # as an earlier release left it
        node.start()
        tools.await_leader([node])
        check_etcd_fails()
        done = run([tools.lockstep, "snapshot", "restore", directory + "/saved", "--data-dir", directory + "/restored"])
        check(done.returncode == 0, done.stderr)
        set_flags(node, data_dir=directory + "/restored")
        check_etcd_fails()
        node.start()
        tools.await_leader([node])
        check(tools.get(node, "probe") == "1", "the restored key is missing")


def peer_certificates(tools, directory):
    certs = authority(tools, directory)
    pair = issue(tools, certs, "peer")
    return ["--peer-cert-file", pair + ".pem", "--peer-key-file", pair + "-key.pem", "--peer-trusted-ca-file", certs + "/ca.pem"]


def peers_move_to_https_one_at_a_time(tools, directory):
    flags = peer_certificates(tools, directory)
    with running(tools, 3, directory, extra=flags) as nodes:
        def move(node, other):
            # The member is down during the update, so it comes back with an old member list.
            node.terminate()
            await_writes(tools, [other])
            url = "https://" + node.peer
            command(tools, other, "member", "update", members(tools, other)[node.name]["id"], "--peer-urls", url)
            restart(node, listen_peer_urls=url, initial_advertise_peer_urls=url)
            await_writes(tools, nodes)

        wait_until("the agreement", lambda: run([tools.lockstep, "upgrade", "finish", "--endpoints",
                                                 ",".join(node.client for node in nodes)]).returncode == 0)
        move(nodes[0], nodes[1])
        for node in nodes:
            schemes = {name: member["peer_urls"][0].split(":")[0] for name, member in members(tools, node).items()}
            check(schemes == {"n1": "https", "n2": "http", "n3": "http"}, "%s lists %s" % (node.name, schemes))
        taken = call(nodes[1], "cluster/member/add", peerURLs=["http://" + nodes[0].peer])
        check("already exists" in taken.get("error", ""), "one port with two schemes: %s" % taken)
        client, peer = free_ports(2)
        command(tools, nodes[0], "member", "add", "--peer-urls", "http://127.0.0.1:%d" % peer)
        nodes.append(Node(tools.serve, "n4", directory, client, peer, "n1=https://%s,n4=http://127.0.0.1:%d" % (nodes[0].peer, peer),
                          "e2e", flags + ["--initial-cluster-state", "existing"]))
        nodes[-1].start()
        await_writes(tools, nodes)
        for node in nodes[1:]:
            move(node, nodes[0])


def all_peer_urls_may_change_before_the_first_restart(tools, directory):
    with running(tools, 3, directory, extra=["--peer-auto-tls"]) as nodes:
        for node in nodes:
            member = str(int(members(tools, node)[node.name]["id"], 16))
            answer = call(node, "cluster/member/update", ID=member, peerURLs=["https://" + node.peer])
            check("members" in answer, str(answer))
        await_writes(tools, nodes)
        for node in nodes:
            restart(node, listen_peer_urls="https://" + node.peer)
        await_writes(tools, nodes)


def older_members_get_neither_schemes_nor_an_advanced_revision(tools, directory):
    os.mkdir(directory + "/source")
    with running(tools, 1, directory, extra=["--max-protocol-version", "6"]) as (node,), \
            running(tools, 1, directory + "/source") as (source,):
        update = ["member", "update", members(tools, node)["n1"]["id"], "--peer-urls"]
        command(tools, node, *update, "http://" + node.peer)
        refused = call(node, "cluster/member/add", peerURLs=["https://127.0.0.1:1"])
        check("needs newer members" in refused.get("error", ""), str(refused))
        for words in (update + ["https://" + node.peer], ["import", "etcd-live", source.client, "--replace"]):
            done = run([tools.lockstep, *words, "--endpoints", node.client])
            check(done.returncode == 1 and "version" in done.stderr, "%s: %s" % (words, done.stderr))


def wildcards_listen_on_both_families(tools, directory):
    metrics = free_ports(1)[0]
    with running(tools, 1, directory, extra=["--listen-metrics-urls", "http://127.0.0.1:%d" % metrics]) as (node,):
        client, peer = (int(address.split(":")[1]) for address in (node.client, node.peer))
        for host in ("0.0.0.0", "[::]"):
            restart(node, listen_client_urls="http://%s:%d" % (host, client), listen_peer_urls="http://%s:%d" % (host, peer),
                    listen_metrics_urls="http://%s:%d" % (host, metrics))
            tools.await_leader([node])
            for port in (client, peer, metrics):
                for family, local in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
                    with socket.socket(family) as probe:
                        check(probe.connect_ex((local, port)) == 0, "%s is not reached at %s" % (host, local))
        restart(node, listen_client_urls="http://0.0.0.0:%d,http://[::]:%d" % (client, client))
        tools.await_leader([node])
        check(fetch("[::1]:%d" % client, "/version"), "both wildcards together do not work")
        check("::ffff:" not in node.log(), "an IPv4 client is logged as IPv6")


def port_zero_gets_a_free_port(tools, directory):
    node = Node(tools.serve, "n1", directory, 0, 0, "n1=http://127.0.0.1:0", "e2e")
    done = run(node.command + ["--initial-cluster", "n1=http://127.0.0.1:0,n2=http://127.0.0.1:1"])
    check(done.returncode == 2 and "cannot dial" in done.stderr, done.stderr)
    node.start()
    try:
        node.client = wait_until("the port", lambda: re.search(r'node.listening.*"clients_at":"(.*?)"', node.log())).group(1)
        await_writes(tools, [node])
    finally:
        node.kill()


def the_operator_gets_in_at_the_connection_limit(tools, directory):
    def is_served(connection):
        try:
            connection.request("GET", "/version")
            return bool(connection.getresponse().read())
        except OSError:
            return False

    def connect(source):
        connection = http.client.HTTPConnection(node.client, timeout=20, source_address=(source, 0))
        check(is_served(connection), "a new connection is refused")
        return connection

    remote = "192.0.2.1"
    subprocess.run(["ip", "address", "add", remote, "dev", "lo"], check=True)
    with running(tools, 1, directory, extra=["--max-client-connections", "10"]) as (node,):
        early = [connect(remote) for _ in range(10)]
        operator = connect("127.0.0.1")
        late = [connect(remote) for _ in range(100)]
        check(all(map(is_served, early + [operator])), "late clients displaced an early one or the operator")
        check(sum(map(is_served, late)) == 32, "the overflow slots are not bounded")
        check(tools.get(node, "probe") == "1", "a command fails")
        check("TOO MANY CONNECTIONS" in fetch(node.client, "/health"), "/health does not tell")
        for query in ("serializable=true", "exclude=CONNECTIONS"):
            check('"true"' in fetch(node.client, "/health?" + query), query)
        check("\nlockstep_client_connections_dropped_total 68\n" in fetch(node.client, "/metrics"), "drops are not counted")
        for connection in early + late:
            connection.close()
        wait_until("health", lambda: '"true"' in fetch(node.client, "/health"))
        node.command = ["prlimit", "--nofile=256:1000"] + node.command
        restart(node, max_client_connections="0")
        wait_until("half of the hard limit", lambda: "\nlockstep_client_connections_max 500\n" in fetch(node.client, "/metrics"))


@with_etcd
def revisions_of_the_source_mean_nothing_after_an_import(tools, directory):
    def start_import(user):
        return subprocess.Popen([tools.lockstep, "import", "etcd-live", source.client, "--endpoints", target.client, "--replace",
                                 "--user", user], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    os.mkdir(directory + "/etcd")
    with Cluster([tools.etcd], 1, directory + "/etcd") as old, running(tools, 1, directory, extra=["--bcrypt-cost", "4"]) as (target,):
        source = old.nodes[0]
        source.start()
        await_writes(tools, [source])  # "probe" is now equal in both, with a low revision
        for words in ("user add root:r", "user grant-role root root", "user add none:n", "user add all:a", "role add all",
                      "role grant-permission all readwrite  --prefix", "user grant-role all all", "role add reader",
                      "role grant-permission reader read  --prefix", "user grant-role none reader", "auth enable"):
            command(tools, target, *words.split(" "))
        output = start_import("none:n").communicate(timeout=60)[0]
        check("cannot raise the revision" in output and "permission denied" in output, output)
        with start_import("all:a") as copying:
            try:
                check("copied" in copying.stdout.readline(), "the first pass failed")
                for _ in range(30):
                    last = int(call(source, "kv/put", key=base64.b64encode(b"k").decode())["header"]["revision"])
                copying.send_signal(signal.SIGINT)
                check(copying.wait(60) == 0, "the import failed")
            finally:
                copying.kill()
        command(tools, target, "auth", "disable", "--user", "root:r")
        target.kill()
        target.start()
        tools.await_leader([target])
        keys = call(target, "kv/range", key="AA==", range_end="AA==")["kvs"]
        check(len(keys) == 2 and all(int(key["mod_revision"]) > last for key in keys), "old revisions may match: %s" % keys)
        for revision in (2, last + 1):
            done = run([tools.etcdctl, "--endpoints", target.client, "watch", "k", "--rev", str(revision)], timeout=20)
            check("compacted" in done.stderr, "a watch from %d: %s" % (revision, done.stderr))


def on_terminal(words):
    ours, theirs = pty.openpty()
    output = b""
    with subprocess.Popen(words, stdout=theirs, stderr=theirs), contextlib.suppress(OSError):
        os.close(theirs)
        while part := os.read(ours, 65536):
            output += part
    os.close(ours)
    return output.decode()


def control_codes_in_names_do_not_reach_a_terminal(tools, directory):
    letters = "\u20ac" * 6000  # stdio's buffer ends inside one of them
    name = "n\x1b[31m\u009b" + letters
    with running(tools, 1, directory) as (node,):
        restart(node, name=name)
        tools.await_leader([node])
        wait_until("the exact name in a pipe", lambda: name in members(tools, node))
        command(tools, node, "role", "add", name)
        outputs = [on_terminal([tools.lockstep, what, "list", "-w", form, "--endpoints", node.client])
                   for what, form in (("member", "simple"), ("member", "table"), ("member", "json"), ("role", "json"))]
        outputs += [node.log(), on_terminal(node.command + ["--check-config"]), on_terminal(node.command + ["--log-level", name])]
        for output in outputs:
            check(letters in output and "\x1b" not in output and "\u009b" not in output, ascii(output[:200]))


if __name__ == "__main__":
    if len(sys.argv) > 1:
        fetch_etcd(os.path.abspath(sys.argv[1]))  # while there is a network
    enter_namespace("--net", "ip link set lo up && ip -6 address show lo | grep ::1")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    main([a_member_with_data_ignores_the_initial_flags, peers_move_to_https_one_at_a_time,
          all_peer_urls_may_change_before_the_first_restart, older_members_get_neither_schemes_nor_an_advanced_revision,
          wildcards_listen_on_both_families, port_zero_gets_a_free_port, the_operator_gets_in_at_the_connection_limit,
          control_codes_in_names_do_not_reach_a_terminal, etcd_fails_on_used_and_restored_directories,
          revisions_of_the_source_mean_nothing_after_an_import])
