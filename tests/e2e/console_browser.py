#!/usr/bin/env python3
"""The console's pages in Chromium. This starts the servers, and browser/console.mjs uses the pages. Skipped without chromium on PATH.

With LOCKSTEP_SCREENSHOTS=DIRECTORY it also saves screenshots, such as those of docs/console.md.
"""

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
from partitions import Nodes
from support import SKIPPED, check, main, run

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


def start_cluster(tools, directory, stack, has_schedules):
    cluster = Nodes(tools, directory)
    os.mkdir(directory + "/backups")
    for node in cluster.nodes:
        node.command += ["--bcrypt-cost", "4"]
        if has_schedules:
            node.command += ["--backup-target", directory + "/backups", "--backup-unencrypted"]
        stack.callback(node.kill)
        node.start()
    tools.await_leader(cluster.nodes)
    fill_keys(cluster.nodes[0])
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


if __name__ == "__main__":
    if not shutil.which("chromium"):
        print("chromium is not on PATH: skipped")
        sys.exit(SKIPPED)
    main([every_page_works])
