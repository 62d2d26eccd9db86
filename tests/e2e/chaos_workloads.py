"""What clients do while chaos.py strikes: Jepsen's workloads for etcd, over JSON and HTTP.

Each load has the history as Jepsen writes it, as JSON, and `lockstep check` judges it; what watches saw is compared here.
"""

import base64
import contextlib
import http.client
import itertools
import json
import random
import subprocess
import threading
import time

from support import check, wait_until

TIMEOUT = 3.0  # of a call, in seconds
PAUSE = 0.05  # after a failure


class Refused(Exception):
    """It did nothing, and will not."""


class Unknown(Exception):
    """It may have happened, or may yet."""


def encode(text):
    return base64.b64encode(text.encode()).decode()


def decode(text):
    return base64.b64decode(text).decode()


class Gateway:
    """One client's connections. After a failure the next call asks another node."""

    # gRPC's codes of refusals: invalid, not found, exhausted, precondition, out of range.
    REFUSALS = (3, 5, 8, 9, 11)

    def __init__(self, endpoints, number, timeout=TIMEOUT):
        self.endpoints = endpoints
        self.number = number
        self.timeout = timeout

    def connect(self):
        host, port = self.endpoints[self.number % len(self.endpoints)].split(":")
        connection = http.client.HTTPConnection(host, int(port), timeout=self.timeout)
        try:
            connection.connect()
        except OSError as error:
            self.number += 1
            raise Refused(str(error))
        return connection

    def call(self, path, **request):
        connection = self.connect()
        try:
            connection.request("POST", "/v3/" + path, json.dumps(request))
            answer = connection.getresponse()
            body = json.loads(answer.read())
        except (OSError, http.client.HTTPException, ValueError) as error:
            self.number += 1
            raise Unknown(str(error))
        finally:
            connection.close()
        if answer.status == 200:
            return body
        message = body.get("message") or body["error"]  # Debian's etcd 3.5 has only the first
        if body.get("code") in self.REFUSALS:
            raise Refused(message)
        self.number += 1
        raise Unknown(message)

    def watch(self, **create):
        """Yields events until the stream breaks, ends or is silent for the timeout."""
        with contextlib.suppress(Refused, OSError, http.client.HTTPException, ValueError), contextlib.closing(self.connect()) as connection:
            connection.request("POST", "/v3/watch", json.dumps({"create_request": create}))
            for line in connection.getresponse():
                yield from json.loads(line).get("result", {}).get("events", [])

    def read(self, keys):
        """Values and revisions of the keys, all of one moment; what is not there has revision 0."""
        answer = self.call("kv/txn", success=[{"request_range": {"key": encode(key)}} for key in keys])
        found = {}
        for key, response in zip(keys, answer["responses"]):
            for kv in response["response_range"].get("kvs", []):
                found[key] = (decode(kv["value"]), int(kv["mod_revision"]))
        return {key: found.get(key, ("", 0)) for key in keys}

    def write(self, values, compare):
        """All values, if the comparisons hold."""
        puts = [{"request_put": {"key": encode(key), "value": encode(value)}} for key, value in values.items()]
        if not self.call("kv/txn", compare=compare, success=puts).get("succeeded"):
            raise Refused("somebody else was first")


