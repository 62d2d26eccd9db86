#!/usr/bin/python3
"""Standbys on real processes: stale reads, planned and forced switches, and what must be refused."""

import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import random
import secrets
import shutil
import signal
import threading
import time

import crashing_handlers
import ledger
from any_service import admin, admin_command, expect, page, start
from archiving import SCHEDULE, archiving, await_all_writes, await_archived
from backup_schedules import await_schedule, make_key, make_target, put, verified
from hub_openapi import Api
from hub_users import admin as hub_admin
from hub_users import holders
from hub_users_support import users_hub
from large_results import call, encode, must
from log_archive import repeating
from ports import free_base, free_ports
from support import FIXED_MEMORY, Cluster, Node, check, main, run, wait_until


def region(command, count, directory, name, flags):
    os.makedirs(os.path.join(directory, name), exist_ok=True)
    return Cluster(command, count, os.path.join(directory, name), token=name, extra=flags)


def standby_command(tools, nodes, *words):
    return [tools.lockstep, "standby", *words, "--endpoints", ",".join(node.client for node in nodes), *tools.client_flags]


def await_current(tools, nodes):
    def is_current():
        for node in nodes:
            check(node.alive(), node.log()[-2000:])
        return run(standby_command(tools, nodes, "status")).returncode == 0

    wait_until("a current standby", is_current, 60)


def promote(tools, target, nodes, *flags, code=0, error=""):
    return expect(standby_command(tools, nodes, "promote", str(target), *flags), code, error)


def try_call(node, path, **body):
    with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
        return call(node, path, **body)
    return {}


def await_stale(node, key, value):
    def has_value():
        return [one["value"] for one in try_call(node, "kv/range", key=encode(key), serializable=True).get("kvs", [])] == [encode(value)]

    wait_until("%s on %s" % (key, node.name), has_value, 30)


def all_keys(node):
    return {one["key"]: one for one in must(node, "kv/range", key=encode("w/"), range_end=encode("w0")).get("kvs", [])}


