#!/usr/bin/env python3
"""Troubles that a member does not feel while it serves: doctor must find them, and raise no alarm for what only looks like one."""

import json
import os
import pathlib
import signal
import socket
import termios
import time

from any_service import restart
from backup_schedules import make_target, with_failing_files
from doctor import await_finding, await_health, doctor, start_healthy
from hung_files import Mount
from restart_check import fill, member_check, new_key
from support import Cluster, check, main, run, wait_until
from tls import authority, issue, made, secured, use_certificate


def findings(done):
    return [(one["check"], one["problem"]) for one in json.loads(done.stdout)["findings"]]


def replace(path, text):
    pathlib.Path(path + ".new").write_text(text)
    os.rename(path + ".new", path)


def the_first_doctor_shows_a_slow_rehearsal(tools, directory):
    mount, key = Mount(tools, directory), new_key(directory + "/jwt.key")
    with Cluster(mount.serve, 1, directory, extra=["--auth-token=jwt,sign-method=HS256,priv-key=" + key]) as cluster:
        node = start_healthy(tools, cluster)
        # Only the rehearsal reads this key, and it waits as long as doctor does for a report.
        mount.hang(key)
        done = doctor(tools, node, "-w", "json")
        check([name for name, _ in findings(done)] == ["cannot_restart"], "after a slow rehearsal: " + done.stdout)
        mount.answer()
        await_health(tools, node)
        # The rehearsal's file has no name.
        mount.hang("*(deleted)", ("sync",))
        done = doctor(tools, node, "-w", "json")
        check(done.returncode == 4 and "has not ended in time" in done.stdout, "during a rehearsal: " + done.stdout)
        mount.answer()
        await_health(tools, node)


def repeat_for(seconds, action):
    end = time.monotonic() + seconds

    def is_over():
        action()
        return time.monotonic() > end
    wait_until("the time to pass", is_over, seconds + 60)


def applications_lose_their_ca(tools, directory):
    certs, apps = authority(tools, directory), authority(tools, directory, "apps")
    use_certificate(tools, certs)
    own, bundle = pathlib.Path(certs, "ca.pem").read_text(), directory + "/bundle.pem"
    both = own + pathlib.Path(apps, "ca.pem").read_text()
    replace(bundle, both)
    app, stranger = issue(tools, apps, "app"), directory + "/stranger"
    made(run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=x", "-out", stranger + ".pem",
              "-keyout", stranger + "-key.pem"]))
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        node = cluster.nodes[0]
        node.command[node.command.index("--trusted-ca-file") + 1] = bundle
        start_healthy(tools, cluster, tools.client_flags)

        def call(pair=None):
            flags = ["--cert", pair + ".pem", "--key", pair + "-key.pem"] if pair else []
            return run([tools.lockstep, "get", "k", "--endpoints", node.client, "--cacert", certs + "/ca.pem",
                        "--command-timeout=300ms", *flags]).returncode

        def noise():
            call(stranger)
            call()
            for greeting in (b"", b"GET / HTTP/1.0\r\n\r\n"):
                with socket.create_connection(("127.0.0.1", int(node.client.split(":")[1]))) as probe:
                    probe.sendall(greeting)

        def is_reported():
            call(app)
            return "clients_refused" in doctor(tools, node, "-w", "json").stdout
        wait_until("the application's call", lambda: call(app) == 0)
        noise()
        replace(bundle, both + "\n")
        wait_until("a reload", lambda: "tls.reloaded" in node.log())
        repeat_for(12, noise)
        await_health(tools, node)
        replace(bundle, own)
        wait_until("a warning", is_reported, 60)
        check("local issuer" in await_finding(tools, node, "clients_refused", "n1")["problem"], "the reason is missing")
        replace(bundle, both)
        await_health(tools, node)
        # After a restart no change of the files is suspected.
        restart(tools, node)
        made(run(["openssl", "req", "-new", "-key", app + "-key.pem", "-subj", "/CN=app", "-out", app + ".csr"]))
        made(run(["openssl", "x509", "-req", "-in", app + ".csr", "-CA", certs + "/ca.pem", "-CAkey", certs + "/ca-key.pem", "-days", "0",
                  "-out", app + ".pem"]))
        wait_until("a warning", is_reported, 60)
        check("has expired" in await_finding(tools, node, "clients_refused", "n1")["problem"], "the reason is missing")


def a_member_loses_its_backup_directory(tools, directory):
    target, mount = make_target(directory), Mount(tools, directory)
    flags = ["--backup-target", "backups", "--backup-unencrypted", "--backup-schedule", "hourly:every=1h"]
    with Cluster(mount.serve, 3, directory, extra=flags) as cluster:
        # Each member has its own view of one path.
        for node in cluster.nodes:
            os.mkdir(node.data_dir + ".host")
            os.symlink(target, node.data_dir + ".host/backups")
            node.command = ["env", "-C", node.data_dir + ".host"] + node.command
        first = start_healthy(tools, cluster)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        follower = next(node for node in cluster.nodes if node is not leader)
        wait_until("the first backup", lambda: any(pathlib.Path(target).iterdir()), 60)
        await_health(tools, first)
        for node in (follower, leader):
            os.remove(node.data_dir + ".host/backups")
            check("backups/" in await_finding(tools, first, "backup_misconfigured", node.name)["problem"], "no path")
            os.symlink(target, node.data_dir + ".host/backups")
            await_health(tools, first)
        mount.hang("backups/*")
        await_finding(tools, first, "file_hangs", follower.name)
        mount.answer()
        await_health(tools, first)


