#!/usr/bin/env python3
"""A member knows whether it would come back from a restart: doctor, `member check`, the gauge and --check-restart."""

import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import threading
import time
import urllib.request

from any_service import admin, expect, joiner, journal, page, restart, start, use_token
from doctor import await_finding, await_health, doctor, start_healthy
from support import Cluster, check, free_ports, main, run, wait_until
from tls import authority, issue


def obstacles(tools, node):
    findings = json.loads(doctor(tools, node, "-w", "json").stdout)["findings"]
    return [one["member"] + ": " + one["problem"] for one in findings if one["check"] == "cannot_restart"]


def gauge(node):
    return int(re.search(r"^lockstep_restart_obstacles (\d+)$", page(node, "/metrics"), re.MULTILINE)[1])


def member_check(tools, asked, node):
    return run([tools.lockstep, "member", "check", node.name, "--endpoints", asked.client, *tools.client_flags])


def await_obstacle(tools, asked, node, cause):
    def named():
        return any(one.startswith(node.name) and cause in one for one in obstacles(tools, asked))
    wait_until("'%s' in doctor's findings" % cause, named, 40)
    check(gauge(node) > 0, "the gauge is 0")
    wait_until("'%s' in member check" % cause, lambda: cause in member_check(tools, asked, node).stderr)


def await_safety(tools, asked, node):
    await_health(tools, asked)
    wait_until("safe to stop", lambda: member_check(tools, asked, node).returncode == 0)
    check(gauge(node) == 0, "the gauge is not 0")


@contextlib.contextmanager
def replaced(files):
    """Gives each path another content, or none."""
    for path, text in files.items():
        os.rename(path, f"{path}.kept")
        if text is not None:
            pathlib.Path(path).write_text(text)
    yield
    for path in files:
        os.rename(f"{path}.kept", path)


def new_key(path):
    pathlib.Path(path).write_text(os.urandom(32).hex())
    return path


def move_flags_to(config, node, command):
    flags = node.command[node.command.index("--name"):]
    config.write_text("".join(f"{name[2:]}: '{value}'\n" for name, value in zip(flags[::2], flags[1::2])))
    node.command = command + ["--config-file", str(config)]
    return config.read_text()


def fill(node, mebibytes):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for _ in range(mebibytes):
        row = {name: base64.b64encode(os.urandom(size)).decode() for name, size in (("key", 8), ("value", 1 << 20))}
        opener.open(f"http://{node.client}/v3/kv/put", json.dumps(row).encode(), 30).close()


def largest_table(node):
    """Waits for the compaction that follows a start, because the node does not miss a table that this has read."""
    def tables():
        return {entry.path for entry in os.scandir(node.data_dir + "/shard-0/state") if entry.name.endswith(".sst")}

    def is_settled():
        before = tables()
        time.sleep(2)
        return tables() == before
    wait_until("no compaction", is_settled)
    return pathlib.Path(max(tables(), key=os.path.getsize))


def pair_like(certs, issued):
    """The files of a member in `certs`, with the content of another pair."""
    name = os.path.basename(issued)
    return {f"{certs}/{name}{end}": pathlib.Path(issued + end).read_text() for end in (".pem", "-key.pem")}


def with_peer_tls(tools, directory, more=lambda name: []):
    """Three members, each with its own file of CAs. Their client ports stay in the clear."""
    certs = authority(tools, directory)

    def flags(name):
        pair = issue(tools, certs, name)
        shutil.copyfile(certs + "/ca.pem", pair + "-ca.pem")
        return [f"--peer-cert-file={pair}.pem", f"--peer-key-file={pair}-key.pem", f"--peer-trusted-ca-file={pair}-ca.pem"] + more(name)
    cluster = Cluster(tools.serve, 3, directory, scheme="https", extra=flags)
    for node in cluster.nodes:
        node.command = [word.replace("https://" + node.client, "http://" + node.client) for word in node.command]
    return cluster, certs


