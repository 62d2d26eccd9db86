// Tests of the installed Node package: embedding functions, and the adapters inside of their frameworks. All models are fakes.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import * as lg from "@langchain/langgraph";
import { Agent, MemorySession, Runner, setTracingDisabled, Usage } from "@openai/agents-core";
import { Embedder, open } from "lockstep-docs";
import { LockstepSaver, LockstepStore } from "lockstep-docs/langgraph";
import { LockstepSession } from "lockstep-docs/openai-agents";

setTracingDisabled(true);
async function fresh(context) {
  const store = await open(mkdtempSync("agents-"));
  context.after(() => store.close());
  return store;
}
const sync = (store, ns) => store.sync(process.env.LOCKSTEP_HUB, { token: process.env.LOCKSTEP_TOKEN, tenant: "acme", ns });
const topics = (texts) => texts.map((text) => [+/tea|beverage/.test(text), +/Oslo/.test(text), 0.1]);
const wider = (texts) => topics(texts).map((vector) => [0, ...vector]);
const embedderOf = (embed, options) => new Embedder({ model: "a", embed, timeoutMs: 600_000, ...options });
const memoryOf = (store, ...embedding) => store.memory({ user: "ann", embedder: embedderOf(...embedding) });
const said = (content) => ({ role: "user", content });

test("reembed waits for a rate limit and skips nothing", async (t) => {
  const store = await fresh(t);
  await store.collection("memories").insertMany([1, 2, 3, 4].map((n) => ({ user: "ann", text: `tea ${n}` })));
  const sizes = [];
  const embed = (texts) => {
    if (sizes.push(texts.length) !== 4 && texts.length <= 2) return topics(texts);
    throw Object.assign(new Error("slow down"), { status: 429, headers: { "retry-after": "0" } });
  };
  assert.equal(await memoryOf(store, embed).reembed(), 4);
  assert.deepEqual(sizes, [4, 4, 2, 2, 2]);
});

test("a new model embeds its scope again, except for a text that it refuses", async (t) => {
  const store = await fresh(t);
  const { id } = await memoryOf(store, topics).remember("Likes milk");
  await memoryOf(store, topics).revise(id, { text: "Likes tea" });
  await memoryOf(store, topics).remember("Refused");
  await store.memory({ user: "bob" }).remember("Hates tea");
  for (const [embed, model] of [[topics, "a"], [(texts) => !texts.includes("Refused") && wider(texts), "b"]]) {
    const [best] = await memoryOf(store, embed, { model }).recall("beverage");
    assert.deepEqual([best.text, best.vectorModel], ["Likes tea", model]);
  }
  assert.equal(await store.collection("memories").countDocuments({ vectorModel: "b" }), 1);
});

test("a bad embedding function loses no memory and says why", async (t) => {
  const store = await fresh(t);
  await memoryOf(store, topics).remember("Likes tea");
  const bad = { offline: [() => assert.fail("offline")], timed: [() => new Promise(() => {}), { timeoutMs: 10 }], numbers: [wider],
    array: [() => [1, 2, 3]], finite: [() => [[NaN, 1, 1]]] };
  for (const [reason, embedding] of Object.entries(bad)) {
    const memory = memoryOf(store, ...embedding);
    const { id, warning } = await memory.remember(reason);
    assert.match(warning, new RegExp(reason));
    assert.equal((await memory.recall(reason))[0].id, id);
    await assert.rejects(memory.reembed(), { code: "E_EMBEDDING" });
  }
  assert.equal(await memoryOf(store, topics).reembed(), 5);
});

function graphOn(checkpointer) {
  const State = lg.Annotation.Root({ note: lg.Annotation, log: lg.Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) });
  const inner = new lg.StateGraph(State).addNode("ask", () => ({ log: [lg.interrupt(1), lg.interrupt(2)] })).addEdge(lg.START, "ask");
  return new lg.StateGraph(State).addNode("inner", inner.compile()).addNode("fan", ({ n }) => ({ log: [n] }))
    .addConditionalEdges(lg.START, () => ["inner", new lg.Send("fan", { n: 1 }), new lg.Send("fan", { n: 2 })]).compile({ checkpointer });
}

async function finish(graph, config) {
  await graph.invoke(new lg.Command({ resume: "a" }), config);
  return graph.invoke(new lg.Command({ resume: "b" }), config);
}

test("a history with interrupts, subgraphs and branches equals that of MemorySaver", async (t) => {
  async function story(saver, durability) {
    const [graph, config] = [graphOn(saver), { configurable: { thread_id: durability }, durability }];
    await graph.invoke({ note: "start" }, config);
    await finish(graph, config);
    const end = (await graph.getState(config)).config;
    for (const note of ["left", "right"]) await graph.updateState(end, { note }, "fan");
    const states = [];
    for await (const { values, next } of graph.getStateHistory(config)) states.push([values, next]);
    return states;
  }
  const saver = new LockstepSaver(await fresh(t));
  for (const mode of ["sync", "async", "exit"]) assert.deepEqual(await story(saver, mode), await story(new lg.MemorySaver(), mode));
  await assert.rejects(saver.deleteThread({ $ne: "" }), TypeError);
});

test("a large state and a session continue on another store", async (t) => {
  const [here, there] = [await fresh(t), await fresh(t)];
  const [note, config] = [randomBytes(600_000).toString("hex"), { configurable: { thread_id: "large" } }];
  await graphOn(new LockstepSaver(here)).invoke({ note }, config);
  const sessions = [here, there].map((store) => new LockstepSession(store, { sessionId: "both" }));
  await Promise.all(sessions.map((session, n) => session.addItems([said(`${n}a`), said(`${n}b`)])));
  for (const store of [here, there, here]) await sync(store);
  assert.deepEqual(await sessions[0].getItems(), await sessions[1].getItems());
  assert.match((await sessions[0].getItems()).map((item) => item.content).join(""), /^(0a0b1a1b|1a1b0a0b)$/);
  assert.deepEqual(await finish(graphOn(new LockstepSaver(there)), config), { note, log: ["a", "b", 1, 2] });
  await there.collection("checkpoints").deleteMany({ kind: "chunk" });
  await assert.rejects(new LockstepSaver(there).getTuple(config), { code: "E_INCOMPLETE" });
});

