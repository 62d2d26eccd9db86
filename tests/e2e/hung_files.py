#!/usr/bin/env python3
"""A mount with the operator's files stops answering: the members serve on, doctor names the file, and a stop still works."""

import json
import os
import pathlib
import time

from any_service import page
from backup_schedules import await_backups, every_second, make_target, with_failing_files
from doctor import await_finding, await_health, doctor, start_healthy
from restart_check import member_check, new_key
from support import Cluster, check, main, wait_until
from tls import authority, secured, use_certificate


class Mount:
    """Lets calls on some paths hang in the nodes that run with `serve`."""

    def __init__(self, tools, directory):
        self.rules = pathlib.Path(directory, "rules")
        self.serve = with_failing_files(tools, self.rules) + tools.serve

    def hang(self, pattern, calls=("open",)):
        draft = self.rules.with_suffix(".new")
        draft.write_text("".join(f"{call} {pattern} HANG\n" for call in calls))
        draft.rename(self.rules)

    def answer(self):
        self.hang("", ())


def threads(node):
    return len(os.listdir("/proc/%d/task" % node.process.pid))


def serve_for(tools, nodes, seconds, meanwhile):
    """Large values, because a new segment of the log needs the threads for files."""
    end = time.monotonic() + seconds

    def has_served():
        for node in nodes:
            done = tools.put(node, "key%f" % time.monotonic(), "v" * 100_000, "10s")
            check(done.returncode == 0, "a put at %s: %s" % (node.name, done.stderr))
        meanwhile()
        return time.monotonic() > end
    wait_until("the time to pass", has_served, seconds + 60)


def stop_in_time(node):
    check(node.terminate() == 0, node.name + " did not stop cleanly")
    check("serve.file_abandoned" in node.log(), "the log does not mention the file")


def certificates_hang_on_all_members(tools, directory):
    certs, mount = authority(tools, directory), Mount(tools, directory)
    use_certificate(tools, certs)
    with Cluster(mount.serve, 3, directory, scheme="https", extra=secured(tools, certs)) as cluster:
        first = start_healthy(tools, cluster, tools.client_flags)
        before = threads(first)
        mount.hang(certs + "/n?.pem")
        # Longer than the pause of the reloader.
        serve_for(tools, cluster.nodes, 13, lambda: doctor(tools, first))
        findings = json.loads(doctor(tools, first, "-w", "json").stdout)["findings"]
        for node in cluster.nodes:
            named = {one["check"] for one in findings if f"{certs}/{node.name}.pem has not answered" in one["problem"]}
            check(named == {"file_hangs", "cannot_restart"}, "doctor says %s" % findings)
        check("has not answered" in member_check(tools, first, first).stderr, "it is called safe to stop")
        # One for each port's reloader, the rehearsal and the report. RocksDB starts some when it needs them.
        check(threads(first) <= before + 6, "%d threads became %d" % (before, threads(first)))
        stop_in_time(cluster.nodes[2])
        mount.answer()
        cluster.nodes[2].start()
        await_health(tools, first)
        check(first.terminate() == 0 and "serve.file_abandoned" not in first.log(), "a sound member abandons a file")


def a_key_hangs(tools, directory):
    mount = Mount(tools, directory)
    keys = [new_key(f"{directory}/{name}.key") for name in ("disk", "backup", "jwt")]
    flags = ["--encryption-key-file", keys[0], "--backup-key-file", keys[1], "--auth-token=jwt,sign-method=HS256,priv-key=" + keys[2]]
    with Cluster(mount.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)
        for key in keys:
            mount.answer()
            await_health(tools, node)
            mount.hang(key, ("read",))
            check(key in await_finding(tools, node, "cannot_restart", "n1")["problem"], "doctor does not name " + key)
            serve_for(tools, [node], 1, lambda: page(node, "/metrics"))
        stop_in_time(node)


def backup_directories_hang(tools, directory):
    mount, target, other = Mount(tools, directory), make_target(directory), pathlib.Path(directory, "other back ups")
    other.mkdir()
    flags = every_second(target) + ["--backup-target", f"second={other}", "--backup-schedule", "too:every=1s:keep=2:target=second"]
    with Cluster(mount.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)
        for calls in (("open",), ("write", "close"), ("read", "close")):
            mount.answer()
            await_backups(target, 1)
            mount.hang("*back?ups/*", calls)
            serve_for(tools, [node], 3, lambda: None)
        stop_in_time(node)


def the_log_hangs(tools, directory):
    mount, log = Mount(tools, directory), pathlib.Path(directory, "on-nfs.log")
    mount.rules.write_text(f"nfs {log} EIO\n")
    # Each backup gets a line.
    flags = every_second(make_target(directory)) + [f"--log-outputs=stderr,{log}"]
    with Cluster(mount.serve, 1, directory, extra=flags) as cluster:
        node = start_healthy(tools, cluster)
        mount.hang(log, ("write",))
        serve_for(tools, [node], 3, lambda: None)
        check(len(log.read_text()) < len(node.log()), "no line has waited")
        mount.answer()
        check(node.terminate() == 0, "it did not stop cleanly")
        check(log.read_text().splitlines() == [line for line in node.log().splitlines() if line.startswith("{")], "the file lacks lines")

        mount.rules.write_text(f"nfs {log} EIO\nwrite {log} HANG\n")
        node.start()
        tools.await_leader([node])
        check(node.terminate() == 0, "it did not stop while its log hangs")


if __name__ == "__main__":
    main([certificates_hang_on_all_members, a_key_hangs, backup_directories_hang, the_log_hangs])
