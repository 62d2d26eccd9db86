// Runs of the OpenAI Agents SDK that compact one session at the same time. The model is a fake whose summary lists the facts that it saw.
// LOCKSTEP_SEEDS=FIRST-LAST chooses the seeds of the random interleavings.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Agent, MemorySession, RunContext, Runner, RunState, setTracingDisabled, tool, Usage } from "@openai/agents-core";
import { OpenAIResponsesCompactionSession } from "@openai/agents-openai";
import { open } from "lockstep-docs";
import { LockstepSession } from "lockstep-docs/openai-agents";

setTracingDisabled(true);
const runner = new Runner({ tracingDisabled: true });

async function fresh(context) {
  const store = await open(mkdtempSync("runs-"));
  context.after(() => store.close());
  return store;
}

const factsIn = (value) => [...new Set(JSON.stringify(value).match(/fact-\w+/g))].sort();
const isSummary = ({ type }) => type === "compaction";
const visible = (items) => items.slice(Math.max(0, items.findLastIndex(isSummary)));
const outline = (items) => items.map((item) => (isSummary(item) ? `(${factsIn(item)})` : factsIn(item).join()).replaceAll("fact-", "")).join(" ");

/**
 * Each step is one model call. It may first wait for `meanwhile` and add a summary, and then calls the tool `calls` or replies.
 * Every item has a fact of its own: the input NAME, the calls NAMEc0, their results NAMEr0, and the reply NAMEa.
 */
function agentOf(name, steps, toolUseBehavior) {
  let next = 0;
  async function getResponse({ input }) {
    const at = next++;
    const { meanwhile, compacts, calls } = steps[at];
    await meanwhile?.();
    const summary = { type: "compaction", encrypted_content: `${name} ${at} ${factsIn(input)}` };
    const call = { type: "function_call", callId: `${name}${at}`, name: calls, arguments: JSON.stringify({ at, note: `fact-${name}c${at}` }) };
    const reply = { type: "message", role: "assistant", status: "completed", content: [{ type: "output_text", text: `fact-${name}a` }] };
    return { usage: new Usage(), output: [...(compacts ? [summary] : []), calls ? call : reply] };
  }
  async function* getStreamedResponse(request) {
    yield { type: "response_done", response: { id: randomUUID(), ...(await getResponse(request)) } };
  }
  const parameters = { type: "object", properties: {}, required: [], additionalProperties: true };
  const tools = ["look", "pay"].map((called) =>
    tool({ name: called, description: called, parameters, strict: false, needsApproval: called === "pay", execute: ({ at }) => `fact-${name}r${at}` }));
  return new Agent({ name, tools, toolUseBehavior, model: { getResponse, getStreamedResponse } });
}

/** Runs to the end. `waiting` is called before each approval, and with `restores` the run's state then goes through a string. */
async function turn(session, name, steps, { waiting, restores, rejects, toolUseBehavior, ...options } = {}) {
  const agent = agentOf(name, steps, toolUseBehavior);
  for (let input = `fact-${name}`; ; ) {
    const result = await runner.run(agent, input, { session, ...options });
    await result.completed;
    if (!result.interruptions.length) return;
    await waiting?.();
    input = restores ? await RunState.fromString(agent, result.state.toString()) : result.state;
    for (const asked of input.getInterruptions()) input[rejects ? "reject" : "approve"](asked);
  }
}

const [REPLY, COMPACT] = [[{}], [{ compacts: true }]];

test("a summary replaces all that its run had, and nothing that came after it", async (t) => {
  const store = await fresh(t);
  const cases = [
    [COMPACT, "(1,1a,2) 2a"],
    [[{ compacts: true, calls: "look" }, {}], "(1,1a,2) 2c0 2r0 2a"],
    [[{ calls: "look" }, { compacts: true }], "(1,1a,2,2c0,2r0) 2a"],
    [[{ compacts: true, calls: "pay" }, {}], "(1,1a,2) 2c0 2r0 2a"],
    [[{ calls: "pay" }, { compacts: true }], "(1,1a,2,2c0,2r0) 2a"],
    [[{ compacts: true, calls: "pay" }, { compacts: true }], "(1,1a,2,2c0,2r0) 2a"],
  ];
  for (const stream of [false, true]) {
    for (const [steps, expected] of cases) {
      const session = new LockstepSession(store);
      await turn(session, "1", COMPACT);
      await turn(session, "2", steps, { stream });
      assert.equal(outline(await session.getItems()), expected);
    }
  }
});

test("a turn that comes during a compacting run follows the summary, also if both share a context", async (t) => {
  const [session, context] = [new LockstepSession(await fresh(t)), new RunContext({})];
  await turn(session, "1", REPLY, { context });
  await turn(session, "2", [{ compacts: true, meanwhile: () => turn(session, "3", REPLY, { context }) }], { context });
  assert.equal(outline(await session.getItems()), "(1,1a,2) 3 3a 2a");
  await turn(session, "4", COMPACT, { context });
  assert.equal(outline(await session.getItems()), "(1,1a,2,2a,3,3a,4) 4a");
});

test("a compaction keeps a call that waits for its approval", async (t) => {
  const session = new LockstepSession(await fresh(t));
  await turn(session, "1", [{ calls: "pay" }, {}], { waiting: () => turn(session, "2", COMPACT) });
  assert.equal(outline(await session.getItems()), "(1,2) 1c0 2a 1r0 1a");
});

test("a restored run replaces only the summary that it saw, and leaves the rest to the next compaction", async (t) => {
  const session = new LockstepSession(await fresh(t));
  await turn(session, "1", COMPACT);
  await turn(session, "2", [{ calls: "pay", meanwhile: () => turn(session, "3", REPLY) }, { compacts: true }], { restores: true });
  assert.equal(outline(await session.getItems()), "(1,1a,2,2c0,2r0) 1a 3 3a 2 2c0 2r0 2a");
  await turn(session, "4", COMPACT);
  assert.equal(outline(await session.getItems()), "(1,1a,2,2a,2c0,2r0,3,3a,4) 4a");
});

test("a run that reads another's summary before that has replaced anything deletes nothing", async (t) => {
  const session = new LockstepSession(await fresh(t));
  await turn(session, "1", REPLY);
  session.runCompaction = async (...given) => {
    delete session.runCompaction;
    await turn(session, "3", REPLY);
    return session.runCompaction(...given);
  };
  await turn(session, "2", COMPACT);
  assert.equal(outline(await session.getItems()), "(1,1a,2) 2a 3 3a");
});

test("simultaneous summaries stay and are reported until the caller merges them", async (t) => {
  const session = new LockstepSession(await fresh(t), { sessionId: "twice" });
  const warned = once(process, "warning");
  await turn(session, "1", [{ compacts: true, meanwhile: () => turn(session, "2", COMPACT) }]);
  await turn(session, "3", COMPACT);
  assert.equal(outline(await session.getItems()), "(2) (1,1a,2a,3) 3a");
  assert.match((await warned)[0].message, /"twice" has several summaries/);
  await session.replaceHistoryWithCompaction([{ role: "user", content: "fact-all" }]);
  assert.equal(outline(await session.getItems()), "all");
});

