#!/usr/bin/env python3
"""`lockstep ui` over HTTP: its guards, logins, key listing and outages. console_browser.py tests the pages."""

import base64
import contextlib
import http.client
import json
import ssl
import subprocess
import urllib.parse

from docs_sync import Hub, Laptop
from hub_api import same
from large_results import encode, must, prefix, put
from ports import free_ports
from support import Cluster, check, main, run, wait_until
from tls import authority, issue, secured

EVERYTHING = {"key": encode("\0"), "range_end": encode("\0")}
RANGE = "etcdserverpb.KV/Range"
TXN = "etcdserverpb.KV/Txn"


class Console:
    """One `lockstep ui` process and one session. A context manager."""

    def __init__(self, tools, *flags, cacert=None):
        self.process = subprocess.Popen([tools.lockstep, "ui", "--listen", "127.0.0.1:0", *flags], stdout=subprocess.PIPE, text=True)
        line = self.process.stdout.readline()
        check(line, "lockstep ui did not start")
        self.link = line.split()[-1]
        self.url = urllib.parse.urlsplit(self.link)
        self.cacert = cacert
        self.token = ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        same(self.process.wait(30), 0)

    def send(self, method, path, body=None, **headers):
        connection = http.client.HTTPConnection(self.url.netloc, timeout=60)
        if self.cacert:
            connection = http.client.HTTPSConnection(self.url.netloc, timeout=60, context=ssl.create_default_context(cafile=self.cacert))
        connection.request(method, path, body, {"Authorization": "Bearer " + self.token, "Connection": "close", **headers})
        return connection.getresponse()

    def call(self, path, status=200, **body):
        response = self.send("POST", "/api/" + path, json.dumps(body))
        answer = json.load(response)
        check(response.status == status, f"{path}: expected {status}, got {response.status}: {answer}")
        return answer

    def open_link(self):
        self.token = self.url.fragment.removeprefix("token=")
        self.token = self.call("link")["token"]

    def log_in(self, name):
        self.token = self.call("login", name=name, password="secret")["token"]

    def statuses(self):
        return [node["status"] for node in self.call("overview")["nodes"] if "status" in node]


def lockstep(tools, *words):
    done = run([tools.lockstep, *words])
    check(done.returncode == 0, f"{words}: {done.stderr}")
    return done.stdout


def enable_auth(tools, *flags):
    for line in ("user add root:secret", "user grant-role root root", "user add ann:secret", "role add app",
                 "role grant-permission app readwrite app/ --prefix", "user grant-role ann app", "auth enable"):
        lockstep(tools, *line.split(), *flags)