test("a recall that embeds undoes no write of another store", async (t) => {
  const [here, there] = [await fresh(t), await fresh(t)];
  const memory = here.memory({ user: "ann" });
  for (const id of ["changed", "forgotten", "kept"]) await memory.remember(id, { id });
  for (const store of [here, there]) await sync(store, "recall");
  await memory.revise("changed", { text: "new" });
  await memory.forget("forgotten");
  await memoryOf(there, topics).recall("tea");
  for (const store of [there, here]) await sync(store, "recall");
  const left = await here.collection("memories").find({}, { sort: { _id: 1 } }).toArray();
  assert.deepEqual(left.map(({ text, vectorModel }) => [text, vectorModel]), [["new", undefined], ["kept", "a"]]);
});

test("a thread that one store deletes and another continues is readable or gone", async (t) => {
  for (const version of ["current", "layout1", "older"]) {
    const [here, there, later] = [await fresh(t), await fresh(t), await fresh(t)];
    const savers = [here, there, later].map((store) => new LockstepSaver(store, { layout: version === "current" ? 3 : 1 }));
    if (version === "older") savers[1].beginRun = async () => {};
    const config = { configurable: { thread_id: "deleted" } };
    await graphOn(savers[0]).invoke({ note: "kept" }, config);
    await finish(graphOn(savers[0]), config);
    for (const store of [here, there]) await sync(store, version);
    await savers[0].deleteThread("deleted");
    await graphOn(savers[1]).invoke({ log: ["again"] }, config);
    for (const store of [here, there, here, later]) await sync(store, version);
    const notes = await Promise.all(savers.map(async (saver) => (await graphOn(saver).getState(config)).values.note));
    assert.deepEqual(notes, ["kept", "kept", version === "older" ? undefined : "kept"]);
  }
});

const chat = { configurable: { thread_id: "t" } };
const chatOn = (checkpointer) =>
  new lg.StateGraph(lg.MessagesAnnotation).addNode("reply", () => ({ messages: [["ai", "ok"]] })).addEdge(lg.START, "reply").compile({ checkpointer });
const say = (saver, text) => chatOn(saver).invoke({ messages: [text] }, chat);
const heard = async (saver, config = chat) =>
  (await chatOn(saver).getState(config)).values.messages.filter(({ type }) => type === "human").map(({ content }) => content);

const storedBytes = async (store) => (await store.collection("checkpoints").find().toArray())
  .flatMap((record) => [record, record.payload, ...(record.entries ?? [])]).reduce((sum, part) => sum + (part?.data?.length() ?? 0), 0);

test("a turn stores only what it adds in any shape", async (t) => {
  const text = (bytes = 100) => randomBytes(bytes).toString("hex");
  const State = lg.Annotation.Root({ ...lg.MessagesAnnotation.spec, notes: lg.Annotation });
  const single = (node) => new lg.StateGraph(State).addNode("agent", node).addEdge(lg.START, "agent");
  const reply = () => ({ messages: [["ai", text()]] });
  const shapes = {
    subgraph: single(single(reply).compile()),
    whole: single((state) => state),
    nested: single(({ notes }) => ({ notes: { list: [...notes.list, text()], string: notes.string + text() } })),
    edited: single(({ messages }) => ({ messages: [{ role: "ai", content: text(), id: messages[messages.length >> 1].id }] })),
    sent: new lg.StateGraph(State).addNode("agent", reply).addConditionalEdges(lg.START, (state) => [1, 2].map(() => new lg.Send("agent", state))),
  };
  const start = { messages: Array.from({ length: 150 }, () => text(1000)), notes: { list: [text(50_000)], string: text(50_000) } };
  const contentOf = ({ messages, notes }) => JSON.stringify([messages.map(({ content }) => content), notes]);
  for (const [name, builder] of Object.entries(shapes)) {
    const store = await fresh(t);
    const graph = () => builder.compile({ checkpointer: new LockstepSaver(store) });
    for (const input of [start, { messages: ["one"] }, { messages: ["two"] }, { messages: ["more"] }]) await graph().invoke(input, chat);
    const before = await storedBytes(store);
    const state = await graph().invoke({ messages: ["three"] }, chat);
    const added = (await storedBytes(store)) - before;
    assert.ok(added < 15_000, `${name}: ${added}`);
    assert.ok(contentOf((await graph().getState(chat)).values) === contentOf(state), name);
  }
});

test("damaged extents are refused and stop no other thread", async (t) => {
  const store = await fresh(t);
  const records = store.collection("checkpoints");
  for (let seed = 0; seed < 40; seed++) {
    const noise = createHash("shake256", { outputLength: 2000 }).update(`${seed}`).digest();
    const [thread, v] = [`t${seed}`, new Uint8Array(Buffer.concat(Array(noise[0] % 2 ? 1 : 40).fill(noise)))];
    const put = (thread_id) => new LockstepSaver(store, { layout: 3 }).put({ configurable: { thread_id } }, { ...lg.emptyCheckpoint(), channel_values: { v } }, {}, { v: 1 });
    const config = await put(thread);
    const [kind, $set] = [
      ["checkpoint", { "entries.0.height": [-1, 0.5, 7, 1 << 30][noise[1] % 4] }],
      ["checkpoint", { "entries.0.extents": noise.subarray(0, noise[1] % 33) }],
      ["chunk", { data: noise.subarray(0, noise[1]) }],
    ][seed % 3];
    await records.updateMany({ thread, kind }, { $set });
    await records.insertOne({ thread: null, kind: "release", ns: "blocks", position: 0, of: thread, stage: 2, pieces: [] });
    await put(`other${seed}`);
    await assert.rejects(new LockstepSaver(store).getTuple(config), { code: "E_INCOMPLETE" }, `seed ${seed}`);
  }
});

test("a checkpoint from a slow clock is the latest", async (t) => {
  for (const layout of [1, 2, 3]) {
    const store = await fresh(t);
    const saver = new LockstepSaver(store, { layout });
    const at = (checkpoint_id) => ({ configurable: { thread_id: "t", checkpoint_id } });
    for (const [parent, id] of [[undefined, "8"], ["8", "5"], ["5", "6"], ["6", "3"], ["5", "1"]]) {
      await saver.getTuple(at(parent));
      await saver.put(at(parent), { ...lg.emptyCheckpoint(), id }, {}, {});
      assert.equal((await new LockstepSaver(store).getTuple(chat)).config.configurable.checkpoint_id, id);
    }
    const ids = [];
    for await (const { checkpoint } of saver.list(chat, { before: at("3") })) ids.push(checkpoint.id);
    assert.deepEqual([ids, await saver.forks(chat)], [["6", "5", "8"], []]);
  }
});

