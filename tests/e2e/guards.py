"""Every registered method, over every transport and in every kind of keyspace, passes the same guards."""

import collections
import concurrent.futures
import contextlib
import gzip
import json
import os
import re
import urllib.request

from ports import free_ports
from support import Cluster, check, main, run, wait_until
from transports import EXHAUSTED, Http2, b64, connect, described, grpc, grpc_gzip, json_http1, transports_of

# Who may call. A user without roles stands for all who lack a permission.
ANYONE, USER, PERMITTED = range(3)
# What a method does. All but READS are audited, and GROWS needs room in the quota.
READS, EXPORTS, WRITES, GROWS = range(4)
# `request`: JSON, or bytes. It must leave the cluster usable, and may fail once it has passed the guards.
# `is_discovery`: it needs no token, but refuses a wrong one.
Row = collections.namedtuple("Row", "who does request in_system is_discovery", defaults=[False, False])

KEY, NOBODY, LEASE = {"key": b64("k")}, {"name": "nobody"}, {"ID": 7}
ELECTION, LEADER = {"name": b64("e")}, {"leader": {"key": b64("e/0"), "rev": 1}}
SERVICES = {
    "etcdserverpb.KV": {
        "Range": Row(PERMITTED, READS, KEY, in_system=True),
        "RangeStream": Row(PERMITTED, READS, KEY, in_system=True),
        "Put": Row(PERMITTED, GROWS, KEY),
        "DeleteRange": Row(PERMITTED, WRITES, KEY),
        "Txn": Row(PERMITTED, GROWS, {"success": [{"request_put": KEY}]}),
        "Compact": Row(PERMITTED, WRITES, {"revision": 1}),
    },
    "etcdserverpb.Watch": {"Watch": Row(PERMITTED, READS, {"create_request": KEY}, in_system=True)},
    "etcdserverpb.Lease": {
        "LeaseGrant": Row(USER, GROWS, {"TTL": 600}),
        "LeaseRevoke": Row(USER, WRITES, {"ID": 8}),
        "LeaseKeepAlive": Row(PERMITTED, READS, LEASE),
        "LeaseTimeToLive": Row(USER, READS, LEASE),
        "LeaseLeases": Row(PERMITTED, READS, {}),
    },
    "etcdserverpb.Cluster": {
        "MemberList": Row(USER, READS, {}, in_system=True, is_discovery=True),
        "MemberAdd": Row(PERMITTED, WRITES, {"peerURLs": ["://"]}),
        "MemberUpdate": Row(PERMITTED, WRITES, {"peerURLs": ["://"]}),
        "MemberRemove": Row(PERMITTED, WRITES, {"ID": 1}),
        "MemberPromote": Row(PERMITTED, WRITES, {"ID": 1}),
    },
    "etcdserverpb.Maintenance": {
        "Alarm": Row(PERMITTED, WRITES, {"action": 2, "memberID": 1, "alarm": 1}),
        "Status": Row(USER, READS, {}, in_system=True),
        "Defragment": Row(PERMITTED, WRITES, {}),
        "Hash": Row(PERMITTED, READS, {}),
        "HashKV": Row(PERMITTED, READS, {}),
        "Snapshot": Row(PERMITTED, EXPORTS, {}, in_system=True),
        "MoveLeader": Row(PERMITTED, WRITES, {"targetID": 1}),
        "Downgrade": Row(PERMITTED, WRITES, {"version": "3.5"}),
    },
    "etcdserverpb.Auth": {
        "AuthEnable": Row(PERMITTED, WRITES, {}),
        "AuthDisable": Row(PERMITTED, WRITES, {}),
        "AuthStatus": Row(ANYONE, READS, {}),
        "Authenticate": Row(ANYONE, WRITES, {"name": "ann", "password": "secret"}, in_system=True),
        "UserAdd": Row(PERMITTED, GROWS, {"name": "bob", "password": "secret"}),
        "UserGet": Row(PERMITTED, READS, NOBODY),
        "UserList": Row(PERMITTED, READS, {}),
        "UserDelete": Row(PERMITTED, WRITES, NOBODY),
        "UserChangePassword": Row(PERMITTED, WRITES, {"name": "bob", "password": "secret"}),
        "UserGrantRole": Row(PERMITTED, GROWS, {"user": "bob", "role": "r"}),
        "UserRevokeRole": Row(PERMITTED, WRITES, NOBODY),
        "RoleAdd": Row(PERMITTED, GROWS, {"name": "r"}),
        "RoleGet": Row(PERMITTED, READS, {"role": "r"}),
        "RoleList": Row(PERMITTED, READS, {}),
        "RoleDelete": Row(PERMITTED, WRITES, {"role": "none"}),
        "RoleGrantPermission": Row(PERMITTED, GROWS, {"name": "r", "perm": KEY}),
        "RoleRevokePermission": Row(PERMITTED, WRITES, {"role": "r"}),
    },
    "v3lockpb.Lock": {
        "Lock": Row(PERMITTED, GROWS, {"name": b64("l"), "lease": 7}),
        "Unlock": Row(PERMITTED, WRITES, KEY),
    },
    "v3electionpb.Election": {
        "Campaign": Row(PERMITTED, GROWS, {**ELECTION, "lease": 7}),
        "Proclaim": Row(PERMITTED, GROWS, LEADER),
        "Leader": Row(PERMITTED, READS, ELECTION),
        "Observe": Row(PERMITTED, READS, ELECTION),
        "Resign": Row(PERMITTED, WRITES, LEADER),
    },
    "grpc.health.v1.Health": {
        "Check": Row(ANYONE, READS, b"", in_system=True),
        "Watch": Row(ANYONE, READS, b"", in_system=True),
    },
    "lockstep.Group": {
        "Propose": Row(PERMITTED, GROWS, b"\x0d\x01\x01\x0a\x01k"),  # a member's put
        "ProposeOnce": Row(PERMITTED, GROWS, b"\x0d\x01\x01\x0a\x01k"),
        "Query": Row(PERMITTED, READS, b"\x12"),
        "Agree": Row(PERMITTED, WRITES, b"5"),
        "ChangeMembers": Row(PERMITTED, WRITES, b"x"),
        "Backup": Row(PERMITTED, EXPORTS, b""),
        "AcceptClock": Row(PERMITTED, WRITES, b""),
        "ReleaseOutbox": Row(PERMITTED, WRITES, b""),
        "ResolveEntry": Row(PERMITTED, WRITES, b"retry 1:1:00000000"),
        "CheckMember": Row(PERMITTED, READS, b""),
        "Diagnose": Row(PERMITTED, READS, b""),
        "Top": Row(USER, READS, b"", in_system=True),
        "Status": Row(USER, READS, b""),
        "MemberList": Row(USER, READS, b""),
        "MoveLeader": Row(PERMITTED, WRITES, b"\x08\x01"),
        "LogLevel": Row(PERMITTED, WRITES, b"info"),
    },
    "lockstep.kv.Revisions": {"Advance": Row(PERMITTED, WRITES, b"\x08\x01"),
                              "Times": Row(USER, READS, b"\x08\x01", in_system=True),
                              "ChangedKeys": Row(PERMITTED, READS, b"\x0a\x01k\x18\x01\x20\x01", in_system=True)},
    "lockstep.admin.v1.Admin": {
        "Init": Row(PERMITTED, WRITES, {}),
        "CreateKeyspace": Row(PERMITTED, WRITES, {"name": "events"}),
        "CreateClosedKeyspace": Row(PERMITTED, WRITES, {"name": "events"}),
        "CreatePartitions": Row(PERMITTED, WRITES, {}),
        "SetConfig": Row(PERMITTED, WRITES, {"name": "partitions/history-seconds", "value": "700"}),
        "Split": Row(PERMITTED, WRITES, {"keys": [b64("m")]}),
        "Merge": Row(PERMITTED, WRITES, KEY),
        "Move": Row(PERMITTED, WRITES, {"to": b64("nobody")}),
        "SetNode": Row(PERMITTED, WRITES, {"node": b64("nobody")}),
        "PlanRepair": Row(PERMITTED, READS, {}),
        "BeginRepair": Row(PERMITTED, WRITES, {}),
        "ExportForRepair": Row(PERMITTED, EXPORTS, {}),
        "ImportForRepair": Row(PERMITTED, WRITES, {}),
        "FinishRepair": Row(PERMITTED, WRITES, {}),
        "Explain": Row(PERMITTED, READS, {}),
        "List": Row(PERMITTED, READS, {}),
        "Status": Row(PERMITTED, READS, {}),
    },
    "lockstep.ranges.v1.Ranges": {
        "Begin": Row(PERMITTED, READS, {}),
        "Changes": Row(PERMITTED, READS, {}),
        "Hold": Row(PERMITTED, WRITES, {"name": "gone", "release": True}),
        "NoteRestore": Row(PERMITTED, WRITES, {}),
        "Read": Row(PERMITTED, READS, {"keys": [b64("k")]}),
        "Scan": Row(PERMITTED, READS, {}),
        "Commit": Row(PERMITTED, GROWS, {"writes": [{**KEY, "value": b64("secret")}]}),
        "Outcome": Row(PERMITTED, WRITES, KEY),
    },
}
ROWS = {service + "/" + name: row for service, rows in SERVICES.items() for name, row in rows.items()}
REQUEST_BYTES_MAX = 100000
AUTH, PUT, TXN = "etcdserverpb.Auth/", "etcdserverpb.KV/Put", "etcdserverpb.KV/Txn"


