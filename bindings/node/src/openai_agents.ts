// lockstep-docs/openai-agents: a Session for the OpenAI Agents SDK. docs/agent-frameworks.md of Lockstep is the manual.
import { randomUUID } from "node:crypto";
import type { AgentInputItem, Session, SessionHistoryRewriteArgs } from "@openai/agents-core";
import type { Document } from "bson";
import { Records } from "./records";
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

/** The history of one conversation. Calls on one object take effect in their order. The caller closes the store. */
export class LockstepSession implements Session {
  private readonly records: Records;
  private readonly thread: string;
  private readonly filter: Document;
  private previous: Promise<unknown> = Promise.resolve();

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
    return this.inOrder(async () => {
      const records = limit > 0 ? await this.records.newest(this.filter, limit === Infinity ? 0 : limit) : [];
      return Promise.all(records.reverse().map((record) => this.itemOf(record)));
    });
  }

  /** Adds all items or none. */
  async addItems(items: AgentInputItem[]): Promise<void> {
    const serialized = items.map(serialize);
    await this.inOrder(async () => this.records.write(await this.nextRecords(serialized)));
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

  /** One atomic write, so that a crash cannot leave the session empty. */
  async replaceHistoryWithCompaction(items: AgentInputItem[]): Promise<void> {
    const serialized = items.map(serialize);
    await this.inOrder(async () => this.replace(await this.records.newest(this.filter), await this.nextRecords(serialized)));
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
        if (calls.length) await this.replace(calls, [await this.recordOf(calls[0].position, serialize(replacement))]);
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

  private replace(old: Document[], records: Document[]): Promise<void> {
    const chunks = old.filter((record) => record.payload.chunks).map((record) => this.chunksOf(record));
    return this.records.write(records, [], [...old.map(({ _id }) => ({ _id })), ...chunks]);
  }

  private async itemOf(record: Document): Promise<AgentInputItem> {
    return parse((await this.records.unpack(this.thread, record.payload))[1]);
  }

  private async recordOf(position: string, json: Buffer): Promise<Document> {
    const key = randomUUID();
    return { ...this.filter, position, key, payload: await this.records.pack(this.thread, key, ["json", json]) };
  }

  /** The random part keeps the items of one call together when another process or store appends at the same time. */
  private async nextRecords(items: Buffer[]): Promise<Document[]> {
    const [last] = await this.records.newest(this.filter, 1, { position: 1 });
    const turn = `${padded(last ? parseInt(last.position, 10) + 1 : 0)} ${randomUUID()}`;
    return Promise.all(items.map((json, at) => this.recordOf(`${turn} ${padded(at)}`, json)));
  }
}