def a_large_backup_is_overwritten_in_the_middle(tools, directory):
    target = pathlib.Path(make_target(directory))
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        fill(node, 20)
        restart(tools, node, "--backup-target", str(target), "--backup-unencrypted", "--backup-schedule", "daily:every=24h")
        marker = wait_until("a backup", lambda: list(target.glob("*.verified")), 60)[0]
        await_health(tools, node)
        with open(marker.with_suffix(""), "r+b") as backup:
            backup.seek(10 << 20)
            backup.write(bytes(4096))
        wait_until("another backup", lambda: doctor(tools, node) and set(target.glob("*.verified")) - {marker}, 60)
        check(not marker.exists() and "backup.unreadable" in node.log(), "the damaged backup still counts")


def the_audit_log_takes_no_more(tools, directory):
    rules = pathlib.Path(directory, "rules")
    rules.write_text("")
    with Cluster(with_failing_files(tools, rules) + tools.serve, 1, directory, extra=["--audit-log"]) as cluster:
        node = start_healthy(tools, cluster)
        rules.write_text("write */audit.log ENOSPC\n")
        check(tools.put(node, "k", "v").returncode == 0, "the put failed")
        check("1 records wait" in await_finding(tools, node, "audit_log", node.name)["problem"], "no count")
        rules.write_text("")
        await_health(tools, node)


def the_log_collector_stops_reading(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--log-level=debug"]) as cluster:
        node, fifo = cluster.nodes[0], directory + "/stderr"
        os.mkfifo(fifo)
        with open(os.open(fifo, os.O_RDWR | os.O_NONBLOCK), "wb", buffering=0) as unread:
            while unread.write(b"x"):
                pass
            node.command = ["sh", "-c", 'exec "$@" 2>"$0"', fifo, *node.command]
            start_healthy(tools, cluster)
            check(tools.put(node, "k", "v").returncode == 0, "the put failed")
            # Its data directory is locked, and it cannot say so.
            check(run(node.command).returncode == -signal.SIGALRM, "a failed start has not ended by itself")
            node.terminate()


def a_terminal_is_paused(tools, directory):
    screen, terminal = os.openpty()
    with Cluster(tools.serve, 1, directory) as cluster:
        node = cluster.nodes[0]
        node.command = ["sh", "-c", 'exec "$@" 2>"$0"', os.ttyname(terminal), *node.command]
        termios.tcflow(terminal, termios.TCOOFF)
        start_healthy(tools, cluster)
        termios.tcflow(terminal, termios.TCOON)
        shown = os.read(screen, 4096)
        check(shown[:4].isdigit(), f"a terminal gets no text: {shown!r}")
    os.close(screen)
    os.close(terminal)


def a_member_keeps_dying_and_is_starved(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        for _ in range(4):
            repeat_for(3, lambda: doctor(tools, node))
            node.kill()
            node.start()
        check("to start 4 times" in await_finding(tools, node, "crash_loop", node.name)["problem"], "no count")
        await_health(tools, node)

        def starve():
            node.process.send_signal(signal.SIGSTOP)
            time.sleep(0.5)
            node.process.send_signal(signal.SIGCONT)
        repeat_for(18, starve)
        await_finding(tools, node, "cpu_starved", node.name)
        await_health(tools, node)


def a_key_from_a_pipe_is_no_trouble(tools, directory):
    certs = authority(tools, directory)
    use_certificate(tools, certs)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        node = cluster.nodes[0]
        at = node.command.index("--peer-key-file")
        key, others = node.command[at + 1], node.command[:at] + node.command[at + 2:]
        node.command = ["bash", "-c", 'exec "$@" --peer-key-file <(cat "$0")', key] + others
        start_healthy(tools, cluster, tools.client_flags)


def renewed_revocation_lists_are_not_kept(tools, directory):
    certs, crl = authority(tools, directory), directory + "/crl"
    use_certificate(tools, certs)
    replace(directory + "/index", "".join(f"R\t300101000000Z\t260101000000Z\t1{i:031X}\tunknown\t/CN=x{i}\n" for i in range(100_000)))
    replace(directory + "/ca.cnf", f"[ca]\ndefault_ca=c\n[c]\ndatabase={directory}/index\ndefault_md=sha256\n"
            f"certificate={certs}/ca.pem\nprivate_key={certs}/ca-key.pem\n")

    def renew(days):
        made(run(["openssl", "ca", "-config", directory + "/ca.cnf", "-gencrl", "-crldays", str(days), "-out", crl + ".new"]))
        os.rename(crl + ".new", crl)
    renew(30)
    with Cluster(tools.serve, 1, directory, scheme="https", extra=secured(tools, certs, ["--client-crl-file", crl])) as cluster:
        node = cluster.nodes[0]
        cluster.start()
        tools.await_leader(cluster.nodes)
        sizes = []
        for days in range(31, 45):
            renew(days)
            member_check(tools, node, node)
            sizes.append(node.resident_bytes() >> 20)
        check(min(sizes[-3:]) < max(sizes[:4]) + 60, "resident MiB: %s" % sizes)


if __name__ == "__main__":
    main([the_first_doctor_shows_a_slow_rehearsal, applications_lose_their_ca, a_member_loses_its_backup_directory,
          a_key_from_a_pipe_is_no_trouble, renewed_revocation_lists_are_not_kept, a_large_backup_is_overwritten_in_the_middle,
          the_audit_log_takes_no_more, the_log_collector_stops_reading, a_terminal_is_paused, a_member_keeps_dying_and_is_starved])