class Keyspace:
    def __init__(self, node, name, offset):
        self.name = name
        self.address = "127.0.0.1:%d" % (int(node.client.split(":")[1]) + offset)
        self.audit_path = os.path.join(node.data_dir, "audit.log" if name == "main" else "audit-%s.log" % name)
        self.audit_read = 0
        self.tokens = {"": "", "root": "", "ann": ""}
        self.methods = wait_until("the port of " + name, self.registered)

    def registered(self):
        with contextlib.suppress(OSError), urllib.request.urlopen("http://%s/metrics" % self.address) as page:
            found = re.findall(r'grpc_server_started_total{grpc_method="(.*?)",grpc_service="(.*?)"', page.read().decode())
            return [service + "/" + name for name, service in found]

    def must(self, method, request):
        answer = grpc(self.address, method, request, self.tokens["root"])
        check(answer.code == 0, "%s in %s: %s" % (method, self.name, answer))
        return answer.body

    def log_in(self, *users):
        for user in users:
            self.tokens[user] = self.must(AUTH + "Authenticate", {"name": user, "password": "secret"})["token"]

    def enable(self):
        self.must(AUTH + "UserAdd", {"name": "root", "password": "secret"})
        self.must(AUTH + "UserGrantRole", {"user": "root", "role": "root"})
        self.must(AUTH + "AuthEnable", {})
        self.log_in("root")

    def undo(self, method):
        """After a call by root."""
        if method == AUTH + "AuthDisable" and self.name != "system":
            self.must(AUTH + "AuthEnable", {})
            self.log_in("root", "ann")

    def new_audit_lines(self):
        if not os.path.exists(self.audit_path):
            return []
        with open(self.audit_path, "rb") as file:
            file.seek(self.audit_read)
            lines = [line for line in file if line.endswith(b"\n")]
        self.audit_read += sum(map(len, lines))
        check(not any(b"secret" in line or b64("secret").encode() in line for line in lines), "a secret in %s" % lines)
        return [json.loads(line.decode()) for line in lines]

    def serves(self, row):
        return self.name != "system" or row.in_system


