"""HTTP proxies in front of nodes, which inject the faults that a test posts to /faults.

  {"commit": [FAULT...]}   one fault for each of the next commits; the same for the other methods
  {}                       no more faults

The response has the number of faults that were still pending. The faults are the branches of Handler.forward.
"""

import contextlib
import http.client
import http.server
import json
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        proxies = self.server.proxies
        self.close_connection = True
        if self.path == "/faults":
            return self.reply(200, b"%d" % proxies.replace_faults(json.loads(body)))
        with contextlib.suppress(OSError, http.client.HTTPException):
            self.forward(proxies, proxies.next_fault(self.path.split("/")[-1]), body)

    def forward(self, proxies, fault, body):
        if fault == "lose request":
            return
        if fault == "kill node first":
            return self.server.node.kill()
        if fault == "delay request":
            return proxies.delayed.append(body)
        status, answer = self.send_to_node(self.path, body, kills=fault == "kill node")
        # The worst moment: just after the node has answered that the transaction will never commit.
        while self.path.endswith("/outcome") and (late := proxies.next_delayed()):
            self.send_to_node("/v3/ranges/commit", late)
        if fault == "proxy error":
            self.reply(503, b'{"code":14,"message":"upstream reset"}')
        elif fault == "wrong body":
            self.reply(200, b"{}")
        elif fault == "cut response":
            self.reply(status, answer, missing=5)
        elif fault == "stall":
            self.rfile.read(1)
        elif fault != "lose response":
            self.reply(status, answer)

    def send_to_node(self, path, body, kills=False):
        with contextlib.closing(http.client.HTTPConnection(self.server.node.client, timeout=60)) as connection:
            connection.request("POST", path, body, {"Grpc-Timeout": self.headers["Grpc-Timeout"]})
            if kills:
                self.server.node.kill()
            response = connection.getresponse()
            return response.status, response.read()

    def reply(self, status, body, missing=0):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[:len(body) - missing])
        self.close_connection = missing > 0


class Proxies:
    def __init__(self, nodes):
        self.lock = threading.Lock()
        self.faults = {}
        self.delayed = []
        self.servers = [http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in nodes]
        for server, node in zip(self.servers, nodes):
            server.proxies, server.node = self, node
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

    def endpoints(self):
        return ",".join(f"127.0.0.1:{server.server_port}" for server in self.servers)

    def replace_faults(self, faults):
        with self.lock:
            old, self.faults = self.faults, faults
        return sum(map(len, old.values()))

    def next_fault(self, method):
        with self.lock:
            return self.faults[method].pop(0) if self.faults.get(method) else None

    def next_delayed(self):
        with self.lock:
            return self.delayed.pop() if self.delayed else None

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()
