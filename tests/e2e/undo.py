#!/usr/bin/env python3
"""`lockstep undo` on real processes: times, watches, interruptions, a failover, limits and the audit log."""

import contextlib
import datetime
import json
import re
import signal
import subprocess
import time

from large_results import encode, must, prefix, put
from support import Cluster, check, main, run, wait_until


@contextlib.contextmanager
def serving(tools, directory, count=1, flags=()):
    with Cluster(tools.serve, count, directory, extra=flags) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        yield cluster


def lockstep(tools, cluster, *words, code=0):
    done = run([tools.lockstep, *map(str, words), "--endpoints", cluster.endpoints()])
    check(done.returncode == code, f"{words} exited with {done.returncode}: {done.stdout[-1000:]}{done.stderr}")
    return done.stdout + done.stderr


def now():
    time.sleep(0.02)
    moment = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=5, minutes=30))).isoformat()
    time.sleep(0.02)
    return moment


def values(node):
    return {one["key"]: one.get("value", "") for one in must(node, "kv/range", **prefix("k")).get("kvs", [])}


def fill(node, count, value="v"):
    for first in range(0, count, 100):
        must(node, "kv/txn", success=[put(f"k/{i:06}", f"{value}{i}") for i in range(first, min(count, first + 100))])
    return values(node)


def delete_all(node):
    return int(must(node, "kv/deleterange", **prefix("k"))["header"]["revision"])


def a_deleted_prefix_comes_back_and_later_edits_stay(tools, directory):
    with serving(tools, directory, flags=["--audit-log"]) as cluster:
        node = cluster.nodes[0]
        before = fill(node, 250)
        since = now()
        deleted = delete_all(node)
        must(node, "kv/deleterange", key=encode("nothing"))
        for key in ("k/000001", "k/new\x1b[2J"):
            must(node, "kv/put", key=encode(key), value=encode("later"))
        later = values(node)

        preview = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", since)
        check(values(node) == later, "a preview has written")
        check(preview.count("restore ") == 249 and f"--since {deleted} --yes" in preview and "\x1b" not in preview, preview[-900:])
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", since, "--yes")
        check(values(node) == before | later, "other keys after the undo")
        with subprocess.Popen([tools.lockstep, "watch", "k/000249", "--rev", str(deleted + 1), "--endpoints", node.client],
                              stdout=subprocess.PIPE, text=True) as watch:
            event = [watch.stdout.readline() for _ in range(3)]
            watch.kill()
        check(event == ["PUT\n", "k/000249\n", "v249\n"], event)
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", deleted, "--until", "now", "--yes")
        check(values(node) == before, "other keys after undoing all")

        with open(f"{directory}/{node.name}/audit.log") as log:
            lines = [json.loads(line) for line in log]
        check([line.get("revision") for line in lines if line["method"].endswith("DeleteRange")] == [str(deleted), None], lines[-9:])
        newest = must(node, "kv/range", key=encode("k"))["header"]["revision"]
        check(lines[-1]["revision"] == newest, lines[-1])

        for lease in (1, 2):
            must(node, "lease/grant", ID=lease, TTL=600)
        must(node, "kv/put", key=encode("leased"), lease=1)
        revoked = [must(node, "lease/revoke", ID=lease) for lease in (1, 2)]
        check([list(one) for one in revoked] == [["header"]] * 2, revoked)
        with open(f"{directory}/{node.name}/audit.log") as log:
            lines = [json.loads(line) for line in log]
        check([line.get("revision") for line in lines[-2:]] == [revoked[0]["header"]["revision"], None], lines[-2:])