def admin(tools, node, *words):
    done = run([tools.lockstep, "admin", *words, "--endpoints", node.client, "--user", "root:secret"])
    check(done.returncode == 0, "%s: %s" % (words, done.stderr))
    return done


def free_offset(*nodes):
    """Returns a distance at which the client port of each node has a free port."""
    ports, spare = [int(node.client.split(":")[1]) for node in nodes], []
    while not spare or any(port - max(ports) + spare[-1] not in spare for port in ports):
        spare += free_ports(1)
    return spare[-1] - max(ports)


@contextlib.contextmanager
def guarded_node(tools, directory, has_jwt=True, extra=()):
    """Yields the node and its keyspaces: main and events, which have the same users, and system."""
    flags = ["--audit-log", "--bcrypt-cost", "4", "--max-request-bytes", str(REQUEST_BYTES_MAX), *extra]
    if has_jwt:
        os.makedirs(directory, exist_ok=True)
        with open(os.path.join(directory, "key"), "w") as key:
            key.write("k" * 32)
        flags += ["--auth-token", "jwt,sign-method=HS256,ttl=1h,priv-key=" + key.name]
    with Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        first = Keyspace(node, "main", 0)
        first.enable()
        events, system = free_offset(node), free_offset(node)
        admin(tools, node, "keyspace", "create", "events", "--closed", "--port-offset=%d" % events)
        admin(tools, node, "config", "set", "keyspaces/system/port-offset", str(system))
        admin(tools, node, "partitions", "create", "--split-at", "m")
        keyspaces = [first, Keyspace(node, "events", events), Keyspace(node, "system", system)]
        for keyspace in keyspaces[:2]:
            keyspace.log_in("root")
            keyspace.must(AUTH + "UserAdd", {"name": "ann", "password": "secret"})
            keyspace.log_in("ann")
            keyspace.must("etcdserverpb.Lease/LeaseGrant", {**LEASE, "TTL": 3600})
            keyspace.must("v3electionpb.Election/Campaign", {**ELECTION, "lease": 7})
        yield node, keyspaces
        check(all(line.startswith("{") for line in node.log().splitlines()), "the log has lines that are not JSON")


