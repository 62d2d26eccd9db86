#!/usr/bin/env python3
"""State machines that diverge or crash, as real processes (tests/framework/machine/faulty_machine_main.cc)."""

import contextlib
import http.client
import os
import re
import resource
import shutil
import threading

from support import Cluster, check, main, run, wait_until


def get(node, path):
    """The body, or nothing if the node is down."""
    with contextlib.closing(http.client.HTTPConnection(node.client, timeout=60)) as connection:
        try:
            connection.request("GET", path)
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return ""


def do(node, command):
    return get(node, "/do?command=" + command)


def faulty_cluster(tools, directory):
    return Cluster([os.path.join(tools.build, "tests", "faulty-machine")], 3, directory)


def restart(cluster, *flags):
    for node in cluster.nodes:
        node.kill()
        node.command += flags
    cluster.start()
    for node in cluster.nodes:
        wait_until(node.name + " serves", lambda node=node: do(node, "nothing") == "done", 60)


def await_alarm(cluster, command):
    do(cluster.nodes[0], command)
    alarm = r'diverged at index \d+ \(command: %s\): key \\?"job\\?" of column 1 differs' % command
    for node in cluster.nodes:
        wait_until(node.name + " raises the alarm", lambda node=node: re.search(alarm, node.log()), 60)


def the_wall_clock_raises_the_alarm(tools, directory):
    with faulty_cluster(tools, directory) as cluster:
        restart(cluster)
        await_alarm(cluster, "clock")
        wait_until("none is healthy", lambda: all("ALARM DIVERGED" in get(node, "/health") for node in cluster.nodes), 60)
        wait_until("one serves", lambda: [do(node, "nothing") for node in cluster.nodes].count("done") == 1, 60)


def abseils_hash_raises_the_alarm(tools, directory):
    # Abseil takes its seed from an address.
    if len({run(["grep", "-m1", "libc", "/proc/self/maps"]).stdout for _ in range(3)}) < 3:
        print("skipped: addresses are not randomized here")
        return
    with faulty_cluster(tools, directory) as cluster:
        restart(cluster)
        await_alarm(cluster, "hash")


def pointer_order_stops_one_member_until_it_is_repaired(tools, directory):
    with faulty_cluster(tools, directory) as cluster:
        odd = cluster.nodes[2]
        odd.command.append("--other-heap")
        restart(cluster)
        await_alarm(cluster, "pointers")
        wait_until("it stops serving", lambda: "has diverged" in do(odd, "nothing"), 60)
        odd.terminate()
        odd.command.pop()
        shutil.move(os.path.join(odd.data_dir, "shard-0", "state"), directory)
        odd.start()
        wait_until("the alarm clears",
                   lambda: all("\nlockstep_diverged_groups 0\n" in get(node, "/metrics") for node in cluster.nodes), 60)
        wait_until("it serves", lambda: do(odd, "nothing") == "done", 60)


def crash(cluster, command, message):
    """Returns the token of --skip-entry."""
    # The call would wait if its node outlived the other two.
    threading.Thread(target=do, args=(cluster.nodes[0], command), daemon=True).start()
    dead = wait_until("a member ends", lambda: next((node for node in cluster.nodes if not node.alive()), None), 60)
    check(dead.kill() != 0, "it exited with 0")
    line = re.search(message + ".*", dead.log())
    check(line and "(command: %s)" % command in line.group(0), dead.log()[-2000:])
    return re.search(r"--skip-entry ([\w:]+)", line.group(0)).group(1)


def the_cluster_gets_past_each_kind_of_crash(tools, directory):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with faulty_cluster(tools, directory) as cluster:
        restart(cluster)
        restart(cluster, "--skip-entry", crash(cluster, "throw", r"Apply threw at index \d+ .*bad job"))
        restart(cluster, "--skip-entry", crash(cluster, "check", r"Apply crashed at index \d+ of group 1: SIGABRT"))
        crash(cluster, "recurse", r"Apply crashed at index \d+ of group 1: stack overflow")
        restart(cluster, "--fiber-stack-bytes", str(8 << 20))


if __name__ == "__main__":
    main([the_wall_clock_raises_the_alarm, abseils_hash_raises_the_alarm, pointer_order_stops_one_member_until_it_is_repaired,
          the_cluster_gets_past_each_kind_of_crash])
