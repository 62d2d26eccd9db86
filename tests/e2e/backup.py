#!/usr/bin/env python3
"""`lockstep backup` and --force-new-cluster on real files: other members, hubs, bad files and wrong directories."""

import json
import os
import pathlib

from docs_sync import Hub, Laptop
from support import Cluster, check, main, run


def backup(tools, *words, code=0, says=""):
    done = run([tools.lockstep, "backup", *words])
    check(done.returncode == code and says in done.stderr, "%s: exit %d: %s" % (words, done.returncode, done.stderr))
    return done.stdout


def member_flags(node):
    known = ("--name", "--data-dir", "--wal-dir", "--shards", "--initial-cluster", "--initial-advertise-peer-urls")
    return [word for pair in zip(node.command, node.command[1:]) if pair[0] in known for word in pair]


def restore(tools, path, node, **expected):
    backup(tools, "restore", path, *member_flags(node), **expected)


def below(directory, name):
    os.mkdir(os.path.join(directory, name))
    return os.path.join(directory, name)


def contents(directory):
    return {path: path.read_bytes() for path in pathlib.Path(directory).rglob("*") if path.is_file()}


def revision(tools, node):
    return json.loads(run([tools.lockstep, "get", "x", "-w", "json", "--endpoints", node.client]).stdout)["header"]["revision"]


def one_member_becomes_three_with_shards_and_then_one_again(tools, directory):
    path, value = directory + "/backup", os.urandom(600_000).hex()
    with Cluster(tools.serve, 1, below(directory, "old")) as old:
        old.start()
        tools.await_leader(old.nodes)
        for i in range(8):
            check(run([tools.lockstep, "put", "k%d" % i, "--endpoints", old.endpoints()], stdin=value).returncode == 0, "put")
        backup(tools, "create", path, "--endpoints", old.endpoints())
    with Cluster(tools.serve, 3, directory, extra=lambda name: ["--wal-dir", directory + "/wal-" + name]) as new:
        new.set_shards(2)
        for node in new.nodes:
            restore(tools, path, node)
        new.start()
        tools.await_leader(new.nodes)
        check(all(tools.get(node, "k7") == value for node in new.nodes), "a member lacks the data")
        survivor = new.nodes[2]
        check(tools.put(survivor, "last", "write").returncode == 0, "the restored cluster takes no write")
        before, member = revision(tools, survivor), tools.status(survivor)["member_id"]
        for node in new.nodes:
            node.kill()
        survivor.command.append("--force-new-cluster")
        for _ in range(2):
            survivor.start()
            tools.await_leader([survivor])
            check(tools.get(survivor, "last") == "write" and tools.get(survivor, "k0") == value, "a write is lost")
            check(revision(tools, survivor) == before + 10**8, "the revision must rise once")
            check(tools.status(survivor)["member_id"] == member, "the member has another id")
            survivor.kill()
        check(os.path.islink(survivor.data_dir + "/shard-1/log"), "the log has left --wal-dir")


def a_second_restore_reuses_no_revision(tools, directory):
    def must(*words):
        done = run([tools.lockstep, *words])
        check(done.returncode == 0, "%s: %s" % (words, done.stderr))

    with Cluster(tools.serve, 1, directory) as old:
        old.start()
        tools.await_leader(old.nodes)
        tools.put(old.nodes[0], "k", "old")
        must("backup", "create", directory + "/backup", "--endpoints", old.endpoints())
        must("snapshot", "save", directory + "/snapshot", "--endpoints", old.endpoints())
    for kind in "backup", "snapshot":
        seen = 2
        for count, flags in (1, []), (3, []), (1, ["--bump-revision", "100"]):
            with Cluster(tools.serve, count, below(directory, kind + str(seen))) as new:
                for node in new.nodes:
                    must(kind, "restore", directory + "/" + kind, *member_flags(node), *flags)
                new.start()
                tools.await_leader(new.nodes)
                for node in new.nodes:
                    must("put", "k", "new", "--endpoints", node.client)
                if flags:
                    check(revision(tools, node) == 103, "a bump that the operator chose is not exact")
                    continue
                watch = run([tools.lockstep, "watch", "k", "--rev", str(seen + 1), "--endpoints", node.client])
                check("compacted" in watch.stderr, "a watch of the cluster before: " + watch.stderr)
                revisions = {revision(tools, node) for node in new.nodes}
                check(len(revisions) == 1 and seen + count < min(revisions) < 10**14, "%s after %d" % (revisions, seen))
                seen = min(revisions)


