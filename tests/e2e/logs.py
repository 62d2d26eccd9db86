#!/usr/bin/env python3
"""Log formats, the log level at run time, the slow request log, and metrics over https."""

import base64
import json
import os
import pty
import re
import select
import ssl
import time
import urllib.error
import urllib.request

from any_service import admin_command, expect, journal, page, use_token
from support import Cluster, check, free_ports, main, wait_until
from tls import authority, issue

LOG_ALL = ["--warning-unary-request-duration=1ns"]


def events(node, name):
    lines = [json.loads(line) for line in node.log().split("\n")[:-1] if line.startswith("{")]
    return [line for line in lines if line["event"] == name]


def metric(node, name):
    return float(re.search(r"^%s (\S+)$" % re.escape(name), page(node, "/metrics"), re.M).group(1))


def post(node, path, headers=(), **fields):
    """Returns the status and the JSON of the response. Bytes are sent in base64."""
    body = json.dumps(fields, default=lambda value: base64.b64encode(value).decode()).encode()
    request = urllib.request.Request("http://" + node.client + path, body, dict(headers))
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def start(tools, cluster):
    """Returns the nodes, with the leader first."""
    cluster.start()
    tools.await_leader(cluster.nodes)
    leader = tools.leader(cluster.nodes)
    return sorted(cluster.nodes, key=lambda node: node is not leader)


def a_terminal_gets_text_and_a_file_json(tools, directory):
    screen, terminal = pty.openpty()
    with Cluster(tools.serve, 1, directory, extra=["--log-outputs", "stderr," + os.ttyname(terminal)]) as cluster:
        node, = start(tools, cluster)
        member = events(node, "serve.start")[0]["member"]
        check(member in expect(admin_command(tools, [node], "member", "list")), "the command line prints another id")
        text = ""
        while not re.search("raft.leader .*\n", text) and select.select([screen], [], [], 20)[0]:
            text += os.read(screen, 65536).decode()
        check(" INFO    %s/0 raft.role group=1 role=leader " % member in text and " leader=%s " % member in text, text)
        role, leader = events(node, "raft.role")[-1], events(node, "raft.leader")[-1]
        check((role["role"], role["role_name"], role["node"], role["node_hex"]) == (3, "leader", int(member, 16), member), role)
        check((leader["leader"], leader["leader_hex"]) == (int(member, 16), member), leader)


