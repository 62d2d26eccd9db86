#!/usr/bin/env python3
"""--keyspace and LOCKSTEP_KEYSPACE, the commands that work in every keyspace, and the list of settings."""

import json
from pathlib import Path

from partitions import running
from support import check, main, run, wait_until

KEYSPACES = ("main", "events", "partitions")


def settings(cluster):
    return {one["name"]: (one["value"], one["default"]) for one in json.loads(cluster.ok("admin", "config", "list", "-w", "json"))}


def check_settings(cluster):
    cluster.ok("admin", "config", "set", "partitions/history-seconds", "900")
    listed = settings(cluster)
    check(listed["partitions/history-seconds"] == (900, 600) and listed["keyspaces/events/port-offset"] == (2, None), listed)
    check(listed["partitions/split-bytes"] == (256 << 20, 256 << 20) and listed["partitions/replication-factor"][0] == 3, listed)
    for name, (value, _) in listed.items():
        cluster.ok("admin", "config", "set", name, str(value))
    check("DEFAULT" in cluster.ok("admin", "config", "list"), "no table")


def check_key_commands(cluster, keyspace):
    for line, expected in [
            ("range", ""), ("batch put a 0 put 2 z1 3 z2 4 a 1", None), ("range", "a 1 put 2 z1 3 z2 4"), ("range put z2", "put 2 z1 3"),
            ("range q", "z1 3 z2 4"), ("range --reverse --limit 1", "z2 4"), ("range --prefix z --keys-only", "z1 z2"),
            ("get a z1 --print-value-only", "1 2"), ("get b --from-key --count-only --limit 1", "3"), ("kv get a", "a 1"),
            ("delete --prefix z", None), ("range", "a 1 put 2"), ("kv put b 5", None), ("batch delete a put", None), ("range", "b 5"),
            ("del b", None), ("put k " + keyspace, None), ("range", "k " + keyspace)]:
        printed = cluster.ok(*line.split(), "--keyspace", keyspace)
        check(expected is None or printed.split() == expected.split(), f"{line} in {keyspace}: {printed!r}")
    cluster.refused("has no value", "batch", "put", "a", "1", "b", "--keyspace", keyspace, code=2)
    cluster.refused("key", "batch", "put", "a", "1", "", "2", "--keyspace", keyspace)
    check(cluster.ok("get", "a", "--keyspace", keyspace) == "", "half a batch")


def check_transaction(cluster):
    def session(keyspace):
        variables = {"LOCKSTEP_KEYSPACE": keyspace, "LOCKSTEP_ENDPOINTS": cluster.endpoints(), "LOCKSTEP_TXN": cluster.directory + "/txn"}
        return [run([cluster.tools.lockstep, *line.split()], env=variables)
                for line in ("put t A", "txn begin", "txn put t B", "txn commit", "get t")]
    chosen = session("partitions")
    check(chosen[-1].stdout == "t\nB\n" and not any(step.returncode or step.stderr for step in chosen), chosen)
    unset = session("")
    check(unset[-1].stdout == "t\nA\n" and not any(step.returncode for step in unset), unset)
    check(["LOCKSTEP_KEYSPACE" in step.stderr for step in unset] == [False, True, False, True, False], unset)
    check([step.returncode for step in session("main")] == [0, 2, 2, 2, 0], "a transaction left the chosen keyspace")


def check_refusals(cluster):
    for text, *words in [("leases", "put", "k", "v", "--lease", "1"), ("--rev", "get", "k", "--rev", "1"), ("--hex", "get", "k", "--hex"),
                         ("--prev-kv", "del", "k", "--prev-kv"), ("-w table", "kv", "put", "k", "v", "-w", "table"),
                         ("comparisons", "txn"), ("--keyspace main", "watch", "k"),
                         ("--keyspace main", "snapshot", "save", cluster.directory + "/snapshot")]:
        cluster.refused(text, *words, "--keyspace", "partitions", code=2, nodes=cluster.nodes[:1], stdin='value("k") = ""\n\ndel k\n\n\n')
    cluster.refused("--keyspace partitions", "ranges", "put", "k", "v", "--keyspace", "events", code=2)
    cluster.refused("partitions, main, events", "put", "k", "v", "--keyspace", "evnets")
    cluster.refused("has no port", "get", "k", "--keyspace", "system")
    cluster.refused("cannot look up", "get", "k", "--keyspace", "events", nodes=[cluster.spare], code=3)


def one_setting_chooses_the_keyspace(tools, directory):
    with running(tools, directory) as cluster:
        check(settings(cluster)["partitions/history-seconds"] == (600, 600), "no defaults without a system group")
        cluster.ok("admin", "keyspace", "create", "events", "--port-offset", "2")
        cluster.ok("admin", "partitions", "create", "--split-at", "m")
        wait_until("the keyspace's port", lambda: cluster.call("get", "k", offset=2, nodes=cluster.nodes[:1]).returncode == 0)
        for keyspace in KEYSPACES:
            check_key_commands(cluster, keyspace)
        check_transaction(cluster)
        check_refusals(cluster)
        direct = [cluster.ok("get", "k"), cluster.ok("get", "k", offset=2), cluster.ok("ranges", "get", "k")]
        check(direct == [f"k\n{keyspace}\n" for keyspace in KEYSPACES], direct)
        Path(directory, "config").write_text("keyspace: events\n")
        check(cluster.ok("get", "k", "--config", directory + "/config") == "k\nevents\n", "the file is ignored")
        check_settings(cluster)

        for line in ("user add root:secret", "user grant-role root root", "auth enable"):
            cluster.ok(*line.split(), "--keyspace", "partitions")
        cluster.refused("own port", "get", "k", "--keyspace", "events")
        cluster.refused("user name is empty", "admin", "config", "list")
        for keyspace in KEYSPACES:
            check(cluster.ok("get", "k", "--keyspace", keyspace, "--user", "root:secret") == f"k\n{keyspace}\n", keyspace)


if __name__ == "__main__":
    main([one_setting_chooses_the_keyspace])
