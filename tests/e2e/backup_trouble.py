#!/usr/bin/env python3
"""Scheduled backups to a mock of S3 that locks objects, cannot be read, or throttles."""

import base64
import contextlib
import hashlib
import http.server
import threading

from any_service import start
from backup_s3 import use_s3
from backup_schedules import await_backups, await_schedule, make_target, sequence
from support import Cluster, check, free_ports, main, wait_until


class LockedBucket(http.server.BaseHTTPRequestHandler):
    """The server's `trouble(method, key)` may return a status and headers to answer with."""

    def route(self, key, body):
        objects = self.server.objects
        if self.command == "PUT":
            if self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
                return 400, b"<Code>InvalidRequest</Code>"
            objects[key] = body
        elif self.command == "DELETE":
            objects.pop(key, None)
        elif key:
            return 200, objects[key]
        keys = "".join("<Contents><Key>%s</Key></Contents>" % name for name in sorted(objects))
        return 200, b"" if key else b"<IsTruncated>false</IsTruncated>" + keys.encode()

    def answer(self):
        key, body = self.path.split("?")[0][len("/bucket/"):], self.rfile.read(int(self.headers["Content-Length"]))
        status, headers = self.server.trouble(self.command, key) or (0, {})
        status, body = (status, b"") if status else self.route(key, body)
        with contextlib.suppress(ConnectionError):
            self.send_response_only(status)
            for header in headers.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_PUT = do_DELETE = answer


@contextlib.contextmanager
def backed_up(tools, directory, trouble, *flags):
    """Yields the node and the bucket's objects."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", free_ports(1)[0]), LockedBucket) as server:
        server.objects, server.trouble = {}, trouble
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        use_s3(AWS_ENDPOINT_URL="http://127.0.0.1:%d" % server.server_port, AWS_ACCESS_KEY_ID="a", AWS_SECRET_ACCESS_KEY="b")
        extra = ["--backup-target", "s3://bucket", "--backup-unencrypted", "--backup-schedule", "far:every=1s:keep=1", *flags]
        with Cluster(tools.serve, 1, directory, extra=extra) as cluster:
            yield start(tools, cluster), server.objects
        server.shutdown()


def a_locked_backup_keeps_no_other(tools, directory):
    with backed_up(tools, directory, lambda method, key: method == "DELETE" and sequence(key) == 1 and (403, {})) as (node, objects):
        def is_second_gone():
            present = {sequence(key) for key in list(objects)}
            return 2 not in present and len(present) > 1
        wait_until("the second backup is deleted", is_second_gone, 90)
        check("could not be deleted" in node.log(), "the refusal is not logged")


def a_failed_read_deletes_no_backup(tools, directory):
    with backed_up(tools, directory, lambda method, key: method == "GET" and key and (503, {"Retry-After": 900})) as (node, objects):
        await_schedule(tools, [node], "the error", lambda one: "could not be read back" in one["error"])
        check([key.endswith(".backup") for key in objects] == [True], list(objects))


def a_waiting_target_delays_no_other(tools, directory):
    near = make_target(directory)
    flags = ["--backup-target", "near=%s" % near, "--backup-schedule", "near:every=1s:target=near"]
    with backed_up(tools, directory, lambda *_: (503, {"Retry-After": 200}), *flags):
        await_backups(near, 2)


if __name__ == "__main__":
    main([a_locked_backup_keeps_no_other, a_failed_read_deletes_no_backup, a_waiting_target_delays_no_other])
