#!/usr/bin/env python3
"""Backups in S3, against SeaweedFS and against a mock that misbehaves. All runs in a network namespace with only loopback.

SeaweedFS is `weed` on the PATH, or else micromamba installs it into the build directory. Without both, the test is skipped.
"""

import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading

from any_service import admin_command, expect, start
from backup_schedules import await_schedule, make_key, put, restore_command, sequence
from large_results import MIB
from namespaces import enter_namespace
from support import SKIPPED, Cluster, check, free_ports, main, run, wait_until

ACCESS_KEY, SECRET_KEY = "test-access-key", "test/secret+key"


def find_weed(build):
    prefix = os.path.join(os.path.abspath(build), "seaweedfs")
    os.environ["PATH"] += os.pathsep + prefix + "/bin"
    if not shutil.which("weed") and shutil.which("micromamba"):
        run(["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", "seaweedfs=4.18"], timeout=200)
    if not shutil.which("weed"):
        print("skipped: SeaweedFS is not installed")
        sys.exit(SKIPPED)


def use_s3(**variables):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(variables)


@contextlib.contextmanager
def seaweedfs(tools, directory):
    """Yields the process, and a function that sends a request for the bucket `backups` with curl. Lockstep uses TLS."""
    root = pathlib.Path(directory, "weed")
    expect([tools.lockstep, "cert", "ca", "--out", str(root)])
    expect([tools.lockstep, "cert", "issue", "s3", "--hosts", "127.0.0.1", "--out", str(root)])
    identity = {"name": "test", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}], "actions": ["Admin"]}
    (root / "s3.json").write_text(json.dumps({"identities": [identity]}))
    (root / "keys").write_text("[other]\naws_access_key_id = no\n[default]\naws_access_key_id = %s\naws_secret_access_key = '%s'\n" %
                               (ACCESS_KEY, SECRET_KEY))
    names = [part + ".port" + kind for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")] + ["s3.port.https"]
    ports = dict(zip(names, free_ports(len(names))))
    command = ["weed", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-s3", "-s3.config=s3.json",
               "-s3.port.iceberg=0", "-s3.cert.file=s3.pem", "-s3.key.file=s3-key.pem", "-s3.localSocket=s3.sock",
               "-filer.localSocket=filer.sock", "-master.volumeSizeLimitMB=256", "-volume.max=100", "-volume.minFreeSpace=100MiB"]
    use_s3(AWS_ENDPOINT_URL="https://127.0.0.1:%d" % ports["s3.port.https"], AWS_CA_BUNDLE=str(root / "ca.pem"),
           AWS_SHARED_CREDENTIALS_FILE=str(root / "keys"))

    def send(method, path):
        return run(["curl", "-sSf", "--noproxy", "*", "-X", method, "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
                    ACCESS_KEY + ":" + SECRET_KEY, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-H", "Content-Length: 0",
                    "http://127.0.0.1:%d/backups%s" % (ports["s3.port"], path)])

    with open(root / "log", "wb") as log:
        process = subprocess.Popen(command + ["-%s=%d" % pair for pair in ports.items()], cwd=root, stdout=log, stderr=log)
    try:
        wait_until("SeaweedFS listens", lambda: "S3 API Server" in (root / "log").read_text() or process.poll(), 120)
        check(process.poll() is None, (root / "log").read_text()[-2000:])
        wait_until("the bucket", lambda: send("PUT", "").returncode == 0)
        yield process, send
    finally:
        process.kill()
        process.wait()


def commands_take_urls(tools, node, key):
    prefix = "s3://backups/a b+c&ü"
    url, flags = prefix + "/monday", ["--backup-key-file", key]
    values = {"key-%d" % i: os.urandom(MIB // 2).hex() for i in range(10)}
    for name, value in values.items():
        put(node, name.encode(), value.encode())
    expect(admin_command(tools, [node], "backup", "create", url, *flags))
    node.terminate()
    expect([tools.lockstep, "backup", "create", prefix + "/offline", "--data-dir", node.data_dir])
    for place, files in ((prefix, [url, prefix + "/offline"]), (url, [url]), ("s3://backups", [])):
        listed = json.loads(expect([tools.lockstep, "backup", "list", place, "-w", "json", *flags]))
        check([one["file"] for one in listed] == files and all(one["bytes"] > 8 * MIB for one in listed), listed)
    verify = [tools.lockstep, "backup", "verify"]
    expect(verify + [url], 1, "is encrypted")
    expect(verify + [url + "x"], 1, "NoSuchKey")
    expect(["env", "AWS_ACCESS_KEY_ID=" + ACCESS_KEY, "AWS_SECRET_ACCESS_KEY=wrong"] + verify + [url], 1, "SignatureDoesNotMatch")
    expect(["env", "AWS_PROFILE=none"] + verify + [url], 2, "credentials are missing")
    expect(["env", "AWS_CA_BUNDLE="] + verify + [url], 1, "certificate")
    shutil.rmtree(node.data_dir)
    expect(restore_command(tools, node, url) + flags)
    node.start()
    tools.await_leader([node])
    check(all(tools.get(node, name) == value for name, value in values.items()), "the restore differs")


def incremental_backups_take_urls(tools, node, key):
    def ranges(*words):
        return expect(admin_command(tools, [node], "ranges", *words))
    place = ["s3://backups/chain ü", "--backup-key-file", key]
    ranges("batch", "put", "a", "1", "put", "b", "2")
    check("saved 2 keys" in ranges("backup", *place), "the full scan")
    ranges("batch", "delete", "a", "put", "c", "3")
    check("saved 2 changes" in ranges("backup", *place), "the increment")
    ranges("delete", "a", "z")
    ranges("restore", *place)
    check(ranges("scan").split() == ["b", "2", "c", "3"], "the restore differs")


def a_schedule_rotates(tools, node, send):
    send("PUT", "/prod/often_notes").check_returncode()
    expect(admin_command(tools, [node], "backup", "schedule", "set", "often", "--every=3s", "--keep=1"))
    first = await_schedule(tools, [node], "a backup", lambda one: one["last_backup"])["last_backup"].split("/")[-1]
    crashed = re.sub(r"_[0-9a-f]{8}\.", "_00000000.", first)
    for name in (crashed, "foreign"):
        send("POST", "/prod/%s?uploads=" % name).check_returncode()
    await_schedule(tools, [node], "more backups", lambda one: sequence(one["last_backup"]) > sequence(first) and not one["error"])
    wait_until("the crashed upload is aborted", lambda: crashed not in send("GET", "?uploads=").stdout, 60)
    check("foreign" in send("GET", "?uploads=").stdout, "a foreign upload was aborted")
    objects = send("GET", "").stdout
    check("often_notes" in objects and first not in objects and ".verified" in objects, objects)


def seaweedfs_holds_backups(tools, directory):
    key = make_key(directory)
    flags = ["--backup-target", "s3://backups/prod", "--backup-key-file", key]
    with seaweedfs(tools, directory) as (server, send), Cluster(tools.serve, 1, directory, extra=flags) as cluster:
        node = start(tools, cluster)
        commands_take_urls(tools, node, key)
        incremental_backups_take_urls(tools, node, key)
        # The peers' TLS must not apply to S3.
        node.terminate()
        node.command = [word.replace("http://" + node.peer, "https://" + node.peer) for word in node.command] + ["--peer-auto-tls"]
        node.start()
        tools.await_leader([node])
        a_schedule_rotates(tools, node, send)
        server.kill()
        state = await_schedule(tools, [node], "the message", lambda one: "refused" in one["error"])
        check(tools.put(node, "k", "v", "30s").returncode == 0, "the node refuses writes")
        check(not any(secret in node.log() + str(state) for secret in (SECRET_KEY, pathlib.Path(key).read_text())), "a secret has leaked")


class OddS3(http.server.BaseHTTPRequestHandler):
    """Throttles the first request, fails uploads after status 200, and lists one empty object per page."""

    requests = []

    def answer(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.requests.append((self.command, self.path, self.headers["x-amz-security-token"]))
        bodies = {"?uploads": "<UploadId>7</UploadId>", "?uploadId": "<Error><Code>QuotaExceeded</Code></Error>",
                  "continuation-token=a%26b": "<IsTruncated>false</IsTruncated><Contents><Key>second</Key></Contents>",
                  "list-type": "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b</NextContinuationToken>", "": ""}
        self.send_response_only(503 if len(self.requests) == 1 else 200)
        self.send_header("ETag", '"1"')
        self.end_headers()
        self.wfile.write(next(body for part, body in bodies.items() if part in self.path).encode())

    do_GET = do_PUT = do_POST = do_DELETE = answer


def throttling_late_errors_and_pages_are_handled(tools, directory):
    with http.server.HTTPServer(("127.0.0.1", free_ports(1)[0]), OddS3) as server, Cluster(tools.serve, 1, directory) as cluster:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        use_s3(AWS_ENDPOINT_URL="http://127.0.0.1:%d" % server.server_port, AWS_ACCESS_KEY_ID="a", AWS_SECRET_ACCESS_KEY="b",
               AWS_SESSION_TOKEN="token\n")
        node = start(tools, cluster)
        for i in range(9):
            put(node, b"%d" % i, bytes(MIB))
        expect(admin_command(tools, [node], "backup", "create", "s3://bucket/file"), 1, "QuotaExceeded")
        check(OddS3.requests[-1] == ("DELETE", "/bucket/file?uploadId=7", "token"), OddS3.requests)
        expect([tools.lockstep, "backup", "list", "s3://bucket"], 0, "skipped s3://bucket/second")
        server.shutdown()


if __name__ == "__main__":
    find_weed(sys.argv[1])
    enter_namespace("--net", "ip link set lo up")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    main([seaweedfs_holds_backups, throttling_late_errors_and_pages_are_handled])
