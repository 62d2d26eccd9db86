#!/usr/bin/env python3
"""Each limit flag on the KV, the partitions, the hub and the counter example."""

import base64
import contextlib
import http.client
import json
import os
import time

from docs_sync import Hub, Laptop
from support import FIXED_MEMORY, Cluster, check, main, run, wait_until

QUOTA = 600_000
PAGE = "https://app.example"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def noise(size):
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


class Server:
    """One member, called with JSON by a user who is no administrator."""
    token = "ann"

    def __init__(self, tools, directory):
        self.tools, self.directory = tools, directory
        self.cluster = self.make_cluster()
        self.node = self.cluster.nodes[0]

    def start(self):
        self.cluster.start()
        self.tools.await_leader([self.node])

    def prepare(self):
        pass

    def restart(self, *flags):
        self.node.terminate()
        command, self.node.command = self.node.command, self.node.command + list(flags)
        self.node.start()
        self.node.command = command
        wait_until("a read", lambda: self.read()[0] == 200)

    def post(self, path, request, **headers):
        with contextlib.closing(http.client.HTTPConnection(self.node.client, timeout=30)) as connection:
            try:
                body = request if isinstance(request, str) else json.dumps(request)
                connection.request("POST", path, body, {"Authorization": "Bearer " + self.token, "X-Docs-Protocol": "1", **headers})
                answer = connection.getresponse()
                return answer.status, answer.read().decode(), answer.getheader("Access-Control-Allow-Origin")
            except OSError as error:
                return 0, str(error), None

    def must(self, answer, status=200, text=""):
        check(answer[0] == status and text in answer[1], "expected %d %s: %s" % (status, text, str(answer)[:400]))
        return answer[1]

    def command(self, *words):
        done = run([self.tools.lockstep, *words, "--endpoints", self.node.client])
        check(done.returncode == 0, done.stderr)

    def until_refused(self, call):
        return wait_until("a refusal", lambda: next((answer for answer in [call()] if answer[0] != 200), None))


class Kv(Server):
    user, path, too_large, full = "ann", "/v3/kv/put", 400, (429, "database space exceeded")

    def make_cluster(self):
        return Cluster(self.tools.serve, 1, self.directory, extra=["--bcrypt-cost=4"])

    def prepare(self):
        for words in ("put spare 1", "user add root:secret", "user add ann:secret", "role add r", "user grant-role ann r",
                      "role grant-permission r readwrite k --prefix", "role grant-permission r readwrite lockstep:partitions/ --prefix",
                      "auth enable"):
            self.command(*words.split())
        self.token = json.loads(self.must(self.post("/v3/auth/authenticate", {"name": "ann", "password": "secret"})))["token"]

    def write(self, text):
        return self.post(self.path, {"key": encoded("k" + noise(8)), "value": encoded(text)})

    def read(self, **headers):
        return self.post("/v3/kv/range", {"key": encoded("k")}, **headers)

    def delete(self):
        return self.post("/v3/kv/deleterange", {"key": encoded("k"), "range_end": encoded("l")})

    def reclaim(self):
        self.command("del", "spare", "--user=root:secret")  # a compaction keeps what its own revision has deleted
        self.command("compaction", json.loads(self.must(self.read()))["header"]["revision"], "--physical", "--user=root:secret")
        self.command("alarm", "disarm", "--user=root:secret")


class Partitions(Kv):
    path, full = "/v3/ranges/commit", (429, "quota")

    def prepare(self):
        self.command("admin", "partitions", "create", "--split-at", "m")
        super().prepare()

    def write(self, text):
        return self.post(self.path, {"writes": [{"key": encoded("k" + noise(8)), "value": encoded(text)}]})

    def read(self, **headers):
        return self.post("/v3/ranges/read", {"keys": [encoded("k")]}, **headers)

    def delete(self):
        return self.post(self.path, {"writes": [{"op": "DELETE_RANGE", "key": encoded("k")}]})

    def reclaim(self):
        self.restart()  # the space returns only after the history has passed


class Documents(Server):
    user, path, too_large, full = "acme/", "/v1/put", 413, (507, "E_QUOTA")

    def make_cluster(self):
        return Hub(self.tools, 1, self.directory)

    def start(self):
        self.cluster.start()

    def prepare(self):
        with open(self.cluster.token("token", "--perms", "push,pull,read")) as file:
            self.token = file.read().strip()

    def write(self, text):
        return self.post(self.path, {"coll": "c", "doc": {"text": text}})

    def read(self, **headers):
        return self.post("/v1/find", {"coll": "c", "filter": {"_id": 0}}, **headers)

    def delete(self):
        return self.post("/v1/delete", {"coll": "c", "filter": {}, "all": True})

    def reclaim(self):
        with open(self.cluster.admin) as file:
            self.must(self.post("/v1/retention", {"history_ms": 1}, Authorization="Bearer " + file.read().strip()))


class Counter(Server):
    user, path, too_large, full = "token/", "/counter.Counter/Add", 400, (429, "--quota-backend-bytes")

    def make_cluster(self):
        return Cluster([os.path.join(self.tools.build, "tests", "counter"), FIXED_MEMORY], 1, self.directory)

    def write(self, text):
        return self.post(self.path, {"name": text, "value": 1})

    def read(self, **headers):
        return self.post("/counter.Counter/Get", {"name": "k"}, **headers)

    def delete(self):
        return self.write("confidential")  # it cannot delete, but can still count

    def reclaim(self):
        self.restart()


@contextlib.contextmanager
def running(server):
    with server.cluster:
        server.start()
        server.prepare()
        yield server


