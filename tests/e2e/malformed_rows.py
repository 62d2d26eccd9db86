#!/usr/bin/env python3
"""A member whose Apply reads a malformed row keeps running, and fetches the state of a peer."""

import ctypes
import ctypes.util
import os
import sys

import ledger
from support import Cluster, check, main, run, wait_until

ROCKSDB = ctypes.util.find_library("rocksdb")
COLUMNS = (b"default", b"primary", b"history", b"index")
MAIN_GROUP = (1).to_bytes(8, "big")


def rocksdb(function, *arguments):
    call = getattr(ctypes.CDLL(ROCKSDB), "rocksdb_" + function)
    call.restype = ctypes.c_void_p
    return ctypes.c_void_p(call(*arguments))


def plant_row(node, column, key):
    """Stops the node, and leaves a malformed value with a valid checksum in RocksDB's write-ahead log."""
    node.terminate()
    options, error, count = rocksdb("options_create"), ctypes.c_char_p(), len(COLUMNS)
    rocksdb("options_set_disable_auto_compactions", options, 1)
    pointers = ctypes.c_void_p * count
    handles = pointers()
    store = rocksdb("open_column_families", options, os.path.join(node.data_dir, "shard-0", "state").encode(), count,
                    (ctypes.c_char_p * count)(*COLUMNS), pointers(*[options] * count), handles, ctypes.byref(error))
    check(not error.value, error.value)
    key = MAIN_GROUP + key
    rocksdb("put_cf", store, rocksdb("writeoptions_create"), ctypes.c_void_p(handles[COLUMNS.index(column)]),
            key, ctypes.c_size_t(len(key)), b"\xff", ctypes.c_size_t(1), ctypes.byref(error))
    check(not error.value, error.value)
    for handle in handles:
        rocksdb("column_family_handle_destroy", ctypes.c_void_p(handle))
    rocksdb("close", store)


def await_giving_up(nodes):
    wait_until("they give up their state", lambda: all("replica.state_malformed" in node.log() for node in nodes), 60)


def await_value(tools, node, value):
    get = [tools.lockstep, "kv", "get", "a", "--print-value-only", "--endpoints", node.client]
    wait_until(node.name + " has the value", lambda: run(get).stdout.strip() == value, 60)


def one_good_member_repairs_the_leader_and_a_follower(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        good, *bad = cluster.nodes
        cluster.start()
        tools.await_leader(cluster.nodes)
        check(tools.put(good, "a", "1").returncode == 0, "the first put failed")
        for node in cluster.nodes:
            await_value(tools, node, "1")
        good.terminate()
        for node in bad:
            plant_row(node, b"primary", b"ka")
            node.start()
        tools.await_leader(bad)
        check(tools.put(bad[0], "a", "2").returncode != 0, "a put has read the malformed row and succeeded")
        await_giving_up(bad)
        report = run([tools.lockstep, "doctor", "--endpoints", cluster.endpoints()]).stdout
        check(report.count("[state_missing]") == 2, report)
        good.start()
        for node in bad:
            await_value(tools, node, "2")
        good.kill()
        for node in bad:
            node.kill()
            node.start()
        tools.await_leader(bad)
        check(tools.put(bad[0], "a", "3").returncode == 0, "the repair has not survived a restart")


def a_typed_service_replaces_the_clock_of_its_timers(tools, directory):
    with ledger.cluster(tools, directory) as cluster:
        good, _, bad = cluster.nodes
        ledger.start(cluster.nodes)
        ledger.open_accounts(bad)
        plant_row(bad, b"index", b"e")
        ledger.start([bad])
        ledger.must(good, "Schedule", source=1, to=2, amount=100, delay_ms=1)
        await_giving_up([bad])
        wait_until("it has the transfer", lambda: int(ledger.call(bad, "Get", id=2).get("balance", 0)) == 10100, 60)


if __name__ == "__main__":
    if not ROCKSDB:
        print("skipped: RocksDB's shared library is not installed")
        sys.exit(77)
    main([one_good_member_repairs_the_leader_and_a_follower, a_typed_service_replaces_the_clock_of_its_timers])