class Workload:
    """Threads that make operations until finish. Subclasses say what one is."""

    model = ()  # what `lockstep check` has to know
    clients = 5
    pause_max = 0.02  # between operations, in seconds

    def __init__(self, tools, cluster, directory, seed):
        self.tools = tools
        self.endpoints = cluster.endpoints().split(",")
        self.history = "%s/history.jsonl" % directory
        self.events = []
        self.counts = {"answered": 0, "refused": 0, "unknown": 0}
        self.lock = threading.Lock()
        self.is_over = threading.Event()
        self.processes = itertools.count()
        self.values = itertools.count(1)
        self.failure = None
        self.threads = [threading.Thread(target=self.run, args=(i, random.Random(seed * 1000 + i)), daemon=True)
                        for i in range(self.clients)]
        for thread in self.threads:
            thread.start()

    def note(self, kind, process, operation, value):
        with self.lock:
            self.events.append({"type": kind, "process": process, "f": operation, "value": value, "time": time.monotonic_ns()})

    def run(self, index, rng):
        gateway = Gateway(self.endpoints, index)
        with self.lock:
            process = next(self.processes)
        while not self.is_over.is_set():
            operation, value = self.next_operation(rng)
            self.note("invoke", process, operation, value)
            try:
                value = self.act(gateway, operation, value)
                kind, counted = "ok", "answered"
            except Refused:
                kind, counted = "fail", "refused"
            except Unknown:
                kind, counted = "info", "unknown"
            except Exception as error:  # pylint: disable=broad-except
                self.failure = repr(error)
                raise
            self.note(kind, process, operation, value)
            with self.lock:
                self.counts[counted] += 1
                if kind == "info":
                    process = next(self.processes)  # who does not know what happened is not heard of again
            self.is_over.wait(rng.uniform(0, self.pause_max) + (0 if kind == "ok" else PAUSE))

    def finish(self):
        self.kill()
        check(self.failure is None, "a client failed: %s" % self.failure)
        with open(self.history, "w") as file:
            for event in self.events:
                file.write(json.dumps(event) + "\n")
        return self.counts

    def kill(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join(60)
            check(not thread.is_alive(), "a client hangs")

    def judge(self):
        done = subprocess.run([self.tools.lockstep, "check", self.history, *self.model], capture_output=True, text=True, timeout=500)
        check(done.returncode == 0, "the history breaks a promise: " + done.stdout + done.stderr)
        return done.stdout.strip()

    def next_operation(self, rng):
        raise NotImplementedError

    def act(self, gateway, operation, value):
        raise NotImplementedError


class Append(Workload):
    """Transactions that read lists and append to them, guarded by the revisions that they read."""

    model = ("--model", "transactions", "--isolation", "strict-serializable")
    per_key = 60  # values; lists stay short

    def next_operation(self, rng):
        with self.lock:
            numbers = [next(self.values) for _ in range(rng.randint(1, 4))]
        window = numbers[0] // self.per_key
        return "txn", [["append", window + rng.randrange(3), number] if rng.random() < 0.5 else ["r", window + rng.randrange(3), None]
                       for number in numbers]

    def act(self, gateway, operation, value):
        keys = sorted({"append/%d" % key for _, key, _ in value})
        try:
            found = gateway.read(keys)
        except Unknown as error:
            raise Refused(str(error))  # a read
        lists = {key: json.loads(text or "[]") for key, (text, _) in found.items()}
        done, changed = [], {}
        for kind, number, new in value:
            key = "append/%d" % number
            if kind == "append":
                lists[key] = lists[key] + [new]
                changed[key] = json.dumps(lists[key])
            done.append([kind, number, new if kind == "append" else lists[key]])
        if changed:
            gateway.write(changed, [{"key": encode(key), "target": "MOD", "result": "EQUAL", "mod_revision": revision}
                                    for key, (_, revision) in found.items()])
        return done


class Lock(Workload):
    """A set that is read and written under a lock with a lease of 2 s. Nothing guards the set but that the lock's key is there."""

    model = ("--model", "set")

    def next_operation(self, rng):
        with self.lock:
            return ("read", None) if rng.random() < 0.3 else ("add", next(self.values))

    def act(self, gateway, operation, value):
        try:
            if operation == "read":
                return json.loads(gateway.read(["set"])["set"][0] or "[]")
            lease = gateway.call("lease/grant", TTL=2)["ID"]
            key = gateway.call("lock/lock", name=encode("lock"), lease=lease)["key"]
            elements = json.loads(gateway.read(["set"])["set"][0] or "[]")
        except Unknown as error:
            raise Refused(str(error))  # nothing was added yet; the lease ends by itself
        try:
            gateway.write({"set": json.dumps(elements + [value])},
                          [{"key": key, "target": "CREATE", "result": "GREATER", "create_revision": 0}])
        finally:
            try:
                gateway.call("lease/revoke", ID=lease)
            except (Refused, Unknown):
                pass
        return value


class Watch(Workload):
    """Puts, and watchers that go on elsewhere when their node dies: all of them see every put, once and in order."""

    keys = 3

    def __init__(self, tools, cluster, directory, seed):
        self.seen = [[] for _ in range(2 * len(cluster.nodes))]
        self.breaks = 0
        self.last = None  # the revision that ends the watches
        super().__init__(tools, cluster, directory, seed)
        self.watchers = [threading.Thread(target=self.watch, args=(i,), daemon=True) for i in range(len(self.seen))]
        for watcher in self.watchers:
            watcher.start()

    def next_operation(self, rng):
        with self.lock:
            return "write", [rng.randrange(self.keys), next(self.values)]

    def act(self, gateway, operation, value):
        answer = gateway.call("kv/put", key=encode("watched/%d" % value[0]), value=encode(str(value[1])))
        return value + [int(answer["header"]["revision"])]

    def watch(self, index):
        gateway = Gateway(self.endpoints, index)
        log = self.seen[index]
        while not (self.last and log and log[-1][0] >= self.last):
            for event in gateway.watch(key=encode("watched/"), range_end=encode("watched0"), start_revision=log[-1][0] + 1 if log else 1):
                kv = event["kv"]
                log.append((int(kv["mod_revision"]), decode(kv["key"]), decode(kv["value"])))
                if self.last and log[-1][0] >= self.last:
                    return
            self.breaks += 1
            gateway.number += 1
            time.sleep(PAUSE)

    def finish(self):
        counts = super().finish()
        gateway = Gateway(self.endpoints, 0)

        def mark():
            try:
                return int(gateway.call("kv/put", key=encode("watched/end"), value=encode("end"))["header"]["revision"])
            except (Refused, Unknown):
                return None
        self.last = wait_until("the last put", mark, 30)
        for watcher in self.watchers:
            watcher.join(60)
            check(not watcher.is_alive(), "a watch does not reach revision %d: %s" % (self.last, self.seen))
        return counts

    def judge(self):
        first = self.seen[0]
        revisions = [revision for revision, _, _ in first]
        check(revisions == sorted(set(revisions)), "events out of order, or twice: %s" % revisions)
        for log in self.seen:
            check(log == first, "two watchers saw different things: %s" % (set(log) ^ set(first)))
        events = set(first)
        for event in self.events:
            if event["type"] == "ok":
                key, value, revision = event["value"]
                check((revision, "watched/%d" % key, str(value)) in events, "nobody saw the put %s" % event["value"])
        return "ok: %d watchers saw the same %d events, over %d interruptions" % (len(self.seen), len(first), self.breaks)


WORKLOADS = {"append": Append, "lock": Lock, "watch": Watch}
