"""Stands in for your application's login service: it signs JWTs, and publishes its keys as a JWKS."""

import json
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

ISSUER = "https://login.example"
AUDIENCE = "lockstep-hub"


class Login:
    def __init__(self) -> None:
        self.published: list[dict[str, Any]] = []
        self.is_up = True
        self.rotate()
        login = self

        class Keys(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = json.dumps({"keys": login.published}).encode()
                self.send_response(200 if login.is_up else 503)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, format: str, *arguments: Any) -> None:
                """Keeps the example's output short."""

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Keys)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def rotate(self) -> None:
        """Signs with a new key from now on. The earlier keys stay published."""
        self.key: Any = rsa.generate_private_key(65537, 2048)
        self.key_id = uuid.uuid4().hex
        self.published.append({**json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(self.key.public_key())), "kid": self.key_id})

    def token(self, user: str, seconds: float = 600, **claims: Any) -> str:
        claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": user, "exp": time.time() + seconds, **claims}
        return jwt.encode(claims, self.key, "RS256", {"kid": self.key_id})

    def hub_flags(self) -> list[str]:
        return ["--jwt-keys-url", f"http://127.0.0.1:{self.server.server_port}/jwks.json",
                "--jwt-issuer", ISSUER, "--jwt-audience", AUDIENCE, "--jwt-tenant", "acme"]
