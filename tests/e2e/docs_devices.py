#!/usr/bin/env python3
"""Reads, concurrent edits, restricted tokens, a mistyped first sync and an export lose nobody's writes."""

import json
import os
import pathlib
import time

from docs_lost_hub import Site
from support import check, main, wait_until


def equal(found, expected):
    check(found == expected, "%r is not %r" % (found, expected))


def lines(done):
    check(done.returncode == 0, done.stderr)
    return [json.loads(line) for line in done.stdout.splitlines()]


def annotate(store, **fields):
    store.must({"update": "c", "updates": [{"q": {}, "u": {"$set": fields}, "multi": True, "bookkeeping": True}]})


def token_of(site, **claims):
    return site.post("/v1/tokens", site.hub.admin, **{"ns": ["default"], "perms": ["push", "pull"], **claims})["token"]


def bookkeeping_loses_in_either_order(tools, directory):
    with Site(tools, directory) as site:
        writer, reader = site.store("writer"), site.store("reader")
        guest = site.store("reader")
        for turn, order in enumerate([(writer, reader), (reader, writer)]):
            writer.put(changed=1, deleted=1, kept=1)
            writer.sync()
            reader.sync()
            writer.put(changed=2)
            writer.delete("deleted")
            annotate(reader, seen=-1)
            annotate(guest, seen=turn)
            order[0].sync()
            for store in reversed(order):
                store.sync().expect(changed=2, kept=1)
            equal([one.get("seen") for one in lines(writer.docs("find", "c", "{}"))], [None, turn])


def refused_bookkeeping_takes_no_write_with_it(tools, directory):
    with Site(tools, directory) as site:
        store, reader = site.store("store"), site.store("reader", perms="pull")
        store.put(a=1, b=1)
        store.sync()
        site.post("/v1/schemas", coll="c", schema={"properties": {"seen": {"maximum": 1}}})
        annotate(store, seen=2)
        store.put(a=2)
        store.sync().expect(a=2, b=1)
        backup = site.hub.back_up(site.node)
        annotate(store, seen=1)
        store.sync()
        reader.sync()
        site.hub.restore(site.node, backup)
        for one in reader, store, reader:
            one.sync().expect(a=2, b=1)
        equal(len(lines(reader.docs("find", "c", '{"seen": 1}'))), 2)


def reads_do_not_stop_a_store_that_cannot_push(tools, directory):
    with Site(tools, directory) as site:
        writer, reader = site.store("writer"), site.store("reader", perms="pull")
        writer.must({"remember": "memories", "text": "Ann drinks tea", "id": "tea"})
        for turn in range(5):
            writer.put(a=turn)
            writer.sync()
            reader.sync().expect(a=turn)
            annotate(reader, seen=1)
            reader.must({"recall": "memories", "query": "tea", "touch": True})
            reader.must({"revise": "memories", "id": "tea", "vector": [1, turn]})
        equal(reader.sync().must({"syncStatus": 1})["queued"], 4)
        reader.put(b=1)
        writer.put(a=5)
        writer.sync()
        reader.sync(refusal="E_FORBIDDEN")
        reader.expect(a=5, b=1)
        reader.perms = "push,pull"
        for store in reader, writer:
            store.sync().expect(a=5, b=1)
        equal([one["uses"] for one in lines(writer.docs("find", "memories.meta", "{}"))], [5])


def a_filtered_token_syncs_only_its_documents(tools, directory):
    with Site(tools, directory) as site:
        server, rival, device = site.store("server"), site.store("rival"), site.store("device")
        token = token_of(site, filters=[site.post("/v1/filters", filter={"v": "bob"})["id"]])
        sync = {"sync": site.hub.urls(), "token": token, "tenant": "acme"}
        rival.put(contested="ann")
        rival.sync()
        server.put(taken="ann", moved="bob", given="bob", contested="bob")
        server.sync()
        device.put(taken="bob", own="bob")
        check("sync with the filter" in device.ask(sync)["message"], "no advice")
        device.must({**sync, "filter": {"v": "bob"}})
        server.put(moved="ann")
        server.sync()
        device.delete("moved")
        device.put(given="ann", forged="ann")
        device.must({"createIndexes": "c", "indexes": [{"key": {"v": 1}}]})
        check("registered filters" in device.must(sync)["notSynced"][0], "the index is shared")
        server.sync().expect(conflicts=1, taken="ann", moved="ann", given="bob", contested="bob", own="bob")
        equal([one["_id"] for one in lines(device.docs("find", "c", "{}"))], ["contested", "given", "own"])
        equal(device.docs("conflicts").stdout, "")
        equal({one["id"]: one["code"] for one in lines(device.docs("rejected"))},
              dict.fromkeys(["taken", "forged", "moved", "given"], "E_FORBIDDEN"))


