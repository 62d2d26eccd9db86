// Tests of the installed Node package. installed.py runs them in a temporary project.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { BSONRegExp, Decimal128, Long, ObjectId, open, Timestamp, UUID } from "lockstep-docs";

function storeTest(name, body) {
  test(name, async () => {
    const store = await open(mkdtempSync("störe-"));
    await body(store.collection("items"), store).finally(() => store.close());
  });
}
const fails = (code, promise) => assert.rejects(promise, { name: "LockstepError", code });
const range = (length) => Array.from({ length }, (_, n) => n);
const stored = async (items, v) => (await items.get((await items.insertOne({ v }, { durability: "async" })).insertedId)).v;
const program = (directory, body) => `require("lockstep-docs").open(${JSON.stringify(directory)}).then(async (store) => { ${body} })`;

storeTest("a memory takes a local model and a time zone", async (_, store) => {
  const memory = store.memory({ embedder: "model", timeZone: "Asia/Tokyo" });
  for (const id of ["1", "2"]) await memory.remember("vet", { id, at: new Date(`2024-05-0${id}T07:00+09:00`) });
  assert.deepEqual((await store.collection("memories").get("1")).vector.toFloat32Array(), Float32Array.of(0, 0.6, -0.8));
  assert.equal((await memory.recall("job on 2024-05-01"))[0].id, "1");
  assert.equal((await memory.recall("job on 2024-05-01", { timeZone: "UTC" }))[0].id, "2");
  await fails("E_COMMAND", store.memory({ embedder: "missing" }).remember("vet"));
});

storeTest("a local model may be in the home directory", async (_, store) => {
  const home = process.env.HOME;
  process.env.HOME = process.cwd();
  const { warning } = await store.memory({ embedder: "~/model" }).remember("vet").finally(() => (process.env.HOME = home));
  assert.equal(warning, undefined);
});

storeTest("with a time zone, a Date is an instant and text is a day", async (items, store) => {
  const memory = store.memory({ timeZone: "America/New_York" });
  for (const id of ["10", "11", "12"]) await memory.remember("dinner", { id, at: new Date(`2026-01-${id}T19:00-05:00`) });
  assert.equal((await memory.recall("dinner yesterday", { now: new Date("2026-01-13T08:00-05:00") }))[0].id, "12");
  assert.deepEqual((await memory.recall("dinner", { asOf: "2026-01-11" })).map(({ id }) => id), ["10"]);
  const starts = [[undefined, "2026-03-10", "2026-03-10T00:00Z"], ["UTC", "2026-03-10", "2026-03-10T00:00Z"],
    ["-0330", "2026-03-10", "2026-03-10T03:30Z"], ["Pacific/Auckland", "2026-03-10", "2026-03-09T11:00Z"],
    ["America/Havana", "2024-03-10", "2024-03-10T05:00Z"], ["America/Havana", "2024-11-03", "2024-11-03T04:00Z"],
    ["America/Santiago", "2024-04-07", "2024-04-07T04:00Z"]];
  for (const [timeZone, day, start] of starts) {
    const { id } = await store.memory({ timeZone }).remember("tea", { at: day, validUntil: day });
    const { at, validUntil } = await store.collection("memories").get(id);
    assert.deepEqual([at, validUntil], [new Date(start), new Date(start)], timeZone);
  }
  for (const at of ["2026-02-30", "soon"]) await fails("E_COMMAND", memory.remember("tea", { at }));
  await items.insertOne({ text: "tea", at: "2026-01-11" });
  const imported = store.memory({ collection: "items", timeZone: "America/New_York" });
  const filter = { at: new Date("2026-01-11T00:00-05:00") };
  assert.deepEqual([(await imported.search(undefined, { filter })).length, (await imported.tidy({ filter })).examined], [1, 1]);
});

storeTest("with a time zone, a date that is passed back keeps its day", async (items, store) => {
  await items.insertOne({ _id: "d", text: "dentst", at: "2026-03-10" });
  const memory = store.memory({ collection: "items", timeZone: "America/Los_Angeles" });
  await memory.revise("d", { text: "dentist", at: (await memory.search())[0].at });
  const day = new Date("2026-03-10T00:00-07:00");
  assert.deepEqual([...(await memory.history("d")).map(({ at }) => at), (await memory.summary()).oldest], [day, day, day]);
});

