#!/usr/bin/python3
"""The container image runs a node, agrees with the Dockerfile, and has a valid SBOM."""

import json
import re
import sys
from pathlib import Path

from containers import SOURCE, Process, fetch, in_root, output, require_root, unpacked_image
from dns_server import DnsServer
from support import check, main, run, wait_until

VALIDATE = """
const {Validation} = require("@cyclonedx/cyclonedx-library");
new Validation.JsonStrictValidator("1.6").validate(require("fs").readFileSync(0, "utf8")).then(e => console.log(JSON.stringify(e)));
"""


def the_default_command_runs_a_node_that_keeps_its_data(tools, directory):
    bundle = unpacked_image(tools.build) / "bundle"
    process = json.loads((bundle / "config.json").read_text())["process"]
    url = "http://127.0.0.1:7379"
    env = [*process["env"], "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:7380",
           *(f"{name}={url}" for name in ("ETCD_LISTEN_CLIENT_URLS", "ETCD_ADVERTISE_CLIENT_URLS", "ETCDCTL_ENDPOINTS"))]

    def inside(*command):
        return in_root(bundle / "rootfs", command, {"/var/lib/lockstep": directory}, env, process["user"]["uid"], process["cwd"])

    for words, answer in (("put greeting hello", "OK"), ("get greeting", "hello"), ("endpoint status", "3.6.0")):
        with Process("node", directory, inside(*process["args"])) as node:
            wait_until(words, lambda: answer in run(inside("etcdctl", *words.split())).stdout, 60)
            check(node.terminate() == 0, node.log())


def skopeo_reads_the_configuration_of_the_dockerfile(tools, directory):
    archive, = unpacked_image(tools.build).glob("*.oci.tar")
    version = output(tools.lockstep, "version").split()[1]
    config = json.loads(output("skopeo", "inspect", "--config", f"oci-archive:{archive}:{version}"))["config"]
    lines = dict(line.split(" ", 1) for line in (SOURCE / "Dockerfile").read_text().split("FROM scratch\n")[1].splitlines())
    check(config == {"Cmd": json.loads(lines["CMD"]), "Env": lines["ENV"].split(), "WorkingDir": lines["WORKDIR"],
                     "ExposedPorts": {port: {} for port in lines["EXPOSE"].split()},
                     "Labels": dict(label.split("=") for label in lines["LABEL"].split())}, config)


def the_sbom_is_valid_and_names_what_is_linked(tools, directory):
    def errors(document):
        return json.loads(output("node", "-e", VALIDATE, stdin=json.dumps(document), env={"NODE_PATH": str(MODULES)}))

    doc = unpacked_image(tools.build) / "bundle/rootfs/usr/share/doc/lockstep"
    sbom = json.loads((doc / "sbom.cdx.json").read_text())
    found = errors(sbom)
    check(found is None, found)
    check(errors({**sbom, "components": [{"name": "no type"}]}), "the validator accepts anything")
    check(sbom["metadata"]["component"]["version"] == output(tools.lockstep, "version").split()[1], sbom["metadata"])
    linkage = {one["name"]: one["properties"][0]["value"] for one in sbom["components"]}
    # Only cmake/link_archives.sh names Snappy, and CLI11 has no library.
    expected = {"librocksdb-dev": "static", "libssl-dev": "static", "libsnappy-dev": "static", "libcli11-dev": "headers",
                "libc6": "dynamic", "ca-certificates": "bundled"}
    if any(bundle.stat().st_size for bundle in Path(tools.build).glob("cli/console/main.js")):
        expected.update(dict.fromkeys(json.loads((SOURCE / "cli/console/web/package.json").read_text())["dependencies"], "bundled"))
    check(expected.items() <= linkage.items() and not re.search("gtest|benchmark|esbuild", " ".join(linkage)), linkage)
    for name in linkage:
        check((doc / "licenses" / name).is_file(), "no licence of " + name)


require_root()
MODULES = fetch("npm_install.sh", SOURCE / "tests/e2e/cyclonedx/package.json", sys.argv[1] + "/npm-cyclonedx")
DNS = DnsServer()
main([the_default_command_runs_a_node_that_keeps_its_data,
      skopeo_reads_the_configuration_of_the_dockerfile,
      the_sbom_is_valid_and_names_what_is_linked])
