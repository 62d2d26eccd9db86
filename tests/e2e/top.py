#!/usr/bin/env python3
"""`lockstep top` against the key-value store, a hub and a typed service."""

import contextlib
import http.client
import json
import os
import pty
import subprocess
import tempfile
import urllib.request

import ledger
from console import enable_auth, lockstep
from docs_sync import Hub
from hub_api import same
from large_results import encode, must, prefix, put
from partitions import Nodes
from support import check, main, run, wait_until

ROOT, ANN = ["--user", "root:secret"], ["--user", "ann:secret"]
TRAP = "esc\x1b[2J\u202e/"


def top(tools, *flags):
    return json.loads(lockstep(tools, "top", "-w", "json", "--window", "60", "--limit", "50", *flags))


def counts(table):
    return {row["name"]: row["requests"] for row in table["rows"]}


@contextlib.contextmanager
def three_members(tools, directory, *flags):
    cluster = Nodes(tools, directory)
    with contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            node.command += ["--bcrypt-cost", "4", "--client-threads", "2", *flags]
            stack.callback(node.kill)
            node.start()
        tools.await_leader(cluster.nodes)
        yield cluster


def first_screens(tools, *flags):
    ours, theirs = pty.openpty()
    with subprocess.Popen([tools.lockstep, "top", "--interval", "50ms", *flags], stdout=theirs) as process:
        os.close(theirs)
        shown = b""
        while shown.count(b"\x1b[J") < 2:
            shown += os.read(ours, 65536)
        process.terminate()
    os.close(ours)
    return shown.decode()


def members_threads_and_the_gateway_add_up(tools, directory):
    with three_members(tools, directory) as cluster:
        first = ["--endpoints", cluster.nodes[0].client]
        for i in range(20):
            must(cluster.nodes[0], "kv/txn", success=[put(f"seed/{i}"), put(f"/registry/pods/{i}", "x" * 50_000)])
        for node in cluster.nodes:
            cluster.ok("get", "/registry/pods/", "--prefix", nodes=[node])
        must(cluster.nodes[1], "kv/range", **prefix("/registry/pods"))
        for i in range(600):
            must(cluster.nodes[2], "kv/range", key=encode(f"users/{i}/name"), serializable=True)
        must(cluster.nodes[0], "kv/txn", success=[put(TRAP + "x", "x" * 1_000_000)])

        load = top(tools, *first, "--endpoints", cluster.nodes[0].client.replace("127.0.0.1", "localhost"))
        same([member.get("problem") for member in load["members"]], [None] * 3)
        prefixes = counts(load["prefixes"])
        same([prefixes[name] for name in ("/registry/pods/", "users/", "seed/", r"esc\x1b[2J\xe2\x80\xae/")], [4, 600, 20, 1])
        check("/registry/" not in prefixes and load["prefixes"]["error"]["requests"] > 0, load["prefixes"])
        same(counts(load["methods"])["etcdserverpb.KV/Range"], 604)
        same(list(counts(load["clients"])), ["127.0.0.1"])
        check(0 < load["p50_ms"] <= load["p99_ms"], load)
        for order, heaviest in (("requests", "users/"), ("bytes", "/registry/pods/")):
            same(top(tools, *first, "--sort", order)["prefixes"]["rows"][0]["name"], heaviest)
        text = lockstep(tools, "top", *first, "--limit", "4")
        check(all(word in text for word in ("3 of 3", "/registry/pods/", "users/", "may lack")) and "\x1b" not in text, text)
        screens = first_screens(tools, *first)
        check(screens.count("3 of 3 members") >= 2 and "\x1b[2J" not in screens and screens.count("\n") < 48, screens)
        with urllib.request.urlopen(f"http://{cluster.nodes[2].client}/metrics") as page:
            check(b"users/" not in page.read(), "a prefix is in /metrics")

        cluster.nodes[2].kill()
        text = lockstep(tools, "top", *first)
        check("2 of 3" in text and "Not counted: n3: " in text, text)
        cluster.nodes[1].kill()
        check("1 of 3" in lockstep(tools, "top", *first), "it needs a quorum")
        cluster.refused("refused", "top", code=3, nodes=cluster.nodes[1:])
        cluster.refused("--window", "top", "--window", "61", code=2)


def a_user_sees_only_their_own_requests(tools, directory):
    with three_members(tools, directory, "--warning-unary-request-duration", "1ns") as cluster:
        everywhere = ["--endpoints", cluster.endpoints()]
        cluster.ok("admin", "keyspace", "create", "events", "--port-offset", "2")
        cluster.ok("admin", "partitions", "create", "--split-at", "n")
        wait_until("the keyspace", lambda: cluster.call("put", "tenant-key/a", "1", offset=2).returncode == 0)
        enable_auth(tools, *everywhere)
        cluster.ok("role", "grant-permission", "app", "readwrite", "lockstep:partitions/mine/", "--prefix", *ROOT)
        for user, words in ((ROOT, ["put", "payroll/a", "1"]), (ROOT, ["put", "app/of-root/a", "1"]), (ANN, ["put", "app/a", "1"]),
                            (ANN, ["get", "app/a"]), (ANN, ["ranges", "put", "mine/a", "1"]), (ROOT, ["ranges", "put", "app/a", "1"])):
            cluster.ok(*words, *user)
        cluster.refused("permission denied", "get", "forbidden/a", *ANN)
        cluster.refused("pass --user", "top")

        load = top(tools, *everywhere, *ROOT)
        check({"root", "ann"} <= set(counts(load["clients"])) and {"payroll/", "forbidden/"} <= set(counts(load["prefixes"])), load)
        check({"main", "events"} <= set(counts(load["keyspaces"])) and "tenant-key" not in str(load), load)
        load = top(tools, *everywhere, *ANN)
        same((load["only_user"], list(counts(load["clients"])), {slow["user"] for slow in load["slow"]}), ("ann", ["ann"], {"ann"}))
        same({(row["name"], row.get("kind")) for row in load["prefixes"]["rows"]}, {("app/", None), ("mine/", "partitions")})
        check(not any(word in str(load) for word in ("root", "payroll", "forbidden", "events")), load)
        load = top(tools, "--endpoints", cluster.endpoints(2))
        same((list(counts(load["prefixes"]))[:1], len(load["members"])), (["tenant-key/"], 3))
        check(not any(word in str(load) for word in ("root", "payroll", "app/", "main")), load)
        enable_auth(tools, "--endpoints", cluster.endpoints(2))
        check("tenant-key/" in counts(top(tools, *everywhere, *ROOT, "--keyspace", "events")["prefixes"]), "--keyspace")


