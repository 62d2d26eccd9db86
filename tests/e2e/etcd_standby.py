#!/usr/bin/python3
"""Standbys of a real etcd: what they copy, the switch and its fence, and what must be refused."""

import contextlib
import json
import os
import random
import shutil
import signal
import time

from any_service import expect, page
from large_results import encode, must, prefix, put
from log_archive import repeating
from real_etcd import with_etcd
from standby import await_current, await_stale, promote, region, standby_command, try_call
from support import Cluster, check, main, run, wait_until
from tls import authority, issue, secured, use_certificate


def urls_of(cluster, scheme="http"):
    return ",".join(f"{scheme}://{node.client}" for node in cluster.nodes)


def etcdctl(tools, node, *words):
    return run([tools.etcdctl, "--endpoints", node.client, *words])


def must_etcdctl(tools, node, *words):
    done = etcdctl(tools, node, *words)
    check(done.returncode == 0, f"etcdctl {' '.join(words)}: {done.stderr}")
    return done.stdout


def start_etcd(cluster):
    cluster.start()
    wait_until("etcd", lambda: all("header" in try_call(node, "kv/range", key=encode("k")) for node in cluster.nodes), 30)


@contextlib.contextmanager
def etcd_and_standby(tools, directory, sources=1, members=1, flags=(), etcd_flags=()):
    """Only etcd is started."""
    tools.client_flags = []
    with region([tools.etcd], sources, directory, "etcd", ["--bcrypt-cost=4", *etcd_flags]) as etcd:
        start_etcd(etcd)
        with region(tools.serve, members, directory, "standby", ["--standby-of", urls_of(etcd), *flags]) as standby:
            yield etcd, standby


def write(node, key, value="v", **more):
    return int(must(node, "kv/put", key=encode(key), value=encode(value), **more)["header"]["revision"])


def keys_of(node, **more):
    return must(node, "kv/range", key=encode("\0"), range_end=encode("\0"), **more).get("kvs", [])


def report(tools, node):
    return (json.loads(run(standby_command(tools, [node], "status", "-w", "json")).stdout) or [{}])[0]


def leases_of(node):
    ids = [one["ID"] for one in must(node, "lease/leases").get("leases", [])]
    return {one: must(node, "lease/timetolive", ID=one)["grantedTTL"] for one in ids}


