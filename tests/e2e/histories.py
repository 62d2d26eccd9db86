#!/usr/bin/env python3
"""A restore starts a new history: feeds, watches, outboxes and hub tokens notice. Chains of incremental backups last."""

import contextlib
import copy
import http.client
import http.server
import json
import pathlib
import shutil
import sys
import threading

import large_results as kv
import ledger
from backup import below, member_flags
from docs_sync import Hub
from support import Cluster, check, main, run, wait_until

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bindings/client/python"))
from lockstep_client import Client, TooOld  # noqa: E402


class Site:
    def __init__(self, tools, cluster):
        self.tools, self.cluster, self.node = tools, cluster, cluster.nodes[0]
        self.db = Client(cluster.endpoints(), timeout=60)

    def call(self, *words):
        return run([self.tools.lockstep, *words, "--endpoints", self.cluster.endpoints(), "--command-timeout", "30s"])

    def ok(self, *words):
        done = self.call(*words)
        check(done.returncode == 0, "%s: %s" % (words, done.stderr))
        return done.stdout

    def start(self):
        self.cluster.start()
        if not isinstance(self.cluster, Hub):
            self.tools.await_leader(self.cluster.nodes, 60)

    def wipe(self):
        for node in self.cluster.nodes:
            node.kill()
            shutil.rmtree(node.data_dir)

    def restore(self, kind, path, *flags):
        self.wipe()
        for node in self.cluster.nodes:
            done = run([self.tools.lockstep, kind, "restore", path, *member_flags(node), *flags])
            check(done.returncode == 0, done.stderr)
        self.start()

    def refusal(self, after, history=0):
        """Why the feed does not resume there, or None."""
        try:
            list(self.db.changes(after=after, history=history))
        except TooOld as error:
            return str(error)
        return None


@contextlib.contextmanager
def serving(tools, cluster):
    site = Site(tools, cluster)
    with cluster, site.db:
        site.start()
        yield site


def a_feed_refuses_what_a_restore_has_lost(tools, directory):
    with serving(tools, Cluster(tools.serve, 1, directory)) as site:
        db, chain = site.db, below(directory, "chain")
        kept = db.put("order", "open")
        hold = json.loads(site.ok("ranges", "backup", chain, "-w", "json"))["hold"]
        site.ok("ranges", "hold", "backup-indexer")
        site.ok("backup", "create", directory + "/backup")
        site.ok("snapshot", "save", directory + "/snapshot")
        lost, histories = db.put("order", "paid"), [db.history()]

        def check_new_history():
            now = db.now()
            db.put("new", "1")
            check("restored" in str(site.refusal(lost)), "the feed resumes at a lost timestamp")
            check("restored" in site.call("ranges", "hold", "late", "--at", str(lost)).stderr, "a lost timestamp is held")
            check(all(site.refusal(now, old) for old in histories), "the feed resumes in another history")
            histories.append(db.history())
            check(not site.refusal(now, histories[-1]), "the feed refuses its own position")
        for _ in range(2):
            site.restore("backup", directory + "/backup")
            check("history 0" not in site.refusal(kept, histories[0]), "the refusal names a history that does not exist")
            holds = site.ok("ranges", "hold")
            check(hold not in holds and "backup-indexer" in holds, holds)
            check_new_history()
            check([one.key for page in db.changes(after=kept) for one in page.changes] == [b"new"], "a checkpoint before the backup")
        site.restore("snapshot", directory + "/snapshot")
        check_new_history()
        site.wipe()
        site.start()
        site.ok("ranges", "restore", chain)
        check_new_history()


def a_follower_notices_a_forced_cluster(tools, directory):
    with serving(tools, Cluster(tools.serve, 3, directory)) as site:
        site.db.put("order", "open")
        with Client(site.node.client, timeout=60) as survivor:
            check(survivor.get("order") == b"open", "the survivor lacks the key")
        site.node.terminate()
        pages = site.db.changes(after=site.db.put("order", "paid"), follow=True)
        lost = next(pages).complete_up_to
        for node in site.cluster.nodes[1:]:
            node.kill()
        site.cluster.nodes = [site.node]
        site.node.command.append("--force-new-cluster")
        site.start()
        site.db.transact(lambda tx: tx.put("copy", tx.get("order")))
        check(site.refusal(lost), "the feed resumes at a lost timestamp")
        with contextlib.suppress(TooOld):
            next(pages)
            check(False, "the follower goes on")


