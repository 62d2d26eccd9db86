#!/usr/bin/env python3
"""A wrong clock deletes nothing and leaves no wrong time behind, and real downtime still counts."""

import json
import os
import pathlib
import re
import time

from any_service import admin
from docs_lost_hub import Site
from docs_sync import Hub
from doctor import await_finding, await_health, doctor, repair, start_healthy
from support import Cluster, check, main, wait_until

DAY = 86400
START = time.time()


def in_days(days):
    return int(time.time() + days * DAY) * 1000


def set_clock(tools, node, days):
    """Stops the node. Its clock is that far ahead from its next start."""
    node.terminate()
    shift = ["env", "LD_PRELOAD=" + os.path.join(tools.build, "tests", "libshifted_clock.so"), "SHIFTED_SECONDS=%d" % (days * DAY)]
    node.command = shift + node.command[node.command.index(tools.lockstep):]


def restart_hub(hub, *days):
    for node, shift in zip(hub.nodes, days):
        set_clock(hub.tools, node, shift)
    hub.start()


class Api:
    """A client of the hub's first node. Its token and the documents that it writes last that many days."""

    def __init__(self, hub, days):
        self.hub, self.end = hub, in_days(days)
        hub.tools.client_flags = ["--token-file", hub.admin]
        self.token = pathlib.Path(hub.token("api", "--not-after", str(self.end))).read_text().strip()

    def call(self, path, method="POST", **body):
        headers = {"Authorization": "Bearer " + self.token, "X-Docs-Protocol": "1"}
        return json.loads(self.hub.get(self.hub.nodes[0], "/v1/" + path, headers, method, json.dumps(body) if body else None)[1])

    def put(self, key):
        return self.call("put", coll="m", doc={"_id": key}, expires_at=self.end).get("error", {}).get("code", "ok")

    def keys(self):
        return [one["id"] for one in self.call("find", coll="m", filter={})["documents"]]

    def is_deleted(self, key):
        return any(one["deleted"] for one in self.call("history/m/%s?tenant=acme&ns=default" % key, "GET")["versions"])


def revision_days(store):
    """How far after the test's start the store dates a new revision."""
    printed = store.docs("put", "probe", json.dumps({"_id": time.time_ns()})).stdout
    return (int(max(re.findall(r"(\w{12})-\w{4}-\w{16}", printed)), 16) / 1000 - START) / DAY


def edit_in_turn(one, other, first):
    for turn, (writer, reader) in enumerate([(one, other), (other, one)], first):
        writer.put(k=turn)
        writer.sync()
        reader.sync().expect(k=turn)


def a_single_hub_recovers_from_a_year_ahead(tools, directory):
    with Site(tools, directory) as site:
        api, one, other = Api(site.hub, 30), site.store("one"), site.store("other")
        check(api.put("before") == "ok", "no write")
        restart_hub(site.hub, 365)
        edit_in_turn(one, other, 0)
        check(abs(revision_days(one)) < 1, "a store follows a provisional jump")
        check(Api(site.hub, 400).put("during") == "ok", "no write")
        await_finding(tools, site.node, "clock_skew")
        restart_hub(site.hub, 0)
        check(api.put("after") == "ok", "the token has expired")
        # This store has never pushed. Standing still at the newest revision, it would lose every conflict.
        reader = site.store("reader").sync()
        first = revision_days(reader)
        wait_until("a later revision", lambda: revision_days(reader) > first > 364)
        edit_in_turn(one, other, 4)
        check(api.keys() == ["after", "before", "during"], api.keys())
        await_health(tools, site.node)

        # Only the stores have the revisions from that time now.
        site.wipe()
        one.sync(refusal="E_CLOCK_SKEW")
        refusal = one.docs("sync", "--hub", site.hub.urls(), "--token-file", site.hub.token("t"), "--tenant", "acme").stderr
        path, body = re.search(r"POST (\S+) (\{.*?\})", refusal).groups()
        site.post(path, site.hub.admin, **json.loads(body))
        edit_in_turn(one.sync(), other, 6)


def a_leader_with_a_wrong_clock_is_outvoted(tools, directory):
    with Hub(tools, 3, directory) as hub:
        for days in 365, -365:
            restart_hub(hub, days, 0, 0)
            api, expired = Api(hub, 30), Api(hub, -1)
            admin(tools, hub.nodes, "leader", "transfer", "%x" % tools.status(hub.nodes[0])["member_id"])
            check((api.put(days), expired.put(0)) == ("ok", "E_AUTH"), "writes follow the wrong clock")
            check(365 in api.keys() and "error" in expired.call("find", coll="m", filter={}), "reads follow the wrong clock")


def downtime_counts_and_a_clock_that_is_behind_does_not(tools, directory):
    with Site(tools, directory) as site:
        short, lasting = Api(site.hub, 30), Api(site.hub, 900)
        check((short.put("short"), lasting.put("lasting")) == ("ok", "ok"), "no writes")
        restart_hub(site.hub, 40)
        check(short.put("late") == "E_AUTH" and lasting.keys() == ["lasting"], "the time has not caught up")
        # Only a command stores the time, and the hub's own may not come before the stop.
        check(lasting.put("lasting") == "ok", "no write")
        restart_hub(site.hub, -365)
        check(short.put("early") == "E_AUTH" and not lasting.is_deleted("short"), "the time went back, or settled at once")
        for days in 40.6, 41.2:
            restart_hub(site.hub, days)
            check(lasting.put("lasting") == "ok", "no write")
        wait_until("the deletion", lambda: lasting.is_deleted("short"))


def the_doctor_repairs_a_time_from_before_the_upgrade(tools, directory):
    with Hub(tools, 1, directory) as hub:
        node = hub.nodes[0]
        node.command.append("--max-protocol-version=7")
        restart_hub(hub, 365)
        api = Api(hub, 30)
        node.command.pop()
        restart_hub(hub, 0)
        check(api.put("k") == "E_AUTH", "the time went back before the upgrade was finished")
        repair(tools, directory, await_finding(tools, node, "time_ahead")["repair"])
        check(api.put("k") == "ok", "the time stays ahead")
        node.kill()
        hub.start()
        check(api.keys() == ["k"], "the repair did not last")
        await_health(tools, node)


def a_single_timestamp_oracle_delays_a_wide_jump(tools, directory):
    with Cluster(tools.serve, 1, directory) as cluster:
        node = start_healthy(tools, cluster)

        def write_at(days):
            set_clock(tools, node, days)
            node.start()
            tools.await_leader([node])
            admin(tools, [node], "ranges", "put", "k", "v")
        for days in 0, 365, 0:
            write_at(days)
        await_health(tools, node)
        write_at(40)
        repair(tools, directory, await_finding(tools, node, "timestamp_skew")["repair"])
        wait_until("the jump", lambda: "timestamp_skew" not in doctor(tools, node, "-w", "json").stdout)
        admin(tools, [node], "ranges", "put", "k", "v")
        write_at(0)
        check("ahead" in await_finding(tools, node, "timestamp_skew")["problem"], "the accepted time was not used")


if __name__ == "__main__":
    main([a_single_hub_recovers_from_a_year_ahead, a_leader_with_a_wrong_clock_is_outvoted,
          downtime_counts_and_a_clock_that_is_behind_does_not, the_doctor_repairs_a_time_from_before_the_upgrade,
          a_single_timestamp_oracle_delays_a_wide_jump])
