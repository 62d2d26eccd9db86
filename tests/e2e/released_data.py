#!/usr/bin/env python3
"""Data that released programs stored: this program opens it whole and tells the same.

  released_data.py BUILD [TEST]...
  released_data.py BUILD --make COMMIT    writes released/COMMIT.tar.xz with the program of BUILD;
                                          LOCKSTEP_LANGGRAPH_PYTHON names a Python with LangGraph and BUILD's package

An archive holds the directories of stopped nodes and stores, and answers.json: questions, each with the answer of the program that had
written the data. Answers are compared as JSON, so that their spelling may change.
"""

import glob
import hashlib
import http.server
import json
import os
import random
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
import urllib.request

from hub_openapi import read_token
from large_results import call, check_peak
from support import Cluster, Tools, check, main, run, wait_until
from typed_services import Webhook, call as call_queue

ARCHIVES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "released")
PASSPHRASE = "only for this test"
# Nodes come back at the addresses that their data names. Nobody else listens on these.
HOST = "127.81.47.%d"

# Directory: nodes, number of the first host, further flags.
CLUSTERS = {
    "kv-format-3": (1, 1, ["--max-protocol-version", "2"]),
    "kv-format-4": (1, 11, ["--max-protocol-version", "4"]),
    "kv-three-nodes": (3, 21, []),
    "kv-format-5": (1, 41, ["--max-protocol-version", "5"]),
    "kv-format-6": (3, 51, ["--max-protocol-version", "6", "--audit-log"]),
    # Its log has an entry on which ff9ab335 runs out of memory at every start.
    "kv-huge-answer": (1, 61, []),
    "restored": (1, 71, []),
    "kv-format-7": (3, 81, ["--max-protocol-version", "7", "--audit-log"]),
    "kv-killed": (3, 91, ["--max-protocol-version", "7"]),
    "queue-stopped": (1, 101, []),
    "queue-killed": (1, 111, []),
    "kv-format-8": (3, 121, ["--max-protocol-version", "8", "--audit-log"]),
    "kv-encrypted-killed": (3, 131, ["--max-protocol-version", "8", "--encryption-key-file", "{directory}/disk.key"]),
    "ledger-killed": (3, 141, []),
}
# What --make writes. The other clusters are in older archives.
MADE = ["kv-format-8", "kv-encrypted-killed"]
# The archives with backups and typed services, and the cluster that was backed up.
BACKED_UP = {"2e5853f0": "kv-format-7", "32f8073c": "kv-format-8"}
ACCOUNTS = ["account-%d" % number for number in range(16)]
QUEUES = ["queue-stopped", "queue-killed"]
VECTOR_INDEX = '{"v":"vector"}'
STORES = ["memory", "memory-sealed"]

DOCUMENTS = [
    {"_id": "tea", "text": "green tea in the morning", "n": 1, "tags": ["a", "b"], "v": [0.5, 0.25]},
    {"_id": "walk", "text": "walks along the river", "n": 2, "when": {"$date": {"$numberLong": "86400000"}}},
    {"_id": {"$oid": "0123456789abcdef01234567"}, "price": {"$numberDecimal": "19.90"},
     "raw": {"$binary": {"base64": "AAEC", "subType": "00"}}, "long": {"$numberLong": "4611686018427387904"}},
    {"_id": 7, "text": "coffee, never tea", "half": 0.5, "nested": {"a": [{"b": None}, True]}},
]


def open_cluster(command, directory, name, extra=(), is_upgraded=False):
    """The nodes of CLUSTERS[name], whose data is below directory/name."""
    count, first, flags = CLUSTERS[name]
    if is_upgraded and flags[:1] == ["--max-protocol-version"]:
        flags = flags[2:]
    flags = [flag.replace("{directory}", directory) for flag in flags]
    base = os.path.join(directory, name)
    os.makedirs(base, exist_ok=True)
    cluster = Cluster(command, count, base, token="released", extra=flags + list(extra))
    hosts = [HOST % (first + i) for i in range(count)]
    places = {node.client: host + ":2379" for node, host in zip(cluster.nodes, hosts)}
    places.update({node.peer: host + ":2380" for node, host in zip(cluster.nodes, hosts)})
    places.update({"127.0.0.1:%d" % port: host + ":2380" for port, host in zip(cluster.advertised, hosts)})
    for node in cluster.nodes:
        for old, new in places.items():
            node.command = [word.replace(old, new) for word in node.command]
        node.client, node.peer = places[node.client], places[node.peer]
    return cluster


