#!/usr/bin/env python3
"""The console's pages in Chromium. This starts the servers, and browser/console.mjs uses the pages. Skipped without chromium on PATH.

With LOCKSTEP_SCREENSHOTS=DIRECTORY it also saves screenshots, such as those of docs/console.md.
"""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

from console import Console, enable_auth, lockstep, store_with_conflict
from docs_sync import Hub
from large_results import must, put
from ledger_example import Ledger
from partitions import Nodes
from support import SKIPPED, check, main, run, wait_until

HERE = pathlib.Path(__file__).resolve().parent
LEASE = 0x7FFFFFFFFFFFFFF1


def run_in_browser(tools, script, **settings):
    install = [HERE.parents[1] / "ci/npm_install.sh", HERE / "browser/package.json", tools.build + "/npm-browser"]
    modules = subprocess.check_output(install, text=True).strip()
    settings.update(chromium=shutil.which("chromium"), lockstep=tools.lockstep)
    done = subprocess.run(["node", script], env=dict(os.environ, NODE_PATH=modules, SETTINGS=json.dumps(settings)))
    check(done.returncode == 0, f"{script} failed")


def fill_keys(node):
    for folder, count, size in (("/registry/pods", 250, 900), ("jobs", 120, 700), ("sessions", 90, 300)):
        for start in range(0, count, 100):
            must(node, "kv/txn", success=[put(f"{folder}/{i:03}", "x" * size) for i in range(start, min(count, start + 100))])
    for name in ("flags/dark-mode", "regions/eu-west", "tenants/acme", "billing", "gateway", "mailer", "search"):
        must(node, "kv/txn", success=[put("app/" + name, "on")])
    for replicas in (2, 4, 6):
        must(node, "kv/txn", success=[put("app/checkout", json.dumps({"replicas": replicas, "timeout": "2s", "account": 2**53 + 1}))])
    must(node, "lease/grant", ID=str(LEASE), TTL=3600)
    must(node, "kv/txn", success=[put("app/leader", "worker-1", lease=str(LEASE)), put(b"raw/\xff\0\\x41", bytes(range(256)))])


def proto(*fields):
    """Each field is a number, and bytes or a small integer."""
    def varint(number):
        return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + varint(number // 128)
    return b"".join(varint(8 * number) + varint(value) if isinstance(value, int) else varint(8 * number + 2) + varint(len(value)) + value
                    for number, value in fields)


def fill_kubernetes(node):
    def pair(key, value):
        return proto((1, key), (2, value))

    def stored(version, kind, name, *fields, annotation=b"none"):
        metadata = proto((1, name), (2, b""), (3, b"shop"), (8, proto((1, 1790000000))), (11, pair(b"app", b"web")),
                         (11, pair(b"tier", b"frontend")), (12, pair(b"kubectl.kubernetes.io/last-applied-configuration", annotation)))
        return b"k8s\0" + proto((1, pair(version, kind)), (2, proto((1, metadata), *fields)), (3, b""), (4, b""))

    def secret(password):
        return stored(b"v1", b"Secret", b"db", (2, pair(b"password", password)), (3, b"Opaque"), annotation=password)

    container = proto((1, b"web"), (2, b"nginx:1.29"), (6, proto((3, 8080), (4, b"TCP"))))
    pod = stored(b"v1", b"Pod", b"web-0", (2, proto((2, container), (10, b"worker-3"))), (3, proto((1, b"Running"))))
    as_json = json.dumps({"data": {"password": base64.b64encode(b"hunter3").decode()}, "apiVersion": "v1", "kind": "Secret",
                          "metadata": {"name": "copy", "annotations": {"original": "hunter3"}}})
    nested = b""
    for _ in range(200):
        nested = proto((1, nested))
    values = [("secrets/shop/db", secret(b"hunter1")), ("secrets/shop/db", secret(b"hunter2")), ("pods/shop/web-0", pod),
              ("shop/copy", as_json), ("shop/cut-copy", as_json[:-5]), ("shop/cut-secret", secret(b"hunter4")[:-30]),
              ("secrets/shop/encrypted", b"k8s:enc:aescbc:v1:key1:\x93\x01"), ("shop/cut-pod", pod[:-20]),
              ("shop/widget", stored(b"example.com/v1", b"<img src=x onerror=alert(1)>", b"w", (2, nested), (3, 7))),
              ("shop/odd", '{"apiVersion": "v1", "kind": "Odd", "metadata": {"name": 5, "labels": [null, {}]}}')]
    for key, value in values:
        must(node, "kv/txn", success=[put("/k8s/" + key, value)])


def start_cluster(tools, directory, stack, has_schedules):
    cluster = Nodes(tools, directory)
    os.mkdir(directory + "/backups")
    for node in cluster.nodes:
        node.command += ["--bcrypt-cost", "4", "--warning-unary-request-duration", "8ms"]
        if has_schedules:
            node.command += ["--backup-target", directory + "/backups", "--backup-unencrypted"]
        stack.callback(node.kill)
        node.start()
    tools.await_leader(cluster.nodes)
    fill_keys(cluster.nodes[0])
    fill_kubernetes(cluster.nodes[0])
    cluster.ok("admin", "keyspace", "create", "events", "--port-offset", "2")
    cluster.ok("admin", "partitions", "create", "--split-at", "g,n,t")
    cluster.ok("snapshot", "save", directory + "/snapshot", nodes=cluster.nodes[:1])
    enable_auth(tools, "--endpoints", cluster.endpoints())
    return cluster


def every_page_works(tools, directory):
    has_schedules = "--backup-target" in run([*tools.serve, "--help"]).stdout
    with contextlib.ExitStack() as stack:
        cluster = start_cluster(tools, directory, stack, has_schedules)
        os.mkdir(directory + "/hub")
        hub = stack.enter_context(Hub(tools, 1, directory + "/hub"))
        hub.start()
        store = store_with_conflict(tools, hub, directory)
        for text in ("Ann drinks green tea", "Ann prefers morning meetings", "Ann likes flying", "Ann does not like flying"):
            lockstep(tools, "docs", "remember", store, text, "--user", "ann", "--tag", "preference")
        two_of_three = cluster.endpoints(nodes=cluster.nodes[::2])
        ui = stack.enter_context(Console(tools, "--endpoints", two_of_three, "--user", "root:secret", "--store", store))
        hub_ui = stack.enter_context(Console(tools, "--endpoints", hub.endpoints(), "--token-file", hub.admin, "--read-only"))
        run_in_browser(tools, HERE / "browser/console.mjs", link=ui.link, hubLink=hub_ui.link, store=store, hasSchedules=has_schedules,
                       endpoints=cluster.endpoints(), events=cluster.endpoints(2), pids=[node.process.pid for node in cluster.nodes])


def a_typed_service_shows_its_data(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        ledger.provider.broken = {7}
        ledger.must("Open", id="ann", history=[100] * 60)
        ledger.must("Hold", account="ann", amount=5, ttl_ms=86_400_000)
        ledger.must("Payout", account="ann", amount=7, memo="<img src=x onerror=alert(1)>")
        wait_until("a dead letter", lambda: ledger.listed("outbox", "list", "--dead"), 60)
        with Console(tools, "--endpoints", ledger.endpoints()) as ui:
            run_in_browser(tools, HERE / "browser/service.mjs", link=ui.link)
        check(ledger.balance("ann") == 6000, "the dropped payout was not refunded")


if __name__ == "__main__":
    if not shutil.which("chromium"):
        print("chromium is not on PATH: skipped")
        sys.exit(SKIPPED)
    main([every_page_works, a_typed_service_shows_its_data])