def cells(keyspaces):
    for keyspace in keyspaces:
        for method in keyspace.methods:
            check(method in ROWS, method + " is registered and has no row in SERVICES")
            for transport in transports_of(method):
                yield keyspace, method, ROWS[method], transport, "%s by %s in %s" % (method, transport.__name__, keyspace.name)


def is_denied(answer):
    return answer.code in (7, 16) or "user name is empty" in answer.text


def every_call_is_authenticated_and_audited(tools, directory):
    with guarded_node(tools, directory) as (node, keyspaces):
        check(set(keyspaces[0].methods) == set(ROWS), "rows and methods differ: %s" % (set(keyspaces[0].methods) ^ set(ROWS)))
        for keyspace, method, row, transport, where in cells(keyspaces):
            other = keyspaces[1 if keyspace.name == "main" else 0]
            callers = [("", "", ANYONE), ("", other.tokens["root"], ANYONE), ("ann", keyspace.tokens["ann"], USER),
                       ("root", keyspace.tokens["root"], PERMITTED)]
            for user, token, level in callers if keyspace.name != "system" else [("", "", PERMITTED)]:
                keyspace.new_audit_lines()
                answer = transport(keyspace.address, method, row.request, token)
                denied = (level < row.who and not (row.is_discovery and not token)) or not keyspace.serves(row)
                check(is_denied(answer) == denied, "%s as %r: %s" % (where, user, answer))
                wanted = [("/" + method, user, answer.code)] if denied or row.does != READS else []
                # Only a refusal within a stream is answered before its line is written.
                lines = wait_until(where, keyspace.new_audit_lines) if denied and "Watch" in method else keyspace.new_audit_lines()
                check([(line["method"], line["user"], line["code"]) for line in lines] == wanted, "%s as %r: %s" % (where, user, lines))
                if lines and described(method) and row.request and keyspace.serves(row) and "KeepAlive" not in method:
                    check(set(lines[0].get("request", ())) == set(row.request) - {"password"}, "%s: %s" % (where, lines))
            keyspace.undo(method)
        for keyspace in keyspaces:
            check(run([tools.lockstep, "audit", "verify", keyspace.audit_path]).returncode == 0, "the chain of " + keyspace.name)


def enlarged(value):
    """With every text too long."""
    if isinstance(value, dict):
        return {name: enlarged(one) for name, one in value.items()}
    if isinstance(value, list):
        return [enlarged(one) for one in value]
    return b64("x" * REQUEST_BYTES_MAX) if isinstance(value, str) else value


