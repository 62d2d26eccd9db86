"""Builds a native module, and copies it into a package together with the shared libraries that it needs."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator

from symbol_versions import accept_older_libstdcxx

ROOT = Path(__file__).resolve().parent.parent
# Every system that runs Python or Node has these, except that Python does not need libstdc++.
SYSTEM_LIBRARY = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|gcc_s|z|stdc\+\+))\.so")
REQUIREMENTS = "Building Lockstep needs Debian 12 or 13 and the packages in ci/packages.txt; `./dev install` in a clone installs them."


def run(*command: str | Path) -> str:
    """Returns the command's output. Ends the program if the command fails."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        sys.exit(f"{command[0]} is not installed. {REQUIREMENTS}")
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}\nFailed: {' '.join(map(str, command))}\n{REQUIREMENTS}")
    return done.stdout


def project_version() -> str:
    return str(re.findall(r"project\(lockstep VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text(encoding="utf-8"))[0])


@contextlib.contextmanager
def build_directory(*cmake_options: str) -> Iterator[Path]:
    """The directory that LOCKSTEP_BUILD_DIR names, or else a temporary one that is configured."""
    if existing := os.environ.get("LOCKSTEP_BUILD_DIR"):
        if not Path(existing, "CMakeCache.txt").exists():
            sys.exit(f"LOCKSTEP_BUILD_DIR={existing} is not a build directory. Give an absolute path, or unset it to build from source.")
        yield Path(existing)
        return
    with tempfile.TemporaryDirectory(prefix="build-", dir=ROOT) as build:
        # Each install clones to another path. With these settings the second one finds the first one's objects.
        os.environ.update(CCACHE_BASEDIR=str(ROOT), CCACHE_NOHASHDIR="1")
        run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DLOCKSTEP_DEVELOPER=OFF", "-DLOCKSTEP_UNITY=ON", *cmake_options)
        yield Path(build)


def native_module(build: Path, target: str, name: str) -> Path:
    """Builds the module only if it is missing, because tests make several packages from one directory at a time."""
    module = build / "bindings" / name
    if not module.exists():
        run("cmake", "--build", build, "--target", target, "-j", os.environ.get("LOCKSTEP_JOBS") or str(len(os.sched_getaffinity(0))))
    return module


def needed_libraries(module: Path) -> dict[str, Path]:
    """Direct and indirect dependencies, by soname."""
    listing = run("ldd", module)
    if "not found" in listing:
        sys.exit(f"{module} needs libraries that are missing:\n{listing}{REQUIREMENTS}")
    return {name: Path(path).resolve() for name, path in re.findall(r"^\s*(\S+) => (.+) \(0x", listing, re.M)}


def bundle(module: Path, package: Path, spare: tuple[str, ...] = ()) -> None:
    """Writes the module, lib/ and licenses/ into `package`. `spare`: system libraries to put into spare/, for systems without them."""
    needed = needed_libraries(module)
    # Private sonames keep other extensions of the process from getting our copies, and us from getting theirs.
    private = {name: name.replace(".so", "-lockstep.so", 1) for name in needed if not SYSTEM_LIBRARY.match(name)}
    (package / "lib").mkdir(parents=True)
    copy_relinked(module, package / module.name, "$ORIGIN/lib", private)
    for name, private_name in private.items():
        copy_relinked(needed[name], package / "lib" / private_name, "$ORIGIN", private)
    for name in spare:
        (package / "spare").mkdir(exist_ok=True)
        run("strip", "--strip-unneeded", "-o", package / "spare" / name, needed[name])
    copy_licenses([needed[name] for name in private if not name.startswith("liblockstep")], package / "licenses")


def copy_relinked(source: Path, target: Path, search_path: str, private: dict[str, str]) -> None:
    run("strip", "--strip-unneeded", "-o", target, source)
    accept_older_libstdcxx(target)
    run("patchelf", "--set-rpath", search_path, target)
    run("patchelf", "--set-soname", target.name, target)
    run("patchelf", *(word for old, new in private.items() for word in ("--replace-needed", old, new)), target)


def copy_licenses(libraries: list[Path], folder: Path) -> None:
    """Copies the copyright files of the Debian packages whose code is carried, and the licence texts that they refer to."""
    boost = "/usr/include/boost/version.hpp"  # its package has the version in its name
    owners = run("dpkg-query", "--search", boost, *(f"*/{library.parent.name}/{library.name}" for library in libraries))
    linked_in = ["libbson-dev", "libssl-dev", "libxxhash-dev", "libhnswlib-dev", "libstemmer-dev", "libutf8proc-dev", "libstdc++6"]
    folder.mkdir()
    shutil.copy(ROOT / "LICENSE", folder / "lockstep.txt")
    for package in {line.split(":")[0] for line in owners.splitlines()}.union(linked_in):
        text = Path("/usr/share/doc", package, "copyright").read_text(encoding="utf-8")
        (folder / f"{package}.txt").write_text(text, encoding="utf-8")
        for common in map(Path, set(re.findall(r"/usr/share/common-licenses/[\w.-]*\w", text))):
            if common.exists():
                shutil.copy(common, folder / f"{common.name}.txt")
