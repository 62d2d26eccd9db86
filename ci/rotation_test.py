#!/usr/bin/env python3
"""Checks which tests ci/test.sh selects, with a ctest that only prints its arguments."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
WORDS = re.sub(r"#.*", "", (HERE / "long_tests.txt").read_text(encoding="utf-8")).split()
SLOTS = [word.strip("[]") for word in WORDS if word.startswith("[") and word != "[always]"]
LONG = {word for word in WORDS if not word.startswith("[")}


def selected(*options: str, slot: str = "") -> set[str]:
    with tempfile.TemporaryDirectory() as root:
        ci = Path(root, "ci")
        ci.mkdir()
        for name in ("test.sh", "rotation.sh", "long_tests.txt"):
            shutil.copy(HERE / name, ci)
        for name in ("ctest", "sanitize.sh", "install_long_tests.sh"):
            (ci / name).symlink_to("/bin/echo")
        printed = subprocess.run([ci / "test.sh", root, *options], capture_output=True, text=True, check=True,
                                 env=os.environ | {"PATH": f"{ci}:{os.environ['PATH']}", "LOCKSTEP_SLOT": slot}).stdout
    excluded = re.findall(r" -E (\S+)", printed)
    return {test for test in LONG | {"raft_test"} if not any(re.search(pattern, test) for pattern in excluded)}


class Rotation(unittest.TestCase):
    def test_the_slots_together_run_everything(self) -> None:
        runs = [selected("--ci", slot=slot) for slot in SLOTS]
        self.assertEqual(set.union(*runs), LONG | {"raft_test"})
        self.assertLessEqual({"raft_test", "e2e_released_programs"}, set.intersection(*runs))
        self.assertEqual(sum("e2e_scale_out" in run for run in runs), 1)
        self.assertIn(selected("--ci"), runs)

    def test_the_default_and_all(self) -> None:
        self.assertEqual(selected(), {"raft_test"})
        self.assertEqual(selected("--all"), LONG | {"raft_test"})

    def test_an_unknown_slot_is_refused(self) -> None:
        with self.assertRaises(subprocess.CalledProcessError):
            selected("--ci", slot="none")


if __name__ == "__main__":
    unittest.main()
