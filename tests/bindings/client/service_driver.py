"""Runs the Python ServiceClient for service_drivers.py, which describes the input and the output."""

import itertools
import json
import ssl
import sys

from lockstep_client import LockstepError, ServiceClient


def say(**fields):
    print(json.dumps(fields), flush=True)


def connect(endpoints, service, ca=None, **options):
    return ServiceClient(endpoints, service, tls=ssl.create_default_context(cafile=ca) if ca else None, **options)


def run(client, kind, method, request, take=None, **options):
    if kind == "call":
        return say(result=client.call(method, request, **options))
    for message in itertools.islice(client.stream(method, request, **options), take):
        say(result=message)
    say(end=True)


clients = {}
for line in sys.stdin:
    order = json.loads(line)
    settings = order.pop("client")
    name = json.dumps(settings)
    try:
        if name not in clients:
            clients[name] = connect(**settings)
        run(clients[name], **order)
    except LockstepError as error:
        say(error=type(error).__name__, message=str(error), key=getattr(error, "idempotency_key", None))
