#!/usr/bin/env python3
"""Processes that share a store: programs with the C library, the command line, and a live sync."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import sys

from docs_sync import TENANT, Hub
from support import Failure, check, main, run, wait_until

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "docs_share_program.py")
INCREMENT = {"update": "c", "updates": [{"q": {"_id": "tickets"}, "u": {"$inc": {"n": 1}}, "upsert": True}]}


class Process(subprocess.Popen):
    def __init__(self, command):
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __exit__(self, *error):
        self.kill()
        super().__exit__(*error)

    def stop(self):
        self.send_signal(signal.SIGSTOP)
        os.waitpid(self.pid, os.WUNTRACED)


class Program(Process):
    def __init__(self, tools, directory, **options):
        library = os.path.join(tools.build, "lib", "liblockstep-docs.so")
        super().__init__([sys.executable, "-B", PROGRAM, library, directory, json.dumps(options)])
        self.opened = self.reply()

    def send(self, command):
        print(json.dumps(command), file=self.stdin, flush=True)

    def reply(self):
        line = self.stdout.readline()
        check(line, "a program has ended")
        return json.loads(line)

    def ask(self, command):
        self.send(command)
        return self.reply()

    def must(self, command):
        reply = self.ask(command)
        check(reply["ok"], "%s: %s" % (command, reply.get("failures", reply)))
        return reply

    def tickets(self):
        return (self.must({"get": "c", "id": "tickets"})["document"] or {"n": 0})["n"]

    def await_tickets(self, more):
        goal = self.tickets() + more
        wait_until("%d tickets" % goal, lambda: self.tickets() >= goal, 60)

    def is_host(self):
        return self.must({"status": 1})["host"]


def impatient_guest(tools, directory):
    """On a loaded machine, opening may take longer than its timeout."""
    for _ in range(20):
        with contextlib.ExitStack() as failed:
            guest = failed.enter_context(Program(tools, directory, busyTimeoutMs=500))
            if guest.opened["ok"]:
                failed.pop_all()
                return guest
    raise Failure(guest.opened)


def docs(tools, *arguments):
    done = run([tools.lockstep, "docs", *arguments])
    check(done.returncode == 0, "%s: %s" % (arguments, done.stderr))
    return done.stdout


def hosts_are_killed_under_load_from_four_others(tools, directory):
    """Every ticket is drawn once: a lost write would repeat a number, and a repeated write would skip one."""
    with contextlib.ExitStack() as stack:
        def start():
            return stack.enter_context(Program(tools, directory))
        programs, tickets = [start()], []
        for turn in range(8):
            while len(programs) < 5:
                programs.append(start())
                programs[-1].must({"start_load": 2})
            programs[-1].await_tickets(30)
            hosts = [program for program in programs if program.is_host()]
            check(len(hosts) == 1, "%d hosts" % len(hosts))
            tickets += hosts[0].must({"stop_load": 1})["tickets"]
            programs.remove(hosts[0])
            if turn % 4 == 3:
                hosts[0].stdin.close()
                check(hosts[0].wait(60) == 0, "a host exited with %s" % hosts[0].returncode)
            hosts[0].kill()
        for program in programs:
            tickets += program.must({"stop_load": 1})["tickets"]
        total = programs[0].tickets()
        check(sorted(tickets) == list(range(1, total + 1)), "%d tickets for %d increments" % (len(tickets), total))


def programs_exit_together_in_the_middle_of_writes(tools, directory):
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(Program(tools, directory)) for _ in range(4)]
        for program in programs:
            program.must({"start_load": 2})
        programs[0].await_tickets(20)
        for program in programs:
            program.stdin.close()
        codes = [program.wait(60) for program in programs]
        check(codes == [0] * 4, "exit codes %s" % codes)


def watches_and_waits_survive_a_host_that_has_forked(tools, directory):
    with Program(tools, directory) as host, Program(tools, directory) as watcher, Program(tools, directory) as waiter:
        sequence = host.must(INCREMENT)["sequence"]
        watcher.send({"getMore": watcher.must({"watch": "c"})["cursor"]["id"], "maxTimeMS": 60_000})
        waiter.send({"wait": sequence})
        host.must({"fork": 1})
        host.kill()
        with Program(tools, directory) as writer:
            writer.must(INCREMENT)
        changes = watcher.reply()["cursor"]["nextBatch"]
        check([change["document"]["n"] for change in changes] == [2], changes)
        check(waiter.reply() == {"ok": True, "sequence": sequence + 1}, "the wait did not see the write")


def a_stopped_guest_holds_up_nobody_and_a_stopped_host_is_named(tools, directory):
    with Program(tools, directory) as host, Program(tools, directory) as stopped:
        stopped.must({"start_load": 2})
        host.await_tickets(5)
        stopped.stop()
        with impatient_guest(tools, directory) as guest:
            wait_until("a read beside a stopped guest", lambda: guest.ask({"count": "c"})["ok"])
            host.stop()
            read = guest.ask({"listCollections": 1})
            check(read.get("code") == "E_STORE_IN_USE" and "process %d " % host.pid in read["message"], read)
            write = guest.ask({"insert": "late", "documents": [{}]})
            check(write.get("code") == "E_OUTCOME_UNKNOWN", write)
            host.send_signal(signal.SIGCONT)
            wait_until("the host answers again", lambda: guest.ask({"count": "late"}).get("n") in (0, 1))


def commands_print_the_same_beside_a_program(tools, directory):
    readers = [["find", directory, "c", '{"n": {"$gt": 1}}', "--explain"], ["export", directory, "c", "--meta"],
               ["history", directory, "c", "1"], ["audit", directory], ["violations", directory],
               ["conflicts", directory], ["rejected", directory], ["policy", directory, "c"]]
    with Program(tools, directory):
        first = json.loads(docs(tools, "put", directory, "c", '{"_id": 1, "n": 1}', "--audit", "--actor", "ann"))
        imported = run([tools.lockstep, "docs", "import", directory, "c", "-"], '{"n": 2}\n{"n": 3}\n')
        check(imported.stdout == "2 documents imported, 0 refused\n", imported.stderr)
        docs(tools, "index", directory, "c", '{"n": 1}')
        docs(tools, "policy", directory, "c", "--versions", "9")
        docs(tools, "delete", directory, "c", '{"_id": 1}')
        docs(tools, "restore", directory, "c", "1", first["rev"])
        check(json.loads(docs(tools, "doctor", directory, "-w", "json"))["well"], "doctor found damage")
        check(json.loads(docs(tools, "inspect", directory, "-w", "json"))["collections"][0]["documents"] == 3, "inspect")
        beside = [docs(tools, *reader) for reader in readers]
    alone = [docs(tools, *reader) for reader in readers]
    check(beside == alone and '"ann"' in alone[3], "%s\n%s" % (beside, alone))


def commands_run_at_once(tools, directory):
    docs(tools, "init", directory)
    commands = [["update", directory, "c", '{"_id": 1}', '{"$inc": {"n": 1}}', "--upsert"], ["export", directory, "c"]]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda command: docs(tools, *command), commands * 12))
    check(json.loads(docs(tools, "find", directory, "c"))["n"] == 12, "increments were lost or repeated")


def a_live_sync_goes_on_through_takeovers(tools, directory):
    here, there = os.path.join(directory, "here"), os.path.join(directory, "there")
    with Hub(tools, 1, directory) as hub, Program(tools, here) as first, Program(tools, there) as remote:
        hub.start()
        token = hub.token("token")
        with open(token) as file:
            sync = {"sync": hub.urls(), "token": file.read().strip(), "tenant": "acme"}
        for wrong in ({"token": "wrong"}, {"token": "a\r\nb: c"}, {"sync": "no port"}, {"sync": []}, {"tenant": ""}):
            check(not remote.ask({**sync, **wrong})["ok"], wrong)
        remote.must({**sync, "live": True})
        flags = ["sync", here, "--hub", hub.urls(), "--token-file", token, *TENANT]
        with Process([tools.lockstep, "docs", *flags, "--live"]):
            first.must(INCREMENT)
            wait_until("a guest's live sync pushes", lambda: remote.tickets() == 1)
            first.kill()
            remote.must(INCREMENT)
            wait_until("it pulls after the takeover", lambda: json.loads(docs(tools, "find", here, "c"))["n"] == 2)
            check("queued 0" in docs(tools, *flags), "a single sync beside the live one")
            docs(tools, "update", here, "c", "{}", '{"$inc": {"n": 1}}')
            wait_until("the live sync has restarted", lambda: remote.tickets() == 3)
        check(remote.must({"stopSync": 1})["stopped"] and not remote.must({"syncStatus": 1})["running"], "it syncs on")
        with Program(tools, there) as guest:
            guest.must(INCREMENT)
            check(guest.must(sync)["pushed"] == 1, "a guest's single sync")
            guest.must({**sync, "live": True})
            check(guest.must({"syncStatus": 1})["running"], "a guest's live sync did not start")
        wait_until("a live sync ends with its process", lambda: not remote.must({"syncStatus": 1})["running"])


if __name__ == "__main__":
    main([hosts_are_killed_under_load_from_four_others, programs_exit_together_in_the_middle_of_writes,
          watches_and_waits_survive_a_host_that_has_forked, a_stopped_guest_holds_up_nobody_and_a_stopped_host_is_named,
          commands_print_the_same_beside_a_program, commands_run_at_once, a_live_sync_goes_on_through_takeovers])