def an_undo_resumes_after_a_kill_and_outlasts_a_failover(tools, directory):
    with serving(tools, directory, 3) as cluster:
        before = fill(cluster.nodes[0], 30000)
        command = [tools.lockstep, "undo", "--prefix", "k/", "--since", str(delete_all(cluster.nodes[0])), "--yes",
                   "--endpoints", cluster.endpoints()]
        leader = tools.leader(cluster.nodes)
        follower = next(node for node in cluster.nodes if node is not leader)

        def count():
            return int(must(follower, "kv/range", count_only=True, **prefix("k")).get("count", 0))
        for disturb in (lambda undo: undo.kill(), lambda undo: undo.send_signal(signal.SIGINT), lambda _: leader.kill()):
            restored = count()
            with subprocess.Popen(command, stdout=subprocess.DEVNULL) as undo:
                while count() == restored and undo.poll() is None:
                    pass
                disturb(undo)
                undo.wait(90)
        check(undo.returncode == 0 and values(follower) == before, "other keys after the undo")
        check(all(one["version"] == "1" for one in must(follower, "kv/range", **prefix("k"))["kvs"]), "a key was written twice")


def times_begin_with_the_upgrade_and_end_with_a_compaction(tools, directory):
    with serving(tools, directory, flags=["--max-protocol-version=8"]) as cluster:
        node = cluster.nodes[0]
        before = fill(node, 3)
        since = now()
        deleted = delete_all(node)
        check("upgrade finish" in lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", since, code=1), "no advice")
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", deleted, "--yes")
        check(values(node) == before, "a revision needs no time")
        node.terminate()
        node.command.remove("--max-protocol-version=8")
        node.start()
        tools.await_leader([node])
        lockstep(tools, cluster, "upgrade", "finish")
        fill(node, 3)
        since = now()
        deleted = delete_all(node)
        node.kill()
        node.start()
        tools.await_leader([node])
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", since, "--yes")
        check(values(node) == before, "other keys after the undo")
        lockstep(tools, cluster, "compaction", deleted)
        for moment in (since, deleted):
            refusal = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", moment, code=1)
            check(re.search(rf"compacted up to revision {deleted} \(\d{{4}}-", refusal), refusal)


def bad_moments_are_refused(tools, directory):
    with serving(tools, directory) as cluster:
        fill(cluster.nodes[0], 300)
        for flags, words in ((["--since", "2027-01-05 14:03"], "no time zone"), (["--since", "2027-01-05T14:03:00"], "no time zone"),
                             (["--since", "yesterday"], "is not a revision"), (["--since", "0"], "from 1 on"),
                             (["--since", "2200-01-01T00:00Z"], "future"), (["--since", "99"], "future"),
                             (["--since", "2", "--until", "1799169612"], "future"),
                             (["--since", "2", "--until", "2200-01-01 00:00 UTC"], "future"),
                             (["--since", "4", "--until", "2"], "before --since"), (["--since", "2", "--until", ""], "is not a revision")):
            refusal = lockstep(tools, cluster, "undo", "--prefix", "k/", *flags, "--yes", code=2)
            check(words in refusal, refusal)
        check("--prefix" in lockstep(tools, cluster, "undo", "k/", "--since", "1h"), "no hint at a forgotten --prefix")


def a_rough_time_brings_back_no_outdated_value(tools, directory):
    with serving(tools, directory) as cluster:
        node = cluster.nodes[0]
        fill(node, 2)
        since = now()
        for key in ("k/000001", "k/new"):
            must(node, "kv/put", key=encode(key), value=encode("rotated"))
        before = values(node)
        deleted = delete_all(node)
        second = now()[:19] + "+05:30"
        output = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", since, "--yes")
        check(list(values(node)) == [encode("k/000000")] and output.count("skip  ") == 2 and f"--since {deleted} " in output, output)
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", deleted, "--until", second, "--yes")
        check(values(node) == before, "other keys after the undo")


def an_object_that_kubernetes_was_deleting_stays_deleted(tools, directory):
    def field(number, data):
        return bytes([number << 3 | 2, len(data)]) + data

    def objects(is_marked):
        metadata = field(1, b"shop") + (field(9, b"\x08\x01") if is_marked else b"")
        custom = {"apiVersion": "a/v1", "metadata": {"deletionTimestamp": "2027-01-05T14:03:07Z" if is_marked else None}}
        return [put("k/namespace", b"k8s\0" + field(1, b"") + field(2, field(1, metadata))), put("k/custom", json.dumps(custom))]
    with serving(tools, directory) as cluster:
        node = cluster.nodes[0]
        must(node, "kv/txn", success=objects(False))
        before = values(node)
        marked = must(node, "kv/txn", success=objects(True))["header"]["revision"]
        must(node, "kv/txn", success=objects(True))
        deleted = delete_all(node)
        output = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", "1m")
        check(f"revision {marked} (" in output, output)
        output = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", deleted, "--yes")
        check(not values(node) and output.count("had marked it") == 2, output)
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", marked, "--until", deleted, "--yes")
        check(values(node) == before, "other keys after the undo")
        must(node, "kv/txn", success=objects(True))
        lockstep(tools, cluster, "undo", "k/custom", "--since", delete_all(node), "--yes")
        check(list(values(node)) == [encode("k/custom")], "a key that is named alone is not restored")


def owners_come_back_before_the_keys_that_were_created_after_them(tools, directory):
    with serving(tools, directory) as cluster:
        node = cluster.nodes[0]
        must(node, "kv/put", key=encode("k/owner"), value="")
        fill(node, 250)
        lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", delete_all(node), "--yes")
        revisions = [int(one["mod_revision"]) for one in must(node, "kv/range", **prefix("k"))["kvs"]]
        check(revisions[-1] == min(revisions) < max(revisions), revisions)


def deletions_count_against_the_quota(tools, directory):
    with serving(tools, directory, flags=["--quota-backend-bytes=1000000"]) as cluster:
        before = fill(cluster.nodes[0], 5000)
        refusal = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", 2, "--until", "now", "--yes", code=1)
        check("--quota-backend-bytes" in refusal and values(cluster.nodes[0]) == before, refusal[-500:])


def lower_limits_make_smaller_transactions(tools, directory):
    with serving(tools, directory, flags=["--max-txn-ops=8", "--max-request-bytes=4096"]) as cluster:
        node = cluster.nodes[0]
        for i in range(40):
            must(node, "kv/put", key=encode(f"k/{i}"), value=encode("v" * (4085 if i == 7 else 900)))
        before = values(node)
        output = lockstep(tools, cluster, "undo", "--prefix", "k/", "--since", delete_all(node), "--yes", code=1)
        check(re.search(r'skip +"k/7" .*--max-request-bytes', output), output)
        del before[encode("k/7")]
        check(values(node) == before, "other keys after the undo")


def the_partitions_are_undone_too(tools, directory):
    with serving(tools, directory) as cluster:
        def partitions(*words):
            return lockstep(tools, cluster, *words, "--keyspace", "partitions")
        wait_until("the partitions", lambda: run([tools.lockstep, "put", "k/a", "1", "--keyspace", "partitions",
                                                  "--endpoints", cluster.endpoints()]).returncode == 0)
        partitions("put", "k/b", "2")
        since = now()
        partitions("delete", "--prefix", "k/")
        partitions("put", "k/b", "later")
        partitions("undo", "--prefix", "k/", "--since", since, "--yes")
        check(partitions("range", "--prefix", "k/").split() == ["k/a", "1", "k/b", "later"], "other keys after the undo")


if __name__ == "__main__":
    main([a_deleted_prefix_comes_back_and_later_edits_stay, an_undo_resumes_after_a_kill_and_outlasts_a_failover,
          times_begin_with_the_upgrade_and_end_with_a_compaction, bad_moments_are_refused,
          a_rough_time_brings_back_no_outdated_value, deletions_count_against_the_quota,
          an_object_that_kubernetes_was_deleting_stays_deleted, lower_limits_make_smaller_transactions, the_partitions_are_undone_too,
          owners_come_back_before_the_keys_that_were_created_after_them])