@with_etcd
def a_switch_under_load_keeps_revisions_and_leases(tools, directory):
    with etcd_and_standby(tools, directory, sources=3, members=3) as (etcd, standby):
        source, acknowledged, numbers = etcd.nodes[0], {}, iter(range(10**9))

        def write_anywhere():
            key = encode("w/%d" % next(numbers))
            answer = try_call(random.choice(etcd.nodes + standby.nodes), "kv/put", key=key, value=encode("v"))
            if "header" in answer:
                acknowledged[key] = answer["header"]["revision"]
            time.sleep(0.01)

        def change_and_compact():
            must(source, "kv/txn", success=[put("t/%d" % number, "v") for number in (3, 1, 2)])
            deleted = must(source, "kv/deleterange", key=encode("t/1"))["header"]["revision"]
            wait_until("the deletion", lambda: not standby.nodes[0].alive() or not try_call(
                standby.nodes[0], "kv/range", key=encode("t/1"), serializable=True, revision=deleted).get("error"))
            must(source, "kv/compaction", revision=deleted)

        change_and_compact()
        held, idle = (must(source, "lease/grant", TTL=ttl)["ID"] for ttl in (4, 700))
        write(source, "lock", lease=held)
        with repeating(write_anywhere), repeating(lambda: (try_call(source, "lease/keepalive", ID=held), time.sleep(0.5)), 1):
            standby.start()
            await_current(tools, standby.nodes)
            check("standby of etcd" in try_call(standby.nodes[0], "kv/range", key=encode("lock"))["error"], "a linearizable read")
            change_and_compact()
            tools.leader(standby.nodes).kill()
            next(node for node in standby.nodes if not node.alive()).start()
            before = write(source, "k", "before")
            wait_until("equal hashes", lambda: report(tools, standby.nodes[1]).get("hash_revision", 0) >= before, 40)
            check("lockstep_standby_hash_revision" in page(standby.nodes[1], "/metrics"), "the metric")
            await_current(tools, standby.nodes)
            write(source, "k", "after")
            said = promote(tools, urls_of(etcd), standby.nodes)
            check("has every write" in said and "etcdctl alarm disarm" in said, said)
            check(must(standby.nodes[0], "kv/range", key=encode("lock"))["kvs"], "a lease has ended early")
            check(leases_of(standby.nodes[0]) == {held: "4", idle: "700"}, "the leases")
            time.sleep(0.5)

        last = must(source, "kv/range", key=encode("k"))["header"]["revision"]
        for revision in last, before:
            check(keys_of(standby.nodes[2], revision=revision) == keys_of(source, revision=revision), f"the keys of revision {revision}")
        found = {one["key"]: one["mod_revision"] for one in keys_of(standby.nodes[1])}
        check(all(found.get(key) == revision for key, revision in acknowledged.items()), "an acknowledged write is lost")
        check(len(set(acknowledged.values())) == len(acknowledged), "both clusters have used one revision")
        check(max(map(int, acknowledged.values())) > int(last), "the standby has taken no write")
        wait_until("the lease's end", lambda: not must(standby.nodes[0], "kv/range", key=encode("lock")).get("kvs"))

        for node in etcd.nodes[0], *standby.nodes:
            node.kill()
            node.start()
        tools.await_leader(standby.nodes)
        write(standby.nodes[0], "k")
        wait_until("etcd's restart", lambda: "header" in try_call(source, "kv/range", key=encode("k")))
        for path, body in (("kv/put", {"key": encode("k")}), ("kv/deleterange", {"key": encode("k")}), ("lease/revoke", {"ID": idle}),
                           ("kv/txn", {"success": [put("k")]}), ("kv/compaction", {"revision": last}), ("lease/grant", {"TTL": 9})):
            answer = try_call(source, path, **body)
            check("corrupt cluster" in answer.get("message", ""), f"the fence lets through {path}: {answer}")
        check("has every write" in promote(tools, urls_of(etcd), standby.nodes), "a repeated promotion")
        promote(tools, urls_of(etcd), standby.nodes, "--cancel", code=1, error="promoted already")
        must_etcdctl(tools, source, "alarm", "disarm")
        write(source, "k")


@with_etcd
def users_are_etcds_up_to_the_last_moment(tools, directory):
    with etcd_and_standby(tools, directory, flags=["--standby-user", "root:wrong"]) as (etcd, standby):
        source, member, root = etcd.nodes[0], standby.nodes[0], "--user=root:secret"
        write(source, "app/k", "mine")
        write(source, "other")
        for words in ("user add root:secret", "role add root", "user grant-role root root", "user add ann:old", "role add app",
                      "role grant-permission app read --prefix app/", "user grant-role ann app", "auth enable"):
            must_etcdctl(tools, source, *words.split())
        member.start()
        wait_until("the refusal", lambda: "refuses the standby's user" in report(tools, member).get("problem", ""))
        check("--standby-user" in member.log() and "wrong" not in member.log(), member.log()[-1000:])
        member.kill()
        member.command[-1] = "root:secret"
        member.start()
        await_current(tools, [member])
        check("mine" in must_etcdctl(tools, member, "--user=ann:old", "get", "app/k", "--consistency=s"), "a stale read")
        check("user name is empty" in etcdctl(tools, member, "get", "app/k", "--consistency=s").stderr, "a read without a login")
        promote(tools, urls_of(etcd), [member], "--user=ann:old", code=1, error="permission denied")
        must_etcdctl(tools, source, root, "user", "add", "bob:first")
        check(run([tools.etcdctl, "--endpoints", source.client, root, "user", "passwd", "ann", "--interactive=false"],
                  stdin="new\n").returncode == 0, "the new password")
        promote(tools, urls_of(etcd), [member], root)
        check("authentication failed" in etcdctl(tools, member, "--user=ann:old", "get", "app/k").stderr, "the old password")
        check("mine" in must_etcdctl(tools, member, "--user=ann:new", "get", "app/k"), "the new password")
        check("permission denied" in etcdctl(tools, member, "--user=ann:new", "get", "other").stderr, "a permission")
        check(must_etcdctl(tools, member, root, "user", "list").split() == ["ann", "bob", "root"], "the users")