def every_request_has_a_size_limit(tools, directory):
    with guarded_node(tools, directory) as (node, keyspaces):
        for keyspace, method, row, transport, where in cells(keyspaces):
            def refused(text, request, pad=0):
                answer = transport(keyspace.address, method, request, keyspace.tokens["root"], pad)
                check(re.search(text, answer.text) or is_denied(answer) and not keyspace.serves(row), "%s: %.300s" % (where, answer))
            if transport in (grpc, grpc_gzip):
                refused("larger than max", row.request, 2 << 20)
                if row.does >= WRITES:
                    refused("request is too large", row.request, REQUEST_BYTES_MAX)
                if described(method) and not method.endswith(("/Watch", "/LeaseKeepAlive")):
                    refused("request is too large|too many operations", b"\x0a\x00" * 40000)
            else:
                refused("JSON values", {**row.request, "unknown": [0] * 40000})
                if row.does >= WRITES and enlarged(row.request) != row.request:
                    refused("request is too large", enlarged(row.request))


def every_request_counts_against_memory(tools, directory):
    def ask(cell):
        keyspace, method, row, transport, where = cell
        call = (keyspace.address, method, row.request, keyspace.tokens["root"], 60000)
        # A unary gRPC request waits for memory until its deadline. Only a call that has started can exceed that.
        answer = grpc(*call, timeout_ms=10) if transport is grpc else None
        if answer is None or "deadline exceeded" in answer.text:
            answer = transport(*call)
        check("too many requests" in answer.text or is_denied(answer) and not keyspace.serves(row), "%s: %s" % (where, answer))

    def fill(keyspace, holder):
        # A client with a running call is not cut off as stalled.
        holder.json("etcdserverpb.Watch/Watch", {"create_request": KEY}, keyspace.tokens["root"])
        for size in (2000000, 200000, 20000):
            answers = (holder.grpc("grpc.health.v1.Health/Watch", b"", pad=size, compress=gzip.compress) for _ in range(60))
            check(any(answer.code == EXHAUSTED for answer in answers), "streams hold memory without a bound")

    # With client threads, one connection cannot take the parts of the budget that are guaranteed to other threads.
    with guarded_node(tools, directory, extra=["--client-threads", "0"]) as (node, keyspaces):
        for keyspace in keyspaces:
            with Http2(keyspace.address) as holder, contextlib.ExitStack() as later:
                fill(keyspace, holder)
                answer = grpc_gzip(keyspace.address, "grpc.health.v1.Health/Check", b"", keyspace.tokens["root"], 60000)
                check(answer.code == 0, "one connection leaves no room for another in %s: %s" % (keyspace.name, answer))
                for _ in range(12):  # each takes a light client's share of the rest
                    fill(keyspace, later.enter_context(Http2(keyspace.address)))
                    if grpc_gzip(keyspace.address, "grpc.health.v1.Health/Check", b"", keyspace.tokens["root"], 25000).code == EXHAUSTED:
                        break
                for cell in cells([keyspace]):
                    if cell[3] is not json_http1:
                        ask(cell)
                check(grpc(keyspace.address, "grpc.health.v1.Health/Watch", b"", "t" * 30000).code == EXHAUSTED, "headers are not counted")
            wait_until("room", lambda: grpc(keyspace.address, "grpc.health.v1.Health/Check", b"", pad=2000000).code == 0)
        # HTTP/1.1 sets room aside for the announced length, and a request waits some seconds for it.
        with contextlib.ExitStack() as holders:
            for keyspace in keyspaces * 12:
                holder = holders.enter_context(connect(keyspace.address))
                holder.sendall(b"POST /v3/kv/put HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n" % (8 << 20))
                check(b"100 Continue" in holder.recv(100), "no room for a body")
            waiting = [cell for cell in cells(keyspaces) if cell[3] is json_http1]
            with concurrent.futures.ThreadPoolExecutor(len(waiting)) as threads:
                list(threads.map(ask, waiting))


