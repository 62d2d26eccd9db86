// lockstep-docs/openai-agents: a Session for the OpenAI Agents SDK. docs/agent-frameworks.md of Lockstep is the manual.
//
// The SDK stores a run's summary with replaceHistoryWithCompaction, which does not say whose it is: runs may share a RunContext.
// So that call only adds. runCompaction follows with the receipt of the run's own reads and writes, and deletes what that proves.
// If the second call never comes, the history is longer than it needs to be, but whole.
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import type { AgentInputItem, Session, SessionHistoryRewriteArgs } from "@openai/agents-core";
import type { Document } from "bson";
import { type Entry, isResult, isSummary, keysOf, shownOf } from "./agent_items";
import { byIds, digest, Records } from "./records";
import { compareRetained } from "./retained";
import type { Store } from "./store";
import { type Batch, Caller, type Replacement, WrapperView } from "./wrapper_view";

// Images and files in a tool's output may be bytes, which JSON lacks.
const BYTES = "\0bytes";

function serialize(item: AgentInputItem): Buffer {
  return Buffer.from(JSON.stringify(item, function (name, value) {
    return this[name] instanceof Uint8Array ? { [BYTES]: Buffer.from(this[name]).toString("base64") } : value;
  }));
}

function parse(json: Uint8Array): AgentInputItem {
  return JSON.parse(new TextDecoder().decode(json), (_, value) =>
    typeof value?.[BYTES] === "string" ? new Uint8Array(Buffer.from(value[BYTES], "base64")) : value);
}

const padded = (number: number) => String(number).padStart(10, "0");

/** "!" sorts before a UUID. So this is before every turn, and what another store appends meanwhile follows a summary. */
const START = `${padded(0)} !`;

/** The summaries of runs come first, because the SDK shows the model nothing before the last one. A space sorts before "!". */
const SUMMARIES = `${START}  `;

const entriesOf = (records: Document[], items: AgentInputItem[]): Entry[] => records.map((record, at) => ({ ...record, item: items[at] }));
const summaryKey = (summary: Document): string => digest("summary", summary.encrypted_content);

/** What one run has read or written. The SDK keeps it until the run ends, unless the run's state is serialized. */
class Receipt {
  /** By key: the number of the session's call that gave the run this record. */
  readonly since = new Map<string, number>();

  /** The summaryKey of the summary that the run read. */
  began?: string;

  add(keys: string[], call: number): void {
    for (const key of keys) this.since.set(key, call);
  }

  before(call: number): string[] {
    return [...this.since].flatMap(([key, since]) => (since < call ? [key] : []));
  }
}

function batchOf(items: Document[]): Batch {
  const { type, role, callId } = items.at(-1) ?? {};
  const idsOf = (some: Document[]) => new Set<string>(some.flatMap((item) => item.callId ?? []));
  const [calls, results] = [idsOf(items.filter((item) => !isResult(item))), idsOf(items.filter(isResult))];
  // A hosted tool's request for an approval has no callId.
  const mayWait = shownOf(items).length < items.length || type === "hosted_tool_call";
  // A run ends with a reply or, by its toolUseBehavior, with a result. After an approval it writes the result without the call, and may go on.
  const endsRun = !mayWait && (role === "assistant" || calls.has(callId));
  return { endsRun, mayWait, asks: calls.difference(results), answers: results.difference(calls) };
}

/** For each item, the record that already has it, if any. The records keep their order. */
function matches(items: Buffer[], history: [Document, Buffer][]): (Document | undefined)[] {
  const [found, texts] = [[] as (Document | undefined)[], history.map(([, json]) => json.toString())];
  for (const item of [...items].reverse()) {
    const at = texts.lastIndexOf(item.toString());
    found.push(history[at]?.[0]);
    if (at >= 0) texts.length = at;
  }
  return found.reverse();
}