test("an SDK that gives no receipt loses nothing and is reported", async (t) => {
  const session = new LockstepSession(await fresh(t));
  session.getItemsWithCompactionOwnership = undefined;
  await turn(session, "1", REPLY);
  const warned = once(process, "warning");
  await turn(session, "2", COMPACT);
  assert.equal(outline(await session.getItems()), "(1,1a,2) 1 1a 2a");
  assert.match((await warned)[0].message, /upgrade @openai\/agents-core/);
});

test("runs go through a subclass's getItems and addItems", async (t) => {
  class Custom extends LockstepSession {
    getItems() {
      return super.getItems(1);
    }

    async addItems(items) {
      await super.getItems();
      return super.addItems(JSON.parse(JSON.stringify(items).replaceAll("secret", "redacted")));
    }
  }
  const store = await fresh(t);
  const [session, plain] = [Custom, LockstepSession].map((Session) => new Session(store, { sessionId: "custom" }));
  await turn(session, "secret", REPLY);
  assert.equal(outline(await plain.getItems()), "redacted redacteda");
  await turn(session, "2", [{ calls: "pay", meanwhile: () => turn(plain, "3", REPLY) }, { compacts: true }]);
  assert.equal(outline(await plain.getItems()), "(2,2c0,2r0,redacteda) 3 3a 2a");
});

// addItems stores a summary where release 0.5.0 did.
const summaryOf = (name) => ({ type: "compaction", encrypted_content: `fact-${name}` });

test("a summary among the turns hides no later summary of a run", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  const store = await fresh(t);
  const [restored, twice] = [new LockstepSession(store), new LockstepSession(store)];
  await restored.addItems([summaryOf("old")]);
  await turn(restored, "1", [{ calls: "pay" }, { calls: "look" }, { compacts: true, calls: "look" }, {}], { restores: true });
  assert.equal(outline(await restored.getItems()), "(old) (1,1c0,1c1,1r0,1r1,old) 1 1c0 1r0 1c2 1r2 1a");
  await twice.addItems([summaryOf("laptop"), summaryOf("phone")]);
  await turn(twice, "1", COMPACT);
  assert.equal(outline(await twice.getItems()), "(laptop) (1,phone) 1a");
});

test("a summary that arrives among the turns and hides a run's is reported", async (t) => {
  const [session, { mock }] = [new LockstepSession(await fresh(t)), t.mock.method(process, "emitWarning", () => {})];
  await turn(session, "1", COMPACT);
  await session.addItems([summaryOf("phone")]);
  await session.getItems();
  assert.match(mock.calls[0].arguments[0], /has several summaries/);
});

test("a compaction by clearSession and addItems is reported, and a plain clearSession is not", async (t) => {
  const [session, { mock }] = [new LockstepSession(await fresh(t)), t.mock.method(process, "emitWarning", () => {})];
  await session.clearSession();
  await session.addItems([{ role: "user", content: "fact-1" }]);
  await session.addItems([summaryOf("1")]);
  await session.getItems();
  assert.equal(mock.callCount(), 0);
  await session.clearSession();
  await session.addItems([summaryOf("2")]);
  assert.match(mock.calls[0].arguments[0], /OpenAIResponsesCompactionSession/);
});

/** The SDK's wrapper, which compacts after every run. Its model first waits for `meanwhile`. */
function wrapped(session, meanwhile, { Wrapper = OpenAIResponsesCompactionSession, ...options } = {}) {
  async function compact({ input }) {
    await meanwhile?.();
    return { output: [{ type: "compaction", encrypted_content: `${randomUUID()} ${factsIn(input)}` }] };
  }
  const client = { responses: { compact } };
  return new Wrapper({ underlyingSession: session, client, compactionMode: "input", shouldTriggerCompaction: () => true, ...options });
}

async function twoSessions(t) {
  t.mock.method(process, "emitWarning", () => {});
  const store = await fresh(t);
  return [1, 2].map(() => new LockstepSession(store, { sessionId: "shared" }));
}

test("the SDK's wrapper keeps a turn that arrives while its model compacts, and covers it the next time", async (t) => {
  for (const options of [{}, { maxRollbackItems: 100 }]) {
    for (const sharesObject of [false, true]) {
      const [session, other] = await twoSessions(t);
      const late = ["2"];
      const wrapper = wrapped(session, () => late.length && turn(sharesObject ? session : other, late.pop(), REPLY), options);
      await turn(other, "0", REPLY);
      await turn(wrapper, "1", REPLY);
      assert.equal(outline(await other.getItems()), "(0,0a,1,1a) 2 2a");
      await turn(wrapper, "3", REPLY);
      assert.equal(outline(await other.getItems()), "(0,0a,1,1a,2,2a,3,3a)");
    }
  }
});

test("the wrapper keeps a turn that arrives just before or after its clearSession", async (t) => {
  const [session, other] = await twoSessions(t);
  const large = { role: "user", content: `fact-2 ${"x".repeat(600_000)}` };
  const clear = session.clearSession.bind(session);
  session.clearSession = async () => {
    await other.addItems([large]);
    await clear();
    await other.addItems([{ role: "user", content: "fact-3" }]);
  };
  await turn(wrapped(session), "1", REPLY);
  const [summary, ...rest] = await other.getItems();
  assert.equal(outline([summary]), "(1,1a)");
  assert.equal(outline(rest), "2 3");
  assert.ok(rest.some(({ content }) => content === large.content));
});

const NEVER = { shouldTriggerCompaction: () => false };
const said = (name) => ({ role: "user", content: `fact-${name}` });

/** The next call of this method fails, after `first`. */
function failOnce(session, method, first) {
  session[method] = async (...given) => {
    delete session[method];
    await first?.(...given);
    throw new Error("the disk is full");
  };
}

test("a new wrapper's runCompaction keeps only the turns that arrive meanwhile", async (t) => {
  for (const options of [{}, { maxRollbackItems: 100 }]) {
    const [session, other] = await twoSessions(t);
    const compact = (meanwhile) => wrapped(session, meanwhile, options).runCompaction({ force: true });
    await turn(session, "1", REPLY);
    await session.getItems();
    await other.popItem();
    await turn(other, "2", REPLY);
    await compact(() => turn(other, "3", REPLY));
    assert.equal(outline(await other.getItems()), "(1,2,2a) 3 3a");
    await compact();
    assert.equal(outline(await other.getItems()), "(1,2,2a,3,3a)");
  }
});

test("the wrapper's runCompaction keeps the turns that came after its last run", async (t) => {
  const [session, other] = await twoSessions(t);
  const wrapper = wrapped(session, () => turn(other, "3", REPLY), NEVER);
  await turn(wrapper, "1", REPLY);
  await turn(other, "2", REPLY);
  await wrapper.getItems();
  await wrapper.runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a 3 3a");
});

test("a read during the wrapper's model call does not make a late turn count as summarized", async (t) => {
  const [session, other] = await twoSessions(t);
  await turn(wrapped(session, () => turn(other, "2", REPLY).then(() => session.getItems())), "1", REPLY);
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a");
});

