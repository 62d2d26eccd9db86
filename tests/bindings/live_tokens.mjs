// A live sync outlives its first token, and erases the store with its user. many_users.py runs this.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { namespaceOf, open } from "lockstep-docs";

const [hub, admin, ...tokens] = process.argv.slice(2);
const scope = { tenant: "acme", ns: namespaceOf("ann@example.com") };
const lasting = tokens.at(-1);
const store = await open("live");
const notes = store.collection("notes");

async function post(path, token, body) {
  const headers = { Authorization: `Bearer ${token}`, "X-Docs-Protocol": "1" };
  assert.ok((await fetch(hub + path, { method: "POST", headers, body: JSON.stringify(body) })).ok);
}

async function until(condition) {
  const deadline = Date.now() + 20_000;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, JSON.stringify(await store.syncStatus()));
    await setTimeout(50);
  }
}

await store.sync(hub, { ...scope, live: true, token: async () => tokens.shift() });
await setTimeout(3500);
await post("/v1/put", lasting, { coll: "notes", doc: { _id: 1 } });
await until(() => notes.findOne({}));
assert.equal(tokens.length, 0);
const late = await open("offline");
await late.sync(hub, { ...scope, live: true, token: () => tokens.shift() ?? Promise.reject(new Error("offline")) });
tokens.push(lasting);
await until(() => late.collection("notes").findOne({}));
await late.close();
const widened = await open("widened");
const answers = [null, "refused", lasting];
await widened.sync(hub, { ...scope, live: true, filter: { _id: 0 }, token: () => (answers.length > 0 ? answers.shift() : lasting) });
await widened.sync(hub, { ...scope, filter: {}, token: lasting });
await until(async () => answers.length === 0 && (await widened.syncStatus()).caughtUp);
assert.ok(await widened.collection("notes").findOne({}), "a renewal brings back the old filter");
await widened.close();
await post("/v1/users/erase", admin, { tenant: "acme", subject: "ann@example.com" });
await until(async () => (await store.syncStatus()).lastFailure?.code === "E_ERASED" && !(await notes.findOne({})));
await store.stopSync();
await assert.rejects(store.sync(hub, { ...scope, token: () => Promise.reject(new Error("closed account")) }), { code: "E_ERASED" });
assert.equal((await store.syncStatus()).running, false);
await store.close();