test("a checkpoint comes after those of subgraphs, except the ones that it started", async (t) => {
  for (const layout of [2, 3]) {
    const store = await fresh(t);
    const at = (checkpoint_ns, checkpoint_id) => ({ configurable: { thread_id: "t", checkpoint_ns, checkpoint_id } });
    const put = (saver, config, id, parents) => saver.put(config, { ...lg.emptyCheckpoint(), id }, { parents }, {});
    const [fast, slow] = [new LockstepSaver(store, { layout }), new LockstepSaver(store, { layout })];
    await put(fast, at(""), "1");
    await put(fast, at("sub"), "8", { "": "1" });
    await slow.getTuple(chat);
    await put(slow, at("sub", "8"), "3", { "": "2" });
    const before = await put(slow, at("", "1"), "2");
    const ids = [];
    for await (const { checkpoint } of slow.list(at("sub"), { before })) ids.push(checkpoint.id);
    assert.deepEqual(ids, ["8"]);
  }
});

test("simultaneous turns on one checkpointer are a reported fork", async (t) => {
  const saver = new LockstepSaver(await fresh(t));
  await say(saver, "first");
  const turn = (node, text) => new lg.StateGraph(lg.MessagesAnnotation).addNode("wait", node).addEdge(lg.START, "wait")
    .compile({ checkpointer: saver }).invoke({ messages: [text] }, { ...chat, durability: "exit" });
  const waiting = [];
  const meet = () => new Promise((resolve) => waiting.push(resolve) === 2 && waiting.forEach((resume) => resume({})));
  await Promise.all([turn(meet, "a"), turn(meet, "b")]);
  const warned = once(process, "warning");
  const branches = await Promise.all([chat, ...(await saver.forks(chat))].map((config) => heard(saver, config)));
  assert.deepEqual(branches.sort(), [["first", "a"], ["first", "b"]]);
  assert.match((await warned)[0].message, /"t" has forked/);
});

test("blocks that a deleted thread left do not lock an older package out", async (t) => {
  const store = await fresh(t);
  const [saver, records] = [new LockstepSaver(store), store.collection("checkpoints")];
  await say(new LockstepSaver(store, { layout: 3 }), randomBytes(1000).toString("hex"));
  await sync(store, "left-blocks");
  await saver.deleteThread("t");
  await say(new LockstepSaver(store, { layout: 2 }), "old");
  await records.updateMany({ kind: "checkpoint" }, { $unset: { reads: 1 } });
  await say(saver, "new");
  assert.equal(await records.countDocuments({ body: { $exists: true } }), 0);
});

test("a turn stores only what it adds, also in a thread that began in older layouts", async (t) => {
  const store = await fresh(t);
  const texts = Array.from({ length: 20 }, () => randomBytes(1000).toString("hex")).concat("hi", "hi");
  for (const [at, text] of texts.entries()) await say(new LockstepSaver(store, { layout: Math.min(3, 1 + (at >> 2)) }), text);
  const before = await storedBytes(store);
  await say(new LockstepSaver(store), "hi");
  assert.ok((await storedBytes(store)) - before < 10_000);
  assert.deepEqual(await heard(new LockstepSaver(store)), [...texts, "hi"]);
  await new LockstepSaver(store).deleteThread("t");
  assert.equal(await store.collection("checkpoints").countDocuments(), 0);
  for (const options of [{ layout: 4 }, { offlineGraceMs: -1 }]) assert.throws(() => new LockstepSaver(store, options), TypeError);
});

test("with an expiry policy, a checkpoint needs no older record", async (t) => {
  const store = await fresh(t);
  await say(new LockstepSaver(store), "a".repeat(1000));
  const old = await store.collection("checkpoints").distinct("_id");
  await store.command({ setPolicy: "checkpoints", policy: { expire_after_ms: 3_600_000 } });
  await say(new LockstepSaver(store), "b");
  for (const id of old) await store.command({ purge: "checkpoints", id });
  assert.deepEqual(await heard(new LockstepSaver(store)), ["a".repeat(1000), "b"]);
});

for (const layout of [2, 3]) test(`any edit of a value reads back in layout ${layout}`, async (t) => {
  const store = await fresh(t);
  const [saver, written] = [new LockstepSaver(store, { layout }), []];
  let [config, value, seed] = [chat, "", 1];
  const draw = (count) => (seed = (seed * 48_271) % 2_147_483_647) % count;
  const pick = (...choices) => choices[draw(choices.length)];
  const noise = (length) => Array.from({ length }, () => draw(36).toString(36)).join("");
  for (let step = 1; step <= 400; step++) {
    if (step % 20 === 0) [config, value] = pick(...written);
    const at = pick(0, value.length, draw(value.length + 1));
    const added = step === 390 ? noise(300_000) : pick(noise(pick(0, 1, 300, 3000)), "ab".repeat(200));
    value = value.slice(0, at) + added + value.slice(at + pick(0, 0, 1, 500));
    config = await saver.put(config, { ...lg.emptyCheckpoint(), channel_values: { value }, channel_versions: { value: step } }, {}, { value: step });
    written.push([config, value]);
  }
  for (const [config, value] of written) assert.ok((await new LockstepSaver(store).getTuple(config)).checkpoint.channel_values.value === value);
  const deep = layout === 2 ? { kind: "piece", position: { $gt: 3 } } : { "entries.height": { $gt: 0 } };
  assert.ok((await store.collection("checkpoints").countDocuments(deep)) > 50);
});

test("a fork is reported, and both turns stay reachable", async (t) => {
  const stores = [await fresh(t), await fresh(t)];
  const [here, there] = stores.map((store) => new LockstepSaver(store));
  await say(here, "first");
  for (const store of stores) await sync(store, "fork");
  await say(here, "laptop");
  await say(there, "phone");
  assert.deepEqual(await there.forks(chat), []);
  for (const store of [...stores, stores[0]]) await sync(store, "fork");
  const warned = once(process, "warning");
  assert.deepEqual(await heard(here), ["first", "phone"]);
  assert.match((await warned)[0].message, /"t" has forked/);
  const [fork] = await there.forks(chat);
  assert.deepEqual(await heard(there, fork), ["first", "laptop"]);
  await there.dismissFork(fork);
  assert.deepEqual(await there.forks(chat), []);
});