test("a history that replaces a cleared one is stored as given", async (t) => {
  const [alone, withTurn] = [[summaryOf("new")], [summaryOf("new"), { role: "user", content: "fact-next" }]];
  const cases = [
    { history: alone, readsLast: false, writer: "other" },
    { history: alone, readsLast: true, writer: "session" },
    { history: withTurn, readsLast: true, writer: "other" },
  ];
  for (const steps of [REPLY, COMPACT]) {
    for (const { history, readsLast, writer } of cases) {
      const [session, other] = await twoSessions(t);
      await session.getItems();
      await turn({ session, other }[writer], "secret", steps);
      if (readsLast) await session.getItems();
      await session.clearSession();
      await session.addItems(history);
      assert.deepEqual(await other.getItems(), history);
    }
  }
});

test("nothing comes back after a deliberate clearSession", async (t) => {
  const continuations = {
    "an ordinary turn": [(session) => session.addItems([{ role: "user", content: "fact-3" }]), "3"],
    "the old summary": [(session, [summary]) => session.addItems([summary]), "(1)"],
    "a later summary": [async (session) => {
      await session.getItems();
      await session.addItems([summaryOf("3")]);
    }, "(3)"],
  };
  for (const [name, [goOn, expected]] of Object.entries(continuations)) {
    const [session, other] = await twoSessions(t);
    await other.addItems([summaryOf("1")]);
    await session.getItems();
    await turn(other, "2", REPLY);
    const items = await session.getItems();
    await session.clearSession();
    assert.deepEqual(await other.getItems(), []);
    await goOn(session, items);
    assert.equal(outline(await other.getItems()), expected, name);
  }
});

test("a wrapper replaces and keeps more items than one filter or transaction takes", async (t) => {
  const [session, other] = await twoSessions(t);
  const fill = async () => {
    for (const half of [1, 2]) await other.addItems(Array(5001).fill({ role: "user", content: `half ${half}` }));
  };
  await turn(wrapped(session, fill), "1", REPLY);
  failOnce(session, "addItems");
  await assert.rejects(wrapped(session).runCompaction({ force: true }), /disk is full/);
  assert.equal((await other.getItems()).length, 1 + 2 * 5001);
  await wrapped(session, () => other.addItems([said("2")])).runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(1,1a) 2");
});

test("a wrapped run's summary does not bring back a turn that it covers", async (t) => {
  const [session, other] = await twoSessions(t);
  const wrapper = wrapped(session, undefined, NEVER);
  await turn(wrapper, "1", REPLY);
  await turn(other, "2", REPLY);
  await turn(wrapper, "3", COMPACT);
  assert.equal(outline(await other.getItems()), "(1,1a,2,2a,3) 3a");
});

test("a clearSession that the caller does not wait for is not undone by a later summary", async (t) => {
  const [session, other] = await twoSessions(t);
  await session.getItems();
  await turn(other, "1", REPLY);
  await session.getItems();
  await Promise.all([session.clearSession(), session.addItems([{ role: "user", content: "fact-2" }])]);
  await session.addItems([summaryOf("3")]);
  assert.equal(outline(await other.getItems()), "2 (3)");
});

test("an application's own compaction is stored as given, whatever happened since an earlier read", async (t) => {
  for (const meanwhile of [(other) => turn(other, "2", REPLY), (other) => other.popItem()]) {
    for (const [kept, limit] of [[0, 50], [0, Infinity], [1, Infinity]]) {
      const [session, other] = await twoSessions(t);
      await session.addItems([{ role: "user", content: "fact-0" }, { role: "user", content: "fact-1" }]);
      await session.getItems(limit);
      await meanwhile(other);
      const items = await session.getItems();
      await nextTurn(); // the model call
      const history = [summaryOf("all"), ...items.slice(items.length - kept)];
      await session.clearSession();
      await session.addItems(history);
      assert.deepEqual(await other.getItems(), history);
    }
  }
});

test("the wrapper's summary is dropped if another process has compacted or removed items meanwhile", async (t) => {
  const cases = [
    [(other) => turn(wrapped(other), "2", REPLY), "(1,1a,2,2a)"],
    [(other) => turn(other, "2", COMPACT), "(1,1a,2) 2a"],
    [(other) => other.clearSession(), ""],
    [(other) => other.popItem(), "1"],
  ];
  for (const [meanwhile, expected] of cases) {
    const [session, other] = await twoSessions(t);
    await turn(wrapped(session, () => meanwhile(other)), "1", REPLY);
    assert.equal(outline(await other.getItems()), expected);
    assert.match(process.emitWarning.mock.calls.at(-1).arguments[0], /did not store a summary/);
  }
});

test("another process's summary does not hide that of a wrapped run", async (t) => {
  // Positions have a random part.
  for (let round = 0; round < 8; round++) {
    const [session, other] = await twoSessions(t);
    const wrapper = wrapped(session);
    await turn(wrapper, "1", REPLY);
    await turn(wrapped(other), "2", REPLY);
    await turn(wrapper, "3", COMPACT);
    assert.equal(outline(visible(await other.getItems())), "(1,1a,2,2a,3) 3a");
  }
});

test("an application that makes the wrapper's calls gets nothing back", async (t) => {
  for (const throughWrapper of [false, true]) {
    const [inner, other] = await twoSessions(t);
    const session = throughWrapper ? wrapped(inner, undefined, NEVER) : inner;
    await turn(session, "1", REPLY);
    await session.getItems(50);
    await turn(other, "secret", REPLY);
    await session.getItems();
    await session.clearSession();
    assert.deepEqual(await other.getItems(), []);
    await session.addItems([summaryOf("new")]);
    assert.equal(outline(await other.getItems()), "(new)");
  }
});

test("a clearSession during a compaction clears, and the summary does not undo it", async (t) => {
  const [session, other] = await twoSessions(t);
  await turn(wrapped(session, async () => {
    await session.clearSession();
    assert.deepEqual(await other.getItems(), []);
  }), "secret", REPLY);
  assert.deepEqual(await other.getItems(), []);
});

/** The two replacements that go through a wrapper: its own, and the runner's for a run with a summary. */
const REPLACEMENTS = {
  wrapper: (wrapper) => wrapper.runCompaction({ force: true }),
  runner: (wrapper) => turn(wrapper, "new", COMPACT),
};

test("a replacement that fails leaves the history whole", async (t) => {
  for (const [name, replace] of Object.entries(REPLACEMENTS)) {
    for (const method of ["clearSession", "addItems"]) {
      const [session, other] = await twoSessions(t);
      const wrapper = wrapped(session, undefined, NEVER);
      await turn(wrapper, "1", REPLY);
      failOnce(session, method, () => turn(other, "2", REPLY));
      await assert.rejects(replace(wrapper), /disk is full/);
      assert.equal(outline(await other.getItems()), "1 1a 2 2a", `${name} ${method}`);
    }
  }
});

test("a rollback does not undo a replacement that was stored", async (t) => {
  for (const [name, expected] of [["wrapper", "(1,1a) 2"], ["runner", "(1,1a,new) newa 2"]]) {
    const [session, other] = await twoSessions(t);
    const wrapper = wrapped(session, undefined, NEVER);
    await turn(wrapper, "1", REPLY);
    failOnce(session, "addItems", async (items) => {
      await session.addItems(items);
      await other.addItems([said("2")]);
    });
    await assert.rejects(REPLACEMENTS[name](wrapper), /disk is full/);
    assert.equal(outline(await other.getItems()), expected);
  }
});

