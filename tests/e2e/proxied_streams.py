#!/usr/bin/env python3
"""Every kind of HTTP stream through nginx and haproxy, with their default buffering and timeouts."""

import contextlib
import glob
import http.client
import json
import os
import socket
import subprocess
import sys
import threading
import time
import types
from pathlib import Path

from docs_sync import Hub
from hub_api import same
from hub_openapi import Api
from ports import free_ports
from support import FIXED_MEMORY, SKIPPED, Cluster, check, main, run, wait_until

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bindings/client/python"))
import lockstep_client  # noqa: E402

# nginx gives up after 60 s, and haproxy after the 50 s of Debian's haproxy.cfg.
SILENCE = 65
SECRET = {"Authorization": "Bearer secret"}
EVENTS = {"Accept": "text/event-stream"}


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def nginx(directory, port, upstream, version="1.0"):
    places = "".join(f"{kind}_temp_path {directory}/{kind}; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    return ["-e", "stderr", "-c"], (f"daemon off; master_process off; pid {directory}/{port}.pid; events {{}}\n"
                                    f"http {{ access_log off; proxy_http_version {version}; {places}\n"
                                    f"server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://{upstream}; }} }} }}\n")


def nginx_1_30(directory, port, upstream):
    """HTTP/1.1 is the default from 1.29.7 on."""
    return nginx(directory, port, upstream, "1.1")


def haproxy(_, port, upstream):
    return ["-db", "-f"], ("global\n maxconn 100\ndefaults\n mode http\n timeout connect 5s\n timeout client 50s\n timeout server 50s\n"
                           f"listen front\n bind 127.0.0.1:{port}\n server node {upstream}\n")


@contextlib.contextmanager
def proxy(kind, tools, directory, node):
    """Yields the proxy's address."""
    fetched = run([ROOT / "ci/fetch_proxies.sh", tools.build], timeout=200)
    if fetched.returncode != 0:
        print("skipped: " + fetched.stderr.strip())
        sys.exit(SKIPPED)
    port, = free_ports(1)
    flags, text = kind(directory, port, node.client)
    config = Path(directory, f"{port}.conf")
    config.write_text(text)
    libraries = {"LD_LIBRARY_PATH": ":".join(glob.glob(tools.build + "/proxies/**/lib/*-linux-*", recursive=True))}
    process = subprocess.Popen([os.path.join(fetched.stdout.strip(), kind.__name__.partition("_")[0]), *flags, config], env=libraries)
    try:
        wait_until(kind.__name__, lambda: listens(port))
        yield f"127.0.0.1:{port}"
    finally:
        process.kill()
        process.wait()


def send(address, path, body=None, headers=SECRET):
    """Returns when the headers have come."""
    connection = http.client.HTTPConnection(address, timeout=40)
    method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
    connection.request(method, path, text, {"Connection": "close", **headers})
    return connection.getresponse()


def succeed(address, path, body, headers=SECRET):
    def attempt():
        with contextlib.suppress(OSError, http.client.HTTPException), send(address, path, body, headers) as response:
            return response.status == 200 and [json.load(response)]
    return wait_until(path, attempt, 60)[0]


def post(node, cursor, text):
    succeed(node.client, "/feeds.Feeds/Post", {"cursor": str(cursor), "text": text})


def feeds(tools, directory, *flags):
    return Cluster([tools.build + "/tests/feeds-server", FIXED_MEMORY, *flags], 1, directory)


def await_line(name, stream, wanted):
    """Each line before it must be what a reader of that format expects."""
    while wanted not in (line := stream.readline()):
        check(line, f"{name} was closed")
        if stream.getheader("Content-Type") == "application/json":
            check("result" in json.loads(line), line)
    check(line.startswith(b"data: ") or "result" in json.loads(line), line)


def open_socket(address):
    connection = socket.create_connection(address.split(":"), timeout=40)
    request = b'{"create_request":{"key":"aw=="}}'
    connection.sendall(b"GET /v3/watch HTTP/1.1\r\nHost: n1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                       b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
    await_bytes(connection, b"\r\n\r\n")
    connection.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)
    await_bytes(connection, b"created")
    return connection


def await_bytes(connection, wanted):
    seen = b""
    while wanted not in seen:
        piece = connection.recv(4096)
        check(piece, f"the WebSocket was closed after {seen}")
        seen += piece