def open_hub(tools, directory):
    with open(os.path.join(directory, "admin.token"), "w") as file:
        file.write("an administrator's token\n")
    CLUSTERS["hub"] = (1, 31, ["--admin-token-file", os.path.join(directory, "admin.token")])
    return open_cluster([tools.lockstep, "docs", "serve"], directory, "hub")


def kv_questions(endpoint):
    def ask(*words):
        return ["kv"] + list(words) + ["--endpoints", endpoint, "-w", "json"]
    return [ask("get", "k/", "--prefix"), ask("get", "k/", "--prefix", "--rev", "12"), ask("get", "big"),
            ask("get", "k/", "--prefix", "--sort-by", "MODIFY", "--order", "DESCEND")]


def docs_questions(store):
    keys = ["--passphrase-file", "{directory}/passphrase"] if store.endswith("sealed") else []

    def ask(*words):
        return ["docs", words[0], "{directory}/" + store] + list(words[1:]) + keys
    return [ask("export", "facts"), ask("export", "facts", "--snapshot", "before"), ask("history", "facts", "tea", "-w", "json"),
            ask("find", "facts", '{"n":{"$gt":1}}', "--hint", "by_n"), ask("find", "facts", '{"$text":{"$search":"tea"}}'),
            ask("audit"), ask("conflicts")]


def without_moment(answer):
    """Without what differs from one question to the next: who answered, and in which term."""
    if isinstance(answer, dict):
        return {key: without_moment(value) for key, value in answer.items() if key != "header"}
    return [without_moment(one) for one in answer] if isinstance(answer, list) else answer


def answer_to(tools, directory, question):
    done = run([tools.lockstep] + [word.replace("{directory}", directory) for word in question])
    check(done.returncode == 0, "%s: %s%s" % (" ".join(question), done.stdout, done.stderr))
    if question[0] != "docs" and "json" not in question:
        return done.stdout.splitlines()
    return [without_moment(json.loads(line)) for line in done.stdout.splitlines()]


def has_tables(directory):
    """Whether the store has written rows to files, which the log need not tell again."""
    return any(name.endswith(".sst") for _, _, names in os.walk(directory) for name in names)


def fill_kv(tools, node):
    def must(*command):
        done = run(list(command) + ["--endpoints", node.client])
        check(done.returncode == 0, "%s: %s" % (command, done.stderr))
    for i in range(20):
        check(tools.put(node, "k/%02d" % (i % 8), "value %d" % i).returncode == 0, "a put failed")
    check(tools.put(node, "big", "x" * 10_000).returncode == 0, "a large put failed")
    must(tools.lockstep, "kv", "del", "k/03")
    must(tools.etcdctl, "compaction", "5")
    must(tools.etcdctl, "defrag")
    wait_until("a flush", lambda: has_tables(node.data_dir))
    # This is in the log alone.
    check(tools.put(node, "k/09", "the last").returncode == 0, "a put failed")


def must_run(tools, *words, stdin=""):
    done = run([tools.lockstep, *words], stdin)
    check(done.returncode == 0, "%s: %s%s" % (words, done.stdout, done.stderr))
    return done.stdout


def fill_leases_and_users(tools, node):
    """Returns questions about them, as do fill_groups and fill_vectors."""
    at = ["--endpoints", node.client]
    call(node, "lease/grant", ID=7, TTL=10**8)
    for words in ("put k/leased yes --lease 7", "role add reader", "role grant-permission reader read k/ --prefix", "user add ann:secret",
                  "user grant-role ann reader"):
        must_run(tools, *words.split(), *at)
    return [words.split() + at for words in ("lease list", "user get ann", "role get reader")]


