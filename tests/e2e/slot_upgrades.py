#!/usr/bin/env python3
"""An upgrade happens in all slots or in none, and indexes answer while their table is converted."""

import concurrent.futures
import http.client
import json
import os
import resource
import uuid

from support import FIXED_MEMORY, Cluster, check, main, run, wait_until

SHOWS = [str(number) for number in range(16)]
OLD_PROTOCOL = "--max-protocol-version=8"


def office(tools, directory, count, has_slots=True):
    command = ["env", "TEST_VERSION=1", os.path.join(tools.build, "tests", "tickets-server"), FIXED_MEMORY]
    if not has_slots:
        command.insert(2, "TEST_WITHOUT_SLOTS=1")
    return Cluster(command, count, directory)


def call(node, method, headers=(), **fields):
    connection = http.client.HTTPConnection(node.client, timeout=60)
    try:
        connection.request("POST", "/tickets.Tickets/" + method, json.dumps(fields), {"Idempotency-Key": uuid.uuid4().hex, **dict(headers)})
        return json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException) as error:
        return {"code": -1, "message": str(error)}
    finally:
        connection.close()


def must(node, method, **fields):
    answer = call(node, method, **fields)
    check("message" not in answer, f"{method} at {node.name}: {answer}")
    return answer


def deploy(nodes, version, flags=()):
    """Kills the members, so that they replay their logs."""
    for node in nodes:
        if node.alive():
            node.kill()
    for node in nodes:
        node.command = [word for word in node.command if word != OLD_PROTOCOL] + list(flags)
        node.command[1] = f"TEST_VERSION={version}"
        node.start()
    for node in nodes:
        for show in SHOWS:
            wait_until(node.name + " serves", lambda: not node.alive() or "message" not in call(node, "Stats", show=show), 60)
        check(node.alive(), f"{node.name} ended: {node.log()[-1000:]}")


def admin(tools, cluster, *words):
    done = run([tools.lockstep, *words, "--endpoints", cluster.endpoints()], timeout=200)
    return done.returncode, done.stdout + done.stderr


def finish_slowly(tools, cluster, *flags):
    code, text = admin(tools, cluster, "upgrade", "finish", *flags)
    check("stays at version" not in text, "a refusal is called final while the upgrade may go on: " + text)
    return code == 0


def versions(node):
    return {must(node, "Stats", show=show)["version"] for show in SHOWS}


def a_failure_in_one_slot_leaves_all_at_the_old_version(tools, directory):
    with office(tools, directory, 4) as cluster:
        node = cluster.nodes[0]
        deploy(cluster.nodes, 1, [OLD_PROTOCOL])
        must(node, "Set", show="0", code="odd")
        deploy(cluster.nodes, 2)
        wait_until("the migration fails", lambda: "an odd code" in admin(tools, cluster, "upgrade", "finish")[1])
        code, text = admin(tools, cluster, "upgrade", "finish")
        check(code == 1 and "in slot " in text and "stays at version 1" in text, text)
        deploy(cluster.nodes, 1, [OLD_PROTOCOL])
        check(versions(node) == {1}, "a slot was raised")
        must(node, "Set", show="0", code="even")
        deploy(cluster.nodes, 2)
        # As the command of release 0.5.0 asks.
        finish = ("upgrade", "finish", "--protocol-version", "8")
        wait_until("the upgrade", lambda: admin(tools, cluster, *finish)[0] == 0)
        check(versions(node) == {2}, "the command returned before all slots had the version")
        code, text = admin(tools, cluster, *finish)
        check(code == 0 and "agreed on protocol version 9" in text, text)


def a_slow_migration_gets_its_time(tools, directory):
    with office(tools, directory, 3) as cluster:
        deploy(cluster.nodes, 1)
        must(cluster.nodes[0], "Set", show="0", code="slow")
        deploy(cluster.nodes, 3)
        wait_until("the upgrade", lambda: finish_slowly(tools, cluster), 200)
        deploy(cluster.nodes, 3)
        check(versions(cluster.nodes[0]) == {3}, "a slot was left behind")


def the_holds_outlast_a_slow_trial_before_the_protocol_rises(tools, directory):
    with office(tools, directory, 3, has_slots=False) as cluster:
        deploy(cluster.nodes, 1, [OLD_PROTOCOL])
        must(cluster.nodes[0], "Set", show="0", code="slow")
        deploy(cluster.nodes, 2)
        wait_until("the upgrade", lambda: finish_slowly(tools, cluster), 200)
        check(versions(cluster.nodes[0]) == {2}, "the command returned before the version rose")


def the_old_command_outlasts_a_slow_migration_without_slots(tools, directory):
    with office(tools, directory, 3, has_slots=False) as cluster:
        deploy(cluster.nodes, 1, [OLD_PROTOCOL])
        must(cluster.nodes[0], "Set", show="0", code="slow")
        deploy(cluster.nodes, 2, [OLD_PROTOCOL])
        wait_until("the upgrade", lambda: finish_slowly(tools, cluster, "--protocol-version", "8"), 200)
        wait_until("the new version", lambda: all(call(node, "Stats", show="0").get("version") == 2 for node in cluster.nodes), 60)