/** The history of one conversation. Calls on one object take effect in their order. The caller closes the store. */
export class LockstepSession implements Session {
  private readonly records: Records;
  private readonly thread: string;
  private readonly filter: Document;
  private previous: Promise<unknown> = Promise.resolve();
  private calls = 0;
  /** Makes the SDK pass a RunContext, which tells its compactions from the caller's own. */
  readonly acceptsRunContext = true;
  /** By summaryKey: the call that stored a run's summary, and the keys that it wrote, until runCompaction takes them. */
  private readonly unsettled = new Map<string, { call: number; keys: string[] }>();
  /**
   * These carry a run's receipt through getItems and addItems, which a subclass may override, for example to redact items.
   * They are separate, because the model does not see what an override of addItems reads.
   */
  private readonly readingFor = new AsyncLocalStorage<Receipt>();
  private readonly addingFor = new AsyncLocalStorage<Receipt | undefined>();
  /** Follows the calls without a receipt, because a wrapper passes none. */
  private readonly wrapper = new WrapperView();
  /** From the end of a clearSession that has cleared until the next call. */
  private hasJustCleared = false;
  private hasUnwrappedRuns = false;
  private readonly warned = new Set<string>();

  constructor(store: Store, options: { sessionId?: string; collection?: string } = {}) {
    if (typeof options !== "object") throw new TypeError("LockstepSession takes a store and an object: {sessionId, collection}");
    const { sessionId = randomUUID(), collection = "agent_sessions" } = options;
    if (typeof sessionId !== "string" || !sessionId) throw new TypeError("sessionId must be a string that is not empty");
    this.records = new Records(store, collection);
    this.thread = sessionId;
    this.filter = { thread: sessionId, kind: "item", ns: "" };
  }

  async getSessionId(): Promise<string> {
    return this.thread;
  }

  /** The newest `limit` items, oldest first. */
  getItems(limit = Infinity): Promise<AgentInputItem[]> {
    const receipt = this.readingFor.getStore();
    if (!receipt) return this.readWithoutReceipt(limit);
    this.hasUnwrappedRuns = true;
    return this.inOrder(async () => {
      // What a subclass's limit hides counts as read. It would otherwise come back after the summary.
      const { records, items } = await this.read();
      const summary = items.findLast(isSummary);
      receipt.began = summary && summaryKey(summary);
      receipt.add(shownOf(items).map((at) => records[at].key), this.calls);
      return limit > 0 ? items.slice(-limit) : [];
    });
  }

  /** The SDK begins each run with this call. */
  async getItemsWithCompactionOwnership(): Promise<{ items: AgentInputItem[]; ownership: object }> {
    const ownership = new Receipt();
    return { items: await this.readingFor.run(ownership, () => this.getItems()), ownership };
  }

  /** Adds all items or none. */
  async addItems(items: AgentInputItem[]): Promise<void> {
    const [serialized, hasSummary, receipt] = [items.map(serialize), items.some(isSummary), this.addingFor.getStore()];
    const [caller, followsClearing] = [receipt ? undefined : new Caller(), !receipt && this.hasJustCleared];
    const batch = batchOf(items);
    if (caller && this.wrapper.isRollback(caller) && !followsClearing) return;
    const replacement = caller && this.wrapper.replacementOf(caller);
    await this.inOrder(async () => {
      if (replacement) {
        const records = await (replacement.byRun ? this.storeWrappedRun(serialized, replacement) : this.storeCompaction(serialized, replacement));
        return this.wrapper.noteReplaced(caller, replacement, records, batch);
      }
      if (followsClearing && hasSummary) {
        this.warnOnce("was compacted with clearSession and addItems. A crash between these calls leaves it empty; "
          + "call replaceHistoryWithCompaction, or pass the session itself to run instead of an OpenAIResponsesCompactionSession");
      }
      const records = await this.nextRecords(serialized);
      await this.records.write(records);
      receipt?.add(records.map(({ key }) => key), this.calls);
      if (caller) this.wrapper.noteAdded(caller, records, batch);
    }).catch((error) => {
      if (caller) this.wrapper.noteFailed(caller);
      throw error;
    });
  }

  /** The SDK adds a run's items with this call. */
  addItemsWithCompactionOwnership(items: AgentInputItem[], ownership: object | null): Promise<void> {
    return this.addingFor.run(ownership instanceof Receipt ? ownership : undefined, () => this.addItems(items));
  }

  popItem(): Promise<AgentInputItem | undefined> {
    if (this.wrapper.isRollback(new Caller())) return Promise.resolve(undefined);
    return this.inOrder(async () => {
      const collection = await this.records.collection();
      const record = await collection.findOneAndDelete(this.filter, { sort: { position: -1 } });
      if (!record) return undefined;
      const item = await this.itemOf(record);
      if (record.payload.chunks) await collection.deleteMany(this.chunksOf(record));
      return item;
    });
  }

