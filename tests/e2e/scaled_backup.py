#!/usr/bin/env python3
"""Backup and recovery when partitions split, and each is on one of three members."""

import os
import pathlib
import re
import shutil
from typing import Any

from backup import backup, below, contents, member_flags
from support import Cluster, check, main, run, wait_until

KEYS = ["%s-key%02d" % (prefix, i) for prefix in "ahpw" for i in range(16)]


def must(tools: Any, node: Any, *words: str) -> str:
    done = run([tools.lockstep, *words, "--endpoints", node.client])
    check(done.returncode == 0, "%s: %s" % (words[:4], done.stderr))
    return str(done.stdout)


def restored_keys(tools: Any, directory: str, *words: str, says: str = "") -> list[str]:
    with Cluster(tools.serve, 1, directory) as new:
        node = new.nodes[0]
        backup(tools, "restore", *words, *member_flags(node), says=says)
        new.start()
        tools.await_leader(new.nodes)
        keys = re.findall(r"\w-key\d\d", must(tools, node, "ranges", "scan"))
        must(tools, node, "ranges", "batch", *[word for key in KEYS for word in ("put", key, "new")])
        return keys


def is_spread(tools: Any, node: Any) -> bool:
    rows = must(tools, node, "admin", "meta", "list")
    holders = re.findall(r'"replicas":\["(\w+)"\],"serving":\["\1"\],"leaving":\[\],"all_leaving":false', rows)
    return len(holders) == rows.count("_/partitions/") > 4 and len(set(holders)) > 1 and "_/transfers/" not in rows


def no_member_has_all_partitions(tools: Any, directory: str) -> None:
    online = directory + "/online"
    with Cluster(tools.serve, 3, below(directory, "old")) as old:
        old.set_shards(2)
        old.start()
        tools.await_leader(old.nodes)
        first = old.nodes[0]
        must(tools, first, "admin", "partitions", "create", "--split-at", "g,n,t")
        must(tools, first, "ranges", "batch", *[word for key in KEYS for word in ("put", key, "v" * 8000)])
        for name, value in ("replication-factor", "1"), ("split-bytes", "100000"), ("rebalance", "0"):
            must(tools, first, "admin", "config", "set", "partitions/" + name, value)

        def backs_up_until_spread() -> bool:
            logs = "".join(log.read_text() for log in pathlib.Path(directory, "old").glob("*.log"))
            is_done = logs.count("replica.discarded") >= 8 and is_spread(tools, first)
            backup(tools, "create", online, "--endpoints", first.client)
            return is_done

        wait_until("the partitions have split and moved", backs_up_until_spread, timeout=60)
        must(tools, first, "ranges", "put", "z-key99", "after the online backup")
        for node in old.nodes:
            node.terminate()
    bounds = sorted(re.findall(r"partition \[(.*), (.*)\)", backup(tools, "verify", online)))
    check(len({begin for begin, _ in bounds}) > 4, "the listing lacks the splits: %s" % bounds)
    check(restored_keys(tools, below(directory, "a"), online) == KEYS, "the online backup lacks keys")

    files = [directory + "/" + node.name for node in old.nodes]
    for node, path in zip(old.nodes, files):
        inspected = run([tools.lockstep, "inspect", node.data_dir])
        check(inspected.returncode == 0, "a dormant replica counts as corrupt: " + inspected.stdout + inspected.stderr)
        backup(tools, "create", path, "--data-dir", node.data_dir, says="back up every survivor")
    before = contents(first.data_dir + "/shard-0")
    forced = run([*first.command, "--force-new-cluster"])
    check(forced.returncode == 1 and re.search(r"ranges are missing: .* on n[23]", forced.stderr), forced.stderr)
    check(contents(first.data_dir + "/shard-0") == before, "the refusal has changed the directory")
    shutil.rmtree(first.data_dir)
    for some in [files[0]], [files[0], online]:
        backup(tools, "restore", *some, *member_flags(first), code=1, says="--allow-missing-ranges")
        check(not os.path.exists(first.data_dir), "a refused restore left a directory")

    check(restored_keys(tools, below(directory, "b"), *files) == KEYS + ["z-key99"], "the combined backups lack keys")
    rest = restored_keys(tools, below(directory, "c"), files[0], "--allow-missing-ranges", says="may be partial")
    check(set(rest) < set(KEYS + ["z-key99"]), rest)
    filled = restored_keys(tools, below(directory, "d"), files[0], online, "--allow-missing-ranges", says="outdated copy")
    check(set(filled) == set(KEYS + rest), "the online backup does not fill the lost ranges")


if __name__ == "__main__":
    main([no_member_has_all_partitions])
