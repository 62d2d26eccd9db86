"""The versions of system libraries that a binary needs."""

import re
import subprocess
from pathlib import Path

# What RHEL 9 and Amazon Linux 2023 have. Ubuntu 22.04 has more.
BASELINE = {"GLIBC": (2, 34), "GLIBCXX": (3, 4, 29), "CXXABI": (1, 3, 13), "GCC": (7, 0, 0), "ZLIB": (1, 2, 9)}
CONDITION_WAIT = "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE"


def readelf(option: str, binary: Path) -> str:
    return subprocess.run(["env", "LC_ALL=C", "readelf", "--wide", option, binary], capture_output=True, text=True, check=True).stdout


def needed_versions(binary: Path) -> dict[str, int]:
    """Maps a name such as GLIBC_2.34 to the file offset of its Elf64_Vernaux."""
    section = readelf("--version-info", binary).partition("Version needs section")[2]
    start = re.findall(r"Offset: (0x\w+)", section)
    return {name: int(start[0], 16) + int(at, 16) for at, name in re.findall(r"(0x\w+): +Name: (\S+)", section)}


def beyond_baseline(binary: Path) -> list[str]:
    def is_beyond(name: str) -> bool:
        library, _, version = name.partition("_")
        # A version without a number, such as GLIBC_ABI_DT_RELR, is a feature of a later loader.
        return library in BASELINE and (not version[0].isdigit() or tuple(map(int, version.split("."))) > BASELINE[library])

    return sorted(filter(is_beyond, needed_versions(binary)))


def accept_older_libstdcxx(binary: Path) -> None:
    """Binds condition_variable::wait to its first version, if nothing else needs the libstdc++ of gcc 12.

    The two versions differ only for a thread that pthread_cancel ends. Debian's RocksDB is already linked, so the file is edited.
    """
    versions = needed_versions(binary)
    if "GLIBCXX_3.4.11" not in versions or re.findall(r"(\w+)@GLIBCXX_3\.4\.30\b", readelf("--dyn-syms", binary)) != [CONDITION_WAIT]:
        return
    with binary.open("r+b") as file:
        for field in (0, 8):  # vna_hash and vna_name
            file.seek(versions["GLIBCXX_3.4.11"] + field)
            value = file.read(4)
            file.seek(versions["GLIBCXX_3.4.30"] + field)
            file.write(value)
