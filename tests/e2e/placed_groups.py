#!/usr/bin/env python3
"""Partitions and slots go through the same additions, drains, removals and failures.

LOCKSTEP_PREVIOUS="OLD/lockstep serve" adds members of release 0.5.0, and needs OLD/ledger-example too.
"""

import concurrent.futures
import contextlib
import copy
import json
import os
import shlex
import time
from pathlib import Path

from elastic_cluster import ElasticCluster
from ledger_example import Ledger
from peer_links import Links, can_find_dialers
from ports import free_ports
from support import check, main, wait_until

KEYS = "aeimquyz"
PATIENCE = 120
PREVIOUS = shlex.split(os.environ.get("LOCKSTEP_PREVIOUS", ""))
NOT_FOUND = 5
STALL_PROBE_SECONDS = 30  # of placement::Router


class Partitions(ElasticCluster):
    noun = "partition"
    round = 0

    def fill(self):
        self.start()
        self.ok("admin", "partitions", "create", "--split-at", "g", "--split-at", "n", "--split-at", "v")
        self.configure(dead_after_seconds=8)
        self.write()

    def write(self):
        self.round += 1
        puts = [word for key in KEYS for word in ("put", key, str(self.round))]
        wait_until("a write", lambda: self.call("ranges", "batch", *puts).returncode == 0, PATIENCE)

    def serves(self, node):
        return self.call("ranges", "scan", at=[node]).stdout == "".join(f"{key}\n{self.round}\n" for key in KEYS)


class Slots(Ledger):
    noun = "slot"
    round = 0

    def __init__(self, tools, directory, program=None, **shape):
        program = program or ["env", "BOOK_VERSION=impatient", tools.build + "/bin/ledger-example"]
        super().__init__(tools, directory, 1, [program], **shape)

    def fill(self):
        self.open()
        self.write()

    def write(self):
        self.round += 1
        for key in KEYS:
            self.must("Open", id=f"{key}{self.round}", history=[7])

    def serves(self, node):
        def balance(key):
            with self.post(node, "Get", {"id": f"{key}{self.round}"}) as answer:
                return json.load(answer).get("balance")

        return all(balance(key) == "7" for key in KEYS)


def check_keys(cluster):
    for node in cluster.nodes:
        wait_until(f"all keys at {node.name}", lambda: not node.alive() or cluster.serves(node), PATIENCE)
    cluster.write()


def await_holders(cluster, *nodes):
    """Waits until exactly these nodes have replicas, and all running ones serve all keys."""
    def is_there():
        layout = cluster.layout()
        places = [one["nodes"] for one in layout["partitions"]]
        return layout["is_at_rest"] and set().union(*places) == names and all(len(one) == 3 for one in places)

    names = {node.name for node in nodes}
    wait_until(f"the {cluster.noun}s to be on {sorted(names)}", is_there, PATIENCE)
    check_keys(cluster)


def restart(cluster, node, *flags):
    node.kill()
    node.command += flags
    node.start()
    cluster.tools.await_leader(cluster.nodes, PATIENCE)


def make_leader(cluster, node):
    def leads():
        cluster.call("move-leader", cluster.member_ids()[node.name])
        return cluster.tools.leader(cluster.nodes) is node

    wait_until(f"{node.name} to lead", leads, PATIENCE)


def go_through_changes(cluster):
    cluster.fill()
    cluster.refused("only 2 of the nodes would be left", "admin", "node", "drain", "n1")
    cluster.grow(4)
    n1, n2, n3, n4 = cluster.nodes
    await_holders(cluster, n1, n2, n3, n4)

    check(cluster.ok("admin", "node", "drain", "n1").endswith(f"any {cluster.noun}\n"), "the drain names other groups")
    await_holders(cluster, n2, n3, n4)
    table = cluster.ok("admin", "partitions", "explain")
    check(cluster.noun.upper() in table and "drained" in table and "n1 is draining" in table, table)
    moved_group = next(one["group"] for one in cluster.layout()["partitions"] if "n1 is draining" in one["reason"])
    move = ("admin", "partitions", "move", str(moved_group), "--from", "n2", "--to", "n1")
    cluster.refused("the target is draining", *move)
    cluster.refused(f"there is no {cluster.noun} 99", *move[:3], "99", *move[4:])
    check("partitions explain" in cluster.call(*move[:3], "abc", *move[4:]).stderr, "a malformed id gets no usable advice")
    cluster.ok("admin", "node", "undrain", "n1", "--no-wait")
    cluster.ok(*move)

    n2.kill()
    await_holders(cluster, n1, n3, n4)
    restart(cluster, n2)
    restart(cluster, n3, "--disk-reserve-bytes", str(1 << 50))
    await_holders(cluster, n1, n2, n4)
    restart(cluster, n3, "--disk-reserve-bytes", "0")
    cluster.remove(n4)
    await_holders(cluster, n1, n2, n3)