def a_filtered_token_keeps_what_it_cannot_give_a_restored_hub(tools, directory):
    with Site(tools, directory) as site:
        server, device = site.store("server"), site.store("device")

        def sync_device():
            token = token_of(site, filters=[site.post("/v1/filters", filter={"v": "bob"})["id"]])
            return device.ask({"sync": site.hub.urls(), "token": token, "tenant": "acme", "filter": {"v": "bob"}})
        server.put(ticket="ann")
        server.sync()
        backup = site.hub.back_up(site.node)
        server.put(ticket="bob")
        server.sync()
        sync_device()
        device.must({"update": "c", "updates": [{"q": {"_id": "ticket"}, "u": {"$set": {"work": "done"}}}]})
        equal(sync_device()["queued"], 0)
        site.hub.restore(site.node, backup)
        check("outside this token's filters" in sync_device()["message"], "no advice")
        device.expect(ticket="bob")
        server.sync()
        equal(sync_device()["queued"], 0)
        server.sync().expect(ticket="bob")
        equal(lines(server.docs("find", "c", "{}"))[0]["work"], "done")


def a_refused_first_sync_can_be_corrected(tools, directory):
    with Site(tools, directory) as site:
        right = {"sync": site.hub.urls(), "token": token_of(site), "tenant": "acme", "ns": "default"}
        single, live = site.store("single"), site.store("live")
        single.put(a=1)
        live.put(b=1)
        for wrong in {"tenant": "acmee"}, {"ns": "other", "collections": ["d"]}, {"token": "unknown"}, {"filter": {"$no": 1}}:
            check("code" in single.ask({**right, **wrong}), "%s was accepted" % wrong)
            equal(single.must({"syncStatus": 1})["queued"], 0)
        live.must({**right, "tenant": "acmee", "live": True})
        wait_until("the refusal", lambda: "lastFailure" in live.must({"syncStatus": 1}))
        live.must({"stopSync": 1})
        single.must(right)
        live.must(right)
        live.expect(a=1, b=1)
        equal(live.ask({**right, "ns": "other"})["code"], "E_SYNCED")


def expiry_loses_against_edits_and_refreshes(tools, directory):
    with Site(tools, directory) as site:
        busy, idle = site.store("busy"), site.store("idle")
        past, future = {"$date": "2001-01-01T00:00:00Z"}, {"$date": "2200-01-01T00:00:00Z"}
        idle.must({"createIndexes": "c", "indexes": [{"key": {"ends": 1}, "expireAfterSeconds": 0}]})
        busy.must({"insert": "c", "documents": [{"_id": key, "v": 1, "ends": past} for key in ("edited", "used", "annotated", "left")]})
        soon = {"$date": {"$numberLong": str(int(time.time() * 1000) + 1500)}}
        busy.must({"insert": "c", "documents": [{"_id": "extended", "v": 1}], "expiresAt": soon})
        busy.sync().put(edited=2)
        busy.must({"update": "c", "updates": [{"q": {"_id": "extended"}, "u": {"v": 2}, "upsert": True, "expiresAt": future},
                                              {"q": {"_id": "used"}, "u": {"$set": {"ends": future}}, "bookkeeping": True},
                                              {"q": {"_id": "annotated"}, "u": {"$set": {"seen": 1}}, "bookkeeping": True}]})
        wait_until("all to be deleted", lambda: not lines(idle.sync().docs("export", "c", "--expired")))
        busy.sync()
        for store in idle, busy:
            store.sync().expect(edited=2, used=1, extended=2)


