"""Runs a test script again in a namespace of its own."""

import os
import subprocess
import sys

from support import SKIPPED

INSIDE = "LOCKSTEP_E2E_IN_NAMESPACE"


def enter_namespace(kind, probe):
    """`kind` is a flag of unshare. The script is skipped unless the shell command `probe` succeeds in such a namespace."""
    if os.environ.get(INSIDE) == kind:
        return
    for how in (["unshare", kind], ["unshare", "--user", "--map-root-user", kind]):
        try:
            tried = subprocess.run(how + ["sh", "-c", probe], capture_output=True, check=False)
        except OSError:
            continue
        if tried.returncode == 0:
            os.environ[INSIDE] = kind
            os.execvp(how[0], how + [sys.executable] + sys.argv)
    print("skipped: unshare %s does not work here" % kind)
    sys.exit(SKIPPED)
