// The Node client on the nodes that installed_clients.py has started.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as lockstep from "lockstep-client";

const { Client } = lockstep;
const { NODES, PROXIES, SECURE_NODE, PROGRAM } = process.env;
const FAULTS = ["lose request", "delay request", "lose response", "cut response", "proxy error", "wrong body"];
const db = new Client(NODES, { timeoutMs: 60_000 });
const proxied = new Client(PROXIES, { timeoutMs: 60_000 });

async function inject(faults = {}) {
  return (await fetch(`http://${PROXIES.split(",")[0]}/faults`, { method: "POST", body: JSON.stringify(faults) })).json();
}

const pairs = (rows) => rows.map((row) => `${row.key}=${row.value}`);
let seed = 1;
const pick = (choices) => choices[(seed = (seed * 48271) % 2147483647) % choices.length];

test("single operations", async () => {
  const key = Buffer.of(0x73, 0xff, 0);
  const stamp = await db.insert(key, "é");
  assert.deepEqual(await db.range({ prefix: key.subarray(0, 2) }), [{ key, value: Buffer.from("é"), stamp }]);
  await assert.rejects(db.insert(key, ""), lockstep.AlreadyExists);
  await assert.rejects(db.add(key, 1), lockstep.FailedPrecondition);
  await db.put(key, "");
  assert.deepEqual(await db.getMany([key, "missing", key]), [Buffer.of(), undefined, Buffer.of()]);
  await db.delete(key);
  assert.deepEqual([await db.get(key), await db.get(key, { at: stamp })], [undefined, Buffer.from("é")]);
  const large = 2n ** 62n;
  assert.deepEqual([await db.add("n", large), await db.add("n", 1), await db.max("n", 5)], [large, large + 1n, large + 1n]);
});

test("changes and holds", async () => {
  const after = await db.now();
  await db.hold("node", { at: after, ttlSeconds: 600 });
  const expected = [];
  for (const value of [Buffer.alloc(2 ** 20), Buffer.of(), undefined]) {
    expected.push({ key: Buffer.from("feed"), value, stamp: await (value ? db.put("feed", value) : db.delete("feed")) });
  }
  const pages = [];
  for await (const page of db.changes({ prefix: "feed", after })) pages.push(page);
  assert.deepEqual(pages.flatMap((page) => page.changes), expected);
  assert.deepEqual(pages.map((page) => page.isCheckpoint), [false, true]);
  await assert.rejects(db.changes({ after, history: pages[0].history ^ 1n }).next(), lockstep.TooOld);
  assert.deepEqual((await db.holds()).map((hold) => [hold.name, hold.stamp]), [["node", after]]);
  await db.releaseHold("node");
  assert.deepEqual(await db.holds(), []);
});

test("more concurrent calls than connections", async () => {
  assert.equal(new Set(await Promise.all(Array.from({ length: 400 }, () => db.add("many", 1)))).size, 400);
  assert.equal(Number(await db.get("many")), 400);
});

test("own reads predict the commit", async () => {
  const keys = [..."abcdef"].map((letter) => `m/${letter}`);
  for (let round = 0; round < 40; round++) {
    const options = { prefix: "m/", limit: pick([undefined, 1, 2]), reverse: pick([false, true]) };
    const read = async (reader) => [pairs(await reader.range(options)), await reader.getMany(keys)];
    const predicted = await db.transact((tx) => {
      for (const key of keys.map(() => pick(keys))) {
        pick([() => tx.put(key, "07"), () => tx.delete(key), () => tx.add(key, -3), () => tx.max(key, 4),
          () => tx.deleteRange({ begin: key, end: key < "m/d" ? "m/dx" : `${key}x` })])();
      }
      return read(tx);
    });
    assert.deepEqual(predicted, await read(db));
  }
});

test("only what was read conflicts", async () => {
  for (const [reverse, key, expected] of [[false, "p/1", 2], [false, "p/5", 2], [false, "p/9", 1], [true, "p/1", 1], [true, "p/9", 2]]) {
    await db.deleteRange({ prefix: "p/" });
    await db.put("p/5", "");
    const runs = [];
    await db.transact(async (tx) => {
      await tx.range({ prefix: "p/", limit: 1, reverse });
      if (runs.push(tx) === 1) await db.put(key, "");
      tx.put("result", "");
    });
    assert.equal(runs.length, expected);
    assert.throws(() => runs[0].put("late", ""), lockstep.FailedPrecondition);
  }
});

test("a scan keeps its snapshot across nodes", async () => {
  for (const number of [0, 1, 2]) await db.put(`large/${number}`, Buffer.alloc(600_000));
  const keys = [];
  for await (const row of proxied.scan({ prefix: "large/" })) {
    if (keys.push(String(row.key)) > 1) continue;
    await db.deleteRange({ prefix: "large/" });
    await inject({ read: ["cut response"] });
  }
  assert.deepEqual([keys, await inject()], [["large/0", "large/1", "large/2"], 0]);
});

