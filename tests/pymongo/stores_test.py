"""drop, failed indexes and bulk writes where MongoDB has no answer: with sync, a second process, history and large inputs.

  stores_test.py BUILD

lockstep_docs and the modules of tests/e2e must be importable.
"""

import pickle
import subprocess
import sys
import types
from datetime import datetime
from pathlib import Path
from unittest import mock

from lockstep_docs import DuplicateKeyError, InsertOne, Store, UpdateOne

from docs_sync import Hub
from outcome import error_of
from support import check, main


def same(actual, expected):
    check(actual == expected, f"expected {expected}, got {actual}")


def drop_reaches_other_stores(tools, directory):
    with Hub(tools, 1, directory) as hub, Store(directory + "/a") as a, Store(directory + "/b") as b:
        hub.start()
        token = Path(hub.token("token")).read_text().splitlines()[0]

        def sync():
            for store in a, b, a:
                store.sync(hub.urls(), token, tenant="acme")

        a.c.insert_many([{"n": 1}, {"n": 1}])
        same(error_of(lambda: a.c.create_index("n", unique=True)).code, "E_UNIQUE")
        a.c.create_index("n")
        sync()
        same((b.c.count_documents({}), list(b.c.index_information())), (2, ["_id_", "n_1"]))
        a.c.drop()
        sync()
        same((a.list_collection_names(), b.c.count_documents({}), b.c.list_indexes()), ([], 0, []))
        b.c.insert_one({"_id": "unseen"})
        a.c.drop()
        sync()
        same((a.list_collections(), a.c.distinct("_id")), ([{"name": "c", "type": "collection", "policy": {}}], ["unseen"]))


def a_guest_does_the_same(tools, directory):
    program = "import sys, lockstep_docs; store = lockstep_docs.Store(sys.argv[1]); print(flush=True); sys.stdin.read()"
    with subprocess.Popen([sys.executable, "-c", program, directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as host:
        host.stdout.readline()
        with Store(directory) as store:
            same(store.status()["host"], False)
            same(store.c.bulk_write([InsertOne({"_id": 1}), UpdateOne({"_id": 2}, [{"$set": {"m": 1}}], True)]).upserted_ids, {1: 2})
            same(error_of(lambda: store.c.create_index("n", unique=True)).code, "E_UNIQUE")
            same(store.c.list_indexes(), [])
            store.c.update_many({}, [{"$set": {"n": "$_id"}}])
            store.c.create_index("n", unique=True)
            store.c.drop()
            host.kill()
    with Store(directory) as store:
        same(store.list_collection_names(), [])


def drop_keeps_snapshots_and_respects_policies(tools, directory):
    with Store(directory) as store:
        store.c.insert_many({"_id": n} for n in range(2000))
        store.create_snapshot("before")
        store.c.create_index("at", expireAfterSeconds=1)
        store.c.insert_one({"at": datetime(2000, 1, 1)})
        store.c.set_policy(append_only=True)
        same((error_of(store.c.drop).code, len(store.c.list_indexes())), ("E_APPEND_ONLY", 1))
        store.c.set_policy(schema={"required": ["x"]})
        store.c.drop()
        store.c.insert_one({"_id": 0})
        same((store.c.count_documents({}), len(store.c.find(snapshot="before").to_list())), (1, 2000))


def large_writes_span_batches(tools, directory):
    with Store(directory) as store:
        requests = [InsertOne({"_id": n % 10_001}) for n in range(10_002)] + [UpdateOne({"_id": "x"}, {"$set": {"a": 1}}, True)]
        details = error_of(lambda: store.c.bulk_write(requests, ordered=False)).details
        same((details["nInserted"], details["index"], details["upserted"]), (10_001, 10_001, [{"index": 10_002, "_id": "x"}]))
        store.c.aggregate([{"$limit": 2001}, {"$merge": "d"}])
        same(error_of(lambda: store.c.aggregate([{"$out": "d"}], memory_bytes_max=1000)).code, "E_QUERY_LIMIT")
        same(store.d.count_documents({}), 2001)


def errors_are_also_those_of_an_imported_pymongo(tools, directory):
    theirs = type("DuplicateKeyError", (Exception,), {"code": property(lambda error: 11000)})
    with Store(directory) as store, mock.patch.dict(sys.modules, {"pymongo.errors": types.SimpleNamespace(DuplicateKeyError=theirs)}):
        store.c.insert_one({"_id": 1})
        error = pickle.loads(pickle.dumps(error_of(lambda: store.c.insert_one({"_id": 1}))))
        same((isinstance(error, theirs), isinstance(error, DuplicateKeyError), error.code), (True, True, "E_DUPLICATE_ID"))


if __name__ == "__main__":
    main([drop_reaches_other_stores, a_guest_does_the_same, drop_keeps_snapshots_and_respects_policies, large_writes_span_batches,
          errors_are_also_those_of_an_imported_pymongo])
