#!/usr/bin/python3
"""The log archive in a directory: restores to an instant and undoes, for the key-value store, a hub and typed services."""

import contextlib
import json
import os
import pathlib
import random
import re
import secrets
import shutil
import threading
import time

import crashing_handlers
import ledger
from any_service import admin, admin_command, expect, joiner, start
from archiving import SCHEDULE, archiving, await_all_writes, await_archived, instant
from backup import member_flags
from backup_schedules import await_schedule, make_key, make_target, put, schedules
from hub_openapi import Api
from hub_users import admin as hub_admin
from hub_users import holders
from hub_users_support import users_hub
from large_results import must
from ports import free_base
from scaled_backup import is_spread
from support import Cluster, Node, check, free_ports, main, run, wait_until
from wrong_clocks import set_clock


def segments(target):
    files = (file for file in target.glob("daily.log_*") if file.suffix not in (".link", ".part"))
    return sorted(files, key=lambda file: file.name.split("_")[8])


def restore(tools, target, nodes, *flags):
    for node in nodes:
        shutil.rmtree(node.data_dir, ignore_errors=True)
        said = expect([tools.lockstep, "backup", "restore", str(target), *member_flags(node), *flags])
    return said


def a_lost_cluster_returns_to_any_instant(tools, directory):
    target, key = make_target(directory), ["--backup-key-file", make_key(directory)]
    tools.client_flags = []
    with Cluster(tools.serve, 3, directory, extra=["--backup-target", str(target), *key]) as cluster:
        cluster.set_shards(2)
        nodes = cluster.nodes
        put(start(tools, cluster), "greeting", "a-private-value")
        admin(tools, nodes, "backup", "schedule", "set", "daily", "--every", "300d", "--archive")
        await_archived(tools, nodes)
        # The lease has long expired when the archive is replayed.
        lease = must(nodes[0], "lease/grant", TTL=20)["ID"]
        admin(tools, nodes, "put", "leased", "alive", "--lease", "%x" % int(lease))
        put(nodes[0], "config", "good")
        before_mistake = instant()
        admin(tools, nodes, "del", "--prefix", "")
        leader = wait_until("a leader", lambda: tools.leader(nodes))
        leader.kill()
        rest = [node for node in nodes if node is not leader]
        admin(tools, rest, "put", "after", "a failover")
        last_write = instant()
        admin(tools, rest, "put", "after", "the last write")
        check(await_all_writes(tools, rest)["gaps"] == 0, "the failover left a gap")
        check("the log archive can restore 2" in admin(tools, rest, "backup", "schedule", "list"), "the list is silent")
    check(not holders("a-private-value", target) and not holders("a failover", target), "the archive is in clear")
    check("The log archive can restore 2" in expect([tools.lockstep, "backup", "list", str(target), *key]), "no range is listed")
    for point, wanted in ((before_mistake, ["a-private-value", "good", "alive", ""]), (last_write, ["", "", "", "a failover"]),
                          ("latest", ["", "", "", "the last write"])):
        with Cluster(tools.serve, 2, directory) as cluster:
            restore(tools, target, cluster.nodes, "--at", point, *key)
            node = start(tools, cluster)
            found = [tools.get(node, name) for name in ("greeting", "config", "leased", "after")]
            check(found == wanted, "%s: %s" % (point, found))