@with_etcd
def large_revisions_pass_and_compactions_keep_it_small(tools, directory):
    quota = "--quota-backend-bytes=%d" % (32 << 20)
    with etcd_and_standby(tools, directory, flags=[quota], etcd_flags=["--max-request-bytes=5000000"]) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        standby.start()
        await_current(tools, [member])
        lease = must(source, "lease/grant", TTL=600)["ID"]
        for batch in range(160):
            must(source, "kv/txn", success=[put("many/%0100d" % (128 * batch + number), lease=lease) for number in range(128)])
        must(source, "lease/revoke", ID=lease)
        for _ in range(40):
            value = os.urandom(1_000_000).hex()
            revision = write(source, "large", value)
            await_stale(member, "large", value)
            must(source, "kv/compaction", revision=revision, physical=True)
        wait_until("equal hashes", lambda: report(tools, member)["hash_revision"] == revision, 40)
        promote(tools, urls_of(etcd), [member])
        check(not must(member, "kv/range", **prefix("many")).get("kvs"), "the lease's keys")
        check("compacted" in try_call(member, "kv/range", key=encode("large"), revision=revision - 1)["error"], "the compaction")
        write(member, "k")


def check_stopped(tools, etcd, member, cause):
    wait_until("the stop", lambda: report(tools, member).get("phase") == "stopped", 40)
    promote(tools, urls_of(etcd), [member], code=1, error=cause)
    write(etcd.nodes[0], "unfenced")
    await_stale(member, "k", "kept")


