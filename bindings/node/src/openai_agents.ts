// lockstep-docs/openai-agents: a Session for the OpenAI Agents SDK. docs/agent-frameworks.md of Lockstep is the manual.
import { randomUUID } from "node:crypto";
import type { AgentInputItem, Session, SessionHistoryRewriteArgs } from "@openai/agents-core";
import type { Document } from "bson";
import { digest, Records } from "./records";
import type { Store } from "./store";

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

/** What the positions of the items that were written together have in common. */
const callOf = (record: Document): string => record.position.slice(0, record.position.lastIndexOf(" "));

const isSummary = (record: Document, item: AgentInputItem): boolean => item.type === "compaction" && record.position.startsWith(START);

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
  /** Makes the SDK pass an object that identifies the run. */
  readonly acceptsRunContext = true;
  /** By run: the keys of the items that it began with or added. Its summary covers no others. */
  private readonly known = new WeakMap<object, Set<string>>();
  /**
   * By run: the keys of a read that no other call has followed yet. The SDK also reads just before it replaces the history, and
   * the model has not seen that. Any other read may begin a run, because a caller can pass one context to many.
   */
  private readonly lastRead = new WeakMap<object, Set<string>>();
  private hasWarned = false;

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
  getItems(limit = Infinity, run?: object): Promise<AgentInputItem[]> {
    return this.inOrder(async () => {
      this.countLastRead(run);
      // The items beyond the limit are listed first, so that none counts as known that arrives after the read.
      const older = run && limit !== Infinity ? await this.records.find(this.filter, "key") : [];
      const records = (limit > 0 ? await this.records.newest(this.filter, limit === Infinity ? 0 : limit) : []).reverse();
      const items = await Promise.all(records.map((record) => this.itemOf(record)));
      // The SDK shows the model nothing before the last summary.
      const hidden = records.filter((record, at) => isSummary(record, items[at])).slice(0, -1).map(({ key }) => key);
      if (hidden.length) this.warnOfSummaries();
      const shown = new Set([...older, ...records].map(({ key }) => key)).difference(new Set(hidden));
      if (run) (this.known.has(run) ? this.lastRead : this.known).set(run, shown);
      return items;
    });
  }

  /** Adds all items or none. */
  async addItems(items: AgentInputItem[], run?: object): Promise<void> {
    const serialized = items.map(serialize);
    const answered = items[0] && "callId" in items[0] ? items[0].callId : undefined;
    await this.inOrder(async () => {
      if (run && answered) await this.resume(run, answered);
      this.countLastRead(run);
      const records = await this.nextRecords(serialized);
      await this.records.write(records);
      for (const { key } of records) this.knownTo(run)?.add(key);
    });
  }

  popItem(): Promise<AgentInputItem | undefined> {
    return this.inOrder(async () => {
      const collection = await this.records.collection();
      const record = await collection.findOneAndDelete(this.filter, { sort: { position: -1 } });
      if (!record) return undefined;
      const item = await this.itemOf(record);
      if (record.payload.chunks) await collection.deleteMany(this.chunksOf(record));
      return item;
    });
  }

  clearSession(): Promise<void> {
    return this.inOrder(() => this.records.deleteThread(this.thread, "item"));
  }

  /**
   * One atomic write, so that a crash cannot leave the session empty.
   * Items that stay keep their records, so that a compaction in another store does not duplicate them.
   * With `run`, it replaces only what that run's model was shown.
   */
  async replaceHistoryWithCompaction(items: AgentInputItem[], run?: object): Promise<void> {
    const serialized = items.map(serialize);
    await this.inOrder(async () => {
      if (run) this.lastRead.delete(run);
      const [stored, known] = [(await this.records.newest(this.filter)).reverse(), this.knownTo(run)];
      const { old = [], unknown = [] } = Object.groupBy(stored, ({ key }) => (!known || known.has(key) ? "old" : "unknown"));
      const history = await Promise.all(old.map(async (record): Promise<[Document, Buffer]> => [record, await this.jsonOf(record)]));
      // The new summary follows those that stay, or the model would not see it.
      let start = START;
      for (const record of unknown) if (isSummary(record, await this.itemOf(record))) start = record.position;
      // If a new item has no place between those that stay, all are written again.
      const added = (await this.compact(old, serialized, matches(serialized, history), start)) ?? (await this.compact(old, serialized, [], start));
      for (const { key } of added ?? []) known?.add(key);
    });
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
    const result = this.previous.then(call, call);
    this.previous = result;
    return result;
  }

  private chunksOf(record: Document): Document {
    return { thread: this.thread, kind: "chunk", owner: record.key };
  }

  /** A run that goes on after a tool call has read only to check its write. Its model knows nothing that others added since the call. */
  private async resume(run: object, callId: string): Promise<void> {
    this.lastRead.delete(run);
    const [known, newer] = [this.known.get(run), [] as Document[]];
    for (const record of known ? await this.records.newest(this.filter) : []) {
      const item = await this.itemOf(record);
      if ("callId" in item && item.callId === callId) {
        for (const other of newer) if (callOf(other) !== callOf(record)) known?.delete(other.key);
        return;
      }
      newer.push(record);
    }
  }

  private countLastRead(run?: object): void {
    const keys = run && this.lastRead.get(run);
    if (!keys) return;
    this.known.set(run, keys);
    this.lastRead.delete(run);
  }

  private knownTo(run?: object): Set<string> | undefined {
    return run && this.known.get(run);
  }

  private warnOfSummaries(): void {
    if (this.hasWarned) return;
    this.hasWarned = true;
    process.emitWarning(`the session "${this.thread}" has summaries of simultaneous compactions, and the model sees only the last one. `
      + "getItems returns all: pass a history that covers them to replaceHistoryWithCompaction", "LockstepWarning");
  }

  /** Returns the new records, or nothing if `items` cannot be placed around those that are kept. */
  private async compact(old: Document[], items: Buffer[], kept: (Document | undefined)[], start: string): Promise<Document[] | undefined> {
    const [call, stays] = [randomUUID(), new Set(kept)];
    const removed = old.filter((record) => !stays.has(record));
    // The first new item is the summary. Stores that summarize the same items write one document, and sync keeps one version.
    const summary = removed.length ? items.findIndex((_, at) => !kept[at]) : -1;
    // A model's summary also covers the input of its run, which was never stored, so different ones must both stay.
    const text = summary >= 0 && parse(items[summary]).type === "compaction" ? [items[summary].toString()] : [];
    const key = digest("summary", removed.map((record) => record.key), ...text);
    let previous = start;
    const positions = items.map((_, at) => {
      const record = kept[at];
      if (record) return (previous = record.position);
      return at === summary ? `${previous} !${key}` : `${previous} ${call} ${padded(at)}`;
    });
    if (positions.some((position, at) => at > 0 && position <= positions[at - 1])) return undefined;
    const added = await Promise.all(items.flatMap((json, at) => (kept[at] ? [] : [this.recordOf(positions[at], json, at === summary ? key : undefined)])));
    await this.replace(removed, added);
    return added;
  }

  private replace(old: Document[], records: Document[]): Promise<void> {
    const [keys, used] = [new Set(records.map(({ key }) => key)), records.flatMap(({ payload }) => payload.chunks ?? [])];
    const chunks = old.filter((record) => record.payload.chunks).map((record) => ({ ...this.chunksOf(record), key: { $nin: used } }));
    return this.records.write(records, [], [...old.filter(({ key }) => !keys.has(key)).map(({ _id }) => ({ _id })), ...chunks]);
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
