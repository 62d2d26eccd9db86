#!/usr/bin/env python3
"""examples/ledger on real processes: callers, payouts, streams, inspection, replay, growth and a migration under kills."""

import concurrent.futures
import contextlib
import copy
import hashlib
import http.client
import http.server
import json
import os
import random
import re
import shlex
import shutil
import socket
import subprocess
import threading
import time
import uuid

from archiving import archiving, await_all_writes, await_archived, instant
from backup_schedules import make_target
from console import Console
from elastic_cluster import ElasticCluster, metric
from hub_api import same
from slot_layout import await_even_slots
from support import FIXED_MEMORY, Failure, check, main, run, wait_until

TRANSIENT_CODES = (4, 8, 10, 14)


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


class Provider(http.server.BaseHTTPRequestHandler):
    """Pays most amounts. It declines 13, and has no usable answer for those in `server.broken`."""

    def do_POST(self):
        amount = int(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.busy:
            self.rfile.read()  # until the caller gives up
            return
        answer = b"<html>" if amount in self.server.broken else b"declined" if amount == 13 else b"paid"
        if answer == b"paid":
            self.server.paid[self.headers["Idempotency-Key"]] = amount
        with contextlib.suppress(OSError):
            self.send_response(200)
            self.send_header("Content-Length", len(answer))
            self.end_headers()
            self.wfile.write(answer)

    def log_message(self, *_):
        pass


class Ledger(ElasticCluster):
    """Three members with the tenant acme, and a provider. `programs` are the commands of versions 1 and 2."""

    def __init__(self, tools, directory, version, programs=None, founders=3, shards=1):
        self.provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
        self.provider.paid, self.provider.broken, self.provider.busy = {}, set(), False
        threading.Thread(target=self.provider.serve_forever, daemon=True).start()
        self.programs = programs or [["env", f"BOOK_VERSION={one}", tools.build + "/bin/ledger-example"] for one in (1, 2)]
        tools = copy.copy(tools)
        tools.serve = [*self.programs[version - 1], FIXED_MEMORY]
        flags = [f"--provider-url=http://127.0.0.1:{self.provider.server_port}/", "--operator-token-sha256", sha256("root")]
        super().__init__(tools, directory, lambda _: flags, founders=founders, shards=shards)

    def __exit__(self, *error):
        super().__exit__(*error)
        self.provider.shutdown()

    def open(self):
        self.start()
        self.must("AddTenant", token="root", name="acme", token_sha256=sha256("secret"))

    def post(self, node, method, request, token="secret", **headers):
        connection = http.client.HTTPConnection(node.client, timeout=60)
        connection.request("POST", "/ledger.Ledger/" + method, json.dumps(request),
                           {"Authorization": "Bearer " + token, "Connection": "close", **headers})
        return connection.getresponse()

    def ask(self, method, token="secret", key=None, page_token=None, **request):
        """Repeats the request with one idempotency key until a member answers."""
        headers = {"Idempotency-Key": key or str(uuid.uuid4())}

        def attempt():
            with contextlib.suppress(OSError, http.client.HTTPException):
                with self.post(random.choice(self.nodes), method, {**request, **({"token": page_token} if page_token else {})},
                               token, **headers) as answer:
                    body = json.load(answer)
                    return None if body.get("code") in TRANSIENT_CODES else [body]

        return wait_until(method, attempt, 120)[0]

    def must(self, method, **request):
        answer = self.ask(method, **request)
        check("code" not in answer, f"{method}: {answer}")
        return answer

    def balance(self, account):
        return int(self.must("Get", id=account).get("balance", 0))

    def listed(self, *words):
        return [json.loads(line) for line in self.ok(*words, "--command-timeout", "30s").splitlines()]

    def upgrade(self, node):
        node.kill()
        node.command[:len(self.programs[0])] = self.programs[1]
        node.start()


def tenants_are_apart_and_leave_no_secret(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        token = "the-token-of-another-tenant"
        ledger.must("AddTenant", token="root", name="other", token_sha256=sha256(token))
        same(ledger.ask("Get", token="wrong", id="ann")["code"], 16)
        same(ledger.ask("AddTenant", name="mine")["code"], 16)
        same(ledger.must("Open", key="first", id="ann", history=[100])["balance"], "100")
        same(ledger.must("Open", key="first", token=token, id="ann", history=[7])["balance"], "7")
        ledger.must("Transfer", account="ann", to="nobody", amount=5)
        ledger.must("Hold", account="ann", amount=60, ttl_ms=1500)
        same(ledger.listed("service", "timers")[0]["key"][:2], ["acme", "ann"])
        check("insufficient" in ledger.ask("Payout", account="ann", amount=60)["message"], "a hold was spent")
        wait_until("the hold to expire", lambda: ledger.must("Get", id="ann") == {"id": "ann", "balance": "100", "entries": "3"})
        first = ledger.must("Statement", account="ann", size=2)
        same([one["memo"] for one in ledger.must("Statement", account="ann", page_token=first["token"])["entries"]], ["returned"])
        same(ledger.ask("Statement", token=token, account="ann", page_token=first["token"])["code"], 3)
        same([row["value"]["balance"] for row in ledger.listed("service", "rows", "accounts", "other")], ["7"])
        ledger.refused("lockstep service tables", "service", "rows", "acounts")
        ledger.refused("no handler for 'expiri'", "service", "timers", "expiri")
        same(ledger.ask("Tranfser")["code"], 12)
        ledger.ok("service", "resume")

        def posted():
            return sum(float(line.split()[-1]) for node in ledger.nodes for line in scrape(node) if line.startswith("ledger_entries_total"))

        same(posted(), 4)
        for node in ledger.nodes:
            node.kill()
        same(run(["grep", "-rlF", token, directory]).stdout, "")
        check(run(["grep", "-rlF", sha256(token), directory]).stdout, "the search finds nothing")
        ledger.start()
        same(ledger.balance("ann"), 100)
        same(posted(), 0)


def scrape(node):
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=30)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode().splitlines()


def a_payout_with_a_bad_answer_waits_for_the_operator(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        ledger.provider.broken = {40, 50}
        for account, amounts in ("ann", [13, 20]), ("bob", [40, 1]), ("cy", [50]):
            ledger.must("Open", id=account, history=[100])
            for amount in amounts:
                ledger.must("Payout", account=account, amount=amount, memo=str(amount))
        check("payouts-by-memo" in ledger.ask("Payout", account="ann", amount=1, memo="20")["message"], "the unique index")
        wait_until("the refund", lambda: ledger.balance("ann") == 80)
        wait_until("dead letters", lambda: len(ledger.listed("outbox", "list", "--dead")) == 2, 60)
        same(list(ledger.provider.paid.values()), [20])
        wait_until("the doctor's finding", lambda: "lockstep outbox retry --all" in ledger.call("doctor").stdout)
        same(sum(metric(node, "lockstep_service_outbox_messages") for node in ledger.nodes) >= 2, True)
        dead = {one["message"]["move"]["account"]: one for one in ledger.listed("outbox", "list", "--dead")}
        check("neither" in dead["cy"]["error"], dead)
        with Console(tools, "--endpoints", ledger.endpoints(), "--read-only") as ui:
            ui.open_link()
            same(len(ui.call("inspect", subject="messages")["items"]), 3)
            ui.call("resolve-message", 412, id=dead["cy"]["id"], drops=True)
        ledger.ok("outbox", "drop", dead["cy"]["id"])
        ledger.refused("was delivered or dropped", "outbox", "drop", dead["cy"]["id"])
        same(ledger.balance("cy"), 100)
        ledger.provider.broken = set()
        ledger.ok("outbox", "retry", "--all")
        wait_until("the held payouts", lambda: list(ledger.provider.paid.values()) == [20, 40, 1])
        wait_until("a healthy cluster", lambda: ledger.call("doctor").returncode == 0)
        same(sum(node.log().count('"payout.settled"') for node in ledger.nodes), 5)


def a_feed_resumes_and_a_stalled_one_hurts_nobody(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        ledger.must("Open", id="ann", history=[1000, 2])
        ledger.must("Open", id="bob", history=[1] * 30_000)
        host, port = ledger.nodes[1].client.split(":")
        with socket.socket() as stalled:
            stalled.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            stalled.connect((host, int(port)))
            stalled.sendall(b'POST /ledger.Ledger/Feed HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer secret\r\n'
                            b'Content-Length: 17\r\n\r\n{"account":"bob"}')
            with ledger.post(ledger.nodes[0], "Feed", {"account": "ann"}) as feed:
                same([json.loads(feed.readline())["result"]["cursor"] for _ in range(2)], ["1", "2"])
                ledger.must("Transfer", account="bob", to="ann", amount=3)
                same(json.loads(feed.readline())["result"]["amount"], "3")
                ledger.nodes[0].kill()
            ledger.must("Transfer", account="bob", to="ann", amount=4)
            with ledger.post(ledger.nodes[1], "Feed", {"account": "ann", "cursor": 3}) as feed:
                same(json.loads(feed.readline())["result"]["amount"], "4")
        with ledger.post(ledger.nodes[2], "Feed", {"account": "ann", "cursor": 99}) as feed:
            check("no such cursor" in feed.read().decode(), "a cursor from the future")


def members_stop_cleanly_while_feeds_wait(tools, directory):
    with Ledger(tools, directory, 2) as ledger, concurrent.futures.ThreadPoolExecutor() as pool:
        ledger.open()
        accounts = [f"a{number}" for number in range(16)]
        for account in accounts:
            ledger.must("Open", id=account, history=[1000])
        for node in ledger.nodes:
            with contextlib.ExitStack() as feeds:
                for account in accounts:
                    feeds.enter_context(ledger.post(node, "Feed", {"account": account})).readline()
                transfers = pool.map(lambda account: ledger.must("Transfer", account=account, to="a0", amount=1), accounts * 5)
            same(node.terminate(), 0)
            node.start()
            list(transfers)


def production_comes_to_the_desk(tools, directory):
    with Ledger(tools, directory, 1) as ledger:
        ledger.open()
        for number in range(4):
            ledger.must("Open", id=f"a{number}", history=[5] * 200)
        ledger.provider.broken = {7}
        ledger.must("Payout", account="a1", amount=7)
        ledger.must("Hold", account="a2", amount=1, ttl_ms=86_400_000)
        backup = directory + "/backup"
        ledger.ok("backup", "create", backup)
        move = ledger.must("Transfer", account="a0", to="a3", amount=9, memo="after the backup")
        wait_until("the credit", lambda: ledger.balance("a3") == 1009)
        for node in ledger.nodes:
            same(node.terminate(), 0)

    def replay(*words):
        done = run([*ledger.programs[0], *words], env={"LEDGER_INITIAL_CLUSTER": "n1=http://" + ledger.nodes[0].peer})
        same(done.returncode, 0)
        return [json.loads(line) for line in done.stdout.splitlines()]

    for sources in [ledger.nodes[0].data_dir], [backup, ledger.nodes[0].data_dir]:
        flags = [word for source in sources for word in ("--replay", source)]
        entry, = [one for one in replay(*flags) if one.get("method") == "ledger.Ledger/Transfer"]
        same((entry["principal"], entry["index"], entry["request"]["memo"]), ("acme", int(move["id"]), "after the backup"))
        same([(one["before"]["balance"], one["after"]["balance"]) for one in entry["changes"] if one.get("table") == "accounts"],
             [("1000", "991")])
    flags += ["--replay-slot", str(entry["group"] - 1000)]
    check(all(one["index"] < entry["index"] for one in replay(*flags, "--replay-until", str(entry["index"] - 1))), "--replay-until")
    same(replay(*flags, "--replay-from", str(entry["index"]))[0]["index"], entry["index"])
    if shutil.which("gdb"):
        debugged = run(["gdb", "-batch", "-ex", "run", "-ex", "rbreak ^ledger::Transfer(", "-ex", "continue", "--args", *ledger.programs[0],
                        *flags, "--replay-break", str(entry["index"])], timeout=200)
        check("SIGTRAP" in debugged.stdout, debugged.stdout[-1000:] + debugged.stderr[-1000:])

    def rehearse(file):
        return run([tools.build + "/tests/ledger_example_test", "--gtest_filter=*Rehearses*"], timeout=300, env={"LEDGER_BACKUP": file})

    done = rehearse(backup)
    check(done.returncode == 0 and "PASSED  ] 1 test" in done.stdout, done.stdout + done.stderr)
    os.mkdir(directory + "/kv")
    with ElasticCluster(tools, directory + "/kv") as other:
        other.start()
        other.ok("backup", "create", directory + "/foreign")
        other.refused("not a typed service", "service", "tables")
    for done in rehearse(directory + "/foreign"), run([*ledger.programs[0], "--replay", directory + "/foreign"]):
        check(done.returncode == 1 and "ledger" in done.stdout + done.stderr and "kv" in done.stdout + done.stderr, done)


def going_back_lists_the_payouts_since(tools, directory):
    target = make_target(directory)
    tools.client_flags = []
    with Ledger(tools, directory, 1, founders=1) as ledger:
        node = ledger.nodes[0]
        node.command += archiving(target)
        ledger.open()
        ledger.must("Open", id="ann", history=[100])
        await_archived(tools, [node])
        ledger.provider.broken = {7}
        ledger.must("Payout", account="ann", amount=20)
        wait_until("the first payout", lambda: '"payout.settled"' in node.log())
        point = instant()
        for amount in 30, 7:
            ledger.must("Payout", account="ann", amount=amount, memo=str(amount))
        wait_until("the dead letter", lambda: ledger.listed("outbox", "list", "--dead"), 60)
        await_all_writes(tools, [node])
    shutil.rmtree(node.data_dir)
    restored = run([*node.command, "--restore-from", str(target), "--at", point])
    advice = re.search(r"run this program with (.*)\. To deliver", restored.stderr)
    check(restored.returncode == 0 and advice, restored.stderr)
    listed = run(["sh", "-c", shlex.join(ledger.programs[0]) + " " + advice.group(1)])
    changes = [change for line in listed.stdout.splitlines() for change in json.loads(line)["changes"]]
    same([change["message"]["move"]["amount"] for change in changes if change.get("is_delivered")], ["30"])


def no_slot_waits_for_absent_founders(tools, directory):
    with Ledger(tools, directory, 2, founders=5) as ledger:
        del ledger.nodes[3:]
        ledger.open()
        slots = wait_until("the slots", lambda: ledger.listed("service", "slots"))
        same({name for slot in slots for name in slot["replicas"]}, {"n1", "n2", "n3"})
        for number in range(40):
            ledger.must("Open", id=f"a{number}", history=[10])


def kill_all_and_force(ledger, forced):
    def serves(account):
        with ledger.post(forced, "Get", {"id": account}) as answer:
            return json.load(answer).get("code") not in TRANSIENT_CODES

    # A force needs a copy of every slot, and a slot has none before its first election.
    wait_until("all slots", lambda: all(serves(f"a{number}") for number in range(64)), 60)
    for node in ledger.nodes:
        node.kill()
    forced.command.append("--force-new-cluster")
    forced.start()


def a_stale_side_pays_nothing_and_sends_its_callers_on(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        forced, *stale = ledger.nodes
        ledger.provider.busy = True
        ledger.must("Open", id="ann", history=[100])
        ledger.must("Payout", account="ann", amount=20)
        kill_all_and_force(ledger, forced)
        ledger.balance("ann")
        ledger.must("AddTenant", token="root", name="other", token_sha256=sha256("other"))
        marks = [node.data_dir + "/shard-0/GAVE_WAY" for node in stale]
        for node in stale:
            node.start()
        wait_until("the old majority to give way", lambda: all(map(os.path.exists, marks)), 60)
        check(re.search(r"forced, has a quorum and has applied 1 write\(s\) to its main group \([^)]*\)\.", stale[0].log()),
              "the service's own commands count as writes")
        for node in ledger.nodes:
            node.kill()
        ledger.provider.busy = False
        for node in stale:
            node.start()
        tools.await_leader(stale)
        time.sleep(5)
        same(ledger.provider.paid, {})
        for method in ("Get", "Open"):
            with ledger.post(stale[0], method, {"id": "bob"}) as answer:
                same(json.load(answer)["code"], 14)
        for mark in marks:
            os.remove(mark)
        wait_until("the chosen side to pay", lambda: list(ledger.provider.paid.values()) == [20], 60)


def inbox_deliveries_are_no_writes(tools, directory):
    with Ledger(tools, directory, 2) as ledger:
        ledger.open()
        forced, *stale = ledger.nodes
        ledger.must("Open", id="ann", history=[100])
        kill_all_and_force(ledger, forced)
        ledger.must("Open", id="bob", history=[100])
        ledger.must("Transfer", account="bob", to="nobody", amount=20)
        wait_until("the money to come back", lambda: ledger.balance("bob") == 100, 60)
        stale[0].start()
        same(wait_until("the report", lambda: re.search(r"forced, [^;]* and (\d+) to further groups", forced.log()), 60)[1], "2")


def the_doctor_brings_back_a_lost_slot(tools, directory):
    accounts = [f"a{number}" for number in range(40)]
    with Ledger(tools, directory, 2) as ledger, contextlib.chdir(directory):
        ledger.open()
        ledger.grow(5)
        await_even_slots(ledger)
        for account in accounts:
            ledger.must("Open", id=account, history=[10])
        ledger.ok("member", "check", "--wait")
        lost = ledger.listed("service", "slots")[0]["replicas"][:2]
        for node in [node for node in ledger.nodes if node.name in lost]:
            node.kill()
            ledger.nodes.remove(node)
        finding, = wait_until("the finding", lambda: [one for one in json.loads(ledger.call("doctor", "-w", "json").stdout)["findings"]
                                                      if one["check"] == "slot_quorum_lost"], 90)
        for node in ledger.nodes:
            same(node.terminate(), 0)
        files = []
        for words in (shlex.split(step["command"]) for step in finding["repair"] if step["command"]):
            done = run([tools.lockstep, *words[1:]])
            check(done.returncode == 0, done.stderr)
            files += ["--restore-from", words[3]]
        for node in ledger.nodes:
            node.command += ["--data-dir", node.data_dir + ".new",
                             "--initial-cluster", ",".join(f"{one.name}=http://{one.peer}" for one in ledger.nodes)]
            done = run(node.command + files, timeout=300)
            check(done.returncode == 0, done.stderr)
        ledger.start()
        same(list(map(ledger.balance, accounts)), [10] * len(accounts))
        wait_until("a healthy cluster", lambda: ledger.call("doctor").returncode == 0, 120)


def restore_and_add_up(ledger, backup, accounts, total):
    """The backup was taken under load, so messages between slots were under way."""
    node = ledger.nodes[0]
    for one in ledger.nodes:
        one.kill()
    shutil.rmtree(node.data_dir)
    node.command[node.command.index("--initial-cluster") + 1] = f"{node.name}=http://{node.peer}"
    restored = run([*node.command, "--restore-from", backup], timeout=300)
    check(restored.returncode == 0, restored.stderr)
    node.start()
    ledger.nodes = [node]
    wait_until("the restored balances to add up", lambda: sum(map(ledger.balance, accounts)) == total, 60)


def grow_and_migrate(tools, directory, rows, programs=None):
    accounts = [f"account-{number}" for number in range(50)]
    history = [10] * (rows // len(accounts))
    total = 10 * rows
    with Ledger(tools, directory, 1, programs) as ledger, concurrent.futures.ThreadPoolExecutor() as pool:
        ledger.open()
        for account in accounts:
            ledger.must("Open", id=account, history=history)
        stop, moves, pauses = threading.Event(), [], []

        def work():
            while not stop.wait(0.01):
                began = time.monotonic()
                moves.append(ledger.must("Transfer", account=random.choice(accounts), to=random.choice(accounts), amount=1))
                pauses.append(time.monotonic() - began)

        workers = [pool.submit(work) for _ in range(4)]
        try:
            ledger.grow(6)
            await_even_slots(ledger)
            for node in ledger.nodes:
                ledger.upgrade(node)
                tools.await_leader(ledger.nodes, 60)
            same([node.name for node in ledger.nodes if "replica.state_lost" in node.log()], [])
            wait_until("the upgrade", lambda: ledger.call("upgrade", "finish").returncode == 0, 120)
            began, before, kills = time.monotonic(), len(moves), 0
            del pauses[:]
            while kills == 0 or ledger.listed("service", "migrations"):
                victim = random.choice(ledger.nodes)
                victim.kill()
                victim.start()
                kills += 1
                page = ledger.must("Statement", account=random.choice(accounts), cursor=len(history) // 2)
                same([int(one["cursor"]) for one in page["entries"]], [len(history) // 2 + 1 + i for i in range(100)])
                # It replays the migration so far. Another kill before that ends would exceed what three replicas tolerate.
                wait_until("all copies", lambda: ledger.call("member", "check").returncode == 0, 300)
                time.sleep(3 * kills)
            peak = max(node.resident_bytes("VmHWM") for node in ledger.nodes) >> 20
            print(f"{rows} rows in at most {time.monotonic() - began:.0f} s, with {kills} kills and {len(moves) - before} transfers;"
                  f" longest call {max(pauses):.1f} s; highest peak {peak} MiB")
            ledger.ok("backup", "create", directory + "/backup")
        finally:
            stop.set()
        for worker in workers:
            worker.result()

        def read(field):
            return sum(int(ledger.must("Get", id=account)[field]) for account in accounts)

        wait_until("all credits", lambda: read("entries") == rows + 2 * len(moves), 60)
        same(read("balance"), total)
        same(ledger.listed("service", "rows", "lines"), [])
        with subprocess.Popen([tools.lockstep, "service", "rows", "entries", "--limit", "0", "--endpoints", ledger.endpoints()],
                              stdout=subprocess.PIPE) as listing:
            amounts = [int(json.loads(line)["value"]["amount"]) for line in listing.stdout]
        same((len(amounts), sum(amounts)), (rows + 2 * len(moves), total))

        def findings():
            """The kills look like a crash loop, which takes twice the time between them to end."""
            report = json.loads(ledger.call("doctor", "-w", "json").stdout)
            return [one for one in report["findings"] if one["check"] != "crash_loop"]
        # After the kills, each move of a slot renews `leader_flapping`, for five minutes at most.
        with contextlib.suppress(Failure):
            wait_until("a healthy cluster", lambda: not findings(), 300)
        same(findings(), [])
        ledger.remove(ledger.nodes[3])
        same(read("balance"), total)
        restore_and_add_up(ledger, directory + "/backup", accounts, total)


def it_grows_to_six_nodes_and_migrates_under_kills(tools, directory):
    grow_and_migrate(tools, directory, 100_000)


if __name__ == "__main__":
    main([tenants_are_apart_and_leave_no_secret, a_payout_with_a_bad_answer_waits_for_the_operator,
          a_feed_resumes_and_a_stalled_one_hurts_nobody, members_stop_cleanly_while_feeds_wait, no_slot_waits_for_absent_founders,
          a_stale_side_pays_nothing_and_sends_its_callers_on, inbox_deliveries_are_no_writes, going_back_lists_the_payouts_since,
          production_comes_to_the_desk, the_doctor_brings_back_a_lost_slot, it_grows_to_six_nodes_and_migrates_under_kills])