def writes_go_on_when_the_coordinator_dies_in_the_last_trial(tools, directory):
    with office(tools, directory, 3, has_slots=False) as cluster:
        deploy(cluster.nodes, 1, [OLD_PROTOCOL])
        must(cluster.nodes[0], "Set", show="0", code="slow")
        deploy(cluster.nodes, 2, [OLD_PROTOCOL])
        leader = wait_until("a leader", lambda: tools.leader(cluster.nodes))
        other = next(node for node in cluster.nodes if node is not leader)

        def refusal():
            return call(other, "Set", {"Grpc-Timeout": "1S"}, show="0", code="slow").get("message", "")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(run, [tools.lockstep, "upgrade", "finish", "--protocol-version", "8", "--endpoints", leader.client], timeout=200)
            wait_until("the hold", lambda: "commands pause" in refusal(), 60)
            leader.kill()
            # The hold itself has 30 s left.
            wait_until("a write", lambda: not refusal(), 20)


def a_crashing_migration_ends_one_member(tools, directory, is_old=False):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    finish = ["upgrade", "finish"] + (["--protocol-version", "8"] if is_old else [])
    with office(tools, directory, 4, has_slots=not is_old) as cluster:
        deploy(cluster.nodes, 1, [OLD_PROTOCOL] if is_old else [])
        must(cluster.nodes[0], "Set", show="0", code="fatal")
        deploy(cluster.nodes, 2, [OLD_PROTOCOL] if is_old else [])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            refusal = pool.submit(wait_until, "the refusal", lambda: "has crashed" in admin(tools, cluster, *finish)[1], 120)

            def supervise():
                for node in cluster.nodes:
                    if not node.alive():
                        node.kill()
                        node.start()
                return refusal.done()
            wait_until("the command ends", supervise, 400)
            refusal.result()
        crashes = [node.log().count("Query crashed") for node in cluster.nodes]
        check(sum(crashes) == 1, f"crashes: {crashes}")
        wait_until("commands go on", lambda: "message" not in call(cluster.nodes[0], "Set", show="0", code="fine"), 60)
        check(versions(cluster.nodes[0]) == {1}, "a slot was raised")


def so_it_does_with_the_old_command_without_slots(tools, directory):
    a_crashing_migration_ends_one_member(tools, directory, is_old=True)


def slots_refuse_a_protocol_that_lacks_them(tools, directory):
    with office(tools, directory, 1) as cluster:
        done = run(cluster.nodes[0].command + ["--max-protocol-version=7"])
        check(done.returncode != 0 and "needs protocol version 8" in done.stdout + done.stderr, done)


def a_jump_over_a_long_conversion_needs_consent(tools, directory):
    with office(tools, directory, 1) as cluster:
        node, = cluster.nodes
        deploy([node], 1)
        for first in range(0, 35000, 5000):
            must(node, "Print", show="0", first=first, count=5000)
        deploy([node], 3)
        code, text = admin(tools, cluster, "upgrade", "finish")
        check(code == 1 and "--in-steps" in text and versions(node) == {1}, text)
        code, text = admin(tools, cluster, "upgrade", "finish", "--in-steps")
        check(code == 0 and versions(node) == {3}, text)


def an_index_answers_during_a_conversion(tools, directory):
    with office(tools, directory, 1) as cluster:
        node, = cluster.nodes
        deploy([node], 1)
        for first in range(0, 20000, 5000):
            must(node, "Print", show="0", first=first, count=5000)
        deploy([node], 2)
        code, text = admin(tools, cluster, "upgrade", "finish")
        check(code == 0, text)
        sent = 0
        while sent == 0 or admin(tools, cluster, "service", "migrations")[1].startswith("{"):
            check(must(node, "Check", show="0", code="19999").get("count") == 1, "the index lacks a row")
            check(not must(node, "Check", show="0", code="none").get("count"), "the index has made up a row")
            check(call(node, "Set", show="0", first=20000, code="19998").get("code") == 6, "a duplicate got in")
            must(node, "Admit", show="0", code="19999")
            sent += 1
        wait_until("all messages arrive", lambda: must(node, "Stats", show="0").get("count") == sent)


if __name__ == "__main__":
    main([a_failure_in_one_slot_leaves_all_at_the_old_version, a_slow_migration_gets_its_time, a_crashing_migration_ends_one_member,
          a_jump_over_a_long_conversion_needs_consent, an_index_answers_during_a_conversion,
          the_old_command_outlasts_a_slow_migration_without_slots, so_it_does_with_the_old_command_without_slots,
          slots_refuse_a_protocol_that_lacks_them, writes_go_on_when_the_coordinator_dies_in_the_last_trial,
          the_holds_outlast_a_slow_trial_before_the_protocol_rises])
