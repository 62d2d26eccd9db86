"""Nodes with real client threads. LOCKSTEP_KV_SERVER names another build of kv-server, such as ThreadSanitizer's."""

import base64
import concurrent.futures
import contextlib
import gzip
import json
import os
import pathlib
import re
import signal
import ssl
import subprocess
import urllib.request

from support import Cluster, check, main, run, wait_until
from tls import authority, secured, use_certificate
from transports import EXHAUSTED, Http2, b64, transports_of

RANGE, PUT, TXN = ("etcdserverpb.KV/" + name for name in ("Range", "Put", "Txn"))
KEY = {"key": b64("k")}
FORWARDED = "lockstep_client_thread_forwarded_calls_total"
DENIED, DATA_LOSS = 7, 15


@contextlib.contextmanager
def serving(tools, directory, count=1, shards=1, **options):
    server = os.environ.get("LOCKSTEP_KV_SERVER", os.path.join(tools.build, "tests", "kv-server"))
    with Cluster([server, "--client-threads", "2"], count, directory, **options) as cluster:
        if shards > 1:
            cluster.set_shards(shards)
        try:
            cluster.start()
            tools.await_leader(cluster.nodes, 60)
            yield cluster.nodes
            for node in cluster.nodes:
                check(node.terminate() == 0, node.name + " did not stop cleanly")
        finally:
            tools.client_flags = []
            for node in cluster.nodes:
                check("Sanitizer" not in node.log(), node.log())