def partitions_with_one_shard(tools, directory):
    with Partitions(tools, directory) as cluster:
        go_through_changes(cluster)


def partitions_with_four_shards(tools, directory):
    with Partitions(tools, directory, shards=4) as cluster:
        go_through_changes(cluster)


def slots_with_one_shard(tools, directory):
    with Slots(tools, directory) as cluster:
        go_through_changes(cluster)


def slots_with_four_shards(tools, directory):
    with Slots(tools, directory, shards=4) as cluster:
        go_through_changes(cluster)


def labels_of_slots_need_the_upgrade_and_the_token(tools, directory):
    token = Path(directory, "token")
    token.write_text("a-token-for-the-operator")
    tools = copy.copy(tools)
    tools.client_flags = ["--token-file", str(token)]
    with Slots(tools, directory, founders=4) as cluster:
        for node in cluster.nodes:
            node.command += ["--max-protocol-version", "8", "--admin-token-file", str(token)]
        cluster.fill()
        zone = ("admin", "node", "zone", "n1", "east")
        cluster.refused("upgrade finish", *zone)
        # At this version, both the slot's leader and the planner advance a move.
        cluster.remove(cluster.nodes[3])
        check_keys(cluster)
        for node in cluster.nodes:
            restart(cluster, node, "--max-protocol-version", "9")
        # The doctor recommends this command as soon as the planner's node is upgraded.
        for node in cluster.nodes:
            wait_until("an explanation", lambda: cluster.call("admin", "partitions", "explain", at=[node]).returncode == 0, PATIENCE)
        cluster.refused("upgrade finish", *zone)
        cluster.refused("upgrade finish", "admin", "partitions", "move", "1", "--from", "n1", "--to", "n2")
        wait_until("the upgrade", lambda: cluster.call("upgrade", "finish").returncode == 0, PATIENCE)
        cluster.ok(*zone)
        layout = cluster.layout()
        check(layout["nodes"]["n1"]["zone"] == "east", layout)
        check(not any(one["reason"] for one in layout["partitions"]), "the map had a field that older members drop")
        cluster.refused("lockstep service slots", "admin", "partitions", "list")
        token.write_text("the-token-of-somebody-else")
        cluster.refused("token", *zone)


def the_doctor_names_a_drain_that_holds_up_a_removal(tools, directory):
    with Slots(tools, directory, founders=4) as cluster:
        cluster.fill()
        n1, n2, n3, n4 = cluster.nodes
        cluster.await_rest()
        cluster.ok("admin", "node", "drain", "n4")
        cluster.ok("member", "remove", cluster.member_ids()["n3"])
        advice = "no replicas on n4 until you run lockstep admin node undrain"
        wait_until("the advice", lambda: advice in cluster.call("doctor", at=[n1]).stdout, PATIENCE)
        cluster.ok("admin", "node", "undrain", "n4")
        wait_until("the removed n3 to exit", lambda: not n3.alive(), PATIENCE)
        await_holders(cluster, n1, n2, n4)


def the_doctor_forgets_a_removed_zone(tools, directory):
    with Slots(tools, directory) as cluster:
        cluster.nodes[0].command += ["--zone", "east"]
        cluster.fill()
        cluster.await_rest()
        check("zone east" in cluster.call("doctor").stdout, "the doctor misses the zone")

        def is_forgotten():
            cluster.ok("admin", "node", "zone", "n1", "")
            report = cluster.call("doctor").stdout
            return "can lose" in report and "zone east" not in report

        # The member may still be about to store its --zone.
        wait_until("the doctor to forget the zone", is_forgotten)


def a_wait_fails_if_an_older_planner_takes_over(tools, directory):
    with Slots(tools, directory, founders=5) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        for node in cluster.nodes:
            node.command += ["--max-protocol-version", "8"]
        cluster.fill()
        # A slot without a quorum never comes to rest.
        lost = cluster.listed("service", "slots")[0]["replicas"][:2]
        for node in cluster.nodes:
            if node.name in lost:
                node.kill()
        cluster.nodes = [node for node in cluster.nodes if node.name not in lost]
        asked, older, _ = cluster.nodes
        restart(cluster, asked, "--max-protocol-version", "9")
        make_leader(cluster, asked)
        explain = ("admin", "partitions", "explain")
        waiting = pool.submit(cluster.call, *explain, "--wait", at=[asked])
        cluster.call(*explain, "--wait", "--wait-seconds", "1", at=[asked])  # lets the other one begin
        make_leader(cluster, older)
        done = waiting.result()
        check(done.returncode == 1 and "at rest" not in done.stderr, done.stderr)