const Log = lg.Annotation.Root({ log: lg.Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) });

/** Its subgraph asks until the answer is "bye". */
function formOn(checkpointer, onAnswer = () => {}, remembers = undefined) {
  const ask = async () => ({ log: [(await Promise.all([lg.interrupt("next?"), onAnswer()]))[0]] });
  const inner = new lg.StateGraph(Log).addNode("ask", ask).addEdge(lg.START, "ask")
    .addConditionalEdges("ask", ({ log }) => (log.at(-1) === "bye" ? lg.END : "ask")).compile({ checkpointer: remembers });
  return new lg.StateGraph(Log).addNode("form", inner).addEdge(lg.START, "form").compile({ checkpointer });
}
const answer = (graph, resume) => graph.invoke(new lg.Command({ resume }), chat);
const answers = async (saver) => Promise.all([chat, ...(await saver.forks(chat))].map(async (one) => (await formOn(saver).getState(one)).values.log));

/** Returns a function that resolves when it has been called twice. */
function meeting() {
  const waiting = [];
  return () => new Promise((resolve) => waiting.push(resolve) === 2 && waiting.splice(0).forEach((resume) => resume()));
}

test("simultaneous answers in a subgraph are a fork", async (t) => {
  for (const remembers of [undefined, true]) {
    const saver = new LockstepSaver(await fresh(t));
    const graph = formOn(saver, meeting(), remembers);
    await graph.invoke({ log: [] }, chat);
    await Promise.all(["a", "b"].map((text) => answer(graph, text)));
    const warned = once(process, "warning");
    await answer(formOn(saver, undefined, remembers), "bye");
    assert.match(JSON.stringify(await answers(saver)), /^\[\["(a","bye"\],\["b|b","bye"\],\["a)"\]\]$/);
    assert.match((await warned)[0].message, /"t" has forked/);
    await saver.dismissFork((await saver.forks(chat))[0]);
    assert.deepEqual(await saver.forks(chat), []);
  }
});

test("the answer that a subgraph did not end with is a fork", async (t) => {
  for (const [first, expected] of [["a", [["b", "bye"], ["a"]]], ["bye", [["bye"], ["b"]]]]) {
    const stores = [await fresh(t), await fresh(t)];
    const [here, there] = stores.map((store) => new LockstepSaver(store));
    await formOn(here).invoke({ log: [] }, chat);
    for (const store of stores) await sync(store, `answer-${first}`);
    await answer(formOn(here), first);
    await answer(formOn(there), "b");
    for (const store of [...stores, stores[0]]) await sync(store, `answer-${first}`);
    if (first !== "bye") await answer(formOn(here), "bye");
    assert.deepEqual(await answers(here), expected);
  }
});

/** Its node asks three times. */
function quizOn(checkpointer, onAnswer = () => {}) {
  const ask = async () => ({ log: [(await Promise.all([lg.interrupt(1), onAnswer()]))[0], lg.interrupt(2), lg.interrupt(3)] });
  return new lg.StateGraph(Log).addNode("ask", ask).addEdge(lg.START, "ask").compile({ checkpointer });
}
const lostAnswers = async (saver) => (await saver.forks(chat)).map(({ configurable }) => configurable.answers.sort());

async function warnsOfFork(saver) {
  await new Promise(setImmediate);
  const messages = [];
  const listener = ({ message }) => messages.push(message);
  process.on("warning", listener);
  await saver.getTuple(chat);
  await new Promise(setImmediate);
  process.off("warning", listener);
  return /"t" has forked/.test(messages.join());
}

test("simultaneous answers to a node that asks again are reported", async (t) => {
  for (const durability of ["async", "exit"]) {
    const saver = new LockstepSaver(await fresh(t));
    const graph = quizOn(saver, meeting());
    await graph.invoke({ log: [] }, chat);
    await Promise.all(["a", "b"].map((resume) => graph.invoke(new lg.Command({ resume }), { ...chat, durability })));
    assert.ok(await warnsOfFork(saver));
    await finish(quizOn(saver), chat);
    assert.deepEqual(await lostAnswers(saver), [["a", "b"]]);
    await saver.dismissFork((await saver.forks(chat))[0]);
    assert.deepEqual(await saver.forks(chat), []);
  }
});

test("simultaneous answers that end an unsaved subgraph are reported", async (t) => {
  const [saver, meet] = [new LockstepSaver(await fresh(t)), meeting()];
  const ask = async () => ({ log: [(await Promise.all([lg.interrupt("dose"), meet()]))[0]] });
  const graph = new lg.StateGraph(Log).addNode("inner", new lg.StateGraph(Log).addNode("ask", ask).addEdge(lg.START, "ask").compile())
    .addNode("other", () => lg.interrupt("other")).addEdge(lg.START, "inner").addEdge(lg.START, "other").compile({ checkpointer: saver });
  const { id } = (await graph.invoke({ log: [] }, chat)).__interrupt__.find(({ value }) => value === "dose");
  await Promise.all(["a", "b"].map((text) => graph.invoke(new lg.Command({ resume: { [id]: text } }), { ...chat, durability: "exit" })));
  assert.deepEqual(await lostAnswers(saver), [[[["log", ["a"]]], [["log", ["b"]]]]]);
});

test("an answer that a new turn overtakes is reported", async (t) => {
  for (const durability of ["async", "exit"]) {
    const [saver, config, meet] = [new LockstepSaver(await fresh(t)), { ...chat, durability }, meeting()];
    await quizOn(saver).invoke({ log: [] }, config);
    const answering = quizOn(saver, () => meet().then(meet)).invoke(new lg.Command({ resume: "a" }), config);
    await meet();
    await quizOn(saver).invoke({ log: [] }, config);
    await Promise.all([meet(), answering]);
    assert.ok(await warnsOfFork(saver));
    assert.deepEqual(await lostAnswers(saver), [["a"]]);
  }
});

