"""The clients of parity.py. Each records what it was told and when, and reports the guarantees that were violated."""

import contextlib
import dataclasses
import itertools
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from chaos_workloads import Append, Gateway, Refused, Unknown, decode, encode
from support import Failure, check

TIMEOUT = 1  # of a call, in seconds
PAUSE = 0.4
RECENT_WRITES = 5
# A leader may count the start of an outage against leases, until it notices that it has no quorum.
DETECTION_SECONDS = 3
LOCK = "parity/lock"


def prefix(folder):
    return {"key": encode(folder + "/"), "range_end": encode(folder + "0")}


def attempt(gateway, path, **request):
    """The response, or an empty one."""
    with contextlib.suppress(Refused, Unknown):
        return gateway.call(path, **request)
    return {}


class Clients:
    """What the clients of one cluster share. On leaving the context, kill the cluster first: that ends the calls in progress."""

    def __init__(self, nodes, liveness_seconds):
        self.nodes, self.liveness_seconds = nodes, liveness_seconds
        self.required = []  # the members that must be running
        self.violations = {}  # the first description of each kind
        self.is_over = threading.Event()
        self.pool = ThreadPoolExecutor(32)
        self.tasks = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.pool.shutdown()
        for task in self.tasks:
            with contextlib.suppress(Failure):  # `finish` has reported it, or the run ended for another reason
                task.result()

    def spawn(self, function, *arguments):
        self.tasks.append(self.pool.submit(function, *arguments))
        return self.tasks[-1]

    def finish(self, what, task):
        self.until(what, task.done)
        return task.result()

    def expect(self, condition, kind, description):
        if not condition:
            self.violations.setdefault(kind, description)

    def gateway(self, node=None, timeout=TIMEOUT):
        return Gateway([one.client for one in ([node] if node else self.nodes)], 0, timeout)

    def check_members(self):
        for node in self.required:
            check(node.process is None or node.alive(), f"{node.name} exited although its disk is intact")

    def until(self, what, probe, seconds=None):
        seconds = seconds or self.liveness_seconds
        deadline = time.monotonic() + seconds
        while not (value := probe()):
            if threading.current_thread() is threading.main_thread():  # which also stops members
                self.check_members()
            check(not self.is_over.wait(0.2) and time.monotonic() < deadline, f"waited {seconds} s for {what}")
        return value

    def persist(self, path, node=None, **request):
        """Retries with a growing timeout, so that it also succeeds on an overloaded machine. A missing lease is an answer."""
        gateway = self.gateway(node)

        def call():
            try:
                return gateway.call(path, **request)
            except Refused as refusal:
                return {"error": str(refusal)} if "lease not found" in str(refusal) else None
            except Unknown:
                gateway.timeout += 0.5
                return None
        return self.until(f"{path} through {node.name if node else 'any member'}", call)


class Transactions(Append):
    clients = 2
    pause_max = 4


class Write(NamedTuple):
    key: str
    value: str
    revision: int
    node: object
    acknowledged: float