def fill_groups(tools, node):
    at = ["--endpoints", node.client]
    events = ["--endpoints", node.client.replace(":2379", ":2479")]
    for words in ("admin keyspace create events --port-offset 100", "admin partitions create --split-at m", "ranges put alice 100",
                  "ranges batch add alice -30 add zoe 30"):
        must_run(tools, *words.split(), *at)
    for words in ("put event one", "user add root:secret", "user grant-role root root", "auth enable"):
        must_run(tools, *words.split(), *events)
    return [["ranges", "get", "alice", "zoe"] + at, ["get", "event", "--user", "root:secret", "-w", "json"] + events]


def fill_backups(tools, directory, node):
    at = ["--endpoints", node.client]
    with open(os.path.join(directory, "snapshot.key"), "w") as file:
        file.write("5a" * 32 + "\n")
    os.mkdir(directory + "/changes")
    must_run(tools, "ranges", "put", "gone", "soon", *at)
    must_run(tools, "ranges", "backup", directory + "/changes", *at)
    must_run(tools, "admin", "partitions", "split", "c", *at)
    must_run(tools, "ranges", "delete", "gone", *at)
    must_run(tools, "ranges", "backup", directory + "/changes", *at)
    must_run(tools, "backup", "create", *snapshot_words(directory, "kv.backup"), *at)


def queue_program(tools):
    return [os.path.join(tools.build, "tests", "job-queue")]


def make_queue(tools, directory, name):
    """Job 1 is completed and its webhook is pending, job 2 is leased with a timer, and job 3 is ready."""
    with open_cluster(queue_program(tools), directory, name, ["--webhook-url", "http://%s:2381/" % (HOST % CLUSTERS[name][1])]) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        for payload in ("one", "two", "three"):
            call_queue(cluster.nodes, "Enqueue", key=payload, payload=payload)
        call_queue(cluster.nodes, "Dequeue")
        call_queue(cluster.nodes, "Complete", id=1, attempt=1)
        call_queue(cluster.nodes, "Dequeue", visibility_ms=2000)
        if name == "queue-stopped":
            must_run(tools, "backup", "create", directory + "/queue.backup", "--endpoints", cluster.endpoints())
            check(cluster.nodes[0].terminate() == 0, cluster.nodes[0].log())


def open_ledger(tools, directory, name):
    flags = ["--provider-url=http://%s:2381/" % (HOST % CLUSTERS[name][1]), "--operator-token-sha256", hashlib.sha256(b"root").hexdigest()]
    return open_cluster([os.path.join(tools.build, "bin", "ledger-example")], directory, name, flags)


def call_ledger(node, method, key, token="secret", **fields):
    """Repeats the call with the idempotency key `key` until it succeeds."""
    request = urllib.request.Request("http://%s/ledger.Ledger/%s" % (node.client, method), json.dumps(fields).encode(),
                                     {"Authorization": "Bearer " + token, "Idempotency-Key": key})

    def attempt():
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
                return json.load(answer)
        except OSError:
            return None
    return wait_until(method, attempt, 90)


def transfer_to_first_account(node, key, balance):
    """Each other account sends 5, mostly from another slot. Waits until the first one has `balance`."""
    for account in ACCOUNTS[1:]:
        call_ledger(node, "Transfer", key + account, account=account, to=ACCOUNTS[0], amount=5)
    wait_until("the transfers", lambda: call_ledger(node, "Get", "get", id=ACCOUNTS[0])["balance"] == str(balance), 60)


def make_ledger(tools, directory):
    with open_ledger(tools, directory, "ledger-killed") as cluster:
        cluster.start()
        node = cluster.nodes[0]
        call_ledger(node, "AddTenant", "tenant", "root", name="acme", token_sha256=hashlib.sha256(b"secret").hexdigest())
        for account in ACCOUNTS:
            call_ledger(node, "Open", account, id=account, history=[100])
        transfer_to_first_account(node, "first", 175)
        must_run(tools, "backup", "create", directory + "/ledger.backup", "--endpoints", cluster.endpoints())
        for member in cluster.nodes:
            wait_until("journaled outcomes", lambda: any(map(os.path.getsize, glob.glob(member.data_dir + "/shard-0/outcomes/*"))))