// Node's rules of a zone may be newer or older than the library's, as those of Vancouver are since 2026.
storeTest("a day is the same day when it is written and when it is asked for", async (_, store) => {
  const memory = store.memory({ timeZone: "America/Vancouver" });
  for (const id of ["05", "06", "07"]) await memory.remember("swam", { id, at: `2026-12-${id}` });
  assert.equal((await memory.recall("swam on 6 December 2026"))[0].id, "06");
  assert.equal((await memory.recall("swam yesterday", { now: "2026-12-07" }))[0].id, "06");
});

storeTest("a filter takes days", async (items, store) => {
  const memory = store.memory({ collection: "items", timeZone: "America/Los_Angeles" });
  await memory.remember("tea", { id: "9", at: new Date("2026-03-09T23:00-07:00") });
  await memory.remember("tea", { id: "10", at: "2026-03-10", validUntil: "2026-03-11" });
  await items.insertOne({ _id: "11", text: "tea", at: "2026-03-11T09:00", metadata: { at: "2026-03-10" } });
  const ids = async (filter) => (await memory.search(undefined, { filter })).map(({ id }) => id);
  assert.deepEqual(await ids({ at: { $gte: "2026-03-10" } }), ["11", "10"]);
  assert.deepEqual(await ids({ $or: [{ validUntil: "2026-03-11" }, { metadata: { at: "2026-03-10" } }] }), ["11", "10"]);
  assert.deepEqual(await ids({ at: { $gte: "2026-03-10", $lt: "2026-03-11T10" } }), ["11"]);
  assert.deepEqual(await ids({ at: { $regex: "2026-03-11" } }), ["11"]);
});

storeTest("values come back", async (items) => {
  const values = [null, true, -0, 2 ** 40, NaN, "a\0ß😀", "\ufeffx", "é".repeat(5000), [[], {}], new Date(-1), new UUID(), new ObjectId(),
    new Decimal128("1.10"), new Timestamp({ t: 1, i: 2 }), JSON.parse('{"__proto__": {"a": 1}, "_bsontype": "x", "toBSON": 1}')];
  for (const value of values) assert.deepEqual(await stored(items, value), value);
  assert.deepEqual(await stored(items, [undefined, 5n, 2n ** 60n, new Map([["a", 1]]), /a/gs, Float64Array.of(0.1)]),
    [null, 5, Long.fromBigInt(2n ** 60n), { a: 1 }, new BSONRegExp("a", "s"), [0.1]]);
  const bytes = await stored(items, Buffer.from("first"));
  assert.deepEqual((await stored(items, Float32Array.of(9, 1, 0.5).subarray(1))).toFloat32Array(), Float32Array.of(1, 0.5));
  assert.equal(bytes.buffer.toString(), "first");
});

storeTest("bulk writes, pipeline updates and drop", async (items) => {
  const result = await items.bulkWrite([{ deleteMany: { filter: {} } }, { insertOne: { document: { _id: 1 } } },
    { updateOne: { filter: { _id: 2 }, update: { $set: { _id: 2 } }, upsert: true } }]);
  assert.deepEqual([result.insertedIds, result.upsertedIds], [{ 1: 1 }, { 2: 2 }]);
  await fails("E_UNIQUE", items.createIndex("n", { unique: true }));
  await assert.rejects(items.replaceOne({}, [{ $set: { n: 1 } }]), TypeError);
  await items.updateMany({}, [{ $set: { n: "$_id" } }]);
  assert.ok(await items.indexExists(await items.createIndexes([{ key: { n: 1 }, unique: true }])));
  await items.drop();
  assert.deepEqual([await items.countDocuments(), await items.indexExists("n_1")], [0, false]);
});

function randomDocuments(count) {
  let seed = 1;
  const below = (bound) => (seed = (seed * 48271) % 2147483647) % bound;
  const pick = (choices) => choices[below(choices.length)];
  const names = ["a", "b", "ab", "é", "Ã©", "日", "0", "__proto__", "constructor", "x".repeat(300)];
  const leaves = [null, undefined, true, false, 0, -0, -1, 2 ** 31, -(2 ** 31), -0.5, NaN, "", "a\0b", "é", "Ã©", "😀", "a\ud800", "t".repeat(700),
    new Date(-1), new Date(8e15), new ObjectId("0123456789abcdef01234567"), 2n ** 60n, 2n ** 53n + 1n, -(2n ** 40n) - 1n, Buffer.from("bytes"),
    Buffer.alloc(16), new UUID("01234567-89ab-cdef-0123-456789abcdef")];
  const object = (depth) => Object.fromEntries(range(below(5)).map(() => [pick(names), value(depth + 1)]));
  const value = (depth) => (depth > 3 || below(3) ? pick(leaves) : below(2) ? object(depth) : range(below(12)).map(() => value(depth + 1)));
  return range(count).map((n) => ({ _id: pick([n, `k${n}`, `\0${n}`, `ü${n}`, `Ā${n}`, `${n}`.padEnd(31 + below(3), "y")]), ...object(0) }));
}