def a_store_changes_its_filter_and_adds_collections(tools, directory):
    with Site(tools, directory) as site:
        store, other = site.store("store"), site.store("other")
        other.put(theirs="ann", deleted="ann", bob="bob")
        other.sync()
        store.put(own="ann", deleted="never shared")
        store.delete("deleted")
        store.sync("--collections", "mistyped").sync("--collections", "c", "--filter", '{"v": "an"}').expect()
        store.put(unpushed="ann")
        anns = dict.fromkeys(["theirs", "deleted", "own", "unpushed"], "ann")
        store.sync("--collections", "c", "--filter", '{"v": "ann"}').sync("--collections", "c").expect(**anns)
        store.sync(refusal="syncs only c").sync("--collections", "d", refusal="cannot stop syncing c")
        store.sync("--collections", "c", "--ns", "other", refusal='bound to the ns "default"')
        sync = {"sync": site.hub.urls(), "token": token_of(site)}
        store.must({**sync, "live": True})
        wait_until("the live sync", lambda: store.must({"syncStatus": 1})["running"])
        store.must({**sync, "filter": {}})
        other.put(later="bob")
        other.sync()
        wait_until("the new filter to stay", lambda: store.must({"get": "c", "id": "later"}).get("document"))
        for one in store, other:
            one.expect(bob="bob", later="bob", **anns)
        equal(store.docs("doctor").returncode, 0)


def a_filtered_token_is_refused_before_it_harms_a_store(tools, directory):
    with Site(tools, directory) as site:
        new, old = site.store("new"), site.store("old")
        token = token_of(site, filters=[site.post("/v1/filters", filter={"user": "ann"})["id"]])
        unfiltered = {"sync": site.hub.urls(), "token": token, "tenant": "acme"}
        sync = {**unfiltered, "filter": {"user": "ann"}}
        old.sync()
        for store in new, old:
            store.put(stray=1)
            check("sync with the filter" in store.ask(unfiltered)["message"], "no advice")
            check('"stray" in c' in store.ask(sync)["message"], "the document is not named")
            store.must({**sync, "live": True})
            wait_until("the refusal", lambda: "lastFailure" in store.must({"syncStatus": 1}))
            store.must({"stopSync": 1})
            store.expect(stray=1)
        old.sync().must({"insert": "c", "documents": [{"_id": "unpushed", "user": "ann", "v": 1}]})
        equal(old.must(sync)["pushed"], 1)
        old.expect(unpushed=1)
        new.must({"remember": "memories", "text": "Ann drinks tea", "user": "ann"})
        equal(new.must({**sync, "collections": ["memories", "memories.meta"]}).get("notSynced"), None)
        new.expect(stray=1)


def a_store_with_other_users_documents_pulls_and_keeps_them(tools, directory):
    with Site(tools, directory) as site:
        server, device = site.store("server"), site.store("device")
        token = token_of(site, filters=[site.post("/v1/filters", filter={"v": "bob"})["id"]])
        sync = {"sync": site.hub.urls(), "token": token, "tenant": "acme", "filter": {"v": "bob"}}
        server.put(first="bob")
        server.sync()
        device.put(own="bob", stray="ann")
        for _ in range(2):
            check("pushes nothing" in device.ask(sync)["message"], "no advice")
            device.expect(first="bob", own="bob", stray="ann")
        server.put(second="bob")
        server.sync().expect(first="bob", second="bob")
        device.must({**sync, "live": True})
        wait_until("the live pull", lambda: len(lines(device.docs("find", "c", "{}"))) == 4)
        device.delete("stray")
        wait_until("the push", lambda: len(lines(server.sync().docs("find", "c", "{}"))) == 3, 90)
        server.expect(first="bob", second="bob", own="bob")


