"""A hub that accepts the JWTs of the example's login service. A test that imports this is skipped without PyJWT."""

import contextlib
import importlib.util
import pathlib
import sys

from docs_sync import Hub

if not all(importlib.util.find_spec(name) for name in ("jwt", "cryptography")):
    print("skipped: apt-get install python3-jwt python3-cryptography")
    sys.exit(77)
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "examples/many-users"))
from login import Login  # noqa: E402


@contextlib.contextmanager
def users_hub(tools, count, directory, *flags, certs=None, shards=1):
    login = Login()
    with Hub(tools, count, directory, certs) as hub, login.server:
        for node in hub.nodes:
            node.command += login.hub_flags() + list(flags)
        if shards > 1:
            hub.set_shards(shards)
        hub.start()
        try:
            yield hub, login
        finally:
            login.server.shutdown()