test("a process that is killed between the SDK's clearSession and addItems leaves the history whole", async (t) => {
  const program = `
    import { Agent, Runner, Usage } from "@openai/agents-core";
    import { OpenAIResponsesCompactionSession } from "@openai/agents-openai";
    import { open } from "lockstep-docs";
    import { LockstepSession } from "lockstep-docs/openai-agents";

    class Dying extends LockstepSession {
      async clearSession() {
        await super.clearSession();
        process.kill(process.pid, "SIGKILL");
      }
    }
    const [directory, who] = process.argv.slice(1);
    const summary = { type: "compaction", encrypted_content: "all" };
    const reply = { type: "message", role: "assistant", status: "completed", content: [{ type: "output_text", text: "Hi" }] };
    const underlyingSession = new Dying(await open(directory), { sessionId: "killed" });
    const client = { responses: { compact: () => ({ output: [summary] }) } };
    const session = new OpenAIResponsesCompactionSession({ underlyingSession, client });
    const agent = new Agent({ name: "a", model: { getResponse: () => ({ usage: new Usage(), output: [summary, reply] }) } });
    if (who === "wrapper") await session.runCompaction({ force: true });
    if (who === "runner") await new Runner({ tracingDisabled: true }).run(agent, "Hi", { session });
    if (who === "application") await session.clearSession();
  `;
  const directory = mkdtempSync("runs-");
  const store = await open(directory);
  t.after(() => store.close());
  const session = new LockstepSession(store, { sessionId: "killed" });
  await turn(session, "1", REPLY);
  for (const [who, expected] of [["wrapper", "1 1a"], ["runner", "1 1a"], ["application", ""]]) {
    const env = { ...process.env, OPENAI_AGENTS_DISABLE_TRACING: "1" };
    const { signal, stderr } = spawnSync(process.execPath, ["--input-type=module", "--eval", program, directory, who], { env });
    assert.equal(signal, "SIGKILL", `${stderr}`);
    assert.equal(outline(await session.getItems()), expected, who);
  }
});

test("an empty output of the wrapper's model deletes nothing, also in the next compaction", async (t) => {
  const [session, other] = await twoSessions(t);
  const outputs = [[], [summaryOf("2")]];
  const wrapper = wrapped(session, undefined, { client: { responses: { compact: () => ({ output: outputs.shift() }) } } });
  await turn(wrapper, "1", REPLY);
  await wrapper.addItems([said("2")]);
  assert.equal(outline(await other.getItems()), "1 1a 2");
  await wrapper.runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(2) 1 1a");
});

test("a runCompaction from the wrapper's cache replaces only what is in that cache", async (t) => {
  const [session, other] = await twoSessions(t);
  const wrapper = wrapped(session, () => session.addItems([said("late")]), NEVER);
  await turn(wrapper, "1", REPLY);
  await turn(other, "2", REPLY);
  await turn(wrapper, "3", [{ meanwhile: () => turn(other, "4", REPLY) }]);
  await wrapper.addItems([said("5")]);
  await session.addItems([said("6")]);
  await wrapper.runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(1,1a,3,3a,5) 2 2a 4 4a 6 late");
});

test("a summary of the last response does not replace the turns that the wrapper reads after a failure", async (t) => {
  const [session, other] = await twoSessions(t);
  const client = { responses: { compact: () => ({ output: [summaryOf("1")] }) } };
  const wrapper = wrapped(session, undefined, { ...NEVER, client, compactionMode: "previous_response_id" });
  await turn(wrapper, "1", REPLY, { stream: true });
  await turn(other, "2", REPLY);
  failOnce(session, "addItems");
  await assert.rejects(wrapper.runCompaction({ force: true }), /disk is full/);
  await wrapper.runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(1) 2 2a");
});

test("two wrappers of one session object each replace what they have read", async (t) => {
  const [session, other] = await twoSessions(t);
  await turn(wrapped(session, () => turn(wrapped(session, undefined, NEVER), "2", REPLY)), "1", REPLY);
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a");
});

test("a wrapped run's summary keeps the turns that arrive during the run", async (t) => {
  for (const stream of [false, true]) {
    for (const writer of ["other", "session", "wrapper"]) {
      const [session, other] = await twoSessions(t);
      const wrapper = wrapped(session, undefined, NEVER);
      await turn(wrapper, "1", REPLY);
      await turn(wrapper, "2", [{ compacts: true, meanwhile: () => turn({ other, session, wrapper }[writer], "3", REPLY) }], { stream });
      assert.equal(outline(await other.getItems()), "(1,1a,2) 3 3a 2a");
    }
  }
});

test("a wrapped run's summary keeps a call that waits for its approval", async (t) => {
  for (const sharesWrapper of [false, true]) {
    const [session, other] = await twoSessions(t);
    const wrapper = wrapped(session, undefined, NEVER);
    await turn(sharesWrapper ? wrapper : other, "1", [{ calls: "pay" }, {}], { waiting: () => turn(wrapper, "2", COMPACT) });
    assert.equal(outline(await other.getItems()), "(1,2) 1c0 2a 1r0 1a");
  }
});

test("wrapped runs that end with a tool's result are compacted", async (t) => {
  // After an approval nothing shows that the run has ended, so the items of two more summaries stay.
  for (const [calls, most] of [["look", 3], ["pay", 15]]) {
    for (const stream of [false, true]) {
      const [session] = await twoSessions(t);
      const wrapper = wrapped(session, undefined, NEVER);
      for (let at = 1; at <= 15; at++) await turn(wrapper, `${at}`, [{ calls, compacts: at % 3 === 0 }], { stream, toolUseBehavior: "stop_on_first_tool" });
      const items = await session.getItems();
      assert.ok(items.length <= most, outline(items));
      assert.equal(factsIn(visible(items)).length, 3 * 15);
    }
  }
});

test("a wrapped run's summary keeps a message that the application adds during the run", async (t) => {
  for (const stream of [false, true]) {
    const [session] = await twoSessions(t);
    const wrapper = wrapped(session, undefined, NEVER);
    const note = (name) => () => wrapper.addItems([said(name)]);
    await turn(wrapper, "1", REPLY);
    await turn(wrapper, "2", [{ calls: "pay" }, { compacts: true, meanwhile: note("during") }], { stream, waiting: note("waiting") });
    assert.equal(outline(await session.getItems()), "(1,1a,2,2c0,2r0) waiting during 2a");
  }
});

test("a subclass's calls to another session take effect during a replacement and its rollback", async (t) => {
  const store = await fresh(t);
  const [scratch, log] = [new LockstepSession(store), new LockstepSession(store)];
  class Tidy extends LockstepSession {
    async clearSession() {
      await super.clearSession();
      await scratch.clearSession();
      await log.addItems([said("cleared")]);
    }
  }
  const session = new Tidy(store);
  await scratch.addItems([said("secret")]);
  await turn(session, "1", REPLY);
  failOnce(session, "addItems");
  await assert.rejects(wrapped(session).runCompaction({ force: true }), /disk is full/);
  assert.deepEqual(await scratch.getItems(), []);
  assert.equal(outline(await log.getItems()), "cleared cleared");
  assert.equal(outline(await session.getItems()), "1 1a");
});

