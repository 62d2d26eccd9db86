#!/usr/bin/env python3
"""Encryption at rest on real files: key changes member by member, refusals, the offline tools and a hub."""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import subprocess

from docs_sync import TENANT, Hub
from support import Cluster, check, free_ports, main, run, wait_until

SECRET = "Zq7hush"
KEY, PREVIOUS = "--encryption-key-file", "--previous-encryption-key-file"
# The secret in base64, at each alignment.
FORMS = [SECRET.encode()] + [base64.b64encode(SECRET[skip:].encode())[:(len(SECRET) - skip) // 3 * 4] for skip in (0, 1)]


def new_key(directory, name):
    pathlib.Path(directory, name).write_text(os.urandom(32).hex() + "\n")
    return os.path.join(directory, name)


def files_of(node):
    paths = [pathlib.Path(root, name) for root, _, names in os.walk(node.data_dir, followlinks=True) for name in names]
    found = {}
    for path in paths:
        with contextlib.suppress(FileNotFoundError):  # a running node has deleted it
            found[path] = path.read_bytes()
    return found


def leaks(node):
    return [str(path) for path, content in files_of(node).items() if any(form in content for form in FORMS)]


def lockstep(tools, *words, code=0, says="", stdin=""):
    done = run([tools.lockstep, *words], stdin=stdin)
    check(done.returncode == code and says in done.stderr, "%s: exit %d: %s" % (words, done.returncode, done.stderr))
    return done.stdout


def set_flags(node, *flags):
    node.plain_command = getattr(node, "plain_command", node.command)
    node.command = node.plain_command + list(flags)


def member_flags(node):
    known = ("--name", "--data-dir", "--wal-dir", "--shards", "--initial-cluster", "--initial-advertise-peer-urls")
    return [word for pair in zip(node.command, node.command[1:]) if pair[0] in known for word in pair]


def refused(node, words, *flags, code=1):
    before = files_of(node)
    done = run(node.plain_command + list(flags), timeout=20)
    check(done.returncode == code and words in done.stderr, "%s: exit %d: %s" % (flags, done.returncode, done.stderr))
    check(files_of(node) == before, "%s changed a file" % (flags,))


def a_cluster_changes_keys_member_by_member(tools, directory):
    first, second = new_key(directory, "first.key"), new_key(directory, "second.key")
    with Cluster(tools.serve, 3, directory, extra=lambda name: ["--wal-dir", directory + "/wal-" + name]) as cluster:
        cluster.set_shards(2)
        cluster.start()
        tools.await_leader(cluster.nodes)
        create = [tools.lockstep, "admin", "partitions", "create", "--split-at", SECRET + "m", "--endpoints", cluster.endpoints()]
        wait_until("partitions", lambda: run(create).returncode == 0)
        written = []

        def roll(*flags):
            for node in cluster.nodes:
                written.append("%s-%d" % (SECRET, len(written)))
                check(tools.put(node, written[-1], written[-1] + "v").returncode == 0, "no put")
                node.kill() if len(written) % 2 else node.terminate()
                set_flags(node, *flags)
                node.start()
                tools.await_leader(cluster.nodes)
                check(all(tools.get(node, key) == key + "v" for key in written), "a write is lost")
                check(bool(leaks(node)) == (not flags or "--disable-encryption" in flags), "%s: %s" % (flags, leaks(node)))
        roll()
        roll(KEY, first)
        roll(KEY, second, PREVIOUS, first)
        node = cluster.nodes[0]
        node.kill()
        refused(node, "wrong encryption key", KEY, first)
        lockstep(tools, "inspect", node.data_dir, KEY, second)
        refused(node, "inside the data directory or --wal-dir", KEY, new_key(directory + "/wal-" + node.name, "key"), code=2)
        set_flags(node, KEY, second)
        node.start()
        tools.await_leader(cluster.nodes)
        roll(KEY, second, "--disable-encryption")
        roll()
        for node in cluster.nodes:
            check("store.set_aside" not in node.log() and "log.repaired" not in node.log(), node.log())


def wrong_keys_and_flags_change_nothing(tools, directory):
    key, other = new_key(directory, "right.key"), new_key(directory, "other.key")
    with Cluster(tools.serve, 1, directory) as cluster:
        node = cluster.nodes[0]
        keys = pathlib.Path(node.data_dir, "encryption")
        for flags in ([KEY, other], [KEY, key, PREVIOUS, other]):
            if keys.exists():
                shutil.copytree(keys, directory + "/old")
            set_flags(node, *flags)
            node.start()
            tools.await_leader([node])
            check(tools.put(node, SECRET, SECRET).returncode == 0, "no put")
            node.terminate()
        refused(node, "the data directory is encrypted")
        refused(node, "wrong encryption key", KEY, other)
        refused(node, "wrong encryption key", KEY, other, "--force-new-cluster")
        refused(node, "--disable-encryption", PREVIOUS, key, code=2)
        refused(node, "no key of 256 bits", KEY, node.log_path, code=2)
        refused(node, "--audit-log-unencrypted", KEY, key, "--audit-log", code=2)
        refused(node, "inside the data directory", KEY, new_key(node.data_dir, "key"), code=2)
        refused(node, "the file name is empty", KEY, "", code=2)
        lockstep(tools, "backup", "restore", "any", "--data-dir", directory + "/restored", KEY, "", code=2, says="the file name is empty")
        before = files_of(node)
        for tool in (["inspect", node.data_dir], ["backup", "create", directory + "/backup", "--data-dir", node.data_dir]):
            lockstep(tools, *tool, code=1, says="the data directory is encrypted")
            lockstep(tools, *tool, KEY, other, code=1, says="wrong encryption key")
            lockstep(tools, *tool, KEY, other, PREVIOUS, key)
        check(files_of(node) == before, "a tool changed a file")
        # Earlier releases read up to format 7, and refuse a higher one before they open anything.
        check(before[pathlib.Path(node.data_dir, "shard-0/IDENTITY")].startswith(b"lockstep 100"), "no fence for older releases")
        os.rename(keys, directory + "/new")
        refused(node, "KEYS is missing", KEY, key)
        os.rename(directory + "/old", keys)
        refused(node, "outdated or from another data directory", KEY, other)


def backups_and_recoveries_stay_encrypted(tools, directory):
    key, other, backup_key = (new_key(directory, name) for name in ("a.key", "b.key", "backup.key"))
    backup, snapshot = directory + "/backup", directory + "/snapshot"
    with Cluster(tools.serve, 1, directory) as cluster:
        node = cluster.nodes[0]

        def serves(*flags):
            set_flags(node, *flags)
            node.start()
            tools.await_leader([node])
            check(tools.get(node, SECRET) == SECRET and not leaks(node), leaks(node))
            node.kill()
        set_flags(node, KEY, key)
        node.start()
        tools.await_leader([node])
        check(tools.put(node, SECRET, SECRET).returncode == 0, "no put")
        lockstep(tools, "snapshot", "save", snapshot, "--endpoints", node.client)
        node.kill()
        check(json.loads(lockstep(tools, "inspect", node.data_dir, KEY, key, "-w", "json"))["shards"][0]["encrypted"], "inspect")
        lockstep(tools, "backup", "create", backup, "--data-dir", node.data_dir, KEY, key, says="but this backup is not")
        lockstep(tools, "backup", "create", backup, "--data-dir", node.data_dir, KEY, key, "--backup-key-file", backup_key)

        # The recovery deletes its temporary backup, so a second name keeps the file. A slow test may miss it.
        rescue, kept = node.data_dir + "/force-new-cluster.backup", pathlib.Path(directory, "rescue")
        set_flags(node, KEY, key, "--force-new-cluster")
        node.start()
        while not kept.exists() and node.alive() and "recovery.done" not in node.log():
            with contextlib.suppress(FileNotFoundError):
                os.link(rescue, kept)
        tools.await_leader([node])
        node.kill()
        check(not kept.exists() or kept.read_bytes().startswith(b"LKSTSREC"), "the temporary backup is plaintext")
        serves(KEY, key)

        for restore in (["backup", "restore", backup, "--backup-key-file", backup_key], ["snapshot", "restore", snapshot]):
            shutil.rmtree(node.data_dir)
            lockstep(tools, *restore, *member_flags(node), KEY, other)
            check(not leaks(node), leaks(node))
            refused(node, "the data directory is encrypted")
            serves(KEY, other)


def corruption_is_repaired_across_a_rotation(tools, directory):
    first, second = new_key(directory, "first.key"), new_key(directory, "second.key")
    with Cluster(tools.serve, 3, directory, extra=["--log-level", "debug"]) as cluster:
        for node in cluster.nodes:
            set_flags(node, KEY, first)
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        for number in range(20):
            check(tools.put(node, SECRET + str(number), SECRET + os.urandom(2000).hex()).returncode == 0, "no put")
        for pattern, event, flags in (("log/0*.log", "log.repaired", [KEY, second, PREVIOUS, first]),
                                      ("state/*.sst", "store.set_aside", [KEY, first, PREVIOUS, second])):
            wait_until("a pass of the scrubber", lambda: "scrub.pass" in node.log())
            node.terminate()
            check(event not in node.log(), "intact files were taken for corrupt")
            path = max(pathlib.Path(node.data_dir).glob("shard-0/" + pattern), key=lambda one: len(one.read_bytes().rstrip(b"\0")))
            content = bytearray(path.read_bytes())
            content[len(content.rstrip(b"\0")) // 2] ^= 1
            path.write_bytes(content)
            set_flags(node, *flags)
            node.start()
            wait_until(event, lambda: event in node.log(), 60)
            tools.await_leader(cluster.nodes)
            check(tools.get(node, SECRET + "19").startswith(SECRET) and not leaks(node), leaks(node))


def a_large_transaction_spills_encrypted(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=[KEY, new_key(directory, "a.key")]) as cluster:
        node = cluster.nodes[0]
        cluster.start()
        tools.await_leader([node])
        # A deletion writes each key again, so deleting long keys exceeds the 24 MiB of memory.
        for number in range(40):
            puts = "".join("put %s%d-%d-%s v\n" % (SECRET, number, i, os.urandom(4000).hex()) for i in range(100))
            lockstep(tools, "txn", "--endpoints", node.client, stdin="\n" + puts + "\n\n")
        spills = set()
        with subprocess.Popen([tools.lockstep, "del", SECRET, "--prefix", "--endpoints", node.client, "--command-timeout", "60s"],
                              stdout=subprocess.PIPE) as deletion:
            while deletion.poll() is None:
                for path in pathlib.Path(node.data_dir).glob("shard-0/state/spill-*"):
                    with contextlib.suppress(FileNotFoundError), path.open("rb") as spill:
                        spills.add(spill.read(8))
            check(deletion.communicate()[0] == b"4000\n", "the deletion failed")
        check(spills - {b""} == {b"LKSTSEAL"}, "spills begin with %s" % spills)
        node.terminate()
        check(not leaks(node), leaks(node))
        lockstep(tools, "inspect", node.data_dir, KEY, directory + "/a.key")


def clear_backups_say_so(tools, directory):
    warning = "is encrypted, but"
    sealing = ["--backup-key-file", new_key(directory, "backup.key")]
    for name, encryption in (("plain", []), ("encrypted", [KEY, new_key(directory, "disk.key")])):
        home = os.path.join(directory, name)
        for folder in ("scheduled", "chain", "sealed-chain"):
            os.makedirs(os.path.join(home, folder))
        port, = free_ports(1)
        with Cluster(tools.serve, 1, home, extra=[*encryption, "--backup-target", home + "/scheduled", "--backup-unencrypted"]) as cluster:
            node, = cluster.nodes
            node.start()
            tools.await_leader([node])

            def warns(*words):
                done = run([tools.lockstep, *words, "--endpoints", node.client])
                check(done.returncode == 0 and warning not in done.stdout, done)
                return warning in done.stderr
            warns("admin", "partitions", "create", "--split-at", "m")
            warns("admin", "keyspace", "create", "events", "--port-offset", str(port - int(node.client.split(":")[1])))
            wait_until("the keyspace", lambda: run([tools.lockstep, "put", "k", "v", "--endpoints", f"127.0.0.1:{port}"]).returncode == 0)
            for words in (["backup", "create", home + "/file"], ["snapshot", "save", home + "/file"], ["ranges", "backup", home + "/chain"],
                          ["snapshot", "save", home + "/file", "--keyspace", "events"],
                          ["backup", "schedule", "set", "daily", "--every", "1d"], ["backup", "schedule", "list", "-w", "json"]):
                check(warns(*words) == bool(encryption), (name, words))
            for words in (["backup", "create", home + "/sealed"], ["snapshot", "save", home + "/sealed"],
                          ["ranges", "backup", home + "/sealed-chain"]):
                check(not warns(*words, *sealing), (name, words))
            check(("backup.unencrypted" in node.log()) == bool(encryption), node.log())
            node.terminate()
            node.command[-1:] = sealing
            node.start()
            tools.await_leader([node])
            check(not warns("backup", "schedule", "list"), "a schedule with a key")


def a_hub_is_encrypted(tools, directory):
    with Hub(tools, 1, directory) as hub:
        node, store = hub.nodes[0], directory + "/store"
        hub.start()
        sync = ["--hub", hub.urls(), "--token-file", hub.token("token"), *TENANT]
        lockstep(tools, "docs", "init", store)
        lockstep(tools, "docs", "put", store, "notes", json.dumps({"_id": SECRET, "text": SECRET}))
        lockstep(tools, "docs", "sync", store, *sync)
        node.terminate()
        check(leaks(node), "the search finds nothing in plaintext")
        set_flags(node, KEY, new_key(directory, "hub.key"))
        hub.start()
        lockstep(tools, "docs", "init", store + "2")
        lockstep(tools, "docs", "sync", store + "2", *sync)
        check(SECRET in lockstep(tools, "docs", "find", store + "2", "notes", "{}"), "the document is lost")
        check(not leaks(node), leaks(node))
        lockstep(tools, "backup", "create", directory + "/hub.backup", "--endpoints", hub.endpoints(), "--token-file", hub.admin,
                 says="this backup is not")


main([a_cluster_changes_keys_member_by_member, wrong_keys_and_flags_change_nothing, backups_and_recoveries_stay_encrypted,
      corruption_is_repaired_across_a_rotation, a_large_transaction_spills_encrypted, clear_backups_say_so, a_hub_is_encrypted])
