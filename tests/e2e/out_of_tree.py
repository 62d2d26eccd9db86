#!/usr/bin/env python3
"""docs/state-machines.md, every command of it: install, build elsewhere, simulate, run for real."""

import os
import re
import shutil

from guide_steps import SOURCE, run_guide
from ports import free_ports
from support import SKIPPED, Node, check, main, run


def every_command_of_the_document_works(tools, directory):
    output = run_guide("state-machines.md", tools, directory)
    check("100% tests passed" in output, output)
    a_failure_is_shown(os.path.join(directory, "tally"), output)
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


def the_key_cache_links(directory):
    source = directory + "/cache"
    os.mkdir(source)
    shutil.copy(SOURCE + "/tests/e2e/key_cache_main.cc", source)
    with open(source + "/CMakeLists.txt", "w") as file:
        file.write("cmake_minimum_required(VERSION 4.4)\nproject(cache C CXX)\nfind_package(lockstep REQUIRED)\n"
                   "add_executable(cache key_cache_main.cc)\ntarget_link_libraries(cache lockstep::key_cache)\n")
    for words in (["-S", source, "-B", source + "/build", "-G", "Ninja", "-DCMAKE_PREFIX_PATH=" + directory + "/lockstep"],
                  ["--build", source + "/build"]):
        done = run(["cmake", *words], timeout=300)
        check(done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:])
    check("has no endpoints" in run([source + "/build/cache"], stdin="sync\n").stdout, "the installed cache does not run")


def with_tools(tools, directory):
    if shutil.which("cmake") is None or shutil.which("ninja") is None:
        print("skipped: no cmake or ninja here")
        raise SystemExit(SKIPPED)
    every_command_of_the_document_works(tools, directory)
    documents_are_remembered(directory)
    money_is_transferred(tools, directory)
    the_key_cache_links(directory)


with_tools.__name__ = every_command_of_the_document_works.__name__
main([with_tools])