test("the writer of plain values makes the bytes of the package bson", () => {
  const internal = createRequire(createRequire(import.meta.url).resolve("lockstep-docs"));
  const { encodePlain } = internal("./plain_writer");
  const { encode } = internal("./codec");
  const nested = (depth, leaf) => (depth === 0 ? leaf : { a: nested(depth - 1, leaf) });
  const atLimits = range(100).flatMap((n) => [nested(n + 1, 1), nested(16, ["日".repeat(5350 + n), 0.5])]);
  let plain = 0;
  for (const document of [...randomDocuments(5000), ...atLimits, { a: { toBSON: () => 1 } }, { get a() { return encodePlain({ b: 1 }), 2; } }]) {
    const expected = encode(document);
    const bytes = encodePlain(document);
    if (bytes) assert.deepEqual(bytes, expected, `plain document ${plain++}`);
  }
  assert.ok(plain > 2000);
});

// get has a reader of its own for plain values; findOne leaves its reply to the package bson.
storeTest("get and findOne agree on random documents", async (items) => {
  const documents = randomDocuments(2000);
  await Promise.all(documents.map((document) => items.insertOne(document)));
  const got = [];
  for (const { _id } of documents) got.push(await items.get(_id));
  for (const [n, { _id }] of documents.entries()) {
    assert.notEqual(got[n], null);
    assert.deepEqual(got[n], await items.findOne({ _id }));
  }
  assert.equal(await items.get("absent"), null);
});

storeTest("bad values are refused with their path", async (items) => {
  for (const value of [new Set(), () => 1, Symbol(), 2n ** 63n, new Date(NaN), Promise.resolve(), new Map([[1, 2]]), { "a\0": 1 }]) {
    await assert.rejects(items.insertMany([{}, { a: [0, value] }]), { code: "E_BSON", field: "a.1" });
    await assert.rejects(items.insertOne({ a: [0, value] }), { code: "E_BSON", field: "documents.0.a.1" });
  }
  const cycle = {};
  cycle.self = cycle;
  await fails("E_DOC_TOO_DEEP", items.insertOne(cycle));
  for (const mebibytes of [18, 50, 100]) await fails("E_DOC_TOO_LARGE", stored(items, "x".repeat(mebibytes << 20)));
  assert.equal(await items.countDocuments(), 0);
});

storeTest("writes", async (items) => {
  const document = { _id: undefined, n: 1 };
  assert.equal((await items.insertOne(document)).insertedId, document._id);
  const { matchedCount, upsertedId } = await items.updateOne({ _id: 0 }, { $set: { n: 2 } }, { upsert: true, actor: undefined });
  assert.deepEqual([matchedCount, upsertedId], [0, 0]);
  assert.equal((await items.updateMany({}, { $inc: { n: 1 } })).modifiedCount, 2);
  assert.deepEqual(await items.findOneAndUpdate({}, { $inc: { n: 1 } }, { sort: ["n", "desc"], returnDocument: "after" }), { _id: 0, n: 4 });
  assert.deepEqual(await items.findOneAndReplace({ _id: 0 }, { n: 5 }, { projection: { _id: 0 } }), { n: 4 });
  assert.deepEqual(await items.distinct("n"), [2, 5]);
  assert.equal((await items.findOneAndDelete({ n: 5 }))._id, 0);
  assert.equal(await items.findOne({ _id: 0 }), null);
  assert.equal((await items.deleteMany({})).deletedCount, 1);
});

storeTest("mistakes change nothing", async (items) => {
  await items.insertOne({ _id: 1, n: 1 });
  await items.deleteMany({ n: undefined });
  await assert.rejects(items.updateOne({}, { n: 2 }), TypeError);
  await assert.rejects(items.replaceOne({}, { $set: { n: 2 } }), TypeError);
  await assert.rejects(items.deleteMany({}, { limit: 1 }), TypeError);
  await assert.rejects(open(""), TypeError);
  await fails("E_COMMAND", items.deleteMany());
  await fails("E_COMMAND", items.findOneAndDelete());
  await fails("E_COMMAND", items.insertOne("text"));
  await fails("E_COMMAND", items.deleteOne({}, { expectedRev: "x" }));
  assert.deepEqual(await items.find().toArray(), [{ _id: 1, n: 1 }]);
});