test("bad input writes nothing", async () => {
  const calls = [() => db.put("", ""), () => db.put("x/", Buffer.alloc(9 << 20)), () => db.add("x/", 2 ** 53), () => db.add("x/", 0.5),
    () => db.deleteRange({ prefix: "" }), () => db.range({ begin: "b", end: "a" }), () => db.range({ limit: 0 }), () => new Client([]),
    () => db.deleteRange({ start: "x", end: "y" }), () => new Client("127.0.0.1:port"), () => new Client(NODES, { ca: "" })];
  for (const call of calls) await assert.rejects(async () => call(), lockstep.InvalidArgument);
  await assert.rejects(db.put("x/", 5), TypeError);
  await assert.rejects(db.transact((tx) => [tx.put("x/", ""), 1n / 0n]), RangeError);
  await assert.rejects(db.transact((tx) => [tx.put("x/", ""), tx.get("k")]), /await every read/);
  assert.deepEqual(await db.range({ prefix: "x/" }), []);
});

test("lost commits take effect once", async () => {
  const client = new Client(PROXIES, { callTimeoutMs: 500 });
  let count = 0n;
  for (const fault of [...FAULTS, "stall"]) {
    await inject({ commit: [fault] });
    assert.deepEqual([await client.add("once", 1), await inject()], [++count, 0], fault);
  }
});

test("unknown outcomes are resolved later", async () => {
  for (const [fault, blocked, value] of [["lose request", "outcome"], ["lose response", "outcome", "1"], ["proxy error", "read", "2"]]) {
    await inject({ commit: [fault], [blocked]: Array(3).fill("lose request") });
    const error = await new Client(PROXIES, { timeoutMs: 0 }).add("unknown", 1).catch((thrown) => thrown);
    assert.ok(error instanceof lockstep.UnknownOutcome, error);
    assert.deepEqual([!(await db.outcome(error.transactionId, error.key)), (await db.get("unknown"))?.toString()], [!value, value]);
  }
});

test("TLS and login", async () => {
  const pem = (name) => readFileSync(`certs/${name}.pem`);
  const connect = (name, login) => new Client(SECURE_NODE, { tls: { ca: pem("ca"), cert: pem(name), key: pem(`${name}-key`) }, ...login });
  const root = connect("guest", { user: "root", password: "secret" });
  assert.equal(await root.add("k", 1), 1n);
  const flags = ["--endpoints", SECURE_NODE, "--cacert=certs/ca.pem", "--cert=certs/root.pem", "--key=certs/root-key.pem"];
  // The second round invalidates the token of the first.
  for (const count of [2n, 3n]) {
    for (const change of ["disable", "enable"]) execFileSync(PROGRAM, ["auth", change, ...flags]);
    assert.equal(await root.add("k", 1), count);
  }
  await assert.rejects(connect("root").get("k"), lockstep.Unauthenticated);
  await assert.rejects(connect("guest", { user: "guest", password: "guest" }).put("k", ""), lockstep.PermissionDenied);
  await assert.rejects(connect("guest", { user: "root", password: "wrong" }).get("k"), lockstep.Unauthenticated);
  await assert.rejects(new Client(`https://${SECURE_NODE}`, { timeoutMs: 0 }).get("k"), /Unavailable.*certificate/);
});

test("a bank is exact while a node dies", async () => {
  const numbers = [0, 1, 2, 3, 4, 5];
  const accounts = numbers.map((number) => `bank/${number}`);
  const expected = numbers.map(() => 100);
  async function teller() {
    for (let round = 0; round < 25; round++) {
      const [source, amount] = [pick(numbers), 1 + pick(numbers)];
      const target = pick(numbers.filter((number) => number !== source));
      await proxied.transact(async (tx) => {
        const balances = (await tx.getMany(accounts)).map(Number);
        assert.equal(balances.reduce((sum, balance) => sum + balance), 600);
        tx.put(accounts[source], String(balances[source] - amount));
        tx.put(accounts[target], String(balances[target] + amount));
        tx.add("transfers", 1);
      });
      expected[source] -= amount;
      expected[target] += amount;
    }
  }
  await db.transact((tx) => accounts.forEach((account) => tx.put(account, "100")));
  const faults = Array(4).fill([...FAULTS, ...Array(6).fill(null)]).flat();
  await inject({ commit: [...faults, "kill node", ...faults] });
  await Promise.all(Array.from({ length: 4 }, teller));
  assert.deepEqual([(await db.getMany([...accounts, "transfers"])).map(Number), await inject()], [[...expected, 100], 0]);
});

test("a lost quorum leaves the outcome unknown", async () => {
  await inject({ commit: ["kill node first"] });
  await assert.rejects(new Client(PROXIES, { timeoutMs: 0, callTimeoutMs: 2000 }).put("k", ""), lockstep.UnknownOutcome);
  await assert.rejects(new Client(NODES, { timeoutMs: 0, callTimeoutMs: 300 }).put("k", ""), lockstep.Unavailable);
});