def every_write_that_grows_needs_quota(tools, directory):
    with guarded_node(tools, directory) as (node, keyspaces):
        admin(tools, node, "config", "set", "keyspaces/events/quota-bytes", "1")
        node.terminate()
        node.command += ["--quota-backend-bytes", "1"]
        node.start()
        for keyspace in keyspaces:
            wait_until("the port of " + keyspace.name, keyspace.registered)
        keyspaces[0].must("lockstep.admin.v1.Admin/List", {})
        for keyspace, method, row, transport, where in cells(keyspaces[:2]):
            answer = transport(keyspace.address, method, row.request, keyspace.tokens["root"])
            check(not is_denied(answer) and ("space exceeded" in answer.text) == (row.does == GROWS), "%s: %s" % (where, answer))
            keyspace.undo(method)
            # A raised alarm would refuse the next method whether or not that asks the quota.
            for alarm in keyspace.must("etcdserverpb.Maintenance/Alarm", {}).get("alarms", []):
                keyspace.must("etcdserverpb.Maintenance/Alarm", {**alarm, "action": "DEACTIVATE"})
        commit = "lockstep.ranges.v1.Ranges/Commit"
        keyspaces[0].must(commit, {"writes": [{**KEY, "op": "DELETE"}]})
        admin(tools, node, "config", "set", "partitions/quota-bytes", "1000000")
        keyspaces[0].must(commit, ROWS[commit].request)
        answers = (grpc(node.client, commit, {"writes": [{"key": b64(str(i)), "value": b64(os.urandom(40000).hex())}]},
                        keyspaces[0].tokens["root"]) for i in range(1000))
        check(any("space exceeded" in answer.text for answer in answers), "the partitions outgrow their quota")


def tokens_stay_in_their_keyspace(tools, directory):
    with guarded_node(tools, directory, has_jwt=False) as (node, (first, events, _)):
        for one, other in ((first, events), (events, first)):
            check(grpc(one.address, PUT, KEY, other.tokens["root"]).code == 16, "a simple token is valid in " + one.name)
    with guarded_node(tools, os.path.join(directory, "old")) as (node, keyspaces):
        token = keyspaces[1].tokens["root"]
    with guarded_node(tools, os.path.join(directory, "new")) as (node, keyspaces):
        check(grpc(keyspaces[1].address, PUT, KEY, token).code == 16, "a token is valid in a later keyspace of the same name")
        offset = free_offset(node)
        check("WARNING" in admin(tools, node, "keyspace", "create", "open", "--port-offset=%d" % offset).stderr, "no warning")
        wait_until("a warning in the log", lambda: re.search('keyspace.without_auth.*"open"', node.log()))
        third = Keyspace(node, "open", offset)
        learner = {"peerURLs": ["http://127.0.0.1:%d" % free_ports(1)[0]], "isLearner": True}
        check(grpc(third.address, "etcdserverpb.Cluster/MemberAdd", learner).code != 0, "an open keyspace changes the members")
        third.enable()
        check(grpc(third.address, PUT, KEY, keyspaces[1].tokens["root"]).code == 16, "a token is valid in a sibling")