def mistakes_are_refused_and_change_nothing(tools, directory):
    backups = below(directory, "backups")
    path, target = backups + "/good", directory + "/target"
    with Cluster(tools.serve, 1, directory) as cluster:
        node = cluster.nodes[0]
        cluster.start()
        tools.await_leader([node])
        tools.put(node, "k", "a secret value")
        backup(tools, "create", path, "--data-dir", node.data_dir, code=1, says="in use")
    before = contents(node.data_dir)
    backup(tools, "create", path, "--data-dir", node.data_dir, says="may have lagged")
    good = pathlib.Path(path).read_bytes()
    backup(tools, "create", path, "--endpoints", node.client, code=3)
    backup(tools, "create", path, "--data-dir", backups, code=1, says="not the data directory")
    backup(tools, "create", path, "--data-dir", node.data_dir, "--service", "hub", code=2, says="its service is 'kv'")
    check(contents(backups) == {pathlib.Path(path): good}, "a failed backup replaced the last one, or left files")
    restore(tools, path, node, code=1, says="not empty")
    as_hub = run([tools.lockstep, "docs", *node.command[1:], "--force-new-cluster"])
    check(as_hub.returncode == 1 and "belongs to the service 'kv'" in as_hub.stderr, as_hub.stderr)
    check(contents(node.data_dir) == before, "the stopped member's directory has changed")

    key = ("--encrypt-key-file", directory + "/key")
    pathlib.Path(key[1]).write_text(os.urandom(32).hex())
    backup(tools, "create", key[1], "--data-dir", node.data_dir, *key, code=2, says="is the --encrypt-key-file")
    saved = run([tools.lockstep, "snapshot", "save", key[1], "--endpoints", node.client, *key])
    check(saved.returncode == 2 and "is the --encrypt-key-file" in saved.stderr, saved.stderr)
    backup(tools, "create", backups + "/encrypted", "--data-dir", node.data_dir, *key)
    encrypted = pathlib.Path(backups, "encrypted").read_bytes()
    check(b"a secret value" in good and b"a secret value" not in encrypted, "the encrypted file shows a value")
    listed = json.loads(backup(tools, "list", backups, "-w", "json", *key))
    check([(one["service"], one["mode"]) for one in listed] == [("kv", "offline")] * 2, listed)
    for bad, says in ((good[:-1], "truncated"), (good.replace(b"secret", b"public"), "checksum"), (b"", "not a Lockstep backup"),
                      (encrypted, "--encrypt-key-file")):
        pathlib.Path(directory, "bad").write_bytes(bad)
        backup(tools, "verify", directory + "/bad", code=1, says=says)
        backup(tools, "restore", directory + "/bad", "--data-dir", target, code=1, says=says)
        check(not os.path.exists(target), "a refused restore left a directory")


def a_hub_is_restored_and_rescued(tools, directory):
    path = directory + "/backup"
    with Hub(tools, 3, below(directory, "old")) as hub, Hub(tools, 1, below(directory, "new")) as restored:
        def count_at(server, name):
            fresh = Laptop(tools, server, directory, name)
            fresh.must_sync()
            return len(fresh.facts())

        hub.start()
        laptop = Laptop(tools, hub, directory, "laptop")
        laptop.agent("remember", "ann", "tea", "likes it")
        laptop.must_sync()
        backup(tools, "create", path, "--endpoints", hub.urls(), "--token-file", laptop.token, code=1, says="401")
        check(hub.get(hub.nodes[0], "/v1/backup")[0] == 401, "a backup needs no token")
        backup(tools, "create", path, "--endpoints", hub.urls(), "--token-file", hub.admin)
        laptop.agent("remember", "ann", "coffee", "avoids it")
        laptop.must_sync()
        for node in hub.nodes:
            node.kill()

        hub.nodes = hub.nodes[:1]
        hub.nodes[0].command.append("--force-new-cluster")
        hub.start()
        check(count_at(hub, "second") == 2, "the survivor lost a document")
        check("suspended" in laptop.sync().stderr, "the survivor accepts a token that may have been revoked")

        backup(tools, "restore", path, "--keep-tokens", *member_flags(restored.nodes[0]), says="revoke them once more")
        restored.start()
        check(count_at(restored, "third") == 1, "the restored hub does not have the backup's documents")
        laptop.hub = restored
        laptop.must_sync()
        check(len(laptop.facts()) == 2 and count_at(restored, "fourth") == 2, "the document that the backup lacks is lost")


if __name__ == "__main__":
    main([one_member_becomes_three_with_shards_and_then_one_again, a_second_restore_reuses_no_revision,
          mistakes_are_refused_and_change_nothing, a_hub_is_restored_and_rescued])