  /** When the SDK replaces the history, this writes nothing, and its addItems does both in one step. */
  clearSession(): Promise<void> {
    const caller = new Caller();
    if (this.wrapper.beginReplacement(caller)) return this.inOrder(async () => {});
    return this.inOrder(async () => {
      await this.records.deleteThread(this.thread, "item");
      this.wrapper.noteCleared(caller);
      this.hasJustCleared = true;
    });
  }

  /**
   * One atomic write, so that a crash cannot leave the session empty.
   * Items that stay keep their records, so that a compaction in another store does not duplicate them.
   * With `runContext`, which the SDK passes, it only adds the summary and the items after it.
   */
  async replaceHistoryWithCompaction(items: AgentInputItem[], runContext?: object): Promise<void> {
    const serialized = items.map(serialize);
    const summary = runContext && items.length && isSummary(items[0]) && summaryKey(items[0]);
    await this.inOrder(async () => {
      if (summary) return this.addSummary(summary, serialized);
      const old = (await this.records.newest(this.filter)).reverse();
      const history = await Promise.all(old.map(async (record): Promise<[Document, Buffer]> => [record, await this.jsonOf(record)]));
      // If a new item has no place between those that stay, all are written again.
      if (!(await this.compact(old, serialized, matches(serialized, history)))) await this.compact(old, serialized, []);
    });
  }

  /**
   * The SDK calls this after it has stored a run's items. If they had a summary, this deletes what the summary covers.
   * `exchange` has the input and output of the run's last model call.
   */
  async runCompaction(_args?: unknown, _runContext?: object, ownership?: object | null, exchange?: { items: AgentInputItem[] }): Promise<null> {
    if (ownership === undefined && this.unsettled.size) {
      this.warnOnce("keeps the items that a summary replaces, because this SDK does not say which they are; upgrade @openai/agents-core");
    }
    const summaries = exchange?.items.filter(isSummary).map(summaryKey) ?? [];
    const [last = "", receipt] = [summaries.pop(), ownership instanceof Receipt ? ownership : undefined];
    const stored = this.unsettled.get(last);
    // The run may have merely read the summary, which is then another run's.
    if (!stored || (receipt ? receipt.began === last : !summaries.length)) return null;
    this.unsettled.delete(last);
    await this.inOrder(async () => {
      // Without a receipt, only earlier summaries are certain. Other items may have the same text as those that the model saw.
      const covered = receipt ? await this.records.getMany(this.thread, receipt.before(stored.call)) : await this.summaries(summaries);
      await this.replace(covered.filter(({ key }) => key !== last), []);
      receipt?.add(stored.keys, stored.call);
    });
    return null;
  }

  applyHistoryMutations({ mutations }: SessionHistoryRewriteArgs): Promise<void> {
    return this.inOrder(async () => {
      for (const { type, callId, replacement } of mutations) {
        if (type !== "replace_function_call") throw new TypeError(`unknown mutation ${type}; upgrade lockstep-docs`);
        const calls: Document[] = [];
        for (const record of await this.records.newest(this.filter)) {
          const item = await this.itemOf(record);
          if (item.type === "function_call" && item.callId === callId) calls.unshift(record);
        }
        // With the same key, two stores that replace the call change one document.
        if (calls.length) await this.replace(calls, [await this.recordOf(calls[0].position, serialize(replacement), calls[0].key)]);
      }
    });
  }

  private inOrder<R>(call: () => Promise<R>): Promise<R> {
    this.hasJustCleared = false;
    const counted = () => {
      this.hasJustCleared = false; // the caller may not have waited for its clearSession
      this.calls++;
      return call();
    };
    const result = this.previous.then(counted, counted);
    this.previous = result;
    return result;
  }

  private chunksOf(record: Document): Document {
    return { thread: this.thread, kind: "chunk", owner: record.key };
  }

  private async read(limit = Infinity): Promise<{ records: Document[]; items: AgentInputItem[] }> {
    const records = (limit > 0 ? await this.records.newest(this.filter, limit === Infinity ? 0 : limit) : []).reverse();
    const items = await Promise.all(records.map((record) => this.itemOf(record)));
    // runCompaction is about to delete what an unsettled summary hides.
    const summaries = records.filter(({ key }, at) => isSummary(items[at]) && !this.unsettled.has(key));
    if (summaries.length > 1 && summaries[0].position.startsWith(START)) {
      this.warnOnce("has several summaries, as after simultaneous compactions or one in a restored run. "
        + "The model sees only the last one, which may not cover the others. "
        + "getItems returns all: pass a history that covers them to replaceHistoryWithCompaction");
    }
    return { records, items };
  }