test("a subclass's timer clears, also if it was set during the runner's rollback", async (t) => {
  const [session, other] = await twoSessions(t);
  const [wrapper, idle] = [wrapped(session, undefined, NEVER), Promise.withResolvers()];
  let expired;
  await turn(wrapper, "1", REPLY);
  failOnce(session, "addItems", async () => {
    await other.addItems([said("2")]);
    session.addItems = (items) => {
      expired = idle.promise.then(() => session.clearSession());
      return LockstepSession.prototype.addItems.call(session, items);
    };
  });
  await assert.rejects(turn(wrapper, "3", COMPACT), /disk is full/);
  assert.equal(outline(await other.getItems()), "1 1a 2");
  idle.resolve();
  await expired;
  assert.deepEqual(await other.getItems(), []);
});

class Slow extends LockstepSession {
  async getItems(limit) {
    await nextTurn();
    return super.getItems(limit);
  }

  async clearSession() {
    await nextTurn();
    await super.clearSession();
  }

  async addItems(items) {
    await super.getItems();
    for (const item of items) await super.addItems([item]);
  }
}

test("a subclass that awaits before each call loses no turn", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  const store = await fresh(t);
  const [session, other] = [Slow, LockstepSession].map((Session) => new Session(store, { sessionId: "slow" }));
  await turn(wrapped(session, () => turn(other, "2", REPLY)), "1", REPLY);
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a");
  const wrapper = wrapped(session, undefined, NEVER);
  await assert.rejects(turn(wrapper, "3", [{ compacts: true, meanwhile: () => turn(other, "4", REPLY) }]), /pass the session itself/);
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a 4 4a");
  await turn(wrapper, "5", COMPACT);
  assert.equal(outline(await other.getItems()), "(1,1a,2,2a,4,4a,5) 5a");
});

test("the wrapper is recognized whatever the application has set on Error", async (t) => {
  const [session, other] = await twoSessions(t);
  const { prepareStackTrace, stackTraceLimit } = Error;
  t.after(() => Object.assign(Error, { prepareStackTrace, stackTraceLimit }));
  const own = () => "no stack";
  Object.assign(Error, { prepareStackTrace: own, stackTraceLimit: 0 });
  await turn(wrapped(session, () => turn(other, "2", REPLY)), "1", REPLY);
  assert.equal(outline(await other.getItems()), "(1,1a) 2 2a");
  assert.deepEqual([Error.prepareStackTrace, Error.stackTraceLimit], [own, 0]);
});

test("the application's Error is not used, so it may be frozen or instrumented", () => {
  const program = `
    import { OpenAIResponsesCompactionSession } from "@openai/agents-openai";
    import { open } from "lockstep-docs";
    import { LockstepSession } from "lockstep-docs/openai-agents";

    const store = await open(process.argv[1]);
    const underlyingSession = new LockstepSession(store);
    Object.defineProperty(Error, "prepareStackTrace", { get: () => undefined, set: () => console.log("set") });
    Object.freeze(Error);
    async function compact() {
      await underlyingSession.addItems([{ role: "user", content: "fact-late" }]);
      return { output: [{ type: "compaction", encrypted_content: "fact-1" }] };
    }
    await new OpenAIResponsesCompactionSession({ underlyingSession, client: { responses: { compact } } }).runCompaction({ force: true });
    console.log((await underlyingSession.getItems()).map((item) => item.content ?? item.type).join());
    await store.close();
  `;
  const { stdout, stderr } = spawnSync(process.execPath, ["--enable-source-maps", "--input-type=module", "--eval", program, mkdtempSync("runs-")]);
  assert.equal(`${stdout}`, "compaction,fact-late\n", `${stderr}`);
});

