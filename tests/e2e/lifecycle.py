#!/usr/bin/env python3
"""A new cluster has all its features from its first answer, and a removed member hands over its partitions with any number of shards."""

import json
import pathlib

from any_service import admin, admin_command
from docs_sync import Hub
from support import Cluster, check, main, run, wait_until
from value_migration import gauge


def once(tools, nodes, *words):
    done = run(admin_command(tools, nodes, *words))
    check(done.returncode == 0, f"{words[:4]}: {done.stderr}")
    return done.stdout


def versions(node):
    return [gauge(node.client, name) for name in ("agreed_protocol_version", "machine_version")]


def two_founders_of_a_hub_have_every_feature(tools, directory):
    with Hub(tools, 3, directory) as hub:
        headers = {"Authorization": "Bearer " + pathlib.Path(hub.admin).read_text().strip(), "X-Docs-Protocol": "1"}

        def first_answer(node, path, **body):
            def attempt():
                answer = hub.get(node, path, headers, "POST", json.dumps(body))
                return answer if answer and answer[0] < 500 else None
            return wait_until("an answer", attempt, 60)
        # At its second start, a founder has a data directory like the member of an old cluster.
        for node in hub.nodes[:2]:
            node.start()
            wait_until("the port", lambda node=node: hub.get(node, "/metrics"))
            node.kill()
        for node in hub.nodes[:2]:
            node.start()
        for node in hub.nodes[:2]:
            for answer in first_answer(node, "/v1/revision-clock", at_least_ms=1), first_answer(node, "/v1/tokens/suspend", all=True):
                check(answer[0] == 200, answer)


def two_founders_of_a_store_have_every_feature(tools, directory):
    with Cluster(tools.serve, 3, directory) as cluster:
        *founders, late = cluster.nodes
        founders[0].start()
        wait_until("the status", lambda: "error" not in tools.status(founders[0]))
        alone = run([tools.lockstep, "get", "key", "--consistency=s", "--command-timeout=1s", "--endpoints", founders[0].client])
        check(alone.returncode != 0, "a member that has never had a quorum answers from its empty store")
        founders[1].start()
        tools.await_leader(founders)
        once(tools, founders[:1], "lease", "grant", "60")
        first = versions(founders[0])
        once(tools, founders, "admin", "partitions", "create", "--split-at", "m")
        once(tools, founders, "admin", "config", "set", "partitions/replication-factor", "3")
        once(tools, founders, "ranges", "put", "key", "value")
        late.start()
        check("value" in admin(tools, [late], "ranges", "get", "key"), "the late founder lacks the key")
        admin(tools, cluster.nodes, "upgrade", "finish")
        upgraded = versions(wait_until("a leader", lambda: tools.leader(cluster.nodes)))
        check(first == upgraded, (first, upgraded))


def remove_a_running_member(tools, directory, shards, factor):
    with Cluster(tools.serve, 4, directory, extra=["--memory-limit", "1GiB"]) as cluster:
        cluster.set_shards(shards)
        cluster.start()
        nodes, keys = cluster.nodes, ("apple", "kiwi", "quince")
        tools.await_leader(nodes, 60)
        once(tools, nodes, "admin", "partitions", "create", "--split-at", "h", "--split-at", "p")
        admin(tools, nodes, "admin", "config", "set", "partitions/replication-factor", str(factor))
        for key in keys:
            admin(tools, nodes, "ranges", "put", key, "ripe")
        admin(tools, nodes, "admin", "partitions", "explain", "--wait")
        layout = json.loads(admin(tools, nodes, "admin", "partitions", "explain", "-w", "json"))
        member = next(one for one in layout["nodes"] if one["id"] == layout["partitions"][1]["nodes"][0])
        others = [node for node in nodes if node.name != member["name"]]
        once(tools, others, "member", "remove", member["id"], "--wait-seconds", "50")
        wait_until("the removed member's exit", lambda: [node for node in nodes if node.alive()] == others)
        for node in others:
            for key in keys:
                check("ripe" in admin(tools, [node], "ranges", "get", key), f"{node.name} lacks {key}")


def a_member_with_three_shards_hands_over_the_only_replica(tools, directory):
    remove_a_running_member(tools, directory, shards=3, factor=1)


def a_member_with_four_shards_hands_over_one_of_two_replicas(tools, directory):
    remove_a_running_member(tools, directory, shards=4, factor=2)


if __name__ == "__main__":
    main([two_founders_of_a_hub_have_every_feature, two_founders_of_a_store_have_every_feature,
          a_member_with_three_shards_hands_over_the_only_replica, a_member_with_four_shards_hands_over_one_of_two_replicas])
