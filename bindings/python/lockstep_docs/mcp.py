"""The command lockstep-docs-mcp, also as `python -m lockstep_docs.mcp`. docs/mcp.md of Lockstep has its flags."""

import os
import sys
from pathlib import Path


def main() -> None:
    package = Path(__file__).resolve().parent
    # Importing the package has loaded the spare libstdc++ if the system has none.
    if os.fsencode(package / "spare") in Path("/proc/self/maps").read_bytes():
        os.environ["LD_LIBRARY_PATH"] = str(package / "spare")
    program = package / "lockstep-docs-mcp"
    try:
        os.execv(program, [program.name, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"cannot run {program}: {error.strerror}; install the package with pip, on a file system that allows programs")


if __name__ == "__main__":
    main()