def the_level_changes_on_all_shards(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.set_shards(2)
        node, = start(tools, cluster)
        for level, is_logged in (("info", False), ("debug", True), ("error", False)):
            expect(admin_command(tools, [node], "log-level", level))
            check(expect(admin_command(tools, [node], "log-level")) == "%s: %s\n" % (node.client, level), level)
            before = len(events(node, "replica.applied"))
            tools.put(node, "k", "v")
            check(any(line["shard"] == 1 for line in events(node, "replica.applied")[before:]) == is_logged, level)
        check([line["to"] for line in events(node, "serve.log_level")] == ["debug", "error"], node.log())
        expect(admin_command(tools, [node], "log-level", "loud"), 2, "loud")


def other_services_need_the_admin_token(tools, directory):
    flags = use_token(tools, directory)
    try:
        for name, command in (("journal", journal(tools)), ("hub", [tools.lockstep, "docs", "serve"])):
            os.mkdir(os.path.join(directory, name))
            with Cluster(command, 1, os.path.join(directory, name), extra=flags + LOG_ALL) as cluster:
                node, = start(tools, cluster)
                change = admin_command(tools, [node], "log-level", "warn")
                expect(change, 1, "admin token")
                check(not events(node, "serve.log_level"), "the level changed without the token")
                expect(change + tools.client_flags)
                check(events(node, "serve.log_level") and events(node, "request.slow"), node.log())
    finally:
        tools.client_flags = []


def requests_without_a_quorum_name_their_stage(tools, directory):
    with Cluster(tools.serve, 3, directory, extra=["--warning-unary-request-duration=100ms", "--election-timeout=3000"]) as cluster:
        leader, *followers = start(tools, cluster)
        for node in followers:
            node.kill()
        post(leader, "/v3/kv/put", {"Grpc-Timeout": "500m"}, key=b"a\n\xff" + b"x" * 200, value=b"v")
        post(leader, "/v3/kv/range", {"Grpc-Timeout": "200m"}, key=b"/pods/", range_end=b"/pods0")
        put, read = events(leader, "request.slow")[-2:]
        check(put["key"] == "a\\n\\xff" + "x" * 125 + "..." and "quorum_ms" in put and "apply_ms" not in put and put["code"] != "OK", put)
        check((read["key"], read["range_end"]) == ("/pods/", "/pods0") and "read_index_ms" in read, read)
        check(read["client"].startswith("127.0.0.1:"), read)
        expect(admin_command(tools, [leader], "log-level", "debug"))


def slow_requests_are_rate_limited_and_keep_secrets(tools, directory):
    with Cluster(tools.serve, 1, directory, extra=LOG_ALL + ["--bcrypt-cost=4"]) as cluster:
        node = cluster.nodes[0]
        node.start()
        wait_until("a leader", lambda: events(node, "raft.leader") and events(node, "node.started"))
        began = time.monotonic()
        post(node, "/v3/auth/user/add", name="root", password="secret")
        post(node, "/v3/auth/user/grant", user="root", role="root")
        post(node, "/v3/auth/enable")
        token = post(node, "/v3/auth/authenticate", name="root", password="secret")[1]["token"]
        for _ in range(30):
            post(node, "/v3/kv/txn", {"Authorization": token}, success=[{"request_put": {"key": b"k", "value": b"secret"}}])
        lines = events(node, "request.slow")
        check(len(lines) <= 10 * (1 + (time.monotonic() - began) // 10) and metric(node, "lockstep_slow_requests_total") == 34, lines)
        check((lines[-1]["user"], lines[-1]["key"]) == ("root", "k"), lines[-1])
        check("secret" not in node.log() and token not in node.log(), node.log())
        expect(admin_command(tools, [node], "log-level", "debug"), 1, "user name is empty")
        expect(admin_command(tools, [node], "log-level", "debug", "--user", "root:secret"))


def metrics_are_served_over_https(tools, directory):
    certs = authority(tools, directory)
    pair, ca, url = issue(tools, certs, "n1", "--days", "3"), certs + "/ca.pem", "https://127.0.0.1:%d" % free_ports(1)[0]
    flags = ["--listen-metrics-urls", url, "--cert-file", pair + ".pem", "--key-file", pair + "-key.pem", "--trusted-ca-file", ca]
    context = ssl.create_default_context(cafile=ca)

    def scrape():
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        try:
            return opener.open(url + "/metrics", timeout=20).read().decode()
        except OSError:
            return ""
    with Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        start(tools, cluster)
        check(not scrape(), "a client without a certificate was served")
        context.load_cert_chain(pair + ".pem", pair + "-key.pem")
        expiry = dict(re.findall(r'^lockstep_certificate_expiry_timestamp_seconds\{use="(.*)"\} (\d+)$', scrape(), re.M))
        check(sorted(expiry) == ["metrics", "metrics-ca"] and abs(int(expiry["metrics"]) - time.time() - 3 * 86400) < 7200, expiry)
        check(int(expiry["metrics-ca"]) == ssl.cert_time_to_seconds(context.get_ca_certs()[0]["notAfter"]), expiry)


def bad_flags_are_explained(tools, directory):
    command = Cluster(tools.serve, 1, directory).nodes[0].command + ["--check-config", "--enable-distributed-tracing"]
    for flag, error in (("--log-format=xml", "use json, text or auto"),
                        ("--warning-unary-request-duration=-1s", "is negative"),
                        ("--distributed-tracing-sampling-rate=1000001", "between 0 and 1000000"),
                        ("--distributed-tracing-address=127.0.0.1", "is not HOST:PORT"),
                        ("--distributed-tracing-address=https://127.0.0.1:1", "needs TLS"),
                        ("--listen-metrics-urls=https://127.0.0.1:1", "needs --cert-file")):
        expect(command + [flag], 2, error)


if __name__ == "__main__":
    main([a_terminal_gets_text_and_a_file_json, the_level_changes_on_all_shards, other_services_need_the_admin_token,
          requests_without_a_quorum_name_their_stage, slow_requests_are_rate_limited_and_keep_secrets, metrics_are_served_over_https,
          bad_flags_are_explained])
