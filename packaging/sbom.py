#!/usr/bin/env python3
"""Prints the CycloneDX 1.6 bill of materials of one package, from a finished Ninja build on a system with dpkg.

The linker names the archives that it takes code from, the compiler's dependency records name the headers, and ldd the shared libraries.
"""

import argparse
import functools
import json
import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterable, Iterator, NamedTuple
from urllib.parse import quote

DOCS_LIBRARY = "lib/liblockstep-docs.so"
FILES = {
    "lockstep": ["bin/lockstep"],
    "image": ["bin/lockstep"],
    "lockstep-sim": ["bin/lockstep-sim"],
    "liblockstep-docs1": [DOCS_LIBRARY],
    "wheel": ["bindings/_native.abi3.so", "bindings/lockstep-docs-mcp", DOCS_LIBRARY],
    "npm": ["bindings/lockstep_docs.node", "bindings/lockstep-docs-mcp", DOCS_LIBRARY],
}
# Declarations only. A scanner would report every fault of the kernel or of an interpreter for them.
INTERFACE_HEADERS = re.compile(r"/include/([\w-]+/)?(linux|asm|asm-generic|node|python3[\d.]*)/")


class Component(NamedTuple):
    name: str
    version: str
    purl: str
    linkage: str
    license: str | None
    license_file: Path

    def as_json(self) -> dict[str, Any]:
        return {"type": "library", "bom-ref": self.purl, "name": self.name, "version": self.version, "purl": self.purl,
                "licenses": [{"license": {"name": self.license}}] if self.license else [],
                "properties": [{"name": "lockstep:linkage", "value": self.linkage}]}


