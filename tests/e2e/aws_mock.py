"""Mocks on the loopback device: S3 with AWS's three issuers of temporary keys, and an HTTP proxy."""

import base64
import contextlib
import email.utils
import hashlib
import hmac
import http.client
import http.server
import json
import os
import re
import select
import socket
import ssl
import threading
import time
import urllib.parse

ROLE = "arn:aws:iam::123456789012:role/backups"
ROLES_PATH = "/latest/meta-data/iam/security-credentials/"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self):
        self.body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.server.answer(self)

    def reply(self, status, body=b"", headers=()):
        body = body.encode() if isinstance(body, str) else body
        self.send_response_only(status)
        for name, value in {**dict(headers), "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = do_CONNECT = answer


class Server(http.server.ThreadingHTTPServer):
    """Serves until its `with` ends. `pair` is the path of a certificate and its key, without the endings."""

    def __init__(self, host="127.0.0.1", pair=None):
        super().__init__((host, 0), Handler)
        if pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pair + ".pem", pair + "-key.pem")
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = "%s://%s:%d" % ("https" if pair else "http", host, self.server_port)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.socket.close()


def xml(**elements):
    return "".join(f"<{name}>{value}</{name}>" for name, value in elements.items())


class Aws(Server):
    """Checks each signature and the keys' expiry by a clock that is `skew` ahead. Each issue replaces the token in `token_file`."""

    def __init__(self, token_file, lifetime=3600, skew=0, part_seconds=0, **options):
        self.token_file, self.lifetime, self.skew, self.part_seconds = token_file, lifetime, skew, part_seconds
        self.keys, self.secrets, self.objects, self.parts = {}, [], {}, {}
        self.requests, self.refusals, self.upload_keys = [], [], set()
        self.session = self.make_secret()
        self.rotate()
        super().__init__(**options)

    def make_secret(self):
        self.secrets.append(os.urandom(12).hex() + "+/=")
        return self.secrets[-1]

    def rotate(self):
        self.token = self.make_secret()
        with open(self.token_file, "w") as file:
            file.write(self.token + "\n")

    def now(self):
        return time.time() + self.skew

    def issue(self, token_name):
        name, expiry = "ASIA%d" % len(self.keys), int(self.now() + self.lifetime)
        self.keys[name] = (self.make_secret(), self.make_secret(), expiry)
        self.rotate()
        return {"AccessKeyId": name, "SecretAccessKey": self.keys[name][0], token_name: self.keys[name][1],
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(expiry))}

    def answer(self, request):
        self.requests.append(request.path)
        status, body, *headers = self.serve_s3(request) if request.path.startswith("/bucket") else self.serve_keys(request)
        if status >= 400:
            self.refusals.append(body)
        request.reply(status, body, [("Date", email.utils.formatdate(self.now(), usegmt=True)), *headers])

    def serve_keys(self, request):
        call, headers = (request.command, request.path), request.headers
        if call == ("POST", "/"):
            form = dict(urllib.parse.parse_qsl(request.body.decode()))
            if form == {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE, "RoleSessionName": "lockstep",
                        "WebIdentityToken": self.token}:
                return 200, xml(AssumeRoleWithWebIdentityResponse=xml(Credentials=xml(**self.issue("SessionToken"))))
            return 403, xml(Code="AccessDenied", Message="Not authorized: " + form["WebIdentityToken"])
        if call == ("GET", "/v1/credentials") and headers["Authorization"] == self.token:
            return 200, json.dumps(self.issue("Token"))
        if call == ("PUT", "/latest/api/token") and 0 < int(headers["X-aws-ec2-metadata-token-ttl-seconds"]) <= 21600:
            return 200, self.session
        if request.command == "GET" and headers["X-aws-ec2-metadata-token"] == self.session:
            if request.path == ROLES_PATH:
                return 200, "backups@prod"
            if request.path == ROLES_PATH + "backups@prod":
                return 200, json.dumps({"Code": "Success", **self.issue("Token")})
        return 401, "refused: %s" % headers["Authorization"]

    def refusal_of(self, request):
        name, scope, signed, signature = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=(\w+)/(.+),SignedHeaders=(.+),Signature=(.+)",
                                                      request.headers["Authorization"]).groups()
        secret, token, expiry = self.keys[name]
        path, _, query = request.path.partition("?")
        canonical = "\n".join([request.command, path, query, *(f"{one}:{request.headers[one]}" for one in signed.split(";")), "", signed,
                               hashlib.sha256(request.body).hexdigest()])
        sent = request.headers["x-amz-date"]
        key = ("AWS4" + secret).encode()
        for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", sent, scope, hashlib.sha256(canonical.encode()).hexdigest()])]:
            key = hmac.digest(key, part.encode(), "sha256")
        earliest, latest = (time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(self.now() + shift)) for shift in (-900, 900))
        if key.hex() != signature or request.headers["x-amz-security-token"] != token or "Proxy-Authorization" in request.headers:
            return 403, xml(Code="SignatureDoesNotMatch")
        if not earliest < sent < latest:
            return 403, xml(Code="RequestTimeTooSkewed")
        if "uploadId" in query:
            self.upload_keys.add(name)
        return (400, xml(Code="ExpiredToken", Message=token)) if self.now() >= expiry else None

    def serve_s3(self, request):
        if refusal := self.refusal_of(request):
            return refusal
        path, _, query = request.path.partition("?")
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if "uploads" in query:
            return 200, xml(UploadId=1)
        if "list-type" in query:
            return 200, xml(IsTruncated="false") + "".join(xml(Contents=xml(Key=one[len("/bucket/"):])) for one in list(self.objects))
        if "partNumber" in query:
            time.sleep(self.part_seconds)
            self.parts[int(query["partNumber"])] = request.body
        elif request.command == "DELETE":
            self.objects.pop(path, None)
        elif request.command != "GET":
            self.objects[path] = b"".join(self.parts.pop(n) for n in sorted(self.parts)) if "uploadId" in query else request.body
        elif path not in self.objects:
            return 404, xml(Code="NoSuchKey")
        else:
            first, last = map(int, re.findall(r"\d+", request.headers["Range"]))
            return 206, self.objects[path][first:last + 1], ("Content-Range", f"bytes {first}-{last}/{len(self.objects[path])}")
        return 200, xml(ETag=1), ("ETag", "1")


class Proxy(Server):
    """Reaches every host at 127.0.0.1. Like Squid, it tunnels only https and wants whole URLs for http."""

    PASSWORD = "pro/xy@secret"

    def __init__(self):
        self.seen = []
        super().__init__()
        self.login_url = self.url.replace("//", "//ann:%s@" % urllib.parse.quote(self.PASSWORD, safe=""))

    def answer(self, request):
        if request.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(b"ann:" + self.PASSWORD.encode()).decode():
            return request.reply(407, "who are you?")
        url = urllib.parse.urlsplit("//" + request.path if request.command == "CONNECT" else request.path)
        self.seen.append((request.command, url.hostname))
        if request.command == "CONNECT":
            return self.tunnel(request, url.port)
        del request.headers["Proxy-Authorization"]
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", url.port)) as server:
            server.request(request.command, request.path[len("http://" + url.netloc):], request.body, dict(request.headers))
            response = server.getresponse()
            return request.reply(response.status, response.read(), response.getheaders())

    @staticmethod
    def tunnel(request, port):
        request.close_connection = True
        with socket.create_connection(("127.0.0.1", port)) as server, contextlib.suppress(OSError):
            request.wfile.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
            other = {server: request.connection, request.connection: server}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[ready].sendall(data)
