#!/usr/bin/env python3
"""RocksDB's manifest as a power loss leaves it, and corrupt: on a single node and in a document store, with and without encryption."""

import json
import os
import pathlib
import shutil
import struct

from support import Cluster, check, main, run, wait_until

KEY = "--encryption-key-file"


def manifest_of(directory):
    return max(pathlib.Path(directory).rglob("MANIFEST-*"))


def record(payload):
    """In RocksDB's log format."""
    crc = 0xFFFFFFFF
    for byte in b"\1" + payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    crc ^= 0xFFFFFFFF
    return struct.pack("<IHB", ((crc >> 15 | crc << 17) + 0xA282EAD8) % 2**32, len(payload), 1) + payload


def tear(directory, written):
    """Appends 300 bytes, of which only the first ones have reached the disk."""
    manifest = manifest_of(directory)
    content = manifest.read_bytes()
    whole = struct.pack("<I", 280) + b"r" * 296 if content.startswith(b"LKSTSEAL") else record(b"r" * 200)
    manifest.write_bytes(content + whole[:written].ljust(300, b"\0"))


def corruptions(directory):
    """Changes the manifest in one way after another, and restores it at the end."""
    manifest = manifest_of(directory)
    content = manifest.read_bytes()
    middle = len(content) // 2
    for changed in (content[:middle] + bytes(16) + content[middle + 16:], content[:-3] + bytes([content[-3] ^ 0x40]) + content[-2:]):
        manifest.write_bytes(changed)
        yield
        check(manifest.read_bytes() == changed, "a corrupt manifest was changed")
    manifest.write_bytes(content)


