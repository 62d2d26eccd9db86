#!/usr/bin/env python3
"""The server and the packages for Python and Node run on glibc 2.34 and the libstdc++ of gcc 11, which RHEL 9 has."""

import json
import platform
import shutil
import sys
from pathlib import Path

from support import FIXED_MEMORY, SKIPPED, Cluster, check, main, run

SOURCE = Path(__file__).resolve().parents[2]
sys.path.append(str(SOURCE / "bindings"))
from symbol_versions import beyond_baseline  # noqa: E402


def output(*command, **options):
    done = run(command, timeout=600, **options)
    if done.returncode == SKIPPED:
        print("skipped:", done.stderr)
        sys.exit(SKIPPED)
    check(done.returncode == 0, f"{command}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def older_system(tools):
    """Returns conda-forge's folder, and the words that start a program with its libraries and none of this system's."""
    prefix = Path(tools.build, "older-system")
    output(SOURCE / "ci/fetch_conda.sh", prefix, "sysroot_linux-64=2.34", "libstdcxx-ng=11", "libgcc-ng=11", "python=3.10")
    glibc = prefix / "x86_64-conda-linux-gnu/sysroot/lib64"
    return prefix, [str(glibc / "ld-linux-x86-64.so.2"), "--inhibit-cache", "--library-path", f"{glibc}:{prefix}/lib"]


def check_loaded(maps):
    check("/sysroot/lib64/libc.so.6" in maps and "/lib/x86_64-linux-gnu/" not in maps, "it has a library of this system: " + maps)


def check_versions(*binaries):
    newer = {str(binary): versions for binary in binaries if (versions := beyond_baseline(binary))}
    check(not newer, f"these need a newer system; `objdump -T` names the symbols: {newer}")


def check_package(package, loader):
    program = package / "lockstep-docs-mcp"
    check_versions(program, *package.glob("*.so"), *package.glob("*.node"), *package.glob("lib/*"))
    request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "remember", "arguments": {"text": "Ann drinks tea"}}}
    answer = json.loads(output(*loader, program, package / "memory", "--user", "ann", stdin=json.dumps(request)))
    check(not answer["result"].get("isError"), answer)


def the_server_needs_no_newer_symbol(tools, directory):
    symbols = output("objdump", "-T", tools.lockstep).splitlines()
    newer = {line.split()[-1] for version in beyond_baseline(tools.lockstep) for line in symbols if version in line}
    # libresolv's archive uses these two private symbols, which glibc 2.34 has too.
    check(newer <= {"errno", "__libc_dn_expand"}, f"these need a newer system: {newer}")


def a_cluster_serves_and_stops(tools, directory):
    _, loader = older_system(tools)
    with Cluster([*loader, tools.lockstep, "serve", FIXED_MEMORY], 3, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        check_loaded(Path(f"/proc/{cluster.nodes[0].process.pid}/maps").read_text())
        output(*loader, tools.lockstep, "kv", "put", "k", "v", "--endpoints", cluster.endpoints())
        output(*loader, tools.lockstep, "user", "add", "ann:secret", "--endpoints", cluster.endpoints())
        check(tools.get(cluster.nodes[2], "k") == "v", "the put is lost")
        # Stopping unwinds every fiber.
        for node in cluster.nodes:
            check(node.terminate() == 0, node.log())


def the_wheel_installs_and_stores(tools, directory):
    prefix, loader = older_system(tools)
    wheel = output(SOURCE / "bindings/python/build-wheel", tools.build, directory)
    python = [*loader, prefix / "bin/python3.10"]
    output(*python, "-m", "pip", "install", "--no-index", "--no-compile", "--target", directory, wheel)
    check_package(Path(directory, "lockstep_docs"), loader)
    check_loaded(output(*python, "-c", f"""
from lockstep_docs import Store
with Store("{directory}/data") as store:
    store.people.insert_one(dict(_id="ann", age=34))
with Store("{directory}/data") as store:
    assert store.people.get("ann")["age"] == 34
print(open("/proc/self/maps").read())""", env={"PYTHONPATH": directory}))


def the_npm_package_stores(tools, directory):
    _, loader = older_system(tools)
    output("tar", "-C", directory, "-xf", output(SOURCE / "bindings/node/build-package", tools.build, directory))
    check_package(Path(directory, "package/dist"), loader)
    node = [*loader, shutil.which("node")]
    if run([*node, "--version"]).returncode != 0:
        print("not run in Node: this build of Node needs the system's libraries, unlike those of nodejs.org")
        return
    program = Path(directory, "package/program.mjs")
    program.write_text(f"""
import {{ readFileSync }} from "node:fs";
import {{ open }} from "lockstep-docs";
const store = await open("{directory}/data");
await store.collection("people").insertOne({{ _id: "ann", age: 34 }});
if ((await store.collection("people").get("ann")).age !== 34) process.exit(1);
await store.close();
console.log(readFileSync("/proc/self/maps", "utf8"));""")
    check_loaded(output(*node, program))


if __name__ == "__main__":
    if (platform.machine(), platform.libc_ver()[1]) != ("x86_64", "2.36"):
        print("skipped: packages are built on Debian 12 for x86-64")
        sys.exit(SKIPPED)
    main([the_server_needs_no_newer_symbol, a_cluster_serves_and_stops, the_wheel_installs_and_stores, the_npm_package_stores])
