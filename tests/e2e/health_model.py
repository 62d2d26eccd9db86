#!/usr/bin/env python3
"""`lockstep doctor` and /metrics agree, and see what only a comparison of the members or a look at all groups shows."""

import json
import os
import pathlib
import re
import socket
import urllib.request

from any_service import admin, expect, restart, start
from backup_schedules import make_target
from doctor import await_finding, await_health, doctor, repair, start_healthy
from support import Cluster, check, free_ports, main, run, wait_until


def metrics(node):
    with urllib.request.urlopen("http://%s/metrics" % node.client, timeout=10) as page:
        return page.read().decode()


def await_metric(tools, nodes, text):
    wait_until(text, lambda: text in metrics(tools.leader(nodes) or nodes[0]), 60)


def zones_settings_and_releases(tools, directory):
    zones = dict(n1="a", n2="b", n3="c")
    with Cluster(tools.serve, 3, directory, extra=lambda name: ["--zone", zones[name]]) as cluster:
        first, _, third = cluster.nodes
        start_healthy(tools, cluster)
        release = re.search(r"\d+\.\d+\.\d+", expect([tools.lockstep, "version"]))[0]
        text = doctor(tools, first).stdout
        check("Release %s on n1, n2, n3." % release in text and "any 1 node. It can lose zone a or b or c." in text, text)
        for line in ('lockstep_build_info{release="%s"} 1' % release, 'lockstep_health_status{status="healthy"} 1', "_spare_nodes 1"):
            await_metric(tools, cluster.nodes, line)

        restart(tools, third, "--max-txn-ops", "7")
        check("--max-txn-ops: 128 on" in await_finding(tools, first, "settings_differ")["problem"], "the values are not named")
        await_metric(tools, cluster.nodes, 'lockstep_health_condition{check="settings_differ",severity="warning",member=""} 1')
        third.kill()
        await_finding(tools, first, "member_down", "n3")
        can_lose = json.loads(doctor(tools, first, "-w", "json").stdout)["can_lose"]
        check((can_lose["nodes"], can_lose["vital_zones"]) == (0, ["a", "b"]), can_lose)


def a_zone_holds_the_voters_and_outlasts_its_node(tools, directory):
    zones = dict(n1="a", n2="a", n3="b", n4="c")
    with Cluster(tools.serve, 4, directory) as cluster:
        node = start_healthy(tools, cluster)
        for name, zone in zones.items():
            admin(tools, [node], "admin", "node", "zone", name, zone)
        check("voters n1, n2, of 4" in await_finding(tools, node, "zone_majority")["problem"], "the voters are not named")
        old = cluster.nodes[3]
        old.kill()
        tools.await_leader(cluster.nodes[:3])
        repair(tools, directory, await_finding(tools, node, "member_down", "n4")["repair"])
        at = old.command.index("--initial-cluster")
        old.command[at:at + 2] = ["--join", "http://" + node.client]
        old.command[old.command.index("--data-dir") + 1] += "-new"
        old.start()
        wait_until("the zone of the new node", lambda: {
            one["name"]: one["zone"] for one in json.loads(doctor(tools, node, "-w", "json").stdout)["nodes"]} == zones, 40)