def an_import_restores_the_expiry(tools, directory):
    with Site(tools, directory) as site:
        store, file = site.store("store"), os.path.join(directory, "c.jsonl")
        store.put(a=1, c=1)
        store.must({"insert": "c", "documents": [{"_id": "b"}], "expiresAt": {"$date": "2200-01-01T00:00:00Z"}})

        def content(collection):
            found = [store.must({"get": collection, "id": key}) for key in "abcd"]
            return [(one.get("document"), one.get("expiresAt")) for one in found]

        expired = '{"_id": "d", "_lockstep_expires_at": {"$date": "2001-01-01T00:00:00Z"}}'
        for name, exporting, importing in ("x", [], []), ("x", [], ["--resume"]), ("y", ["--relaxed"], ["--upsert"]):
            pathlib.Path(file).write_text(store.docs("export", "c", *exporting).stdout + expired)
            check("1 left out" in store.docs("import", name, file, *importing).stdout, "the expired document is not reported")
            equal(content(name), content("c"))
        store.docs("import", "z", file, "--no-expiry")
        equal(content("z")[1::2], [({"_id": "b"}, None), ({"_id": "d"}, None)])
        check("expires" not in store.docs("export", "c", "--no-expiry").stdout, "--no-expiry is ignored")


def memorize(store, command, id, **fields):
    return store.must({command: "memories", "id": id, **fields})


def recalled(store):
    return {one["id"]: one for one in store.must({"recall": "memories"})["results"]}


def sync_conflicts(site, store):
    return store.must({"sync": site.hub.urls(), "token": token_of(site), "tenant": "acme"}).get("conflicts", [])


def metadata_undoes_neither_a_correction_nor_forgetting(tools, directory):
    with Site(tools, directory) as site:
        desk, phone = site.store("desk"), site.store("phone")
        for turn, order in enumerate([(desk, phone), (phone, desk)]):
            memorize(desk, "remember", "gate", text="The flight leaves from gate 5", tags=["old"])
            memorize(desk, "remember", "pin", text="The PIN is 9876")
            desk.sync()
            phone.sync()
            for gate in range(50, 1, -1):  # more versions than the hub keeps
                memorize(desk, "revise", "gate", text="The flight leaves from gate %d" % gate, tags=["work"])
            memorize(desk, "forget", "pin")
            memorize(phone, "revise", "gate", tags=["old", "travel"])
            memorize(phone, "revise", "pin", importance=1)
            equal([sync_conflicts(site, store) for store in order * 2], [[]] * 4)
            for store in desk, phone, site.store("fresh%d" % turn, perms="pull").sync():
                equal([(one["text"], one["tags"], one.get("conflicts")) for one in recalled(store).values()],
                      [("The flight leaves from gate 2", ["travel", "work"], None)])
            memorize(desk, "forget", "gate")


def a_conflict_shows_until_it_is_decided(tools, directory):
    with Site(tools, directory) as site:
        desk, phone = site.store("desk"), site.store("phone")
        for id in "day", "room":
            memorize(desk, "remember", id, text="unknown " + id)
        desk.sync()
        phone.sync()
        memorize(desk, "revise", "day", text="Monday")
        memorize(desk, "forget", "room")
        memorize(phone, "revise", "day", text="Friday")
        memorize(phone, "revise", "room", text="Attic")
        desk.sync()
        both = [{"collection": "memories", "id": id} for id in ("day", "room")]
        equal(sync_conflicts(site, phone), both)
        memorize(phone, "revise", "day", tags=["plan"])
        phone.sync()
        flags = ["--hub", site.hub.urls(), "--token-file", site.hub.token("token"), "--tenant", "acme"]
        equal(lines(desk.docs("sync", *flags, "-w", "json"))[0]["conflicts"], both)
        day, room = recalled(desk)["day"], recalled(desk)["room"]
        equal(sorted(one["text"] for one in [day, *day["conflicts"]]), ["Friday", "Monday"])
        check("conflict" in day["why"] and "tags" not in day["conflicts"][0] and room["conflicts"][0]["forgotten"], repr([day, room]))
        memorize(desk, "revise", "day", text=day["text"])
        memorize(desk, "forget", "room")
        equal([sync_conflicts(site, store) for store in (desk, phone)], [[], []])
        equal([(one["text"], one.get("conflicts")) for one in recalled(phone).values()], [(day["text"], None)])


