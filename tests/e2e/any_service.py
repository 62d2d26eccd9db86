#!/usr/bin/env python3
"""lockstep::Serve and the operator's commands, with a service that is not the key-value store (tests/server/journal_main.cc)."""

import contextlib
import json
import os
import pathlib
import re
import socket
import ssl
import urllib.request

from ports import free_ports
from support import Cluster, Node, check, main, run, wait_until


def journal(tools):
    return [os.path.join(tools.build, "tests", "journal")]


def page(node, path):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://" + node.client + path, timeout=30) as answer:
        return answer.read().decode()


def expect(command, code=0, error=""):
    done = run(command)
    check(done.returncode == code and error in done.stderr, "%s: exit %d: %s" % (" ".join(command), done.returncode, done.stderr))
    return done.stdout


def admin_command(tools, nodes, *words):
    return [tools.lockstep, *words, "--command-timeout=30s", "--endpoints", ",".join(node.client for node in nodes)]


def admin(tools, nodes, *words):
    """Repeats the command while an election or a member's start makes it fail."""
    def attempt():
        done = run(admin_command(tools, nodes, *words) + tools.client_flags)
        print(done.stderr, end="")
        return done.returncode == 0 and done
    return wait_until(" ".join(words), attempt, 60).stdout


def use_token(tools, directory):
    path = directory + "/admin.token"
    with open(path, "w") as file:
        file.write("a-token-of-the-administrator\n")
    tools.client_flags = ["--token-file", path]
    return ["--admin-token-file", path]


def joiner(command, directory, name, member):
    node = Node(command, name, directory, *free_ports(2), "", "e2e", ["--join", "http://" + member.client])
    at = node.command.index("--initial-cluster")
    del node.command[at:at + 2]
    return node


def start(tools, cluster):
    cluster.start()
    tools.await_leader(cluster.nodes)
    return cluster.nodes[0]


def restart(tools, node, *flags):
    node.terminate()
    node.command += flags
    node.start()
    tools.await_leader([node])


def administer(tools, directory, command, service):
    token = use_token(tools, directory)
    with Cluster(command + token, 1, directory) as cluster:
        first, nodes = start(tools, cluster), cluster.nodes
        status = tools.status(first)
        check(status["service"] == service and status["errors"] == [], status)
        first_id = "%x" % status["member_id"]
        for words in (["status"], ["member", "list"], ["member", "remove", first_id], ["leader", "transfer", first_id],
                      ["move-leader", first_id], ["upgrade", "finish"], ["backup", "create", directory + "/backup"]):
            refused = run(admin_command(tools, nodes, *words))
            check(refused.returncode != 0 and "--token-file" in refused.stderr, "%s: %s" % (words, refused.stderr))
        expect(joiner(command, directory, "no-token", first).command, 1, "--admin-token-file")

        nodes.append(joiner(command + token, directory, "n2", first))
        nodes[1].start()
        tools.await_leader(nodes)
        second_id = "%x" % tools.status(nodes[1])["member_id"]
        admin(tools, nodes[::-1], "leader", "transfer", second_id)
        check("to " + first_id in admin(tools, nodes, "move-leader", first_id), "move-leader")
        members = json.loads(admin(tools, nodes, "member", "list", "-w", "json"))
        check({m["id"]: m["peer_urls"] for m in members} == {first_id: ["http://" + first.peer], second_id: ["http://" + nodes[1].peer]},
              members)
        version = 5 if service == "hub" else 1
        check(f"state machine is at version {version}" in admin(tools, nodes, "upgrade", "finish"), "upgrade finish")
        check(service in admin(tools, nodes, "backup", "create", directory + "/backup"), "the backup does not name the service")
        admin(tools, nodes, "member", "remove", second_id)
        check(nodes[1].process.wait(30) == 0 and first.terminate() == 0, "exit codes")


def a_service_is_administered(tools, directory):
    administer(tools, directory, journal(tools), "journal")


def a_hub_is_administered(tools, directory):
    administer(tools, directory, [tools.lockstep, "docs", "serve"], "hub")


def a_cluster_is_upgraded_and_recovered_from_one_member(tools, directory):
    tools.client_flags = []
    with Cluster(journal(tools), 3, directory) as cluster:
        first = start(tools, cluster)
        check(page(first, "/text?add=a") == "a", "a command")
        check('"true"' in page(first, "/health") and "process_resident" in page(first, "/metrics"), "health and metrics")
        expect(joiner(tools.serve, directory, "kv", first).command, 1, "runs the service 'journal', not 'kv'")
        for node in cluster.nodes:
            restart(tools, node, "--machine-version=2")
        check("journal 1 (supports 2)" in admin(tools, [first], "status"), "status during an upgrade")
        check("state machine is at version 2" in admin(tools, cluster.nodes, "upgrade", "finish"), "upgrade finish")
        page(first, "/text?add=b")
        for node in cluster.nodes:
            node.kill()
        restart(tools, first, "--force-new-cluster")
        check(page(first, "/text?add=c") == "abc" and tools.status(first)["machine_version"] == 2, "the recovered state")
        check("serve.start" in first.log() and all(json.loads(line) for line in first.log().splitlines()), "the log")


