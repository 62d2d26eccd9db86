#!/usr/bin/env python3
"""docs/state-machines.md, every command of it: install, build elsewhere, simulate, run for real."""

import os
import re
import shutil

from ports import free_ports
from support import SKIPPED, Node, check, main, run

SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def steps():
    """Commands and what they print, as the document has them."""
    with open(os.path.join(SOURCE, "docs", "state-machines.md")) as document:
        lines = [line[4:].rstrip("\n") for line in document if line.startswith("    ")]
    found = []
    for line in lines:
        if line.startswith("$ "):
            found.append((line[2:], []))
        else:
            found[-1][1].append(line)
    check(len(found) >= 12, "the document has lost its commands: %s" % found)
    return found


def every_command_of_the_document_works(tools, directory):
    used = sorted(set(re.findall(r"127\.0\.0\.1:(70\d\d)", "".join(command for command, _ in steps()))))
    ports = dict(zip(used, free_ports(len(used))))
    script = ["set -eu", "trap 'kill $(jobs -p) 2>/dev/null || true; wait || true' EXIT"]
    expected = []
    for i, (command, prints) in enumerate(steps()):
        command = re.sub(r"127\.0\.0\.1:(70\d\d)", lambda port: "127.0.0.1:%d" % ports[port.group(1)], command)
        command = command.replace("cmake --install build ", "cmake --install %s " % tools.build)
        script += ["echo '=== %d'" % i, command]
        expected.append((command, prints))
    done = run(["bash", "-c", "cd %s\n%s" % (SOURCE, "\n".join(script))], timeout=400,
               env={"HOME": directory, "CMAKE_BUILD_PARALLEL_LEVEL": "2"})
    check(done.returncode == 0, "exit code %d:\n%s\n%s" % (done.returncode, done.stdout[-3000:], done.stderr[-3000:]))
    outputs = re.split(r"^=== \d+\n", done.stdout, flags=re.MULTILINE)[1:]
    check(len(outputs) == len(expected), "not all commands were run: %s" % done.stdout)
    for (command, prints), output in zip(expected, outputs):
        if prints:
            check(output.strip().split("\n") == prints, "%s printed %s, not %s" % (command, output, prints))
    check("100% tests passed" in done.stdout, done.stdout)
    a_failure_is_shown(os.path.join(directory, "tally"), done.stdout)
    check(os.path.exists(os.path.join(directory, "lockstep", "bin", "lockstep")), "the command is not installed")


def a_failure_is_shown(directory, output):
    """What the disabled test of the example said and left, and that its tape replays it."""
    check(re.search(r"universe \d+ fails: linearizability .*\nshrunk to \d+ of \d+ decisions", output), output[-4000:])
    page = re.search(r"^page  : (.*)$", output, flags=re.MULTILINE)
    replay = re.search(r"^replay: (.*)$", output, flags=re.MULTILINE)
    check(page and replay, "no page or no tape: %s" % output[-4000:])
    with open(os.path.join(directory, page.group(1)), encoding="utf-8") as file:
        check("add 1 to" in file.read(), "the page does not show the operations")
    again = run(["bash", "-c", "cd %s\n%s" % (directory, replay.group(1))], timeout=60)
    check(again.returncode == 1 and "fails: linearizability" in again.stdout, again.stdout[-3000:])


def documents_are_remembered(directory):
    """examples/remember: the document store in C and in C++, by CMake and by pkg-config."""
    prefix, build, source = directory + "/lockstep", directory + "/remember", os.path.join(SOURCE, "examples", "remember")

    def printed(*command):
        done = run(command, timeout=300, env={"PKG_CONFIG_PATH": prefix + "/lib/pkgconfig", "LD_LIBRARY_PATH": prefix + "/lib"})
        check(done.returncode == 0, "%s:\n%s\n%s" % (command, done.stdout[-3000:], done.stderr[-3000:]))
        return done.stdout

    printed("cmake", "-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_PREFIX_PATH=" + prefix)
    printed("cmake", "--build", build)
    check('"runs" : 1' in printed(build + "/remember", directory + "/documents"), "the first run")
    check('"runs" : 2' in printed(build + "/remember", directory + "/documents"), "it does not remember")
    check("remembered" in printed(build + "/agent-memory", directory + "/facts", "remember", "ann", "tea", "likes it"), "C++")
    check("likes it" in printed(build + "/agent-memory", directory + "/facts", "recall", "ann"), "C++ does not remember")
    if shutil.which("pkg-config") is not None:
        flags = printed("pkg-config", "--cflags", "--libs", "lockstep-docs").split()
        strict = ("-std=c99", "-Wall", "-Wextra", "-pedantic", "-Werror")
        printed("cc", *strict, source + "/remember.c", "-o", build + "/by-pkg-config", *flags)
        check('"runs" : 3' in printed(build + "/by-pkg-config", directory + "/documents"), "pkg-config")


def money_is_transferred(tools, directory):
    """examples/transfer: the installed client of the partitions."""
    build = directory + "/transfer"
    client, peer = free_ports(2)
    node = Node(tools.serve, "bank", directory, client, peer, "bank=http://127.0.0.1:%d" % peer, "transfer")
    at = ["--endpoints", node.client]
    node.start()
    try:
        tools.await_leader([node])
        for command in (["cmake", "-S", SOURCE + "/examples/transfer", "-B", build, "-G", "Ninja",
                         "-DCMAKE_PREFIX_PATH=" + directory + "/lockstep"],
                        ["cmake", "--build", build],
                        [tools.lockstep, "admin", "partitions", "create", "--split-at", "n", *at],
                        [tools.lockstep, "ranges", "put", "alice", "100", *at],
                        [build + "/transfer", "alice", "zoe", "70", node.client]):
            done = run(command, timeout=300)
            check(done.returncode == 0, "%s:\n%s\n%s" % (command, done.stdout[-3000:], done.stderr[-3000:]))
        check("not have enough" in run([build + "/transfer", "alice", "zoe", "70", node.client]).stderr, "an overdraft")
        check(run([tools.lockstep, "ranges", "scan", *at]).stdout == "alice\n30\nzoe\n70\n", "not exactly one transfer")
    finally:
        node.kill()


def with_tools(tools, directory):
    if shutil.which("cmake") is None or shutil.which("ninja") is None:
        print("skipped: no cmake or ninja here")
        raise SystemExit(SKIPPED)
    every_command_of_the_document_works(tools, directory)
    documents_are_remembered(directory)
    money_is_transferred(tools, directory)


with_tools.__name__ = every_command_of_the_document_works.__name__
main([with_tools])