@contextlib.contextmanager
def slot_with_a_cut_leader(tools, directory):
    """Cuts a slot's leader off from its followers. Yields a read through the member without a replica, which still reaches all."""
    with Slots(tools, directory, founders=4) as cluster:
        for node, port in zip(cluster.nodes, free_ports(4)):
            cluster.advertised.append(int(node.peer.rpartition(":")[2]))
            node.peer = f"127.0.0.1:{port}"
            node.command[node.command.index("--listen-peer-urls") + 1] = "http://" + node.peer
        with Links(cluster, 0) as links:
            cluster.open()
            cluster.await_rest()
            slot = cluster.listed("service", "slots")[0]
            leader, = (node for node in cluster.nodes if node.name == slot["preferred_leader"])
            outsider, = (node for node in cluster.nodes if node.name not in slot["replicas"])
            # So the main group keeps its leader, and the planner sees no reason for a move.
            make_leader(cluster, outsider)

            def is_answered(key, timeout):
                with cluster.post(outsider, "Get", {"id": key}, **{"grpc-timeout": timeout}) as answer:
                    return json.load(answer)["code"] == NOT_FOUND

            links.cut(leader, [node for node in cluster.nodes if node is not outsider])
            yield is_answered


def await_detour(is_answered, timeout):
    check(not all(is_answered(key, timeout) for key in KEYS), "no call has met the cut")
    for key in KEYS:
        wait_until(f"an answer for {key}", lambda: is_answered(key, timeout), PATIENCE)


def calls_avoid_a_replica_for_as_long_as_it_is_cut_off(tools, directory):
    with slot_with_a_cut_leader(tools, directory) as is_answered:
        await_detour(is_answered, "7S")
        time.sleep(STALL_PROBE_SECONDS + 3)
        check(all(is_answered(key, "7S") for key in KEYS), "a call went back to the replica")


def calls_with_short_deadlines_avoid_it_too(tools, directory):
    with slot_with_a_cut_leader(tools, directory) as is_answered:
        await_detour(is_answered, "70m")


def change_program(cluster, node, program):
    # After a kill, another program may refuse to replay the log.
    check(node.terminate() == 0, f"{node.name} did not stop cleanly")
    node.command[0] = program
    restart(cluster, node)


def slots_move_between_releases(tools, directory):
    old, new = str(Path(PREVIOUS[0]).with_name("ledger-example")), tools.build + "/bin/ledger-example"
    with Slots(tools, directory, [old], founders=5) as cluster:
        cluster.fill()
        n1, n2, _, n4, n5 = cluster.nodes
        change_program(cluster, n1, new)
        # The old leaders of slots leave their moves to the new planner.
        make_leader(cluster, n1)
        cluster.ok("admin", "partitions", "explain", at=[n2, n4, n1])
        cluster.remove(n5)
        check_keys(cluster)
        check("n5 is draining" in n1.log(), "the new planner has moved nothing")
        make_leader(cluster, n2)
        cluster.remove(n4)
        check_keys(cluster)
        check("n4 is draining" in n2.log(), "the old planner has moved nothing")
        cluster.refused("upgrade finish", "admin", "partitions", "explain")

        change_program(cluster, n1, old)
        check_keys(cluster)
        for node in cluster.nodes:
            change_program(cluster, node, new)
        wait_until("the upgrade", lambda: cluster.call("upgrade", "finish").returncode == 0, PATIENCE)
        await_holders(cluster, *cluster.nodes)


def partitions_move_between_releases(tools, directory):
    with Partitions(tools, directory, founders=4) as cluster:
        for node in cluster.nodes:
            node.command[0] = PREVIOUS[0]
        cluster.fill()
        n1, n2, n3, n4 = cluster.nodes
        for node in n1, n2:
            change_program(cluster, node, tools.lockstep)
        for node in n1, n4:
            cluster.ok("admin", "node", "drain", node.name, at=[node])
            await_holders(cluster, *(other for other in cluster.nodes if other is not node))
            cluster.ok("admin", "node", "undrain", node.name, "--no-wait")
        cluster.remove(n2)
        await_holders(cluster, n1, n3, n4)


if __name__ == "__main__":
    main([partitions_with_one_shard, partitions_with_four_shards, slots_with_one_shard, slots_with_four_shards,
          labels_of_slots_need_the_upgrade_and_the_token, the_doctor_names_a_drain_that_holds_up_a_removal,
          the_doctor_forgets_a_removed_zone, a_wait_fails_if_an_older_planner_takes_over,
          *([calls_avoid_a_replica_for_as_long_as_it_is_cut_off, calls_with_short_deadlines_avoid_it_too] if can_find_dialers() else []),
          *([slots_move_between_releases, partitions_move_between_releases] if PREVIOUS else [])])
