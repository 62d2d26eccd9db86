"""A live sync outlives its first token, and erases the store with its user. many_users.py runs this."""

import json
import sys
import time
import urllib.request

from lockstep_docs import Store, UserErasedError, namespace_of

hub, admin, *tokens = sys.argv[1:]
scope = {"tenant": "acme", "ns": namespace_of("ann@example.com")}
lasting = tokens[-1]


def post(path, token, **body):
    request = urllib.request.Request(hub + path, json.dumps(body).encode(), {"Authorization": "Bearer " + token, "X-Docs-Protocol": "1"})
    return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))


def until(condition):
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline, store.sync_status()
        time.sleep(0.05)


with Store("live") as store:
    store.sync(hub, lambda: tokens.pop(0), live=True, **scope)
    time.sleep(3.5)
    post("/v1/put", lasting, coll="notes", doc={"_id": 1})
    until(lambda: store.notes.find_one())
    assert not tokens
    with Store("offline") as late:
        # The function fails until the list has a token.
        late.sync(hub, tokens.pop, live=True, **scope)
        tokens.append(lasting)
        until(lambda: late.notes.find_one())
    with Store("widened") as widened:
        asked = []

        def get_token():
            asked.append(None)
            return [None, "refused"][len(asked) - 1] if len(asked) < 3 else lasting
        widened.sync(hub, get_token, live=True, filter={"_id": 0}, **scope)
        widened.sync(hub, lasting, filter={}, **scope)
        until(lambda: len(asked) >= 3 and widened.sync_status()["caughtUp"])
        assert widened.notes.find_one(), "a renewal brings back the old filter"
    post("/v1/users/erase", admin, tenant="acme", subject="ann@example.com")
    until(lambda: store.sync_status().get("lastFailure", {}).get("code") == "E_ERASED" and not store.notes.find_one())
    store.stop_sync()
    try:
        store.sync(hub, lambda: tokens.pop(0), **scope)
        sys.exit("an erased store syncs")
    except UserErasedError:
        assert not store.sync_status()["running"]