test("simultaneous updates at a waiting node are reported", async (t) => {
  const store = await fresh(t);
  const [one, other] = [new LockstepSaver(store), new LockstepSaver(store)];
  await quizOn(one).invoke({ log: [] }, chat);
  const meet = meeting();
  const update = (saver, text) => quizOn(saver, meet).invoke(new lg.Command({ resume: "same", update: { log: [text] } }), { ...chat, durability: "exit" });
  await Promise.all([update(one, "a"), update(other, "b")]);
  assert.deepEqual(await lostAnswers(one), [[[["log", ["a"]]], [["log", ["b"]]]]]);
});

test("an answer that another store's answer or turn missed is reported", async (t) => {
  const [turn, reply] = [() => ({ log: [] }), (resume) => () => new lg.Command({ resume })];
  const cases = [
    [quizOn, reply("b"), [["a", "b"]]],
    [quizOn, reply("a"), []],
    [quizOn, reply("b".repeat(20_000)), [[`<20002 bytes with the SHA-256 ${createHash("sha256").update(`"${"b".repeat(20_000)}"`).digest("hex")}>`, "a"]]],
    [quizOn, turn, [["a"]]],
    [formOn, turn, [["a"]]],
    [quizOn, turn, [], "saw"],
    [formOn, turn, [], "saw"],
  ];
  for (const durability of ["async", "exit"]) {
    for (const [at, [graph, input, expected, saw]] of cases.entries()) {
      const [stores, config] = [[await fresh(t), await fresh(t)], { ...chat, durability }];
      const exchange = async () => {
        for (const store of [...stores, stores[0]]) await sync(store, `missed-${durability}-${at}`);
      };
      const [here, there] = stores.map((store) => new LockstepSaver(store));
      await graph(here).invoke(turn(), config);
      await exchange();
      await graph(here).invoke(reply("a")(), config);
      if (saw) await exchange();
      await graph(there).invoke(input(), config);
      await exchange();
      // With "exit", LangGraph keeps a subgraph's answer only in that subgraph's state.
      const lost = graph === formOn && durability === "exit" ? expected.map(() => []) : expected;
      for (const saver of [here, there]) assert.deepEqual([at, await warnsOfFork(saver), await lostAnswers(saver)], [at, lost.length > 0, lost]);
    }
  }
});

test("a fork with as many checkpoints as were pruned is reported", async (t) => {
  const stores = [await fresh(t), await fresh(t)];
  const [here, there] = stores.map((store) => new LockstepSaver(store));
  await say(here, "first");
  for (const store of stores) await sync(store, "pruned-count");
  await say(there, "phone");
  await say(here, "laptop");
  // Only Python prunes, so this deletes three checkpoints as it would.
  const collection = stores[0].collection("checkpoints");
  const pruned = await collection.find({ kind: "checkpoint" }, { sort: { position: -1 }, skip: 1, limit: 3 }).toArray();
  await collection.deleteMany({ _id: { $in: pruned.map(({ _id }) => _id) } });
  for (const store of stores.reverse()) await sync(store, "pruned-count");
  assert.ok(await warnsOfFork(here));
});

test("parallel and replayed subgraphs are not forks", async (t) => {
  for (const remembers of [undefined, true]) {
    const [saver, meet] = [new LockstepSaver(await fresh(t)), meeting()];
    const inner = new lg.StateGraph(Log).addNode("meet", () => meet().then(() => ({}))).addEdge(lg.START, "meet").compile({ checkpointer: remembers });
    const fan = new lg.StateGraph(Log).addNode("inner", inner).addConditionalEdges(lg.START, () => [1, 2].map(() => new lg.Send("inner", { log: [] })));
    const sent = { configurable: { thread_id: "sent" } };
    for (const durability of ["sync", "async", "exit"]) await fan.compile({ checkpointer: saver }).invoke({ log: [] }, { ...sent, durability });
    assert.deepEqual(await saver.forks(sent), []);
    const [graph, configs] = [formOn(saver, undefined, remembers), []];
    for (const texts of [["a", "bye"], ["bye"]]) {
      await graph.invoke({ log: [] }, chat);
      for (const text of texts) await answer(graph, text);
    }
    for await (const { config } of graph.getStateHistory(chat)) configs.push(config);
    for (const config of configs) {
      await graph.invoke(null, config);
      assert.deepEqual(await saver.forks(chat), []);
    }
  }
});

test("an edit beside an offline turn is a fork", async (t) => {
  for (const isEditLast of [false, true]) {
    const stores = [await fresh(t), await fresh(t)];
    const [here, there] = stores.map((store) => new LockstepSaver(store));
    await say(here, "a");
    const { config } = await here.getTuple(chat);
    await say(here, "b");
    for (const store of stores) await sync(store, `edit-${isEditLast}`);
    const turns = [() => chatOn(here).invoke({ messages: ["edited"] }, config), () => say(there, "phone")];
    for (const turn of isEditLast ? turns.reverse() : turns) await turn();
    for (const store of [...stores, stores[0]]) await sync(store, `edit-${isEditLast}`);
    const branches = await Promise.all([chat, ...(await here.forks(chat))].map((one) => heard(here, one)));
    assert.deepEqual(branches.sort(), [["a", "b", "phone"], ["a", "edited"]]);
  }
});

test("two runs that race in one store are a fork, and time travel is not", async (t) => {
  const store = await fresh(t);
  const [one, other] = [new LockstepSaver(store), new LockstepSaver(store)];
  await say(one, "first");
  const { config } = await one.getTuple(chat);
  await say(one, "undone");
  await chatOn(one).invoke({ messages: ["again"] }, config);
  assert.deepEqual(await one.forks(chat), []);
  const stale = await other.getTuple(chat);
  await say(one, "raced");
  await other.put(stale.config, lg.emptyCheckpoint(), {}, {});
  assert.deepEqual(await heard(one, (await one.forks(chat))[0]), ["first", "again", "raced"]);
});

test("the values of a deleted thread go after the grace, unless another store has continued it", async (t) => {
  for (const when of ["never", "within", "after"]) {
    const [here, there, later] = [await fresh(t), await fresh(t), await fresh(t)];
    const [saver, texts] = [new LockstepSaver(here, { offlineGraceMs: 0.001 }), ["a".repeat(300_000), "b"]];
    await say(saver, texts[0]);
    for (const store of [here, there]) await sync(store, when);
    await saver.deleteThread("t");
    if (when !== "never") await say(new LockstepSaver(there), texts[1]);
    if (when === "within") await sync(there, when);
    for (let stage = 0; stage < 5; stage++) await sync(here, when).then(() => saver.deleteThread("another"));
    assert.equal((await here.collection("checkpoints").countDocuments()) > 0, when === "within");
    if (when === "never") continue;
    if (when === "after") await sync(there, when).then(() => heard(new LockstepSaver(there)));
    for (const store of [there, later]) await sync(store, when);
    assert.deepEqual(await heard(new LockstepSaver(later)), texts);
  }
});

