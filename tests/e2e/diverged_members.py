#!/usr/bin/env python3
"""Members that have replayed the log differently never displace those with the right state."""

import ledger
from redeploy import UNCOMPARED, expect_transfers, has_diverged, outvote, transfer, wipe
from support import Node, check, free_ports, main, run, wait_until


def member(tools, node, *arguments):
    return run([tools.lockstep, "member", *arguments, "--endpoints", node.client])


def expect_refused(done, reason):
    check(done.returncode != 0 and reason in done.stdout + done.stderr, done.stdout + done.stderr)


def add_diverging(tools, directory, cluster, *flags):
    client, peer = free_ports(2)
    url, first = "http://127.0.0.1:%d" % peer, cluster.nodes[0]
    transfer(first, 1)
    added = member(tools, first, "add", "--peer-urls", url, *flags)
    check(added.returncode == 0, added.stderr)
    node = Node(first.command[:first.command.index("--name")], "new", directory, client, peer, cluster.initial + ",new=" + url, "e2e",
                ["--initial-cluster-state", "existing"])
    cluster.nodes.append(node)
    ledger.start([node], "limit", wait=False)
    wait_until("it stops serving", lambda: has_diverged(node), 60)
    wait_until("the first member knows", lambda: "replica.diverged" in first.log(), 60)
    return node


def id_of(tools, cluster, node):
    return next(line.split(",")[0] for line in member(tools, cluster.nodes[0], "list").stdout.splitlines() if node.peer + "," in line)


def the_verdict_survives_restarts_without_the_right_member(tools, directory):
    with ledger.cluster(tools, directory, extra=UNCOMPARED) as cluster:
        right, *wrong = cluster.nodes
        outvote(cluster, wrong)
        expect_refused(member(tools, right, "check"), "n2 (diverged), n3 (diverged)")
        for stop in (Node.kill, Node.terminate):
            for node in cluster.nodes:
                stop(node)
            ledger.start(wrong, "limit", wait=False)
            wait_until("they elect a leader", lambda: tools.leader(wrong), 60)
            expect_refused(member(tools, wrong[0], "check", right.name, "--remove"), "diverged")
            check(all(map(has_diverged, wrong)), "a wrong state is served")
        ledger.start([right])
        for node in wrong:
            wipe(node, "state")
            ledger.start([node])
        expect_transfers(cluster.nodes, 1)


def a_replacement_waits_for_the_repair(tools, directory):
    with ledger.cluster(tools, directory, extra=UNCOMPARED) as cluster:
        ledger.start(cluster.nodes)
        old = cluster.nodes[2]
        new = add_diverging(tools, directory, cluster, "--remove", id_of(tools, cluster, old))
        expect_refused(member(tools, cluster.nodes[0], "check"), "voters are n1, n2, n3 (removed); repair the diverged state of")
        check(old.alive(), "the healthy member has left")
        wipe(new, "state")
        ledger.start([new])
        wait_until("the old member leaves", lambda: not old.alive(), 60)
        expect_transfers([new], 1)


def a_diverged_learner_is_not_promoted(tools, directory):
    with ledger.cluster(tools, directory, 1, UNCOMPARED) as cluster:
        ledger.start(cluster.nodes)
        new = add_diverging(tools, directory, cluster, "--learner")
        promote = (tools, cluster.nodes[0], "promote", id_of(tools, cluster, new))
        expect_refused(member(*promote), "in sync with leader")
        wipe(new, "state")
        ledger.start([new])
        wait_until("it is promoted", lambda: member(*promote).returncode == 0, 60)


if __name__ == "__main__":
    main([the_verdict_survives_restarts_without_the_right_member, a_replacement_waits_for_the_repair, a_diverged_learner_is_not_promoted])
