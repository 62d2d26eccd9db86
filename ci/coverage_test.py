#!/usr/bin/python3
"""The parts of ci/coverage, on a small program that the real clang compiles."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import numpy

from conditions import corpus, report
from conditions.excuses import read_excuses
from conditions.llvm_formats import Profile, Refusal, read_functions
from conditions.points import FALSE, SECOND_ROUND, TRUE, Point, Points
from conditions.simulator import ROOT, Run

PROGRAM = """#define CHECK(condition) ((condition) ? (void)0 : __builtin_abort())
#define RETURN_IF_NEGATIVE(value) do { if ((value) < 0) return -1; } while (false)
namespace mutant { bool Enabled(int id) { return id == 0; } }
template <typename T>
int Sign(T value) { return value < 0 ? -1 : 1; }
int Price(int items) {
  CHECK(items < 100 && items > -100);
  RETURN_IF_NEGATIVE(items);
  if (mutant::Enabled(7) && items > 1) {
    return 0;
  }
  if (items > 1 && items > 50) {
    items /= 2;
    if (items > 40) return 40;
  }
  for (int once = 0; once < 1; ++once) items += 1;
  switch (items) {
    case 1: return 1;
    case 9: return 9;
  }
  return items;
}
int main() {
  for (int items = 0; items < 3; ++items) Price(items);
  return Sign(-1) + Sign(1.0);
}
"""


class Measuring(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.root / "kv").mkdir()
        (self.root / "kv/price.cc").write_text(PROGRAM)
        self.call("clang++-22", f"--config={ROOT}/cmake/coverage.cfg", "-c", "kv/price.cc")
        self.call("clang++-22", "-fprofile-instr-generate", "price.o")
        self.call("./a.out")
        profile = Profile((self.root / "profile").read_bytes())
        points = Points(read_functions([str(self.root / "price.o")], str(self.root)), profile, str(self.root), re.compile("kv/"))
        self.counts = dict(zip(points.all, points.counts(profile)))

    def call(self, *words: str) -> str:
        return subprocess.check_output(words, cwd=self.root, env=os.environ | {"LLVM_PROFILE_FILE": "%cprofile"}, text=True)

    def test_the_list_has_what_never_happened_without_assertions_and_planted_bugs(self) -> None:
        self.assertEqual(list(report.listing([point for point, count in self.counts.items() if count == 0])), [
            "kv/price.cc:8: Price: never true: RETURN_IF_NEGATIVE(items);",
            "kv/price.cc:12: Price: never true: items > 50",
            "kv/price.cc:13-14: Price: never run: items /= 2;",
            "kv/price.cc:19: Price: never run: case 9: return 9;"])

    def test_counts_equal_those_of_llvm_cov(self) -> None:
        self.call("llvm-profdata-22", "merge", "profile", "-o", "merged")
        exported = json.loads(self.call("llvm-cov-22", "export", "a.out", "--instr-profile=merged"))
        theirs = {(line, column, kind): count for line, column, _, _, *counts in exported["data"][0]["files"][0]["branches"]
                  for kind, count in zip((TRUE, FALSE), counts)}
        ours = {(point.line, point.column, point.kind): count for point, count in self.counts.items()
                if point.kind in (TRUE, FALSE) and point.line >= 12}
        self.assertEqual(len(ours), 12)
        self.assertLessEqual(ours.items(), theirs.items())

    def test_a_unit_that_does_not_call_an_inline_function_does_not_hide_its_runs(self) -> None:
        (self.root / "kv/tax.h").write_text("inline void Tax(int& price) {\n  price += 1;\n}\n")
        (self.root / "kv/idle.cc").write_text('#include "tax.h"\nvoid Idle() {}\n')
        (self.root / "kv/busy.cc").write_text('#include "tax.h"\nvoid Busy(int price) { Tax(price); }\n')
        self.call("clang++-22", f"--config={ROOT}/cmake/coverage.cfg", "-c", "kv/idle.cc", "kv/busy.cc")
        for objects, runs in (["idle.o"], {}), (["idle.o", "busy.o"], {0: 1}):
            functions = read_functions([str(self.root / name) for name in objects], str(self.root))
            self.assertEqual([one.regions[0][0].runs for one in functions if one.path.endswith("tax.h")], [runs])

    def test_a_second_round_is_not_a_second_call(self) -> None:
        self.assertEqual({point.function: count > 0 for point, count in self.counts.items() if point.kind == SECOND_ROUND},
                         {"Price": False, "main": True})

    def test_a_change_has_the_lines_of_edited_and_new_files(self) -> None:
        self.call("git", "init", "-q")
        self.call("git", "add", "kv")
        tree = self.call("git", "write-tree").strip()
        (self.root / "kv/price.cc").write_text(PROGRAM.replace("> 50", "> 60").replace("    case 9: return 9;\n", ""))
        (self.root / "kv/tax.h").write_text("int Tax();\n")
        self.assertEqual(report.added_lines(self.root, tree), {("kv/price.cc", 12), ("kv/tax.h", 1)})
        self.assertRaisesRegex(Refusal, "--since nowhere", report.added_lines, self.root, "nowhere")

    def test_an_excuse_needs_a_reason_and_a_test_that_exists(self) -> None:
        path, excuse = self.root / "excuses.txt", "kv/* | Price | items > 50\n"
        path.write_text("# Nobody buys so many.\ntest: kv/price.cc main\n" + excuse)
        self.assertEqual({point.line for point in filter(read_excuses(path, self.root).places[0].covers, self.counts)}, {12})
        for head in ("# Why.\n", "test: kv/price.cc\n", "# Why.\ntest: kv/price.cc Gone\n", "# Why.\ntest: kv/price.cc\n\n"):
            path.write_text(head + excuse)
            self.assertRaisesRegex(Refusal, r"excuses\.txt:\d", read_excuses, path, self.root)

    def test_a_file_is_measured_unless_the_list_names_it(self) -> None:
        path, head = self.root / "excuses.txt", "# It reads real prices.\ntest: kv/price.cc\n"
        path.write_text(head + "unmeasured: kv/price.*\n")
        paths = ["kv/price.cc", "kv/price.h", "kv/price_list.cc", "server/new.cc", "net/socket.cc"]
        self.assertEqual(list(filter(read_excuses(path, self.root).scope().match, paths)), ["kv/price_list.cc", "server/new.cc"])
        for text in ("unmeasured: kv/price.*\n", head + "unmeasured: kv/price.* kv/gone.*\n"):
            path.write_text(text)
            self.assertRaisesRegex(Refusal, r"excuses\.txt:\d", read_excuses, path, self.root)

    def test_floors_only_rise_and_a_new_folder_must_reach_the_goal(self) -> None:
        path = self.root / "floors.txt"
        path.write_text("kv 90 50\n")
        report.raise_floors(path, {"kv": (80, 70.5)})
        self.assertEqual(report.shortfalls({"kv": (89, 69), "new": (96, 84)}, report.read_floors(path)), [
            "kv: 89.0 % of lines were reached, and the floor is 90 %", "new: 84.0 % of outcomes were reached, and the floor is 85 %"])


class Choosing(unittest.TestCase):
    def test_the_corpus_takes_the_cheapest_passing_run_for_each_outcome(self) -> None:
        def run(seed: int, seconds: float, reached: list[int], failure: str = "") -> Run:
            return Run(seed, 0, seconds, failure, "kv", frozenset(), numpy.packbits([reached, [0, 0, 0]], axis=1).tobytes())

        points = [Point("kv/a.cc", line, 1, 0, TRUE, "F", "x") for line in range(3)]
        runs = [run(1, 2, [1, 1, 0]), run(2, 1, [1, 1, 0]), run(3, 3, [0, 0, 1]), run(4, 9, [1, 1, 1]), run(5, 1, [1, 1, 1], "liveness")]
        self.assertEqual([one.seed for one in corpus.choose(runs, points, seconds_max=4)], [2, 3])

    def test_the_corpus_keeps_a_mark_beyond_its_time(self) -> None:
        bits = numpy.packbits([[1], [0]], axis=1).tobytes()
        runs = [Run(seed, 0, seed, "", "kv", frozenset(marks), bits) for seed, marks in ((1, "a"), (2, "a"), (9, "b"), (8, "b"))]
        points = [Point("kv/a.cc", 1, 1, 0, TRUE, "F", "x")]
        self.assertEqual([one.seed for one in corpus.choose(runs, points, seconds_max=1)], [1, 8])

    def test_the_corpus_grows_until_each_folder_has_its_floor(self) -> None:
        def run(seed: int, reached: list[int], failure: str = "") -> Run:
            return Run(seed, 0, seed, failure, "kv", frozenset(), numpy.packbits([reached, [0] * 4], axis=1).tobytes())

        points = [Point(path, line, 1, 0, TRUE, "F", "x") for path in ("kv/a.cc", "server/a.cc") for line in (1, 2)]
        runs = [run(1, [1, 0, 1, 0]), run(2, [1, 1, 1, 1], "liveness"), run(3, [0, 0, 0, 1]), run(5, [0, 1, 0, 0]), run(4, [0, 1, 0, 0])]
        floors: report.Levels = {"all": (0, 0), "kv": (0, 100), "server": (0, 50)}
        self.assertEqual([one.seed for one in corpus.with_floors(runs[:1], runs, points, floors)], [1, 4])
        self.assertEqual([one.seed for one in corpus.with_floors(runs[:1], runs[:3], points, floors)], [1])

    def test_the_projects_excuses_name_tests_that_exist(self) -> None:
        self.assertTrue(read_excuses(ROOT / "ci/coverage_excuses.txt", ROOT).places)


if __name__ == "__main__":
    unittest.main()