/** The wrapper's class from a copy of its source with another name, as in a bundle. */
async function copyOfWrapper(edit) {
  const url = new URL("memory/openaiResponsesCompactionSession.mjs", import.meta.resolve("@openai/agents-openai"));
  const resolve = (name) => (name.startsWith(".") ? new URL(name, url) : import.meta.resolve(name === "openai" ? "node:events" : name));
  const source = readFileSync(url, "utf8").replaceAll(/ from ['"](.+)['"];/g, (_, name) => ` from "${resolve(name)}";`);
  const path = `${process.cwd()}/${mkdtempSync("runs-")}/bundle.mjs`;
  writeFileSync(path, edit(source.replace("export class OpenAIResponsesCompactionSession", "export default class a")));
  return (await import(path)).default;
}

test("a bundled wrapper is recognized, and one with other method names gets a plain clearing and a warning", async (t) => {
  const renamed = (source) => source.replaceAll("replaceUnderlyingSessionItems", "replaceItems");
  for (const [edit, expected, warnings] of [[(source) => source, "(1,1a) 2 2a", 0], [renamed, "(1,1a)", 1]]) {
    const [session, other] = await twoSessions(t);
    await turn(wrapped(session, () => turn(other, "2", REPLY), { Wrapper: await copyOfWrapper(edit) }), "1", REPLY);
    assert.equal(outline(await other.getItems()), expected);
    assert.equal(process.emitWarning.mock.callCount(), warnings);
  }
});

test("a subclass's limit does not let a run's summary replace a summary that came later", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  class Limited extends LockstepSession {
    getItems() {
      return super.getItems(1);
    }
  }
  const store = await fresh(t);
  const Bundled = await copyOfWrapper((source) => source.replace("class a ", "class OpenAIResponsesCompactionSession "));
  for (const [sessionId, Wrapper] of [["installed"], ["bundled", Bundled]]) {
    const [session, other] = [Limited, LockstepSession].map((Session) => new Session(store, { sessionId }));
    for (const name of ["x", "y", "z"]) await other.addItems([said(name)]);
    await turn(wrapped(session, undefined, { ...NEVER, Wrapper }), "1", [{ compacts: true, meanwhile: () => turn(other, "2", COMPACT) }]);
    assert.equal(outline(await other.getItems()), "(2,x,y,z) (1,z) 2a 1a", sessionId);
  }
});

test("a run that stops at a tool does not put others' turns into the wrapper's cache", async (t) => {
  const [session, other] = await twoSessions(t);
  const wrapper = wrapped(session, undefined, NEVER);
  await turn(wrapper, "1", REPLY);
  await turn(other, "2", REPLY);
  await turn(wrapper, "3", [{ calls: "look" }], { toolUseBehavior: "stop_on_first_tool" });
  await wrapper.runCompaction({ force: true });
  assert.equal(outline(await other.getItems()), "(1,1a,3,3c0,3r0) 2 2a");
});

const userMessagesOf = (input) => input.filter(({ role }) => role === "user").map(({ content }) =>
  ({ type: "message", role: "user", content: [{ type: "input_text", text: content[0].text ?? content }] }));

/** A wrapper as in production: it summarizes a response where it can, and the output repeats the user messages that `retain` leaves. */
function realistic(session, { retain = (messages) => messages, ...options } = {}) {
  const responses = new Map();
  function compact({ input, previous_response_id: id }) {
    const given = input ?? responses.get(id);
    return { output: [...retain(userMessagesOf(given)), { type: "compaction", encrypted_content: `${randomUUID()} ${factsIn(given)}` }] };
  }
  const wrapper = wrapped(session, undefined, { ...NEVER, client: { responses: { compact } }, compactionMode: "auto", ...options });
  // The response of the turn NAME has the id NAME.
  async function run(name, text = name) {
    async function getResponse({ input }) {
      const reply = { type: "message", role: "assistant", status: "completed", content: [{ type: "output_text", text: `fact-${name}a` }] };
      responses.set(name, [...input, reply]);
      return { usage: new Usage(), output: [reply], responseId: name };
    }
    await runner.run(new Agent({ name, model: { getResponse } }), `fact-${text}`, { session: wrapper });
  }
  return { wrapper, run, compact: (responseId) => wrapper.runCompaction({ force: true, responseId }) };
}

test("a subclass that adds the wrapper's output in parts hides no late turn before the summary", async (t) => {
  const store = await fresh(t);
  const [session, other] = [Slow, LockstepSession].map((Session) => new Session(store, { sessionId: "parts" }));
  const { run, compact } = realistic(session, { compactionMode: "input" });
  await run("1");
  await turn(other, "2", REPLY);
  for (let round = 0; round < 2; round++) {
    await compact();
    assert.equal(outline(await other.getItems()), "1 (1,1a) 2 2a");
  }
});

const called = (name) => ({ type: "function_call", callId: name, name: "look", arguments: `"fact-${name}c"` });

test("an earlier summary and abandoned calls do not stop the wrapper's automatic compaction", async (t) => {
  const cases = [
    [[summaryOf("a"), summaryOf("b"), summaryOf("c")], "(a) (b) (1,1a,2,2a,c)"],
    [[summaryOf("a"), called("x"), called("y"), called("z"), said("b")], "(1,1a,2,2a,a,b) xc yc zc"],
  ];
  for (const [history, expected] of cases) {
    const [session] = await twoSessions(t);
    const wrapper = wrapped(session);
    await session.addItems(history);
    await turn(wrapper, "1", REPLY);
    await turn(wrapper, "2", REPLY);
    assert.equal(outline(await wrapper.getItems()), expected);
  }
});

test("an earlier summary that the wrapper's check did not get outlasts a runCompaction from its cache", async (t) => {
  const [session] = await twoSessions(t);
  const wrapper = wrapped(session, undefined, NEVER);
  await session.addItems([summaryOf("a"), summaryOf("b")]);
  await wrapper.runCompaction();
  await turn(wrapper, "1", [{ calls: "pay" }, {}], { waiting: () => wrapper.runCompaction({ force: true }) });
  assert.ok(factsIn(await session.getItems()).includes("fact-a"));
});

/** The class's `later` calls a session from an anonymous function in the wrapper's file. */
const bundledWithApplication = () => copyOfWrapper((source) => `${source}
  a.later = (session, method, given) => new Promise((done) => setImmediate(() => done(session[method](given))));`);

test("an application that shares the wrapper's file reads the abandoned calls that it has added", async (t) => {
  const [session] = await twoSessions(t);
  const { later } = await bundledWithApplication();
  for (const item of [called("x"), said("1")]) await later(session, "addItems", [item]);
  assert.equal(outline(await later(session, "getItems", 5)), "xc 1");
});

const answered = (name) => ({ type: "function_call_result", callId: name, name: "look", status: "completed", output: `fact-${name}r` });
const lastWarning = () => process.emitWarning.mock.calls.at(-1).arguments[0];
const onlyLast = (messages) => messages.slice(-1);

test("the turns after an old responseId follow its summary, and the next one covers them", async (t) => {
  for (const [retain, first] of [[undefined, "1 2"], [onlyLast, "2"]]) {
    const [session] = await twoSessions(t);
    const { run, compact } = realistic(session, { retain });
    for (const name of ["1", "2", "3"]) await run(name);
    await compact("2");
    assert.equal(outline(await session.getItems()), `${first} (1,1a,2,2a) 3 3a`);
    assert.match(lastWarning(), /keeps turns whose user messages are missing/);
    await run("4");
    await realistic(session, { retain: onlyLast }).compact();
    assert.equal(outline(await session.getItems()), "4 (1,1a,2,2a,3,3a,4,4a)");
  }
});

test("a user who repeats a message does not make a later turn count as summarized", async (t) => {
  const [session] = await twoSessions(t);
  const { run, compact } = realistic(session);
  for (const [name, text] of [["1"], ["2", "yes"], ["3", "yes"]]) await run(name, text);
  await compact("2");
  assert.equal(outline(await session.getItems()), "1 yes (1,1a,2a,yes) yes 3a");
});

test("the summary of a response from before the last summary is dropped", async (t) => {
  const [session] = await twoSessions(t);
  const { run, compact } = realistic(session);
  for (const name of ["1", "2"]) await run(name);
  await compact();
  await compact("1");
  assert.equal(outline(await session.getItems()), "1 2 (1,1a,2,2a)");
  assert.match(lastWarning(), /did not store a summary/);
});

test("a turn that is added after the last response follows that response's summary, with the call that it answers", async (t) => {
  const [session] = await twoSessions(t);
  const { wrapper, run, compact } = realistic(session);
  await run("1");
  await compact();
  await wrapper.addItems([called("x"), said("2"), answered("x")]);
  await compact();
  assert.equal(outline(await session.getItems()), "1 (1,1a) xc 2 xr");
});

test("a wrapper's runCompaction keeps the turns of another wrapper of the same session object", async (t) => {
  const [session] = await twoSessions(t);
  const [first, second] = [1, 2].map(() => realistic(session, { compactionMode: "input" }));
  await first.run("1");
  await second.run("2");
  await first.wrapper.addItems([said("3")]);
  await second.wrapper.addItems([said("4")]);
  await first.compact();
  assert.equal(outline(await session.getItems()), "1 3 (1,1a,3) 2 2a 4");
});

test("a wrapper's runCompaction keeps a turn that the application adds from the wrapper's file", async (t) => {
  const [session] = await twoSessions(t);
  const Wrapper = await bundledWithApplication();
  const { run, compact } = realistic(session, { Wrapper, compactionMode: "input" });
  await run("1");
  await Wrapper.later(session, "addItems", [said("2")]);
  await compact();
  assert.equal(outline(await session.getItems()), "1 (1,1a) 2");
});

test("an output whose user messages show no missed turn replaces the history as in MemorySession", async (t) => {
  const invented = userMessagesOf([said("invented")]);
  const cases = [
    { retain: () => invented },
    { retain: (messages) => [...invented, ...onlyLast(messages)] },
    { retain: (messages) => userMessagesOf([said(`invented${messages.length}`)]) },
    { retain: onlyLast, text: "same" },
  ];
  const [store, { mock }] = [await fresh(t), t.mock.method(process, "emitWarning", () => {})];
  for (const { retain, text } of cases) {
    const sessions = [new LockstepSession(store), new MemorySession()];
    const programs = sessions.map((session) => realistic(session, { retain, compactionMode: "input" }));
    for (const round of ["x", "y", "z"]) {
      for (const { run, compact } of programs) {
        for (const number of [1, 2]) await run(round + number, text);
        await compact();
      }
      assert.equal(outline(await sessions[0].getItems()), outline(await sessions[1].getItems()));
    }
  }
  assert.equal(mock.callCount(), 0);
});

test("an automatic compaction covers all turns, whichever messages its output repeats", async (t) => {
  const [session] = await twoSessions(t);
  await turn(session, "1", REPLY);
  await realistic(session, { retain: (messages) => messages.slice(0, 1), shouldTriggerCompaction: () => true }).run("2");
  assert.equal(outline(await session.getItems()), "1 (1,1a,2,2a)");
});

/** Begins a run, and returns a function that lets it end. */
async function begin(session, name, [first, ...steps]) {
  const [begun, allowed] = [Promise.withResolvers(), Promise.withResolvers()];
  const meanwhile = () => {
    begun.resolve();
    return allowed.promise;
  };
  const ended = turn(session, name, [{ ...first, meanwhile }, ...steps]);
  await begun.promise;
  return () => {
    allowed.resolve();
    return ended;
  };
}

test("a restored run's summary does not replace what another open run has read", async (t) => {
  for (const beginsFirst of [true, false]) {
    const [session, other] = await twoSessions(t);
    const wrapper = wrapped(session, undefined, NEVER);
    let end;
    const beginOther = async () => (end ??= await begin(wrapper, "3", REPLY));
    const agent = agentOf("1", [{ calls: "pay" }, { compacts: true, meanwhile: beginOther }]);
    const state = await RunState.fromString(agent, (await runner.run(agent, "fact-1", { session: other })).state.toString());
    await turn(other, "2", REPLY);
    if (beginsFirst) await beginOther();
    state.approve(state.getInterruptions()[0]);
    await runner.run(agent, state, { session: wrapper });
    await end();
    assert.equal(outline(await other.getItems()), "(1,1c0,1r0) 1 1c0 2 2a 1r0 1a 3 3a");
  }
});

test("a run that has waited for its approval during another's summary does not replace that summary", async (t) => {
  const [session] = await twoSessions(t);
  const wrapper = wrapped(session, undefined, NEVER);
  let end;
  async function waiting() {
    await turn(wrapper, "2", COMPACT);
    end = await begin(wrapper, "3", REPLY);
  }
  await turn(wrapper, "1", [{ calls: "pay" }, { compacts: true }], { waiting });
  await end();
  assert.equal(outline(await session.getItems()), "(1,2) (1,1c0,1r0) 1c0 2a 1r0 1a 3 3a");
});

test("a wrapped run's summary keeps a call that the application adds with its result during the run", async (t) => {
  for (const added of [[called("x"), answered("x")], [called("x"), answered("x"), said("y")]]) {
    const [session] = await twoSessions(t);
    const wrapper = wrapped(session, undefined, NEVER);
    await turn(wrapper, "1", [{ compacts: true, meanwhile: () => wrapper.addItems(added) }]);
    assert.equal(outline(await session.getItems()), `(1) ${outline(added)} 1a`);
  }
});

test("a wrapped run's summary replaces the run's own approved and rejected calls", async (t) => {
  const store = await fresh(t);
  for (const stream of [false, true]) {
    for (const options of [{}, { rejects: true }, { restores: true }]) {
      const session = new LockstepSession(store);
      const steps = [{ calls: "look" }, { calls: "pay" }, { calls: "look" }, { calls: "pay" }, { compacts: true }];
      await turn(wrapped(session, undefined, NEVER), "1", steps, { stream, ...options });
      assert.match(outline(await session.getItems()), /^\(\S+\) 1a$/, JSON.stringify({ stream, ...options }));
    }
  }
});

/** The recipe of docs/agent-frameworks.md. */
async function itemsAt(store, thread, asOfTime) {
  const records = await store.collection("agent_sessions").find({ thread }, { asOfTime, sort: { position: 1 } }).toArray();
  const partsOf = (payload) => payload.chunks?.map((key) => records.find((chunk) => chunk.key === key)) ?? [payload];
  const revive = (_, value) => (typeof value?.["\0bytes"] === "string" ? Uint8Array.fromBase64(value["\0bytes"]) : value);
  return records.filter(({ kind }) => kind === "item")
    .map(({ payload }) => JSON.parse(Buffer.concat(partsOf(payload).map(({ data }) => data.value())), revive));
}

test("turns that the wrapper has deleted without covering them can be read from the store's history", async (t) => {
  const directory = mkdtempSync("runs-");
  let store = await open(directory);
  t.after(() => store.close());
  const session = new LockstepSession(store, { sessionId: "ann" });
  const { wrapper, run, compact } = realistic(session, { retain: () => [] });
  const image = { type: "image", image: { data: new Uint8Array([0, 1, 255]) } };
  for (const name of ["1", "2"]) await run(name);
  await wrapper.addItems([{ role: "user", content: `fact-large ${"é".repeat(300_000)}` }, called("x"), { ...answered("x"), output: image }]);
  const [before, time] = [await session.getItems(), new Date()];
  await sleep(5); // times have a resolution of 1 ms
  await compact("1");
  assert.equal(outline(await session.getItems()), "(1,1a)");
  assert.equal(await store.collection("agent_sessions").countDocuments({ kind: "chunk" }), 0);
  await store.close();
  store = await open(directory);
  assert.deepEqual(await itemsAt(store, "ann", time), before);
});

/** Lets one task at a time go on to its next pause, so that a seed fixes the order of all calls. */
class Scheduler {
  #paused = [];
  #yielded;
  #draws = 0;

  constructor(seed) {
    this.seed = seed;
  }

  draw = (count) => createHash("sha256").update(`${this.seed} ${this.#draws++}`).digest().readUInt32LE() % count;

  pause = () => new Promise((resume) => {
    this.#paused.push(resume);
    this.#yielded?.resolve();
  });

  async run(tasks) {
    for (const task of tasks) this.pause().then(task).then(() => this.#yielded.resolve(), (error) => this.#yielded.reject(error));
    while (this.#paused.length) {
      this.#yielded = Promise.withResolvers();
      this.#paused.splice(this.draw(this.#paused.length), 1)[0]();
      await this.#yielded.promise;
    }
  }
}

/** The session, with a pause before each call that reads or writes. `readsFirst` moves the pause of getItems after the call. */
function pausing(session, pause, readsFirst) {
  return new Proxy(session, {
    get(_, name) {
      if (typeof session[name] !== "function") return session[name];
      return async (...given) => {
        if (name === "getItems" && readsFirst) return session.getItems(...given).finally(pause);
        if (name !== "getSessionId") await pause();
        return session[name](...given);
      };
    },
  });
}

async function interleave(seed, allStores) {
  const scheduler = new Scheduler(seed);
  const { draw, pause } = scheduler;
  const stores = allStores.slice(0, draw(4) ? 1 : 2);
  const sessions = [stores[0], stores.at(-1)].map((store) => new LockstepSession(store, { sessionId: `${seed}` }));
  const sync = (store) => store.sync(process.env.LOCKSTEP_HUB, { token: process.env.LOCKSTEP_TOKEN, tenant: "acme", ns: "runs" });
  const [shared, acknowledged, failure] = [new RunContext({}), [], new Error("the model is down")];
  async function randomTurn(name) {
    const steps = [...Array.from({ length: draw(3) }, () => ({ calls: draw(2) ? "pay" : "look" })), {}];
    for (const step of steps) Object.assign(step, { compacts: !draw(3), meanwhile: pause });
    if (!draw(10)) steps.at(-1).meanwhile = () => Promise.reject(failure);
    const options = { context: draw(3) ? shared : {}, stream: !draw(3), restores: !draw(3), waiting: pause };
    try {
      await turn(pausing(sessions[draw(3) ? 0 : 1], pause), name, steps, options);
      acknowledged.push(name, `${name}a`, ...steps.flatMap(({ calls }, at) => (calls ? [`${name}c${at}`, `${name}r${at}`] : [])));
    } catch (error) {
      if (error !== failure) throw error;
    }
  }
  const user = (letter) => async () => {
    for (const number of [1, 2, 3]) await randomTurn(letter + number);
  };
  const syncs = stores.length > 1 ? stores.map((store) => async () => {
    for (let count = 0; count < 3; count++) {
      for (let wait = draw(20); wait > 0; wait--) await pause();
      await sync(store);
    }
  }) : [];
  await scheduler.run([...[..."xyz"].slice(draw(2)).map(user), ...syncs]);
  for (const store of syncs.length ? [...stores, stores[0]] : []) await sync(store);

  const items = await sessions[0].getItems();
  assert.deepEqual(await sessions[1].getItems(), items, `seed ${seed}`);
  const kept = new Set(factsIn(items));
  assert.deepEqual(acknowledged.filter((fact) => !kept.has(`fact-${fact}`)), [], `seed ${seed} lost facts: ${outline(items)}`);
  const ordinary = items.filter((item) => !isSummary(item));
  assert.equal(visible(items).filter((item) => !isSummary(item)).length, ordinary.length, `seed ${seed} hid an item: ${outline(items)}`);
  assert.equal(factsIn(ordinary).length, ordinary.length, `seed ${seed} doubled an item: ${outline(items)}`);
  // To keep everything would pass so far. A run that has the session to itself must leave only summaries and unanswered calls.
  await turn(sessions[0], "last", COMPACT);
  const left = (await sessions[0].getItems()).filter((item) => !isSummary(item) && item.type !== "function_call");
  assert.equal(outline(left), "lasta", `seed ${seed}`);
}

test("every acknowledged item is in the session or in one of its summaries, in any interleaving", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  const stores = [await fresh(t), await fresh(t)];
  const [first, last] = (process.env.LOCKSTEP_SEEDS ?? "1-40").split("-").map(Number);
  for (let seed = first; seed <= (last ?? first); seed++) await interleave(seed, stores);
});

test("two wrappers and an unwrapped run lose no acknowledged item, in any interleaving", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  const store = await fresh(t);
  const [first, last] = (process.env.LOCKSTEP_SEEDS ?? "1-90").split("-").map(Number);
  for (let seed = first; seed <= (last ?? first); seed++) {
    const scheduler = new Scheduler(seed);
    const { draw, pause } = scheduler;
    const another = () => new LockstepSession(store, { sessionId: `${seed}` });
    const [acknowledged, runsCompact] = [[], !draw(3)];
    const user = (letter, session) => async () => {
      for (const name of [1, 2, 3].map((number) => letter + number)) {
        await turn(session, name, [...(draw(2) ? [{ calls: "look", meanwhile: pause }] : []), { meanwhile: pause, compacts: runsCompact && !draw(2) }]);
        acknowledged.push(`fact-${name}`, `fact-${name}a`);
        if (letter !== "z" && !draw(4)) await session.runCompaction({ force: true });
      }
    };
    const wrapper = () => wrapped(pausing(another(), pause, runsCompact), pause, { shouldTriggerCompaction: () => draw(4) > 0 });
    await scheduler.run([user("x", wrapper()), user("y", wrapper()), user("z", pausing(another(), pause))].slice(0, 2 + draw(2)));
    const items = await another().getItems();
    // The summaries of simultaneous runs all stay, and only the last is shown.
    const shown = factsIn(runsCompact ? items : visible(items));
    assert.deepEqual(acknowledged.filter((fact) => !shown.includes(fact)), [], `seed ${seed} lost or hid facts: ${outline(items)}`);
    const ordinary = items.filter((item) => !isSummary(item));
    assert.equal(factsIn(ordinary).length, ordinary.length, `seed ${seed} doubled an item: ${outline(items)}`);
  }
});