def sync_user(tools, directory, node, user, store):
    return run([tools.lockstep, "docs", "sync", os.path.join(directory, store), "--hub", "http://" + node.client,
                "--token-file", os.path.join(directory, user + ".token"), "--tenant", "acme", "--ns", user])


def fill_hub_users(tools, directory, node):
    """Ann and Bob sync one note each. Bob is erased, and his device does not know it yet."""
    admin = ["--hub", "http://" + node.client, "--token-file", os.path.join(directory, "admin.token"), "--tenant", "acme"]
    for user in ("ann", "bob"):
        with open(os.path.join(directory, user + ".token"), "w") as file:
            file.write(must_run(tools, "docs", "token", *admin, "--ns", user))
        must_run(tools, "docs", "init", os.path.join(directory, user))
        must_run(tools, "docs", "put", os.path.join(directory, user), "notes", json.dumps({"_id": user}))
        check(sync_user(tools, directory, node, user, user).returncode == 0, "the sync of %s failed" % user)
    must_run(tools, "docs", "erase-user", *admin, "--ns", "bob")


def make_checkpoints(directory):
    """tests/bindings/python_langgraph_test.py continues this thread."""
    program = "from python_langgraph_test import *\nwith Store(sys.argv[1]) as store: say(LockstepSaver(store), 'a' * 300_000, *'bcd')"
    subprocess.run([os.environ["LOCKSTEP_LANGGRAPH_PYTHON"], "-c", program, directory + "/checkpoints"],
                   cwd=os.path.join(ARCHIVES, "../../bindings"), check=True)
    return [["docs", "export", "{directory}/checkpoints", "checkpoints"]]


def fill_vectors(tools, directory):
    store = os.path.join(directory, "vectors")
    draw = random.Random(1)
    lines = [json.dumps({"_id": i, "v": [draw.randint(-99, 99) for _ in range(3)]}) for i in range(1200)]
    must_run(tools, "docs", "init", store)
    must_run(tools, "docs", "import", store, "points", "-", stdin="\n".join(lines))
    must_run(tools, "docs", "index", store, "points", VECTOR_INDEX)
    check(glob.glob(store + "/vectors/*.graph"), "no graph was saved")
    return [["docs", "find", "{directory}/vectors", "points", "{}", "--near", '{"v":[1,2,3]}', "--limit", "5"]]


def make_cluster(tools, directory, name):
    """Returns questions with their answers."""
    with open_cluster(tools.serve, directory, name) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        node = cluster.nodes[0]
        fill_kv(tools, node)
        questions = kv_questions(node.client) + fill_leases_and_users(tools, node)
        questions += fill_groups(tools, node)
        if name in BACKED_UP.values():
            fill_backups(tools, directory, node)
        answers = [[one, answer_to(tools, directory, one)] for one in questions]
        for node in cluster.nodes:
            wait_until("the format of " + name, lambda: format_of(node) == int(CLUSTERS[name][2][1]))
        if not name.endswith("killed"):
            for node in cluster.nodes:
                check(node.terminate() == 0, node.log())
        return answers


def snapshot_words(directory, name="snapshot.sealed"):
    return [os.path.join(directory, name), "--encrypt-key-file", os.path.join(directory, "snapshot.key")]


def format_of(node):
    with open(os.path.join(node.data_dir, "shard-0", "IDENTITY")) as file:
        return int(file.read().split()[1]) % 1000  # an encrypted directory has 1000 more