def a_store_that_joined_after_the_deletion_can_purge(tools, directory):
    with Site(tools, directory) as site:
        desk, phone = site.store("desk"), site.store("phone")
        memorize(desk, "remember", "pin", text="The PIN is 9876", user="ann")
        memorize(desk, "forget", "pin", user="ann")
        desk.sync()
        phone.sync()
        equal(memorize(phone, "forget", "pin", purge=True, user="bob")["n"], 0)
        phone.sync()
        desk.sync()
        check(desk.ask({"memoryHistory": "memories", "id": "pin"})["ok"], "another user has purged the memory")
        equal(memorize(phone, "forget", "pin", purge=True)["n"], 0)
        phone.sync()
        desk.sync()
        equal(desk.ask({"memoryHistory": "memories", "id": "pin"})["code"], "NOT_FOUND")
        equal(memorize(desk, "forget", "pin", purge=True, user="ann")["n"], 0)


def a_purge_spares_the_user_who_took_the_id(tools, directory):
    with Site(tools, directory) as site:
        ann, bob = site.store("ann"), site.store("bob")
        memorize(bob, "remember", "door", text="Bob's code", user="bob")
        memorize(bob, "forget", "door", user="bob")
        bob.sync("--filter", '{"user": "bob"}')
        memorize(ann.sync(), "remember", "door", text="Ann's code", user="ann")
        ann.sync()
        equal(bob.sync().ask({"forget": "memories", "id": "door", "purge": True, "user": "bob"})["code"], "E_SYNCED")


def opposite_links_leave_the_later_fact(tools, directory):
    with Site(tools, directory) as site:
        desk, phone = site.store("desk"), site.store("phone")
        for city, year in ("Oslo", 2001), ("Bern", 2005):
            memorize(desk, "remember", city, text="Ann lives in " + city, at={"$date": f"{year}-01-01T00:00:00Z"}, detect=False)
        desk.sync()
        phone.sync()
        desk.must({"link": "memories", "from": "Oslo", "to": "Bern", "type": "supersedes"})
        phone.must({"link": "memories", "from": "Bern", "to": "Oslo", "type": "supersedes"})
        for store in desk, phone, desk:
            store.sync()
        equal({id: one.get("supersededBy") for id, one in recalled(desk).items()}, {"Oslo": "Bern", "Bern": None})


def a_collection_opts_in_to_merging(tools, directory):
    with Site(tools, directory) as site:
        one, other = site.store("one", perms="push,pull,admin"), site.store("other")
        one.put(a={"x": 0, "y": 0})
        one.sync()
        other.sync().put(a={"x": 0, "y": 2})
        equal(one.docs("policy", "c", "--merge-fields", "on").returncode, 0)
        one.put(a={"x": 1, "y": 0})
        one.sync()
        for store in other, one:
            store.sync().expect(a={"x": 1, "y": 2})


def the_last_write_or_clock_does_not_choose_the_current_fact(tools, directory):
    with Site(tools, directory) as site:
        store = site.store("store")
        ahead = {"$date": "2200-01-01T00:00:00Z"}
        for one in ({"_id": "old", "text": "Oslo", "key": "city"}, {"_id": "new", "text": "Bern", "key": "city", "position": 1},
                    {"_id": "yes", "text": "Ann likes tea", "at": ahead, "clockAt": ahead}):
            store.must({"insert": "memories", "documents": [one]})
        memorize(store, "revise", "old", tags=["north"])
        equal(recalled(store)["old"].get("supersededBy"), "new")
        memorize(store, "remember", "no", text="Ann doesn't like tea")
        equal(store.must({"recall": "memories", "query": "tea"})["results"][0]["id"], "no")


if __name__ == "__main__":
    main([bookkeeping_loses_in_either_order, refused_bookkeeping_takes_no_write_with_it, reads_do_not_stop_a_store_that_cannot_push,
          a_filtered_token_syncs_only_its_documents, a_refused_first_sync_can_be_corrected, an_import_restores_the_expiry,
          expiry_loses_against_edits_and_refreshes, a_store_changes_its_filter_and_adds_collections,
          a_filtered_token_is_refused_before_it_harms_a_store, a_filtered_token_keeps_what_it_cannot_give_a_restored_hub,
          a_store_with_other_users_documents_pulls_and_keeps_them, metadata_undoes_neither_a_correction_nor_forgetting,
          a_conflict_shows_until_it_is_decided, a_collection_opts_in_to_merging, the_last_write_or_clock_does_not_choose_the_current_fact,
          a_store_that_joined_after_the_deletion_can_purge, opposite_links_leave_the_later_fact, a_purge_spares_the_user_who_took_the_id])