def a_planned_switch_and_back_loses_nothing(tools, directory):
    target, key = make_target(directory), ["--backup-key-file", make_key(directory)]
    tools.client_flags = []
    flags = ["--backup-target", str(target), *key, "--backup-schedule", "often:every=3s:keep=2:archive=on"]
    follow = ["--standby-of", str(target)]
    acknowledged, numbers = {}, iter(range(10**9))
    with region(tools.serve, 3, directory, "east", flags) as east, region(tools.serve, 3, directory, "west", flags + follow) as west:
        def write():
            name = "w/%d" % next(numbers)
            answer = try_call(random.choice(east.nodes + west.nodes), "kv/put", key=encode(name), value=encode("v"))
            if "header" in answer:
                acknowledged[encode(name)] = answer["header"]["revision"]
            time.sleep(0.005)

        def check_keys(node):
            wanted = dict(acknowledged)
            found = all_keys(node)
            check(all(found.get(name, {}).get("mod_revision") == revision for name, revision in wanted.items()), "a write is lost")
            check(all(one["version"] == "1" for one in found.values()), "a write was applied twice")

        put(start(tools, east), "first", "1")
        lease = must(east.nodes[0], "lease/grant", TTL=600)["ID"]
        with repeating(write):
            # The members begin with different backups.
            for node in west.nodes:
                newest = verified(target)[-1:]
                wait_until("a new backup", lambda: verified(target)[-1:] != newest, 30)
                node.start()
            await_current(tools, west.nodes)
            await_stale(west.nodes[0], "first", "1")
            check("kvs" not in try_call(west.nodes[0], "kv/range", key=encode("first")), "a linearizable read on a standby")
            check("lockstep_standby_current 1" in page(west.nodes[1], "/metrics"), "the metric")
            check("has every write" in promote(tools, target, west.nodes, *key), "the switch was forced")
            check_keys(west.nodes[0])
            check(int(must(west.nodes[1], "lease/timetolive", ID=lease)["TTL"]) > 500, "the lease is gone")
            check(must(west.nodes[2], "kv/range", key=encode("first"), revision=2)["kvs"], "the history is compacted")

            east.nodes[0].kill()
            east.nodes[0].start()
            wait_until("the restarted member", lambda: "kvs" in try_call(east.nodes[0], "kv/range", key=encode("first"), serializable=True))
            for node in east.nodes:
                check(tools.put(node, "late", "v", "1s").returncode != 0, "the old primary takes a write")
                check("kvs" not in try_call(node, "kv/range", key=encode("first")), "the old primary answers a linearizable read")
            expect(admin_command(tools, east.nodes, "admin", "config", "set", "partitions/rebalance", "0"), 1, "gives way")
            check("fenced for a switch" in run(admin_command(tools, east.nodes, "doctor")).stdout, "the doctor is silent")

            for node in east.nodes:
                node.terminate()
                node.command += follow
                expect(node.command, 1, "move that aside")
                shutil.rmtree(node.data_dir)
            east.start()
            await_current(tools, east.nodes)
            promote(tools, target, east.nodes, *key)
            count = len(acknowledged)
            wait_until("writes after the way back", lambda: len(acknowledged) > count + 20)
        check_keys(east.nodes[2])
        # The flag stays on, also on a member that is fenced.
        west.nodes[0].terminate()
        west.nodes[0].start()
        await_stale(west.nodes[0], "first", "1")
        east.nodes[0].terminate()
        east.nodes[0].start()
        tools.await_leader(east.nodes)
        check(len({must(node, "maintenance/hashkv", revision=max(acknowledged.values(), key=int))["hash"] for node in east.nodes}) == 1,
              "the members differ")
        east.nodes[1].kill()
        shutil.rmtree(east.nodes[1].data_dir)
        east.nodes[1].start()
        wait_until("the refusal", lambda: "has this member already" in east.nodes[1].log())
        check(not any("diverge" in node.log() for node in east.nodes + west.nodes), "the members have diverged")


