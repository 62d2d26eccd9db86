#!/usr/bin/env python3
"""Leases outlast an outage that is longer than their TTL, and abandoned ones still expire."""

import contextlib
import signal
import time
import types

from guards import free_offset
from large_results import call, encode, must
from support import Cluster, check, main, run, wait_until

TTL = 5
HELD, ABANDONED, LONG = 1, 2, 3
LONG_TTL = 1000
OUTAGE_SECONDS = TTL + 3


def serves(endpoint):
    with contextlib.suppress(OSError):
        return "header" in call(endpoint, "kv/put", key=encode("probe"))
    return False


def seconds_left(endpoint, lease):
    return int(must(endpoint, "lease/timetolive", ID=lease).get("TTL", 0))


def pause(nodes):
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    time.sleep(OUTAGE_SECONDS)
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def leases_survive(tools, directory):
    """Yields the leader and its followers, of which the last must be running after the outage."""
    with Cluster(tools.serve, 3, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        offset = free_offset(*cluster.nodes)
        done = run([tools.lockstep, "admin", "keyspace", "create", "events", "--port-offset=%d" % offset,
                    "--endpoints", cluster.endpoints()])
        check(done.returncode == 0, done.stderr)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        nodes = sorted(cluster.nodes, key=lambda node: node is not leader)
        port = int(nodes[-1].client.split(":")[1])
        keyspaces = [types.SimpleNamespace(client="127.0.0.1:%d" % number) for number in (port, port + offset)]
        wait_until("both keyspaces", lambda: all(map(serves, keyspaces)))
        granted = time.monotonic()
        for keyspace in keyspaces:
            for lease, ttl in ((LONG, LONG_TTL), (ABANDONED, TTL), (HELD, TTL)):
                must(keyspace, "lease/grant", ID=lease, TTL=ttl)
            must(keyspace, "kv/put", key=encode("held"), lease=HELD)
        wait_until("the leases to age", lambda: seconds_left(keyspaces[-1], HELD) < TTL)
        yield nodes
        wait_until("the end of the outage", lambda: all(map(serves, keyspaces)))
        time.sleep(1)  # the holder's backoff
        for keyspace in keyspaces:
            renewed = call(keyspace, "lease/keepalive", ID=HELD)
            check(renewed.get("result", {}).get("TTL") == str(TTL), "the renewal: %s" % renewed)
            check("kvs" in must(keyspace, "kv/range", key=encode("held")), "the key is gone")
            aged = LONG_TTL - seconds_left(keyspace, LONG)
            check(aged <= time.monotonic() - granted - OUTAGE_SECONDS / 2, "the outage counted: %d s are gone" % aged)
        wait_until("the abandoned leases to expire", lambda: all(seconds_left(keyspace, ABANDONED) < 0 for keyspace in keyspaces))


def the_quorum_is_lost(tools, directory):
    with leases_survive(tools, directory) as (leader, follower, _):
        follower.process.send_signal(signal.SIGSTOP)
        leader.kill()
        pause([follower])


def all_members_pause(tools, directory):
    with leases_survive(tools, directory) as nodes:
        pause(nodes)


def all_members_restart(tools, directory):
    with leases_survive(tools, directory) as nodes:
        for node in nodes:
            node.kill()
        nodes[0].start()
        time.sleep(OUTAGE_SECONDS)
        for node in nodes[1:]:
            node.start()


def a_leader_without_a_quorum_answers_a_renewal(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        followers = [node for node in cluster.nodes if node is not leader]
        must(leader, "lease/grant", ID=HELD, TTL=TTL)
        for node in followers:
            node.kill()
        sent = time.monotonic()
        renewed = call(leader, "lease/keepalive", ID=HELD)
        check(renewed.get("result", {}).get("TTL") == str(TTL), "the renewal: %s" % renewed)
        leader.kill()  # with the only copy of the renewal
        for node in followers:
            node.start()
        wait_until("a new leader", lambda: serves(followers[0]))
        wait_until("the lease to expire", lambda: seconds_left(followers[0], HELD) < 0, timeout=60)
        check(time.monotonic() - sent >= TTL, "the lease expired before its promised time")


def elections_do_not_keep_an_abandoned_lease(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        must(cluster.nodes[0], "lease/grant", ID=ABANDONED, TTL=2)

        def is_gone_after_an_election():
            leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
            leader.kill()
            leader.start()
            wait_until("the restart", lambda: serves(leader))
            return seconds_left(leader, ABANDONED) < 0
        wait_until("the lease to expire", is_gone_after_an_election, timeout=60)


if __name__ == "__main__":
    main([the_quorum_is_lost, all_members_pause, all_members_restart, a_leader_without_a_quorum_answers_a_renewal,
          elections_do_not_keep_an_abandoned_lease])