def output(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def linked_archives(target: str) -> list[str]:
    """Links the target again, to a temporary file."""
    command = output("ninja", "-t", "commands", "-s", target)
    with tempfile.TemporaryDirectory() as folder:
        traced = command.replace(f" -o {target} ", f" -s -Wl,--trace -o {shlex.quote(folder)}/linked ")
        if traced == command:
            sys.exit(f"sbom.py: cannot find the link command of {target}")
        return re.findall(r"^\(?(/[^()\n]+\.a)\b", output("sh", "-c", "exec 2>&1; " + traced), re.M)


def included_headers(target: str) -> list[str]:
    objects = [name for name in output("ninja", "-t", "inputs", target).splitlines() if name.endswith((".o", ".gch"))]
    headers = set(re.findall(r"^ +(/.+)", output("ninja", "-t", "deps", *objects), re.M))
    return [header for header in headers if not INTERFACE_HEADERS.search(header)]


def shared_libraries(target: str) -> list[str]:
    return re.findall(r"=> (/.+) \(0x", output("ldd", target))


def cmake_setting(name: str) -> str:
    return str(re.findall(rf"^{name}:\w+=(.*)", Path("CMakeCache.txt").read_text(encoding="utf-8"), re.M)[0])


@functools.cache
def gcc_prefix() -> Path | None:
    """The folder that gcc is installed in, unless it is the system's."""
    libgcc = Path(output(cmake_setting("CMAKE_CXX_COMPILER"), "-print-libgcc-file-name").strip()).resolve()
    prefix = libgcc.parents[4]  # of lib/gcc/TARGET/VERSION/libgcc.a
    return None if prefix == Path("/usr") else prefix


def is_of_own_gcc(path: str) -> bool:
    prefix = gcc_prefix()
    return prefix is not None and Path(path).resolve().is_relative_to(prefix)


def gcc_component(linkage: str) -> Component:
    """libstdc++ and libgcc. Their licence is the same in every version, so Debian's copy of it serves."""
    version = output(cmake_setting("CMAKE_CXX_COMPILER"), "-dumpfullversion").strip()
    return Component("gcc", version, f"pkg:generic/gcc@{version}", linkage, "GPL-3.0-or-later WITH GCC-exception-3.1",
                     Path("/usr/share/doc/libstdc++6/copyright"))


def owners(paths: Iterable[str]) -> set[str]:
    """The Debian packages of those files that are not Lockstep's own."""
    own = tuple(os.path.realpath(folder) + "/" for folder in (".", cmake_setting("CMAKE_HOME_DIRECTORY")))
    files = {path for path in (os.path.realpath(one) for one in set(paths)) if not path.startswith(own)}
    # dpkg may know a file in /usr/lib by its name in /lib.
    search = subprocess.run(["dpkg-query", "--search", *files, *(path[4:] for path in files if path.startswith("/usr/lib"))],
                            capture_output=True, text=True, check=False)
    found = {os.path.realpath(path): package for package, path in re.findall(r"^([^\s,]+)(?:, \S+)*: (/.+)", search.stdout, re.M)}
    if unknown := files - found.keys():
        sys.exit(f"sbom.py: {min(unknown)} belongs to no Debian package: build with the system's libraries")
    return set(found.values())


def debian_component(package: str, linkage: str) -> Component:
    fields = "${Package} ${Version} ${Architecture} ${source:Package}"
    name, version, architecture, source = output("dpkg-query", "--show", "--showformat", fields, package).split()
    system = platform.freedesktop_os_release()
    distro = f"{system['ID']}-{system.get('VERSION_ID', 'unstable')}"
    purl = f"pkg:deb/{system['ID']}/{quote(name)}@{quote(version, ':')}?arch={architecture}&distro={distro}&upstream={quote(source)}"
    notice = Path("/usr/share/doc", name, "copyright")
    main_license = re.search(r"^Files:\s+\*\n(?:.+\n)*?License: *(.+)", notice.read_text(encoding="utf-8", errors="replace"), re.M)
    return Component(name, version, purl, linkage, main_license[1] if main_license else None, notice)


def npm_components(prefix: str) -> Iterator[Component]:
    """The direct and indirect run-time dependencies that are installed in a folder."""
    for folder in map(Path, output("npm", "ls", "--prefix", prefix, "--all", "--omit=dev", "--parseable").splitlines()[1:]):
        manifest = json.loads((folder / "package.json").read_text(encoding="utf-8"))
        name, version = manifest["name"], manifest["version"]
        yield Component(name, version, f"pkg:npm/{quote(name)}@{quote(version)}", "bundled", manifest.get("license"),
                        min(folder.glob("[Ll][Ii][Cc][Ee][Nn]*"), default=folder / "package.json"))


def components_of(package: str) -> list[Component]:
    targets = [os.path.relpath(Path(name).resolve(strict=True)) for name in FILES[package]]
    linkage = {"ca-certificates": "bundled"} if package == "image" else {}
    components = []
    for kind, find in (("headers", included_headers), ("static", linked_archives), ("dynamic", shared_libraries)):
        paths = {path for target in targets for path in find(target)}
        of_gcc = set(filter(is_of_own_gcc, paths))
        linkage.update(dict.fromkeys(owners(paths - of_gcc), kind))
        if of_gcc:
            components = [gcc_component(kind)]
    components += [debian_component(*item) for item in linkage.items()]
    console = Path("cli/console/main.js")
    if "bin/lockstep" in targets and console.exists() and console.stat().st_size > 0:
        components += npm_components("cli/console/npm")
    if package == "npm":
        components += npm_components("npm-binding")
    return sorted({one.purl: one for one in components}.values())


def document(package: str, components: list[Component]) -> dict[str, Any]:
    created = time.gmtime(float(os.environ.get("SOURCE_DATE_EPOCH") or time.time()))
    name = {"image": "lockstep", "wheel": "lockstep-docs", "npm": "lockstep-docs"}.get(package, package)
    kind = "container" if package == "image" else "library" if DOCS_LIBRARY in FILES[package] else "application"
    subject = {"type": kind, "bom-ref": name, "name": name, "version": cmake_setting("CMAKE_PROJECT_VERSION"),
               "licenses": [{"license": {"id": "Apache-2.0"}}]}
    return {"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
            "metadata": {"timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", created), "component": subject},
            "components": [one.as_json() for one in components],
            "dependencies": [{"ref": name, "dependsOn": [one.purl for one in components]}]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("package", choices=FILES)
    parser.add_argument("--licenses", type=lambda path: Path(path).absolute(), help="a folder that gets the licence file of each component")
    arguments = parser.parse_args()
    os.chdir(arguments.build)
    components = components_of(arguments.package)
    for one in components if arguments.licenses else []:
        copy = Path(arguments.licenses, one.name)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(one.license_file, copy)
    print(json.dumps(document(arguments.package, components), indent=2))


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"sbom.py: {error}. It needs a finished build")
