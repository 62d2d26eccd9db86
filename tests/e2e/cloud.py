#!/usr/bin/env python3
"""Temporary S3 credentials and proxies, against mocks in a network namespace with only loopback. No test names a real metadata address."""

import json
import os
import subprocess

from any_service import admin_command, expect, start
from aws_mock import ROLE, Aws, Proxy, Server
from backup_schedules import await_schedule, put, schedules
from large_results import MIB
from namespaces import enter_namespace
from support import Cluster, check, main, run
from tls import authority

# Not a loopback address, so a proxy applies to it. The namespace's loopback device has it.
HOST = "192.0.2.1"


def use(**variables):
    for name in list(os.environ):
        if name.startswith(("AWS_", "LOCKSTEP_S3_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ.update(variables)


def sources(aws):
    """The variables that choose each source. All of them name the mock as the metadata service."""
    both = {"AWS_ENDPOINT_URL": aws.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": aws.url}
    return {"web identity": {**both, "AWS_WEB_IDENTITY_TOKEN_FILE": aws.token_file, "AWS_ROLE_ARN": ROLE},
            "container": {**both, "AWS_CONTAINER_CREDENTIALS_FULL_URI": aws.url + "/v1/credentials",
                          "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": aws.token_file, "AWS_CONTAINER_AUTHORIZATION_TOKEN": "outdated"},
            "instance": {**both, "LOCKSTEP_S3_CREDENTIALS": "instance"}}


def lists(tools, aws, code=0, error="", **variables):
    done = run([tools.lockstep, "backup", "list", "s3://bucket"], env=variables)
    check(done.returncode == code and error in done.stderr, f"{variables}: exit {done.returncode}: {done.stderr}")
    check(not any(secret in done.stderr for secret in aws.secrets + ["secret@", "xy%40"]), "a secret has leaked: " + done.stderr)


def each_source_renews_within_an_upload_despite_a_wrong_clock(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start(tools, cluster)
        for i in range(9):
            put(node, b"%d" % i, os.urandom(MIB))
        for source, skew in (("web identity", 86400), ("container", -86400), ("instance", 0)):
            with Aws(directory + "/token", lifetime=3, skew=skew, part_seconds=1.6) as aws:
                use(**sources(aws)[source])
                expect(admin_command(tools, [node], "backup", "create", "s3://bucket/file"))
                expect([tools.lockstep, "backup", "verify", "s3://bucket/file"])
                check(len(aws.upload_keys) >= 3, f"{source}: one upload used only {aws.upload_keys}")
                check(all("TooSkewed" in one or "Expired" in one for one in aws.refusals), aws.refusals)


def a_schedule_uses_a_role_and_days_are_stored_as_hours(tools, directory):
    flags = ["--backup-target=s3://bucket", "--backup-unencrypted", "--backup-schedule=weekly:every=1w:offset=2d3h", "--log-level=debug"]
    with Aws(directory + "/token") as aws, Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        use(**sources(aws)["web identity"])
        node = start(tools, cluster)
        await_schedule(tools, [node], "a backup", lambda one: one["last_backup"])
        aws.token = "revoked"
        expect(admin_command(tools, [node], "backup", "schedule", "set", "daily", "--every=1d", "--offset=0.5d"))
        state = await_schedule(tools, [node], "the refusal", lambda one: "AccessDenied" in one["error"])
        aws.rotate()
        await_schedule(tools, [node], "a backup with the new token", lambda one: one["name"] == "daily" and one["last_backup"])
        check({one["name"]: one["every_seconds"] for one in schedules(tools, [node])} == {"daily": 86400, "weekly": 604800}, state)
        check(not any(secret in node.log() + str(state) for secret in aws.secrets), "a secret has leaked")
        stored = expect(admin_command(tools, [node], "admin", "meta", "list", "_/backups/schedules/"))
        check("every=24h:offset=12h" in stored, stored)


def bad_settings_are_refused_and_nothing_falls_back_on_the_instance(tools, directory):
    with Aws(directory + "/token") as aws:
        web, container, instance = sources(aws).values()
        use(AWS_ENDPOINT_URL=aws.url, AWS_EC2_METADATA_SERVICE_ENDPOINT=aws.url)
        lists(tools, aws, 2, "LOCKSTEP_S3_CREDENTIALS=instance")
        lists(tools, aws, 2, "must be keys, file", LOCKSTEP_S3_CREDENTIALS="ec2")
        lists(tools, aws, 2, "AWS_EC2_METADATA_DISABLED", **instance, AWS_EC2_METADATA_DISABLED="true")
        lists(tools, aws, 2, "AWS_ROLE_ARN", **{**web, "AWS_ROLE_ARN": ""})
        lists(tools, aws, 2, "must name a readable file", **{**web, "AWS_WEB_IDENTITY_TOKEN_FILE": aws.token})
        lists(tools, aws, 2, "must be an https URL", AWS_CONTAINER_CREDENTIALS_FULL_URI=f"http://{HOST}:{aws.server_port}/")
        check(not aws.requests, aws.requests)
        lists(tools, aws, 1, "trust policy", **{**web, "AWS_ROLE_ARN": ROLE + "x"})
        container["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = ""
        lists(tools, aws, 1, "no container credentials", **{**container, "AWS_CONTAINER_AUTHORIZATION_TOKEN": aws.session})
        lists(tools, aws, 1, "one line", **{**container, "AWS_CONTAINER_AUTHORIZATION_TOKEN": "a\r\nb: c"})
        check(aws.requests == ["/", "/v1/credentials"], aws.requests)
        lists(tools, aws, **{**container, "AWS_CONTAINER_AUTHORIZATION_TOKEN": aws.token})


def s3_and_sts_go_through_the_proxy(tools, directory):
    certs = authority(tools, directory)
    expect([tools.lockstep, "cert", "issue", "aws", "--hosts", "s3.test,sts.test", "--out", certs])
    for scheme, pair, name, methods in (("https", certs + "/aws", "HTTPS_PROXY", ("CONNECT", "CONNECT")),
                                        ("http", None, "http_proxy", ("POST", "GET"))):
        with Aws(directory + "/token", pair=pair) as aws, Proxy() as proxy:
            use(**sources(aws)["web identity"], **{name: proxy.login_url}, AWS_CA_BUNDLE=certs + "/ca.pem",
                AWS_ENDPOINT_URL_S3=f"{scheme}://s3.test:{aws.server_port}", AWS_ENDPOINT_URL_STS=f"{scheme}://sts.test:{aws.server_port}")
            lists(tools, aws)
            check(proxy.seen == list(zip(methods, ("sts.test", "s3.test"))), proxy.seen)
            lists(tools, aws, 1, "407: check USER:PASSWORD", **{name: proxy.login_url.replace("ann", "bob")})
            lists(tools, aws, 2, name.upper() + " must be", **{name: proxy.login_url.replace("http", "socks5")})
            if pair:
                lists(tools, aws, 1, "certificate", AWS_ENDPOINT_URL_STS=f"https://other.test:{aws.server_port}")


def issuers_loopback_peers_and_no_proxy_go_directly(tools, directory):
    with Aws(directory + "/token") as near, Aws(directory + "/other", host=HOST) as far, Proxy() as proxy:
        use(HTTP_PROXY=proxy.login_url, HTTPS_PROXY=proxy.login_url)
        lists(tools, near, **sources(near)["web identity"])
        lists(tools, far, **sources(far)["web identity"], no_proxy="a.test, 192.0.2.0/24")
        far.keys = near.keys
        lists(tools, far, **{**sources(far)["instance"], "AWS_ENDPOINT_URL": near.url})
        with Cluster(tools.serve, 2, directory) as cluster:
            for node in cluster.nodes:
                for member in cluster.nodes:
                    node.command = [word.replace(member.peer, member.peer.replace("127.0.0.1", HOST)) for word in node.command]
            start(tools, cluster)
        check(not proxy.seen, proxy.seen)


class Embedder(Server):
    def answer(self, request):
        request.reply(200, json.dumps({"data": [{"embedding": [1, 0]} for _ in json.loads(request.body)["input"]]}))


def the_embedder_goes_through_the_proxy(tools, directory):
    with Embedder() as embedder, Proxy() as proxy:
        use(HTTP_PROXY=proxy.login_url)
        calls = [("initialize", {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}),
                 ("tools/call", {"name": "recall", "arguments": {"query": "tea"}})]
        lines = [json.dumps({"jsonrpc": "2.0", "id": i, "method": method, "params": params}) for i, (method, params) in enumerate(calls)]
        done = run([tools.lockstep, "docs", "mcp", directory + "/store", "--embedding-model=m",
                    f"--embedding-url=http://models.test:{embedder.server_port}/v1"], "\n".join(lines) + "\n")
        check(("POST", "models.test") in proxy.seen, done.stdout + done.stderr)


if __name__ == "__main__":
    enter_namespace("--net", "ip link set lo up")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", HOST + "/32", "dev", "lo"], check=True)
    main([each_source_renews_within_an_upload_despite_a_wrong_clock,
          a_schedule_uses_a_role_and_days_are_stored_as_hours,
          bad_settings_are_refused_and_nothing_falls_back_on_the_instance,
          s3_and_sts_go_through_the_proxy,
          issuers_loopback_peers_and_no_proxy_go_directly,
          the_embedder_goes_through_the_proxy])