def bytes_of(table, name):
    return sum(row["bytes"] for row in table["rows"] if row["name"] == name)


def open_streams_count_their_messages(tools, directory):
    with three_members(tools, directory) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        first = ["--endpoints", node.client]

        def watch(*flags):
            """Over gRPC, and so on a client thread."""
            output = stack.enter_context(tempfile.TemporaryFile())
            watcher = subprocess.Popen([tools.lockstep, "watch", "app/hot", "--rev", "1", *first, *flags], stdout=output)
            stack.callback(watcher.wait)
            stack.callback(watcher.kill)
            return lambda: os.fstat(output.fileno()).st_size

        gateway = http.client.HTTPConnection(node.client, source_address=("127.0.0.77", 0), timeout=60)
        stack.callback(gateway.close)
        gateway.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encode("app/hot")}}))
        events = gateway.getresponse()
        events.readline()
        must(node, "kv/txn", success=[put("app/hot", "x" * 500_000)])
        events.readline()
        load = top(tools, *first)
        check(500_000 < bytes_of(load["clients"], "127.0.0.77") < 501_000 and counts(load["clients"])["127.0.0.77"] == 1, load)

        enable_auth(tools, *first)
        received = watch(*ANN)
        wait_until("ann's event", lambda: received() > 400_000)
        load = top(tools, *first, *ROOT)
        check(500_000 < bytes_of(load["clients"], "ann") < 510_000, load)


def the_operator_gets_through_the_rate_limit(tools, directory):
    with three_members(tools, directory, "--user-rate-limit", "1") as cluster:
        everywhere = ["--endpoints", cluster.endpoints()]
        enable_auth(tools, *everywhere)
        for _ in range(3):
            same([member.get("problem") for member in top(tools, *everywhere, *ROOT)["members"]], [None] * 3)
            for words in (["status"], ["member", "list"], ["member", "check", "n2"], ["admin", "cluster", "status"], ["alarm", "list"]):
                lockstep(tools, *words, *everywhere, *ROOT)
            done = run([tools.lockstep, "doctor", *everywhere, *ROOT])
            check("Examined 3 of 3" in done.stdout and "too many" not in done.stdout + done.stderr, done)

        def post(path, token="", **fields):
            connection = http.client.HTTPConnection(cluster.nodes[0].client, timeout=20)
            with contextlib.closing(connection):
                connection.request("POST", "/v3/" + path, json.dumps(fields), {"Authorization": token} if token else {})
                return connection.getresponse().read().decode()
        ann, root = (json.loads(post("auth/authenticate", name=name, password="secret"))["token"] for name in ("ann", "root"))
        for token, path, fields in ((ann, "maintenance/status", {}), (ann, "cluster/member/list", {}),
                                    (root, "kv/range", {"key": encode("k")})):
            wait_until("a refusal of " + path, lambda: "--user-rate-limit" in post(path, token, **fields))


def a_hub_shows_its_tenants_to_the_administrator(tools, directory):
    with Hub(tools, 1, directory) as hub:
        hub.start()
        token = hub.token("laptop.token", "--perms", "push,pull,read")
        with open(token) as file:
            headers = {"Authorization": "Bearer " + file.read().strip(), "Content-Type": "application/json"}
        for i in range(3):
            same(hub.get(hub.nodes[0], "/v1/put", headers, "POST", json.dumps({"coll": "notes", "doc": {"_id": i}}))[0], 200)
        load = top(tools, "--endpoints", hub.endpoints(), "--token-file", hub.admin)
        same(counts(load["methods"])["POST /v1/put"], 3)
        same([count for name, count in counts(load["clients"]).items() if name.startswith("acme/")], [3])
        refused = run([tools.lockstep, "top", "--endpoints", hub.endpoints(), "--token-file", token])
        check(refused.returncode == 1 and "--token-file" in refused.stderr and not refused.stdout, refused)


def a_typed_service_shows_its_own_methods(tools, directory):
    with ledger.cluster(tools, directory, 1) as cluster:
        ledger.start(cluster.nodes)
        ledger.open_accounts(cluster.nodes[0])
        load = top(tools, "--endpoints", cluster.endpoints())
        same(counts(load["methods"])["ledger.Ledger/Open"], 2)
        check(any(name.startswith("token/") for name in counts(load["clients"])) and "secret" not in str(load), load)


if __name__ == "__main__":
    main([members_threads_and_the_gateway_add_up, a_user_sees_only_their_own_requests, a_hub_shows_its_tenants_to_the_administrator,
          a_typed_service_shows_its_own_methods, open_streams_count_their_messages, the_operator_gets_through_the_rate_limit])
