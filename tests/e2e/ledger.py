"""Runs and calls the typed service of ledger_main.cc."""

import http.client
import json
import os

from support import FIXED_MEMORY, Cluster, check, wait_until


def cluster(tools, directory, count=3, extra=(), **options):
    command = ["env", "TEST_VARIANT=", os.path.join(tools.build, "tests", "ledger-server"), FIXED_MEMORY]
    return Cluster(command, count, directory, extra=extra, **options)


def start(nodes, variant="", wait=True):
    """`variant`: names that ledger_main.cc knows, separated by commas."""
    for node in nodes:
        node.command[1] = "TEST_VARIANT=" + variant
        node.start()
    for node in nodes if wait else ():
        wait_until(node.name + " serves or ends", lambda: not node.alive() or "code" not in call(node, "Stats"), 60)
        check(node.alive(), "%s ended: %s" % (node.name, node.log()[-1000:]))


def call(node, method, token="secret", **fields):
    """Returns the JSON answer. An error has "code" and "message"; the code is -1 if the node did not answer."""
    connection = http.client.HTTPConnection(node.client, timeout=60)
    try:
        connection.request("POST", "/ledger.Ledger/" + method, json.dumps(fields), {"Authorization": "Bearer " + token})
        return json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException) as error:
        return {"code": -1, "message": str(error)}
    finally:
        connection.close()


def must(node, method, **fields):
    answer = call(node, method, **fields)
    check("code" not in answer, "%s at %s: %s" % (method, node.name, answer))
    return answer


def open_accounts(node, amount=10000):
    for account in (1, 2):
        must(node, "Open", id=account, balance=amount)


def balance(node, account):
    return int(must(node, "Get", id=account).get("balance", 0))
