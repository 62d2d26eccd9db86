#!/usr/bin/env python3
"""C++ programs that were written against a released commit build with today's installed package."""

from pathlib import Path

from support import check, main, run

HERE = Path(__file__).resolve().parent

# 3847626 offered these, and no example uses them.
NAMES = """
#include "framework/replica/marks.h"
using namespace lockstep;
using namespace lockstep::replica;
Mark all[] = {kMarkTornTail, kMarkDamageRefused, kMarkRecoveryInterrupted, kMarkLogWaitsForSpace,
              kMarkScrubFoundLog, kMarkScrubFoundStore, kMarkPeerIsOlder};
#include "framework/store/rocks_transaction.h"
#include "sim/cluster/nemesis.h"
size_t Use(sim::Nemesis& nemesis, const raft::Message& message, const store::RocksReader& reader, bool& is_open) {
  nemesis.OnSent(message, true);
  return store::RocksTransaction(reader, "prefix", is_open).prefix().size();
}
"""

# 2e5853f0 offered all of this through one header.
SIMULATION = """
#include <lockstep/simulation.h>
void Configure(lockstep::replica::NodeOptions& node) { node.make_machine = nullptr; }
auto Run(lockstep::Simulation simulation) {
  simulation.Tune([](auto& options) { options.nodes = 5; }).Tune([](lockstep::sim::RunOptions& options) { options.clients = 1; });
  return lockstep::sim::RunSeed(1, simulation);
}
"""


def must(*command):
    done = run([str(word) for word in command], timeout=400)
    check(done.returncode == 0, "%s:\n%s\n%s" % (command, done.stdout[-3000:], done.stderr[-3000:]))


def install(tools, directory):
    prefix = Path(directory, "prefix")
    must("cmake", "--install", tools.build, "--prefix", prefix)
    return prefix


def rows(name):
    return [line.split() for line in (HERE.parents[1] / "compat" / name).read_text().splitlines() if not line.startswith("#")]


def released_headers_are_installed_and_new_internals_are_not(tools, directory):
    include = install(tools, directory) / "include"
    headers = ["%s/%s.h" % (folder, name) for folder, *names in rows("released_headers.txt") for name in names]
    headers += [old for old, _ in rows("moved_headers.txt")]
    compiler = ["c++", "-std=c++20", "-I", include, "-I", include / "lockstep"]
    source = Path(directory, "program.cc")
    source.write_text("".join('#include "%s"\n' % header for header in headers))
    must(*compiler, "-MM", source)
    for program in (NAMES, SIMULATION, "#include <lockstep/documents.h>"):
        source.write_text(program)
        must(*compiler, "-fsyntax-only", source)
    internal = "framework/node/backup/online_backup.h"
    check((HERE.parents[1] / internal).exists() and not (include / "lockstep" / internal).exists(), internal + " is installed")


def released_examples_build_unchanged(tools, directory):
    prefix = install(tools, directory)
    for commit, examples in (("3847626", ["out-of-tree"]), ("ff9ab335", ["out-of-tree", "remember", "transfer"]),
                             ("2e5853f0", ["out-of-tree", "counter", "job-queue"]), ("32f8073c", ["ledger"])):
        root = Path(directory, commit)
        root.mkdir()
        must("tar", "-C", root, "-xJf", HERE / "released_example" / (commit + ".tar.xz"))
        for example in examples:
            must("cmake", "-S", root / "examples" / example, "-B", root / example, "-G", "Ninja", "-DCMAKE_PREFIX_PATH=%s" % prefix)
            # The ledger's test compiles the same header as its two programs.
            must("cmake", "--build", root / example, "--parallel", 2, "--target", "ledger_test" if example == "ledger" else "all")
        if "out-of-tree" in examples:
            must(root / "out-of-tree/tally_test")
    must(Path(directory, "2e5853f0/job-queue/job_queue_test"))


main([released_headers_are_installed_and_new_internals_are_not, released_examples_build_unchanged])