@with_etcd
def a_restored_etcd_leaves_the_copy_alone(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        write(source, "k", "old")
        source.terminate()
        shutil.copytree(source.data_dir, source.data_dir + ".old")
        start_etcd(etcd)
        standby.start()
        last = write(source, "k", "kept")
        await_current(tools, [member])
        promote(tools, urls_of(etcd), [member], "--force", code=1, error="etcd has answered")
        promote(tools, "http://127.0.0.1:1", [member], code=1, error="does not follow that URL")
        # The restored etcd has passed the standby's revision before that looks again.
        member.kill()
        source.kill()
        shutil.rmtree(source.data_dir)
        os.rename(source.data_dir + ".old", source.data_dir)
        start_etcd(etcd)
        for _ in range(3):
            write(source, "k", "another history")
        member.start()
        check_stopped(tools, etcd, member, f"hashes differ at revision {last}")
        source.kill()
        promote(tools, urls_of(etcd), [member], "--force", code=1, error="etcd has answered")
        time.sleep(11)
        check("not fenced" in promote(tools, urls_of(etcd), [member], "--force"), "the forced promotion")
        check(write(member, "next") > 10**9 and tools.get(member, "k") == "kept", "the copy after it")


@with_etcd
def a_restore_before_a_compaction_is_noticed(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        source.terminate()
        shutil.copytree(source.data_dir, source.data_dir + ".old")
        start_etcd(etcd)
        must(source, "kv/compaction", revision=write(source, "k", "kept"))
        standby.start()
        await_current(tools, [member])
        member.kill()
        source.kill()
        shutil.rmtree(source.data_dir)
        os.rename(source.data_dir + ".old", source.data_dir)
        start_etcd(etcd)
        for _ in range(3):
            write(source, "k", "another history")
        member.start()
        check_stopped(tools, etcd, member, "so it was restored")


@with_etcd
def backlogs_of_small_and_large_changes_pass(tools, directory):
    with etcd_and_standby(tools, directory, flags=["--memory-limit=512MiB"]) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        standby.start()
        await_current(tools, [member])
        # The first would take etcd minutes in fragments, and the second is too large without them.
        for keys, value, rounds in (128, "", 700), (1, "v" * 1_000_000, 40):
            member.kill()
            for batch in range(rounds):
                must(source, "kv/txn", success=[put("%d" % (keys * batch + number), value) for number in range(keys)])
            write(source, "last", str(keys))
            member.start()
            await_stale(member, "last", str(keys))


def put_long_keys(source):
    """Deleting them at once needs more than half of 256 MiB."""
    for batch in range(110):
        must(source, "kv/txn", success=[put("many/%02000d" % (128 * batch + number), "") for number in range(128)])


@with_etcd
def a_revision_beyond_the_memory_limit_waits_for_a_higher_one(tools, directory):
    with etcd_and_standby(tools, directory, flags=["--memory-limit=256MiB"]) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        put_long_keys(source)
        standby.start()
        await_current(tools, [member])
        write(source, "k", "before")
        must(source, "kv/deleterange", **prefix("many"))
        write(source, "k", "after")
        wait_until("the refusal", lambda: "--memory-limit" in report(tools, member)["problem"], 60)
        await_stale(member, "k", "before")
        said = run([tools.lockstep, "doctor", "--endpoints", member.client]).stdout
        check("critical [standby_stalled]" in said and "Restart all members with a higher limit" in said, said)
        promote(tools, urls_of(etcd), [member], code=1, error="not current")
        check(member.resident_bytes("VmHWM") < 256 << 20, "the standby has exceeded its memory limit")
        member.kill()
        member.command[-1] = "--memory-limit=512MiB"
        member.start()
        await_stale(member, "k", "after")
        await_current(tools, [member])


@with_etcd
def a_large_revision_in_the_snapshot_needs_no_memory(tools, directory):
    with etcd_and_standby(tools, directory, flags=["--memory-limit=256MiB"]) as (etcd, standby):
        source = etcd.nodes[0]
        put_long_keys(source)
        must(source, "kv/deleterange", **prefix("many"))
        standby.start()
        await_current(tools, standby.nodes)
        write(source, "k", "after")
        await_stale(standby.nodes[0], "k", "after")


@with_etcd
def a_key_that_is_deleted_and_put_at_once_stops_nothing(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        source, member, zero = etcd.nodes[0], standby.nodes[0], encode("\0")
        write(source, "k")
        must(source, "kv/compaction", revision=write(source, "other"), physical=True)
        standby.start()
        await_current(tools, [member])
        both = must(source, "kv/txn", success=[{"request_delete_range": {"key": zero, "range_end": zero}}, put("k")])
        wait_until("equal hashes", lambda: report(tools, member)["hash_revision"] == int(both["header"]["revision"]), 30)


@with_etcd
def a_standby_that_is_only_behind_cannot_be_forced(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        member = standby.nodes[0]
        standby.start()
        await_current(tools, [member])
        member.kill()
        write(etcd.nodes[0], "k")
        time.sleep(11)
        member.start()
        tools.await_leader([member])
        promote(tools, urls_of(etcd), [member], "--force", code=1, error="etcd has answered")


@with_etcd
def only_one_standby_takes_over_from_a_full_etcd(tools, directory):
    with etcd_and_standby(tools, directory, etcd_flags=["--quota-backend-bytes=1000000"]) as (etcd, first), \
            region(tools.serve, 1, directory, "second", ["--standby-of", urls_of(etcd)]) as second:
        source = etcd.nodes[0]
        write(source, "k")
        for standby in first, second:
            standby.start()
            await_current(tools, standby.nodes)
        promote(tools, urls_of(etcd), first.nodes)
        promote(tools, urls_of(etcd), second.nodes, code=1, error="another standby has taken over")
        wait_until("the problem", lambda: "another standby" in report(tools, second.nodes[0])["problem"])
        # This put makes etcd raise NOSPACE, under which it would allow deletions.
        check("header" not in try_call(source, "kv/put", key=encode("k"), value=encode("v" * 1_200_000)), "a put")
        check("header" not in try_call(source, "kv/deleterange", key=encode("k")), "a deletion passes the fence")


@with_etcd
def a_compaction_that_overtakes_it_stops_it(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        write(source, "k", "kept")
        standby.start()
        await_current(tools, [member])
        member.kill()
        must(source, "kv/deleterange", key=encode("k"))
        must(source, "kv/compaction", revision=write(source, "later"))
        member.start()
        check_stopped(tools, etcd, member, "start all members with empty data directories")
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        await_current(tools, [member])


@with_etcd
def an_absent_etcd_is_neither_replaced_nor_left_fenced(tools, directory):
    with etcd_and_standby(tools, directory) as (etcd, standby):
        source, member = etcd.nodes[0], standby.nodes[0]
        write(source, "k")
        source.kill()
        member.start()
        tools.await_leader([member])
        for path in "kv/put", "kv/range":
            check("standby of etcd" in try_call(member, path, key=encode("k"))["error"], "an empty standby answers " + path)
        promote(tools, urls_of(etcd), [member], "--force", code=1, error="has not loaded")
        expect([tools.lockstep, "admin", "keyspace", "create", "other", "--port-offset=1", "--endpoints", member.client,
                "--command-timeout=1s"], 1, "standby of etcd")
        start_etcd(etcd)
        await_current(tools, [member])
        source.process.send_signal(signal.SIGSTOP)
        try:
            promote(tools, urls_of(etcd), [member], code=1, error="the switch is cancelled")
        finally:
            source.process.send_signal(signal.SIGCONT)
        await_current(tools, [member])
        write(source, "k", "unfenced")
        await_stale(member, "k", "unfenced")
        # A member that has lost the flag still knows what it is.
        member.kill()
        del member.command[-2:]
        member.start()
        tools.await_leader([member])
        for path in "kv/put", "kv/range":
            check("standby of etcd" in try_call(member, path, key=encode("k"))["error"], "without the flag, it answers " + path)
        check("standby of etcd" in run([tools.lockstep, "doctor", "--endpoints", member.client]).stdout, "the doctor")


@with_etcd
def it_follows_over_tls_and_leaves_other_data_alone(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    pair = issue(tools, certs, "standby")
    for name in "etcd", "standby":
        os.mkdir(f"{directory}/{name}")
    flags = secured(tools, certs)("n1")
    with Cluster([tools.etcd], 1, directory + "/etcd", extra=flags, scheme="https") as etcd, \
            Cluster(tools.serve, 1, directory + "/standby", extra=flags, scheme="https") as standby:
        member, follow = standby.nodes[0], ["--standby-of", urls_of(etcd, "https"), "--standby-cacert", certs + "/ca.pem"]
        certificate = ["--standby-cert", pair + ".pem", "--standby-key", pair + "-key.pem"]
        etcd.start()
        wait_until("etcd", lambda: etcdctl(tools, etcd.nodes[0], *tools.client_flags, "put", "k", "etcd's").returncode == 0)
        expect([*member.command, *follow, *certificate[:2]], 2, "--standby-key")
        unprotected = region(tools.serve, 1, directory, "open", [*follow, *certificate]).nodes[0]
        expect(unprotected.command, 2, "would serve its keys to anybody")
        member.start()
        tools.await_leader([member])
        check(tools.put(member, "k", "own").returncode == 0, "the put")
        member.terminate()
        member.command += [*follow, *certificate]
        member.start()
        wait_until("the warning", lambda: "standby.ignored" in member.log())
        check(tools.get(member, "k") == "own", "the flag has changed a cluster with data")
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        await_current(tools, [member])
        promote(tools, urls_of(etcd, "https"), [member])
        check(tools.get(member, "k") == "etcd's", "the key")


if __name__ == "__main__":
    main([a_switch_under_load_keeps_revisions_and_leases, users_are_etcds_up_to_the_last_moment,
          large_revisions_pass_and_compactions_keep_it_small, a_restored_etcd_leaves_the_copy_alone,
          a_restore_before_a_compaction_is_noticed, backlogs_of_small_and_large_changes_pass, only_one_standby_takes_over_from_a_full_etcd,
          a_revision_beyond_the_memory_limit_waits_for_a_higher_one, a_key_that_is_deleted_and_put_at_once_stops_nothing,
          a_large_revision_in_the_snapshot_needs_no_memory, a_standby_that_is_only_behind_cannot_be_forced,
          a_compaction_that_overtakes_it_stops_it, an_absent_etcd_is_neither_replaced_nor_left_fenced,
          it_follows_over_tls_and_leaves_other_data_alone])
