#!/usr/bin/env python3
"""The hub's JSON API, and synced indexes and policies, with real processes."""

import json
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

from docs_sync import Hub, Laptop
from hub_openapi import Api
from support import check, main, run, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCOPE = {"tenant": "acme", "ns": "default"}
INCREMENT = {"$inc": {"n": 1}}


def same(found, expected):
    check(found == expected, "%.1000r is not %.1000r" % (found, expected))


def docs(laptop, *arguments):
    done = laptop.docs(*arguments)
    check(done.returncode == 0, done.stderr)
    return done.stdout


def new_laptop(hub, directory, name, permissions="push,pull,read"):
    laptop = Laptop(hub.tools, hub, directory, name)
    laptop.token = hub.token(name + ".token", "--perms", permissions)
    docs(laptop, "init")
    return laptop


def sync(laptop):
    """Returns the warnings."""
    done = laptop.sync()
    check(done.returncode == 0, done.stderr)
    return done.stderr


def check_manual(api):
    """Runs the console blocks of docs/hub-api.md. "..." matches any text."""
    blocks = "".join(re.findall(r"```console\n(.*?)```", (ROOT / "docs/hub-api.md").read_text(), re.S)).splitlines()
    script = "\n".join(line[2:] for line in blocks if line.startswith("$ "))
    done = run(["bash", "-ec", script], env={"HUB": api.hub.urls(), "TOKEN": api.token, "no_proxy": "127.0.0.1"})
    expected = [line for line in blocks if not line.startswith("$ ")]
    same(len(done.stdout.splitlines()), len(expected))
    for found, line in zip(done.stdout.splitlines(), expected):
        check(re.fullmatch(".*".join(map(re.escape, line.split("..."))), found), "%s is not %s" % (found, line))


def check_writes(api):
    rev = api.ok("put", coll="w", doc={"_id": 1, "n": 1}, expect_rev=None)["documents"][0]["rev"]
    same(api.ok("put", coll="w", doc={"_id": 1, "n": 1})["documents"][0]["rev"], rev)
    api.refused("409 E_REV_MISMATCH", "put", coll="w", docs=[{"_id": 2}, {"_id": 1}], expect_rev=None)
    update = {"coll": "w", "filter": {"_id": 1}, "update": INCREMENT, "expect_rev": rev, "return_docs": True}
    first = api.ok("update", **update, request_id="a")
    same(api.ok("update", **update, request_id="a"), {**first, "replayed": True})
    api.refused("409 E_REV_MISMATCH", "update", **update)
    api.refused("422 E_REQUEST_ID", "delete", coll="w", filter={"_id": 1}, request_id="a")
    api.ok("put", coll="w", doc={"_id": 3, "n": "text"})
    api.refused("400 E_TYPE", "update", coll="w", filter={}, all=True, update=INCREMENT)
    for fields in ({}, {"all": True}, {"filter": None}, {"filter": {}}, {"filter": {}, "multi": True}, {"filter": []},
                   {"filter": {"_id": 1}, "expectRev": rev}):
        api.refused("400 E_PARSE", "delete", coll="w", **fields)
        api.refused("400 E_PARSE", "update", coll="w", update=INCREMENT, **fields)
    api.refused("400 E_PARSE", "find", coll="w")
    api.refused("400 E_UPDATE", "put", coll="w", doc=INCREMENT)
    api.refused("400 E_DUPLICATE_ID", "put", coll="w", docs=[{"_id": 5}, {"_id": 5.0}])
    api.refused("400 E_DUPLICATE_ID", "update", coll="w", filter={"_id": 1, "n": 0}, update=INCREMENT, upsert=True)
    api.refused("400 E_NO_INDEX", "find", coll="w", filter={"$text": {"$search": "x"}})
    api.ok("schemas", **SCOPE, coll="w", schema={"required": ["n"]})
    api.refused("422 E_SCHEMA", "put", coll="w", docs=[{"n": 1}, {}])
    api.refused("422 E_SCHEMA", "update", coll="w", filter={"_id": 1}, update={"$unset": {"n": 1}})
    same(api.documents("w"), [{"_id": 1, "n": 2}, {"_id": 3, "n": "text"}])
    api.ok("erase", **SCOPE, coll="w", id=1)
    check("doc" not in api.ok("update", **update, request_id="a")["documents"][0], "a receipt keeps an erased document")