def lost_ends(directory):
    """Zeroes or cuts off ever more synced records. Each must end in a refusal that changes no file of the store."""
    manifest = manifest_of(directory)
    content = manifest.read_bytes()

    def files():
        return {path.name: path.read_bytes() for path in manifest.parent.iterdir()}
    for kept in (len(content) * 2 // 3, len(content) // 2, len(content) // 4):
        for changed in (content[:kept], content[:kept].ljust(len(content), b"\0")):
            manifest.write_bytes(changed)
            before = files()
            yield
            check(files() == before, f"a refused start has changed the store, with {kept} of {len(content)} bytes")
    manifest.write_bytes(content)


def restore(tools, node, snapshot, flags):
    """Afterwards only the tables have the node's keys."""
    shutil.rmtree(node.data_dir)
    named = [word for flag in ("--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls")
             for word in (flag, node.command[node.command.index(flag) + 1])]
    done = run([tools.lockstep, "snapshot", "restore", snapshot, *named, *flags])
    check(done.returncode == 0, done)


def save_one_key(tools, cluster, directory):
    cluster.start()
    tools.await_leader(cluster.nodes)
    first = cluster.nodes[0]
    check(tools.put(first, "key", "value").returncode == 0, "no put")
    snapshot = os.path.join(directory, "snapshot")
    check(run([tools.lockstep, "snapshot", "save", snapshot, "--endpoints", first.client]).returncode == 0, "no snapshot")
    for node in cluster.nodes:
        node.terminate()
    return snapshot


def new_key(directory, name):
    pathlib.Path(directory, name).write_text(os.urandom(32).hex())
    return os.path.join(directory, name)


def check_refused(node):
    for done in (run(node.command + ["--check-restart"]), run(node.command)):
        check(done.returncode == 1 and "MANIFEST" in done.stderr, done)


def try_node(tools, directory, key_flags, converting_flags):
    with Cluster(tools.serve, 1, directory, extra=key_flags) as cluster:
        node, = cluster.nodes
        keys = []

        def serve():
            node.start()
            tools.await_leader([node])
            check(all(tools.get(node, key) == key for key in keys), "a write is lost")
            keys.append(f"k{len(keys)}")
            check(tools.put(node, keys[-1], keys[-1]).returncode == 0, "no put")
        serve()
        for written in (0, 3, 5, 100, 205):
            node.terminate() if written == 3 else node.kill()
            tear(node.data_dir, written)
            inspected = run([tools.lockstep, "inspect", node.data_dir, *key_flags])
            check(inspected.returncode == 0, inspected)
            rehearsed = run(node.command + ["--check-restart"])
            check(rehearsed.returncode == 0, rehearsed)
            serve()
        node.kill()
        for _ in corruptions(node.data_dir):
            check_refused(node)
        tear(node.data_dir, 100)
        node.command = node.command[:len(node.command) - len(key_flags)] + converting_flags
        serve()


def a_single_node_starts_and_loses_nothing(tools, directory):
    try_node(tools, directory, [], [KEY, new_key(directory, "key")])


def an_encrypted_node_does_too(tools, directory):
    old = new_key(directory, "old")
    try_node(tools, directory, [KEY, old], [KEY, new_key(directory, "new"), "--previous-encryption-key-file", old])


def a_document_store_opens_and_loses_nothing(tools, directory):
    for name, flags in (("plain", []), ("encrypted", ["--passphrase-file", new_key(directory, "passphrase")])):
        store = os.path.join(directory, name)

        def docs(command, *words):
            return run([tools.lockstep, "docs", command, store, *words, *flags])
        check(docs("init").returncode == 0, "no store")
        for count, written in enumerate((0, 5, 100)):
            check(docs("put", "notes", json.dumps({"_id": count})).returncode == 0, "no put")
            tear(store, written)
            examined, counted = docs("doctor"), docs("count", "notes")
            check(examined.returncode == 0 and counted.stdout.strip() == str(count + 1), (examined, counted))
        check(docs("put", "notes", "{}").returncode == 0, "no put")
        for _ in corruptions(store):
            check(docs("put", "notes", "{}").returncode != 0 and docs("doctor").returncode != 0, "corruption is not noticed")


def a_refused_node_keeps_its_tables(tools, directory):
    for name, flags in (("plain", []), ("encrypted", [KEY, new_key(directory, "key")])):
        os.mkdir(own := os.path.join(directory, name))
        with Cluster(tools.serve, 1, own, extra=flags) as cluster:
            node, = cluster.nodes
            restore(tools, node, save_one_key(tools, cluster, own), flags)
            for _ in lost_ends(node.data_dir):
                check_refused(node)
            node.start()
            tools.await_leader([node])
            check(tools.get(node, "key") == "value", "the key is lost")


def a_missing_table_is_named_with_a_way_out(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node, = cluster.nodes
        restore(tools, node, save_one_key(tools, cluster, directory), [])
        table = max(pathlib.Path(node.data_dir).rglob("*.sst"))
        table.unlink()
        done = run(node.command)
        check(done.returncode == 1 and all(words in done.stderr for words in (table.name, "lost the record", "restore a backup")), done)


def a_member_gets_the_state_from_its_peers(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        snapshot = save_one_key(tools, cluster, directory)
        for node in cluster.nodes:
            restore(tools, node, snapshot, [])
        harmed = cluster.nodes[0]
        manifest = manifest_of(harmed.data_dir)
        os.truncate(manifest, manifest.stat().st_size // 2)
        cluster.start()
        tools.await_leader(cluster.nodes)
        wait_until("the member has the key", lambda: tools.get(harmed, "key", "s") == "value")
        check("replica.state_lost" in harmed.log(), "the member has not lost its state")


def the_scrubber_notices_a_lost_end(tools, directory):
    for name, flags in (("plain", []), ("encrypted", [KEY, new_key(directory, "key")])):
        os.mkdir(own := os.path.join(directory, name))
        with Cluster(tools.serve, 1, own, extra=flags) as cluster:
            node, = cluster.nodes
            node.start()
            tools.await_leader([node])
            check(tools.put(node, "key", os.urandom(50_000).hex()).returncode == 0, "no put")
            node.terminate()
            # The first pass then takes some seconds to come to the manifest.
            node.command.append("--scrub-rate=20000")
            node.start()
            tools.await_leader([node])
            with open(manifest_of(node.data_dir), "r+b") as manifest:
                manifest.seek(-20, os.SEEK_END)
                manifest.write(bytes(20))
            wait_until("the scrubber notices", lambda: "scrub.store_damaged" in node.log(), 60)


def a_refused_document_store_keeps_its_tables(tools, directory):
    for name, flags in (("plain", []), ("encrypted", ["--passphrase-file", new_key(directory, "passphrase")])):
        store = os.path.join(directory, name)

        def docs(command, *words):
            return run([tools.lockstep, "docs", command, store, *words, *flags])
        check(docs("init").returncode == 0 and docs("put", "notes", "{}").returncode == 0, "no store")
        for _ in lost_ends(store):
            for done in [docs("put", "notes", "{}")] + ([docs("rekey")] if flags else []):
                check(done.returncode != 0 and "MANIFEST" in done.stderr, done)
        check(docs("put", "notes", "{}").returncode == 0 and docs("count", "notes").stdout.strip() == "2", "a document is lost")


if __name__ == "__main__":
    main([a_single_node_starts_and_loses_nothing, an_encrypted_node_does_too, a_document_store_opens_and_loses_nothing,
          a_refused_node_keeps_its_tables, a_member_gets_the_state_from_its_peers, a_refused_document_store_keeps_its_tables,
          the_scrubber_notices_a_lost_end, a_missing_table_is_named_with_a_way_out])