def a_closed_keyspace_is_never_open(tools, directory):
    with Cluster(tools.serve, 3, directory, extra=["--bcrypt-cost", "4"]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        first, late = cluster.nodes[0], cluster.nodes[2]
        keyspace = Keyspace(first, "main", 0)
        keyspace.enable()
        admin(tools, first, "init")
        late.terminate()
        ports = [int(node.client.split(":")[1]) for node in cluster.nodes]
        offset = free_offset(*cluster.nodes)

        def create(timeout):
            with Http2(first.client) as connection:
                request = b"\x0a\x06events\x10" + bytes([offset & 127 | 128, offset >> 7])
                headers = [("content-type", "application/grpc"), ("token", keyspace.tokens["root"]), ("grpc-timeout", "%du" % timeout)]
                said, _ = connection.post("/lockstep.admin.v1.Admin/CreateClosedKeyspace", headers,
                                          len(request).to_bytes(5, "big") + request, lambda _: False)
                return said["grpc-status"] in ("0", "6")

        def is_served(port):
            with contextlib.suppress(ConnectionRefusedError):
                answer = grpc("127.0.0.1:%d" % (port + offset), "etcdserverpb.KV/Range", {**KEY, "serializable": True})
                check(is_denied(answer), "the keyspace is open: %s" % (answer,))
                return True
        # Growing deadlines interrupt the creation at one step after the other.
        check(any(create(int(200 * 1.3 ** attempt)) or is_served(ports[0]) for attempt in range(42)), "it is never finished")
        late.start()
        for node, port in reversed(list(zip(cluster.nodes, ports))):
            wait_until("the port of " + node.name, lambda: is_served(port))
            events = Keyspace(node, "events", offset)
            events.log_in("root")
            events.must(PUT, KEY)


def the_audit_log_names_the_keys_of_any_request(tools, directory):
    with guarded_node(tools, directory) as (node, (keyspace, _, _)):
        def logged(method, request):
            keyspace.new_audit_lines()
            grpc(keyspace.address, method, request, keyspace.tokens["root"])
            return keyspace.new_audit_lines()[0]
        check(logged(PUT, {**KEY, "value": b64("x" * 90000)})["request"] == KEY, "a large value hides the key")
        check(logged(PUT, b"\x0a\x05decoy\x0a\x01k")["request"] == KEY, "a field that is sent twice")
        deep = ROWS[TXN].request
        for _ in range(31):
            deep = {"success": [{"request_txn": deep}]}
        check(logged(TXN, deep)["request"] == deep, "nesting hides the key")
        answer = json_http1(keyspace.address, TXN, deep, keyspace.tokens["root"])
        check(str(answer.body).count("response_txn") == 31, "32 levels as JSON: " + answer.text)
        request = logged(TXN, {"success": [{"request_put": {"key": b64("x" * 90000)}}, {"request_put": KEY}]})["request"]
        check(request["truncated"] and request["success"][1]["request_put"] == KEY, "a long key hides the next one")
        request = logged(TXN, {"compare": [KEY] * 10000})["request"]
        check(request["truncated"] and len(request["compare"]) < 5000, "a line has no bound")
        check(logged("lockstep.Group/Propose", b"\x01\x0a\x01k")["code"] == 3, "a refused command counts as done")
        check(logged(AUTH + "UserAdd", b"\x0a\x01\xff")["code"] != 0, "a name that is not UTF-8")
        name = "\u20ac" * 400
        keyspace.must(AUTH + "UserAdd", {"name": name, "password": "secret"})
        keyspace.log_in(name)
        grpc(keyspace.address, PUT, KEY, keyspace.tokens[name])
        check(keyspace.new_audit_lines()[-1]["user"] == name[:341], "a name is cut within a character")


def framing_is_checked_and_bounded(tools, directory):
    with guarded_node(tools, directory) as (node, (keyspace, _, _)):
        def code(compress):
            return grpc(node.client, PUT, KEY, keyspace.tokens["root"], compress=compress).code
        check(code(lambda data: gzip.compress(data[:1]) + gzip.compress(data[1:])) == 0, "two gzip members")
        for size in range(len(gzip.compress(b"\x0a\x01k"))):
            check(code(lambda data: gzip.compress(data)[:size]) == 13, "gzip that is cut after %d bytes" % size)
        check(code(lambda data: gzip.compress(data)[:-8] + bytes(8)) == 13, "a wrong checksum")
        with Http2(node.client) as connection:
            message = gzip.compress(b"\x08\x07" * 500000)
            headers = [("content-type", "application/grpc"), ("grpc-encoding", "gzip"), ("token", keyspace.tokens["root"])]
            said, data = connection.post("/etcdserverpb.Lease/LeaseKeepAlive", headers,
                                         (b"\1" + len(message).to_bytes(4, "big") + message) * 10, lambda _: False)
            check(said["grpc-status"] == "0" and len(data) == 10 * (5 + data[4]), "a stream does not go on after a pause in inflation")
        with connect(node.client) as connection:
            connection.sendall(b"POST /v3/kv/put HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;" + b"x" * 100000)
            check(b" 431 " in connection.recv(100), "a chunk's size line has no limit")


if __name__ == "__main__":
    main([every_call_is_authenticated_and_audited, every_request_has_a_size_limit, every_request_counts_against_memory,
          every_write_that_grows_needs_quota, tokens_stay_in_their_keyspace, the_audit_log_names_the_keys_of_any_request,
          a_closed_keyspace_is_never_open, framing_is_checked_and_bounded])
