"""Empty Debian 12 roots, to install packages into. They need root, mmdebstrap and a mirror; without these a test is skipped."""

import os
import shlex
import shutil
import sys

from support import SKIPPED, check, run

# Mounts and processes end with the script. It sees none of the caller's variables.
ENTER = """
root=$1; shift
mount -t proc proc "$root/proc"
exec chroot "$root" env -i HOME=/tmp PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 ${http_proxy:+http_proxy=$http_proxy} "$@"
"""


def skip(why):
    print("skipped: " + why)
    sys.exit(SKIPPED)


def bootstrap(path):
    """Makes a root with the essential packages and apt, from the mirrors of this machine."""
    if shutil.which("mmdebstrap") is None or run(["unshare", "--mount-proc", "--pid", "--fork", "--net", "true"]).returncode != 0:
        skip("an empty root needs mmdebstrap and the right to make namespaces")
    mirrors = run(["apt-get", "indextargets", "--format", "deb $(REPO_URI) $(RELEASE) main",
                   "Origin: Debian", "Identifier: Packages", "Component: main"]).stdout.splitlines()
    done = run(["unshare", "--mount", "mmdebstrap", "--variant=apt", "--skip=cleanup/apt/lists", "--dpkgopt=force-unsafe-io",
                "bookworm", path, *sorted(set(mirrors))], timeout=600)
    if done.returncode != 0:
        skip("mmdebstrap could not fetch Debian 12:\n" + done.stderr[-1000:])


class Root:
    """A copy of a root that bootstrap() made."""

    def __init__(self, base, directory):
        self.path = os.path.join(directory, "root")
        self._prologue = ""
        check(run(["cp", "-a", "--reflink=auto", base, self.path], timeout=300).returncode == 0, "cannot copy " + base)
        shutil.copy("/etc/hosts", self.path + "/etc")

    def install(self, packages):
        self._run([], "", "DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends " + packages)

    def add_toolchain(self, folder):
        """Puts the commands of a folder that ci/toolchain.sh has filled on the PATH. They work only under the same path."""
        os.makedirs(os.path.dirname(self.path + folder), exist_ok=True)
        check(run(["cp", "-al", folder, self.path + folder], timeout=300).returncode == 0, "cannot copy " + folder)
        self._prologue = "PATH=%s/bin:$PATH\n" % shlex.quote(folder)

    def shell(self, script):
        """Runs a script in /tmp and returns its output. It has a loopback of its own and no other network."""
        return self._run(["--net"], "ip link set lo up", script)

    def _run(self, namespaces, setup, script):
        done = run(["unshare", "--mount", "--pid", "--kill-child", *namespaces, "sh", "-ec", setup + ENTER, "enter", self.path,
                    "bash", "-euo", "pipefail", "-c", "cd /tmp\n" + self._prologue + script], timeout=900)
        check(done.returncode == 0, "%s\nexit code %d:\n%s\n%s" % (script, done.returncode, done.stdout[-3000:], done.stderr[-3000:]))
        return done.stdout