def a_lone_members_copy_is_forced_once(tools, directory):
    with serving(tools, Cluster(tools.serve, 1, directory)) as site:
        node, usual, copy = site.node, site.node.command, directory + "/copy"

        def restart(*flags):
            node.kill()
            node.command = [*usual, *flags]
            site.start()

        def write():
            revision = json.loads(site.ok("put", "k", "v", "-w", "json"))["header"]["revision"]
            return revision, site.db.put("k", "v"), site.db.history()
        write()
        for flags in [], ["--force-new-cluster"]:
            node.kill()
            shutil.copytree(node.data_dir, copy)
            restart(*flags)
            lost_revision, lost, old = write()
            site.wipe()
            shutil.move(copy, node.data_dir)
            restart("--force-new-cluster")
            revision, _, history = write()
            check(revision > lost_revision and history != old and site.refusal(lost, old), "the copy keeps its history")
        restart("--force-new-cluster")
        check(write()[::2] == (revision + 1, history), "a flag that was left on starts a history")
        restart()
        restart("--force-new-cluster")
        check(write()[2] != history, "a flag that was set again starts no history")


def a_write_drops_a_timestamp_that_the_cluster_does_not_know(tools, directory):
    with serving(tools, Cluster(tools.serve, 1, directory)) as site:
        # As after the restore of a cluster whose timestamps were a day ahead.
        site.db._cluster._recent = (site.db.now() + 86400 * 10**9, float("inf"))
        site.db.put("k", "v")
        check(site.db.get("k") == b"v", "the write is lost")


def watches_and_revisions_after_a_snapshot(tools, directory):
    with serving(tools, Cluster(tools.serve, 1, directory)) as site:
        def again(*flags):
            site.ok("snapshot", "save", directory + "/snapshot")
            site.restore("snapshot", directory + "/snapshot", *flags)

        def watch(start):
            with kv.post(site.node, "watch", create_request={"key": kv.encode("k"), "start_revision": start, "prev_kv": True}) as lines:
                lines.readline()
                return json.loads(lines.readline())["result"]
        for line in "put k v", "del k", "compaction --physical 3":
            site.ok(*line.split())
        for _ in range(2):
            again("--bump-revision", "0")
            check([event["type"] for event in watch(3)["events"]] == ["DELETE"], "the deletion at the compacted revision")
        site.ok("put", "a", "short")
        again("--bump-revision", str(18 * 10**14))
        for key in "bcb":
            site.ok("put", key, "long")
        check("--renumber-revisions" in site.call("doctor").stdout, "doctor overlooks long revisions")
        again("--renumber-revisions")
        site.ok("put", "d", "new")
        a, b, c, d = json.loads(site.ok("get", "a", "z", "-w", "json"))["kvs"]
        check(4 == a["mod_revision"] < b["create_revision"] < c["mod_revision"] < b["mod_revision"] < d["mod_revision"] < 10**14,
              (a, b, c, d))
        check(watch(18 * 10**14 + 8).get("canceled"), "a watch waits for a long revision")


class Receiver(http.server.BaseHTTPRequestHandler):
    """Never accepts the message "pending"."""
    attempts = []

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.attempts.append((body, self.headers["Idempotency-Key"], int(self.headers["Lockstep-Fencing-Token"])))
        self.send_response(500 if body == "pending" else 204)
        self.end_headers()

    def log_message(self, *_):
        pass


def outbox_keys_are_unique_and_a_copy_can_be_held(tools, directory):
    with http.server.HTTPServer(("127.0.0.1", 0), Receiver) as hooks, serving(tools, ledger.cluster(tools, directory, 1)) as site:
        threading.Thread(target=hooks.serve_forever, daemon=True).start()

        def queue(body):
            ledger.must(site.node, "Announce", url="http://127.0.0.1:%d/" % hooks.server_port, body=body)

        def token_of(body, above=0):
            return wait_until(body, lambda: next((one[2] for one in Receiver.attempts if one[0] == body and one[2] > above), None), 90)
        queue("of an earlier cluster with the same flags")
        token_of("of an earlier cluster with the same flags")
        site.wipe()
        site.start()
        queue("pending")
        token_of("pending")
        site.ok("backup", "create", directory + "/online")
        queue("lost")
        token = token_of("lost")
        site.node.kill()
        check(run([tools.lockstep, "backup", "create", directory + "/offline", "--data-dir", site.node.data_dir]).returncode == 0, "backup")
        for number, (file, *flags) in enumerate((["offline", "--hold-outbox"], ["online"], ["online", "--hold-outbox"])):
            site.restore("backup", directory + "/" + file, *flags)
            queue(str(number))
            if flags:
                site.node.kill()
                site.start()
                check("outbox release" in site.call("doctor").stdout, "doctor overlooks the hold")
                check(max(one[2] for one in Receiver.attempts) == token, "a held outbox delivers")
                site.ok("outbox", "release")
            token_of("pending", above=token)
            token = token_of(str(number), above=token)
        site.node.kill()
        shutil.copytree(site.node.data_dir, directory + "/copy")
        site.node.command.append("--force-new-cluster")
        for body in "of a copy", "of another copy":
            site.wipe()
            shutil.copytree(directory + "/copy", site.node.data_dir)
            site.start()
            queue(body)
            token = token_of(body, above=token)
        bodies, keys = zip(*{one[:2] for one in Receiver.attempts})
        check(len(set(bodies)) == len(set(keys)) == len(keys) == 8, Receiver.attempts)
        # Two copies of one directory begin their histories at different times.
        ids = {body: key.split("-")[1] for body, key, _ in Receiver.attempts if body.endswith("copy")}
        check(len(set(ids.values())) == 2, ids)
        hooks.shutdown()


