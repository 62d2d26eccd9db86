#!/usr/bin/env python3
"""Stores lose nothing to a hub that was wiped or restored, and give it what it lacks."""

import contextlib
import json
import os
import pathlib
import shutil

from docs_share import Program
from docs_sync import TENANT, Hub
from support import check, main, run, wait_until

SECRET = "zq8xk3vw9plm"


class Site(contextlib.ExitStack):
    """A hub of one node and its stores."""

    def __init__(self, tools, directory):
        super().__init__()
        self.tools, self.directory = tools, directory
        self.hub = self.enter_context(Hub(tools, 1, directory))
        self.node = self.hub.nodes[0]
        self.hub.start()

    def store(self, name, *flags, perms="push,pull"):
        return self.enter_context(SyncedStore(self, name, flags, perms))

    def wipe(self):
        self.node.terminate()
        shutil.rmtree(self.node.data_dir)
        self.hub.start()

    def post(self, path, token_file=None, **body):
        token = pathlib.Path(token_file or self.hub.token("all", "--perms", "pull,admin")).read_text().strip()
        status, text = self.hub.get(self.node, path, {"X-Docs-Protocol": "1", "Authorization": "Bearer " + token}, "POST",
                                    json.dumps({"tenant": "acme", "ns": "default", **body}))
        check(status == 200, text)
        return json.loads(text)


class SyncedStore(Program):
    """A program has the store open, and the command line syncs it as a guest."""

    def __init__(self, site, name, flags, perms):
        self.site, self.flags, self.perms, self.path = site, flags, perms, os.path.join(site.directory, name)
        super().__init__(site.tools, self.path)

    def put(self, **values):
        self.must({"update": "c", "updates": [{"q": {"_id": key}, "u": {"v": v}, "upsert": True} for key, v in values.items()]})

    def delete(self, key):
        self.must({"delete": "c", "deletes": [{"q": {"_id": key}, "limit": 1}]})

    def docs(self, verb, *arguments):
        return run([self.site.tools.lockstep, "docs", verb, self.path, *arguments])

    def sync(self, *flags, refusal=None):
        token = self.site.hub.token("token", "--perms", self.perms)
        done = self.docs("sync", "--hub", self.site.hub.urls(), "--token-file", token, *TENANT, *self.flags, *flags)
        check(done.returncode == 1 and refusal in done.stderr if refusal else done.returncode == 0, done.stdout + done.stderr)
        return self

    def expect(self, conflicts=0, **values):
        found = {one["_id"]: one["v"] for one in map(json.loads, self.docs("find", "c", "{}").stdout.splitlines())}
        check(found == values, "%s has %s, not %s" % (self.path, found, values))
        listed = self.docs("conflicts").stdout
        check(listed.count("loser") == conflicts and not self.docs("rejected").stdout, "conflicts or dead letters: " + listed)

    def files_with(self, text):
        return [file.name for file in pathlib.Path(self.path).rglob("*") if file.is_file() and text.encode() in file.read_bytes()]


def a_wiped_hub_is_refilled_in_either_order(tools, directory):
    with Site(tools, directory) as site:
        current, early, late = site.store("current"), site.store("early"), site.store("late")
        current.put(kept=1, changed=1, deleted=1)
        for store in current, early, late:
            store.sync()
        current.put(changed=2)
        current.delete("deleted")
        current.sync().put(changed=3)
        for order in (early, current, early), (current, late, site.store("new")):
            site.wipe()
            order[0].sync()
            for store in order[1:]:
                store.sync().expect(kept=1, changed=3)


def a_copied_directory_that_took_other_writes_is_detected(tools, directory):
    with Site(tools, directory) as site:
        one, other = site.store("one"), site.store("other")
        one.put(changed=1, both=1, deleted=1)
        one.sync()
        backup = site.hub.back_up(site.node)
        one.put(changed=2, both=2, added=1)
        one.delete("deleted")
        one.sync().put(changed=3)
        site.hub.restore(site.node, backup)
        other.sync()
        for turn in range(10):  # until the hub is past the first store's checkpoint
            other.put(both=turn)
            other.sync()
        for store in one, other:
            store.sync().expect(conflicts=1, changed=3, both=9, added=1)


def filtered_and_pull_only_stores_keep_their_documents(tools, directory):
    with Site(tools, directory) as site:
        writer, reader = site.store("writer"), site.store("reader", perms="pull")
        filtered = site.store("filtered", "--filter", '{"v": 1}')
        writer.put(enters=0, leaves=1)
        writer.sync()
        backup = site.hub.back_up(site.node)
        writer.put(enters=1, added=1)
        for store in writer, reader, filtered:
            store.sync()
        site.hub.restore(site.node, backup)
        reader.sync(refusal="cannot push").expect(enters=1, leaves=1, added=1)
        other = site.store("other").sync()
        other.put(leaves=0)
        other.sync()
        # This store never saw the older version of "enters", so it cannot say that its own replaced it.
        filtered.sync().expect(conflicts=1, enters=1, added=1)
        reader.sync().expect(conflicts=1, enters=1, leaves=0, added=1)


def a_purged_document_returns_only_on_request(tools, directory):
    with Site(tools, directory) as site:
        one, dropping, keeping = site.store("one"), site.store("dropping"), site.store("keeping")
        one.put(kept=1, purged=1)
        for store in one, dropping, keeping:
            store.sync()
        one.delete("purged")
        one.sync()
        site.post("/v1/retention", site.hub.admin, tombstones_ms=1, node_ttl_ms=1)
        wait_until("the purge", lambda: site.post("/v1/pull")["floor"])
        site.post("/v1/epoch", site.hub.admin)
        dropping.sync(refusal="--missing upload").expect(kept=1, purged=1)
        dropping.sync("--missing", "drop").expect(kept=1)
        one.sync().expect(kept=1)
        keeping.sync("--missing", "upload").expect(kept=1, purged=1)
        one.sync().expect(kept=1, purged=1)


def an_erasure_leaves_no_text_and_survives_a_restore(tools, directory):
    with Site(tools, directory) as site:
        one, away = site.store("one"), site.store("away")
        one.put(kept=1, erased=SECRET)
        one.sync()
        backup = site.hub.back_up(site.node)
        one.put(erased=SECRET + " again")
        one.sync()
        away.sync()
        stale = site.store("stale").sync()
        check(one.files_with(SECRET), "the search finds nothing")
        site.post("/v1/erase", coll="c", id="erased")
        check(not one.sync().files_with(SECRET), "the text is in %s" % one.files_with(SECRET))
        site.hub.restore(site.node, backup)
        for store in one, away, site.store("new"), one:
            store.sync().expect(kept=1)
        site.wipe()
        stale.sync()
        for store in one, stale, site.store("newer"), one:
            store.sync().expect(kept=1)
        check(not one.files_with(SECRET), "the text came back to %s" % one.files_with(SECRET))


if __name__ == "__main__":
    main([a_wiped_hub_is_refilled_in_either_order, a_copied_directory_that_took_other_writes_is_detected,
          filtered_and_pull_only_stores_keep_their_documents, a_purged_document_returns_only_on_request,
          an_erasure_leaves_no_text_and_survives_a_restore])