def fill_store(tools, directory, store):
    keys = ["--passphrase-file", os.path.join(directory, "passphrase")] if store.endswith("sealed") else []

    def docs(*words, stdin=""):
        done = run([tools.lockstep, "docs", words[0], os.path.join(directory, store)] + list(words[1:]) + keys, stdin)
        check(done.returncode == 0, "%s: %s%s" % (words, done.stdout, done.stderr))
    docs("init")
    docs("index", "facts", '{"n":1}', "--name", "by_n")
    docs("index", "facts", '{"text":"text"}', "--language", "english")
    docs("import", "facts", "-", "--audit", "--actor", "ann", stdin="\n".join(json.dumps(one) for one in DOCUMENTS))
    docs("snapshot", "before")
    # An open store that has 1 MiB in its log writes it to files when nobody writes.
    ballast = subprocess.Popen([tools.lockstep, "docs", "import", os.path.join(directory, store), "ballast", "-"] + keys,
                               stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    ballast.stdin.write(b"".join(b'{"_id":%d,"x":"%s"}\n' % (i, b"x" * 100_000) for i in range(15)))
    ballast.stdin.flush()
    wait_until("a flush", lambda: has_tables(os.path.join(directory, store)))
    ballast.stdin.close()
    check(ballast.wait() == 0, "the ballast was refused")
    docs("delete", "ballast", "{}", "--many")
    docs("update", "facts", '{"_id":"tea"}', '{"$set":{"text":"black tea"},"$inc":{"n":4}}', "--audit", "--actor", "bob")
    docs("delete", "facts", '{"_id":7}')


def sync(tools, directory, node, name):
    base = ["--hub", "http://" + node.client, "--tenant", "acme"]
    token = os.path.join(directory, name + ".token")

    def has_token():
        done = run([tools.lockstep, "docs", "token", "--token-file", os.path.join(directory, "admin.token")] + base)
        with open(token, "w") as file:
            file.write(done.stdout)
        return done.returncode == 0
    wait_until("a token from the hub", has_token)
    command = [tools.lockstep, "docs", "sync", os.path.join(directory, name), "--token-file", token] + base
    wait_until("a sync of " + name, lambda: run(command).returncode == 0)


def make(tools, commit, with_other_programs=True):
    """The other programs are LangGraph and the examples of typed services."""
    with tempfile.TemporaryDirectory(prefix="lockstep-released-") as directory:
        with open(os.path.join(directory, "passphrase"), "w") as file:
            file.write(PASSPHRASE + "\n")
        questions = {"vectors": [[one, answer_to(tools, directory, one)] for one in fill_vectors(tools, directory)]}
        with open(os.path.join(directory, "disk.key"), "w") as file:
            file.write("6b" * 32 + "\n")
        questions.update({name: make_cluster(tools, directory, name) for name in MADE})
        if with_other_programs:
            questions["checkpoints"] = [[one, answer_to(tools, directory, one)] for one in make_checkpoints(directory)]
            make_ledger(tools, directory)
            for name in QUEUES:
                make_queue(tools, directory, name)
        for store in STORES:
            fill_store(tools, directory, store)
            questions[store] = [[one, answer_to(tools, directory, one)] for one in docs_questions(store)]
        with open_hub(tools, directory) as hub:
            hub.start()
            shutil.copytree(os.path.join(directory, "memory"), os.path.join(directory, "laptop"))
            sync(tools, directory, hub.nodes[0], "laptop")
            fill_hub_users(tools, directory, hub.nodes[0])
            # This waits in the laptop's queue.
            done = run([tools.lockstep, "docs", "put", os.path.join(directory, "laptop"), "facts", '{"_id":"queued"}'])
            check(done.returncode == 0, done.stderr)
            check(hub.nodes[0].terminate() == 0, hub.nodes[0].log())
        with open(os.path.join(directory, "answers.json"), "w") as file:
            json.dump(questions, file, indent=1)
        os.makedirs(ARCHIVES, exist_ok=True)
        path = os.path.join(ARCHIVES, commit + ".tar.xz")
        with tarfile.open(path, "w:xz") as archive:
            archive.add(directory, "", filter=lambda item: None if item.name.endswith(".log") and item.isfile() and
                        os.path.basename(item.name)[:1] in "nh" else item)
        print("%s: %d bytes" % (path, os.path.getsize(path)))


def unpack(commit, directory):
    with tarfile.open(os.path.join(ARCHIVES, commit + ".tar.xz")) as archive:
        archive.extractall(directory)
    with open(os.path.join(directory, "answers.json")) as file:
        return json.load(file)


def compare(tools, directory, questions):
    for question, answer in questions:
        now = answer_to(tools, directory, question)
        check(now == answer, "%s was answered by\n%s\nand now by\n%s" % (" ".join(question), json.dumps(answer), json.dumps(now)))


def releases():
    return sorted(name[:-len(".tar.xz")] for name in os.listdir(ARCHIVES) if name.endswith(".tar.xz"))


def nodes_open_their_data(tools, directory):
    """And write on; with the flags of then, then without them to finish the upgrade, and once more."""
    for commit in releases():
        place = os.path.join(directory, commit)
        answers = unpack(commit, place)
        for name, questions in answers.items():
            if name not in CLUSTERS:
                continue
            for start in range(3):
                with open_cluster(tools.serve, place, name, is_upgraded=start > 0) as cluster:
                    cluster.start()
                    tools.await_leader(cluster.nodes)
                    compare(tools, place, questions)
                    check(tools.put(cluster.nodes[-1], "new", "yes").returncode == 0, "%s takes no writes" % name)
                    check(tools.get(cluster.nodes[0], "new") == "yes", "%s lost a write" % name)
                    if start == 1:
                        finish = [tools.lockstep, "upgrade", "finish", "--endpoints", cluster.endpoints()]
                        wait_until("the end of the upgrade", lambda: run(finish).returncode == 0)
                    for node in cluster.nodes:
                        check_peak(node, 400)
                        check(node.terminate() == 0, node.log())
        # These were begun by the released program and continued by this one.
        for audit_log in glob.glob(place + "/*/*/audit*.log"):
            must_run(tools, "audit", "verify", audit_log)


def partitions_split_after_the_upgrade(tools, directory):
    questions = unpack("ff9ab335", directory)["kv-format-6"]
    for start in range(3):
        with open_cluster(tools.serve, directory, "kv-format-6", is_upgraded=start > 0) as cluster:
            cluster.start()
            tools.await_leader(cluster.nodes)
            compare(tools, directory, questions)
            at = ["--endpoints", cluster.endpoints()]
            # Both stored rows go to new partitions.
            split = ["admin", "partitions", "split", "a", "z", *at]
            if start == 0:
                refused = run([tools.lockstep, *split])
                check(refused.returncode == 1 and "upgrade finish" in refused.stderr, "a split before the upgrade: " + refused.stderr)
            elif start == 1:
                wait_until("the end of the upgrade", lambda: run([tools.lockstep, "upgrade", "finish", *at]).returncode == 0)
                must_run(tools, *split)
                compare(tools, directory, questions)
            else:
                listed = json.loads(must_run(tools, "admin", "partitions", "list", "-w", "json", *at))["partitions"]
                check(len(listed) == 4, listed)
                must_run(tools, "ranges", "batch", "add", "alice", "-5", "add", "zoe", "5", *at)
                check(must_run(tools, "ranges", "scan", *at) == "alice\n65\nzoe\n35\n", "the rows differ after the split")


def an_encrypted_snapshot_is_restored(tools, directory):
    questions = json.dumps(unpack("ff9ab335", directory)["kv-format-5"])
    with open_cluster(tools.serve, directory, "restored") as cluster:
        node = cluster.nodes[0]
        peer = "http://" + node.peer
        must_run(tools, "snapshot", "restore", *snapshot_words(directory), "--data-dir", node.data_dir, "--name", node.name,
                 "--bump-revision", "0", "--initial-cluster", "%s=%s" % (node.name, peer),
                 "--initial-advertise-peer-urls", peer, "--initial-cluster-token", "released")
        cluster.start()
        tools.await_leader(cluster.nodes)
        compare(tools, directory, json.loads(questions.replace(HOST % CLUSTERS["kv-format-5"][1] + ":2379", node.client)))


def restore_backup(tools, node, *words):
    peer = "http://" + node.peer
    must_run(tools, "backup", "restore", *words, "--data-dir", node.data_dir, "--name", node.name,
             "--initial-cluster", "%s=%s" % (node.name, peer), "--initial-advertise-peer-urls", peer)


def backups_are_restored(tools, directory):
    for commit in BACKED_UP:
        check_backups(tools, os.path.join(directory, commit), commit)


def check_backups(tools, directory, commit):
    questions = json.dumps(unpack(commit, directory)[BACKED_UP[commit]])
    with open_cluster(tools.serve, directory, "restored") as cluster:
        node = cluster.nodes[0]
        restore_backup(tools, node, *snapshot_words(directory, "kv.backup"), "--bump-revision", "0")
        cluster.start()
        tools.await_leader(cluster.nodes)
        wait_until("the keyspace", lambda: run([tools.lockstep, "get", "event", "--user", "root:secret", "--endpoints",
                                                node.client.replace(":2379", ":2479")]).returncode == 0)
        compare(tools, directory, json.loads(questions.replace(HOST % CLUSTERS[BACKED_UP[commit]][1], HOST % CLUSTERS["restored"][1])))
    with Cluster(tools.serve, 1, directory) as cluster:
        cluster.start()
        tools.await_leader(cluster.nodes)
        at = ["--endpoints", cluster.endpoints()]
        must_run(tools, "ranges", "restore", directory + "/changes", *at)
        check(must_run(tools, "ranges", "scan", *at) == "alice\n70\nzoe\n30\n", "the incremental backup gives other rows")


def a_typed_service_keeps_its_rows_timers_and_messages(tools, directory):
    for commit in BACKED_UP:
        check_queues(tools, os.path.join(directory, commit), commit)


def check_queues(tools, directory, commit):
    unpack(commit, directory)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as hooks:
        threading.Thread(target=hooks.serve_forever, daemon=True).start()
        for name in QUEUES + ["restored"]:
            Webhook.completed.clear()
            with open_cluster(queue_program(tools), directory, name, ["--webhook-url=http://127.0.0.1:%d/" % hooks.server_port]) as cluster:
                nodes = cluster.nodes
                if name == "restored":
                    restore_backup(tools, nodes[0], directory + "/queue.backup")
                cluster.start()
                tools.await_leader(nodes)
                check(call_queue(nodes, "Stats") == {"enqueued": "3", "completed": "1"}, "the counts of " + name)
                must_run(tools, "upgrade", "finish", "--endpoints", cluster.endpoints())
                jobs = [call_queue(nodes, "Dequeue", wait_ms=50_000, visibility_ms=3600_000) for _ in range(2)]
                check({(job.get("payload"), job.get("attempt")) for job in jobs} == {("two", 2), ("three", 1)}, jobs)
                wait_until("the pending webhook of " + name, lambda: Webhook.completed == {1})
        hooks.shutdown()


def slots_keep_their_rows(tools, directory):
    """The start also checks the stored schemas, and the replay against the journaled outcomes."""
    unpack("32f8073c", directory)
    for name in ("ledger-killed", "restored"):
        with open_ledger(tools, directory, name) as cluster:
            node = cluster.nodes[0]
            if name == "restored":
                done = run(node.command + ["--restore-from", directory + "/ledger.backup"])
                check(done.returncode == 0, done.stderr)
            cluster.start()
            tools.await_leader(cluster.nodes)
            finish = [tools.lockstep, "upgrade", "finish", "--endpoints", cluster.endpoints()]
            wait_until("the end of the upgrade", lambda: run(finish).returncode == 0)
            transfer_to_first_account(node, "second", 250)
            balances = {call_ledger(node, "Get", "get", id=account)["balance"] for account in ACCOUNTS[1:]}
            check(balances == {"90"}, "the balances of %s are %s" % (name, balances))


def the_log_of_old_slots_refuses_another_key_function(tools, directory):
    unpack("32f8073c", directory)
    with open_ledger(tools, directory, "ledger-killed") as cluster:
        done = run(cluster.nodes[0].command, env={"BOOK_VERSION": "4", "BOOK_CHANGE": "key"})
        check(done.returncode == 1 and "'ledger.Ledger/Transfer' has changed for a command in the log" in done.stderr, done.stderr)
        cluster.start()
        transfer_to_first_account(cluster.nodes[0], "second", 250)


def a_hub_keeps_its_users_and_erasures(tools, directory):
    unpack("32f8073c", directory)
    with open_hub(tools, directory) as hub:
        hub.start()
        must_run(tools, "docs", "init", directory + "/phone")
        wait_until("a sync with Ann's token", lambda: sync_user(tools, directory, hub.nodes[0], "ann", "phone").returncode == 0)
        check("E_ERASED" in sync_user(tools, directory, hub.nodes[0], "bob", "bob").stderr, "Bob's erasure is forgotten")
        notes = [answer_to(tools, directory, ["docs", "find", "{directory}/" + store, "notes", "{}"]) for store in ("phone", "bob")]
        check(notes == [[{"_id": "ann"}], []], notes)


def a_saved_vector_graph_is_loaded(tools, directory):
    questions = unpack("ff9ab335", directory)["vectors"]
    graph, = glob.glob(directory + "/vectors/vectors/*.graph")
    saved = os.stat(graph).st_mtime
    # Creating the index again waits for its graph, which is built and saved if it cannot be loaded.
    must_run(tools, "docs", "index", directory + "/vectors", "points", VECTOR_INDEX)
    check(os.stat(graph).st_mtime == saved, "the graph was built anew")
    compare(tools, directory, questions)


def stores_open_their_data(tools, directory):
    for commit in releases():
        place = os.path.join(directory, commit)
        answers = unpack(commit, place)
        for store in STORES:
            compare(tools, place, answers[store])
        compare(tools, place, answers.get("checkpoints", []))
        done = run([tools.lockstep, "docs", "put", os.path.join(place, "memory"), "facts", '{"_id":"new","text":"API_KEYS"}'])
        check(done.returncode == 0, done.stderr)
        # That write has rebuilt the text index.
        compare(tools, place, [one for one in answers["memory"] if "$text" in one[0][-1]])
        found = answer_to(tools, place, ["docs", "find", "{directory}/memory", "facts", '{"$text":{"$search":"key"}}'])
        check("API_KEYS" in json.dumps(found), "a part of an identifier is not found: %s" % found)
        must_run(tools, "docs", "doctor", os.path.join(place, "memory"))


def hub_and_store_sync_on(tools, directory):
    """What waited in the store's queue reaches the hub, and from there a new store."""
    for commit in releases():
        place = os.path.join(directory, commit)
        unpack(commit, place)
        with open_hub(tools, place) as hub:
            hub.start()
            sync(tools, place, hub.nodes[0], "laptop")
            sent = run(["curl", "-sS", "--noproxy", "127.0.0.1", "http://%s/v1/put" % hub.nodes[0].client, "--oauth2-bearer",
                       read_token(os.path.join(place, "laptop.token")), "-d", '{"coll": "facts", "doc": {"_id": "by curl"}}'])
            sync(tools, place, hub.nodes[0], "laptop")
            done = run([tools.lockstep, "docs", "init", os.path.join(place, "other")])
            check(done.returncode == 0, done.stderr)
            sync(tools, place, hub.nodes[0], "other")
            there, here = (answer_to(tools, place, ["docs", "export", "{directory}/" + name, "facts"]) for name in ("laptop", "other"))

            def order(documents):
                return sorted(documents, key=json.dumps)
            check(order(there) == order(here), "the stores differ: %s and %s" % (there, here))
            check({"_id": "by curl"} in there, "a write of the JSON API has not arrived: %s" % sent)
            check({"_id": "queued"} in here, "what was queued is lost: %s" % here)
            check(hub.nodes[0].terminate() == 0, hub.nodes[0].log())


if __name__ == "__main__":
    if sys.argv[2:3] == ["--make"]:
        make(Tools(os.path.abspath(sys.argv[1])), sys.argv[3])
    else:
        main([nodes_open_their_data, an_encrypted_snapshot_is_restored, a_saved_vector_graph_is_loaded, stores_open_their_data,
              hub_and_store_sync_on, partitions_split_after_the_upgrade, backups_are_restored,
              a_typed_service_keeps_its_rows_timers_and_messages, slots_keep_their_rows,
              the_log_of_old_slots_refuses_another_key_function, a_hub_keeps_its_users_and_erasures])
