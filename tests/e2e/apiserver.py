"""A real kube-apiserver on 127.0.0.1:6443, whose administrator has the token `test`."""

import contextlib
import http.client
import json
import ssl
import time
from pathlib import Path

from containers import Process, output
from support import wait_until

# Kubernetes does not advertise 127.0.0.1, so the namespace's loopback device gets a second address.
HOST = "192.0.2.1"


def api(directory, method, path, body=None):
    context = ssl.create_default_context(cafile=directory + "/certs/apiserver.crt")
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 6443, timeout=120, context=context)) as connection:
        connection.request(method, path, body and json.dumps(body), {"Authorization": "Bearer test", "Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read()


def is_ready(directory):
    with contextlib.suppress(OSError):
        if all(api(directory, "GET", path)[0] == 200 for path in ("/readyz", "/api/v1/namespaces/default")):
            return True
    time.sleep(1)
    return False


@contextlib.contextmanager
def apiserver(programs, name, directory, stores, *extra):
    key = directory + "/accounts.key"
    output("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key)
    Path(directory, "tokens.csv").write_text("test,admin,1,system:masters\n")
    flags = ["--etcd-servers=" + ",".join(stores), f"--cert-dir={directory}/certs",
             "--bind-address=127.0.0.1", "--secure-port=6443", "--advertise-address=" + HOST, f"--token-auth-file={directory}/tokens.csv",
             "--service-account-issuer=test", "--service-account-key-file=" + key, "--service-account-signing-key-file=" + key,
             "--service-cluster-ip-range=192.0.2.128/25"]
    with Process(name, directory, [programs / "kube-apiserver", *flags, *extra]) as process:
        wait_until("kube-apiserver", lambda: is_ready(directory), 240)
        yield process