test("a thread that is deleted during a run stays deleted", async (t) => {
  const store = await fresh(t);
  const saver = new LockstepSaver(store);
  await say(saver, "secret");
  const inner = new lg.StateGraph(lg.MessagesAnnotation).addNode("reply", () => ({ messages: ["x".repeat(300_000)] })).addEdge(lg.START, "reply");
  const graph = new lg.StateGraph(lg.MessagesAnnotation).addNode("delete", () => saver.deleteThread("t").then(() => ({})))
    .addNode("inner", inner.compile()).addEdge(lg.START, "delete").addEdge("delete", "inner").compile({ checkpointer: saver });
  await graph.invoke({ messages: ["two"] }, { ...chat, durability: "sync" });
  assert.equal(await store.collection("checkpoints").countDocuments(), 0);
  await say(saver, "anew");
  assert.deepEqual(await heard(saver), ["anew"]);
});

test("a deleted run does not hide the conversation that began since", async (t) => {
  const [saver, meet] = [new LockstepSaver(await fresh(t)), meeting()];
  await say(saver, "secret");
  const graph = new lg.StateGraph(lg.MessagesAnnotation).addNode("slow", () => meet().then(meet).then(() => ({})))
    .addEdge(lg.START, "slow").compile({ checkpointer: saver });
  const running = graph.invoke({ messages: ["two"] }, { ...chat, durability: "sync" });
  await meet();
  await saver.deleteThread("t");
  await say(saver, "anew");
  await Promise.all([meet(), running]);
  assert.deepEqual(await heard(saver), ["anew"]);
});

test("a subgraph that remembers saves nothing of a deleted run", async (t) => {
  const store = await fresh(t);
  const saver = new LockstepSaver(store);
  await say(saver, "secret");
  const graph = new lg.StateGraph(lg.MessagesAnnotation).addNode("delete", () => saver.deleteThread("t").then(() => ({})))
    .addNode("inner", chatOn(true)).addEdge(lg.START, "delete").addEdge("delete", "inner").compile({ checkpointer: saver });
  await graph.invoke({ messages: ["two"] }, { ...chat, durability: "exit" });
  assert.equal(await store.collection("checkpoints").countDocuments(), 0);
  assert.deepEqual(chat, { configurable: { thread_id: "t" } });
});

test("a deletion between any two writes of a run leaves nothing", async (t) => {
  const store = await fresh(t);
  const saver = new LockstepSaver(store);
  const inner = new lg.StateGraph(lg.MessagesAnnotation).addNode("reply", () => ({ messages: ["x".repeat(300_000)] })).addEdge(lg.START, "reply");
  const graph = new lg.StateGraph(lg.MessagesAnnotation).addNode("inner", inner.compile()).addEdge(lg.START, "inner").compile({ checkpointer: saver });
  const write = saver.blocks.write.bind(saver.blocks);
  let writesLeft = 0;
  saver.blocks.write = async (...given) => {
    if (--writesLeft === 0) await saver.deleteThread("t");
    return write(...given);
  };
  for (let count = 1; count <= 10; count++) {
    await say(saver, "secret");
    writesLeft = count;
    await graph.invoke({ messages: ["two"] }, chat);
    assert.equal(await store.collection("checkpoints").countDocuments(), 0, `write ${count}`);
  }
});

test("a deletion at the quota frees the values of deleted threads", async (t) => {
  const store = await fresh(t);
  const saver = new LockstepSaver(store);
  const push = () => store.sync(process.env.SMALL_HUB, { token: process.env.SMALL_TOKEN, tenant: "acme", ns: "full" });
  await assert.rejects(async () => {
    for (let round = 0; round < 100; round++) {
      await saver.deleteThread("t").then(push);
      await say(saver, randomBytes(16_000).toString("hex")).then(push);
    }
  }, { code: "E_QUOTA" });
  await saver.deleteThread("t").then(push);
  assert.equal(await store.collection("checkpoints").countDocuments(), 0);
});

test("without a model, the store ranks a query by its words", async (t) => {
  const documents = await fresh(t);
  const store = new LockstepStore(documents);
  await store.put(["u", "ann"], "drink", { facts: [{ text: "Ann bought green tea" }], n: 1 });
  await store.put(["u", "ann"], "hidden", { text: "tea" }, false);
  await store.put(["u", "bob"], "drink", { text: "Bob has some tea now and then", n: 2 });
  // As an older package writes an item.
  await documents.collection("langgraph_items").updateOne({ path: "u.bob." }, { $unset: { text: 1, agent: 1, at: 1 } });
  const found = async (prefix, options) =>
    (await store.search(prefix, { query: "green teas", ...options })).map(({ namespace, score }) => [namespace[1], score > 0]);
  assert.deepEqual(await found(["u"]), [["ann", true], ["bob", true], ["ann", false]]);
  assert.deepEqual(await found(["u", "bob"]), [["bob", true]]);
  assert.deepEqual(await found(["u"], { filter: { n: 2 } }), [["bob", true]]);
});

test("import and require each get their own copy of LangGraph", () => {
  const require = createRequire(import.meta.url);
  assert.equal(Object.getPrototypeOf(LockstepSaver), lg.BaseCheckpointSaver);
  assert.equal(Object.getPrototypeOf(require("lockstep-docs/langgraph").LockstepStore), require("@langchain/langgraph-checkpoint").BaseStore);
  assert.equal(require("lockstep-docs/dist/store").open, open);
});

test("the store's filters and ids", async (t) => {
  const { items, cases, id } = JSON.parse(readFileSync("filters.json"));
  const documents = await fresh(t);
  const store = new LockstepStore(documents);
  await store.batch(Object.entries(items).map(([key, value]) => ({ namespace: ["u"], key, value })));
  for (const [filter, keys] of cases) assert.equal((await store.search(["u"], { filter })).map(({ key }) => key).sort().join(""), keys);
  await store.put(["ü"], "😀\n", {});
  assert.ok(await documents.collection("langgraph_items").get(id));
});

