#!/usr/bin/env python3
"""Builds and installs the packages lockstep-client, and runs their manual and their tests on real nodes.

  installed_clients.py BUILD [python|node]

The modules of tests/e2e must be on PYTHONPATH.
"""

import contextlib
import copy
import functools
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from faulty_proxy import Proxies
from support import Cluster, check, main
from tls import authority, issue, secured, use_certificate

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def output(directory, *command, **variables):
    done = subprocess.run(command, cwd=directory, env={**os.environ, **variables}, capture_output=True, text=True, timeout=250)
    check(done.returncode == 0, f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


@functools.cache
def packages(build):
    return output(ROOT, "bindings/client/build-packages", build, Path(build, "client-packages")).splitlines()


@contextlib.contextmanager
def partitioned(tools, count, directory, *commands, **options):
    with Cluster(tools.serve, count, directory, **options) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        for command in ("admin partitions create --split-at bank/3,m/c", *commands):
            output(directory, tools.lockstep, *command.split(), "--endpoints", cluster.endpoints(), *tools.client_flags)
        yield cluster


def secure_node(tools, certs):
    tools = copy.copy(tools)
    use_certificate(tools, certs, "root")
    issue(tools, certs, "guest")
    return partitioned(tools, 1, certs, "user add root:secret", "user grant-role root root", "user add guest:guest",
                       scheme="https", extra=secured(tools, certs, ["--bcrypt-cost=4"]))


def run_on_nodes(tools, directory, interpreter, language, tests):
    code = re.search(rf"^```{language}\n(.*?)^```", (ROOT / "docs/partition-clients.md").read_text(), re.M | re.S)[1]
    manual = Path(directory, "manual" + Path(tests).suffix)
    manual.write_text(code)
    certs = authority(tools, directory)
    with (partitioned(tools, 3, directory) as cluster, secure_node(tools, certs) as secure,
          contextlib.closing(Proxies(cluster.nodes)) as proxies):
        printed = output(directory, interpreter, manual, LOCKSTEP_ENDPOINTS=cluster.endpoints(), FORCE_COLOR="0")
        check(printed.splitlines() == re.findall(r"(?:#|//) prints (.*)", code), "the manual printed " + printed)
        output(directory, interpreter, shutil.copy(HERE / tests, directory), NODES=cluster.endpoints(), PROXIES=proxies.endpoints(),
               SECURE_NODE=secure.endpoints(), PROGRAM=tools.lockstep)
        check(sum(node.alive() for node in cluster.nodes) == 1, "the tests should have killed two nodes")


def python(tools, directory):
    output(directory, sys.executable, "-m", "pip", "install", "--no-index", "--target", ".", packages(tools.build)[0])
    run_on_nodes(tools, directory, sys.executable, "python", "python_client_test.py")
    output(directory, "mypy", "--strict", "--cache-dir", Path(tools.build, "mypy-client"), "manual.py")


def node(tools, directory):
    Path(directory, "package.json").write_text("{}")
    output(directory, "npm", "install", "--offline", "--no-audit", packages(tools.build)[1])
    run_on_nodes(tools, directory, "node", "js", "node_client_test.mjs")
    modules = Path(tools.build, "npm-binding/node_modules")
    output(directory, modules / ".bin/tsc", "--strict", "--noEmit", "--module", "nodenext", "--lib", "es2025", "--skipDefaultLibCheck",
           "--typeRoots", modules / "@types", shutil.copy(directory + "/manual.mjs", directory + "/typed.mts"))


if __name__ == "__main__":
    main([python, node])