  private readWithoutReceipt(limit: number): Promise<AgentInputItem[]> {
    const { needsAll, finish } = this.wrapper.beginRead(new Caller(), limit);
    return this.inOrder(async () => {
      const { records, items } = await this.read(needsAll ? Infinity : limit);
      const given = finish(entriesOf(records, items));
      if (!given && !this.hasUnwrappedRuns) {
        throw new Error(`the run was not stored, because its summary would delete turns that others have added to the session "${this.thread}"; `
          + "pass the session itself to run instead of an OpenAIResponsesCompactionSession, or await nothing before its getItems");
      }
      return (given?.map(({ item }) => item as AgentInputItem) ?? items).slice(-limit);
    });
  }

  /** Puts the output of the wrapper's model call in place of what it covers. Returns its records, unless it is outdated. */
  private async storeCompaction(output: Buffer[], replacement: Replacement): Promise<Document[] | undefined> {
    const { place = { prefix: `${START} ${randomUUID()}`, count: 0 } } = replacement;
    const recordsOfOutput = () => Promise.all(output.map((json) => this.recordOf(`${place.prefix} ${padded(place.count++)}`, json)));
    if (replacement.place) {
      const records = await recordsOfOutput();
      await this.records.write(records);
      return records;
    }
    const { records: all, items } = await this.read();
    const { repeats, missed } = compareRetained(output.map(parse), entriesOf(all, items).filter(({ key }) => replacement.covered.has(key)));
    const covered = replacement.isChecked ? replacement.covered : replacement.covered.difference(keysOf(missed));
    const [old, summaries] = [all.filter(({ key }) => covered.has(key)), all.filter((_, at) => isSummary(items[at]))];
    // An outdated summary would hide the one that the model is shown, or bring back removed items.
    if (replacement.covered.isSubsetOf(keysOf(all)) && (!summaries.length || covered.has(summaries.at(-1)!.key))) {
      await this.moveSummariesFirst(summaries, old);
      const records = (await recordsOfOutput()).map((record, at) => (repeats[at] ? { ...record, repeats: true } : record));
      // A clearing, popItem or compaction that comes just now removes the newest or the oldest.
      if (await this.replace(old, records, old.length ? [old[0], old.at(-1)!] : [])) {
        if (covered.size < replacement.covered.size) {
          this.warnOnce("keeps turns whose user messages are missing from the output of runCompaction, as after an old responseId or cache. "
            + "A new wrapper without a responseId summarizes all turns");
        }
        replacement.place = place;
        return records;
      }
    }
    this.warnOnce("did not store a summary of OpenAIResponsesCompactionSession, because items were compacted or removed "
      + "after the wrapper's read or its responseId. The history is unchanged; the next run or a new wrapper reads it again");
    return undefined;
  }

  /** Unlike a compaction's output, these items are never outdated: they are all that is stored of the run. */
  private async storeWrappedRun([summary, ...after]: Buffer[], { covered }: Replacement): Promise<Document[]> {
    const old = (await this.records.newest(this.filter)).filter(({ key }) => covered.has(key));
    return this.writeSummary(randomUUID(), summary, after, old);
  }

  /** The records of the summaries, oldest first: all, or those with one of these summaryKeys. */
  private async summaries(keys?: string[]): Promise<Document[]> {
    const found = [];
    for (const record of await this.records.newest(this.filter)) {
      const item = await this.itemOf(record);
      if (isSummary(item) && (!keys || keys.includes(summaryKey(item)))) found.unshift(record);
    }
    return found;
  }

  private warnOnce(problem: string): void {
    if (!this.warned.has(problem)) process.emitWarning(`the session "${this.thread}" ${problem}`, "LockstepWarning");
    this.warned.add(problem);
  }

  private async addSummary(key: string, [summary, ...after]: Buffer[]): Promise<void> {
    const records = await this.writeSummary(key, summary, after, []);
    // If two runs store one summary, nothing says which of them wrote what.
    const twin = this.unsettled.get(key);
    this.unsettled.set(key, twin ? { ...twin, keys: [] } : { call: this.calls, keys: records.map((record) => record.key) });
  }

