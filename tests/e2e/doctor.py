#!/usr/bin/env python3
"""Produces each problem that `lockstep doctor` knows, runs the commands that it suggests, and expects a healthy cluster."""

import contextlib
import glob
import http.client
import json
import os
import pathlib
import resource
import shutil
import signal

from any_service import admin, expect, restart, start, use_token
from backup_schedules import await_backups, every_second, make_target, with_failing_files
from faulty_machine import do, faulty_cluster
from full_disk import SmallDisk, enter_mount_namespace
from support import Cluster, check, main, run, wait_until


def doctor(tools, node, *flags):
    return run([tools.lockstep, "doctor", "--endpoints", node.client, *tools.client_flags, *flags])


def await_finding(tools, node, name, member="", code=1):
    seen = []

    def find():
        done = doctor(tools, node, "-w", "json")
        seen[:] = json.loads(done.stdout)["findings"]
        return done.returncode == code and [one for one in seen if (one["check"], one["member"]) == (name, member)]
    try:
        return wait_until(name, find, 40)[0]
    finally:
        print("  " + "; ".join("%(check)s %(member)s: %(problem)s" % one for one in seen))


def await_health(tools, node):
    wait_until("no findings", lambda: doctor(tools, node).returncode == 0, 40)


def start_healthy(tools, cluster, client_flags=()):
    tools.client_flags = list(client_flags)
    await_health(tools, start(tools, cluster))
    return cluster.nodes[0]


def repair(tools, directory, steps):
    commands = [step["command"] for step in steps if step["command"]]
    check(commands, "no command in %s" % steps)
    path = os.path.dirname(tools.lockstep) + os.pathsep + os.environ["PATH"]
    for command in commands:
        expect(["env", "-C", directory, "PATH=" + path, "CA=" + directory, "LOCKSTEP_COMMAND_TIMEOUT=30s", "sh", "-ec", command])