def new_keyspaces_and_members_are_archived(tools, directory):
    target = make_target(directory)
    tools.client_flags = []

    def lone_node():
        base, peer = free_base(2), free_ports(1)[0]
        cluster = Cluster(tools.serve, 1, directory)
        cluster.nodes = [Node(tools.serve, "n1", directory, base, peer, "n1=http://127.0.0.1:%d" % peer, "e2e", archiving(target))]
        return cluster, ["--endpoints", "127.0.0.1:%d" % (base + 1)]

    cluster, events = lone_node()
    with cluster:
        node = start(tools, cluster)
        await_archived(tools, [node])
        admin(tools, [node], "admin", "keyspace", "create", "events", "--port-offset", "1")
        wait_until("the keyspace", lambda: run([tools.lockstep, "put", "event", "first", *events]).returncode == 0)
        cluster.nodes.append(joiner(tools.serve + archiving(target), directory, "n2", node))
        cluster.nodes[1].start()
        tools.await_leader(cluster.nodes, 60)
        point = instant()
        wait_until("a write", lambda: run([tools.lockstep, "put", "event", "second", *events]).returncode == 0)
        check(await_archived(tools, cluster.nodes, point)["gaps"] == 0, "the archive has a gap")
    cluster, events = lone_node()
    with cluster:
        restore(tools, target, cluster.nodes, "--at", point)
        node = start(tools, cluster)
        wait_until("the restored keyspace", lambda: run([tools.lockstep, "get", "event", *events]).stdout == "event\nfirst\n")
        # The restored cluster archives into the same directory.
        put(node, "restored", "yes")
        await_archived(tools, [node])
    verify = [tools.lockstep, "backup", "verify"]
    refused = run([*verify, str(target), "--at", "latest"])
    named = re.findall(r"daily_\S+\.backup", refused.stderr)
    check(refused.returncode == 1 and "several clusters" in refused.stderr and len(named) == 2, refused.stderr)
    for backup in named:
        expect([*verify, str(target / backup), "--at", "latest"])
    expect([*verify, str(target), "--at", point])


def bad_input_is_refused_with_the_last_good_instant(tools, directory):
    target, key = make_target(directory), ["--backup-key-file", make_key(directory)]
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=["--backup-target", str(target), *key, *SCHEDULE]) as cluster:
        node = start(tools, cluster)
        await_archived(tools, [node])
        for number in range(5):
            put(node, "number", str(number))
            await_all_writes(tools, [node])
    shutil.rmtree(node.data_dir)
    command = [tools.lockstep, "backup", "restore", *member_flags(node)]
    other_key = pathlib.Path(directory, "other.key")
    other_key.write_text("c" * 64)
    for flags, code, error in ((["--at", "2027-01-05 14:03", *key], 2, "no time zone"), (["--at", "soon", *key], 2, "neither latest"),
                               (["--at", "latest", "--before", "1:2", *key], 2, "only one"), (["--before", "12", *key], 2, "GROUP:INDEX"),
                               (["--at", "2001-01-05T14:03Z", *key], 1, "outside the archive"), (key, 1, "add --at"),
                               (["--at", "2099-01-05T14:03Z", *key], 1, "These instants can be restored"),
                               (["--before", "1:999999", *key], 1, "outside the archive"), (["--at", "latest"], 1, "is encrypted"),
                               (["--at", "latest", "--backup-key-file", str(other_key)], 1, "another key")):
        expect([*command, str(target), *flags], code, error)
    expect([*command, directory, "--at", "latest"], 1, "no log archive")

    def swap(first, second):
        content = first.read_bytes()
        first.write_bytes(second.read_bytes())
        second.write_bytes(content)

    copy = pathlib.Path(directory, "copy")
    for damage, error in ((lambda first, _: first.unlink(), "is missing"), (swap, "other segments than its name"),
                          (lambda first, _: os.truncate(first, 100), "daily.log_")):
        shutil.rmtree(copy, ignore_errors=True)
        damage(*segments(shutil.copytree(target, copy))[-3:-1])
        refused = run([*command, str(copy), "--at", "latest", *key])
        check(refused.returncode == 1 and error in refused.stderr and not os.path.exists(node.data_dir), refused.stderr)
        last_good = re.search(r"(?:before it is|Z to) (\S+Z)", refused.stderr).group(1)
        expect([tools.lockstep, "backup", "verify", str(copy), "--at", last_good, *key])


def writes_go_on_while_the_target_is_away(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=archiving(target)) as cluster:
        node = start(tools, cluster)
        await_archived(tools, [node])
        away = target.rename(directory + "/away")
        # More than the log keeps in memory.
        for number in range(40):
            put(node, b"large", bytes([number]) * 1_000_000)
        put(node, "marker", "in the outage")
        point = instant()
        wait_until("the finding", lambda: "archive_lagging" in run(admin_command(tools, [node], "doctor")).stdout, 60)
        node.terminate()
        put(start(tools, cluster), "marker", "later")
        away.rename(target)
        check(await_all_writes(tools, [node])["gaps"] == 0, "the outage left a gap")
        wait_until("no finding", lambda: "archive_" not in run(admin_command(tools, [node], "doctor")).stdout, 60)
        check(schedules(tools, [node])[0]["kept"] == 1, "a needless backup was taken")
    with Cluster(tools.serve, 1, directory) as cluster:
        restore(tools, target, cluster.nodes, "--at", point)
        check(tools.get(start(tools, cluster), "marker") == "in the outage", "the restore lacks the writes of the outage")