def an_unfinished_upgrade(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--max-protocol-version", "7"]) as cluster:
        node = start_healthy(tools, cluster)
        del node.command[-2:]
        restart(tools, node)
        repair(tools, directory, await_finding(tools, node, "upgrade_unfinished")["repair"])
        await_health(tools, node)


def flapping_leaders(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        node = start_healthy(tools, cluster)
        ids = {one["name"]: one["id"] for one in json.loads(admin(tools, [node], "member", "list", "-w", "json"))}
        for _ in range(6):
            leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
            admin(tools, cluster.nodes, "leader", "transfer", ids["n2" if leader.name == "n1" else "n1"])
        await_finding(tools, node, "leader_flapping")


def full_quotas_of_a_keyspace_and_the_partitions(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        offset = free_ports(1)[0] - int(node.client.split(":")[1])
        admin(tools, [node], "admin", "keyspace", "create", "events", "--port-offset=%d" % offset, "--quota-bytes", "1000000")
        admin(tools, [node], "ranges", "put", "k", "v")
        admin(tools, [node], "admin", "config", "set", "partitions/quota-bytes", "1000000")
        for keyspace in ("events", "partitions"):
            def put(value):
                words = [tools.lockstep, "put", "k", value, "--keyspace", keyspace, "--endpoints", node.client]
                return run(words)
            wait_until("a refusal", lambda: "space exceeded" in put(os.urandom(50_000).hex()).stderr, 60)
            finding = await_finding(tools, node, "quota")
            check(finding["severity"] == "critical" and keyspace in finding["problem"], finding)
            repair(tools, directory, finding["repair"])
            await_health(tools, node)
            check(put("v").returncode == 0, "puts are still refused")


def connections_and_endpoints(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--max-client-connections", "20"]) as cluster:
        node = start_healthy(tools, cluster)
        host, port = node.client.split(":")
        held = [socket.create_connection((host, int(port))) for _ in range(20)]
        await_finding(tools, node, "connections_exhausted", "n1")
        for connection in held:
            connection.close()
        await_health(tools, node)
        dead = "127.0.0.1:%d" % free_ports(1)[0]
        done = doctor(tools, node, "--endpoints", dead)
        check(done.returncode == 1 and "[endpoint_unreachable] " + dead in done.stdout, done.stdout)


def a_limit_that_keeps_refusing(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--max-response-bytes", "1048576"]) as cluster:
        node = start_healthy(tools, cluster)
        for number in range(20):
            check(tools.put(node, "k%d" % number, "v" * 100_000).returncode == 0, "a put failed")

        def is_reported():
            check(run([tools.lockstep, "get", "--prefix", "k", "--endpoints", node.client]).returncode != 0, "the read is not refused")
            return "[requests_refused] n1" in doctor(tools, node).stdout
        wait_until("the finding", is_reported, 60)
        await_health(tools, node)


def an_expiring_authority(tools, directory):
    expect([tools.lockstep, "cert", "ca", "--days", "3", "--out", directory])
    expect([tools.lockstep, "cert", "issue", "n1", "--hosts", "127.0.0.1", "--days", "2", "--out", directory])
    files = {"cert": "n1.pem", "key": "n1-key.pem", "trusted-ca": "ca.pem"}
    flags = ["--%s%s-file=%s/%s" % (port, flag, directory, name) for port in ("", "peer-") for flag, name in files.items()]
    tools.client_flags = ["--cacert", directory + "/ca.pem", "--cert", directory + "/n1.pem", "--key", directory + "/n1-key.pem"]
    with Cluster(tools.serve, 1, directory, extra=flags, scheme="https") as cluster:
        text = doctor(tools, start(tools, cluster)).stdout
        check("its peer CA certificate %s/ca.pem expires at" % directory in text, text)


def a_backup_that_is_gone_or_cut_is_taken_anew(tools, directory):
    target = make_target(directory)
    flags = ["--backup-target", str(target), "--backup-unencrypted", "--backup-schedule", "daily:every=24h"]
    with Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)

        def verified():
            return [file for file in sorted(target.rglob("*.backup")) if os.path.exists(str(file) + ".verified")]

        def overwrite(file):
            file.write_bytes(file.read_bytes()[:-40] + b"x" * 40)
        for damage in (lambda file: os.truncate(file, file.stat().st_size - 1), os.remove, overwrite):
            damage(verified()[-1])
            await_health(tools, node)
            expect([tools.lockstep, "backup", "verify", str(verified()[-1])])
        away = target.rename(directory + "/away")
        check("[backup_" in doctor(tools, node).stdout, "a missing target is not seen before the next backup")
        away.rename(target)
        await_health(tools, node)


def two_voters_with_different_backup_keys(tools, directory):
    target = make_target(directory)

    def flags(name):
        key = pathlib.Path(directory, name + ".key")
        key.write_text(os.urandom(32).hex())
        return ["--backup-target", str(target), "--backup-key-file", str(key), "--auth-token", f"jwt,sign-method=HS256,priv-key={key}"]
    with Cluster(tools.serve, 2, directory, extra=flags) as cluster:
        report = doctor(tools, start(tools, cluster)).stdout
        check("[two_voters]" in report and "the members differ in --backup-key-file" in report, report)
        check("the members differ in --auth-token priv-key" in report, report)


def key_files_change_under_a_running_member(tools, directory):
    disk, backup = (pathlib.Path(directory, name) for name in ("disk.key", "backup.key"))
    for key in disk, backup:
        key.write_text(os.urandom(32).hex())
    flags = ["--backup-target", str(make_target(directory)), "--backup-key-file", str(backup), "--encryption-key-file", str(disk)]
    with Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)
        for file, is_replaced in (disk, True), (disk, False), (backup, True), (pathlib.Path(node.data_dir, "encryption/KEYS"), False):
            kept = file.rename(directory + "/kept")
            if is_replaced:
                file.write_text(os.urandom(32).hex())
            check(str(file) in await_finding(tools, node, "key_file", "n1")["problem"], "the file is not named")
            kept.rename(file)
            await_health(tools, node)


if __name__ == "__main__":
    main([zones_settings_and_releases, a_zone_holds_the_voters_and_outlasts_its_node, an_unfinished_upgrade, flapping_leaders,
          full_quotas_of_a_keyspace_and_the_partitions, connections_and_endpoints, a_limit_that_keeps_refusing,
          an_expiring_authority, a_backup_that_is_gone_or_cut_is_taken_anew, two_voters_with_different_backup_keys,
          key_files_change_under_a_running_member])
