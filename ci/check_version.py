#!/usr/bin/env python3
"""ci/check_version.py [BUILD]: every copy of the version number must equal the one in CMakeLists.txt.

With BUILD, it also asks the program, its MCP server and the CMake package.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parent.parent
IMAGE_TAG = r"\blockstep[:-](\d+\.\d+\.\d+)"
# The files that cannot take the version from the build.
COPIES = [
    ("package.json", r'"version": "(.+?)"'),
    ("CHANGELOG.md", r"(?s)\A.*?\n## (\d\S+)"),
    ("Dockerfile", r"image\.version=(\S+)"),
    ("Dockerfile", IMAGE_TAG),
    ("packaging/helm/lockstep/Chart.yaml", r"\n(?:version|appVersion): (\S+)"),
    ("docs/install.md", IMAGE_TAG),
    ("docs/operations/kubernetes.md", r"(?:lockstep-chart-|name: lockstep, version: )(\d+\.\d+\.\d+)"),
    ("docs/operations/upgrade.md", r"\| (\S+), this release"),
]


def output(*command: str | Path, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def copies() -> Iterator[tuple[str, str]]:
    for files, pattern in COPIES:
        for path in sorted(ROOT.glob(files)) or [ROOT / files]:
            for version in re.findall(pattern, path.read_text(encoding="utf-8")) or ["no version"]:
                yield str(path.relative_to(ROOT)), version


def built(build: Path, releases: list[str]) -> Iterator[tuple[str, str]]:
    lockstep = build / "bin/lockstep"
    yield "lockstep version", output(lockstep, "version").split()[1]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        request = {"jsonrpc": "2.0", "id": 1, "method": "initialize",
                   "params": {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "check", "version": "1"}}}
        response = output(lockstep, "docs", "mcp", folder / "store", stdin=json.dumps(request) + "\n")
        yield "the MCP server", json.loads(response)["result"]["serverInfo"]["version"]
        (folder / "lockstep-config.cmake").touch()
        (folder / "lockstep-config-version.cmake").symlink_to(build / "lockstep-config-version.cmake")
        for release in releases:
            (folder / "find.cmake").write_text(f'find_package(lockstep {release} QUIET CONFIG PATHS "{folder}" NO_DEFAULT_PATH)\n'
                                               'message(STATUS "${lockstep_VERSION}")')
            yield f"find_package({release})", output("cmake", "-P", folder / "find.cmake").strip("- \n") or "no match"


def main() -> int:
    wanted = re.findall(r"project\(lockstep VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text(encoding="utf-8"))[0]
    found = list(copies())
    if len(sys.argv) > 1:
        releases = re.findall(r"^## (\d+\.\d+)", (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"), re.M)
        found += built(Path(sys.argv[1]).resolve(), releases)
    wrong = [f"{place} has {version}, but CMakeLists.txt has {wanted}" for place, version in found if version != wanted]
    print("\n".join(wrong) or f"version {wanted} in {len(found)} places")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
