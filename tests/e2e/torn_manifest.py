#!/usr/bin/env python3
"""RocksDB's manifest as a power loss leaves it, and corrupt: on a single node and in a document store, with and without encryption."""

import json
import os
import pathlib
import struct

from support import Cluster, check, main, run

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


def new_key(directory, name):
    pathlib.Path(directory, name).write_text(os.urandom(32).hex())
    return os.path.join(directory, name)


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
            serve()
        node.kill()
        for _ in corruptions(node.data_dir):
            done = run(node.command)
            check(done.returncode == 1 and "MANIFEST" in done.stderr, done)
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


if __name__ == "__main__":
    main([a_single_node_starts_and_loses_nothing, an_encrypted_node_does_too, a_document_store_opens_and_loses_nothing])