storeTest("many documents and cursors", async (items, store) => {
  const { details } = await items.insertMany([0, ...range(9999), 5].map((_id) => ({ _id })), { ordered: false }).catch((error) => error);
  assert.deepEqual([details.writeErrors.map(({ index }) => index), details.ids.length], [[1, 10000], 9999]);
  await fails("E_DUPLICATE_ID", items.insertMany([{ _id: -1 }, { _id: 0 }], { atomic: true }));
  assert.deepEqual((await items.find().sort("_id").toArray()).map(({ _id }) => _id), range(9999));
  const cursor = items.find().batchSize(2);
  assert.deepEqual((await Promise.all(range(5).map(() => cursor.next()))).map(({ _id }) => _id), range(5));
  assert.equal((await store.status()).cursors, 1);
  for await (const item of cursor) if (item) break;
  assert.equal((await store.status()).cursors, 0);
});

storeTest("indexes, versions and expiry", async (items, store) => {
  const name = await items.createIndex({ n: 1, m: -1 }, { unique: true });
  assert.equal((await items.listIndexes().next()).name, name);
  const expiresAt = new Date(Date.now() + 1e8);
  const first = (await items.insertOne({ _id: 1, n: 1 }, { expiresAt })).rev;
  await fails("E_UNIQUE", items.insertOne({ n: 1 }));
  assert.deepEqual((await items.getVersioned(1)).expiresAt, expiresAt);
  await store.createSnapshot("before");
  const second = (await items.replaceOne({ _id: 1 }, { n: 2 }, { expectRev: first })).rev;
  await fails("E_REV_MISMATCH", items.deleteOne({ _id: 1 }, { expectRev: first }));
  assert.deepEqual(await items.diff(1, first, second), { $set: { n: 2 } });
  assert.equal((await items.findOne({ _id: 1 }, { snapshot: "before" })).n, 1);
  await items.restore(1, first);
  assert.deepEqual((await items.history(1)).map(({ op, document }) => op + document.n), ["put1", "put2", "put1"]);
  await items.setPolicy({ append_only: true });
  await fails("E_APPEND_ONLY", items.deleteMany({}));
  assert.equal((await items.purge(1)).deletedCount, 1);
});

storeTest("change streams resume, and end with their store", async (items, store) => {
  const streams = range(40).map(() => items.watch());
  assert.equal(await streams[0].tryNext(), null);
  await store.command({ killCursors: "items", cursors: [streams[0].id] });
  const waiting = Promise.all(streams.map((stream) => stream.next()));
  await items.insertMany([{ _id: 1 }, { _id: 2 }]);
  for (const change of await waiting) assert.equal(change.id, 1);
  const resumed = store.watch({}, { resumeAfter: streams[0].resumeToken });
  assert.equal((await resumed.next()).id, 2);
  assert.deepEqual(await Promise.all([resumed.next(), store.close()]), [null, undefined]);
});

storeTest("close waits for writes", async (items, store) => {
  await Promise.all([...range(500).map((_id) => items.insertOne({ _id })), store.close()]);
  await fails("E_CLOSED", items.get(1));
  const again = await open(store.directory, { inlineReads: false, inlineWrites: true });
  assert.deepEqual(await again.collection("items").get(499), { _id: 499 });
  await fails("E_DUPLICATE_ID", again.collection("items").insertOne({ _id: 499 }));
  assert.equal((await again.collection("items").deleteMany({})).deletedCount, 500);
  await again.close();
});

storeTest("polling lets timers run", async (items) => {
  setTimeout(() => items.insertOne({ _id: 1 }));
  let found;
  while (!found) found = await items.get(1);
  assert.deepEqual(found, { _id: 1 });
});

storeTest("transactions", async (items, store) => {
  const count = async (transaction) => {
    transaction.replaceOne("items", { _id: 1 }, { n: ((await transaction.get("items", 1))?.n ?? 0) + 1 }, { upsert: true });
    transaction.insertOne("log", {});
  };
  await Promise.all(range(10).map(() => store.withTransaction(count)));
  const disturb = () => items.updateOne({}, { $inc: { other: 1 } });
  await fails("E_REV_MISMATCH", store.withTransaction((transaction) => count(transaction).then(disturb), { attempts: 2 }));
  await assert.rejects(store.withTransaction((transaction) => count(transaction).then(() => count(transaction))), /own writes/);
  assert.deepEqual([await items.get(1), await store.collection("log").countDocuments()], [{ _id: 1, n: 10, other: 2 }, 10]);
});

