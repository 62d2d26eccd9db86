#!/usr/bin/env python3
"""Every package is installed into an empty Debian 12 root, and does its main job there."""

import functools
import glob
import os
import shutil
import tempfile

from debian_root import Root, bootstrap, skip
from support import check, main, run

SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# Does what the unit tells systemd to do, with the unit's own lines.
START_SERVICE = r"""
unit() { sed -n "s/%H/here/; s/^$1=-\?//p" /lib/systemd/system/lockstep.service; }
(set -a +u; eval "$(unit Environment)"; . "$(unit EnvironmentFile)"; cd "$(unit WorkingDirectory)"
 eval exec setpriv --reuid "$(unit User)" --regid "$(unit Group)" --clear-groups --no-new-privs "$(unit ExecStart)") &
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=127.0.0.1:2379 ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
"""


@functools.cache
def base_root(build):
    """An empty root with all packages in /packages. It is removed when the process ends."""
    base = tempfile.TemporaryDirectory(prefix="lockstep-root-")
    bootstrap(base.name + "/debian")
    done = run([SOURCE + "/packaging/build.sh", build, base.name + "/debian/packages"], timeout=900)
    check(done.returncode == 0, done.stdout + done.stderr)
    print(done.stdout)
    return base


def empty_root(tools, directory):
    return Root(base_root(tools.build).name + "/debian", directory)


@functools.cache
def toolchain(build):
    """gcc, CMake and Node, as the development package installs them for a system that has only Debian 12's."""
    base = base_root(build).name
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        skip("gcc 16 for an empty root needs micromamba")
    os.mkdir(base + "/bin")
    os.symlink(micromamba, base + "/bin/micromamba")
    package, = glob.glob(base + "/debian/packages/liblockstep-dev_*.deb")
    script = base + "/dev/usr/share/lockstep/toolchain.sh"
    for command in (["dpkg-deb", "--extract", package, base + "/dev"], [script, base + "/toolchain"]):
        done = run(["env", "PATH=%s/bin:/usr/bin" % base, *command], timeout=900)
        check(done.returncode == 0, done.stderr)
    return base + "/toolchain"


def the_tarball_needs_nothing(tools, directory):
    printed = empty_root(tools, directory).shell("""
        (cd /packages && sha256sum --quiet -c SHA256SUMS && grep -q lockstep-chart- SHA256SUMS)
        tar xOf /packages/lockstep-chart-*.tgz lockstep/files/alerts.yml | grep -c alert:
        tar xf /packages/lockstep-*-linux-*.tar.gz --strip-components=1
        bin/lockstep serve --data-dir data &
        timeout 60 sh -c 'until bin/lockstep status --quiet; do :; done'
        bin/lockstep put greeting hello && bin/lockstep get greeting""")
    check("greeting\nhello" in printed, printed)


def the_service_answers_etcdctl_and_its_data_outlives_the_package(tools, directory):
    root = empty_root(tools, directory)
    root.install("/packages/lockstep_*.deb etcd-client")
    root.shell("echo ETCD_NAME=chosen >>/etc/default/lockstep")
    printed = root.shell(START_SERVICE + "etcdctl put greeting hello; etcdctl member list; kill $!; wait $!")
    check("chosen" in printed, "/etc/default/lockstep is not read: " + printed)
    root.shell("dpkg -i /packages/lockstep_*.deb && grep -q chosen /etc/default/lockstep")
    root.shell("dpkg --purge lockstep; test ! -e /usr/bin/lockstep; dpkg -i /packages/lockstep_*.deb")
    root.shell("echo ETCD_NAME=chosen >>/etc/default/lockstep")
    check("hello" in root.shell(START_SERVICE + "etcdctl get greeting"), "a purge lost the data")
    check(root.shell("stat -c '%U %a' /var/lib/lockstep") == "lockstep 700\n", "others can read the data")
    root.install("systemd")
    complaints = root.shell("systemd-analyze verify lockstep.service 2>&1")
    check(complaints == "", complaints)


def the_simulator_runs_the_same_universe(tools, directory):
    root = empty_root(tools, directory)
    root.install("/packages/lockstep-sim_*.deb")

    def hash_of(printed):
        return printed.split("hash")[1].split()[0]
    here = run([tools.lockstep, "sim", "--short", "--seed", "5"]).stdout
    there = root.shell("lockstep-sim --short --seed 5")
    check(hash_of(here) == hash_of(there), here + there)


def find_package_builds_the_examples(tools, directory):
    root = empty_root(tools, directory)
    root.install("/packages/liblockstep-*.deb make")
    root.add_toolchain(toolchain(tools.build))
    shutil.copytree(SOURCE + "/examples", root.path + "/tmp/examples")
    printed = root.shell("""
        for name in out-of-tree remember; do cmake -S examples/$name -B $name; cmake --build $name; done
        out-of-tree/tally_test --gtest_filter=Tally.IsRightInTwentyUniverses --gtest_random_seed=7
        remember/remember documents; remember/remember documents""")
    check("PASSED  ] 1 test" in printed and '"runs" : 2' in printed, printed)


def python_remembers(tools, directory):
    root = empty_root(tools, directory)
    root.install("python3-venv")
    printed = root.shell("""
        python3 -m venv project; project/bin/pip install -q /packages/*.whl
        for line in 'facts.remember("Ann drinks green tea")' 'print(facts.recall("tea"))'; do
          project/bin/python -c "import lockstep_docs; facts = lockstep_docs.Store('memory').memory(); $line"
        done""")
    check("Ann drinks green tea" in printed, printed)


def node_remembers(tools, directory):
    root = empty_root(tools, directory)
    root.add_toolchain(toolchain(tools.build))
    done = run(["npm", "install", "--offline", "--no-audit", "--prefix", root.path + "/tmp",
                *(one for one in glob.glob(root.path + "/packages/*.tgz") if "lockstep-chart-" not in os.path.basename(one))])
    check(done.returncode == 0, done.stderr)
    printed = root.shell("""
        for line in 'await facts.remember("Ann drinks green tea")' 'console.log(JSON.stringify(await facts.recall("tea")))'; do
          node --input-type=module -e "import {open} from 'lockstep-docs'; const facts = (await open('memory')).memory(); $line"
        done""")
    check("Ann drinks green tea" in printed, printed)


main([the_tarball_needs_nothing,
      the_service_answers_etcdctl_and_its_data_outlives_the_package,
      the_simulator_runs_the_same_universe,
      find_package_builds_the_examples,
      python_remembers,
      node_remembers])
