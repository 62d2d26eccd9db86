#!/usr/bin/env python3
"""A handler that crashes does not keep a cluster with slots down (crashing_main.cc)."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import threading

from any_service import joiner
from redeploy import another_build
from support import FIXED_MEMORY, Cluster, check, main, run, wait_until

ACCOUNTS = range(1, 9)


def request(node, method, path, body=None, headers=None):
    """Returns the status and the body; the status is 0 if the node is down."""
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=60)) as connection:
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException):
            return 0, "{}"


def call(node, method, key=None, **fields):
    status, body = request(node, "POST", "/ledger.Ledger/" + method, json.dumps(fields), {"Idempotency-Key": key} if key else {})
    return json.loads(body) if status else {"code": -1, "message": ""}


class Bank:
    """A cluster, its supervisor, and the balances that it must have."""

    def __init__(self, tools, directory, extra=(), count=3):
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        self.tools = tools
        tools.client_flags = []
        self.program = ["env", "TEST_VARIANT=", os.path.join(tools.build, "tests", "crashing-server"), FIXED_MEMORY]
        self.cluster = Cluster(self.program, count, directory, extra=extra)
        self.nodes = self.cluster.nodes
        self.balances = dict.fromkeys(ACCOUNTS, 0)
        self.deposits = 0

    def open(self):
        self.cluster.start()
        for account in ACCOUNTS:
            self.deposit(account)

    def admin(self, *words):
        done = run([self.tools.lockstep, *words, "--endpoints", self.cluster.endpoints(), *self.tools.client_flags])
        return done.returncode, done.stdout + done.stderr

    def must(self, *words):
        code, text = self.admin(*words)
        check(code == 0, text)

    def deposit(self, account):
        self.deposits += 1
        self.balances[account] += 1
        wait_until("a deposit", lambda: "balance" in call(self.nodes[0], "Transfer", "d%d" % self.deposits, to=account, amount=1), 90)

    def revive(self):
        for node in self.nodes:
            if not node.alive():
                node.kill()
                node.start()

    def crashes(self):
        return [len(re.findall("(Apply|Query|A handler) crashed", node.log())) for node in self.nodes]

    def await_hold(self, words):
        """Restarts the members that die. Returns the entry that doctor advises to skip."""
        def all_hold():
            self.revive()
            return all("\nlockstep_held_groups 1\n" in request(node, "GET", "/metrics")[1] for node in self.nodes)
        wait_until("all members hold the group", all_hold, 90)
        code, text = self.admin("doctor")
        check(code != 0 and "entry_held" in text and words in " ".join(text.split()), text)
        for node in self.nodes:
            check(request(node, "GET", "/livez")[0] == 200, node.name + " is not live")
            wait_until(node.name + " is ready", lambda node=node: request(node, "GET", "/readyz")[0] == 200, 60)
        return re.search(r"lockstep entry skip (\S+)", text).group(1)

    def skip(self, entry, *flags):
        # An attempt may meet an election.
        if not any(self.admin("entry", "skip", entry, *flags)[0] == 0 for _ in range(5)):
            self.must("entry", "skip", entry, *flags)

    def check_balances(self):
        def read(node):
            return {account: int(call(node, "Last", to=account).get("amount", -1)) for account in ACCOUNTS}
        for node in self.nodes:
            wait_until(node.name + " has %s" % self.balances, lambda node=node: read(node) == self.balances, 90)
            check("replica.diverged" not in node.log(), node.name + " has diverged")

    def restart_and_grow(self, directory):
        before = self.crashes()
        for node in self.nodes:
            node.kill()
        self.cluster.start()
        self.check_balances()
        self.nodes.append(joiner(self.program, directory, "n4", self.nodes[0]))
        self.nodes[-1].start()
        self.check_balances()
        wait_until("the new member has slots", lambda: '"n4"' in self.admin("service", "slots")[1], 90)
        wait_until("doctor is content", lambda: self.admin("doctor")[0] == 0, 120)
        self.check_balances()
        check(self.crashes() == [*before, 0], "further crashes: %s" % self.crashes())


def a_crashing_command_is_skipped_online(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()
        fatal = {"to": 1, "amount": 1000, "memo": "divide"}
        clients = [threading.Thread(target=call, args=(bank.nodes[i % 3], "Transfer", "k%d" % i), kwargs=fatal) for i in range(6)]
        for client in clients:
            client.start()
        entry = bank.await_hold("in the command ledger.Ledger/Transfer by SIGFPE")
        refusal = call(bank.nodes[1], "Transfer", to=1, amount=1)
        check(refusal.get("code") == 14 and entry in refusal["message"], str(refusal))
        served = [account for account in ACCOUNTS if entry not in call(bank.nodes[2], "Last", to=account).get("message", "")]
        check(served and 1 not in served, "the other slots: %s" % served)
        for account in served:
            bank.deposit(account)
        code, text = bank.admin("entry", "skip", entry[:-8] + "00000000")
        check(code == 1 and "no running member" in text, text)
        bank.nodes[2].terminate()
        code, text = bank.admin("entry", "skip", entry)
        check(code == 1 and "n3" in text and "--force" in text, text)
        bank.skip(entry, "--force")
        bank.nodes[2].start()
        for key in ("k0", "k5", "new", None):
            refusal = call(bank.nodes[0], "Transfer", key, **fatal)
            check(refusal.get("code") == 13 and entry in refusal["message"], str(refusal))
        bank.deposit(1)
        check(bank.crashes() == [1, 1, 1], "crashes: %s" % bank.crashes())
        for client in clients:
            client.join()
        bank.restart_and_grow(directory)


def the_main_group_and_a_timer_crash_in_an_encrypted_directory(tools, directory):
    key, token = os.path.join(directory, "disk.key"), os.path.join(directory, "admin.token")
    for path, text in ((key, "5a" * 32), (token, "a-token-of-the-administrator")):
        with open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
            file.write(text + "\n")
    bank = Bank(tools, directory, ["--encryption-key-file", key, "--admin-token-file", token])
    tools.client_flags = ["--token-file", token]
    bank.cluster.set_shards(2)
    with bank.cluster:
        bank.open()
        threading.Thread(target=call, args=(bank.nodes[0], "Announce"), kwargs={"body": "check"}, daemon=True).start()
        entry = bank.await_hold("group 1 is held")
        bank.deposit(2)
        anonymous = run([tools.lockstep, "entry", "skip", entry, "--endpoints", bank.cluster.endpoints()])
        check(anonymous.returncode != 0 and "token" in anonymous.stderr, anonymous.stderr)
        bank.skip(entry)
        check(call(bank.nodes[1], "Announce", body="fine") == {"body": "fine"}, "the main group does not serve")
        # The metric lags a little, and await_hold would take it for the next hold.
        wait_until("the end of the hold", lambda: not any("\nlockstep_held_groups 1\n" in request(node, "GET", "/metrics")[1]
                                                          for node in bank.nodes), 60)

        for amount in (100, 200):
            check("code" not in call(bank.nodes[0], "Schedule", to=3, amount=amount, memo="recurse", delay_ms=2000), "no timer is set")
        entry = bank.await_hold("in the timer later by stack overflow")
        bank.skip(entry, "--all")
        bank.deposit(3)
        wait_until("doctor names the timer", lambda: "timer_failing" in bank.admin("doctor")[1], 60)
        check(bank.crashes() == [2, 2, 2], "crashes: %s" % bank.crashes())
        for node in bank.nodes:
            node.terminate()
            node.command[1] = "TEST_VARIANT=corrected"
            node.start()
        wait_until("the refusal ends", lambda: bank.admin("entry", "retry", entry)[0] == 0, 60)
        bank.balances[3] += 300
        bank.check_balances()


def a_corrected_program_applies_the_entry(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()
        fatal = {"to": 1, "amount": 1000, "memo": "check"}
        threading.Thread(target=call, args=(bank.nodes[0], "Transfer", "once"), kwargs=fatal, daemon=True).start()
        entry = bank.await_hold("by SIGABRT")
        code, text = bank.admin("member", "check")
        check(code == 1 and "is held at an entry" in text, text)
        code, text = bank.admin("entry", "retry", entry)
        check(code == 1 and sum(bank.crashes()) == 4, text)
        bank.await_hold("by SIGABRT")
        bank.program[1:3] = "TEST_VARIANT=corrected", another_build(bank.program[2], directory)
        for node in bank.nodes:
            bank.must("member", "check", node.name, "--wait")
            node.terminate()
            node.command[1:3] = bank.program[1:3]
            node.start()
            wait_until("the entry is applied", lambda node=node: call(node, "Transfer", "once", **fatal) == {"balance": "1001"}, 90)
        check(bank.admin("entry", "skip", entry)[0] == 1, "an applied entry is skipped")
        bank.balances[1] += 1000
        bank.restart_and_grow(directory)


def a_corrected_program_starts_right_after_the_crash(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()
        fatal = {"to": 1, "amount": 1000, "memo": "check"}
        call(bank.nodes[0], "Transfer", "once", **fatal)
        wait_until("a crash", lambda: sum(bank.crashes()) > 0, 60)
        bank.program[1:3] = "TEST_VARIANT=corrected", another_build(bank.program[2], directory)
        for node in bank.nodes:
            node.kill()
            node.command[1:3] = bank.program[1:3]
        bank.cluster.start()
        wait_until("the entry is applied", lambda: call(bank.nodes[0], "Transfer", "once", **fatal) == {"balance": "1001"}, 90)
        bank.balances[1] += 1000
        bank.check_balances()


def a_joiner_with_another_handler_leaves_the_quorum_alone(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        program = ["env", "TEST_VARIANT=generous", another_build(bank.program[2], directory), *bank.program[3:]]
        bank.nodes.append(joiner(program, directory, "n2", bank.nodes[0]))
        bank.nodes[1].start()

        def is_reported():
            for account in ACCOUNTS:
                bank.deposit(account)
            check(bank.nodes[1].alive(), "the joiner has ended: " + bank.nodes[1].log()[-1000:])
            return "build_differs" in bank.admin("doctor")[1]
        wait_until("doctor names the build", is_reported, 120)
        bank.check_balances()


def a_trap_and_an_exit_are_crashes(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        for memo, cause in (("trap", "by SIGTRAP"), ("exit", "by a call of exit")):
            call(bank.nodes[0], "Transfer", to=1, amount=1000, memo=memo)
            bank.skip(bank.await_hold(cause))
            bank.deposit(1)


def an_end_without_a_signal_handler_is_a_crash_too(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()
        for memo in ("_exit", "kill"):
            call(bank.nodes[0], "Transfer", to=1, amount=1000, memo=memo)
            bank.skip(bank.await_hold("in the command ledger.Ledger/Transfer by a call of _exit or a kill"))
            bank.deposit(1)
        bank.check_balances()


def a_restore_replays_the_skip(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        node, = bank.nodes
        fatal = {"to": 1, "amount": 1000, "memo": "divide"}
        call(node, "Transfer", **fatal)
        bank.skip(bank.await_hold("by SIGFPE"))
        bank.deposit(1)
        node.kill()
        backup = os.path.join(directory, "offline.backup")
        saved = run([tools.lockstep, "backup", "create", backup, "--data-dir", node.data_dir])
        check(saved.returncode == 0, saved.stderr)
        node.command[node.command.index("--data-dir") + 1] = os.path.join(directory, "restored")
        restored = run([*node.command, "--restore-from", backup])
        check(restored.returncode == 0, restored.stderr)
        node.start()
        bank.check_balances()
        check(call(node, "Transfer", **fatal).get("code") == 13 and bank.crashes() == [1], "the restored cluster runs the command")


def restore_as_advised(bank, entry, target):
    """Restores the only member from a backup that has the entry, and starts it without a flag."""
    node, = bank.nodes
    node.kill()
    backup = target + ".backup"
    saved = run([bank.tools.lockstep, "backup", "create", backup, "--data-dir", node.data_dir])
    check(saved.returncode == 0, saved.stderr)
    node.data_dir = node.command[node.command.index("--data-dir") + 1] = target
    restore = [*node.command, "--restore-from", backup]
    failed = run(restore)
    check(failed.returncode != 0 and "add --skip-entry " + entry in failed.stderr, failed.stderr)
    restored = run([*restore, "--skip-entry", entry])
    check(restored.returncode == 0, restored.stderr)
    node.start()


def a_restore_from_before_the_decision_loses_nothing_else(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        node, = bank.nodes
        call(node, "Transfer", to=1, amount=1000, memo="divide")
        restore_as_advised(bank, bank.await_hold("in the command"), os.path.join(directory, "command"))
        bank.check_balances()
        for handler, way, finding in (("timer", {"delay_ms": 1000}, "timer_failing"), ("inbox", {"source": 1}, "dead_letters")):
            check("code" not in call(node, "Schedule", to=2, amount=10, **way), "nothing is scheduled")
            bank.balances[2] += 10
            call(node, "Schedule", to=2, amount=1000, memo="divide", **way)
            restore_as_advised(bank, bank.await_hold("in the " + handler), os.path.join(directory, handler))
            # The flag has failed only the entry, so the leader proposes its work again.
            bank.skip(bank.await_hold("in the " + handler))
            bank.check_balances()
            wait_until("doctor reports " + finding, lambda finding=finding: finding in bank.admin("doctor")[1], 60)


def a_held_slot_pins_no_log(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        node, = bank.nodes
        call(node, "Transfer", to=1, amount=1000, memo="divide")
        entry = bank.await_hold("by SIGFPE")
        other = next(account for account in ACCOUNTS if "code" not in call(node, "Last", to=account))
        for _ in range(200):
            wait_until("a large write", lambda: "code" not in call(node, "Transfer", to=other, memo="x" * 1000000), 60)
        log = pathlib.Path(node.data_dir, "shard-0", "log")

        def has_shrunk():
            with contextlib.suppress(FileNotFoundError):
                return sum(file.stat().st_size for file in log.iterdir()) < 150e6
            return False
        wait_until("the log is cut", has_shrunk, 60)
        node.kill()
        check(bank.await_hold("by SIGFPE") == entry, "another entry is held")
        bank.skip(entry)
        bank.check_balances()


def a_crashing_query_is_refused_after_the_restart(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()

        def is_refused():
            bank.revive()
            return call(bank.nodes[0], "Last", to=1, memo="divide").get("code") == 13
        wait_until("the refusal", is_refused, 90)
        bank.check_balances()
        check(max(bank.crashes()) == 1, "crashes: %s" % bank.crashes())


def a_crashing_outbox_ends_each_member_at_most_twice(tools, directory):
    bank = Bank(tools, directory)
    with bank.cluster:
        bank.open()

        def has_happened(event):
            bank.revive()
            return event()
        for amount in range(1, 6):
            mail = {"to": 1, "amount": amount, "memo": "divide"}
            wait_until("a message", lambda: has_happened(lambda: "to" in call(bank.nodes[0], "Schedule", "m%d" % amount, **mail)), 90)
        wait_until("doctor names the outbox", lambda: has_happened(lambda: "5 messages of the outbox" in bank.admin("doctor")[1]), 120)
        bank.deposit(1)
        check(max(bank.crashes()) <= 2, "crashes: %s" % bank.crashes())
        bank.program[1:3] = "TEST_VARIANT=corrected", another_build(bank.program[2], directory)
        for node in bank.nodes:
            bank.must("member", "check", node.name, "--wait")
            node.terminate()
            node.command[1:3] = bank.program[1:3]
            node.start()
            bank.must("member", "check", "--wait")
        bank.balances[1] += 15
        bank.check_balances()


def a_crashing_key_function_is_refused_after_the_restart(tools, directory):
    bank = Bank(tools, directory, count=1)
    bank.cluster.set_shards(2)
    with bank.cluster:
        bank.open()

        def is_refused():
            bank.revive()
            return "key function" in call(bank.nodes[0], "Transfer", to=1, memo="divide the key").get("message", "")
        wait_until("the refusal", is_refused, 90)
        bank.check_balances()
        check(bank.crashes() == [1], "crashes: %s" % bank.crashes())


def check_crash_in_authorize(bank):
    with bank.cluster:
        bank.open()

        def is_refused():
            bank.revive()
            _, body = request(bank.nodes[0], "POST", "/ledger.Ledger/Transfer", "{}", {"Authorization": "Bearer divide"})
            return "Authorize for" in body
        wait_until("the refusal", is_refused, 90)
        bank.deposit(1)
        bank.check_balances()
        check(bank.crashes() == [1], "crashes: %s" % bank.crashes())


def a_crashing_authorize_is_refused_after_the_restart(tools, directory):
    check_crash_in_authorize(Bank(tools, directory, count=1))


def a_shard_without_replicas_guards_authorize_too(tools, directory):
    bank = Bank(tools, directory, count=1)
    # Shard 0 serves the clients, and the only group is on shard 1.
    bank.cluster.set_shards(2)
    bank.nodes[0].command[1] = "TEST_VARIANT=unslotted"
    check_crash_in_authorize(bank)


def an_endless_loop_is_held_after_a_kill(tools, directory):
    bank = Bank(tools, directory, count=1)
    with bank.cluster:
        bank.open()
        node, = bank.nodes
        threading.Thread(target=call, args=(node, "Transfer"), kwargs={"to": 1, "amount": 1000, "memo": "loop"}, daemon=True).start()
        wait_until("the warning", lambda: "Apply has computed for" in node.log(), 180)
        node.kill()
        bank.skip(bank.await_hold("in the command ledger.Ledger/Transfer by an endless loop"))
        bank.deposit(1)
        bank.check_balances()


if __name__ == "__main__":
    main([a_crashing_command_is_skipped_online, the_main_group_and_a_timer_crash_in_an_encrypted_directory,
          a_corrected_program_starts_right_after_the_crash, a_joiner_with_another_handler_leaves_the_quorum_alone,
          a_corrected_program_applies_the_entry, a_trap_and_an_exit_are_crashes, an_end_without_a_signal_handler_is_a_crash_too,
          a_restore_replays_the_skip,
          a_restore_from_before_the_decision_loses_nothing_else, a_held_slot_pins_no_log,
          a_crashing_query_is_refused_after_the_restart, a_crashing_outbox_ends_each_member_at_most_twice,
          a_crashing_key_function_is_refused_after_the_restart, a_crashing_authorize_is_refused_after_the_restart,
          a_shard_without_replicas_guards_authorize_too, an_endless_loop_is_held_after_a_kill])