def check_limits(api):
    for path in ("/v1/push", "/v1/pull"):
        # The token of a large body is checked first: this one would not parse.
        same(api.call(path, "x" * 100000, "unknown")[0], 401)
    api.refused("413 E_DOC_TOO_LARGE", "put", coll="l", doc={"text": "x" * 2**20})
    api.refused("413 E_TOO_LARGE", "put", coll="l", docs=[{}] * 1001)
    api.refused("413 E_TOO_LARGE", "put", coll="l", docs=[{"text": "x" * 900000}] * 5)
    api.ok("put", coll="l", docs=[{}] * 1000)
    api.ok("put", coll="l", doc={})
    api.refused("413 E_TOO_LARGE", "delete", coll="l", filter={}, all=True)
    api.refused("422 E_QUERY_LIMIT", "aggregate", coll="l", pipeline=[{"$addFields": {"text": "x" * 5000}}])
    for expected in ((1000, True), (1, False)):
        answer = api.ok("delete", coll="l", filter={}, all=True, limit=1000)
        same((answer["deleted"], answer["more"]), expected)
    slow = api.new_token(rate=1)
    wait_until("E_RATE", lambda: api.call("/v1/put", {"coll": "l", "doc": {}}, slow)[0] == 429)


def check_tokens(api):
    api.ok("put", coll="secret", doc={"_id": 1})
    calls = {"find": {"filter": {}}, "aggregate": {"pipeline": []}, "put": {"doc": {}},
             "update": {"filter": {"_id": 1}, "update": INCREMENT}, "delete": {"filter": {"_id": 1}}}
    stranger, neighbour, revoked = api.new_token(tenant="other"), api.new_token(ns=["next"]), api.new_token()
    api.ok("tokens/suspend", api.admin, token=stranger)
    api.ok("tokens/reinstate", api.admin, all=True)
    api.ok("tokens/revoke", api.admin, token=revoked)
    filtered = api.new_token(filters=[api.ok("filters", **SCOPE, filter={"public": True})["id"]])
    for token, expected, names in (
            (stranger, "403 E_TENANT", calls), (neighbour, "403 E_FORBIDDEN", calls), (filtered, "403 E_FORBIDDEN", calls),
            (revoked, "401 E_AUTH", calls), (api.new_token(not_after=1), "401 E_AUTH", calls),
            (api.new_token(perms=["read"]), "403 E_FORBIDDEN", ("put", "update", "delete")),
            (api.new_token(node="1" * 16), "403 E_FORBIDDEN", ("put", "update", "delete")),
            (api.new_token(perms=["push"]), "403 E_FORBIDDEN", ("find", "aggregate", "update", "delete"))):
        for name in names:
            api.refused(expected, name, token, **SCOPE, coll="secret", **calls[name])
    for path in ("docs/secret/1", "history/secret/1", "conflicts"):
        same(api.call("/v1/%s?tenant=%s&ns=%s" % (path, SCOPE["tenant"], SCOPE["ns"]), token=filtered)[0], 403)
    lookup = [{"$lookup": {"from": "secret", "localField": "_id", "foreignField": "_id", "as": "found"}}]
    for token, found in ((api.token, [{"_id": 1}]), (stranger, []), (neighbour, [])):
        api.ok("put", token, coll="own", doc={"_id": 1})
        same(api.ok("aggregate", token, coll="own", pipeline=lookup)["documents"], [{"_id": 1, "found": found}])
    trail = {(one["act"]["action"], one["act"].get("code")) for one in api.call("/v1/audit?tenant=acme&limit=1000")[1]["records"]}
    check({("put", None), ("update", None), ("delete", None), ("delete", "E_FORBIDDEN"), ("put", "E_SCHEMA")} <= trail, str(trail))