@contextlib.contextmanager
def background(command, path):
    with open(path, "w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            yield pathlib.Path(path)
        finally:
            process.kill()


def watching(tools, node, path):
    return background([tools.lockstep, "watch", "k", "--endpoints", node.client] + tools.client_flags, path)


def metric(node, prefix):
    with urllib.request.urlopen("http://%s/metrics" % node.client) as page:
        return [float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith(prefix)]


def call(connection, method, request, token=""):
    answer = connection.grpc(method, request, token)
    check(answer.code == 0, "%s: %s" % (method, answer.text))
    return answer.body


def reads_stay_on_the_threads_and_are_counted_once(tools, directory):
    with serving(tools, directory) as (node,):
        names = {path.read_text().strip() for path in pathlib.Path("/proc/%d/task" % node.process.pid).glob("*/comm")}
        check({"client-0", "client-1"} <= names, names)
        with Http2(node.client) as first, Http2(node.client) as second:
            expected = {FORWARDED: 2, "lockstep_requests_total": 6, "etcd_mvcc_range_total": 4,
                        'grpc_server_started_total{grpc_method="Txn"': 4}
            before = {name: sum(metric(node, name)) for name in expected}
            for connection in (first, second):
                call(connection, TXN, {"success": [{"request_put": KEY}]})
                call(connection, TXN, {"success": [{"request_range": KEY}]})
                call(connection, RANGE, KEY)
            grown = {name: sum(metric(node, name)) - before[name] for name in expected}
            check(grown == expected, grown)
            for transport in transports_of(RANGE):
                check(transport(node.client, RANGE, KEY).body.get("count") == "1", transport.__name__)
                check(transport(node.client, "etcdserverpb.Watch/Watch", {"create_request": KEY}).body.get("created"), transport.__name__)
            call(first, "etcdserverpb.Maintenance/Alarm", {"action": 1, "memberID": 1, "alarm": 2})
            check(second.grpc(RANGE, KEY).code == DATA_LOSS, "a read ignored the CORRUPT alarm")


def reads_see_the_writes_of_other_threads_and_members(tools, directory):
    with serving(tools, directory, 3, shards=2) as nodes:
        def write_and_read(number):
            key = {"key": b64("key%d" % number)}
            with Http2(nodes[number % 3].client) as writer, Http2(nodes[number // 3].client) as reader:
                for value in map(b64, "0123456789"):
                    call(writer, PUT, {**key, "value": value})
                    for connection, request in ((reader, {**key, "range_end": b64("z")}), (writer, {**key, "serializable": True})):
                        check(call(connection, RANGE, request)["kvs"][0]["value"] == value, "a stale read")
        write_and_read(0)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(write_and_read, range(6)))


def local_and_forwarded_watches_get_every_event(tools, directory):
    values = ["%d-%s" % (i, "v" * (100_000 if i % 4 == 0 else 1)) for i in range(20)]
    for flags in ([], ["--audit-log"]):
        home = os.path.join(directory, str(len(flags)))
        os.mkdir(home)
        with serving(tools, home, extra=flags) as (node,), contextlib.ExitStack() as stack:
            outputs = [stack.enter_context(watching(tools, node, "%s/watch%d" % (home, i))) for i in range(3)]
            wait_until("three watches", lambda: metric(node, "etcd_debugging_mvcc_watcher_total") == [3])
            with Http2(node.client) as connection:
                for value in values:
                    call(connection, PUT, {**KEY, "value": b64(value)})
                lease = {"ID": call(connection, "etcdserverpb.Lease/LeaseGrant", {"TTL": 60})["ID"]}
                check(call(connection, "etcdserverpb.Lease/LeaseKeepAlive", lease)["TTL"] == "60", "no renewal")
            wait_until("all events in order", lambda: all(re.findall(r"\d+-v+", path.read_text()) == values for path in outputs))
            stack.close()
            wait_until("the watches to end", lambda: metric(node, "etcd_debugging_mvcc_watcher_total") == [0])


def a_revoked_permission_ends_reads_and_watches(tools, directory):
    with serving(tools, directory) as (node,), Http2(node.client) as admin, Http2(node.client) as reader:
        def auth(method, request, token=""):
            return call(admin, "etcdserverpb.Auth/" + method, request, token)
        for name in ("root", "ann"):
            auth("UserAdd", {"name": name, "password": "secret"})
            auth("RoleAdd", {"name": name})
            auth("UserGrantRole", {"user": name, "role": name})
        auth("RoleGrantPermission", {"name": "ann", "perm": KEY})
        auth("AuthEnable", {})
        root, ann = (auth("Authenticate", {"name": name, "password": "secret"})["token"] for name in ("root", "ann"))
        check("user name is empty" in reader.grpc(RANGE, KEY).text, "an anonymous read")
        before = metric(node, FORWARDED)
        call(reader, RANGE, KEY, ann)
        call(reader, "etcdserverpb.Watch/Watch", {"create_request": KEY}, ann)
        check(metric(node, FORWARDED) == before, "a permitted call was forwarded")
        check(reader.grpc(RANGE, {"key": b64("other")}, ann).code == DENIED, "a read of another key")
        auth("RoleAdd", {"name": "unrelated"}, root)
        check(metric(node, "etcd_debugging_mvcc_watcher_total") == [1], "a permitted watch has ended")
        auth("RoleRevokePermission", {"role": "ann", **KEY}, root)
        check(reader.grpc(RANGE, {**KEY, "serializable": True}, ann).code == DENIED, "a read with a revoked permission")
        wait_until("the watch to end", lambda: metric(node, "etcd_debugging_mvcc_watcher_total") == [0])


def the_threads_share_the_memory_for_requests(tools, directory):
    def fill(connection):
        # A client with a running call is not cut off as stalled.
        connection.json("etcdserverpb.Watch/Watch", {"create_request": KEY})
        answers = (connection.grpc("grpc.health.v1.Health/Watch", b"", pad=2_000_000, compress=gzip.compress) for _ in range(60))
        return next((held for held, answer in enumerate(answers) if answer.code == EXHAUSTED), 60)

    with serving(tools, directory) as (node,), Http2(node.client) as first:
        held = [fill(first)]
        # Opened late, because the node closes a connection that sends nothing for 10 s.
        with Http2(node.client) as second:
            held.append(fill(second))
        check(30 < held[0] < 60 and held[1] < held[0] / 2, held)


def tls_serves_both_versions_of_http(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    context = ssl.create_default_context(cafile=certs + "/ca.pem")
    context.load_cert_chain(certs + "/client.pem", certs + "/client-key.pem")
    with serving(tools, directory, scheme="https", extra=secured(tools, certs)) as (node,):
        def read(number):
            if number % 2:
                return tools.get(node, "k")
            with urllib.request.urlopen("https://%s/v3/kv/range" % node.client, json.dumps(KEY).encode(), context=context) as page:
                return base64.b64decode(json.load(page)["kvs"][0]["value"]).decode()
        check(tools.put(node, "k", "v").returncode == 0, "a put over TLS")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            check(set(pool.map(read, range(8))) == {"v"}, "reads over TLS")
        stranger = run([tools.lockstep, "status", "--endpoints", node.client, "--cacert", certs + "/ca.pem", "--command-timeout", "300ms"])
        check(stranger.returncode != 0, "a client without a certificate was served")


def a_node_stops_under_load_and_restarts_with_other_threads(tools, directory):
    with serving(tools, directory) as (node,):
        load = [os.path.join(tools.build, "bin", "lockstep-bench"), "mixed", "--endpoints", node.client, "--duration", "600",
                "--clients", "64", "--connections", "4", "--keys", "500", "--range-keys", "5", "--quiet"]
        for threads, is_forced in (("3", False), ("0", True)):
            check(tools.put(node, "k", threads).returncode == 0, "a put")
            with background(load, directory + "/load"), watching(tools, node, directory + "/watch"):
                wait_until("load", lambda: sum(metric(node, "lockstep_requests_total")) > 3000, 120)
                check(min(metric(node, "lockstep_client_thread_connections")) > 0, "a thread has no connection")
                if is_forced:
                    node.process.send_signal(signal.SIGINT)
                check(node.terminate() == 0, "the node did not stop cleanly")
            node.command[2] = threads
            node.start()
            tools.await_leader([node], 60)
            check(tools.get(node, "k") == threads, "a write was lost")


if __name__ == "__main__":
    main([reads_stay_on_the_threads_and_are_counted_once, reads_see_the_writes_of_other_threads_and_members,
          local_and_forwarded_watches_get_every_event, a_revoked_permission_ends_reads_and_watches, tls_serves_both_versions_of_http,
          the_threads_share_the_memory_for_requests, a_node_stops_under_load_and_restarts_with_other_threads])