test("the store's reads equal those of InMemoryStore, and outlive a failed model", async (t) => {
  async function story(store) {
    await store.put(["u", "ann"], "1", { parts: [{ text: "milk" }, { text: "tea" }] });
    await store.put(["u", "ann", "old"], "2", { a: "Oslo tea", b: "rye" }, ["{a,b}"]);
    await store.put(["u", "anna"], "3", { city: "Oslo" }, ["$"]);
    for (const key of "45") await store.put(["u", "ann"], key, { parts: [{ text: "more tea" }] }, false);
    await store.delete(["u", "ann"], "5");
    const searches = [[[]], [["u", "ann"]], [["u"], { limit: 1, offset: 1 }]].map(async ([prefix, options]) =>
      (await store.search(prefix, { query: "beverage", ...options })).map((one) => [one.namespace, one.value, one.score?.toFixed(2)]));
    const lists = [{}, { maxDepth: 2 }, { prefix: ["*", "ann"] }, { suffix: ["old"] }].map((options) => store.listNamespaces(options));
    return Promise.all([...searches, ...lists, store.get(["u", "ann"], "5")]);
  }
  const documents = await fresh(t);
  const index = { dims: 3, fields: ["parts[*].text"], embeddings: { embedDocuments: topics, embedQuery: (text) => topics([text])[0] } };
  assert.deepEqual(await story(new LockstepStore(documents, { index })), await story(new lg.InMemoryStore({ index })));
  const withDims = (dims) => new LockstepStore(documents, { index: { dims, embeddings: embedderOf(wider) } });
  await withDims(3).put(["v"], "k", { text: "tea" });
  assert.equal((await withDims(4).search(["v"], { query: "beverage" }))[0].score.toFixed(2), "1.00");
  assert.equal(await withDims(4).reembed(), 3);
});

test("a session behaves as MemorySession does", async (t) => {
  const getResponse = async ({ input }) => ({
    usage: new Usage(),
    output: [{ type: "message", role: "assistant", status: "completed", content: [{ type: "output_text", text: `saw ${input.length}` }] }],
  });
  const [agent, runner] = [new Agent({ name: "fake", model: { getResponse } }), new Runner({ tracingDisabled: true })];
  const call = (name) => ({ type: "function_call", callId: "1", name, arguments: "{}" });
  const image = { type: "function_call_result", output: { type: "image", image: { data: new Uint8Array(randomBytes(300_000)) } } };
  async function story(session) {
    await runner.run(agent, "one", { session: session() });
    assert.equal((await runner.run(agent, "two", { session: session() })).finalOutput, "saw 3");
    await session().addItems([call("old"), said("between"), call("again"), image]);
    await session().applyHistoryMutations({ mutations: [{ type: "replace_function_call", callId: "1", replacement: call("new") }] });
    return [await session().popItem(), await session().getItems(), await session().getItems(2), await session().getItems(0)];
  }
  const [store, reference] = [await fresh(t), new MemorySession()];
  const session = () => new LockstepSession(store, { sessionId: "s" });
  assert.deepEqual(await story(session), await story(() => reference));
  await session().replaceHistoryWithCompaction([said("summary"), image]);
  assert.deepEqual(await session().getItems(), [said("summary"), image]);
  await new LockstepSession(store).addItems([said("another")]);
  await session().clearSession();
  assert.deepEqual([await session().popItem(), await store.collection("agent_sessions").countDocuments()], [undefined, 1]);
});

const oneNode = (state, node, options) => new lg.StateGraph(state).addNode("node", node).addEdge(lg.START, "node").compile(options);
const DELTA_STATE = new lg.StateSchema({ messages: lg.MessagesDeltaValue });

test("a read of an older checkpoint hides no fork", async (t) => {
  const saver = new LockstepSaver(await fresh(t));
  for (const [thread_id, state] of Object.entries({ plain: lg.MessagesAnnotation, delta: DELTA_STATE })) {
    const [began, gate, config] = [Promise.withResolvers(), Promise.withResolvers(), { configurable: { thread_id } }];
    const graph = oneNode(state, async ({ messages }) => {
      if (messages.at(-1).content !== "slow") return {};
      began.resolve();
      return gate.promise;
    }, { checkpointer: saver });
    const say = (text) => graph.invoke({ messages: [said(text)] }, { ...config, durability: "exit" });
    await say("first");
    const first = await graph.getState({ configurable: Object.freeze({ thread_id }), durability: "exit" });
    const slow = say("slow");
    await began.promise;
    await say("fast");
    await graph.getState(first.config);
    gate.resolve({});
    await slow;
    assert.equal((await saver.forks(config)).length, 1);
  }
});

test("a delta channel needs only its last turn, and is refused without that", async (t) => {
  const [store, config] = [await fresh(t), { configurable: { thread_id: "t" } }];
  const [checkpoints, graph] = [store.collection("checkpoints"), oneNode(DELTA_STATE, () => ({}), { checkpointer: new LockstepSaver(store) })];
  await graph.invoke({ messages: [said("one")] }, config);
  const firstTurn = await checkpoints.distinct("_id", { kind: { $in: ["checkpoint", "write"] } });
  await graph.invoke({ messages: [said("two")] }, config);
  await checkpoints.deleteMany({ _id: { $in: firstTurn } });
  const { values, parentConfig } = await graph.getState(config);
  assert.deepEqual(values.messages.map(({ content }) => content), ["one", "two"]);
  await checkpoints.deleteMany({ kind: "checkpoint", position: parentConfig.configurable.checkpoint_id });
  await assert.rejects(graph.getState(config), { code: "E_INCOMPLETE" });
});

test("the branches of a delta channel stay apart", async (t) => {
  const stores = [await fresh(t), await fresh(t)];
  const savers = stores.map((store) => new LockstepSaver(store));
  const graphs = savers.map((checkpointer) => oneNode(DELTA_STATE, () => ({ messages: [said(lg.interrupt("?"))] }), { checkpointer }));
  for (const durability of ["async", "exit"]) {
    const config = { configurable: { thread_id: durability }, durability };
    await graphs[0].invoke({ messages: [said("pay?")] }, config);
    for (const store of stores) await sync(store, "delta");
    for (const [at, resume] of ["yes", "no"].entries()) await graphs[at].invoke(new lg.Command({ resume }), config);
    for (const store of [...stores, stores[0]]) await sync(store, "delta");
    const branches = await Promise.all([config, ...(await savers[0].forks(config))].map((one) => graphs[0].getState(one)));
    assert.deepEqual(branches.map(({ values }) => values.messages.map(({ content }) => content).join()).sort(), ["pay?,no", "pay?,yes"]);
  }
});

