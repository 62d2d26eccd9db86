#!/usr/bin/env python3
"""A box office with slots gets changed programs, a new member and a restore, and sells no seat twice."""

import contextlib
import copy
import http.client
import json
import re
import shutil
import uuid

from elastic_cluster import ElasticCluster
from hub_api import same
from redeploy import another_build
from support import FIXED_MEMORY, check, main, run, wait_until

TRANSIENT_CODES = (4, 8, 10, 14)
FAILED_PRECONDITION, ALREADY_EXISTS, OUT_OF_RANGE = 9, 6, 11


class BoxOffice(ElasticCluster):
    def __init__(self, tools, directory, flags=(), founders=1):
        tools = copy.copy(tools)
        tools.serve = ["env", "CHANGE=", tools.build + "/tests/seats-server", FIXED_MEMORY]
        super().__init__(tools, directory, lambda _: list(flags), founders=founders)


def post(node, method, **request):
    """Returns the lines of the answer. Repeats the request with one idempotency key until the member answers."""
    headers = {"Idempotency-Key": str(uuid.uuid4())}

    def attempt():
        with contextlib.suppress(OSError, http.client.HTTPException):
            with contextlib.closing(http.client.HTTPConnection(node.client, timeout=60)) as connection:
                connection.request("POST", "/seats.Seats/" + method, json.dumps(request), headers)
                lines = [json.loads(line) for line in connection.getresponse().read().splitlines()]
                return None if any(code_of(line) in TRANSIENT_CODES for line in lines) else [lines]

    return wait_until(method, attempt, 60)[0]


def code_of(line):
    error = line.get("error")
    return error.get("code", error.get("grpc_code")) if isinstance(error, dict) else line.get("code")


def call(node, method, **request):
    return post(node, method, **request)[0]


def start(node, change=""):
    node.command[1] = "CHANGE=" + change
    node.start()


def expect_refusal(node, change, *texts):
    before = len(node.log())
    start(node, change)
    wait_until(f"the refusal of {change}", lambda: not node.alive(), 60)
    log = node.log()[before:]
    check(node.kill() == 1 and all(text in log for text in texts), log)
    return log


def dead_letters(office):
    return [json.loads(line)["id"] for line in office.ok("outbox", "list", "--dead").splitlines()]


