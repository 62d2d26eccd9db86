#!/usr/bin/env python3
"""ci/mutate on a project that is not ours: a few lines with known holes in their tests."""

import json
import os
import shutil

from support import check, main, run

MUTATE = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))), "ci", "mutate")

FILES = {
    "CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
project(purse CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
find_package(GTest REQUIRED)
add_library(purse STATIC purse.cc)
add_executable(purse_test purse_test.cc)
target_link_libraries(purse_test purse GTest::gtest GTest::gtest_main)
add_executable(spend spend.cc)
target_link_libraries(spend purse)
""",
    "purse.h": """#pragma once
int Withdraw(int& balance, int amount);
int Rounds(int count);
struct Books {
  int pending = 0;
  int committed = 0;
};
void Move(Books& books, int amount);
inline bool IsRich(int balance) { return balance >= 1000; }  // größer
""",
    "purse.cc": """#include "purse.h"
#include <algorithm>
#include <array>
int Withdraw(int& balance, int amount) {
  if (amount < 0 || amount > balance) return 0;
  balance -= amount;
  return std::min(amount, 100);
}
int Rounds(int count) {
  const int three = 2 + 1;
  std::array<int, 2 + 1> unused{};
  int rounds = unused[0] * three;
  while (count != 0) {
    --count;
    rounds += 1;
  }
  return rounds;
}
void Move(Books& books, int amount) {
  books.pending -= amount;
  books.pending += amount;
}
""",
    "purse_test.cc": """#include <gtest/gtest.h>
#include "purse.h"
TEST(Purse, Withdraws) {
  int balance = 10;
  EXPECT_EQ(Withdraw(balance, 11), 0);
  EXPECT_EQ(Withdraw(balance, 4), 4);
  EXPECT_EQ(balance, 6);
  EXPECT_EQ(Rounds(2), 2);
}
TEST(Purse, MovesInOneCommit) {
  Books books;
  Move(books, 5);
  EXPECT_EQ(books.pending, 0);
  EXPECT_EQ(books.committed, 0);
}
TEST(Purse, IsRichFromAThousandOn) { EXPECT_TRUE(IsRich(1000)); }
""",
    "spend.cc": """#include <cstdlib>
#include "purse.h"
int main(int count, char** words) {
  int balance = 3;
  const int amount = std::atoi(words[count - 1]);
  return Withdraw(balance, amount) == (amount <= 3 ? amount : 0) ? 0 : 1;
}
""",
    "mutate.toml": """equivalent = "equivalent.txt"
[parts.purse]
sources = ["purse.cc", "purse.h"]
tests = ["purse_test"]
seeds = ["spend {seed}"]
[[splits]]
source = "purse.cc"
function = "Move"
before = '[+]='
commit = "{ books.committed = books.pending; }"
""",
    "mixes.toml": """command = "spend {seed}"
[mixes]
any = [""]
exact = ["3"]
""",
    "equivalent.txt": "# Taking nothing returns 0 either way.\npurse.cc | Withdraw | boundary | amount < 0\n",
}


def write(directory, name, text, encoding="utf-8"):
    with open(os.path.join(directory, name), "w", encoding=encoding, newline="") as file:
        file.write(text)


def mutate(directory, *words):
    return run([MUTATE, os.path.join(directory, "build"), "--plan", os.path.join(directory, "mutate.toml"), "--seeds", "5", *words],
               timeout=300)


def verdicts(directory):
    with open(os.path.join(directory, "build", "mutate", "purse", "verdicts.jsonl"), encoding="utf-8") as file:
        return [json.loads(line) for line in file if line.strip()]


def holes_in_tests_are_named(tools, directory):
    for name, text in FILES.items():
        write(directory, name, text)
    done = mutate(directory)
    check(done.returncode == 2 and "CMAKE_EXPORT_COMPILE_COMMANDS" in done.stderr, done.stderr)
    done = run(["cmake", "-S", directory, "-B", directory + "/build", "-G", "Ninja", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON"], timeout=300)
    check(done.returncode == 0, done.stderr)

    done = mutate(directory)
    check(done.returncode == 0, done.stderr)
    known = {verdict["name"]: verdict for verdict in verdicts(directory)}
    check(known["purse.cc | Withdraw | stale | balance -= amount;"]["found_by"] == "purse_test Purse.Withdraws", known)
    check(known["purse.h | IsRich | boundary | balance >= 1000"]["found_by"] == "purse_test Purse.IsRichFromAThousandOn", known)
    check(known["purse.cc | Withdraw | boundary | amount > balance"]["seed"] == 3, known)
    check(known["purse.cc | Move | split | books.pending += amount;"]["found_by"] == "purse_test Purse.MovesInOneCommit", known)
    check(known["purse.cc | Rounds | stale | --count;"]["how"] == "does not end", known)
    with open(os.path.join(directory, "build", "mutate", "survivors.txt"), encoding="utf-8") as file:
        missed = [line.split(": ", 2)[2].strip() for line in file]
    check(missed == ["purse.cc | Withdraw | omitted | amount < 0", "purse.cc | Rounds | off-by-one | 2 + 1"], missed)
    check("miss 2 bugs" in done.stdout and "1 more do not compile" in done.stderr, done.stdout + done.stderr)
    for name, text in FILES.items():
        with open(os.path.join(directory, name), encoding="utf-8") as file:
            check(file.read() == text, name + " was changed")

    # A second run repeats nothing, also with files as an editor on Windows saves them.
    before = verdicts(directory)
    write(directory, "mutate.toml", FILES["mutate.toml"].replace("\n", "\r\n"), "utf-8-sig")
    write(directory, "equivalent.txt", FILES["equivalent.txt"].replace("\n", "\r\n"), "utf-16")
    again = mutate(directory, "--require", "100")
    check(again.returncode == 1 and again.stdout == done.stdout and verdicts(directory) == before, again.stdout + again.stderr)
    samples_are_disjoint(directory)
    mixes_are_ranked(directory)
    check(verdicts(directory) == before, "a comparison changed verdicts")
    report_needs_no_build(directory, done.stdout)
    bad_input_is_named(directory)


def samples_are_disjoint(directory):
    """No seed fits into the time, so every bug of a sample is listed as a survivor."""
    output = os.path.join(directory, "samples")
    names = set()
    for skip in ("0", "2"):
        done = mutate(directory, "--output", output, "--no-tests", "--only", "stale", "--sample", "2", "--skip", skip,
                      "--count-all-seeds", "--seconds-each", "0")
        check(done.returncode == 0 and " 0 seeds fit" in done.stderr, done.stderr)
        with open(os.path.join(output, "survivors.txt"), encoding="utf-8") as file:
            sample = set(file)
        check(sample and not sample & names, sample)
        names |= sample


def mixes_are_ranked(directory):
    words = ["--compare", os.path.join(directory, "mixes.toml"), "--only", "boundary | amount > balance", "--seconds-each", "0.2"]
    done = mutate(directory, *words)
    rows = [line.split(" | ")[:3] for line in done.stdout.splitlines()[2:4]]
    check(done.returncode == 0 and rows == [["| exact", "1", "1"], ["| any", "0", "0"]], done.stdout + done.stderr)
    done = mutate(directory, *words, "--mix", "other")
    check(done.returncode == 2 and "has no mix 'other'" in done.stderr, done.stderr)

    # Seeds that fail by themselves find nothing.
    write(directory, "spend.cc", FILES["spend.cc"].replace("  return", "  if (amount > 5) return 1;\n  return"))
    done = mutate(directory, *words, "--mix", "any")
    check(done.returncode == 1 and "| any | 0 |" in done.stdout and "was not counted" in done.stderr, done.stdout + done.stderr)
    write(directory, "spend.cc", FILES["spend.cc"])


def report_needs_no_build(directory, table):
    """Nor the sources as they were."""
    output = os.path.join(directory, "copied", "mutate")
    words = [MUTATE, os.path.dirname(output), "--plan", os.path.join(directory, "mutate.toml"), "--report"]
    done = run(words, timeout=60)
    check(done.returncode == 2 and "holds no campaign" in done.stderr, done.stderr)
    shutil.copytree(os.path.join(directory, "build", "mutate"), output, ignore=shutil.ignore_patterns("programs"))
    write(directory, "purse.cc", "")
    done = run(words, timeout=60)
    check(done.returncode == 0 and done.stdout.replace("/copied/", "/build/") == table, done.stdout + done.stderr)

    os.remove(os.path.join(output, "purse", "bugs.json"))
    done = run(words, timeout=60)
    check(done.returncode == 2 and "without --report" in done.stderr, done.stdout + done.stderr)
    write(directory, "purse.cc", FILES["purse.cc"])


def bad_input_is_named(directory):
    for name, text, code, words in (
            ("equivalent.txt", "purse.cc | Withdraw | never | *\n", 2, "equivalent.txt:1: say why"),
            ("equivalent.txt", "# why\npurse.cc | Gone | never | *\n", 1, "equivalent.txt:2: no such bug"),
            ("mutate.toml", FILES["mutate.toml"].replace("tests =", "test ="), 2, "unknown key 'test'"),
            ("mutate.toml", FILES["mutate.toml"].replace("purse.cc", "gone.cc"), 2, "there is no"),
            ("mutate.toml", FILES["mutate.toml"].replace(" {seed}", ""), 2, "must contain {seed}"),
            ("mutate.toml", FILES["mutate.toml"].replace("commit =", "code ="), 2, "each is a table [[splits]]"),
            ("mutate.toml", FILES["mutate.toml"].replace('"Move"', '"Gone"'), 2, "no statement of Gone matches"),
            ("mutate.toml", FILES["mutate.toml"].replace(".committed", ".gone"), 2, "a split does not compile"),
            ("spend.cc", "int main() { return 1; }\n", 2, "spend 1 fails without a bug")):
        write(directory, name, text)
        done = mutate(directory)
        check(done.returncode == code and words in done.stderr, "%s: %d %s" % (words, done.returncode, done.stderr))
        write(directory, name, FILES[name])


if __name__ == "__main__":
    main([holes_in_tests_are_named])