def check_requests(server):
    wait_until("a write without limits", lambda: server.write(noise(20_000))[0] == 200)
    server.must(server.read(Host="other.example"))
    audit = os.path.join(server.node.data_dir, "audit.log")
    check(not os.path.exists(audit), "an audit log without its flag")

    server.restart("--max-request-bytes=10000", "--host-whitelist=127.0.0.1", "--cors", PAGE, "--audit-log")
    server.must(server.read(Host="other.example"), 421, "--host-whitelist")
    check(server.read(Origin=PAGE)[::2] == (200, PAGE) and server.read(Origin="https://other.example")[2] is None, "--cors")
    server.must(server.write(noise(20_000)), server.too_large, "too large")
    server.must(server.write("confidential"))
    with open(audit) as file:
        lines = file.read()
    records = [(record["user"][:len(server.user)], record["code"]) for record in map(json.loads, lines.splitlines())]
    check(records == [(server.user, 3), (server.user, 0)] and "confidential" not in lines and server.token not in lines, lines)
    check(run([server.tools.lockstep, "audit", "verify", audit]).returncode == 0, "the audit log is no chain")


def check_rate(server):
    server.restart("--user-rate-limit=2")
    began, passed = time.monotonic(), sum(server.read()[0] == 200 for _ in range(20))
    check(passed <= 2 + 2 * (time.monotonic() - began), "%d requests passed" % passed)
    server.must(server.until_refused(server.read), 429, "--user-rate-limit")
    wait_until("a refusal before the body is converted",
               lambda: server.read()[0] == 429 and server.post(server.path, "[" * 100_000)[0] == 429)


def check_quota(server, flag, reclaim):
    server.restart(flag, str(QUOTA))
    stored = 0
    while (answer := server.write(noise(50_000)))[0] == 200 and stored < 3 * QUOTA:
        stored += 50_000
    server.must(answer, *server.full)
    check(stored >= QUOTA // 4, "%s refuses after %d bytes" % (flag, stored))
    server.must(server.read())
    if flag == "--quota-backend-bytes" and isinstance(server, (Documents, Counter)):
        token = ["--token-file", server.cluster.admin] if isinstance(server, Documents) else []
        doctor = [server.tools.lockstep, "doctor", "--endpoints", server.node.client, *token]
        wait_until("the doctor to see the quota", lambda: "[quota]" in run(doctor).stdout)
    server.must(server.delete())
    reclaim()
    wait_until("a write after the way back", lambda: server.write(noise(50_000))[0] == 200)


def limits_of(kind):
    def test(tools, directory):
        with running(kind(tools, directory)) as server:
            check_requests(server)
            check_rate(server)
            check_quota(server, "--quota-backend-bytes", server.reclaim)
            if kind in (Kv, Documents):
                check_quota(server, "--user-space-limit", lambda: None)
            elif kind is Counter:
                check(run(server.node.command + ["--user-space-limit=1", "--check-config"]).returncode == 2, "rows have no owner")
    test.__name__ = kind.__name__.lower()
    return test


def a_device_keeps_what_the_hub_refuses(tools, directory):
    with running(Documents(tools, directory)) as hub:
        one, other = (Laptop(tools, hub.cluster, directory, name) for name in ("one", "other"))

        def docs(laptop, *words):
            done = laptop.docs(*words)
            check(done.returncode == 0, done.stderr)
            return done.stdout.strip()

        def put(laptop, name, size):
            docs(laptop, "put", "c", json.dumps({"_id": name, "text": noise(size)}))

        def refused(laptop, *words):
            done = laptop.sync()
            check(done.returncode == 1 and all(word in done.stderr for word in words), "%d: %s" % (done.returncode, done.stderr))

        hub.restart("--max-request-bytes=10000", "--user-space-limit=20000")
        for laptop in (one, other):
            docs(laptop, "init")
        for name in "abc":
            put(one, name, 7000)
        one.must_sync()  # in smaller batches
        put(other, "d", 1000)
        refused(other, "E_QUOTA", "--user-space-limit", "stay queued")
        check(docs(other, "count", "c") == "4", "a full hub was not pulled from")
        docs(other, "delete", "c", '{"_id": "a"}')
        other.must_sync()  # the deletion is queued behind the refused change
        put(other, "e", 12_000)
        refused(other, "E_TOO_LARGE", "--max-request-bytes")
        hub.restart("--user-rate-limit=1")
        for laptop in (other, one):
            laptop.must_sync()
            check(docs(laptop, "count", "c") == "4" and docs(laptop, "rejected") == "", "a change is lost")


def a_device_withdraws_what_it_has_deleted(tools, directory):
    with running(Documents(tools, directory)) as hub:
        one, other = (Laptop(tools, hub.cluster, directory, name) for name in ("one", "other"))
        hub.restart("--max-request-bytes=10000", "--user-space-limit=20000")
        for laptop in (one, other):
            laptop.docs("init")
        for names, size, advice in (["large"], 12_000, 'delete "large" in c'), ("abcdefghijkl", 7000, "E_QUOTA"):
            for name in names:
                one.docs("put", "c", json.dumps({"_id": name, "text": noise(size)}))
            check(advice in one.sync().stderr, "the sync gives no advice")
            one.docs("delete", "c", json.dumps({"text": {"$exists": True}}), "--many")
            one.docs("put", "c", json.dumps({"_id": size}))
            one.must_sync()
        other.must_sync()
        for laptop in (one, other):
            ids = [json.loads(line)["_id"] for line in laptop.docs("find", "c").stdout.splitlines()]
            check(sorted(ids) == [7000, 12_000], ids)


if __name__ == "__main__":
    main([limits_of(kind) for kind in (Kv, Partitions, Documents, Counter)] + [a_device_keeps_what_the_hub_refuses,
         a_device_withdraws_what_it_has_deleted])
