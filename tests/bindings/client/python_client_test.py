"""The Python client on the nodes that installed_clients.py has started."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pickle
import random
import ssl
import subprocess
import unittest

import lockstep_client as lockstep
from lockstep_client import Client

NODES, PROXIES, SECURE_NODE = (os.environ[name] for name in ("NODES", "PROXIES", "SECURE_NODE"))
BEFORE_COMMIT = ["lose request", "delay request"]
AFTER_COMMIT = ["lose response", "cut response", "proxy error", "wrong body"]
db = Client(NODES, timeout=60)
proxied = Client(PROXIES, timeout=60)


def inject(**faults):
    with contextlib.closing(http.client.HTTPConnection(PROXIES.split(",")[0])) as connection:
        connection.request("POST", "/faults", json.dumps(faults))
        return int(connection.getresponse().read())


def pairs(rows):
    return [(row.key, row.value) for row in rows]


class Healthy(unittest.TestCase):
    def test_single_operations(self):
        key = b"s\xff\x00"
        stamp = db.insert(key, "é")
        self.assertEqual(db.range(prefix=b"s\xff"), [(key, "é".encode(), stamp)])
        self.assertRaises(lockstep.AlreadyExists, db.insert, key, "")
        self.assertRaises(lockstep.FailedPrecondition, db.add, key, 1)
        db.put(key, "")
        self.assertEqual(db.get_many([key, "missing", key]), [b"", None, b""])
        db.delete(key)
        self.assertEqual((db.get(key), db.get(key, at=stamp)), (None, "é".encode()))
        self.assertEqual([db.add("n", 2**62), db.add("n", 1), db.max("n", 5)], [2**62, 2**62 + 1, 2**62 + 1])

    def test_own_reads_predict_the_commit(self):
        dice = random.Random(1)
        keys = ["m/" + letter for letter in "abcdef"]

        def change(tx):
            for key in dice.choices(keys, k=5):
                dice.choice([lambda: tx.put(key, "07"), lambda: tx.delete(key), lambda: tx.add(key, -3), lambda: tx.max(key, 4),
                             lambda: tx.delete_range(key, max(key, "m/d") + "x")])()
            return pairs(tx.range(**options)), tx.get_many(keys)
        for _ in range(40):
            options = {"prefix": "m/", "limit": dice.choice([None, 1, 2]), "reverse": dice.random() < 0.5}
            self.assertEqual(db.transact(change), (pairs(db.range(**options)), db.get_many(keys)))

    def test_only_what_was_read_conflicts(self):
        def body(tx):
            tx.range(prefix="p/", limit=1, reverse=reverse)
            if not runs:
                db.put(inserted, "")
            runs.append(tx)
            tx.put("result", "")
        for reverse, inserted, expected in [(False, "p/1", 2), (False, "p/5", 2), (False, "p/9", 1), (True, "p/1", 1), (True, "p/9", 2)]:
            db.delete_range(prefix="p/")
            db.put("p/5", "")
            runs = []
            db.transact(body)
            self.assertEqual(len(runs), expected)
        self.assertRaises(lockstep.FailedPrecondition, runs[0].put, "late", "")

    def test_a_scan_keeps_its_snapshot_across_nodes(self):
        for number in range(3):
            db.put(f"large/{number}", bytes(600_000))
        scan = proxied.scan(prefix="large/")
        next(scan)
        db.delete_range(prefix="large/")
        inject(read=["cut response"])
        self.assertEqual(([row.key for row in scan], inject()), ([b"large/1", b"large/2"], 0))

    def test_bad_input_writes_nothing(self):
        def fill(count):
            db.transact(lambda tx: [tx.put(f"x/{number}", "v") for number in range(count)])
        for call in [lambda: db.put("", ""), lambda: db.put("x/", bytes(9 << 20)), lambda: fill(10_001), lambda: db.add("x/", 2**63),
                     lambda: db.add("x/", 0.5), lambda: db.delete_range(prefix=""), lambda: db.range("b", "a"), lambda: db.range(limit=0),
                     lambda: Client([]), lambda: Client("127.0.0.1:port"), lambda: Client(NODES, user="root")]:
            self.assertRaises(lockstep.InvalidArgument, call)
        self.assertRaises(TypeError, db.put, "x/", 5)
        self.assertRaises(TypeError, db.transact, lambda tx: (yield))
        self.assertRaises(ZeroDivisionError, db.transact, lambda tx: (tx.put("x/", ""), 1 / 0))
        self.assertEqual(db.range(prefix="x/"), [])
        fill(10_000)
        self.assertEqual(db.get("x/9999"), b"v")

    def test_a_forked_child_has_its_own_connections(self):
        db.put("parent", "1")
        child = os.fork()
        is_right = False
        try:
            is_right = all(db.get("parent" if child else "missing") == (b"1" if child else None) for _ in range(50))
        finally:
            if not child:
                os._exit(0 if is_right else 1)
        self.assertEqual((is_right, os.waitpid(child, 0)[1]), (True, 0))

    def test_lost_commits_take_effect_once(self):
        client = Client(PROXIES, call_timeout=0.5)
        for count, fault in enumerate(BEFORE_COMMIT + AFTER_COMMIT + ["stall"], 1):
            inject(commit=[fault])
            self.assertEqual((client.add("once", 1), inject()), (count, 0), fault)

    def test_unknown_outcomes_are_resolved_later(self):
        for fault, blocked, value in [("lose request", "outcome", None), ("lose response", "outcome", b"1"), ("proxy error", "read", b"2")]:
            inject(commit=[fault], **{blocked: ["lose request"] * 3})
            with self.assertRaises(lockstep.UnknownOutcome) as caught:
                Client(PROXIES, timeout=0).add("unknown", 1)
            error = pickle.loads(pickle.dumps(caught.exception))
            self.assertEqual((db.outcome(error.transaction_id, error.key) is None, db.get("unknown")), (value is None, value))

    def test_tls_and_login(self):
        def connect(name, **options):
            tls = ssl.create_default_context(cafile="certs/ca.pem")
            tls.load_cert_chain(f"certs/{name}.pem", f"certs/{name}-key.pem")
            return Client(SECURE_NODE, tls=tls, **options)
        root = connect("guest", user="root", password="secret")
        self.assertEqual(root.add("k", 1), 1)
        # The second round invalidates the token of the first.
        for count in (2, 3):
            for switch in ("disable", "enable"):
                subprocess.run([os.environ["PROGRAM"], "auth", switch, "--endpoints", SECURE_NODE, "--cacert=certs/ca.pem",
                                "--cert=certs/root.pem", "--key=certs/root-key.pem"], check=True)
            self.assertEqual(root.add("k", 1), count)
        self.assertRaises(lockstep.Unauthenticated, connect("root").get, "k")
        self.assertRaises(lockstep.PermissionDenied, connect("guest", user="guest", password="guest").put, "k", "")
        self.assertRaises(lockstep.Unauthenticated, connect("guest", user="root", password="wrong").get, "k")
        self.assertRaisesRegex(lockstep.Unavailable, "certificate", Client("https://" + SECURE_NODE, timeout=0).get, "k")


class NodesDie(unittest.TestCase):
    def test_bank_is_exact(self):
        accounts = [f"bank/{number}" for number in range(6)]
        dice = random.Random(2)
        transfers = [(*dice.sample(accounts, 2), dice.randint(1, 9)) for _ in range(100)]

        def transfer(source, target, amount):
            def body(tx):
                balances = dict(zip(accounts, map(int, tx.get_many(accounts))))
                self.assertEqual(sum(balances.values()), 600)
                tx.put(source, str(balances[source] - amount))
                tx.put(target, str(balances[target] + amount))
                tx.add("transfers", 1)
            proxied.transact(body)
        db.transact(lambda tx: [tx.put(account, "100") for account in accounts])
        faults = (BEFORE_COMMIT + AFTER_COMMIT + [None] * 6) * 4
        inject(commit=faults + ["kill node"] + faults)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(transfer, *zip(*transfers)))
        expected = [100 + sum(amount * ((target == one) - (source == one)) for source, target, amount in transfers) for one in accounts]
        self.assertEqual((list(map(int, db.get_many(accounts))), db.get("transfers"), inject()), (expected, b"100", 0))

    def test_lost_quorum_leaves_the_outcome_unknown(self):
        inject(commit=["kill node first"])
        self.assertRaises(lockstep.UnknownOutcome, Client(PROXIES, timeout=0, call_timeout=2).put, "k", "")
        self.assertRaises(lockstep.Unavailable, Client(NODES, timeout=0, call_timeout=0.3).put, "k", "")


if __name__ == "__main__":
    unittest.main(defaultTest=["Healthy", "NodesDie"], warnings="ignore")