class Writers:
    """A client at each member puts new keys, and reads the keys that any member acknowledged last."""

    def __init__(self, clients):
        self.clients = clients
        self.numbers = itertools.count()
        self.writes = []
        self.read_times = []
        self.is_suspended = False
        self.put_persistently(clients.nodes[0])
        for index, node in enumerate(clients.nodes):
            clients.spawn(self.run, node, 2 * PAUSE * index / len(clients.nodes))

    @contextlib.contextmanager
    def suspended(self):
        self.is_suspended = True
        yield
        self.is_suspended = False

    def run(self, node, offset):
        time.sleep(offset)
        operations = itertools.cycle((self.put, self.read))
        while not self.clients.is_over.wait(PAUSE):
            if not self.is_suspended:
                next(operations)(node)

    def put(self, node, timeout=TIMEOUT):
        number = next(self.numbers)
        key, value = f"parity/writes/{number:06}", f"value of write {number:06}"
        response = attempt(self.clients.gateway(node, timeout), "kv/put", key=encode(key), value=encode(value))
        if not response:
            return None
        write = Write(key, value, int(response["header"]["revision"]), node, time.monotonic())
        self.writes.append(write)
        return write

    def put_persistently(self, node):
        timeouts = itertools.count(TIMEOUT, 0.5)
        return self.clients.until(f"a put through {node.name}", lambda: self.put(node, next(timeouts)))

    def read(self, node):
        writes = self.writes[-RECENT_WRITES:]
        span = prefix("parity/writes") | {"key": encode(min(write.key for write in writes))}
        if response := attempt(self.clients.gateway(node), "kv/range", **span):
            self.read_times.append(time.monotonic())
            self.expect_writes("stale read", node, writes, response)

    def verify(self, node):
        writes = list(self.writes)
        self.expect_writes("lost write", node, writes, self.clients.persist("kv/range", node, **prefix("parity/writes")))

    def expect_writes(self, kind, node, writes, response):
        stored = {decode(kv["key"]): (decode(kv["value"]), int(kv["mod_revision"])) for kv in response.get("kvs", [])}
        missing = [write.key for write in writes if stored.get(write.key) != (write.value, write.revision)]
        self.clients.expect(not missing, kind, f"{node.name} lacks the acknowledged {missing}")


class Watchers:
    """A watcher at each member, which resumes after its last event. Each revision of the watched keys has one event."""

    def __init__(self, clients):
        self.clients = clients
        self.events = {node: [] for node in clients.nodes}  # revision, key and value
        self.arrivals = {}  # by member and revision
        self.breaks = {node: [] for node in clients.nodes}  # when a stream ended or was refused
        self.deletions = {}  # by key: when any watcher first saw it
        for node in clients.nodes:
            clients.spawn(self.run, node)

    def revision(self, node):
        return self.events[node][-1][0] if self.events[node] else 0

    def run(self, node):
        while not self.clients.is_over.is_set():
            for event in self.clients.gateway(node, None).watch(start_revision=self.revision(node) + 1, **prefix("parity")):
                revision, key = int(event["kv"]["mod_revision"]), decode(event["kv"]["key"])
                self.arrivals[node, revision] = time.monotonic()
                self.events[node].append((revision, key, decode(event["kv"].get("value", ""))))
                if event.get("type") == "DELETE":
                    self.deletions.setdefault(key, time.monotonic())
            self.breaks[node].append(time.monotonic())
            time.sleep(PAUSE)

    def lag(self, write, now):
        """At the member that acknowledged the write. Once that has closed the stream, a client can resume at another."""
        arrivals = {node: self.arrivals.get((node, write.revision), now) for node in self.events}
        closed = next((one for one in self.breaks[write.node] if one >= write.acknowledged), now)
        return min(arrivals[write.node], max(closed, min(arrivals.values()))) - write.acknowledged

    def verify(self, nodes, writes):
        last = max(write.revision for write in writes)
        self.clients.until(f"revision {last} at all watchers", lambda: all(self.revision(node) >= last for node in nodes))
        logs = [[event for event in self.events[node] if event[0] <= last] for node in nodes]
        for node, log in zip(nodes, logs):
            missed = sorted({(write.revision, write.key, write.value) for write in writes}.union(*logs) - set(log))
            self.clients.expect(not missed, "wrong events", f"the watcher at {node.name} missed {len(missed)}: {missed[:3]}")
            self.clients.expect(log == sorted(set(log)), "wrong events", f"the watcher at {node.name} got events twice or out of order")