def check_stores(api, directory):
    laptop = new_laptop(api.hub, directory, "laptop")
    note = {"_id": "a", "_class": "Note", "text": "Grüße \"\n", "at": {"$date": "2030-01-31T12:00:00Z"}, "n": 2**40}
    api.ok("put", coll="s", doc=note)
    sync(laptop)
    same(json.loads(docs(laptop, "find", "s", "{}")), note)
    docs(laptop, "put", "s", '{"_id": "a", "by": "laptop"}')
    api.ok("update", coll="s", filter={"_class": "Note"}, update=INCREMENT)
    sync(laptop)
    found = api.ok("find", coll="s", filter={})["documents"][0]
    same(len(api.call("/v1/conflicts?tenant=acme&ns=default")[1]["documents"]), 1)
    api.ok("delete", coll="s", filter={"_id": "a"}, expect_rev=found["rev"], resolves=found["conflicts"])
    same(api.call("/v1/conflicts?tenant=acme&ns=default")[1]["documents"], [])
    sync(laptop)
    same(docs(laptop, "find", "s", "{}"), "")


def check_description(api):
    """Every described operation has worked, and the hub has no other route, method or field."""
    for path in ("/v1/pull", "/v1/changes", "/v1/docs/w/3", "/v1/history/s/a", "/v1/whoami",
                 "/v1/openapi.json", "/health", "/ready", "/livez", "/readyz", "/metrics"):
        api.call(path + "?tenant=acme&ns=default")
    for name in ("pull", "changes", "catalog"):
        api.ok(name, **SCOPE)
    api.ok("push", **SCOPE, node="1" * 16,
           mutations=[{"nseq": 1, "coll": "p", "id": 1, "rev": "000000000001-0000-" + "1" * 16, "op": "put", "doc": {"_id": 1}}])
    api.call("/v1/retention", token=api.admin)
    check(api.ok("revision-clock", api.admin, at_least_ms=1)["revision_ms"] > 1, "the revision clock went back")
    for name in ("retention", "upgrade", "epoch", "tokens/list"):
        api.ok(name, api.admin)
    api.ok("users/erase", api.admin, tenant="acme", ns="next", force=True)
    same({(path, method) for path, methods in api.spec["paths"].items() for method in methods} - api.succeeded, set())
    unlisted = {"/push", "/pull", "/v1/backup"}  # two aliases, and a route of the framework that the gate audits
    sources = "".join(file.read_text() for file in (ROOT / "docs-memory/hub").glob("*.cc"))
    same(set(re.findall(r'"(/[a-z][a-z0-9./-]+)"', sources)) - unlisted, {path.split("{")[0] for path in api.spec["paths"]})
    for path, methods in api.spec["paths"].items():
        allowed = run(["curl", "-sgiX", "OPTIONS", "--noproxy", "127.0.0.1", api.hub.urls() + path]).stdout
        same(set(re.findall("GET|POST", allowed)), {method.upper() for method in methods})
    for name in ("find", "aggregate", "put", "update", "delete"):
        fields = api.refused("400 E_PARSE", name, unknown=1).split(" takes ")[1].split(", ")
        same(set(fields), set(api.spec["components"]["schemas"][name.title() + "Request"]["properties"]))


def every_route_answers_as_described(tools, directory):
    with Hub(tools, 1, directory) as hub:
        hub.start()
        api = Api(hub)
        check_manual(api)
        check_writes(api)
        check_limits(api)
        check_tokens(api)
        check_stores(api, directory)
        check_description(api)