def a_lost_region_is_replaced(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    secret = secrets.token_hex(12)
    follow = ["--standby-of", str(target), "--encryption-key-file", make_key(directory)]
    with region(tools.serve, 1, directory, "east", archiving(target)) as east, region(tools.serve, 3, directory, "west", follow) as west:
        west.set_shards(2)
        west.start()
        wait_until("the report", lambda: "no archive to follow" in run(standby_command(tools, west.nodes, "status")).stdout)
        promote(tools, target, west.nodes, "--force", code=1, error="has found its primary's archive")
        primary = start(tools, east)
        put(primary, "key", secret)
        await_current(tools, west.nodes)
        admin(tools, [primary], "admin", "partitions", "create", "--split-at", "g")
        admin(tools, [primary], "ranges", "batch", "put", "a", "1", "put", "z", "2")
        revision = int(must(primary, "kv/put", key=encode("last"), value=encode("v"))["header"]["revision"])
        await_all_writes(tools, [primary])
        await_stale(west.nodes[0], "last", "v")
        expect(admin_command(tools, west.nodes, "backup", "create", directory + "/backup"), 1, "back up its primary")
        check(run([tools.lockstep, "ranges", "get", "a", "--endpoints", west.nodes[0].client, "--command-timeout", "1s"]).returncode != 0,
              "a read of the partitions on a standby")
        primary.kill()
        late = west.nodes[2]
        expect([*late.command, "--check-restart"], 0, "loads a backup at each start")
        check(late.terminate() == 0, "a standby does not stop cleanly")
        expect([word for word in late.command if word not in follow[:2]], 1, "is that of a standby")
        promote(tools, target, west.nodes[:1], "--force", code=1, error="a majority")
        check("with all that the archive had" in promote(tools, target, west.nodes, "--force"), "the switch was called lossless")
        check(int(must(west.nodes[0], "kv/put", key=encode("new"))["header"]["revision"]) > revision + 10**9, "a revision may repeat")
        check(admin(tools, west.nodes[:2], "ranges", "scan").split()[:4] == ["a", "1", "z", "2"], "the partitions")
        late.start()
        await_stale(late, "key", secret)
        tools.await_leader(west.nodes)
        check(not holders(secret, *(node.data_dir for node in west.nodes)), "the standby's files are not encrypted")

        answers = []
        with repeating(lambda: answers.append(try_call(primary, "kv/put", key=encode("late")))):
            primary.start()
            wait_until("the old primary's fence", lambda: "fenced for a switch" in primary.log())
            check(tools.put(primary, "late", "v", "1s").returncode != 0, "the old primary takes a write")
        check(not any("header" in answer for answer in answers), "the old primary takes a write before it has seen the promotion")
        # With the old promotion, it would come back without what it has acknowledged since.
        late.kill()
        shutil.rmtree(late.data_dir)
        late.start()
        wait_until("the refusal", lambda: "was handed over to a standby" in late.log())


def a_new_member_of_the_old_primary_takes_no_write(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with region(tools.serve, 3, directory, "east", archiving(target)) as east, \
            region(tools.serve, 1, directory, "west", ["--standby-of", str(target)]) as west:
        primary = start(tools, east)
        put(primary, "key", "v")
        west.start()
        await_current(tools, west.nodes)
        client, peer = free_ports(2)
        url = "http://127.0.0.1:%d" % peer
        wait_until("the addition", lambda: "member" in try_call(primary, "cluster/member/add", peerURLs=[url]), 30)
        for node in east.nodes:
            node.kill()
        promote(tools, target, west.nodes, "--force")
        east.start()
        added = Node(tools.serve, "n4", directory + "/east", client, peer, f"{east.initial},n4={url}", "east",
                     [*archiving(target), "--initial-cluster-state", "existing"])
        east.nodes.append(added)
        answers = []
        with repeating(lambda: answers.append(try_call(added, "kv/put", key=encode("late")))):
            added.start()
            wait_until("the new member's fence", lambda: "fenced for a switch" in added.log(), 30)
        check(not any("header" in answer for answer in answers), "a new member takes a write before it has seen the promotion")


def a_switch_that_cannot_end_is_cancelled(tools, directory):
    target, key = make_target(directory), ["--backup-key-file", make_key(directory)]
    tools.client_flags = []
    flags = ["--backup-target", str(target), *key, *SCHEDULE]
    with region(tools.serve, 3, directory, "east", flags) as east, \
            region(tools.serve, 1, directory, "west", ["--standby-of", str(target), *key]) as west:
        first = start(tools, east)
        put(first, "key", "1")
        west.start()
        await_current(tools, west.nodes)
        promote(tools, target, west.nodes, code=1, error="is encrypted")
        promote(tools, target, west.nodes, "--cancel", *key, code=1, error="no switch")
        promote(tools, target, east.nodes, *key, code=1, error="no endpoint is a standby")
        expect([*first.command, "--backup-schedule", "other:every=1h:archive=on"], 2, "archives the log in that target already")
        expect(admin_command(tools, east.nodes, "backup", "schedule", "set", "other", "--every", "1h", "--archive"), 1, "target already")
        expect([*west.nodes[0].command, "--initial-cluster-state", "existing"], 2, "--standby-of founds")
        check(tools.put(first, "key", "2").returncode == 0, "a refused command has stopped the primary")

        east.nodes[2].kill()
        results = []
        command = threading.Thread(target=lambda: results.append(run(standby_command(tools, west.nodes, "promote", str(target), *key))))
        command.start()
        wait_until("the leader's reason", lambda: any("(n3) has not confirmed" in node.log() for node in east.nodes), 30)
        wait_until("the fence", lambda: "fenced for a switch" in first.log())
        first.kill()
        first.start()
        promote(tools, target, west.nodes, "--cancel", code=1, error="is encrypted")
        check(tools.put(first, "key", "3", "2s").returncode != 0, "a restart has ended the fence")
        promote(tools, target, west.nodes, "--cancel", *key)
        command.join()
        check(results[0].returncode == 1 and "cancelled" in results[0].stderr, results[0].stderr)
        wait_until("the primary serves again", lambda: tools.put(first, "key", "4").returncode == 0, 30)
        east.nodes[2].start()
        tools.await_leader(east.nodes)
        promote(tools, target, west.nodes, *key)
        check(tools.get(west.nodes[0], "key") == "4", "the second switch has lost a write")
        promote(tools, target, west.nodes, "--cancel", *key, code=1, error="promoted already")


def a_gap_is_reported_and_bridged(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with region(tools.serve, 1, directory, "east", archiving(target)) as east, \
            region(tools.serve, 1, directory, "west", ["--standby-of", str(target)]) as west:
        primary, standby = start(tools, east), west.nodes[0]
        put(primary, "key", "1")
        west.start()
        await_stale(standby, "key", "1")
        standby.process.send_signal(signal.SIGSTOP)
        before = set(target.glob("daily.log_*"))
        for value in "23":
            put(primary, "key", value)
            await_all_writes(tools, [primary])
        primary.terminate()
        min(set(target.glob("daily.log_*")) - before).unlink()
        standby.process.send_signal(signal.SIGCONT)
        wait_until("the report", lambda: "gap or damage" in run(standby_command(tools, west.nodes, "status")).stdout, 30)
        promote(tools, target, west.nodes, "--force", code=1, error="last good instant")
        check(not list(target.glob("standby.*")), "a refused command has left a request")
        await_stale(standby, "key", "1")
        primary.start()
        await_stale(standby, "key", "3")
        await_current(tools, west.nodes)


def only_one_of_two_standbys_takes_over(tools, directory):
    targets = [make_target(directory), pathlib.Path(directory, "other")]
    targets[1].mkdir()
    tools.client_flags = []
    flags = [*archiving(targets[0]), "--backup-target", "other=%s" % targets[1],
             "--backup-schedule", "b:every=300d:target=other:archive=on"]
    with region(tools.serve, 1, directory, "east", flags) as east, \
            region(tools.serve, 1, directory, "west", ["--standby-of", str(targets[0])]) as west, \
            region(tools.serve, 1, directory, "north", ["--standby-of", str(targets[1])]) as north:
        put(start(tools, east), "key", "v")
        for cluster in west, north:
            cluster.start()
            await_current(tools, cluster.nodes)
        promote(tools, targets[0], west.nodes)
        wait_until("the other standby's report", lambda: "was handed over" in north.nodes[0].log(), 30)
        for flags in [], ["--force"]:
            promote(tools, targets[1], north.nodes, *flags, code=1)


def keyspaces_are_read_with_the_primarys_users(tools, directory):
    target = make_target(directory)
    tools.client_flags = []

    def member(name, flags):
        cluster, base, peer = Cluster(tools.serve, 0, directory), free_base(2), free_ports(1)[0]
        cluster.nodes = [Node(tools.serve, name, directory, base, peer, "%s=http://127.0.0.1:%d" % (name, peer), name, flags)]
        return cluster, ["--endpoints", "127.0.0.1:%d" % (base + 1)]

    (east, east_events), (west, west_events) = member("east", archiving(target)), member("west", ["--standby-of", str(target)])
    with east, west:
        put(start(tools, east), "key", "main")
        west.start()
        await_stale(west.nodes[0], "key", "main")
        admin(tools, east.nodes, "admin", "keyspace", "create", "events", "--port-offset", "1")
        wait_until("the keyspace", lambda: run([tools.lockstep, "put", "key", "event", *east_events]).returncode == 0)
        for words in ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]:
            expect([tools.lockstep, *words, *east_events])
        root, get = ["--user", "root:secret"], [tools.lockstep, "get", "key", "--consistency", "s", "--command-timeout", "1s"]
        expect([*get, *east_events, *root])
        wait_until("the read as root", lambda: run([*get, *west_events, *root]).stdout.split() == ["key", "event"], 30)
        wait_until("the refusal of others", lambda: "user name is empty" in run([*get, *west_events]).stderr)
        doctor = run(admin_command(tools, west.nodes, "doctor")).stdout
        check("is a standby" in doctor and "no_leader" not in doctor, doctor)


def slots_switch_with_their_messages(tools, directory):
    target, payers, payees = make_target(directory), range(1, 5), range(5, 9)
    bank = crashing_handlers.Bank(tools, directory, archiving(target))
    answered = []

    def pay():
        move = {"to": random.choice(payers), "source": random.choice(payees), "memo": "pay"}
        if "code" not in crashing_handlers.call(random.choice(bank.nodes), "Schedule", **move):
            answered.append(1)

    def gain(node, accounts):
        return sum(int(crashing_handlers.call(node, "Last", to=one).get("amount", 0)) - 1 for one in accounts)

    def stale_amount(node, account):
        _, body = crashing_handlers.request(node, "POST", "/ledger.Ledger/Last", json.dumps({"to": account}),
                                            {"Grpc-Metadata-Consistency": "serializable"})
        return json.loads(body).get("amount")

    with bank.cluster, region(bank.program, 1, directory, "west", ["--standby-of", str(target)]) as west:
        bank.open()
        west.start()
        wait_until("stale reads of the slots", lambda: all(stale_amount(west.nodes[0], one) == "1" for one in bank.balances), 60)
        check("is a standby" in crashing_handlers.call(west.nodes[0], "Last", to=1)["message"], "a linearizable read of a slot")
        check("is a standby" in crashing_handlers.call(west.nodes[0], "Transfer", to=1, amount=1)["message"], "a write to a slot")
        with repeating(pay):
            wait_until("a payment on the standby", lambda: any(stale_amount(west.nodes[0], one) not in (None, "1") for one in payees), 60)
            await_current(tools, west.nodes)
            promote(tools, target, west.nodes)
        node = west.nodes[0]
        wait_until("each payment has arrived once", lambda: gain(node, payees) == -gain(node, payers) >= len(answered) > 0, 60)
        check("outbox release" not in run(admin_command(tools, [node], "doctor")).stdout, "a planned switch holds the outbox")


def slots_are_read_with_the_primarys_tokens(tools, directory):
    def digest(token):
        return hashlib.sha256(token.encode()).hexdigest()

    def status_of(node, method, token, **body):
        headers = {"Authorization": "Bearer " + token, "Grpc-Metadata-Consistency": "serializable"}
        return crashing_handlers.request(node, "POST", "/ledger.Ledger/" + method, json.dumps(body), headers)[0]

    target = make_target(directory)
    program = [os.path.join(tools.build, "bin", "ledger-example"), FIXED_MEMORY, "--operator-token-sha256", digest("root"),
               "--provider-url", "http://127.0.0.1:%d/" % free_ports(1)[0]]
    with region(program, 1, directory, "east", archiving(target)) as east, \
            region(program, 1, directory, "west", ["--standby-of", str(target)]) as west:
        east.start()
        wait_until("a tenant", lambda: status_of(east.nodes[0], "AddTenant", "root", name="acme", token_sha256=digest("secret")) == 200)
        wait_until("an account", lambda: status_of(east.nodes[0], "Open", "secret", id="ann", history=[100]) == 200)
        west.start()
        wait_until("a stale read", lambda: status_of(west.nodes[0], "Get", "secret", id="ann") == 200, 30)
        check(status_of(west.nodes[0], "Get", "wrong", id="ann") == 401, "a wrong token on a standby")


def a_changed_program_is_no_standby(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    os.mkdir(directory + "/west")
    with ledger.cluster(tools, directory, 1, archiving(target)) as east, \
            ledger.cluster(tools, directory + "/west", 1, ["--standby-of", str(target)]) as west:
        primary, standby = east.nodes[0], west.nodes[0]
        ledger.start([primary])
        ledger.open_accounts(primary)
        await_archived(tools, [primary])
        ledger.start([standby], "limit", wait=False)
        await_current(tools, [standby])
        ledger.must(primary, "Transfer", source=1, to=2, amount=100)
        wait_until("the report", lambda: "does not apply" in run(standby_command(tools, [standby], "status")).stdout, 30)
        promote(tools, target, [standby], code=1, error="must be current")
        standby.terminate()
        ledger.start([standby], wait=False)
        await_current(tools, [standby])
        check("is a standby" in ledger.call(standby, "Transfer", source=1, to=2, amount=1)["message"], "a write on a standby")
        with contextlib.closing(http.client.HTTPConnection(standby.client, timeout=30)) as connection:
            connection.request("POST", "/ledger.Ledger/Get", '{"id":2}',
                               {"Authorization": "Bearer secret", "Grpc-Metadata-Consistency": "serializable"})
            answer = json.load(connection.getresponse())
            check(answer.get("balance") == "10100", answer)
        primary.kill()
        promote(tools, target, [standby], "--force")
        check(ledger.balance(standby, 2) == 10100, "the transfer is lost")
        check("outbox release" in run(admin_command(tools, [standby], "doctor")).stdout, "a forced switch does not hold the outbox")


def a_hub_keeps_its_tokens_and_its_erasures(tools, directory):
    target, secret = make_target(directory), secrets.token_hex(12)
    flags = ["--backup-target", str(target), "--backup-unencrypted", "--backup-schedule", "often:every=3s:keep=2:archive=on"]
    with users_hub(tools, 1, directory, *flags) as (hub, login):
        tools.client_flags = ["--token-file", hub.admin]
        api, primary = Api(hub), hub.nodes[0]
        api.ok("put", login.token("bob"), coll="notes", doc={"_id": 1, "text": secret})
        api.ok("put", login.token("ann"), coll="notes", doc={"_id": 1})
        await_schedule(tools, hub.nodes, "the archive", lambda one: "until" in one["archive"])
        with region([], 1, directory, "west", []) as west:
            standby = west.nodes[0]
            standby.client, standby.peer = ("127.0.0.1:%d" % port for port in free_ports(2))
            standby.command = [word.replace(primary.client, standby.client).replace(primary.peer, standby.peer)
                               .replace(primary.data_dir, standby.data_dir) for word in primary.command] + ["--standby-of", str(target)]
            standby.start()
            await_current(tools, [standby])
            wait_until("the user in the standby's files", lambda: holders(secret, standby.data_dir), 30)
            erased = hub_admin(hub, "erase-user", "--tenant", "acme", "--subject", "bob")
            check(erased.returncode == 0, erased.stderr)
            wait_until("the standby's purge", lambda: not holders(secret, standby.data_dir), 60)
            promote(tools, target, [standby])
            primary.kill()
            hub.nodes = [standby]
            check(len(api.documents("notes", login.token("ann"))) == 1, "the other user's documents differ")
            api.ok("put", coll="notes", doc={"_id": 2})
            api.refused("403 E_ERASED", "find", login.token("bob"), coll="notes", filter={})


if __name__ == "__main__":
    main([a_planned_switch_and_back_loses_nothing, a_lost_region_is_replaced, a_new_member_of_the_old_primary_takes_no_write,
          a_switch_that_cannot_end_is_cancelled, a_gap_is_reported_and_bridged, only_one_of_two_standbys_takes_over,
          keyspaces_are_read_with_the_primarys_users, slots_switch_with_their_messages, a_changed_program_is_no_standby,
          slots_are_read_with_the_primarys_tokens, a_hub_keeps_its_tokens_and_its_erasures])