def quiet_streams_start_at_once_and_stay_open(tools, directory):
    with contextlib.ExitStack() as stack:
        for name in ("hub", "kv", "feeds"):
            os.mkdir(f"{directory}/{name}")
        clusters = [stack.enter_context(one) for one in (Hub(tools, 1, directory + "/hub"), Cluster(tools.serve, 1, directory + "/kv"),
                                                         feeds(tools, directory + "/feeds"))]
        for cluster in clusters:
            cluster.start()
        hub, kv, service = (cluster.nodes[0] for cluster in clusters)
        wait_until("the hub", clusters[0].leader)
        token = {"Authorization": "Bearer " + Api(clusters[0]).token}
        lease = succeed(kv.client, "/v3/lease/grant", {"TTL": 600}, {})["ID"]
        post(service, 1, "a")
        watch, election = {"key": "aw=="}, {"name": "ZQ=="}
        streams = {"a direct watch": send(kv.client, "/v3/watch", {"create_request": watch}, {})}
        for kind in (nginx, nginx_1_30, haproxy):
            to_hub, to_kv, to_service = (stack.enter_context(proxy(kind, tools, directory, node)) for node in (hub, kv, service))
            opened = {"the hub's events": send(to_hub, "/v1/changes?tenant=acme&ns=default&format=plain", None, {**token, **EVENTS}),
                      "JSON lines": send(to_service, "/feeds.Feeds/ByNumber", {"cursor": 1}),
                      "a service's events": send(to_service, "/feeds.Feeds/ByNumber", None, {**SECRET, **EVENTS, "Last-Event-ID": "1"}),
                      "a watch": send(to_kv, "/v3/watch", {"create_request": watch}, {}),
                      "an observer": send(to_kv, "/v3/election/observe", election, {})}
            if kind is haproxy:
                web_socket = stack.enter_context(open_socket(to_kv))
            streams.update({f"{name} through {kind.__name__}": stream for name, stream in opened.items()})
            same(send(to_service, "/feeds.Feeds/ByNumber", {}, {}).status, 401)
            same(send(to_service, "/feeds.Feeds/ByNumber", {"cursor": "x"}).status, 400)
            same(send(to_service, "/feeds.Feeds/ByNumber", {"cursor": 1}, {**SECRET, "Grpc-Timeout": "200m"}).status, 504)
        same({name: stream.status for name, stream in streams.items()}, dict.fromkeys(streams, 200))

        time.sleep(SILENCE)
        succeed(hub.client, "/v1/put", {"coll": "c", "doc": {"text": "news"}}, token)
        succeed(kv.client, "/v3/kv/put", {**watch, "value": "news"}, {})
        succeed(kv.client, "/v3/election/campaign", {**election, "lease": lease, "value": "news"}, {})
        post(service, 2, "news")
        # Some of etcd's clients parse each chunk. Without a proxy, they get what etcd would send.
        direct = streams.pop("a direct watch")
        same([sorted(json.loads(direct.read1())["result"]) for _ in range(2)], [["created", "header"], ["events", "header"]])
        chunked = streams.pop("a watch through haproxy")
        while "events" not in json.loads(chunked.read1())["result"]:
            pass
        for name, stream in streams.items():
            await_line(name, stream, b"news")
        await_bytes(web_socket, b"news")


def the_python_client_tells_a_crash_behind_nginx_from_the_end(tools, directory):
    with feeds(tools, directory) as cluster, proxy(nginx, tools, directory, cluster.nodes[0]) as address:
        node = cluster.nodes[0]
        node.start()
        post(node, 1, "a")
        client = lockstep_client.ServiceClient(address, "feeds.Feeds", token="secret", timeout=60)
        stream = client.stream("ByNumber")
        same(next(stream)["text"], "a")
        node.kill()
        node.start()
        post(node, 2, "b")
        post(node, 3, "~end")
        same([item["text"] for item in stream], ["b", "~end"])


def relay_one_line(listener, address):
    """Passes each response on up to the end of its first message."""
    with contextlib.suppress(OSError):
        while True:
            with listener.accept()[0] as front, socket.create_connection(address.split(":")) as back:
                request = b""
                while not request.endswith(b"}" if request.startswith(b"POST") else b"\r\n\r\n") and (piece := front.recv(4096)):
                    request += piece
                back.sendall(request)
                with back.makefile("rb") as response:
                    for line in response:
                        front.sendall(line)
                        if b'"result"' in line:
                            break


def the_python_client_resumes_after_a_cut_between_two_lines(tools, directory):
    port, = free_ports(1)
    relay = types.SimpleNamespace(client=f"127.0.0.1:{port}")
    with (feeds(tools, directory) as cluster, socket.create_server(("127.0.0.1", port)) as listener,
          proxy(nginx, tools, directory, relay) as address):
        node = cluster.nodes[0]
        node.start()
        texts = ["a", "b", "~end"]
        for item in enumerate(texts, 1):
            post(node, *item)
        threading.Thread(target=relay_one_line, args=(listener, node.client), daemon=True).start()
        client = lockstep_client.ServiceClient(address, "feeds.Feeds", token="secret", timeout=60, failover_after=30)
        same([item["text"] for item in client.stream("ByNumber")], texts)


def events_resume_after_cursor_zero_and_behind_a_password(tools, directory):
    with feeds(tools, directory) as cluster:
        node = cluster.nodes[0]
        node.start()
        post(node, 0, "a")
        post(node, 1, "~end")

        def ids(**headers):
            with send(node.client, "/feeds.Feeds/FromZero?access_token=secret", None, {**EVENTS, **headers}) as response:
                return [line[4:] for line in response.read().decode().splitlines() if line.startswith("id: ")]

        same(ids(), ["*", "1"])
        same(ids(**{"Last-Event-ID": "*"}), ["1"])
        same(ids(Authorization="Basic YTpi"), ["*", "1"])


if __name__ == "__main__":
    main([quiet_streams_start_at_once_and_stay_open, the_python_client_tells_a_crash_behind_nginx_from_the_end,
          the_python_client_resumes_after_a_cut_between_two_lines, events_resume_after_cursor_zero_and_behind_a_password])
