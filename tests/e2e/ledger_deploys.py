#!/usr/bin/env python3
"""examples/ledger goes through ten deploys under load, five of them mistaken. Every balance stays exact."""

import collections
import concurrent.futures
import contextlib
import os
import pathlib
import random
import re
import threading

from hub_api import same
from ledger_example import Ledger
from support import check, main, run, wait_until

ACCOUNTS = [f"account-{number}" for number in range(12)]
DEPOSITS = [10] * 2000


def build(tools, directory, version, change=""):
    """Returns the command of a copy of the program that has a build id of its own."""
    image = bytearray(pathlib.Path(tools.build, "bin", "ledger-example").read_bytes())
    note = image.find(b"\3\0\0\0GNU\0", 0, 4096)
    check(note >= 0, "the program has no build id")
    number = len(list(pathlib.Path(directory).glob("build-*"))) + 1
    image[note + 8] ^= number
    copy = pathlib.Path(directory, f"build-{number}")
    copy.write_bytes(image)
    copy.chmod(0o700)
    return ["env", f"BOOK_VERSION={version}", f"BOOK_CHANGE={change}", str(copy)]


class Operator:
    """Deploys as the manual says."""

    def __init__(self, tools, directory, ledger, program):
        self.tools, self.directory, self.ledger, self.program = tools, directory, ledger, program
        self.backups = 0

    def build(self, version, change=""):
        return build(self.tools, self.directory, version, change)

    def check_deploy(self, program):
        self.backups += 1
        backup = f"{self.directory}/backup-{self.backups}"
        wait_until("a backup", lambda: self.ledger.call("backup", "create", backup).returncode == 0, 60)
        scratch = f"{self.directory}/scratch"
        os.makedirs(scratch, exist_ok=True)
        done = run([*program, "--check-deploy", backup], timeout=300, env={"TMPDIR": scratch})
        same(os.listdir(scratch), [])
        return done

    def restart(self, node, program):
        node.terminate()
        node.command[:len(program)] = program
        node.start()

    def await_health(self):
        wait_until("all copies", lambda: all(node.alive() for node in self.ledger.nodes)
                   and self.ledger.call("member", "check").returncode == 0, 120)

    def roll(self, program):
        for node in self.ledger.nodes:
            self.restart(node, program)
            self.await_health()

    def deploy(self, program):
        """Returns what the deploy check printed."""
        checked = self.check_deploy(program)
        check(checked.returncode == 0, checked.stdout + checked.stderr)
        self.roll(program)
        self.ledger.ok("upgrade", "finish", "--command-timeout", "60s")
        wait_until("the migrations", lambda: not self.ledger.listed("service", "migrations"), 120)
        self.program = program
        return checked.stdout

    def expect_unsafe(self, program, cause):
        checked = self.check_deploy(program)
        check(checked.returncode == 1 and re.search(cause, checked.stdout), checked.stdout + checked.stderr)

    def expect_refusal(self, program, cause):
        """The first member exits, and the previous program takes over again."""
        node = self.ledger.nodes[0]
        before = len(node.log())
        self.restart(node, program)
        wait_until("the refusal", lambda: not node.alive(), 60)
        check(node.kill() != 0 and re.search(cause, node.log()[before:]), node.log()[before:][-2000:])
        self.restart(node, self.program)
        self.await_health()


@contextlib.contextmanager
def transfers(ledger):
    """Yields the balances that the acknowledged transfers have left."""
    balances = collections.Counter({account: sum(DEPOSITS) for account in ACCOUNTS})
    stop, lock = threading.Event(), threading.Lock()

    def work():
        while not stop.wait(0.05):
            source, target, amount = random.choice(ACCOUNTS), random.choice(ACCOUNTS), random.randint(1, 9)
            ledger.must("Transfer", account=source, to=target, amount=amount)
            with lock:
                balances[source] -= amount
                balances[target] += amount

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work) for _ in range(3)]
        try:
            yield balances
        finally:
            stop.set()
        for worker in workers:
            worker.result()


def make_good_deploys(operator):
    operator.deploy(operator.build(1))
    check("from version 1 to 2 ran to its end" in operator.deploy(operator.build(2)), "the check of the conversion")
    check("no longer needs the migration of the table 'lines'" in operator.deploy(operator.build(3)), "the finished conversion")
    operator.deploy(operator.build(4))


def make_mistakes(operator):
    for change, cause in ("key", "Transfer"), ("swap", "accounts"):
        program = operator.build(4, change)
        operator.expect_unsafe(program, cause)
        operator.expect_refusal(program, cause)
    operator.expect_refusal(operator.build(4, "fee"), "replay refused: this program applies .*Transfer")

    operator.expect_unsafe(operator.build(5, "convert"), r'in slot \d, .*an odd entry.*"account-7"')
    program = operator.build(5, "migrate")
    operator.expect_unsafe(program, "an odd account")
    operator.roll(program)
    check(operator.ledger.call("upgrade", "finish", "--command-timeout", "60s").returncode != 0, "the upgrade has finished")
    operator.roll(operator.program)


def ten_deploys_keep_every_balance(tools, directory):
    first = build(tools, directory, 1)
    with Ledger(tools, directory, 1, [first]) as ledger:
        ledger.open()
        for account in ACCOUNTS:
            ledger.must("Open", id=account, history=DEPOSITS)
        operator = Operator(tools, directory, ledger, first)
        with transfers(ledger) as balances:
            make_good_deploys(operator)
            make_mistakes(operator)
            check("the handlers of 'ledger.Ledger/Transfer' before version 4" in operator.check_deploy(operator.program).stdout,
                  "the old handler")
            operator.deploy(operator.build(4, "tidy"))
            # The log still has the entries of all versions.
            ledger.tools.serve[:len(first)] = operator.program
            ledger.grow(4)
            operator.await_health()
        wait_until("exact balances", lambda: {account: ledger.balance(account) for account in ACCOUNTS} == balances, 60)
        same([node.name for node in ledger.nodes if "replica.diverged" in node.log()], [])
        wait_until("a healthy cluster", lambda: ledger.call("doctor").returncode == 0, 120)


def a_manifest_is_checked_without_data(tools, directory):
    manifest = pathlib.Path(directory, "ledger.manifest")
    manifest.write_text(run([*build(tools, directory, 4), "--print-manifest"]).stdout)

    def verdict(source, change=""):
        done = run([*build(tools, directory, 4, change), "--check-deploy", str(source)])
        return done.returncode, done.stdout.partition("\n")[0]

    same(verdict(manifest), (0, "safe to deploy"))
    same(verdict(manifest, "key"), (1, "not safe to deploy"))
    same(verdict(manifest, "swap"), (1, "not safe to deploy"))
    for name, content in ("empty", b""), ("prose", b"Dear reader\n"), ("noise", bytes(range(256))):
        pathlib.Path(directory, name).write_bytes(content)
        same(verdict(pathlib.Path(directory, name)), (2, ""))
    same(verdict(directory + "/missing"), (2, ""))


def the_new_project_has_its_manifest(tools, _directory):
    template = pathlib.Path(__file__).resolve().parents[2] / "examples/counter/counter.manifest"
    same(run([tools.build + "/tests/counter", "--print-manifest"]).stdout, template.read_text())


if __name__ == "__main__":
    main([a_manifest_is_checked_without_data, the_new_project_has_its_manifest, ten_deploys_keep_every_balance])