def a_revoked_hub_token_stays_out(tools, directory):
    with serving(tools, Hub(tools, 1, directory)) as site:
        hub = site.cluster

        def pull(token):
            headers = {"X-Docs-Protocol": "1", "Authorization": "Bearer " + pathlib.Path(token).read_text().strip()}
            return hub.get(site.node, "/v1/pull?tenant=acme&ns=default", headers)
        tokens, epochs = [hub.token(name) for name in ("stolen", "laptop", "phone")], set()
        site.ok("backup", "create", directory + "/backup", "--token-file", hub.admin)
        for _ in range(2):
            site.restore("backup", directory + "/backup")
            check(all("suspended" in pull(token)[1] for token in tokens), "a token of the backup works")
            epochs.add(json.loads(pull(hub.token("new"))[1])["epoch"])
            hub.token("out", "--reinstate", tokens[1])
            check([pull(token)[0] for token in tokens] == [401, 200, 401], "one token is reinstated")
            hub.token("out", "--revoke", tokens[0])
            hub.token("out", "--reinstate-all")
            check([pull(token)[0] for token in tokens] == [401, 200, 200], "all but the revoked token are reinstated")
        check(len(epochs) == 2, "two restores have one epoch")


def a_json_web_token_ends_with_its_history(tools, directory):
    secret = pathlib.Path(directory, "secret")
    secret.write_text("s" * 32)
    a_keyspaces_token_ends_with_its_history(tools, directory, f"jwt,sign-method=HS256,ttl=1h,priv-key={secret}")


def a_keyspaces_token_ends_with_its_history(tools, directory, kind="simple"):
    with serving(tools, Cluster(tools.serve, 1, directory, extra=["--bcrypt-cost", "4", "--auth-token", kind])) as site:
        def post(path, body, token=""):
            with contextlib.closing(http.client.HTTPConnection(site.node.client, timeout=60)) as connection:
                connection.request("POST", "/v3/" + path, json.dumps(body), {"Authorization": token})
                return json.load(connection.getresponse())

        def log_in():
            # The revision of users and roles moves beyond that of any backup.
            for verb in "add", "delete":
                site.ok("role", verb, "passing", "--user", "root:pw")
            return post("auth/authenticate", {"name": "root", "password": "pw"})["token"]

        def check_restart(old):
            check("invalid auth token" in str(post("kv/range", {"key": "aw=="}, old)), "a token of a lost history works")
            new = log_in()
            check("header" in post("kv/range", {"key": "aw=="}, new), "a new token is refused")
            return new
        for line in "user add root:pw", "user grant-role root root", "auth enable":
            site.ok(*line.split())
        site.tools = copy.copy(tools)
        site.tools.client_flags = ["--user", "root:pw"]
        site.ok("backup", "create", directory + "/online", "--user", "root:pw")
        token = log_in()
        site.node.kill()
        check(run([tools.lockstep, "backup", "create", directory + "/offline", "--data-dir", site.node.data_dir]).returncode == 0, "backup")
        for file in "offline", "online", "online":
            site.restore("backup", directory + "/" + file)
            token = check_restart(token)
        site.node.kill()
        site.node.command.append("--force-new-cluster")
        site.start()
        check_restart(token)


def a_reader_changes_only_its_own_holds(tools, directory):
    with serving(tools, Cluster(tools.serve, 1, directory, extra=["--bcrypt-cost", "4"])) as site:
        for line in ("user add root:pw", "user grant-role root root", "role add r", "user add ann:pw", "user grant-role ann r",
                     "user add bob:pw", "user grant-role bob r", "role grant-permission r read --prefix lockstep:partitions/",
                     "ranges put k v", "auth enable"):
            site.ok(*line.split())
        for owner in "root", "ann":
            command = ["ranges", "backup", below(directory, owner), "-w", "json", "--user", owner + ":pw"]
            hold = json.loads(site.ok(*command))["hold"]
            for flags in ["--release"], ["--ttl", "1s"], []:
                check("permission denied" in site.call("ranges", "hold", hold, *flags, "--user", "bob:pw").stderr, flags)
            site.ok(*command)
            site.ok("ranges", "hold", hold, "--release", "--user", "root:pw")


if __name__ == "__main__":
    main([a_feed_refuses_what_a_restore_has_lost, a_follower_notices_a_forced_cluster, a_lone_members_copy_is_forced_once,
          watches_and_revisions_after_a_snapshot, outbox_keys_are_unique_and_a_copy_can_be_held,
          a_revoked_hub_token_stays_out, a_keyspaces_token_ends_with_its_history, a_reader_changes_only_its_own_holds,
          a_json_web_token_ends_with_its_history,
          a_write_drops_a_timestamp_that_the_cluster_does_not_know])