def an_erased_user_stays_erased(tools, directory):
    target, secret = make_target(directory), secrets.token_hex(12)
    with users_hub(tools, 3, directory, *archiving(target)) as (hub, login):
        tools.client_flags = ["--token-file", hub.admin]
        api = Api(hub)
        await_archived(tools, hub.nodes)
        api.ok("put", login.token("bob"), coll="notes", doc={"_id": 1, "text": secret})
        api.ok("put", login.token("ann"), coll="notes", doc={"_id": 1})
        before_erasure = instant()
        erased = hub_admin(hub, "erase-user", "--tenant", "acme", "--subject", "bob")
        check(erased.returncode == 0, erased.stderr)
        after_erasure = instant()
        api.ok("put", login.token("ann"), coll="notes", doc={"_id": 2})
        check(await_archived(tools, hub.nodes, after_erasure)["gaps"] == 0, "the purge left a gap")
        for node in hub.nodes:
            node.kill()
            node.command = [word for word in node.command if word not in SCHEDULE]
        for point, documents in ((before_erasure, 1), ("latest", 2)):
            restore(tools, target, hub.nodes, "--at", point)
            hub.start()
            wait_until("the tokens", lambda: hub_admin(hub, "token", "--reinstate-all").returncode == 0)
            check(len(api.documents("notes", login.token("ann"))) == documents, "the other user's documents differ")
            api.refused("403 E_ERASED", "find", login.token("bob"), coll="notes", filter={})
            wait_until("the purge", lambda: not holders(secret, *(node.data_dir for node in hub.nodes)), 90)
            for node in hub.nodes:
                node.kill()


