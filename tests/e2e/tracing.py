#!/usr/bin/env python3
"""Traces of real nodes. OpenTelemetry's SDK makes the client's context, and its generated code decodes the spans."""

import json
import os
import pathlib
import secrets
import subprocess
import sys
import time

from any_service import admin_command, expect, journal
from docs_sync import Hub
from logs import events, metric, post, start
from support import SKIPPED, Cluster, check, free_ports, main, run, wait_until

OTEL = pathlib.Path(__file__).resolve().parent / "otel"
WRITE = ["queue", "fsync", "quorum", "apply"]


class Collector:
    """Runs otel/collector.cjs during the `with`."""

    def __init__(self, tools, directory, mode="accept", tls=()):
        installed = run([OTEL.parents[2] / "ci" / "npm_install.sh", OTEL / "package.json", tools.build + "/npm-otel"], timeout=280)
        if installed.returncode != 0:
            print(installed.stderr)
            sys.exit(SKIPPED)
        os.environ["NODE_PATH"] = installed.stdout.strip()
        self.port, self.mode, self.output = free_ports(1)[0], mode, pathlib.Path(directory, "spans")
        self.tls = tls

    def flags(self, prefix="--"):
        address = ("https://127.0.0.1:%d/v1/traces" if self.tls else "127.0.0.1:%d") % self.port
        return [prefix + "enable-distributed-tracing", prefix + "distributed-tracing-address=" + address]

    def __enter__(self):
        with self.output.open("w") as output:
            self.process = subprocess.Popen(["node", OTEL / "collector.cjs", str(self.port), self.mode, *self.tls], stdout=output)
        wait_until("the collector", self.output.read_text, 60)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def spans(self):
        return [span for line in self.output.read_text().split("\n")[1:-1] for span in json.loads(line)]

    def trace(self, parent):
        """Returns the server's span and its children, after checking how they nest."""
        server, *stages = wait_until("a trace", lambda: [span for span in self.spans() if span["traceId"] == parent["traceId"]])
        check(server["parentSpanId"] == parent["spanId"] and server["kind"] == "SPAN_KIND_SERVER", server)
        begin, end = times(server)
        check(abs(begin / 1e9 - time.time()) < 300, server)
        for span in stages:
            check(span["parentSpanId"] == server["spanId"] and begin <= times(span)[0] <= times(span)[1] <= end, span)
        return server, stages


def times(span):
    return int(span["startTimeUnixNano"]), int(span["endTimeUnixNano"])


def names(stages):
    """Leaves out queries, which handlers also make for permissions and quotas."""
    return [span["name"] for span in stages if span["name"] != "query"]


def call(node, method, request):
    return json.loads(expect(["node", str(OTEL / "client.cjs"), node.client, method, request.hex()]))


def traced_post(node, path, headers=(), flags="01", **fields):
    parent = {"traceId": secrets.token_hex(16), "spanId": secrets.token_hex(8)}
    post(node, path, dict(headers, Traceparent="00-%(traceId)s-%(spanId)s-" % parent + flags), **fields)
    return parent


def show(server, stages):
    for span in [server] + stages:
        begin, end = times(span)
        print("%-22s at %6d us for %6d us  %s" % (span["name"], (begin - times(server)[0]) / 1e3, (end - begin) / 1e3, span["attributes"]))


