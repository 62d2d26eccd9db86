"""Adds the MCP server to a package."""

import shutil
from pathlib import Path

from native_bundle import SYSTEM_LIBRARY, copy_relinked, native_module, needed_libraries

PROGRAM = "lockstep-docs-mcp"


def bundle_mcp(build: Path, package: Path) -> None:
    """Call it after bundle(): the program shares the libraries of the native module."""
    program = native_module(build, "lockstep_docs_mcp_program", PROGRAM)
    needed = needed_libraries(program)
    private = {name: name.replace(".so", "-lockstep.so", 1) for name in needed if not SYSTEM_LIBRARY.match(name)}
    copy_relinked(program, package / PROGRAM, "$ORIGIN/lib", private)
    for name, private_name in private.items():
        if not (package / "lib" / private_name).exists():
            copy_relinked(needed[name], package / "lib" / private_name, "$ORIGIN", private)
    shutil.copy("/usr/share/doc/libcli11-dev/copyright", package / "licenses/libcli11-dev.txt")