@contextlib.contextmanager
def started(tools, directory, count):
    with Cluster(tools.serve, count, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        yield cluster


def store_with_conflict(tools, hub, directory):
    laptops = [Laptop(tools, hub, directory, name) for name in ("one", "two")]
    for laptop, city in zip(laptops, ("Oslo", "Bern")):
        lockstep(tools, "docs", "init", laptop.path)
        lockstep(tools, "docs", "put", laptop.path, "people", json.dumps({"_id": 2**53 + 1, "name": "Ann", "city": city}))
        laptop.must_sync()
    return laptops[1].path


def guards_hold_without_a_cluster(tools, directory):
    nowhere = ["--endpoints", "127.0.0.1:%d" % free_ports(1)[0]]
    with Console(tools, *nowhere, "--read-only") as ui:
        check("default-src 'none'" in ui.send("GET", "/").getheader("Content-Security-Policy"), "no CSP")
        for path in ("overview", "link", "store/conflicts", "watch"):
            ui.call(path, 401)
        ui.open_link()
        for origin in ("http://other.example", "null", "http://127.0.0.1:1", "https://" + ui.url.netloc):
            same(ui.send("POST", "/api/session", Origin=origin).status, 403)
        for host in ("rebound.example", "127.0.0.1.example:80", "localhost.example"):
            same(ui.send("POST", "/api/session", Host=host, Origin="http://" + host).status, 403)
        for body in ("", "[]", "{", '{"key": 5}', '{"nope": 1}', "[" * 10000, b"\xff"):
            same(ui.send("POST", "/api/keys", body).status, 400)
        check("refused" in ui.call("overview")["nodes"][0]["error"], "the overview names no cause")
        check(nowhere[1] in ui.call("keys", 503, **EVERYTHING)["message"], "the error names no endpoint")
        ui.call("etcdserverpb.Cluster/MemberRemove", 404)
        ui.call(TXN, 412)
        for flags, code, text in ((["--listen", "0.0.0.0:0"], 2, "--cert-file"), (["--listen", ui.url.netloc], 1, "--listen"),
                                  (["--listen", "127.0.0.1:0", "--store", directory], 1, "no store")):
            done = run([tools.lockstep, "ui", *nowhere, *flags])
            check(done.returncode == code and text in done.stderr, done.stderr)
    with Console(tools, *nowhere, "--session-ttl", "50ms") as ui:
        ui.open_link()
        wait_until("the session's end", lambda: ui.send("POST", "/api/session").status == 401)


def list_all(ui, depth, bounds):
    page = ui.call(f"keys?depth={depth}", **bounds)
    check(len(page["entries"]) <= 100, "the page is too long")
    rest = list_all(ui, depth, {**bounds, "key": page["next"]}) if "next" in page else []
    return [base64.b64decode(entry["key"]) for entry in page["entries"]] + rest


def keys_are_listed_through_outages(tools, directory):
    with started(tools, directory, 3) as cluster:
        leader = tools.leader(cluster.nodes)
        first, second = [node for node in cluster.nodes if node is not leader][:2]
        flat = [b"a/%03d" % i for i in range(120)]
        must(first, "kv/txn", success=[put(key, "x" * i) for i, key in enumerate(flat)])
        must(first, "kv/txn", success=[put(key) for key in (b"\0", b"/r/x", b"a", b"a/", b"a//b", b"a0", b"\xff/\xff")])
        with Console(tools, "--endpoints", first.client) as ui:
            ui.call("login", 412, name="root", password="any")
            ui.open_link()
            same(list_all(ui, 0, EVERYTHING), [b"\0", b"/r/", b"a", b"a/", b"a0", b"\xff/"])
            same(list_all(ui, 2, prefix("a")), [b"a/", b"a//", *flat])
            usage = ui.call("usage?depth=2", **prefix("a"))
            same([usage["keys"], usage["bytes"]], [122, 6 + sum(range(5, 125))])
            same(sorted(entry["bytes"] for entry in usage["entries"])[-50:], list(range(75, 125)))
            wait_until("all members", lambda: len(ui.statuses()) == 3)
            first.kill()
            same(len(ui.statuses()), 2)
            same(len(ui.call("overview")["nodes"]), 3)
            ui.call(TXN, success=[put("b")])
            second.kill()
            wait_until("no leader", lambda: "leader" not in ui.statuses()[0])
            same(len(list_all(ui, 2, {**prefix("a"), "serializable": True})), 122)


def visitors_never_get_the_owners_credentials(tools, directory):
    certs = authority(tools, directory)
    root, own, cacert = issue(tools, certs, "root"), issue(tools, certs, "ui"), certs + "/ca.pem"
    with Cluster(tools.serve, 1, directory, extra=secured(tools, certs, ["--bcrypt-cost", "4"]), scheme="https") as cluster:
        cluster.start()
        owner = ["--endpoints", cluster.endpoints(), "--cacert", cacert, "--cert", root + ".pem", "--key", root + "-key.pem"]
        wait_until("a leader", lambda: run([tools.lockstep, "status", *owner]).returncode == 0)
        enable_auth(tools, *owner)
        with Console(tools, *owner) as ui:
            ui.call("login", 503, name="ann", password="secret")
            ui.open_link()
            ui.call("keys", **EVERYTHING)
        shared = ["--cert-file", own + ".pem", "--key-file", own + "-key.pem",
                  "--login-cert", own + ".pem", "--login-key", own + "-key.pem"]
        with Console(tools, *owner, "--user", "root:secret", *shared, cacert=cacert) as ui:
            same(ui.url.fragment, "")
            ui.call("login", 400, name="root", password="")
            ui.call("login", 401, name="root", password="wrong")
            ui.log_in("ann")
            ui.call("keys", 403, **EVERYTHING)
            ui.call("keys?keyspace=other", 403, **EVERYTHING)
            ui.call(TXN, 403, success=[put("other")])
            watch = ui.send("POST", "/api/watch", json.dumps({"create_request": prefix("app")}))
            same(json.loads(watch.readline())["created"], True)
            ui.call(TXN, success=[put("app/x", b"\xff")])
            same(json.loads(watch.readline())["events"][0]["kv"]["value"], encode(b"\xff"))
            ui.call("logout")
            ui.call(RANGE, 401, **prefix("app"))
            lockstep(tools, "put", "app/x", "later", *owner)
            same(watch.read(), b"")
            ui.log_in("ann")
            lockstep(tools, "user", "delete", "ann", *owner)
            ui.call("keys", 401, **prefix("app"))


def a_typed_service_has_an_overview(tools, directory):
    with Cluster([tools.build + "/tests/journal"], 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        with Console(tools, "--endpoints", cluster.endpoints()) as ui:
            ui.open_link()
            same(ui.statuses()[0]["header"]["service"], "journal")
            check("lockstep_raft_commit_index" in ui.call("metrics")[cluster.endpoints()], "no metrics")
            ui.call("keys", 501, **EVERYTHING)


def a_conflict_is_resolved_only_as_seen(tools, directory):
    with Hub(tools, 1, directory) as hub:
        hub.start()
        store = store_with_conflict(tools, hub, directory)
        with Console(tools, "--endpoints", hub.endpoints()) as ui:
            ui.open_link()
            check("--token-file" in ui.call("overview", 403)["message"], "the refusal names no way out")
    with Console(tools, "--store", store) as ui:
        ui.open_link()
        same(ui.call("session")["cluster"], False)
        ui.call("store/drop", 404)
        ui.call("store/resolve", 409)
        [stale] = ui.call("store/conflicts")["conflicts"]
        lockstep(tools, "docs", "delete", store, "people", '{"name": "Ann"}')
        ui.call("store/resolve", 409, **stale, keep=stale["versions"][1]["rev"])
        [conflict] = ui.call("store/conflicts")["conflicts"]
        ui.call("store/resolve", 412, **conflict, keep=conflict["versions"][0]["rev"])
        refused = run([tools.lockstep, "docs", "resolve", store, "people", str(2**53 + 1)])
        check(refused.returncode != 0 and "already deleted" in refused.stderr, refused.stdout + refused.stderr)
        ui.call("store/resolve", **conflict, keep=conflict["versions"][1]["rev"])
        same(ui.call("store/conflicts")["conflicts"], [])
    check("Oslo" in lockstep(tools, "docs", "find", store, "people", json.dumps({"_id": 2**53 + 1})), "the kept version is missing")


if __name__ == "__main__":
    main([guards_hold_without_a_cluster, keys_are_listed_through_outages, visitors_never_get_the_owners_credentials,
          a_typed_service_has_an_overview, a_conflict_is_resolved_only_as_seen])