def files_keys_and_certificates(tools, directory):
    os.mkdir(directory + "/logs")
    cluster, certs = with_peer_tls(tools, directory, lambda name: [
        "--encryption-key-file", new_key(f"{directory}/{name}.key"), "--previous-encryption-key-file", new_key(f"{directory}/{name}.old"),
        f"--log-outputs=stderr,{directory}/logs/{name}", "--auth-token=jwt,sign-method=HS256,priv-key=" + new_key(directory + "/jwt.key")])
    foreign = issue(tools, authority(tools, directory, "foreign"), "n3")
    same_ca = directory + "/same"
    shutil.copytree(certs, same_ca, ignore=shutil.ignore_patterns("n*"))
    expect([tools.lockstep, "cert", "issue", "n3", "--hosts", "elsewhere.example", "--out", same_ca])
    with cluster:
        first, third = start_healthy(tools, cluster), cluster.nodes[2]
        check("peer.refused" not in first.log(), "a sound member's rehearsal is refused")
        key, old = f"{directory}/n3.key", f"{directory}/n3.old"
        for files, cause in (({old: None}, old), ({key: "00" * 32}, "wrong encryption key"), ({directory + "/jwt.key": None}, "jwt.key"),
                             ({directory + "/logs": None}, "--log-outputs"), ({certs + "/n3-key.pem": "text"}, "no private key"),
                             (pair_like(certs, foreign), "unknown ca"), (pair_like(certs, same_ca + "/n3"), "not for 127.0.0.1"),
                             ({third.data_dir + "/shard-0/IDENTITY": None}, "IDENTITY")):
            with replaced(files):
                await_obstacle(tools, first, third, cause)
                done = run(third.command + ["--check-restart"])
                check(done.returncode in (1, 2) and cause in done.stderr, f"--check-restart and {cause}: {done.stderr}")
            await_safety(tools, first, third)
        # An ordinary rotation.
        os.rename(key, old)
        new_key(key)
        await_safety(tools, first, third)
        check("would come back" in expect(third.command + ["--check-restart"]), "no verdict")
        restart(tools, third)
        await_safety(tools, first, third)
        third.kill()
        await_finding(tools, first, "member_down", "n3")
        check(not obstacles(tools, first), "a member that is down is held against the others")


def a_refused_certificate_waits_until_peers_trust_it(tools, directory):
    cluster, certs = with_peer_tls(tools, directory)
    fresh = authority(tools, directory, "fresh")

    def renew(node):
        for path, text in {**pair_like(certs, issue(tools, fresh, node.name)),
                           f"{certs}/{node.name}-ca.pem": pathlib.Path(fresh, "ca.pem").read_text()}.items():
            pathlib.Path(path + ".new").write_text(text)
            os.rename(path + ".new", path)
    with cluster:
        first, second, third = cluster.nodes
        start_healthy(tools, cluster)
        renew(third)
        wait_until("the refusal in the log", lambda: "the old peer certificate stays in use" in third.log(), 40)
        restart(tools, second)
        wait_until("only n3's finding", lambda: {(one["check"], one["member"]) for one in json.loads(
            doctor(tools, first, "-w", "json").stdout)["findings"]} == {("cannot_restart", "n3")}, 40)
        # No member has both CAs in its file, and yet none waits for the others.
        renew(first)
        renew(second)
        wait_until("the new certificates", lambda: doctor(tools, first).returncode == 0, 90)
        restart(tools, third)
        await_safety(tools, first, third)


class Proxy:
    """Keeps its connections, and passes at most `limit` bytes towards the member on a new one."""

    def __init__(self, port, node):
        self.limit = float("inf")
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.serve, args=(node.peer.split(":"),), daemon=True).start()

    def serve(self, target):
        while True:
            near = self.listener.accept()[0]
            try:
                far = socket.create_connection(target)
            except OSError:
                near.close()
                continue
            for ends in (near, far, self.limit), (far, near, float("inf")):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    @staticmethod
    def copy(source, sink, left):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and (left := left - len(data)) >= 0:
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def only_the_old_connections_work(tools, directory):
    with Cluster(tools.serve, 3, directory, is_proxied=True) as cluster:
        proxies = [Proxy(*one) for one in zip(cluster.advertised, cluster.nodes)]
        first, third = start_healthy(tools, cluster), cluster.nodes[2]
        for proxies[2].limit, cause in (0, "n1 cannot open a new connection to it"), (1400, "a small message arrives"):
            await_obstacle(tools, first, third, cause)
            await_obstacle(tools, first, first, "a new connection to n3 fails")
        proxies[2].limit = float("inf")
        await_safety(tools, first, third)


