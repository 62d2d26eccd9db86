"""Every field of every request of etcd's API takes effect or is refused. A field that no step sends fails the test."""

import http.client
import json

from ports import free_ports
from support import Cluster, check, main
from transports import b64, described, json_http1, paths

A, B, C, D = map(b64, "abcd")
ALL = {"key": A, "range_end": D}
HASH_OF_NEW = "$2a$04$LockstepLockstepLocks.aUrVO6LKo0g6LIJAg8rCQQdzrw11Buq"


def fields_of(message, found):
    for field in message.fields:
        if field.full_name not in found:
            found.add(field.full_name)
            if field.message_type:
                fields_of(field.message_type, found)


def same(have, want):
    check(have == want, "%.300r instead of %r" % (have, want))


class Api:
    """Calls methods by their short names, and remembers which fields it has sent."""

    def __init__(self, address):
        self.address, self.token, self.sent = address, "", set()
        self.methods = {method.split("/")[1]: method for method in paths()}

    def note(self, message, request):
        for name, value in request.items():
            field = message.fields_by_name[name]
            self.sent.add(field.full_name)
            for one in (value if isinstance(value, list) else [value]) if field.message_type else []:
                self.note(field.message_type, one)

    def __call__(self, method, refusal="", **request):
        self.note(described(self.methods[method]).input_type, request)
        answer = json_http1(self.address, self.methods[method], request, self.token)
        check(refusal in answer.text and bool(answer.code) == bool(refusal), "%s %.300s: %s" % (method, request, answer))
        return answer.body

    def keys(self, **request):
        return [kv["key"] for kv in self("Range", **ALL, **request).get("kvs", [])]

    def watch(self, *requests):
        """The answer that follows "created"."""
        for request in requests:
            self.note(described(self.methods["Watch"]).input_type, request)
        connection = http.client.HTTPConnection(self.address, timeout=30)
        connection.request("POST", "/v3/watch", "".join(map(json.dumps, requests)))
        with connection.getresponse() as lines:
            lines.readline()
            return json.loads(lines.readline())["result"]


def reads(api):
    for key, value in ((A, C), (B, A), (C, B), (A, D)):  # revisions 2 to 5
        api("Put", key=key, value=value)
    for request, keys in [({"limit": 1}, [A]), ({"revision": 3}, [A, B]), ({"sort_order": "DESCEND"}, [C, B, A]),
                          ({"sort_target": "VALUE"}, [B, C, A]), ({"count_only": True}, []), ({"min_mod_revision": 4}, [A, C]),
                          ({"max_mod_revision": 3}, [B]), ({"min_create_revision": 4}, [C]), ({"max_create_revision": 2}, [A])]:
        same(api.keys(**request), keys)
    same(api("Range", key=A, keys_only=True)["kvs"][0].get("value"), None)
    api("Range", "invalid sort option", key=A, sort_order=9)
    same(api("HashKV", revision=3)["hash_revision"], "3")


def transactions(api):
    def holds(**compare):
        return api("Txn", compare=[{"key": A, **compare}]).get("succeeded", False)
    for target, operand in [("VERSION", {"version": 2}), ("CREATE", {"create_revision": 2}), ("MOD", {"mod_revision": 5}),
                            ("VALUE", {"value": D})]:
        same([holds(target=target, **operand), holds(target=target), holds(target=target, result="GREATER")], [True, False, True])
    same([holds(target="LEASE", lease=1), holds(version=2, range_end=D)], [False, False])
    same([holds(version=2, unchanged_since=revision) for revision in (5, 4)], [True, False])
    for field in ("result", "target"):
        api("Txn", "unknown compare " + field, failure=[{"request_txn": {"compare": [{"key": A, field: 9}]}}])
    inner = {"compare": [{"key": A}], "failure": [{"request_range": {"key": D}}, {"request_delete_range": {"key": C}}]}
    done = api("Txn", success=[{"request_put": {"key": D}}, {"request_txn": inner}])["responses"][1]["response_txn"]["responses"]
    same([done[0]["response_range"]["count"], done[1]["response_delete_range"]["deleted"]], ["1", "1"])


def watches(api):
    event = api.watch({"create_request": {**ALL, "start_revision": 2, "filters": ["NOPUT"], "prev_kv": True}})["events"][0]
    same([event["type"], event["prev_kv"]["value"]], ["DELETE", B])
    api("Watch", "unknown watch filter", create_request={"key": A, "filters": [9]})
    idle = {"key": A, "watch_id": 5}
    same(api.watch({"create_request": idle}, {"cancel_request": {"watch_id": 5}})["canceled"], True)
    same(api.watch({"create_request": idle}, {"progress_request": {}})["watch_id"], "-1")
    same(api.watch({"create_request": {**idle, "progress_notify": True}})["watch_id"], "5")
    for key in (A, B):
        api("Put", key=key, value=b64("x" * 1200000))
    deleted = api("DeleteRange", **ALL, prev_kv=True)
    same(len(deleted["prev_kvs"]), 2)
    large = {**ALL, "start_revision": deleted["header"]["revision"], "prev_kv": True}
    same([api.watch({"create_request": {**large, "fragment": cut}}).get("fragment") for cut in (True, False)], [True, None])
    api("Compact", revision=4, physical=True)
    api("Range", "compacted", key=A, revision=3)


