#!/usr/bin/env python3
"""The Python and the Node ServiceClient on the ledger example: commands and streams while the member in use is killed or frozen."""

import concurrent.futures
import contextlib
import hashlib
import os
import re
import signal
import sys
from pathlib import Path

from support import FIXED_MEMORY, Cluster, check, main, run

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/bindings/client"))
from service_drivers import COMMANDS, Driver, install  # noqa: E402


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def result(line):
    check("result" in line, f"expected a result: {line}")
    return line["result"]


def expect_error(line, kind, text=""):
    check(line.get("error") == kind and text in line["message"], f"expected {kind} {text!r}: {line}")


class Tenant:
    """One language's clients. Each transfer takes 1 from "ann", and appears in her feed."""

    def __init__(self, language, directory, cluster, stack):
        settings = {"endpoints": cluster.endpoints(), "service": "ledger.Ledger", "timeout": 30}
        self.name, self.directory, self.transfers = language, directory, 0
        self.caller, self.reader = (stack.enter_context(Driver(language, directory, token=language, **settings)) for _ in range(2))

    def sign_up(self, name, deposit):
        self.caller.settings["token"] = "root"
        result(self.caller.call("AddTenant", {"name": name, "token_sha256": sha256(name)}))
        expect_error(self.caller.call("Get", {"id": "ann"}), "Unauthenticated", "unknown token")
        expect_error(self.caller.stream("Feed", {"account": "ann"})[1], "Unauthenticated", "unknown token")
        self.caller.settings["token"] = name
        check(result(self.caller.call("Open", {"id": "bob"})) == {"id": "bob"}, "zero values should be omitted")
        result(self.caller.call("Open", {"id": "ann", "history": [deposit]}))

    def run_manual(self):
        self.sign_up("manual-" + self.name, 100)
        interpreter, driver = COMMANDS[self.name]
        page = (ROOT / "docs/service-clients-python-node.md").read_text()
        code = re.search(rf"^```{'js' if self.name == 'node' else self.name}\n(.*?)^```", page, re.M | re.S)[1]
        script = Path(self.directory, "manual" + Path(driver).suffix)
        script.write_text(code)
        variables = {"LOCKSTEP_ENDPOINTS": self.caller.settings["endpoints"], "LEDGER_TOKEN": "manual-" + self.name, "FORCE_COLOR": "0"}
        done = run([interpreter, script], env=variables)
        check(done.returncode == 0 and done.stdout.splitlines() == re.findall(r"(?:#|//) prints (.*)", code), done.stdout + done.stderr)

    def open(self):
        self.sign_up(self.name, 1000)
        self.reader.send("stream", "Feed", {"account": "ann"})
        check(result(self.reader.receive())["amount"] == "1000", "the feed should begin with the deposit")

    def refusals(self):
        call, stream = self.caller.call, self.caller.stream
        expect_error(call("Transfer", {"account": "bob", "to": "ann", "amount": 5000}), "FailedPrecondition", "insufficient funds")
        expect_error(call("Get", {"id": "eve"}, max_staleness=5), "NotFound")
        expect_error(call("Get", {"typo": 1}), "InvalidArgument", "typo")
        expect_error(call("Typo", {}), "Unimplemented", "ledger.Ledger/Typo")
        expect_error(call("Feed", {"account": "ann"}), "InvalidArgument", "use stream()")
        expect_error(stream("Get", {"id": "ann"})[1], "InvalidArgument", "use call()")
        expect_error(stream("Feed", {"account": "ann", "cursor": 99})[1], "OutOfRange", "no such cursor")

    def move(self):
        return {"account": "ann", "to": "bob", "amount": 1, "memo": str(self.transfers)}

    def transfer(self, count=5, **options):
        for _ in range(count):
            result(self.caller.call("Transfer", self.move(), **options))
            entry = result(self.reader.receive())
            check((entry["cursor"], entry["memo"]) == (str(self.transfers + 2), str(self.transfers)), f"{self.name} got {entry}")
            self.transfers += 1

    def transfer_in_doubt(self):
        line = self.caller.call("Transfer", self.move(), timeout=1.5)
        expect_error(line, "InDoubt", "may or may not take effect")
        self.key = line["key"]

    def repeat_and_count(self):
        move = self.move()
        self.transfer(1, idempotency_key=self.key)
        result(self.caller.call("Transfer", move, idempotency_key=self.key))
        self.transfer(1)
        balance = result(self.caller.call("Get", {"id": "ann"}))["balance"]
        check(balance == str(1000 - self.transfers), f"{self.name} has {balance} after {self.transfers} transfers")


def commands_and_messages_count_once(tools, directory):
    install(tools.build, directory)
    serve = [os.path.join(tools.build, "bin", "ledger-example"), FIXED_MEMORY, "--operator-token-sha256", sha256("root"),
             "--provider-url", "http://127.0.0.1:1/unused"]
    with concurrent.futures.ThreadPoolExecutor() as pool, Cluster(serve, 3, directory) as cluster, contextlib.ExitStack() as stack:
        def each(step):
            list(pool.map(step, tenants))

        cluster.start()
        first, second, third = cluster.nodes
        tenants = [Tenant(language, directory, cluster, stack) for language in COMMANDS]
        each(Tenant.run_manual)
        each(Tenant.open)
        each(Tenant.refusals)
        # Clients move through the endpoints in order, so each fault hits the member in use.
        for node, is_killed in [(first, True), (second, False), (third, True)]:
            each(Tenant.transfer)
            node.kill() if is_killed else node.process.send_signal(signal.SIGSTOP)
            each(Tenant.transfer)
            node.start() if is_killed else node.process.send_signal(signal.SIGCONT)
        each(Tenant.transfer)
        for node in (second, third):
            node.process.send_signal(signal.SIGSTOP)
        each(Tenant.transfer_in_doubt)
        for node in (second, third):
            node.process.send_signal(signal.SIGCONT)
        each(Tenant.repeat_and_count)


if __name__ == "__main__":
    main([commands_and_messages_count_once])