  /** The summary replaces `old` and follows all other summaries. The items after it are an ordinary turn. */
  private async writeSummary(key: string, summary: Buffer, after: Buffer[], old: Document[]): Promise<Document[]> {
    const number = await this.moveSummariesFirst(await this.summaries(), old);
    const records = [await this.recordOf(`${SUMMARIES}${padded(number)} ${key}`, summary, key), ...(await this.nextRecords(after))];
    await this.replace(old, records);
    return records;
  }

  /** Returns the number for the next summary. */
  private async moveSummariesFirst(summaries: Document[], except: Document[]): Promise<number> {
    const [last] = await this.records.newest({ ...this.filter, position: { $gte: SUMMARIES, $lt: `${START} !` } }, 1, { position: 1 });
    let number = last ? parseInt(last.position.slice(SUMMARIES.length), 10) + 1 : 0;
    // A summary of the caller or of release 0.5.0 lies among the turns, where it would hide the new one for as long as it stays.
    for (const other of summaries) {
      if (other.position.startsWith(SUMMARIES) || except.some((record) => record.key === other.key)) continue;
      const position = `${SUMMARIES}${padded(number++)} ${other.key}`;
      await (await this.records.collection()).updateOne({ _id: other._id }, { $set: { position } });
    }
    return number;
  }

  /** Returns false if `items` cannot be placed around those that are kept. */
  private async compact(old: Document[], items: Buffer[], kept: (Document | undefined)[]): Promise<boolean> {
    const [call, stays] = [randomUUID(), new Set(kept)];
    const removed = old.filter((record) => !stays.has(record));
    // The first new item is the summary. Stores that summarize the same items write one document, and sync keeps one version.
    const summary = removed.length ? items.findIndex((_, at) => !kept[at]) : -1;
    // A model's summary may also cover input that was never stored, so different ones must both stay.
    const text = summary >= 0 && parse(items[summary]).type === "compaction" ? [items[summary].toString()] : [];
    const key = digest("summary", removed.map((record) => record.key), ...text);
    let previous = START;
    const positions = items.map((_, at) => {
      const record = kept[at];
      if (record) return (previous = record.position);
      return at === summary ? `${previous} !${key}` : `${previous} ${call} ${padded(at)}`;
    });
    if (positions.some((position, at) => at > 0 && position <= positions[at - 1])) return false;
    const added = await Promise.all(items.flatMap((json, at) => (kept[at] ? [] : [this.recordOf(positions[at], json, at === summary ? key : undefined)])));
    await this.replace(removed, added);
    return true;
  }

  /** One atomic write. Returns false and writes nothing if one of `required` is gone. */
  private replace(old: Document[], records: Document[], required: Document[] = []): Promise<boolean> {
    const [keys, used] = [new Set(records.map(({ key }) => key)), records.flatMap(({ payload }) => payload.chunks ?? [])];
    const chunks = old.filter((record) => record.payload.chunks).map((record) => ({ ...this.chunksOf(record), key: { $nin: used } }));
    const ids = old.filter(({ key }) => !keys.has(key)).map(({ _id }) => _id);
    return this.records.swap([...byIds(ids), ...chunks], records, required.map(({ _id }) => _id));
  }

  private async jsonOf(record: Document): Promise<Buffer> {
    return Buffer.from((await this.records.unpack(this.thread, record.payload))[1]);
  }

  private async itemOf(record: Document): Promise<AgentInputItem> {
    return parse(await this.jsonOf(record));
  }

  private async recordOf(position: string, json: Buffer, key: string = randomUUID()): Promise<Document> {
    return { ...this.filter, position, key, payload: await this.records.pack(this.thread, key, ["json", json]) };
  }

  /** The random part keeps the items of one call together when another process or store appends at the same time. */
  private async nextRecords(items: Buffer[]): Promise<Document[]> {
    const [last] = await this.records.newest(this.filter, 1, { position: 1 });
    const turn = `${padded(last ? parseInt(last.position, 10) + 1 : 0)} ${randomUUID()}`;
    return Promise.all(items.map((json, at) => this.recordOf(`${turn} ${padded(at)}`, json)));
  }
}
