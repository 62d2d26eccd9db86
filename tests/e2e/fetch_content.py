#!/usr/bin/env python3
"""CMake's FetchContent takes Lockstep from a git URL, as docs/install.md says.

It fetches the last commit, not the working tree. CTest runs the first test; the second compiles the libraries, which takes minutes.
"""

import json
import os
import re
import sys

from support import SKIPPED, check, main, run

SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def printed(*command):
    done = run(command, timeout=3600)
    check(done.returncode == 0, "%s:\n%s\n%s" % (command, done.stdout[-3000:], done.stderr[-3000:]))
    return done.stdout


def configure(directory):
    """A project of the page's lines and the two examples, which call find_package. Returns its build directory."""
    if not os.path.exists(SOURCE + "/.git"):
        print("skipped: the source is no git repository")
        sys.exit(SKIPPED)
    with open(SOURCE + "/docs/install.md") as page:
        lines = re.search(r"```cmake\n(include\(FetchContent\).*?)```", page.read(), re.S).group(1)
    lines = lines.replace("URL", "file://" + SOURCE).replace("COMMIT", printed("git", "-C", SOURCE, "rev-parse", "HEAD").strip())
    with open(directory + "/CMakeLists.txt", "w") as project:
        project.write("cmake_minimum_required(VERSION 4.4)\nproject(user LANGUAGES C CXX)\n" + lines)
        project.writelines("add_subdirectory(%s/examples/%s %s)\n" % (SOURCE, name, name) for name in ("out-of-tree", "remember"))
    printed("cmake", "-S", directory, "-B", directory + "/build", "-G", "Ninja", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
    return directory + "/build"


def a_project_gets_the_targets_and_nothing_else(tools, directory):
    build = configure(directory)
    plan = printed("ninja", "-C", build, "-t", "commands", "all")
    for wanted in ("liblockstep_node.a", "interpose", "liblockstep-docs.so", "liblockstep_docs_blocking.a"):
        check(wanted in plan, wanted + " would not be built")
    for unwanted in ("liblockstep_cli.a", "lockstep-src/tests", "-Werror", "-fuse-ld"):
        check(unwanted not in plan, unwanted + " is forced on the project")
    with open(build + "/compile_commands.json") as file:
        raft = [entry["command"] for entry in json.load(file) if "lockstep_raft.dir" in entry["command"]]
    check(raft and all(" -O2 " in command for command in raft), "the libraries would not be optimised")


def the_examples_build_and_run(tools, directory):
    build = configure(directory)
    printed("cmake", "--build", build)
    check("PASSED" in printed(build + "/out-of-tree/tally_test"), "the simulated test")
    printed(build + "/remember/remember", directory + "/documents")
    check('"runs" : 2' in printed(build + "/remember/remember", directory + "/documents"), "it does not remember")


main([a_project_gets_the_targets_and_nothing_else, the_examples_build_and_run])
