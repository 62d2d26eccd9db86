#!/usr/bin/env python3
"""`lockstep import etcd-live` destroys no data in its target, and exposes none of its source."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import types

from large_results import call, encode, must, prefix
from ports import free_ports
from real_etcd import with_etcd
from support import Cluster, check, main, run, wait_until
from tls import authority, issue, secured


def await_reads(node):
    def answers():
        with contextlib.suppress(OSError):
            return "header" in call(node, "kv/range", **prefix("k"))
    wait_until("a read", answers)


def write(node, *names, value="v"):
    for name in names:
        must(node, "kv/put", key=encode("k/" + name), value=encode(value))


def holds(node, **values):
    found = {one["key"]: one["value"] for one in must(node, "kv/range", **prefix("k")).get("kvs", [])}
    return found == {encode("k/" + name): encode(value) for name, value in values.items()}


@contextlib.contextmanager
def serving(command, directory, name, **options):
    os.mkdir(f"{directory}/{name}")
    with Cluster([*command, "--bcrypt-cost=4"], 1, f"{directory}/{name}", **options) as cluster:
        cluster.start()
        if not options:
            await_reads(cluster.nodes[0])
        yield cluster.nodes[0]


@contextlib.contextmanager
def importing(tools, source, target, *flags):
    with subprocess.Popen([tools.lockstep, "import", "etcd-live", source.client, "--endpoints", target.client, *flags],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def await_copy(process):
    lines = []
    while not lines or "as of revision" not in lines[-1]:
        lines.append(process.stdout.readline())
        check(lines[-1], "the import ended: " + "".join(lines))


def check_end(process, code, text):
    output = process.communicate(timeout=60)[0]
    check(process.returncode == code and text in output, "exit code %d: %s" % (process.returncode, output))
    return output


def import_all(tools, source, target, *flags):
    with importing(tools, source, target, *flags) as process:
        await_copy(process)
        process.send_signal(signal.SIGINT)
        check_end(process, 0, "keys are equal")


def writes_of_a_client_that_moved_early_are_kept(tools, directory):
    with serving(tools.serve, directory, "old") as source, serving(tools.serve, directory, "new") as target:
        write(source, "changed", "deleted", "revived")
        with importing(tools, source, target) as process:
            await_copy(process)
            write(target, "added", "changed", "revived", value="early")
            must(target, "kv/deleterange", key=encode("k/deleted"))
            must(source, "kv/deleterange", key=encode("k/revived"))
            write(source, "changed", "later")
            process.send_signal(signal.SIGINT)
            check_end(process, 1, "changed 4 key(s)")
        check(holds(target, added="early", changed="early", revived="early", later="v"), "a change was lost")
        import_all(tools, source, target, "--replace")
        check(holds(target, changed="v", deleted="v", later="v"), "--replace left a difference")


def the_target_is_compacted_along_with_the_source(tools, directory):
    limited = [*tools.serve, "--quota-backend-bytes=%d" % (16 << 20)]
    with serving(limited, directory, "source") as source, serving(limited, directory, "target") as target:
        write(source, "a")
        with importing(tools, source, target) as process:
            await_copy(process)
            for number in range(300):
                value = os.urandom(50_000).hex()
                revision = must(source, "kv/put", key=encode("k/a"), value=encode(value))["header"]["revision"]
                wait_until("the copy", lambda: holds(target, a=value))
                if number % 10 == 0:
                    must(source, "kv/compaction", revision=revision, physical=True)
            process.send_signal(signal.SIGINT)
            check_end(process, 0, "keys are equal")
        check(not must(target, "maintenance/alarm").get("alarms"), "the target has reached its quota")


def lease_key(node, name, lease, ttl):
    must(node, "lease/grant", ID=lease, TTL=ttl)
    must(node, "kv/put", key=encode("k/" + name), value=encode("v"), lease=lease)


def an_equal_write_and_a_revoke_are_kept_but_an_expiry_is_repaired(tools, directory):
    with serving(tools.serve, directory, "old") as source, serving(tools.serve, directory, "new") as target:
        def renew():
            return run([tools.lockstep, "lease", "keep-alive", "--once", "2", "--endpoints", source.client]).returncode == 0

        lease_key(source, "released", 1, 600)
        with importing(tools, source, target) as process:
            await_copy(process)
            must(target, "lease/revoke", ID=1)
            write(target, "equal")
            write(source, "equal")
            lease_key(source, "held", 2, 5)
            wait_until("the copy", lambda: renew() and holds(target, equal="v", held="v"))
            process.send_signal(signal.SIGSTOP)
            wait_until("the expiry", lambda: renew() and holds(target, equal="v"))
            must(source, "kv/deleterange", key=encode("k/equal"))
            process.send_signal(signal.SIGCONT)
            process.send_signal(signal.SIGINT)
            wait_until("the end", lambda: renew() and process.poll() is not None)
            check_end(process, 1, "changed 2 key(s)")
        check(holds(target, equal="v", held="v"), "the copy is wrong")


def leases_without_keys_are_copied_even_after_an_expiry(tools, directory):
    with serving(tools.serve, directory, "old") as source, serving(tools.serve, directory, "new") as target:
        def renew():
            return run([tools.lockstep, "lease", "keep-alive", "--once", "1", "--endpoints", source.client]).returncode == 0

        def copied():
            return {one["ID"] for one in must(target, "lease/leases").get("leases", [])}

        must(source, "lease/grant", ID=1, TTL=5)
        with importing(tools, source, target) as process:
            wait_until("the copy", lambda: renew() and copied())
            await_copy(process)
            must(source, "lease/grant", ID=3, TTL=600)
            wait_until("the later lease", lambda: renew() and "3" in copied())
            process.send_signal(signal.SIGSTOP)
            wait_until("the expiry", lambda: renew() and "1" not in copied())
            must(source, "lease/grant", ID=2, TTL=600)
            process.send_signal(signal.SIGINT)
            process.send_signal(signal.SIGCONT)
            wait_until("the end", lambda: renew() and process.poll() is not None)
            check_end(process, 0, "keys are equal")
        check(copied() == {"1", "2", "3"}, "a lease is missing")


def a_reused_lease_id_does_not_shorten_the_life_of_keys(tools, directory):
    with serving(tools.serve, directory, "old") as source, serving(tools.serve, directory, "new") as target:
        lease_key(source, "a", 1, 300)
        import_all(tools, source, target)
        must(source, "lease/revoke", ID=1)
        lease_key(source, "a", 1, 6000)
        with importing(tools, source, target, "--replace") as process:
            await_copy(process)
            process.send_signal(signal.SIGINT)
            check_end(process, 1, "`lockstep lease revoke 1`")
        must(target, "lease/revoke", ID=1)
        import_all(tools, source, target, "--replace")
        check(must(target, "lease/timetolive", ID=1)["grantedTTL"] == "6000", "the old TTL was kept")


def keys_behind_a_login_are_not_copied_into_the_open(tools, directory):
    def enable_auth(node):
        must(node, "auth/user/add", name="root", password="p")
        must(node, "auth/user/grant", user="root", role="root")
        must(node, "auth/enable")

    logins = ["--source-user", "root:p", "--user", "root:p"]
    with serving(tools.serve, directory, "old") as source, serving(tools.serve, directory, "new") as target:
        write(source, "secret")
        enable_auth(source)
        with importing(tools, source, target, *logins) as process:
            advice = check_end(process, 1, "auth enable")
        check(holds(target), "a key was exposed")
        for step in re.findall(r"`lockstep ((?:user|auth) .*?)`", advice):
            done = run([tools.lockstep, *step.replace("PASSWORD", "p").split(), "--endpoints", target.client])
            check(done.returncode == 0, "%s: %s" % (step, done.stderr))
        import_all(tools, source, target, *logins)


def keys_behind_a_certificate_are_not_copied_into_the_open(tools, directory):
    certs = authority(tools, directory)
    pair = issue(tools, certs, "importer")
    tls = {"scheme": "https", "extra": secured(tools, certs)("n1") + ["--client-cert-auth"]}
    shown = [f"--cacert={certs}/ca.pem", f"--cert={pair}.pem", f"--key={pair}-key.pem"]
    at_source = ["--source-" + flag[2:] for flag in shown]
    with serving(tools.serve, directory, "old", **tls) as source, serving(tools.serve, directory, "closed", **tls) as closed, \
            serving(tools.serve, directory, "open") as target:
        wait_until("a put", lambda: run([tools.lockstep, "put", "k/secret", "v", "--endpoints", source.client, *shown]).returncode == 0)
        with importing(tools, source, target, *at_source) as process:
            check_end(process, 1, "--client-cert-auth")
        check(holds(target), "a key was exposed")
        import_all(tools, source, closed, *at_source, *shown)
        for line in ("user add root:p", "user grant-role root root", "auth enable"):
            check(run([tools.lockstep, *line.split(), "--endpoints", source.client, *shown]).returncode == 0, line)
        with importing(tools, source, closed, *at_source, *shown, "--source-user=root:p", "--replace") as process:
            check_end(process, 1, "does not copy users")


@with_etcd
def the_copy_outlives_a_source_that_returns_without_its_data(tools, directory):
    """With the same flags, etcd returns under the same cluster id."""
    for new_keys, evidence in (("", "revision fell"), ("wxyz", "lacks the put")):
        with serving([tools.etcd], directory, "old" + new_keys) as source, serving(tools.serve, directory, "new" + new_keys) as target:
            write(source, "a", "b")
            with importing(tools, source, target) as process:
                await_copy(process)
                process.send_signal(signal.SIGSTOP)
                source.kill()
                shutil.rmtree(source.data_dir)
                source.start()
                await_reads(source)
                with importing(tools, source, target, "--replace") as again:
                    check_end(again, 1, "new, empty cluster")
                write(source, *new_keys)
                process.send_signal(signal.SIGCONT)
                check_end(process, 1, evidence)
            check(holds(target, a="v", b="v"), "the copy was changed")


@with_etcd
def the_lock_of_a_holder_that_moved_is_kept(tools, directory):
    def renew(node):
        check(run([tools.lockstep, "lease", "keep-alive", "--once", "1", "--endpoints", node.client]).returncode == 0, "the lease is lost")
        return True

    with serving([tools.etcd], directory, "old") as source, serving(tools.serve, directory, "new") as target:
        with importing(tools, source, target) as process:
            await_copy(process)
            for lease, name in enumerate(("moved", "dead"), 1):
                lease_key(source, name, lease, 5)
            wait_until("the copy", lambda: renew(source) and holds(target, moved="v", dead="v"))
            wait_until("the expiry", lambda: renew(target) and holds(source))
            write(source, "dead", value="successor")
            process.send_signal(signal.SIGINT)
            wait_until("the end", lambda: renew(target) and process.poll() is not None)
            check_end(process, 0, "1 key(s) have expired in the source")
        check(holds(target, moved="v", dead="successor"), "a lock has the wrong holder")


@with_etcd
def a_restore_is_told_from_a_compaction(tools, directory):
    """The source has the same id and a higher revision, and has compacted the last change that was copied."""
    for case, code, text in (("pause", 0, "keys are equal"), ("put", 1, "Raft log is too short"), ("deletion", 1, "lacks the deletion"),
                             ("volume", 1, "cannot rule out")):
        with serving([tools.etcd], directory, "old" + case) as source, serving(tools.serve, directory, "new" + case) as target:
            snapshot = f"{directory}/{case}.db"
            write(source, *"a" * 20, "b")
            check(run([tools.etcdctl, "--endpoints", source.client, "snapshot", "save", snapshot]).returncode == 0, "no snapshot")
            if case == "volume":
                subprocess.run(["cp", "-a", source.data_dir, directory + "/volume"], check=True)
            with importing(tools, source, target) as process:
                await_copy(process)
                if case == "deletion":
                    must(source, "kv/deleterange", key=encode("k/a"))
                else:
                    write(source, "c")
                copy = dict.fromkeys("b" if case == "deletion" else "abc", "v")
                wait_until("the change", lambda: holds(target, **copy))
                process.send_signal(signal.SIGSTOP)
                if case != "pause":
                    source.kill()
                    shutil.rmtree(source.data_dir)
                if case == "volume":
                    os.rename(directory + "/volume", source.data_dir)
                    source.start()
                elif case != "pause":
                    flags = re.findall(r"(--(?:name|data-dir|initial-cluster|initial-cluster-token|initial-advertise-peer-urls))[ =](\S+)",
                                       " ".join(source.command))
                    check(run([tools.etcdctl, "snapshot", "restore", snapshot, *map("=".join, flags)]).returncode == 0, "no restore")
                    source.start()
                await_reads(source)
                write(source, *"ddd")
                must(source, "kv/compaction", revision=must(source, "kv/deleterange", key=encode("k/c"))["header"]["revision"])
                process.send_signal(signal.SIGCONT)
                process.send_signal(signal.SIGINT)
                check_end(process, code, text)
            check(holds(target, **(copy if code else dict.fromkeys("abd", "v"))), "the copy is wrong")


@with_etcd
def a_proxy_that_would_hide_a_restore_is_refused(tools, directory):
    with serving([tools.etcd], directory, "old") as source, serving(tools.serve, directory, "new") as target:
        @contextlib.contextmanager
        def proxying(kind, *flags):
            address = "127.0.0.1:%d" % free_ports(1)[0]
            with subprocess.Popen([tools.etcd, kind, "start", "--endpoints", source.client, "--listen-addr", address, *flags],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=directory) as process:
                try:
                    wait_until("the proxy", lambda: run([tools.etcdctl, "--endpoints", address, "get", "k"]).returncode == 0)
                    yield types.SimpleNamespace(client=address)
                finally:
                    process.kill()

        write(source, "a")
        with proxying("grpc-proxy", "--advertise-client-url", source.client) as proxy, importing(tools, proxy, target) as process:
            check_end(process, 1, "Name the members instead")
        check(holds(target), "a key was copied")
        with proxying("gateway") as balancer:
            import_all(tools, balancer, target)
        check(holds(target, a="v"), "the copy is wrong")


if __name__ == "__main__":
    main([the_target_is_compacted_along_with_the_source,
          writes_of_a_client_that_moved_early_are_kept, keys_behind_a_login_are_not_copied_into_the_open,
          keys_behind_a_certificate_are_not_copied_into_the_open, the_copy_outlives_a_source_that_returns_without_its_data,
          the_lock_of_a_holder_that_moved_is_kept, a_restore_is_told_from_a_compaction, leases_without_keys_are_copied_even_after_an_expiry,
          an_equal_write_and_a_revoke_are_kept_but_an_expiry_is_repaired, a_reused_lease_id_does_not_shorten_the_life_of_keys,
          a_proxy_that_would_hide_a_restore_is_refused])