def new_flags_are_tried_beside_the_running_member(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        first, second, third = cluster.nodes
        start_healthy(tools, cluster)

        def rehearse(flag, value, code, error):
            command = list(first.command)
            if flag in command:
                del command[command.index(flag):command.index(flag) + 2]
            expect(command + [flag, value, "--check-restart"], code, error)
        rehearse("--encryption-key-file", new_key(directory + "/key"), 0, "")
        rehearse("--wal-dir", directory + "/wal", 0, "")
        rehearse("--data-dir", directory + "/other", 1, "would begin empty")
        rehearse("--data-dir", second.data_dir, 1, "belongs to member n2")
        wait_until("the members to agree on a version", lambda: "use the newer program" in run(
            first.command + ["--max-protocol-version=7", "--check-restart"]).stderr)
        rehearse("--listen-peer-urls", "http://127.0.0.1:%d" % free_ports(1)[0], 1, "its peers dial " + first.peer)
        check(not any(map(os.path.exists, (directory + "/other", directory + "/wal", first.data_dir + "/encryption"))), "it has effects")
        expect([tools.lockstep, "docs", "serve"] + first.command[2:] + ["--check-restart"], 1, "belongs to the service 'kv'")
        # The first member's files do not know this one.
        cluster.nodes.append(joiner(tools.serve, directory, "n4", first))
        cluster.nodes[3].start()
        wait_until("a fourth member", lambda: [(one["name"], one["examined"]) for one in json.loads(
            doctor(tools, first, "-w", "json").stdout)["nodes"]].count(("n4", True)), 40)
        await_health(tools, first)
        expect(cluster.nodes[3].command + ["--check-restart"])
        cluster.nodes[3].kill()
        expect(first.command + ["--check-restart"], 0, "a new connection to n4 fails")
        third.kill()
        second.kill()
        expect(first.command + ["--check-restart"], 1, "no majority")


def every_kind_of_node_rehearses(tools, directory):
    token = use_token(tools, directory)
    notes = new_key(directory + "/notes")
    for name, command, files in (("hub", [tools.lockstep, "docs", "serve"], [token[1]]),
                                 ("journal", journal(tools) + ["--notes", notes], [token[1], notes])):
        os.mkdir(f"{directory}/{name}")
        with Cluster(command, 1, f"{directory}/{name}", extra=token) as cluster:
            tools.client_flags = ["--token-file", shutil.copy(token[1], f"{directory}/{name}")]
            node = start(tools, cluster)
            await_health(tools, node)
            expect(node.command + ["--check-restart"])
            for file in files:
                with replaced({file: None}):
                    check(file in await_finding(tools, node, "cannot_restart", "n1")["problem"], "the file is not named")
                await_health(tools, node)


def self_signed_certificates_are_made_anew(tools, directory):
    with Cluster(tools.serve, 3, directory, scheme="https", extra=["--auto-tls", "--peer-auto-tls"]) as cluster:
        node = start_healthy(tools, cluster, ["--insecure-skip-tls-verify"])
        certificate = node.data_dir + "/fixtures/peer/cert.pem"
        with replaced({certificate: None}):
            check(not obstacles(tools, node), "a start would make another")
        with replaced({certificate: "text"}):
            await_finding(tools, node, "cannot_restart", "n1")


def a_configuration_file_a_pipe_and_the_program(tools, directory):
    config, pipe, program = (pathlib.Path(directory, name) for name in ("lockstep.yml", "key", "lockstep"))
    os.mkfifo(pipe)
    program.symlink_to(tools.lockstep)
    threading.Thread(target=new_key, args=(pipe,), daemon=True).start()
    with Cluster(tools.serve, 1, directory, extra=["--encryption-key-file", str(pipe), "--memory-limit", "1GiB"]) as cluster:
        node = cluster.nodes[0]
        move_flags_to(config, node, [str(program), "serve"])
        start_healthy(tools, cluster)
        with socket.create_server(("127.0.0.1", free_ports(1)[0])) as other:
            taken = "listen-metrics-urls: http://127.0.0.1:%d\n" % other.getsockname()[1]
            for files, cause in (({config: config.read_text() + "log-level: loud\n"}, "--log-level"), ({program: None}, "its program"),
                                 ({config: config.read_text() + taken}, "already in use")):
                with replaced(files):
                    check(cause in await_finding(tools, node, "cannot_restart", "n1")["problem"], cause + " is not named")
                await_health(tools, node)


def clients_would_lose_their_address(tools, directory):
    config, sockets = pathlib.Path(directory, "lockstep.yml"), pathlib.Path(directory, "run")
    sockets.mkdir()
    with Cluster(tools.serve, 1, directory, extra=["--memory-limit", "1GiB"]) as cluster:
        node = cluster.nodes[0]
        node.command[node.command.index("--listen-client-urls") + 1] += f",unix://{sockets}/clients"
        move_flags_to(config, node, [tools.lockstep, "serve"])
        start_healthy(tools, cluster)
        moved = re.sub(r"(listen-client-urls: '?http://)127.0.0.1", r"\g<1>127.0.0.2", config.read_text())
        for files, cause in (({config: moved}, "would no longer listen"), ({sockets: None}, str(sockets))):
            with replaced(files):
                await_obstacle(tools, node, node, cause)
            await_health(tools, node)


def a_lost_segment_or_table_of_a_sole_member(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=["--encryption-key-file", new_key(directory + "/key")]) as cluster:
        node = start_healthy(tools, cluster)
        shard = pathlib.Path(node.data_dir, "shard-0")

        def lose(file, text, cause, refusal):
            with replaced({file: text}):
                await_obstacle(tools, node, node, cause)
                expect(node.command + ["--check-restart"], 1, refusal)
            await_health(tools, node)
            expect(node.command + ["--check-restart"])
        fill(node, 9)
        oldest = min(shard.glob("log/0*.log"))
        lose(oldest, None, oldest.name, "are missing")
        lose(oldest, "", "truncated", "its log")
        restart(tools, node)
        await_health(tools, node)
        table = largest_table(node)
        lose(table, None, table.stem, table.stem)
        for table in shard.glob("state/*.sst"):
            lose(table, "", table.stem, table.stem)
        node.terminate()
        expect(node.command + ["--check-restart"])
        table.unlink()
        expect(node.command + ["--check-restart"], 1, "no other member")


def a_copy_in_the_place_of_a_directory(tools, directory):
    with Cluster(tools.serve, 3, directory, extra=lambda name: ["--wal-dir", f"{directory}/{name}.wal"]) as cluster:
        cluster.set_shards(2)
        first, third = start_healthy(tools, cluster), cluster.nodes[2]
        for path, cause in ((directory + "/n3.wal", "the log in --wal-dir"), (directory + "/n3.wal/shard-1", "shard-1/log no longer"),
                            (directory + "/n3.wal/shard-0", "shard-0/log no longer"), (third.data_dir + "/shard-1/state", "the store")):
            expect(["cp", "-a", path, path + ".copy"])
            with replaced({path: None}):
                os.rename(path + ".copy", path)
                await_obstacle(tools, first, third, cause)
                if path.endswith(".wal"):
                    fill(first, 1)
                    expect(third.command + ["--check-restart"], 1, "ends at")
                shutil.rmtree(path)
            await_safety(tools, first, third)
        # A stopped member tells nothing, but its outcomes do.
        wal = directory + "/n3.wal"
        third.terminate()
        expect(["cp", "-a", wal, wal + ".copy"])
        restart(tools, third)
        fill(first, 1)
        await_health(tools, first)
        third.terminate()
        expect(third.command + ["--check-restart"])
        shutil.rmtree(wal)
        os.rename(wal + ".copy", wal)
        expect(third.command + ["--check-restart"], 1, "has lost its end")


def a_copy_in_the_place_of_a_file_that_is_written(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        shard = pathlib.Path(node.data_dir, "shard-0")

        def lasting_segment():
            """The log leaves a growing segment as soon as it has prepared one of the full size."""
            check(tools.put(node, "marker", "in the newest segment").returncode == 0, "the put failed")
            newest = max(one for one in shard.glob("log/0*.log") if b"in the newest segment" in one.read_bytes())
            return newest.stat().st_size == 8 << 20 and newest
        fill(node, 10)
        segment = wait_until("a prepared segment", lasting_segment)
        for file, mebibytes in ((max(shard.glob("state/MANIFEST-*")), 0), (segment, 9)):
            shutil.copy2(file, directory + "/copy")
            with replaced({file: None}):
                os.rename(directory + "/copy", file)
                await_obstacle(tools, node, node, "but a copy")
                if mebibytes:
                    fill(node, mebibytes)
                    await_obstacle(tools, node, node, "its log")
                file.unlink()
            await_health(tools, node)
        restart(tools, node)
        await_health(tools, node)


def a_manifest_that_is_linked_back_or_copied_back(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        manifest, aside = max(pathlib.Path(node.data_dir).glob("shard-0/state/MANIFEST-*")), directory + "/aside"
        os.link(manifest, aside)
        manifest.unlink()
        os.rename(aside, manifest)
        await_health(tools, node)
        check(run(node.command + ["--check-restart"]).returncode == 0, "a sound member is refused")
        shutil.copy2(manifest, aside)
        os.rename(aside, manifest)

        def is_refused():
            fill(node, 16)
            return "older than its log" in run(node.command + ["--check-restart"]).stderr
        wait_until("a refusal, once the log is trimmed", is_refused, 90)


def a_table_that_is_overwritten(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        fill(node, 20)
        restart(tools, node, "--log-level=debug")
        await_health(tools, node)
        wait_until("the first scrub", lambda: "scrub.pass" in node.log(), 60)
        table = largest_table(node)
        with open(table, "r+b") as file:
            file.seek(table.stat().st_size // 3)
            file.write(bytes(4096))
        await_obstacle(tools, node, node, table.name + " is damaged")
        check(table.name + " is damaged" in run(node.command + ["--check-restart"]).stderr, "--check-restart misses it")


def a_quota_below_the_present_use(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        config = pathlib.Path(directory, "node.yml")
        text = move_flags_to(config, cluster.nodes[0], tools.serve[:2])
        node = start_healthy(tools, cluster)
        fill(node, 6)
        config.write_text(text + "quota-backend-bytes: 4000000\n")
        await_obstacle(tools, node, node, "--quota-backend-bytes of its next start")
        config.write_text(text + "quota-backend-bytes: 400000000\n")
        await_health(tools, node)
        node.terminate()
        expect(node.command + ["--check-restart"])
        config.write_text(text + "quota-backend-bytes: 4000000\n")
        expect(node.command + ["--check-restart"], 1, "--quota-backend-bytes of its next start")


def the_advice_for_a_lost_table_works(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        first, third = start_healthy(tools, cluster), cluster.nodes[2]
        fill(first, 2)
        await_health(tools, first)
        restart(tools, third)
        largest_table(third).unlink()
        await_obstacle(tools, first, third, "its store")
        check("restart this member" in member_check(tools, first, third).stderr, "other advice")
        restart(tools, third)
        await_safety(tools, first, third)


def trimming_and_compaction_raise_no_alarm(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        writer = threading.Thread(target=fill, args=(node, 120))
        writer.start()
        try:
            while writer.is_alive():
                check(not (found := obstacles(tools, node)), str(found))
                expect(node.command + ["--check-restart"])
        finally:
            writer.join()
        check(not os.path.exists(node.data_dir + "/shard-0/log/0000000000000001.log"), "the log was not trimmed")


def a_log_file_that_cannot_be_written(tools, directory):
    # Permissions bind root only without this capability.
    command = ["setpriv", "--bounding-set=-dac_override"] * (os.geteuid() == 0) + tools.serve
    with Cluster(command, 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        for name in ("log/SYNCED.0", "log/0000000000000001.log", "state/LOCK"):
            file = pathlib.Path(node.data_dir, "shard-0", name)
            file.chmod(0o400)
            await_obstacle(tools, node, node, name)
            expect(node.command + ["--check-restart"], 1, name)
            file.chmod(0o600)
            await_health(tools, node)


def a_mistyped_peer_url_a_forced_start_and_a_password(tools, directory):
    config = pathlib.Path(directory, "n3.yml")
    with Cluster(tools.serve, 3, directory) as cluster:
        first, second, third = cluster.nodes
        good = move_flags_to(config, third, tools.serve)
        start_healthy(tools, cluster)

        def listening_at(address):
            return good.replace("listen-peer-urls: 'http://" + third.peer, "listen-peer-urls: 'http://" + address)
        joining = good.replace("initial-cluster:", "#") + "join: http://root:sesame,sesame@" + first.client
        for text, cause in ((listening_at("127.0.0.1:%d" % free_ports(1)[0]), "its peers dial"),
                            (listening_at(third.peer.replace(".1:", ".11:")), "its peers dial"),
                            (good + "force-new-cluster: true\n", "would remove running members"), (joining, "password")):
            with replaced({config: text}):
                await_obstacle(tools, first, third, cause)
                done = run(third.command + ["--check-restart"])
                check(done.returncode in (1, 2) and cause in done.stderr, f"--check-restart and {cause}: {done.stderr}")
                check("sesame" not in doctor(tools, first).stdout + done.stderr, "the password shows")
            await_safety(tools, first, third)
        with replaced({config: listening_at(third.peer.replace("127.0.0.1", "0.0.0.0"))}):
            await_safety(tools, first, third)
        # This is what the flag is for.
        first.kill()
        second.kill()
        with replaced({config: good + "force-new-cluster: true\n"}):
            expect(third.command + ["--check-restart"])


def a_program_that_is_older_than_the_agreed_version(tools, directory):
    with Cluster(journal(tools), 1, directory) as cluster:
        node = start_healthy(tools, cluster)
        older = node.command + ["--check-restart"]
        restart(tools, node, "--machine-version=2")
        expect(older)
        admin(tools, [node], "upgrade", "finish")
        expect(older, 1, "state machine version 2")
        expect(node.command + ["--check-restart"])
        node.terminate()
        expect(older, 1, "state machine version 2")


def a_services_own_flag_and_a_replaced_program(tools, directory):
    config, program = pathlib.Path(directory, "journal.yml"), pathlib.Path(directory, "journal")
    program.symlink_to(journal(tools)[0])
    whole = program.read_bytes()
    with Cluster([str(program)], 1, directory) as cluster:
        node = cluster.nodes[0]
        good = move_flags_to(config, node, [str(program)])
        start_healthy(tools, cluster)
        with replaced({config: good + "percent: 100\n"}):
            await_health(tools, node)
        for line, cause in ("percent: 101\n", "not between 1 and 100"), ("retries: 3\n", "unknown key"):
            with replaced({config: good + line}):
                await_obstacle(tools, node, node, cause)
                with replaced({program: ""}):
                    program.write_bytes(whole)
                    program.chmod(0o755)
                    await_health(tools, node)
        half = whole[:len(whole) // 2]
        with replaced({program: ""}):
            program.chmod(0o755)
            for content, cause in ((b"", "incomplete"), (half, "incomplete"), (half + bytes(len(whole) - len(half)), "incomplete"),
                                   (b"<html>Not Found</html>" * 9, "neither"), (whole[:18] + b"\x02\0" + whole[20:], "processor")):
                program.write_bytes(content)
                await_obstacle(tools, node, node, cause)
                program.write_text(f"#!/bin/sh\ntouch {directory}/ran\n")
                await_health(tools, node)
        check(not os.path.exists(directory + "/ran"), "it has executed the new program")


if __name__ == "__main__":
    main([files_keys_and_certificates, a_refused_certificate_waits_until_peers_trust_it, only_the_old_connections_work,
          new_flags_are_tried_beside_the_running_member, every_kind_of_node_rehearses, self_signed_certificates_are_made_anew,
          a_configuration_file_a_pipe_and_the_program, a_lost_segment_or_table_of_a_sole_member, a_copy_in_the_place_of_a_directory,
          a_copy_in_the_place_of_a_file_that_is_written, the_advice_for_a_lost_table_works, trimming_and_compaction_raise_no_alarm,
          a_log_file_that_cannot_be_written, a_mistyped_peer_url_a_forced_start_and_a_password,
          a_program_that_is_older_than_the_agreed_version, a_services_own_flag_and_a_replaced_program,
          clients_would_lose_their_address, a_manifest_that_is_linked_back_or_copied_back, a_table_that_is_overwritten,
          a_quota_below_the_present_use])