def indexes_and_policies_travel_or_say_why_not(tools, directory):
    with Hub(tools, 1, directory) as hub:
        hub.start()
        api = Api(hub)
        api.ok("put", coll="c", doc={"_id": 1, "text": "green teas"})
        owner, member = new_laptop(hub, directory, "owner", "push,pull,admin"), new_laptop(hub, directory, "member")
        docs(owner, "index", "c", '{"text": "text"}', "--language", "english", "--name", "words")
        docs(owner, "index", "c", '{"mail": 1}', "--unique", "--sparse")
        docs(owner, "index", "c", '{"a": 1}', "--name", "disputed")
        docs(owner, "policy", "c", "--append-only", "on", "--expire-after", "1d", "--schema", '{"required": ["text"]}')
        docs(member, "index", "c", '{"b": 1}', "--name", "disputed")
        docs(member, "policy", "mine", "--append-only", "on")
        check('index "mail_1" of c is not synced: it is unique' in sync(owner), "no reason for the unique index")
        warnings = sync(member)
        check("the hub has a different one" in warnings and "lacks the permission admin" in warnings, warnings)
        check("green teas" in docs(member, "find", "c", '{"$text": {"$search": "tea"}}'), "the text index finds nothing")
        same(docs(member, "policy", "c"), docs(owner, "policy", "c"))
        api.refused("409 E_APPEND_ONLY", "delete", coll="c", filter={"_id": 1})
        api.refused("422 E_SCHEMA", "put", coll="c", doc={})
        api.ok("put", coll="c", doc={"_id": 2, "text": ""})
        found = api.ok("find", coll="c", filter={"_id": 2})["documents"][0]
        same(found["expires_at"] - found["updated_at"], 86400000)
        for name in ("words", "disputed"):
            docs(member, "index", "c", "--drop", "--name", name)
        sync(member)
        sync(owner)
        same(["words" in docs(owner, "inspect"), "disputed" in docs(member, "inspect"), "mail_1" in docs(member, "inspect")],
             [False, True, False])
        api.refused("400 E_INDEX", "catalog", **SCOPE, changes=[{"coll": "c", "index": "u", "spec": {"fields": {"u": 1}, "unique": True}}])
        api.refused("403 E_FORBIDDEN", "catalog", api.new_token(perms=["push", "pull"]), **SCOPE, changes=[{"coll": "c", "spec": {}}])
        api.refused("403 E_TENANT", "catalog", api.new_token(tenant="other"), **SCOPE)


def increment(api, number):
    """Tries one node after the other, and returns the new revision."""
    body = {"coll": "c", "filter": {"name": "hits"}, "update": INCREMENT, "upsert": True, "return_docs": True, "request_id": str(number)}
    nodes = iter(range(number, 10**9))
    return wait_until("an increment", lambda: api.call("/v1/update", body, node=next(nodes) % 3)[1].get("documents"), 60)[0]["rev"]


def writes_wait_for_the_upgrade_and_survive_the_leader(tools, directory):
    with Hub(tools, 3, directory) as hub:
        older = hub.nodes[2]
        older.command += ["--max-protocol-version", "3"]
        tools.client_flags = ["--token-file", hub.admin]
        tools.start_mixed(hub.nodes, older)
        tools.client_flags = []
        api = Api(hub)
        check("member" in api.refused("409 E_UPGRADE", "put", coll="c", doc={}), "the older member is not named")
        same(api.documents("c"), [])
        laptop = new_laptop(hub, directory, "laptop")
        docs(laptop, "index", "c", '{"a": 1}')
        check("E_UPGRADE" in sync(laptop), "no reason for the index")
        older.terminate()
        del older.command[-2:]
        older.start()
        with ThreadPoolExecutor(6) as pool:
            results = [pool.submit(increment, api, number) for number in range(120)]
            results[40].result()
            wait_until("a leader", hub.leader).kill()
            same(len({result.result() for result in results}), 120)
        alive = next(index for index, node in enumerate(hub.nodes) if node.alive())
        found = wait_until("a read", lambda: api.call("/v1/find", {"coll": "c", "filter": {}}, node=alive)[1].get("documents"))
        same([entry["doc"]["n"] for entry in found], [120])
        same(sync(laptop), "")


if __name__ == "__main__":
    main([every_route_answers_as_described, indexes_and_policies_travel_or_say_why_not,
          writes_wait_for_the_upgrade_and_survive_the_leader])
