"""Runs commands in an image's root with chroot, in place of a container runtime. Needs root."""

import contextlib
import http.client
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from support import SKIPPED, Node, check, run

SOURCE = Path(__file__).resolve().parents[2]


def require_root():
    if os.geteuid() != 0:
        print("skipped: needs root")
        sys.exit(SKIPPED)


def output(*command, timeout=300, **options):
    done = run([str(word) for word in command], timeout=timeout, **options)
    check(done.returncode == 0, f"{command[-8:]}: {done.stdout}{done.stderr}")
    return done.stdout


def fetch(script, *arguments):
    """The path that a download script of ci/ prints. Skips the test if the download fails."""
    done = subprocess.run([SOURCE / "ci" / script, *arguments], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(SKIPPED)
    return Path(done.stdout.strip())


def unpacked_image(build):
    """A folder with the archive, its OCI `layout` and the runtime `bundle`. Tests share it until the program or the scripts change."""
    folder = Path(build, "image-test")
    done = folder / "done"
    inputs = [Path(build, "bin/lockstep"), *SOURCE.glob("packaging/*.*")]
    if not done.exists() or any(path.stat().st_mtime > done.stat().st_mtime for path in inputs):
        shutil.rmtree(folder, ignore_errors=True)
        output(SOURCE / "packaging/image.sh", build, folder)
        shutil.unpack_archive(next(folder.glob("*.oci.tar")), folder / "layout")
        tag = output("umoci", "list", "--layout", folder / "layout").strip()
        output("umoci", "unpack", "--image", f"{folder}/layout:{tag}", folder / "bundle")
        done.touch()
    return folder


def in_root(root, command, mounts, env=(), user=0, cwd="/", group=None):
    """The command line that runs `command` in a read-only `root`. `mounts` maps paths inside to paths outside."""
    steps = [["mount", "--bind", "-o", "ro", root, root]]
    runtime = {path: path for path in ("/proc", "/dev/null", "/dev/urandom", "/etc/hosts", "/etc/resolv.conf")}
    for inside, outside in {**runtime, **mounts}.items():
        target = Path(f"{root}{inside}")
        target.mkdir(parents=True, exist_ok=True) if os.path.isdir(outside) else target.touch()
        steps.append(["mount", "--bind", outside, target])
    steps.append(["exec", "env", "-i", "PATH=/usr/local/bin", *env, shutil.which("unshare"), f"--root={root}", f"--wd={cwd}",
                  f"--setuid={user}", f"--setgid={user if group is None else group}", *command])
    return ["unshare", "--mount", "sh", "-ec", "\n".join(shlex.join(map(str, step)) for step in steps)]


class Process(Node):
    """A running node with any command line. As a context manager it kills the node, and prints its log after a failure."""

    def __init__(self, name, directory, command, client=""):
        super().__init__([], name, directory, 0, 0, "", "")
        self.command, self.client = command, client
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        if kind is not None and self.process is not None:
            print(f"--- the end of the log of {self.name}\n{self.log()[-2000:]}", file=sys.stderr)
        self.kill()


def probe(container, kind, ip=None):
    """Runs an httpGet probe of a Kubernetes container once."""
    get = container[kind + "Probe"]["httpGet"]
    port = {one["name"]: one["containerPort"] for one in container.get("ports", [])}.get(get["port"], get["port"])
    timeout = container[kind + "Probe"]["timeoutSeconds"]
    with contextlib.closing(http.client.HTTPConnection(get.get("host", ip), port, timeout)) as connection:
        try:
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200
        except OSError:
            return False
