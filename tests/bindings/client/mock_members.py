"""Scripted HTTP servers that play the members of a service. An action is a function that answers one POST."""

import http.server
import json
import select
import socket
import threading
import time
from typing import NamedTuple


class Seen(NamedTuple):
    path: str
    headers: dict
    body: dict
    port: int  # the client's


def raw(status, text):
    def act(handler):
        handler.wfile.write(f"HTTP/1.1 {status} X\r\nContent-Length: {len(text.encode())}\r\n\r\n{text}".encode())
    return act


def answer(message):
    return raw(200, json.dumps(message))


def refuse(code, message="refused"):
    return raw(500, json.dumps({"error": message, "message": message, "code": code}))


def cut_after(data=b""):
    def act(handler):
        handler.wfile.write(data)
        handler.close_connection = True
    return act


def hold(handler):
    """Says nothing until the client leaves."""
    select.select([handler.connection], [], [], 30)
    handler.close_connection = True
    handler.server.was_left.set()


def freeze(handler):
    """As after SIGSTOP: probes get no answer either."""
    handler.server.is_frozen = True
    hold(handler)


def after(seconds, action):
    def act(handler):
        time.sleep(seconds)
        action(handler)
    return act


def finish(handler):
    handler.wfile.write(b"0\r\n\r\n")


def chunks(*parts, then=finish, status=200):
    def act(handler):
        handler.wfile.write(f"HTTP/1.1 {status} X\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
        for part in parts:
            data = part.encode() if isinstance(part, str) else part
            handler.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
        then(handler)
    return act


def lines(*cursors):
    return "".join(json.dumps({"result": {"cursor": cursor}}) + "\n" for cursor in cursors)


def stream_error(code, message="ended"):
    """As from the gateway, it has no line break."""
    return json.dumps({"error": {"grpc_code": code, "http_code": 500, "message": message}}, separators=(",", ":"))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        (hold if self.server.is_frozen else raw(200, "ok\n"))(self)

    def do_POST(self):
        member = self.server
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        member.seen.append(Seen(self.path, dict(self.headers), body, self.client_address[1]))
        (member.actions.pop(0) if len(member.actions) > 1 else member.actions[0])(self)

    def log_message(self, *_):
        pass


class Member(http.server.ThreadingHTTPServer):
    """Plays its actions in order, and repeats the last one. Without actions, it refuses connections."""

    def __init__(self, actions, tls=None):
        super().__init__(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self.actions, self.seen, self.is_frozen, self.was_left = list(actions), [], False, threading.Event()
        self.socket.bind(self.server_address)
        self.endpoint = "127.0.0.1:%d" % self.socket.getsockname()[1]
        if actions:
            self.socket = tls.wrap_socket(self.socket, server_side=True) if tls else self.socket
            self.socket.listen(socket.SOMAXCONN)
            threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def close(self):
        if self.actions:
            self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Clients hang up on purpose."""