storeTest("memory as of a date", async (_, store) => {
  const [memory, validUntil] = [store.memory(), new Date("2003-01-01")];
  await memory.remember("Ann lives in Oslo", { at: new Date("2001-01-01"), validUntil });
  assert.deepEqual((await memory.recall("Ann", { asOf: new Date("2002-01-01") }))[0].validUntil, validUntil);
  assert.deepEqual(await memory.recall("Ann", { asOf: validUntil }), []);
  assert.equal((await memory.recall("Ann"))[0].validity, "ended");
});

storeTest("memory", async (_, store) => {
  const memory = store.memory({ user: "ann" });
  const tea = (await memory.remember("likes tea", { vector: Float32Array.of(1, 0) })).id;
  const chess = (await memory.remember("plays chess")).id;
  assert.equal(typeof tea, "string");
  await memory.link(tea, chess);
  assert.equal((await memory.recall(undefined, { vector: [1, 0.1] }))[0].id, tea);
  await fails("E_QUERY", memory.recall("tea", { vector: [1, 0, 0] }));
  assert.deepEqual(await store.memory({ user: "bob" }).recall("tea"), []);
  await fails("E_COMMAND", store.memory({ user: undefined }).recall("tea"));
  const strict = await open(store.directory, { requireScope: true });
  assert.throws(() => strict.memory(), /requires a scope/);
  assert.deepEqual(await strict.memory({ user: "bob" }).recall("tea"), []);
  await strict.close();
  await assert.rejects(memory.recall("tea", { user: "bob" }), TypeError);
  await memory.revise(chess, { text: "plays golf" });
  assert.deepEqual([(await memory.search("golf"))[0].id, (await memory.history(chess)).length, (await memory.tidy()).examined], [chess, 2, 2]);
  assert.deepEqual([await memory.forget(tea), await memory.forget(tea), (await memory.summary()).count], [true, false, 1]);
});

storeTest("get finds ids of any length and script, in turn in several collections", async (_, store) => {
  const ids = ["", "a", "\u00e4\u20ac\u{1f600}", "a\0b", "\u20ac".repeat(200), 7];
  const collections = ["c", "a-longer-name"].map((name) => store.collection(name));
  for (const [n, collection] of collections.entries()) await collection.insertMany(ids.map((_id) => ({ _id, n })));
  for (const _id of ids) {
    for (const [n, collection] of collections.entries()) assert.deepEqual(await collection.get(_id), { _id, n });
  }
});

test("exit during writes", async () => {
  for (const [ending, expected] of [["process.exit(3)", 3], ["process.kill(process.pid, 9)", "SIGKILL"], [";", 0]]) {
    const directory = mkdtempSync("exit-");
    const body = `for (let n = 0; n < 300; n++) store.collection("items").insertOne({_id: n}).then(() => {
      require("fs").writeSync(1, n + " "); if (n === 50) ${ending} })`;
    const child = spawnSync(process.execPath, ["-e", program(directory, body)], { encoding: "utf8", timeout: 60_000 });
    assert.deepEqual([child.signal ?? child.status, child.stderr], [expected, ""]);
    const acknowledged = child.stdout.trim().split(" ").map(Number);
    const store = await open(directory);
    assert.equal(await store.collection("items").countDocuments({ _id: { $in: acknowledged } }), expected ? acknowledged.length : 300);
    await store.close();
  }
});

storeTest("a worker is terminated during writes", async (items, store) => {
  const changes = items.watch();
  const worker = new Worker(program(store.directory, 'store.watch().toArray(); for (;;) await store.collection("items").insertOne({})'),
    { eval: true });
  await Promise.race([changes.next(), once(worker, "exit")]);
  await worker.terminate();
  assert.ok((await items.deleteMany({})).deletedCount > 0);
});

test("a watch survives the serving process", async () => {
  const directory = mkdtempSync("shared-");
  const child = spawn(process.execPath, ["-e", program(directory, "console.log(); process.stdin.resume()")]);
  try {
    await once(child.stdout, "data");
    const store = await open(directory);
    const changes = store.watch();
    await store.collection("items").insertOne({ _id: 1 });
    child.kill("SIGKILL");
    await once(child, "exit");
    await store.collection("items").insertOne({ _id: 2 });
    assert.deepEqual([(await changes.next()).id, (await changes.next()).id], [1, 2]);
    await store.close();
  } finally {
    child.kill();
  }
});