def changed_programs_are_refused(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        node = office.nodes[0]
        names = [f"{part}{number}" for part in ("row", "box") for number in range(10)]
        for name in names:
            same(call(node, "Book", name=name)["name"], name)
        call(node, "Give", name="row0", text="bob", points=5)
        wait_until("a dead letter", lambda: dead_letters(office), 60)
        same(node.terminate(), 0)
        expect_refusal(node, "key", "the key function of the method", "keep the old key function")
        log = expect_refusal(node, "rare-key", "has changed for the key of a stored row")
        check(not any(name in log for name in names), "the log shows a user's key")
        expect_refusal(node, "gift", "the inbox 'gift'", "an inbox with a new name")
        start(node, "fragile-key")
        wait_until("the crash", lambda: not node.alive(), 60)
        node.kill()
        check(re.search("The key function of 'seats.Seats/.*synthetic sample.*IgnoreStoredType", node.log()), node.log()[-2000:])
        start(node)
        same({code_of(call(node, "Book", name=name)) for name in names}, {ALREADY_EXISTS})
        call(node, "Book", name="bob")
        office.ok("outbox", "retry", "--all")
        same(call(node, "Get", name="bob")["points"], "5")
        wait_until("a healthy cluster", lambda: office.call("doctor").returncode == 0, 60)


def an_idle_service_forgets_an_ignored_type(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        node = office.nodes[0]
        call(node, "Book", name="bob")
        call(node, "Give", name="row0", text="bob", points=5)
        wait_until("the gift", lambda: call(node, "Get", name="bob").get("points") == "5", 60)
        same(node.terminate(), 0)
        expect_refusal(node, "gift", "the inbox 'gift'", "IgnoreStoredType")
        start(node, "ignored-gift")
        wait_until("the deletions", lambda: "service.types_forgotten" in node.log(), 60)
        same(node.terminate(), 0)
        start(node, "gift")
        call(node, "Give", name="row0", text="bob", points=2)
        wait_until("the new gift", lambda: call(node, "Get", name="bob").get("points") == "7", 60)


def an_idle_service_records_a_type_that_is_no_longer_ignored(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        node = office.nodes[0]
        call(node, "Give", name="row0", text="bob", points=5)
        wait_until("a dead letter", lambda: dead_letters(office), 60)
        same(node.terminate(), 0)
        for change, event in (("ignored-gift", "service.types_forgotten"), ("", "service.types_recorded")):
            before = len(node.log())
            start(node, change)
            wait_until(event, lambda: event in node.log()[before:], 60)
            same(node.terminate(), 0)
        expect_refusal(node, "gift", "the inbox 'gift'")


def a_new_member_does_not_route_by_another_key_function(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        founder = office.nodes[0]
        names = [f"row{number}" for number in range(10)]
        for name in names:
            call(founder, "Book", name=name)
        office.tools.serve[1] = "CHANGE=key"
        office.grow(2, voters=1)
        joiner = office.nodes[1]
        same({code_of(call(joiner, "Book", name=name)) for name in names}, {FAILED_PRECONDITION})
        wait_until("the doctor's finding", lambda: "the key function of the method" in office.call("doctor").stdout, 60)
        same(call(founder, "Get", name="row1")["name"], "row1")
        joiner.terminate()
        start(joiner)
        same({code_of(call(joiner, "Book", name=name)) for name in names}, {ALREADY_EXISTS})


def a_new_member_does_not_take_another_cursor_for_the_clusters(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.nodes[0].command[1] = "CHANGE=text-cursor"
        office.start()
        call(office.nodes[0], "Book", name="row0")
        office.tools.serve[1] = "CHANGE=short-cursor"
        office.grow(2, voters=1)
        wait_until("the doctor's finding", lambda: "the cursor of the stream 'rows'" in office.call("doctor").stdout, 60)
        joiner = office.nodes[1]
        joiner.terminate()
        expect_refusal(joiner, "short-cursor", "the cursor of the stream 'rows'")
        start(joiner, "text-cursor")
        same(call(joiner, "Get", name="row0")["name"], "row0")


def a_wider_cursor_on_one_member_does_not_shut_out_the_others(tools, directory):
    with BoxOffice(tools, directory) as office:
        founder = office.nodes[0]
        founder.command[1] = "CHANGE=short-cursor"
        office.start()
        call(founder, "Book", name="row0")
        office.tools.serve[1] = "CHANGE=wide-cursor"
        office.grow(2, voters=1)
        call(office.nodes[1], "Book", name="row1")
        office.nodes[1].terminate()
        same(founder.terminate(), 0)
        for node in office.nodes:
            start(node, "short-cursor")
        same(call(founder, "Get", name="row1")["name"], "row1")


def swapped_fields_are_refused_without_a_stored_record(tools, directory):
    with BoxOffice(tools, directory) as office:
        founder = office.nodes[0]
        founder.command[1] = "CHANGE=tabs"
        office.start()
        wait_until("the protocol version", lambda: "service.types_recorded" in founder.log(), 60)
        call(founder, "OpenTab", name="bob", points=5)
        founder.kill()
        expect_refusal(founder, "swapped-tabs", "replay refused")
        start(founder, "tabs")
        same(call(founder, "GetTab", name="bob")["points"], "5")
        office.tools.serve[1] = "CHANGE=swapped-tabs"
        joiner = office.join(is_learner=True)
        wait_until("the refusal of the new member", lambda: "the table 'tabs' was stored with another type" in joiner.log(), 60)
        joiner.terminate()
        start(joiner, "tabs")
        same(call(joiner, "GetTab", name="bob")["points"], "5")


def swapped_fields_are_refused_without_the_divergence_check(tools, directory):
    with BoxOffice(tools, directory, ["--divergence-check-interval", "0"]) as office:
        founder = office.nodes[0]
        founder.command[1] = "CHANGE=tabs"
        office.start()
        wait_until("the protocol version", lambda: "service.types_recorded" in founder.log(), 60)
        call(founder, "OpenTab", name="bob", points=5)
        founder.kill()
        expect_refusal(founder, "swapped-tabs", "the table 'tabs' was stored with another type")
        start(founder, "tabs")
        same(call(founder, "GetTab", name="bob")["points"], "5")


def a_member_with_another_conversion_needs_no_repair(tools, directory, old_flags=()):
    """The table is empty, so both conversions write the same rows."""
    with BoxOffice(tools, directory, founders=3) as office:
        for node in office.nodes:
            node.command[1] = "CHANGE=tabs"
            node.command += old_flags
        office.start()
        call(office.nodes[0], "Book", name="row1")

        def deploy(node, change):
            node.terminate()
            node.command = [word for word in node.command if word not in old_flags]
            start(node, change)
            call(node, "Get", name="row1")
        for node, change in zip(office.nodes, ("misplaced-tabs", "moved-tabs", "moved-tabs")):
            deploy(node, change)
        wait_until("the refusal", lambda: "differ in the migration 'tabs" in office.call("upgrade", "finish").stderr, 60)
        deploy(office.nodes[0], "moved-tabs")
        wait_until("the upgrade", lambda: office.call("upgrade", "finish").returncode == 0, 60)
        call(office.nodes[0], "Book", name="row2")
        office.tools.serve[1] = "CHANGE=misplaced-tabs"
        new = office.join(is_learner=True)
        wait_until("the new member's refusal", lambda: "replay refused" in new.log() or "stored schema" in new.log(), 60)
        new.kill()
        start(new, "moved-tabs")
        for node in office.nodes:
            same(call(node, "Get", name="row2")["name"], "row2")


def nor_does_one_when_the_protocol_rises_too(tools, directory):
    a_member_with_another_conversion_needs_no_repair(tools, directory, ["--max-protocol-version=8"])


def an_upgrade_needs_one_build_or_the_operators_word(tools, directory):
    with BoxOffice(tools, directory, founders=3) as office:
        for node in office.nodes:
            node.command[1] = "CHANGE=tabs"
        office.start()

        def deploy(node):
            node.terminate()
            start(node, "moved-tabs")
            call(node, "Get", name="row1")
        odd = office.nodes[0]
        odd.command[2] = another_build(odd.command[2], directory)
        for node in office.nodes:
            deploy(node)

        def refused_builds():
            return re.search(r"run different builds.* (build:\w+),(build:\w+)", office.call("upgrade", "finish").stderr)
        # The word for one build says nothing of the other, whichever leads.
        for token in wait_until("the refusal", refused_builds, 60).groups():
            for node in office.nodes:
                node.command += ["--accept-replay", token]
                deploy(node)
                del node.command[-2:]
            wait_until("the refusal despite " + token, refused_builds, 60)

        def follow_advice():
            done = office.call("upgrade", "finish")
            if advice := re.search(r"member (\w+) and .* (--accept-replay) (build:\w+,build:\w+)", done.stderr):
                named, = (node for node in office.nodes if tools.status(node)["member_id"] == int(advice[1], 16))
                named.command += advice.group(2, 3)
                deploy(named)
            return done.returncode == 0
        wait_until("the upgrade", follow_advice, 60)
        call(odd, "Book", name="row1")
        check(all(call(node, "Get", name="row1")["name"] == "row1" for node in office.nodes), "a member has another state")


def cursors_tokens_and_ids_notice_a_restore(tools, directory):
    with BoxOffice(tools, directory) as office:
        office.start()
        node = office.nodes[0]

        def follow(cursor):
            return post(node, "News", name="hall", cursor=cursor)

        def add_dead_letter():
            call(node, "Give", name="hall", text="nobody", points=1)
            return wait_until("a dead letter", lambda: dead_letters(office), 60)[0]

        call(node, "Announce", name="hall", text="kept")
        office.ok("backup", "create", directory + "/backup")
        lost_ids = [int(call(node, "Announce", name="hall", text="lost")["id"]) for _ in range(2)]
        lost_cursor = follow(0)[-1]["result"]["cursor"]
        same(lost_cursor, "3")
        lost_token = call(node, "Archive", name="hall")["token"]
        lost_letter = add_dead_letter()

        for _ in range(2):
            node.kill()
            shutil.rmtree(node.data_dir)
            restored = run([*node.command, "--restore-from", directory + "/backup"], timeout=300)
            check(restored.returncode == 0, restored.stderr)
            node.start()
            ids = [int(call(node, "Announce", name="hall", text=f"new {number}")["id"]) for number in range(4)]
            check(max(lost_ids) < min(ids) and max(ids) < 2 ** 53, (lost_ids, ids))
            same([code_of(line) for line in follow(lost_cursor)], [OUT_OF_RANGE])
            same(code_of(call(node, "Archive", name="hall", token=lost_token)), OUT_OF_RANGE)
            letter = add_dead_letter()
            office.refused("before a restore", "outbox", "drop", lost_letter)
            same(dead_letters(office), [letter])
            office.ok("outbox", "drop", letter)

            news = [line["result"] for line in follow(0)]
            same([line["result"]["text"] for line in follow(news[2]["cursor"])], ["new 2", "new 3"])
            token = call(node, "Archive", name="hall")["token"]
            same(call(node, "Archive", name="hall", token=token)["text"], "new 0")
            lost_ids, lost_cursor, lost_token, lost_letter = ids, news[2]["cursor"], token, letter


def slots_notice_the_restore_of_an_older_backup(tools, directory):
    with BoxOffice(tools, directory) as office:
        node = office.nodes[0]
        node.command += ["--max-protocol-version", "8"]
        office.start()
        call(node, "Announce", name="hall", text="kept")
        office.ok("backup", "create", directory + "/backup")
        call(node, "Announce", name="hall", text="lost")
        lost_cursor = post(node, "News", name="hall")[-1]["result"]["cursor"]

        node.kill()
        shutil.rmtree(node.data_dir)
        del node.command[-2:]
        restored = run([*node.command, "--restore-from", directory + "/backup"], timeout=300)
        check(restored.returncode == 0, restored.stderr)
        node.start()
        call(node, "Announce", name="hall", text="new")
        same([code_of(line) for line in post(node, "News", name="hall", cursor=lost_cursor)], [OUT_OF_RANGE])
        same([line["result"]["text"] for line in post(node, "News", name="hall")], ["kept", "new"])


if __name__ == "__main__":
    main([changed_programs_are_refused, an_idle_service_forgets_an_ignored_type,
          an_idle_service_records_a_type_that_is_no_longer_ignored, a_new_member_does_not_route_by_another_key_function,
          a_new_member_does_not_take_another_cursor_for_the_clusters, a_wider_cursor_on_one_member_does_not_shut_out_the_others,
          swapped_fields_are_refused_without_a_stored_record, swapped_fields_are_refused_without_the_divergence_check,
          a_member_with_another_conversion_needs_no_repair, nor_does_one_when_the_protocol_rises_too,
          an_upgrade_needs_one_build_or_the_operators_word, cursors_tokens_and_ids_notice_a_restore,
          slots_notice_the_restore_of_an_older_backup])