def leases_and_locks(api):
    api("LeaseGrant", ID=-7, TTL=600)
    same(api("LeaseKeepAlive", ID=-7)["TTL"], "600")
    api("Put", key=A, value=B, lease=-7)
    api("Put", key=A, ignore_value=True, ignore_lease=True)
    same(api("LeaseTimeToLive", ID=-7, keys=True)["keys"], [A])
    same(api("Put", key=A, prev_kv=True)["prev_kv"]["value"], B)
    same(api("Lock", name=B, lease=-7)["key"], b64("b/-7"))
    api("Unlock", key=b64("b/-7"))
    leader = api("Campaign", name=C, lease=-7, value=A)["leader"]
    same(api("Leader", name=C)["kv"]["value"], A)
    api("Proclaim", "not leader", leader={**leader, "rev": 1}, value=B)
    api("Proclaim", leader=leader, value=B)
    kv = api("Observe", name=C)["kv"]
    same([kv["value"], kv["lease"]], [B, "-7"])
    api("Resign", leader=leader)
    same(api.keys(), [A])
    api("LeaseRevoke", ID=-7)
    api("Put", "lease not found", key=A, lease=-7)


def maintenance(api):
    alarm = {"memberID": "1", "alarm": "NOSPACE"}
    check(api("Alarm", action="ACTIVATE", **alarm)["header"]["revision"], "no header")
    same([api("Alarm", **wanted).get("alarms") for wanted in (alarm, {"memberID": 2}, {"alarm": "CORRUPT"})], [[alarm], None, None])
    api("Alarm", action="DEACTIVATE", **alarm)
    api("Alarm", "unknown alarm action", action=9)
    api("Alarm", "unknown alarm type", action="ACTIVATE", alarm=9)
    api("Downgrade", "no inflight downgrade", action="CANCEL")
    api("Downgrade", "invalid downgrade target", version="3.5")
    api("MoveLeader", targetID=api("Status")["leader"])
    first, second = (["http://127.0.0.1:%d" % port] for port in free_ports(2))
    member = api("MemberAdd", peerURLs=first, isLearner=True)["member"]
    same([member["peerURLs"], member["isLearner"]], [first, True])
    check({**member, "peerURLs": second} in api("MemberUpdate", ID=member["ID"], peerURLs=second)["members"], "not updated")
    api("MemberPromote", "in sync with leader", ID=member["ID"])
    same(len(api("MemberRemove", ID=member["ID"])["members"]), 2)


def users(api):
    api("UserAdd", name="root", password="old")
    api("UserGrantRole", user="root", role="root")
    api("AuthEnable")
    api.token = api("Authenticate", name="root", password="old")["token"]

    def has_only(password):
        for tried in ("", "old", "new"):
            api("Authenticate", "" if tried == password else "authentication failed", name="ann", password=tried)
    api("UserAdd", name="ann", hashedPassword=b64(HASH_OF_NEW))
    has_only("new")
    api("UserChangePassword", name="ann", password="old")
    for method, name in (("UserAdd", "bob"), ("UserChangePassword", "ann")):
        for bad in (HASH_OF_NEW, b64("new"), b64(HASH_OF_NEW[:-1] + "!"), b64(HASH_OF_NEW.replace("$04$", "$03$"))):
            api(method, "not a bcrypt hash", name=name, hashedPassword=bad)
        api(method, "has cost 31", name=name, hashedPassword=b64(HASH_OF_NEW.replace("$04$", "$31$")))
        api(method, "not both", name=name, password="x", hashedPassword=b64(HASH_OF_NEW))
    api("UserChangePassword", "password is empty", name="ann")
    has_only("old")
    for prefix in ("$2a$", "$2b$", "$2y$"):
        api("UserChangePassword", name="ann", hashedPassword=b64(prefix + HASH_OF_NEW[4:]))
        has_only("new")
    api("UserAdd", "cannot have a password", name="host", password="x", options={"no_password": True})
    api("UserAdd", name="host", options={"no_password": True})
    api("UserChangePassword", "cannot have a password", name="host", password="x")
    api("RoleAdd", name="r")
    api("RoleGrantPermission", name="r", perm={**ALL, "permType": "WRITE"})
    api("RoleGrantPermission", "invalid auth management", name="r", perm={**ALL, "permType": 258})
    same(api("RoleGet", role="r")["perm"], [{**ALL, "permType": "WRITE"}])
    api("RoleRevokePermission", role="r", **ALL)
    api("UserGrantRole", user="ann", role="r")
    same(api("UserGet", name="ann")["roles"], ["r"])
    api("UserRevokeRole", name="ann", role="r")
    same([api("UserGet", name="ann").get("roles"), api("RoleGet", role="r").get("perm")], [None, None])
    api("RoleDelete", role="r")
    api("UserDelete", name="ann")
    same([api("RoleList").get("roles"), api("UserList")["users"]], [None, ["host", "root"]])


def without_a_quorum(api):
    same(api.keys(serializable=True), [A])
    api("MemberList")
    api("MemberList", "etcdserver: ", linearizable=True)


def every_field_is_honoured_or_refused(tools, directory):
    with Cluster(tools.serve, 2, directory, extra=["--bcrypt-cost", "4", "--watch-progress-notify-interval", "200ms"]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        leader = tools.leader(cluster.nodes)
        api = Api(leader.client)
        for step in (reads, transactions, watches, leases_and_locks, maintenance, users):
            step(api)
        next(node for node in cluster.nodes if node is not leader).kill()
        without_a_quorum(api)
    fields = set()
    for method in paths():
        fields_of(described(method).input_type, fields)
    same(sorted(fields - api.sent), [])


if __name__ == "__main__":
    main([every_field_is_honoured_or_refused])