test("a call that joins a running step changes nothing in that run's branch of a delta channel", async (t) => {
  const visits = {
    continues: [(graph, config) => graph.invoke(null, config), "ask,begun,second"],
    commands: [(graph, config) => graph.invoke(new lg.Command({ update: { messages: [said("also")] } }), config), "ask,begun,also,second"],
    asks: [(graph, config) => graph.invoke({ messages: [said("more")] }, config), "ask,begun,more,begun,second"],
    updates: [(graph, config) => graph.updateState(config, { messages: [said("edit")] }, "slow"), "ask,begun,edit"],
  };
  const texts = ({ messages }) => messages.map(({ content }) => content).join();
  for (const isSynced of [false, true]) {
    const stores = isSynced ? [await fresh(t), await fresh(t)] : [await fresh(t)];
    const exchange = async () => {
      for (const store of isSynced ? [...stores, stores[0]] : []) await sync(store, "visits");
    };
    const savers = stores.map((store) => new LockstepSaver(store));
    for (const [thread_id, [visit, expected]] of Object.entries(visits)) {
      await t.test(`${thread_id}, in ${stores.length} stores`, async () => {
        const config = { configurable: { thread_id }, durability: "sync" };
        const graphWith = (checkpointer, slow) => new lg.StateGraph(DELTA_STATE).addNode("begin", () => ({ messages: [said("begun")] }))
          .addNode("slow", slow).addEdge(lg.START, "begin").addEdge("begin", "slow").compile({ checkpointer });
        const [began, gate] = [Promise.withResolvers(), Promise.withResolvers()];
        const first = graphWith(savers[0], () => (began.resolve(), gate.promise));
        const running = first.invoke({ messages: [said("ask")] }, config);
        await began.promise;
        await exchange();
        await visit(graphWith(savers.at(-1), () => ({ messages: [said("second")] })), config);
        gate.resolve({ messages: [said("first")] });
        assert.equal(texts(await running), "ask,begun,first");
        await exchange();
        const branches = await Promise.all([config, ...(await savers[0].forks(config))].map((one) => first.getState(one)));
        assert.deepEqual(branches.filter(({ next }) => !next.length).map(({ values }) => texts(values)).sort(), ["ask,begun,first", expected].sort());
        const original = branches.find(({ values }) => texts(values) === "ask,begun,first");
        assert.equal(texts((await first.getState(await first.updateState(original.config, null, "__copy__"))).values), "ask,begun,first");
      });
    }
  }
});

test("a subgraph that saves only when it waits shares the history of its caller", async (t) => {
  const [store, config] = [await fresh(t), { configurable: { thread_id: "t" }, durability: "exit" }];
  const inner = oneNode(lg.MessagesAnnotation, () => ({ messages: [said(lg.interrupt("?"))] }));
  const graph = oneNode(lg.MessagesAnnotation, inner, { checkpointer: new LockstepSaver(store) });
  for (let turn = 0; turn < 10; turn++) {
    await graph.invoke({ messages: [said(randomBytes(2000).toString("hex"))] }, config);
    await graph.invoke(new lg.Command({ resume: "yes" }), config);
  }
  assert.equal((await graph.getState(config)).values.messages.length, 20);
  const latest = await store.collection("checkpoints").findOne({ kind: "checkpoint", ns: { $gt: "" } }, { sort: { position: -1 } });
  assert(latest.entries.some((entry) => entry.extents));
});

test("concurrent compactions and replacements duplicate nothing in a session", async (t) => {
  const stores = [await fresh(t), await fresh(t)];
  const exchange = async () => {
    for (const store of [...stores, stores[0]]) await sync(store, "sessions");
  };
  const compact = (...texts) => (session) => session.replaceHistoryWithCompaction(texts.map(said));
  const call = (name) => ({ type: "function_call", callId: "1", name, arguments: name.repeat(300_000) });
  const replace = (session) => session.applyHistoryMutations({ mutations: [{ type: "replace_function_call", callId: "1", replacement: call("g") }] });
  const cases = [
    [compact("A", "2"), compact("B", "2"), /^[AB]2$/],
    [compact("2", "A", "x"), compact("2", "B", "y"), /^2[AB](xy|yx)$/],
    [compact("A", "2"), compact("B", "1", "2"), /^(AB|BA)2$/],
    [replace, replace, /^1g2$/],
    ...Array(8).fill([compact("A"), (session) => session.addItems([said("3")]), /^A3$/]),
  ];
  for (const [at, [first, second, expected]] of cases.entries()) {
    const sessions = stores.map((store) => new LockstepSession(store, { sessionId: `${at}` }));
    await sessions[0].addItems([said("1"), first === replace ? call("f") : said("-"), said("2")]);
    await exchange();
    await Promise.all([first(sessions[0]), second(sessions[1])]);
    await exchange();
    for (const session of sessions) assert.match((await session.getItems()).map((item) => item.content ?? item.name).join(""), expected);
  }
});

test("an item with a JSON Schema reads back as it was put", async (t) => {
  const items = new LockstepStore(await fresh(t));
  const value = { schemas: [{ $id: "a", $ref: "b.json", title: "c" }, { $id: "d", $ref: "#/e" }], _bsontype: "f" };
  await items.put(["n"], "k", value);
  assert.deepEqual((await items.get(["n"], "k")).value, value);
  await assert.rejects(items.put(["n"], "k", { link: { $ref: "a", $id: 1, $db: "b" } }), /rename one/);
});

test("any compaction of a session reads back", async (t) => {
  const session = new LockstepSession(await fresh(t));
  let [items, seed] = [[], 1];
  const draw = (count) => (seed = (seed * 48_271) % 2_147_483_647) % count;
  for (let step = 0; step < 100; step++) {
    items = [null, ...items].flatMap((item) => [...(item && draw(3) ? [item] : []), ...(draw(3) ? [] : [said(`${draw(9)}`)])]);
    await session.replaceHistoryWithCompaction(items);
    await session.addItems([said("last")]);
    assert.deepEqual(await session.getItems(), (items = [...items, said("last")]));
  }
});
