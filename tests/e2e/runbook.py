#!/usr/bin/env python3
"""The commands of docs/operations/recovery.md, on a cluster with users, a second keyspace and partitions."""

import os
import pathlib
import re
import shutil
import subprocess

from partitions import Nodes
from support import check, main, run, wait_until

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "operations" / "recovery.md"
ROOT = ("--user", "root:secret")


class Runbook(Nodes):
    def __init__(self, tools, directory):
        os.mkdir(os.path.join(directory, "data"))
        super().__init__(tools, os.path.join(directory, "data"))
        self.home = directory
        self.machines = self.nodes + [self.spare]
        self.sections = {part.split("\n")[0]: re.findall(r"^ +\$ (.*)$", part, flags=re.MULTILINE)
                         for part in PAGE.read_text().replace("\\\n", "").split("\n## ")}

    def address(self, match):
        machine = self.machines[int(match[1]) - 1]
        return machine.client if match[2] == "79" else machine.peer

    def follow(self, title):
        """Runs the section's commands. One that ends with & becomes the process of its machine."""
        for line in self.sections.pop(title):
            command = re.sub(r"10\.0\.0\.(\d):23(79|80)", self.address, line).rstrip("&")
            shell = ["bash", "-c", 'cd "$0"; PATH=$1:$PATH; exec ' + command, self.home, os.path.dirname(self.tools.lockstep)]
            if not line.endswith("&"):
                done = run(shell)
                check(done.returncode == 0, "%s: %s" % (command, done.stderr))
                continue
            machine = self.machines[int(re.search(r"listen-client-urls http://10\.0\.0\.(\d)", line)[1]) - 1]
            machine.command = shell
            machine.start()
            wait_until(command, lambda: self.call("kv", "get", "k", *ROOT, nodes=[machine]).returncode == 0, 60)

    def write(self, value, node):
        for words, offset in ((("kv", "put", "k", value, *ROOT), 0), (("kv", "put", "e", value), 5),
                              (("ranges", "batch", "put", "a", value, "put", "z", value, *ROOT), 0)):
            wait_until(" ".join(words), lambda: self.call(*words, offset=offset, nodes=[node]).returncode == 0, 60)

    def expect(self, value, node, seen_revision=500):
        for words, offset in ((("kv", "get", "k", *ROOT), 0), (("kv", "get", "e"), 5),
                              (("ranges", "get", "a", *ROOT), 0), (("ranges", "get", "z", *ROOT), 0)):
            found = wait_until(" ".join(words), lambda: self.call(*words, "--print-value-only", offset=offset, nodes=[node]).stdout, 60)
            check(found == value + "\n", "%s: %r, not %r" % (words, found, value))
        check(self.call("kv", "get", "k", nodes=[node]).returncode == 1, "authentication is off")
        for flags, offset in ((ROOT, 0), ((), 5)):
            watch = self.call("watch", "k", "--rev", str(seen_revision), *flags, offset=offset, nodes=[node])
            check("compacted" in watch.stderr, "a watch from a lost revision: " + watch.stderr)


def follow_the_runbook(book):
    first, second, third, fourth = book.machines
    for node in book.nodes:
        node.start()
    book.tools.await_leader(book.nodes)
    book.ok("admin", "partitions", "create", "--split-at", "m", "--command-timeout", "30s")
    book.ok("admin", "keyspace", "create", "events", "--port-offset", "5", "--command-timeout", "30s")
    book.follow("Undo a mistake")
    for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
        book.ok(*words, nodes=[first])
    book.write("monday", first)
    book.refused("user name is empty", "backup", "create", book.home + "/stolen")
    book.refused("no backups", "backup", "create", book.home + "/stolen", offset=5, nodes=[first])
    said = book.call("snapshot", "save", book.home + "/snapshot", *ROOT, nodes=[first]).stderr
    check("keyspace events" in said and "2 partition" in said, "a snapshot does not name what it leaves out: " + said)
    book.follow("Create a backup")
    book.write("tuesday", first)

    for node in book.nodes:
        node.kill()
    shutil.rmtree(second.data_dir)
    book.follow("The quorum is lost")
    check("recovery.report" in first.log(), "the log does not say what may be missing")
    book.expect("tuesday", first)
    book.expect("tuesday", second)
    third.start()
    wait_until("both sides report the other", lambda: all("bootstrap.second_cluster" in node.log() for node in (first, third)), 60)
    book.write("wednesday", second)
    stale = book.call("kv", "get", "e", "--command-timeout", "1s", offset=5, nodes=[third])
    check(stale.returncode != 0, "the old member serves: " + stale.stdout)
    check(third.alive(), "the old member has exited: " + third.log()[-1000:])
    check(book.ok("admin", "meta", "list", *ROOT, nodes=[first]).count("_/cluster/nodes/") == 2, "the catalog lists old members")

    for node in book.nodes:
        node.kill()
    book.follow("Restore a backup")
    book.expect("monday", fourth, seen_revision=10**8 + 500)
    book.write("thursday", fourth)
    check(not any(book.sections.values()), "commands that were not run: %s" % book.sections)


def every_command_of_the_runbook_works(tools, directory):
    book = Runbook(tools, directory)
    try:
        follow_the_runbook(book)
    except (AssertionError, subprocess.TimeoutExpired):
        for log in pathlib.Path(book.directory).glob("*.log"):
            print("--- the end of %s\n%s" % (log.name, log.read_text()[-1500:]))
        raise
    finally:
        for node in book.machines:
            node.kill()


if __name__ == "__main__":
    main([every_command_of_the_runbook_works])
