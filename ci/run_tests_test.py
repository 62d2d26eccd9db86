#!/usr/bin/env python3
"""run_tests_test.py BUILD: checks the test runner on a small project, and what it selects and derives in BUILD."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from runner.needs import Needs
from runner.rounds import rounds
from runner.selection import ROOT, left_out_of, quick_tests, read_tests, slots

BUILD = Path(sys.argv.pop(1)).absolute()
GIB = 1 << 30
PROJECT = {
    "CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
project(small C)
enable_testing()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY tests)
foreach(name unit server benchmark)
  add_executable(${name} main.c)
endforeach()
add_test(NAME unit COMMAND unit)
add_test(NAME served COMMAND python3 ${CMAKE_SOURCE_DIR}/served.py ${CMAKE_BINARY_DIR})
add_test(NAME skips COMMAND sh -c "echo skipped: no moon && exit 77")
set_tests_properties(served skips PROPERTIES LABELS e2e SKIP_RETURN_CODE 77)
add_test(NAME e2e_scale_out COMMAND no-such-program)
""",
    "main.c": "int main(void) { return 0; }",
    "served.py": "import starter\nprint('skipped: no root')",
    "starter.py": "import subprocess, sys\nsubprocess.run(sys.argv[1] + '/tests/server', check=True)",
}


class WithFiles(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.environment = os.environ | {"LOCKSTEP_SYSTEM_ROOT": folder.name, "LOCKSTEP_JOBS": "", "OMP_NUM_THREADS": "8"}  # for nproc
        self.write({"proc/meminfo": f"MemAvailable: {64 * GIB >> 10} kB"})

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text + "\n")


class Jobs(WithFiles):
    def jobs(self, files: dict[str, str]) -> int:
        self.write(files)
        return int(subprocess.check_output([ROOT / "ci/jobs.sh"], env=self.environment))

    def test_the_tightest_limit_counts(self) -> None:
        self.assertEqual(self.jobs({"proc/self/cgroup": "0::/a/b", "sys/fs/cgroup/a/b/memory.max": "max"}), 8)
        self.assertEqual(self.jobs({"sys/fs/cgroup/a/memory.max": str(6 * GIB), "sys/fs/cgroup/a/cpu.max": "max 100000"}), 4)
        self.assertEqual(self.jobs({"sys/fs/cgroup/cpu.max": "250000 100000"}), 3)
        self.assertEqual(self.jobs({"proc/meminfo": "MemAvailable: 1000 kB"}), 1)

    def test_cgroup_v1(self) -> None:
        limit = "sys/fs/cgroup/memory/memory.limit_in_bytes"
        self.assertEqual(self.jobs({"proc/self/cgroup": "4:memory:/docker/a", limit: "9223372036854771712"}), 8)
        self.assertEqual(self.jobs({limit: str(3 * GIB)}), 2)


class SmallProject(WithFiles):
    def setUp(self) -> None:
        super().setUp()
        self.write(PROJECT)
        subprocess.check_output(["cmake", "-S", self.root, "-B", self.root / "build", "-G", "Ninja"])

    def expect(self, options: str, code: int, pattern: str, slot: str = "address") -> set[str]:
        """Returns the programs that are built afterwards."""
        done = subprocess.run([ROOT / "ci/run_tests.py", self.root / "build", *options.split()], text=True, check=False,
                              env=self.environment | {"LOCKSTEP_SLOT": slot}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertRegex(done.stdout, pattern)
        return {path.name for path in self.root.glob("build/tests/*")}

    def test_it_builds_what_the_tests_need_and_says_why_it_skipped(self) -> None:
        self.assertEqual(self.expect("-R skips", 0, "skipped skips: no moon"), set())
        self.assertEqual(self.expect("-R served", 0, "skipped a part of served: no root\n1 passed"), {"server"})
        self.assertEqual(self.expect("--ci", 0, "\n2 passed, 0 failed, 1 skipped$"), {"server", "unit", "benchmark"})

    def test_nothing_fails_silently(self) -> None:
        self.expect("", 1, "quick_tests.txt names tests")
        self.expect("-R nothing", 1, "no test matches")
        self.expect("--ci", 2, "is unknown", slot="none")
        self.expect("--ci", 1, "FAILED e2e_scale_out", slot="operations")
        self.write({"CMakeLists.txt": PROJECT["CMakeLists.txt"] + "target_link_libraries(unit absent)"})
        self.expect("--ci", 1, "1 NOT RUN.*\n1 passed, 1 failed, 1 skipped\nThe build FAILED")

    def test_a_time_limit_names_what_it_skips_and_runs_the_slot_if_that_fits(self) -> None:
        self.environment["LOCKSTEP_MINUTES"] = "soon"
        self.expect("--ci", 1, "not a whole number")
        self.environment["LOCKSTEP_MINUTES"] = "0"
        self.expect("--ci", 0, "SKIPPED 4 .*\n  e2e_scale_out served skips unit\n0 passed, 0 failed, 4 skipped", "operations")
        self.environment["LOCKSTEP_MINUTES"] = "24"
        self.expect("--ci", 1, "FAILED e2e_scale_out.*\n  Unable to find", "operations")
        self.environment["LOCKSTEP_MINUTES"] = "20"
        self.assertIn("benchmark", self.expect("--ci", 0, "\n2 passed, 0 failed, 1 skipped$", slot="faults"))


class Rounds(unittest.TestCase):
    def sizes(self, *minutes_left: int) -> list[int]:
        clock = iter(minutes_left)
        taken = list(rounds(set(map(str, range(203))), {"0"}, {"0", "1"}, {"2", "of another build"}, lambda: 60 * next(clock)))
        self.assertEqual(taken[0], {"0"})
        self.assertEqual(taken[1], {"1", "2"} if minutes_left[0] >= 23 else {"1"})
        self.assertEqual(sum(map(len, taken)), len(set.union(*taken)), "no test runs twice")
        return [len(names) for names in taken]

    def test_the_time_left_decides_how_many_other_tests_run(self) -> None:
        self.assertEqual(self.sizes(31, 30, 25, 20, 8, 1), [1, 2, 50, 50, 50, 48, 2])
        self.assertEqual(self.sizes(25, 5, 1), [1, 2, 30])
        self.assertEqual(self.sizes(23, -10), [1, 2])

    def test_a_slow_host_leaves_out_the_slot(self) -> None:
        self.assertEqual(self.sizes(22, 5, 1), [1, 1, 30])
        self.assertEqual(self.sizes(-20, -30), [1, 1])


class ThisProject(unittest.TestCase):
    def test_the_slots_together_run_everything_and_each_runs_the_default(self) -> None:
        tests = set(read_tests(BUILD))
        runs = [tests - left_out_of(slot) for slot in slots() if slot != "always"]
        self.assertEqual(set.union(*runs), tests)
        self.assertLessEqual(quick_tests() | {"e2e_released_programs"}, set.intersection(*runs))
        self.assertEqual(sum("e2e_scale_out" in run for run in runs), 1)

    def test_every_program_of_the_tests_is_found_to_be_needed(self) -> None:
        needs = Needs(BUILD)
        unused = needs.programs.difference(*map(needs.of, read_tests(BUILD).values()))
        self.assertEqual([path for path in unused if path.startswith(("tests/", "fuzz/"))], [], "name them as ci/runner/needs.py says")


if __name__ == "__main__":
    unittest.main()
