#!/usr/bin/env python3
"""Runs `./dev install` on made-up systems, whose apt and dpkg are scripts that install nothing."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

DEV = Path(__file__).resolve().parent.parent / "dev"
REAL_TOOLS = "awk bash cat dirname dpkg c++ cmake env node npm nproc realpath sed sort touch tr uname".split()
# Packages are unknown until the lists are updated, as on a new system.
APT_CACHE = """[ -e "$HOME/updated" ] || exit 0
shift
for name; do
  case $name in %s *) version=99 ;; esac
  printf '%%s:\\n  Candidate: %%s\\n' "$name" "$version"
done"""
APT_GET = 'case "$*" in *" update "*) touch "$HOME/updated" ;; *) echo "$*" >"$HOME/installed" ;; esac'
NO_BOOST_1_81 = "*1.81*) continue ;;"


def install(*options: str, offers: str = "", apt_get: str = APT_GET, command: str = "install", dev: Path = DEV,
            tools: dict[str, str] | None = None) -> tuple[list[str], str]:
    """Returns the arguments of `apt-get install`, and the error if `./dev` failed. `offers` holds branches for APT_CACHE."""
    with tempfile.TemporaryDirectory() as home:
        for name in set(REAL_TOOLS).difference(tools or {}):
            Path(home, name).symlink_to(str(shutil.which(name)))
        scripts = {"apt-get": apt_get, "apt-cache": APT_CACHE % offers, "dpkg-query": "exit 1", "id": "echo 0", **(tools or {})}
        for name, script in scripts.items():
            if script:
                Path(home, name).write_text("#!/bin/sh\n" + script)
                Path(home, name).chmod(0o755)
        done = subprocess.run([dev, command, *options], env={"PATH": home, "HOME": home, "LOCKSTEP_BUILD_DIR": home + "/build"},
                              capture_output=True, text=True)
        installed = Path(home, "installed")
        return installed.read_text().split() if installed.exists() else [], done.stderr if done.returncode else ""


class InstallTest(unittest.TestCase):
    def assert_refused(self, result: tuple[list[str], str], reason: str) -> None:
        self.assertEqual(result[0], [])
        self.assertRegex(result[1], reason)

    def test_debian_12_gets_the_whole_list(self) -> None:
        listed = {line for line in (DEV.parent / "ci/packages.txt").read_text().splitlines() if line[:1].isalnum()}
        self.assertLessEqual(listed, set(install()[0]))

    def test_up_takes_the_default_boost_and_no_linters(self) -> None:
        installed, error = install("--up", offers=NO_BOOST_1_81 + "clang*) continue ;;")
        self.assertEqual(error, "")
        self.assertLessEqual({"libc6-dev", "libboost-json-dev", "librocksdb-dev", "tzdata-legacy"}, set(installed))
        self.assertNotIn("mypy", installed)

    def test_a_build_goes_on_without_linters(self) -> None:
        installed, error = install(command="build", offers="clang*) continue ;;")
        self.assertIn("libc6-dev", installed)
        self.assertRegex(error, "leaving out tests.*\n.*configuring")

    def test_old_and_absent_packages_are_named(self) -> None:
        self.assert_refused(install("--up", offers="librocksdb-dev) version=4:6.11 ;; libhnswlib-dev) version='(none)' ;;"),
                            r"libhnswlib-dev, librocksdb-dev 7.8 or later \(it has 6.11\)")

    def test_an_old_toolchain_without_micromamba_is_named(self) -> None:
        for tool, version, needed in (("c++", "12", "gcc 16"), ("cmake", "cmake version 4.3.9", "cmake 4.4"), ("node", "v9.1", "node 26")):
            self.assertRegex(install("--up", tools={tool: "echo " + version})[1], f"needs {needed} or later.*install micromamba")

    def test_a_failed_update_is_not_blamed_on_the_system(self) -> None:
        self.assert_refused(install("--up", apt_get="exit 100"), "Check the network")

    def test_a_system_without_apt_is_sent_to_the_manual(self) -> None:
        self.assert_refused(install(apt_get=""), "has no apt-get.\n.*docs/platforms.md")

    def test_an_unknown_option_is_refused(self) -> None:
        self.assert_refused(install("--upp"), "unknown option")
        self.assert_refused(install("raft_test", command="test"), "-R raft_test")

    def test_a_path_with_a_space_is_refused(self) -> None:
        with tempfile.TemporaryDirectory(prefix="a b") as folder:
            Path(folder, "lockstep").symlink_to(DEV.parent)
            self.assert_refused(install(command="up", dev=Path(folder, "lockstep/dev")), "has a space")


if __name__ == "__main__":
    unittest.main()