@dataclasses.dataclass
class Lease:
    id: str
    key: str
    ttl: int
    renewed: float  # when the last acknowledged grant or renewal was sent
    is_held: bool
    ended: float = math.inf  # when a client first learned of its end

    def service_seconds(self, outages, detection=DETECTION_SECONDS):
        """An upper bound of the time that may count against the lease. A slow machine only raises it."""
        excused = (min(end, self.ended) - max(start + detection, self.renewed) for start, end in outages)
        return self.ended - self.renewed - sum(seconds for seconds in excused if seconds > 0)


class Sessions:
    """Two clients renew a lease each, and take a new one if it expires. One of them holds a lock, for which a third client waits."""

    def __init__(self, clients, watchers):
        self.clients, self.watchers = clients, watchers
        self.leases = []
        # The lock's holder returns from an outage late, as after gRPC's backoff. A queued renewal would hide an early expiry.
        self.is_backing_off = False
        self.is_over = threading.Event()
        self.holders = [clients.spawn(self.hold, folder, self.grant(folder, ttl)) for folder, ttl in ((LOCK, 10), ("parity/short", 4))]
        self.contender = clients.spawn(self.contend)

    def grant(self, folder, ttl, is_held=True):
        sent = time.monotonic()
        lease_id = self.clients.persist("lease/grant", TTL=ttl)["ID"]
        lease = Lease(lease_id, f"{folder}/{int(lease_id):x}", ttl, sent, is_held)
        if "error" in self.clients.persist("kv/put", key=encode(lease.key), lease=lease.id):
            lease.ended = time.monotonic()
        self.leases.append(lease)
        return lease

    def hold(self, folder, lease):
        gateway = self.clients.gateway()
        pause = 0
        while not self.is_over.wait(pause) and not self.clients.is_over.is_set():
            if self.is_backing_off and folder == LOCK:
                pause = 0.2
                continue
            sent = time.monotonic()
            result = attempt(gateway, "lease/keepalive", ID=lease.id).get("result")
            pause = 1 if result else 0.2
            if result and int(result.get("TTL", 0)) > 0:
                lease.renewed = sent
                gateway.number += 1  # so that a fault is equally likely to hit the holder's member in both clusters
            elif result:
                lease.ended = time.monotonic()
                lease = self.grant(folder, lease.ttl)
        return lease

    def contend(self):
        gateway = self.clients.gateway(timeout=10)
        response = {}
        while not response:
            # A failed call deletes its key at an unknown time, so each call needs its own lease.
            lease_id = self.clients.persist("lease/grant", TTL=3600)["ID"]
            if response := attempt(gateway, "lock/lock", name=encode(LOCK), lease=lease_id):
                queue = self.clients.persist("kv/range", sort_target="CREATE", sort_order="ASCEND", **prefix(LOCK)).get("kvs", [])
                keys, own = [decode(kv["key"]) for kv in queue], decode(response["key"])
                self.clients.expect(keys[:1] == [own], "lock granted out of turn", f"{own} got the lock, whose queue is {keys}")
            self.clients.persist("lease/revoke", ID=lease_id)

    def has_ended(self, lease):
        lease.ended = min(lease.ended, self.watchers.deletions.get(lease.key, math.inf))
        return lease.ended < math.inf

    def verify(self, outages):
        self.clients.until("the expiry of abandoned leases", lambda: all(one.is_held or self.has_ended(one) for one in self.leases))
        self.is_over.set()
        held = [self.clients.finish("a lease holder", holder) for holder in self.holders]
        for lease in filter(self.has_ended, self.leases):
            seconds = lease.service_seconds(outages)
            self.clients.expect(seconds >= lease.ttl, "lease expired early",
                                f"{lease.key} had a TTL of {lease.ttl} s, and at most {seconds:.1f} s of service after its last renewal")
        for lease in held:
            self.clients.persist("lease/revoke", ID=lease.id)
        self.clients.finish("the released lock", self.contender)
        # Grants that timed out left leases, whose timers would keep a damaged write from being the last in the log.
        for lease in self.clients.persist("lease/leases").get("leases", []):
            self.clients.persist("lease/revoke", ID=lease["ID"])