def writes_and_reads_show_their_stages(tools, directory):
    with Collector(tools, directory) as collector, Cluster(tools.serve, 3, directory, extra=collector.flags()) as cluster:
        leader, follower, other = start(tools, cluster)
        tools.put(follower, "untraced", "v")
        traced_post(follower, "/v3/kv/put", flags="00", key=b"untraced")
        check(post(follower, "/v3/kv/put", {"traceparent": "00-nonsense"}, key=b"untraced")[0] == 200, "a bad header failed the request")
        server, stages = collector.trace(call(follower, "/etcdserverpb.KV/Put", b"\x0a\x08greeting\x12\x06secret"))
        show(server, stages)
        check(names(stages) == ["queue", "forward"] + WRITE[1:] and server["attributes"]["lockstep.key"] == "greeting", stages)
        member = events(follower, "serve.start")[0]["member"]
        check(server["resource"] == {"service.name": "lockstep-kv", "service.instance.id": member}, server)
        server, stages = collector.trace(traced_post(leader, "/v3/kv/put", {"tracestate": "a=b"}, key=b"\xff"))
        check(names(stages) == WRITE and server["traceState"] == "a=b" and "status" not in server, (server, stages))
        server, stages = collector.trace(traced_post(follower, "/v3/kv/range", key=b"a", range_end=b"z"))
        check((names(stages)[0], stages[-1]["name"], server["attributes"]["lockstep.range_end"]) == ("read_index", "query", "z"), stages)
        follower.kill()
        other.kill()
        parent = traced_post(leader, "/v3/kv/put", {"Grpc-Timeout": "500m"}, key=b"k")
        server, stages = collector.trace(parent)
        check(server["status"] == {"code": "STATUS_CODE_ERROR"} and "apply" not in names(stages), (server, stages))
        check(events(leader, "request.slow")[-1]["trace_id"] == parent["traceId"], leader.log())
        check(not any(word in collector.output.read_text() for word in ("untraced", "secret")), collector.spans())


def a_transaction_is_followed_across_shards(tools, directory):
    flags = ["--experimental-distributed-tracing-" + one for one in ("sampling-rate=1000000", "service-name=s", "instance-id=i")]
    with Collector(tools, directory) as collector:
        with Cluster(tools.serve, 1, directory, extra=collector.flags("--experimental-") + flags) as cluster:
            cluster.set_shards(2)
            nodes = start(tools, cluster)
            expect(admin_command(tools, nodes, "admin", "partitions", "create", "--split-at", "m"))
            expect(admin_command(tools, nodes, "ranges", "batch", "add", "a", "1", "add", "z", "1"))
            check(nodes[0].terminate() == 0, "the node failed")
        commits = [span for span in collector.spans() if span["name"].endswith("Ranges/Commit")]
        check(commits, "the shutdown did not flush the spans")
        server, stages = collector.trace({"traceId": commits[-1]["traceId"], "spanId": ""})
        check(server["resource"] == {"service.name": "s", "service.instance.id": "i"}, server)
        check(len({span["attributes"]["lockstep.group"] for span in stages if span["name"] == "apply"}) == 2, stages)


def any_service_is_traced(tools, directory):
    with Collector(tools, directory) as collector, Cluster(journal(tools), 1, directory, extra=collector.flags()) as cluster:
        node, = start(tools, cluster)
        server, stages = collector.trace(call(node, "/lockstep.Group/Propose", b"x"))
        check(names(stages) == WRITE and server["resource"]["service.name"] == "lockstep-journal", (server, stages))


def the_hub_is_traced_and_a_long_poll_is_not_slow(tools, directory):
    with Collector(tools, directory) as collector, Hub(tools, 1, directory) as hub:
        node = hub.nodes[0]
        node.command += collector.flags() + ["--warning-unary-request-duration=1500ms"]
        hub.start()
        token = pathlib.Path(hub.token("all")).read_text().strip()
        headers = {"Authorization": "Bearer " + token, "Content-Type": "application/json", "X-Docs-Protocol": "1"}
        place = {"tenant": "acme", "ns": "notes"}
        server, stages = collector.trace(traced_post(node, "/v1/pull", headers, wait_ms=2000, **place))
        check("wait" in names(stages) and all(line["path"] != "/v1/pull" for line in events(node, "request.slow")), (server, stages))
        server, stages = collector.trace(traced_post(node, "/v1/put?secret", headers, coll="c", doc={"text": "secret"}, **place))
        check(names(stages)[-4:] == WRITE and server["attributes"]["url.path"] == "/v1/put", (server, stages))
        check(not any(word in collector.output.read_text() for word in (token, "secret")), collector.spans())