def backups_are_restored(tools, directory):
    tools.client_flags = []
    with Cluster(journal(tools), 1, directory) as cluster:
        node = start(tools, cluster)
        online, offline = directory + "/online", directory + "/offline"
        page(node, "/text?add=a")
        admin(tools, [node], "backup", "create", online)
        page(node, "/text?add=b")
        node.kill()
        expect([tools.lockstep, "backup", "create", offline, "--data-dir", node.data_dir])
        for backup, text in ((online, "a"), (offline, "ab")):
            expect([tools.lockstep, "backup", "restore", backup, "--data-dir", backup + ".data", "--name", node.name,
                    "--initial-advertise-peer-urls", "http://" + node.peer])
            restart(tools, node, "--data-dir", backup + ".data")
            check(page(node, "/text") == text, backup)
        node.terminate()
        expect(node.command + ["--restore-from", online], 1, "cannot restore")
        expect(node.command + ["--restore-from", offline, "--restore-hook", "--data-dir", directory + "/hooked"])
        restart(tools, node, "--data-dir", directory + "/hooked")
        check(page(node, "/text") == "hooked", "the restore hook did not run")


def flags_get_a_member_past_a_failing_command(tools, directory):
    tools.client_flags = []
    with Cluster(journal(tools), 1, directory, extra=["--fiber-stack-bytes=5000001"]) as cluster:
        node = start(tools, cluster)
        check(page(node, "/text?add=deep") == "deep", "a command that needs 1 MiB of stack")
        with contextlib.suppress(OSError):
            page(node, "/text?add=throw")
        check(node.process.wait(30) == 1, "the exit code")
        restart(tools, node, "--skip-entry", re.search(r"--skip-entry[ =](\d+:\d+:\w+)", node.log()).group(1))
        check(page(node, "/text?add=er") == "deeper", "the state after the skipped entry")


def status_shows_divergence(tools, directory):
    tools.client_flags = []
    with Cluster(journal(tools), 2, directory) as cluster:
        node = start(tools, cluster)
        admin(tools, cluster.nodes, "upgrade", "finish")
        with contextlib.suppress(OSError):
            page(node, "/text?add=pid")
        index = wait_until("the alarm", lambda: tools.status(node).get("diverged_index"))
        check(str(index) in " ".join(tools.status(node)["errors"]), tools.status(node))


def certificates_name_the_administrators(tools, directory):
    expect([tools.lockstep, "cert", "ca", "--out", directory])
    for name in ("node", "ann", "bob"):
        expect([tools.lockstep, "cert", "issue", name, "--out", directory, "--hosts", "127.0.0.1"])
    ca = directory + "/ca.pem"
    pair = {name: ("%s/%s.pem" % (directory, name), "%s/%s-key.pem" % (directory, name)) for name in ("node", "ann", "bob")}
    flags = ["--client-cert-auth", "--admin-cert-cn=ann"]
    for prefix in ("--", "--peer-"):
        flags += [prefix + "cert-file", pair["node"][0], prefix + "key-file", pair["node"][1], prefix + "trusted-ca-file", ca]
    tools.client_flags = ["--cacert", ca, "--cert", pair["ann"][0], "--key", pair["ann"][1]]
    as_bob = ["--cacert", ca, "--cert", pair["bob"][0], "--key", pair["bob"][1]]
    with Cluster(journal(tools), 1, directory, extra=flags, scheme="https") as cluster:
        node = start(tools, cluster)
        check("https://" + node.peer in admin(tools, [node], "member", "list"), "the peer URL")
        expect(admin_command(tools, [node], "member", "list") + as_bob, 1, "--admin-cert-cn")
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(*pair["bob"])
        for protocol in ("h2", "http/1.1"):
            context.set_alpn_protocols([protocol])
            with context.wrap_socket(socket.create_connection(node.client.split(":")), server_hostname="127.0.0.1") as connection:
                check(connection.selected_alpn_protocol() == protocol, "ALPN for " + protocol)
    hub = [tools.lockstep, "docs", "serve"] + use_token(tools, directory)
    tools.client_flags += as_bob
    with Cluster(hub, 1, directory, extra=flags[2:] + ["--data-dir", directory + "/hub"], scheme="https") as cluster:
        admin(tools, [start(tools, cluster)], "backup", "create", directory + "/backup")


def help_has_no_flags_of_the_key_value_store(tools, directory):
    text = expect(journal(tools) + ["--help"])
    check("--machine-version" in text and "JOURNAL_DATA_DIR" in text, text)
    check(not re.search(r"etcd|txn|quota|watch|bcrypt|compaction|\bputs", text, re.I), text)


def new_writes_the_counter_under_another_name(tools, directory):
    project = pathlib.Path(directory, "job-queue")
    expect([tools.lockstep, "new", "%s/" % project])
    written = {file.name: file.read_text() for file in project.rglob("*") if file.is_file()}
    check("--seeds" in written["test.yml"] or "hunt" in written["test.yml"], "the workflow runs no fresh seeds")
    check(not re.search("counter", str(written), re.I), "the old name is left")
    for file in pathlib.Path(__file__).resolve().parents[2].glob("examples/counter/[!.]*.*"):
        text = written[file.name.replace("counter", "job_queue")]
        check(text.replace("job_queue", "counter").replace("JobQueue", "Counter") == file.read_text(), file.name)
    expect([tools.lockstep, "new", str(project)], 1, "not empty")
    for name, error in (("9lives", "not a valid name"), ("a b", "not a valid name"), ("test", "try test_service"), ("kv", "reserved")):
        expect([tools.lockstep, "new", directory + "/" + name], 2, error)
    check(os.listdir(directory) == ["job-queue"], "a refused name left a directory")


if __name__ == "__main__":
    main([a_service_is_administered, a_hub_is_administered, a_cluster_is_upgraded_and_recovered_from_one_member, backups_are_restored,
          flags_get_a_member_past_a_failing_command, status_shows_divergence, certificates_name_the_administrators,
          help_has_no_flags_of_the_key_value_store, new_writes_the_counter_under_another_name])