def a_service_checks_a_deploy_and_goes_back_before_a_command(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with ledger.cluster(tools, directory, 1, archiving(target)) as cluster:
        node = cluster.nodes[0]
        ledger.start([node])
        ledger.open_accounts(node)
        await_archived(tools, [node])
        for amount in (10, 100, 20):
            ledger.must(node, "Transfer", source=1, to=2, amount=amount)
        await_all_writes(tools, [node])
    program, end = node.command[2], [str(target), "--at", "latest"]
    check("no outcome has changed" in expect([program, "--check-deploy", *end]), "the check is silent on the archive")
    commands = [json.loads(line) for line in expect([program, "--replay", *end]).splitlines()]
    large = [one["index"] for one in commands if "Transfer" in json.dumps(one)][1]
    changed = expect(["env", "TEST_VARIANT=limit", program, "--replay", *end, "--replay-from", str(large), "--replay-until", str(large)])
    check("error" in json.loads(changed), "a replay shows what the changed program does: " + changed)
    expect([program, "--replay", *end, "--replay-slot", "3"], 1, "no replica of that slot")
    expect([program, "--replay", *end, "--replay-from", "2027-01-05T14:03:00"], 2, "with its zone")
    verdict = expect(["env", "TEST_VARIANT=limit", program, "--check-deploy", *end], 1)
    check("the entry at index %d of group 1 (command: 'ledger.Ledger/Transfer'" % large in verdict, verdict)
    shutil.rmtree(node.data_dir)
    expect([tools.lockstep, "backup", "restore", *end, *member_flags(node)], 1, "--restore-from")
    for flags, balance in ((["--before", "1:%d" % large], 10010), (["--at", "latest"], 10130)):
        with ledger.cluster(tools, directory, 1) as cluster:
            node = cluster.nodes[0]
            expect([*node.command, "--restore-from", str(target), *flags], 0, "the outbox is held")
            ledger.start([node])
            check(ledger.balance(node, 2) == balance, "%s: %d" % (flags, ledger.balance(node, 2)))
            check("outbox release" in run(admin_command(tools, [node], "doctor")).stdout, "the hold of the outbox")
        shutil.rmtree(node.data_dir)


def a_skipped_entry_stays_skipped(tools, directory):
    target = make_target(directory)
    bank = crashing_handlers.Bank(tools, directory, archiving(target))
    for node in bank.nodes:
        node.command[1] = "TEST_VARIANT=unslotted"
    with bank.cluster:
        bank.open()
        await_archived(tools, bank.nodes)
        fatal = {"to": 1, "amount": 1000, "memo": "divide"}
        client = threading.Thread(target=crashing_handlers.call, args=(bank.nodes[0], "Transfer"), kwargs=fatal)
        client.start()
        entry = bank.await_hold("by SIGFPE")
        while_held, held_balances = instant(), dict(bank.balances)
        bank.skip(entry)
        client.join()
        bank.deposit(1)
        bank.deposit(2)
        await_all_writes(tools, bank.nodes)
    for flags, balances in ((["--at", "latest"], bank.balances), (["--at", while_held], held_balances),
                            (["--before", entry], held_balances)):
        shutil.rmtree(bank.nodes[0].data_dir)
        restored = crashing_handlers.Bank(tools, directory, count=1)
        restored.nodes[0].command[1] = "TEST_VARIANT=unslotted"
        restored.balances = balances
        with restored.cluster:
            expect([*restored.nodes[0].command, "--restore-from", str(target), *flags])
            restored.cluster.start()
            restored.check_balances()


@contextlib.contextmanager
def repeating(work, clients=4):
    """Runs `work` again and again in several threads."""
    stop = threading.Event()

    def repeat():
        while not stop.is_set():
            work()

    threads = [threading.Thread(target=repeat) for _ in range(clients)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def partitions_return_to_one_timestamp(tools, directory):
    target, accounts = make_target(directory), [letter + str(number) for letter in "ahpw" for number in range(8)]
    tools.client_flags = []

    def numbers(nodes):
        words = admin(tools, nodes, "ranges", "scan").split()
        return {key: int(value) for key, value in zip(words[::2], words[1::2]) if key in [*accounts, "round"]}

    def transfer():
        source, to = random.sample(accounts, 2)
        run(admin_command(tools, nodes, "ranges", "batch", "add", source, "-7", "add", to, "7"))

    with Cluster(tools.serve, 3, directory, extra=archiving(target)) as cluster:
        cluster.set_shards(2)
        nodes = cluster.nodes
        start(tools, cluster)
        await_archived(tools, nodes)
        admin(tools, nodes, "admin", "partitions", "create", "--split-at", "g,n,t")
        puts = [word for key in accounts for word in ("put", key, "100", "put", key + "-pad", "v" * 16000)]
        admin(tools, nodes, "ranges", "batch", *puts)
        points = []
        with repeating(transfer, 2):
            # The partitions split and move, until the leader has only some.
            for name, value in ("replication-factor", "1"), ("split-bytes", "100000"), ("rebalance", "0"):
                admin(tools, nodes, "admin", "config", "set", "partitions/" + name, value)

            def has_spread():
                admin(tools, nodes, "ranges", "put", "round", str(len(points)))
                points.append(instant())
                return is_spread(tools, nodes[0])

            wait_until("the partitions have split and moved", has_spread, 90)
            has_spread()
        last = numbers(nodes)
        check(await_all_writes(tools, nodes)["gaps"] == 0, "a split or move left a gap")
    for point in [*random.sample(points[:-1], min(2, len(points) - 1)), points[-1], "latest"]:
        with Cluster(tools.serve, 1, directory) as cluster:
            restore(tools, target, cluster.nodes, "--at", point)
            start(tools, cluster)
            found = numbers(cluster.nodes)
            check(found == last if point == "latest" else found["round"] == points.index(point), "%s: %s" % (point, found))
            check(sum(found[key] for key in accounts) == 100 * len(accounts), "%s has half a transfer: %s" % (point, found))


def a_time_stays_exact_while_timestamps_run_ahead(tools, directory):
    """A restart sets them ahead by seconds, and no segment is written until that has changed again."""
    target, points = make_target(directory), {}
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=archiving(target)) as cluster:
        nodes = [start(tools, cluster)]
        admin(tools, nodes, "admin", "partitions", "create", "--split-at", "g")
        await_archived(tools, nodes)
        away = target.rename(directory + "/away")
        for value in "1234":
            admin(tools, nodes, "ranges", "put", "key", value)
            points[instant()] = value
            if value == "2":
                nodes[0].kill()
                start(tools, cluster)
        time.sleep(5)
        away.rename(target)
        await_all_writes(tools, nodes)
    for point, value in points.items():
        with Cluster(tools.serve, 1, directory) as cluster:
            restore(tools, target, cluster.nodes, "--at", point)
            found = admin(tools, [start(tools, cluster)], "ranges", "scan").split()
            check(found[:2] == ["key", value], "%s: %s" % (value, found))


def an_idle_group_does_not_keep_a_wrong_clock(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=archiving(target)) as cluster:
        nodes = [start(tools, cluster)]
        admin(tools, nodes, "admin", "partitions", "create", "--split-at", "g")
        set_clock(tools, nodes[0], 1 / 24)
        put(start(tools, cluster), "written", "an hour ahead")
        await_archived(tools, nodes)
        await_all_writes(tools, nodes)
        set_clock(tools, nodes[0], 0)
        start(tools, cluster)
        await_schedule(tools, nodes, "the gap", lambda one: one["archive"].get("gaps") and "until" in one["archive"])
        admin(tools, nodes, "ranges", "put", "key", "good")
        point = instant()
        admin(tools, nodes, "ranges", "put", "key", "bad")
        await_archived(tools, nodes, point)
    with Cluster(tools.serve, 1, directory) as cluster:
        restore(tools, max(target.glob("*.backup"), key=lambda file: int(file.name.split("_")[2])), cluster.nodes, "--at", point)
        node = start(tools, cluster)
        check(tools.get(node, "written") == "an hour ahead", "the idle keyspace has lost a write")
        check(admin(tools, [node], "ranges", "scan").split()[:2] == ["key", "good"], "the partitions are from another time")


def slots_lose_no_message_when_all_members_die(tools, directory):
    target, payers, payees, clients = make_target(directory), range(1, 5), range(5, 9), 4
    bank = crashing_handlers.Bank(tools, directory, archiving(target))
    answered = []

    def pay():
        move = {"to": random.choice(payers), "source": random.choice(payees), "memo": "pay"}
        if "code" not in crashing_handlers.call(bank.nodes[0], "Schedule", **move):
            answered.append(time.monotonic())

    def gain(node, accounts):
        return sum(int(crashing_handlers.call(node, "Last", to=one).get("amount", 0)) - 1 for one in accounts)

    with bank.cluster:
        bank.open()
        await_archived(tools, bank.nodes)
        with repeating(pay, clients):
            time.sleep(1)
            asked, point = time.monotonic(), instant()
            by_point = time.monotonic()
            await_archived(tools, bank.nodes, point)
            for node in bank.nodes:
                node.process.kill()
            killed = time.monotonic()
    for flags, earliest, latest in ((["--at", point], asked, by_point), (["--at", "latest"], by_point, killed + 1)):
        shutil.rmtree(bank.nodes[0].data_dir)
        restored = crashing_handlers.Bank(tools, directory, count=1)
        with restored.cluster:
            node = restored.nodes[0]
            done = run([*node.command, "--restore-from", str(target), *flags])
            check(done.returncode == 0 and "inbox messages" not in done.stderr, done.stderr)
            restored.cluster.start()
            wait_until("each payment has arrived once", lambda: gain(node, payees) == -gain(node, payers) > 0, 60)
            paid = gain(node, payees)
            check(sum(at < earliest for at in answered) <= paid <= sum(at < latest for at in answered) + clients, (flags, paid))


def a_compacted_mistake_is_undone(tools, directory):
    target, key = make_target(directory), ["--backup-key-file", make_key(directory)]
    tools.client_flags = []
    base, peer = free_base(2), free_ports(1)[0]
    cluster = Cluster(tools.serve, 1, directory)
    flags = ["--backup-target", str(target), *key, *SCHEDULE]
    node = Node(tools.serve, "n1", directory, base, peer, "n1=http://127.0.0.1:%d" % peer, "e2e", flags)
    cluster.nodes = [node]
    with cluster:
        # An upgraded cluster shows its configured id, which its backups store differently.
        node.command += ["--max-protocol-version", "7"]
        put(start(tools, cluster), "old", "v")
        node.terminate()
        del node.command[-2:]
        start(tools, cluster)
        admin(tools, [node], "upgrade", "finish")
        put(node, "new", "v")
        await_archived(tools, [node])
        admin(tools, [node], "admin", "keyspace", "create", "events", "--port-offset", "1")
        for name, port in ("main", base), ("events", base + 1):
            endpoints = ["--endpoints", "127.0.0.1:%d" % port]

            def lockstep(*words, code=0, error=""):
                return expect([tools.lockstep, *words, *endpoints], code, error)

            def compact():
                lockstep("compaction", str(json.loads(lockstep("put", "other", "v", "-w", "json"))["header"]["revision"]))

            wait_until("the keyspace", lambda: run([tools.lockstep, "put", "other", "v", *endpoints]).returncode == 0)
            for letter in "abcd":
                lockstep("put", "app/" + letter, name)
            since = instant()
            lockstep("del", "--prefix", "app/")
            compact()
            lockstep("put", "app/b", "later")
            lockstep("put", "app/c", "later")
            lockstep("del", "app/c")
            compact()
            await_all_writes(tools, [node])
            undo = ["undo", "--prefix", "app/", "--since"]
            lockstep(*undo, since, code=1, error="--archive")
            lockstep(*undo, since, "--archive", str(target), code=1, error="is encrypted")
            lockstep(*undo, since, "--archive", directory, *key, code=1, error="no log archive of this cluster")
            preview = lockstep(*undo, since, "--archive", str(target), *key)
            check(re.findall(r'^restore "app/(.)"', preview, re.M) == ["a", "d"], preview)
            lockstep(*undo, re.search(r"again with --since (\d+)", preview).group(1), "--archive", str(target), *key, "--yes")
            check(lockstep("get", "--prefix", "app/").split() == ["app/a", name, "app/b", "later", "app/d", name], "other keys in " + name)


def a_swept_mistake_in_the_partitions_is_undone(tools, directory):
    """It takes three minutes, because no setting makes the history shorter."""
    target = make_target(directory)
    tools.client_flags = []
    with Cluster(tools.serve, 1, directory, extra=archiving(target)) as cluster:
        node = start(tools, cluster)

        def command(*words):
            return [tools.lockstep, *words, "--keyspace", "partitions", "--endpoints", node.client]

        admin(tools, [node], "admin", "config", "set", "partitions/history-seconds", "120")
        admin(tools, [node], "admin", "partitions", "create", "--split-at", "app/c")
        for letter in "abcd":
            expect(command("put", "app/" + letter, "old"))
        await_archived(tools, [node])
        undo = command("undo", "--prefix", "app/", "--since", instant())
        expect(command("delete", "--prefix", "app/"))
        expect(command("put", "app/b", "later"))
        admin(tools, [node], "admin", "partitions", "split", "app/d")
        time.sleep(120)
        wait_until("the sweep", lambda: time.sleep(2) or run(undo).returncode != 0, 180)
        expect(undo, 1, "--archive")
        preview = expect([*undo, "--archive", str(target)], 0, "the log archive is replayed")
        check(re.findall(r'^restore "app/(.)"', preview, re.M) == ["a", "c", "d"], preview)
        expect([*undo, "--archive", str(target), "--yes"])
        found = expect(command("range", "--prefix", "app/")).split()
        check(found == ["app/a", "old", "app/b", "later", "app/c", "old", "app/d", "old"], found)


if __name__ == "__main__":
    main([a_lost_cluster_returns_to_any_instant, new_keyspaces_and_members_are_archived, bad_input_is_refused_with_the_last_good_instant,
          writes_go_on_while_the_target_is_away, an_erased_user_stays_erased, a_service_checks_a_deploy_and_goes_back_before_a_command,
          a_skipped_entry_stays_skipped, partitions_return_to_one_timestamp, slots_lose_no_message_when_all_members_die,
          a_time_stays_exact_while_timestamps_run_ahead, an_idle_group_does_not_keep_a_wrong_clock, a_compacted_mistake_is_undone,
          a_swept_mistake_in_the_partitions_is_undone])