def load(tools, node):
    """Makes more spans than the queue holds."""
    bench = [tools.build + "/bin/lockstep-bench", "range", "--endpoints", node.client, "--count", "15000", "--warm-up", "0"]
    check(json.loads(expect(bench + ["--quiet", "-w", "json"]))["failed"] == 0, "requests failed")
    check(metric(node, "lockstep_tracing_queue_bytes") <= 4 << 20 and metric(node, "lockstep_tracing_dropped_spans_total") > 0, "no limit")


def a_bad_collector_costs_bounded_memory_and_one_line(tools, directory):
    collector = Collector(tools, directory, "hang")
    # Each client thread would have a queue and a log line of its own.
    flags = ["--distributed-tracing-sampling-rate=1000000", "--client-threads=0"]
    with Cluster(tools.serve, 1, directory, extra=collector.flags() + flags) as cluster:
        node, = start(tools, cluster)
        load(tools, node)
        before = node.resident_bytes()
        with collector:
            first = len(wait_until("a batch", collector.spans))
            for _ in range(4):
                load(tools, node)
            wait_until("another batch after the timeout", lambda: len(collector.spans()) > first, 60)
        check(node.resident_bytes() - before < 12 << 20, "memory grew by %d bytes" % (node.resident_bytes() - before))
        collector.mode = "accept"
        with collector:
            wait_until("the recovery", lambda: events(node, "tracing.export_resumed"), 120)
            collector.trace(traced_post(node, "/v3/kv/put", key=b"k"))
        failures = events(node, "tracing.export_failed")
        check(len(failures) == 1 and failures[0]["collector"].endswith(str(collector.port)), failures)
        tools.put(node, "k", "v")
        check(node.terminate() == 0, "the node does not stop without its collector")


def rejected_spans_are_reported(tools, directory):
    with Collector(tools, directory, "reject") as collector, Cluster(tools.serve, 1, directory, extra=collector.flags()) as cluster:
        node, = start(tools, cluster)
        traced_post(node, "/v3/kv/put", key=b"k")
        failure, = wait_until("the warning", lambda: events(node, "tracing.export_failed"))
        check("rejected" in failure["reason"] and metric(node, "lockstep_tracing_dropped_spans_total") == 1, failure)


def traces_go_over_https_to_a_trusted_collector(tools, directory):
    certificate, key = (os.path.join(directory, name) for name in ("collector.pem", "collector.key"))
    expect(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=collector", "-days", "1",
            "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key])
    with Collector(tools, directory, tls=(certificate, key)) as collector:
        with Cluster(tools.serve, 1, directory, extra=collector.flags() + ["--client-threads=0"]) as cluster:
            node, = start(tools, cluster)
            traced_post(node, "/v3/kv/put", key=b"k")
            failure, = wait_until("the warning", lambda: events(node, "tracing.export_failed"))
            check("certificate" in failure["reason"] and not collector.spans(), failure)
            check(not events(node, "tls.refused"), "each attempt is logged")
            node.terminate()
            node.command = ["env", "SSL_CERT_FILE=" + certificate, *node.command]
            node, = start(tools, cluster)
            senders = [collector.trace(traced_post(node, "/v3/kv/put", key=b"k"))[0]["sender"] for _ in range(3)]
            check(senders == senders[:1] * 3 and senders[0]["agent"] == "lockstep", senders)


if __name__ == "__main__":
    main([writes_and_reads_show_their_stages, a_transaction_is_followed_across_shards, any_service_is_traced,
          the_hub_is_traced_and_a_long_poll_is_not_slow, a_bad_collector_costs_bounded_memory_and_one_line, rejected_spans_are_reported,
          traces_go_over_https_to_a_trusted_collector])