def lost_members_and_a_lost_quorum(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        first, second, third = cluster.nodes
        start_healthy(tools, cluster)
        admin(tools, [first], "put", "k", "v")
        third.process.send_signal(signal.SIGSTOP)
        check("Examined 2 of 3" in doctor(tools, first).stdout, "a member that hangs was not noticed")
        third.kill()
        tools.await_leader([first, second])
        repair(tools, directory, await_finding(tools, first, "member_down", "n3")["repair"])
        await_finding(tools, first, "two_voters")
        second.kill()
        steps = await_finding(tools, first, "quorum_lost")["repair"]
        first.kill()
        await_finding(tools, first, "member_unreachable", first.client, 3)
        repair(tools, directory, steps)
        restart(tools, first, "--force-new-cluster")
        await_finding(tools, first, "force_left_on", "n1")
        first.command = [word for word in first.command if word != "--force-new-cluster"]
        restart(tools, first)
        await_health(tools, first)
        check(tools.get(first, "k") == "v", "the repair lost a key")


def a_lost_quorum_shows_with_authentication(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        node = start_healthy(tools, cluster)
        for words in ("user add root:a-password", "user grant-role root root", "auth enable"):
            admin(tools, [node], *words.split())
        await_finding(tools, node, "not_examined", node.client, 4)
        tools.client_flags = ["--user", "root:a-password"]
        await_health(tools, node)
        for other in cluster.nodes[1:]:
            other.kill()
        wait_until("the finding", lambda: "[quorum_lost]" in doctor(tools, node).stdout, 40)
        for other in cluster.nodes[1:]:
            other.start()
        await_health(tools, node)


def a_full_disk(tools, directory):
    disk = SmallDisk(directory + "/it's small", 1024)
    try:
        with Cluster(tools.serve, 1, disk.directory, extra=["--disk-reserve-bytes", str(300 << 20)]) as cluster:
            node = start_healthy(tools, cluster)
            disk.grow(290)
            repair(tools, directory, await_finding(tools, node, "disk_full", "n1")["repair"])
            disk.grow(1024)
            await_health(tools, node)
    finally:
        disk.unmount()


def a_backup_share_is_unmounted(tools, directory):
    share = SmallDisk(directory + "/share", 64)
    flags = ["--backup-target", share.directory, "--backup-unencrypted", "--backup-schedule", "daily:every=24h"]
    with Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)
        share.unmount()
        check("is no longer mounted" in await_finding(tools, node, "backup_misconfigured", "n1")["problem"], "no cause")
        plain = node.command
        for node.command in (plain + ["--force-new-cluster"], plain):
            node.terminate()
            node.start()
            tools.await_leader([node])
        note = await_finding(tools, node, "backup_misconfigured", "n1")["problem"].split("delete the file ")[1]
        expect(["mount", "-t", "tmpfs", "none", share.directory])
        try:
            await_health(tools, node)
        finally:
            share.unmount()
        await_finding(tools, node, "backup_misconfigured", "n1")
        os.remove(note)
        await_health(tools, node)


def a_full_quota(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--quota-backend-bytes", "2000000"]) as cluster:
        node = start_healthy(tools, cluster)
        wait_until("a refusal", lambda: "space exceeded" in tools.put(node, "k", os.urandom(50_000).hex()).stderr, 60)
        repair(tools, directory, await_finding(tools, node, "quota")["repair"])
        await_health(tools, node)
        check(tools.put(node, "k", "v", "30s").returncode == 0, "puts are still refused")


def an_expiring_certificate(tools, directory):
    expect([tools.lockstep, "cert", "ca", "--out", directory])
    expect([tools.lockstep, "cert", "issue", "n1", "--hosts", "127.0.0.1", "--days", "3", "--out", directory])
    flags = ["--cert-file", directory + "/n1.pem", "--key-file", directory + "/n1-key.pem", "--peer-auto-tls"]
    tools.client_flags = ["--cacert", directory + "/ca.pem"]
    with Cluster(tools.serve, 1, directory, extra=flags, scheme="https") as cluster:
        node = start(tools, cluster)
        renewal = await_finding(tools, node, "certificate_expiry", "n1")["repair"]
        repair(tools, directory, renewal)
        await_health(tools, node)
        findings = json.loads(doctor(tools, node, "--certificate-days=400", "-w", "json").stdout)["findings"]
        repair(tools, directory, next(one for one in findings if "peer certificate" in one["problem"])["repair"])
        restart(tools, node)
        await_health(tools, node)
        repair(tools, directory, [{"command": renewal[0]["command"].replace("-days 365", "-days -1")}])
        await_finding(tools, node, "certificate_expiry", node.client, 3)


def with_clock(offset):
    """Not for `lockstep`, which links jemalloc and hangs at startup under libfaketime."""
    libraries = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    check(libraries, "install libfaketime")
    return ["env", "LD_PRELOAD=" + libraries[0], "FAKETIME=" + offset, "FAKETIME_DONT_FAKE_MONOTONIC=1"]


def a_skewed_clock(tools, directory):
    with faulty_cluster(tools, directory) as cluster:
        node = start_healthy(tools, cluster)
        usual = node.command
        node.command = with_clock("+30") + usual
        restart(tools, node)
        check("ahead of" in await_finding(tools, node, "clock_skew", "n1")["problem"], "the direction is wrong")
        # The suggested command would change the clock of the test's machine.
        node.command = usual
        restart(tools, node)
        await_health(tools, node)


def a_slow_leader(tools, directory):
    rules = pathlib.Path(directory, "rules")
    rules.write_text("")
    with Cluster(with_failing_files(tools, rules) + tools.serve, 3, directory, extra=["--election-timeout=4000"]) as cluster:
        start_healthy(tools, cluster)
        leader = tools.leader(cluster.nodes)
        rules.write_text("sync */%s/*/log/*.log SLOW 1\n" % leader.name)
        admin(tools, [leader], "put", "k", "v")
        repair(tools, directory, await_finding(tools, leader, "slow_member", leader.name)["repair"][:1])
        wait_until("another leader", lambda: tools.leader(cluster.nodes) not in (leader, None))


def warnings_come_before_clients_are_refused(tools, directory):
    rules = pathlib.Path(directory, "rules")
    rules.write_text("")
    disk = SmallDisk(directory + "/disk", 1024)
    try:
        with Cluster(with_failing_files(tools, rules) + tools.serve, 1, disk.directory, extra=["--max-client-connections=300"]) as cluster:
            node = start_healthy(tools, cluster)

            def expect_warning(name, words):
                finding = await_finding(tools, node, name, "n1")
                check(finding["severity"] == "warning" and words in finding["problem"] and finding["repair"], finding)
                admin(tools, [node], "put", "k", "v")

            with contextlib.ExitStack() as held:
                for _ in range(275):
                    connection = held.enter_context(contextlib.closing(http.client.HTTPConnection(node.client, timeout=20)))
                    connection.request("GET", "/version")
                    connection.getresponse().read()
                expect_warning("connections_low", "of 300 client connections")
                pid = node.process.pid
                limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
                held.callback(resource.prlimit, pid, resource.RLIMIT_NOFILE, limits)
                resource.prlimit(pid, resource.RLIMIT_NOFILE, (len(os.listdir("/proc/%d/fd" % pid)) + 20, limits[1]))
                expect_warning("descriptors_low", "file descriptors open")

            expect(["mount", "-o", "remount,nr_inodes=1000", disk.directory])
            for number in range(os.statvfs(disk.directory).f_favail - 50):
                pathlib.Path(disk.directory, "empty%d" % number).touch()
            expect_warning("inodes_low", "of 1000 inodes free")
            expect(["mount", "-o", "remount,nr_inodes=100000", disk.directory])

            ballast = pathlib.Path(disk.directory, "ballast")
            disk.grow(256)
            ballast.write_bytes(bytes(shutil.disk_usage(disk.directory).free - (76 << 20)))
            expect_warning("disk_low", "with a reserve of 64.0 MiB")
            ballast.unlink()
            await_health(tools, node)

            def report_after_puts():
                for _ in range(5):
                    tools.put(node, "k", "v", "20s")
                report = doctor(tools, node).stdout
                return "[requests_slow] n1" in report and report
            rules.write_text("sync */log/*.log SLOW\n")
            report = wait_until("slow requests", report_after_puts, 120)
            check("KV/Put, in the stage fsync" in report, report)
            rules.write_text("")
            wait_until("the warning's end", lambda: "[requests_slow]" not in doctor(tools, node).stdout, 40)
    finally:
        disk.unmount()


def a_diverged_member(tools, directory):
    with faulty_cluster(tools, directory) as cluster:
        odd = cluster.nodes[2]
        odd.command.append("--other-heap")
        node = start_healthy(tools, cluster)
        do(node, "pointers")
        steps = await_finding(tools, node, "divergence", odd.name)["repair"]
        odd.terminate()
        odd.command.pop()
        repair(tools, directory, steps)
        odd.start()
        await_health(tools, node)
        wait_until("it serves", lambda: do(odd, "nothing") == "done")


def a_stale_backup_of_a_hub(tools, directory):
    target = make_target(directory)
    with Cluster([tools.lockstep, "docs", "serve"], 1, directory, extra=use_token(tools, directory) + every_second(target)) as cluster:
        node = start_healthy(tools, cluster, tools.client_flags)
        await_backups(target, 1)
        away = target.rename(directory + "/away")
        repair(tools, directory, await_finding(tools, node, "backup_stale", "n1")["repair"])
        expect([tools.lockstep, "backup", "verify", directory + "/manual.backup"])
        away.rename(target)
        await_health(tools, node)


if __name__ == "__main__":
    enter_mount_namespace()
    main([lost_members_and_a_lost_quorum, a_lost_quorum_shows_with_authentication, a_full_disk, a_backup_share_is_unmounted,
          a_full_quota, an_expiring_certificate, a_skewed_clock, a_slow_leader, warnings_come_before_clients_are_refused,
          a_diverged_member, a_stale_backup_of_a_hub])