/** Sequential calls of one process, chosen by the seed. Returns the history after each. */
async function ordinaryProgram(seed, session) {
  const { draw } = new Scheduler(seed);
  let compactions = 0;
  function compact({ input }) {
    const kept = draw(3) ? [] : [{ type: "message", role: "user", content: [{ type: "input_text", text: `fact-kept${compactions}` }] }];
    return { output: [...kept, { type: "compaction", encrypted_content: `${compactions++} ${factsIn(input)}` }] };
  }
  const options = { client: { responses: { compact } }, shouldTriggerCompaction: () => !draw(3), maxRollbackItems: draw(2) ? 100 : undefined };
  let wrapper = wrapped(session, undefined, options);
  function run(name) {
    const steps = [...Array.from({ length: draw(2) }, () => ({ calls: draw(2) ? "pay" : "look" })), {}];
    for (const step of steps) step.compacts = !draw(4);
    return turn(wrapper, name, steps, { stream: !draw(3) });
  }
  const actions = [
    run,
    run,
    run,
    (name) => wrapper.addItems([said(name)]),
    () => wrapper.runCompaction({ force: true }),
    () => wrapper.getItems(1 + draw(5)),
    // A call without its result would outlive a run's summary, because it may be waiting for an approval.
    async () => (draw(3) && !(await wrapper.getItems(1))[0]?.callId ? wrapper.popItem() : wrapper.clearSession()),
    () => (wrapper = wrapped(session, undefined, options)),
  ];
  const histories = [];
  for (let at = 0; at < 12; at++) {
    await actions[draw(actions.length)](`n${at}x`);
    histories.push(outline(await wrapper.getItems()));
  }
  return histories;
}

test("a wrapped program in one process has the items that it would have with MemorySession", async (t) => {
  const [store, { mock }] = [await fresh(t), t.mock.method(process, "emitWarning", () => {})];
  const [first, last] = (process.env.LOCKSTEP_SEEDS ?? "1-40").split("-").map(Number);
  for (let seed = first; seed <= (last ?? first); seed++) {
    assert.deepEqual(await ordinaryProgram(seed, new LockstepSession(store)), await ordinaryProgram(seed, new MemorySession()), `seed ${seed}`);
  }
  assert.equal(mock.callCount(), 0);
});
